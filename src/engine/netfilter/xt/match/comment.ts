/** The comment match (libxt_comment.c). */
import { quoteArg } from "../../../libxtables/values.ts";
import type { XtMatch } from "../extension.ts";

export interface CommentMatch {
  readonly name: "comment";
  readonly text: string;
}

const MAX_LENGTH = 255;

export const COMMENT: XtMatch<CommentMatch> = {
  name: "comment",
  family: "both",
  options: [{ name: "comment", arg: true, mandatory: true }],
  init: () => ({ name: "comment", text: "" }),
  parse: ({ value }) => ({ text: value.slice(0, MAX_LENGTH) }),
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ text }) => ` --comment ${quoteArg(text)}`,
  print: ({ text }) => ` /* ${text} */`,
  run: () => null,
};
