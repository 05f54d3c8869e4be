/** wc of coreutils 9.1. */

import { utf8Encode } from "../../util/utf8.ts";
import { columnsOf } from "./reshape.ts";
import { getopt, joinLines, output, textsOf, type Utility, type UtilityContext } from "./utility.ts";

/** Counts the matches of a global pattern without keeping them. */
function occurrences(text: string, pattern: RegExp): number {
  let count = 0;
  while (pattern.test(text)) count++;
  return count;
}

/** The counts, in output order. */
const COUNTS: readonly (readonly [letter: string, count: (text: string) => number])[] = [
  ["l", (text) => occurrences(text, /\n/g)],
  ["w", (text) => occurrences(text, /\S+/g)],
  ["m", (text) => text.length - occurrences(text, /[\u{10000}-\u{10ffff}]/gu)],
  ["c", (text) => utf8Encode(text).length],
  ["L", (text) => text.split("\n").reduce((most, line) => Math.max(most, columnsOf(line)), 0)],
];

/**
 * Returns the column width: the digits of the total file size, or at least 7 if an input is not a regular
 * file.
 */
function widthOf(operands: readonly string[], counts: number, context: UtilityContext): number {
  if (operands.length < 2 && counts === 1) return 1;
  const files = operands.filter((path) => path === "-" || context.kind(path) !== null);
  const hasNonRegular =
    operands.length === 0 || files.some((path) => path === "-" || context.kind(path) !== "file");
  const size = files
    .filter((path) => path !== "-" && context.kind(path) === "file")
    .reduce((sum, path) => sum + utf8Encode(context.read(path)).length, 0);
  return Math.max(hasNonRegular ? 7 : 1, String(size).length);
}

export const wc: Utility = (argv, context) => {
  const { flags, operands } = getopt("wc", argv, "lwcmL", "", {
    "--max-line-length": "L",
    "--lines": "l",
    "--words": "w",
    "--bytes": "c",
    "--chars": "m",
  });
  const wanted = COUNTS.filter(([letter]) => (flags.size === 0 ? "lwc".includes(letter) : flags.has(letter)));
  const { texts, errors } = textsOf("wc", operands, context);
  const known = new Map(texts.map(({ path, text }) => [path, text]));
  const paths = operands.filter((path) => known.has(path) || context.kind(path) === "directory");
  const rows = (operands.length === 0 ? ["-"] : paths).map((path) => ({
    path: operands.length === 0 ? "" : ` ${path}`,
    counts: wanted.map(([, count]) => count(known.get(path) ?? "")),
  }));
  if (operands.length > 1)
    rows.push({
      path: " total",
      counts: wanted.map(([letter], i) => {
        const column = rows.map(({ counts }) => counts[i]);
        return letter === "L" ? Math.max(0, ...column) : column.reduce((sum, count) => sum + count, 0);
      }),
    });
  const width = widthOf(operands, wanted.length, context);
  const lines = rows.map(({ path, counts }) => counts.map((n) => String(n).padStart(width)).join(" ") + path);
  return output(joinLines(lines), Number(errors !== ""), errors);
};
