/** Words a finished answer for the start of its page or image. */

import { caveatText, doubtText, type Judgement } from "../lab/verdict.ts";
import type { PageVerdict } from "./model.ts";

/** It takes the common keys of the answer whole, so that no page can state less than the terminal. */
export function pageVerdict(
  { verdict, doubts, notes }: Judgement & { readonly notes: readonly string[] },
  headline: string,
  reasons: readonly string[] = [],
): PageVerdict {
  const remarks = [
    ...doubts.map(verdict === "true" ? caveatText : doubtText),
    ...new Set(notes.map((note) => `Note: ${note.replace(/\.?$/, ".")}`)),
  ];
  return { verdict, headline, reasons, remarks, hasDoubts: doubts.length > 0 };
}
