/** The table of the commands that the interactive shell handles itself. */
import { PROMPT_COMMANDS } from "../../../src/prompt/help.ts";
import { code, sentence, table } from "../markdown.ts";

export function generate(): string {
  const rows = Object.values(PROMPT_COMMANDS).map(({ usage, summary }) => [code(usage), sentence(summary)]);
  return table(["Command", "Description"], rows);
}
