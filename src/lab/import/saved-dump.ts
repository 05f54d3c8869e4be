/** Finds a dump in a file as people save it: from a terminal, after a banner or sudo's lecture, or indented in a page. */

import stripAnsi from "strip-ansi";
import { plainText } from "../../util/plain-text.ts";

/** Matches the first marker, which can follow a password prompt on its line. The script's own `echo` of it ends with a quote. */
const START = /^([ \t]*)(?:@meshwire-dump\b|.*: ?(?=@meshwire-dump \d+$))/m;
/** Matches the messages of the collect script. A terminal merges them into its output. */
const MESSAGE = /^collect: .*/gm;

/** A terminal ends a command's echo with a carriage return, and some send other controls after a reset. */
const LEADING_CONTROLS = /^(?:\r|[^\P{Cc}\s])+/gmu;

/** Removes a terminal's escape sequences and a web page's no-break spaces. */
export const undecorated = (text: string): string =>
  plainText(stripAnsi(text).replaceAll("\u00a0", " ")).replace(LEADING_CONTROLS, "");

/** Undoes the conversion of each carriage return into a line feed. The script prints no blank line after its first marker. */
function singleSpaced(dump: string): string {
  const lineEnd = /\n+/.exec(dump)?.[0] ?? "\n";
  return lineEnd === "\n" ? dump : dump.replaceAll(lineEnd, "\n");
}

/** A lab file can hold dumps after its front matter. */
export const hasFrontMatter = (text: string): boolean =>
  /^---/m.test(text) && /\b(?:machines|segments)"? *:/.test(text);

/** Reports whether a text has the sections of a dump, even if its start is missing. */
export const hasDumpSections = (text: string): boolean => /^@(?:machine|netns|section) /m.test(text);

/** Returns the dump in a text, or null if it has none. Single-spaced lines keep their numbers, and the first marker moves to line 1. */
export function savedDump(text: string): string | null {
  if (!text.includes("@meshwire-dump")) return null;
  // Each terminal on the way adds a carriage return.
  const plain = undecorated(text.replace(/\r+\n/g, "\n"));
  const start = START.exec(plain);
  if (start === null) return null;
  const before = plain.slice(0, start.index);
  if (hasFrontMatter(before) || hasDumpSections(before)) return null;
  const dump = singleSpaced(plain.slice(plain.indexOf("@meshwire-dump", start.index)))
    .replace(new RegExp(`^${start[1]}`, "gm"), "")
    .replace(MESSAGE, "");
  return dump.replace(/$/m, before.replace(/[^\n]/g, ""));
}

/** Reports whether a text is meant as a dump, although it may be cut. */
export const isDumpText = (text: string): boolean =>
  savedDump(text) !== null || (hasDumpSections(text) && !hasFrontMatter(text));
