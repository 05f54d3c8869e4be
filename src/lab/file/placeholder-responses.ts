/** Decides whether a lab file shows on purpose the status 501 that a proxy returns for a directive that is not modelled. */
import type { Notes, Omission } from "../../engine/core/notes.ts";
import type { Doubt } from "../verdict.ts";
import type { CommandResult } from "./command-result.ts";

/** The status or the message. The digits must not be part of a longer number, a name or a path. */
const RESPONSE = /(?<![\w./-])501(?!\w|\.\d)|not modelled|Not Implemented/;

const metSince = (notes: Notes, mark: number): Omission[] =>
  notes.omissions(mark).filter(({ hasPlaceholderResponse }) => hasPlaceholderResponse);

/** Returns the directives whose response a command expects, in its output or in a test such as `grep -c 501`. */
export function expectedPlaceholders(
  { command, ok }: CommandResult,
  notes: Notes,
  since: number,
): Omission[] {
  if (ok !== true || ![command.text, ...command.expected].some((line) => RESPONSE.test(line))) return [];
  const own = metSince(notes, since);
  // A command without such a request of its own shows an earlier response, from a file or a log.
  return own.length > 0 ? own : metSince(notes, 0);
}

export function placeholderDoubts(notes: Notes, expected: ReadonlySet<Omission>): Doubt[] {
  return metSince(notes, 0)
    .filter((omission) => !expected.has(omission))
    .map(({ what, remedy }) => ({
      kind: "not-modelled",
      what: `a request got status 501, because ${what} is not modelled`,
      remedy: `${remedy}, or expect that status in the lab file`,
    }));
}
