/** diff, in normal and unified (-u) format, and cmp of diffutils 3.8. */
import { formatRfc3339, wallTimeAt } from "../../engine/sim/wall-clock.ts";
import { UsageError, withSysError } from "../../util/errors.ts";
import { LimitError } from "../command/limits.ts";
import { getopt, lastValue, output, type Utility, type UtilityContext } from "./utility.ts";

/** The most pairs of lines that are compared, not counting the equal lines at the start and the end. */
export const MAX_COMPARED_PAIRS = 100_000_000;

/** Returns the longest common subsequence as pairs of indices. Throws LimitError if that is too much work. */
function common(a: readonly string[], b: readonly string[]): [number, number][] {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  const fits = () => (a.length - head - tail) * (b.length - head - tail) <= MAX_COMPARED_PAIRS;
  while (head < shorter && a[head] === b[head]) head++;
  // Setting the end aside can change which of several equal lines are paired, so it is a last resort.
  if (!fits()) while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  if (!fits()) throw new LimitError(`diff: more than ${MAX_COMPARED_PAIRS} pairs of lines to compare`);
  const run = (i: number, j: number, length: number) =>
    Array.from({ length }, (_, k): [number, number] => [i + k, j + k]);
  const middle = commonByTable(a.slice(head, a.length - tail), b.slice(head, b.length - tail));
  return [
    ...run(0, 0, head),
    ...middle.map(([i, j]): [number, number] => [head + i, head + j]),
    ...run(a.length - tail, b.length - tail, tail),
  ];
}

function commonByTable(a: readonly string[], b: readonly string[]): [number, number][] {
  // Within the limit, the shorter list has at most 10,000 lines, so 16 bits hold every length.
  const table = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      table[i][j] = a[i] === b[j] ? table[i + 1][j + 1] + 1 : Math.max(table[i + 1][j], table[i][j + 1]);
  const pairs: [number, number][] = [];
  for (let i = 0, j = 0; i < a.length && j < b.length;)
    if (a[i] === b[j]) pairs.push([i++, j++]);
    else if (table[i + 1][j] >= table[i][j + 1]) i++;
    else j++;
  return pairs;
}

/** A run of replaced lines, starting at index `i` of the old file and `j` of the new one. */
interface Change {
  readonly i: number;
  readonly j: number;
  readonly old: readonly string[];
  readonly fresh: readonly string[];
}

function changesOf(a: readonly string[], b: readonly string[], plain: (line: string) => string): Change[] {
  const changes: Change[] = [];
  let [i, j] = [0, 0];
  for (const [x, y] of [...common(a.map(plain), b.map(plain)), [a.length, b.length] as [number, number]]) {
    if (x > i || y > j) changes.push({ i, j, old: a.slice(i, x), fresh: b.slice(j, y) });
    [i, j] = [x + 1, y + 1];
  }
  return changes;
}

/** Prefixes lines, which include their newlines, and flags a missing final newline. */
const marked = (mark: string, lines: readonly string[]): string =>
  lines
    .map((line) => mark + (line.endsWith("\n") ? line : `${line}\n\\ No newline at end of file\n`))
    .join("");

const linesOf = (text: string): readonly string[] => text.match(/[^\n]*\n|[^\n]+$/g) ?? [];

function normalText({ i, j, old, fresh }: Change): string {
  const range = (from: number, count: number) =>
    count === 0 ? `${from}` : count === 1 ? `${from + 1}` : `${from + 1},${from + count}`;
  const verb = old.length === 0 ? "a" : fresh.length === 0 ? "d" : "c";
  const head = `${range(i, old.length)}${verb}${range(j, fresh.length)}\n`;
  return head + marked("< ", old) + (verb === "c" ? "---\n" : "") + marked("> ", fresh);
}

/** Formats unified output. Changes whose context overlaps share a hunk. */
function unifiedText(changes: readonly Change[], a: readonly string[], contextLines: number): string {
  const hunks: Change[][] = [];
  for (const change of changes) {
    const last = hunks.at(-1)?.at(-1);
    if (last !== undefined && change.i - (last.i + last.old.length) <= 2 * contextLines)
      hunks.at(-1)!.push(change);
    else hunks.push([change]);
  }
  return hunks.map((part) => formatHunk(part, a, contextLines)).join("");
}

function formatHunk(part: readonly Change[], a: readonly string[], contextLines: number): string {
  const [first, last] = [part[0], part.at(-1)!];
  const from = Math.max(0, first.i - contextLines);
  const to = Math.min(a.length, last.i + last.old.length + contextLines);
  let text = "";
  let at = from;
  let grown = 0;
  for (const { i, old, fresh } of part) {
    text += marked(" ", a.slice(at, i)) + marked("-", old) + marked("+", fresh);
    at = i + old.length;
    grown += fresh.length - old.length;
  }
  const range = (start: number, count: number) =>
    count === 1 ? `${start + 1}` : `${count === 0 ? start : start + 1},${count}`;
  const start = first.j - (first.i - from);
  const head = `@@ -${range(from, to - from)} +${range(start, to - from + grown)} @@\n`;
  return head + text + marked(" ", a.slice(at, to));
}

/** `2026-11-21 04:00:00.000000000 +0000` */
const stamp = (path: string, { mtimeNs }: UtilityContext): string =>
  formatRfc3339(wallTimeAt(mtimeNs(path) ?? 0))
    .replace("T", " ")
    .replace("Z", " +0000");

export const diff: Utility = (argv, context) => {
  const options = getopt(
    "diff",
    argv.filter((word) => !/^--colou?r(?:=.*)?$/.test(word)),
    "qsbBiwuNa",
    "U",
    {
      "--brief": "q",
      "--unified": "u::",
      "--new-file": "N",
      "--ignore-case": "i",
      "--ignore-blank-lines": "B",
      "--ignore-all-space": "w",
      "--ignore-space-change": "b",
      "--report-identical-files": "s",
    },
    { status: 2 },
  );
  const { flags, operands } = options;
  const [first, second] = operands;
  if (second === undefined)
    throw new UsageError("diff: missing operand\ndiff: Try 'diff --help' for more information.", 2);
  const plain = (line: string): string => {
    const text = flags.has("i") ? line.toLowerCase() : line;
    if (flags.has("w")) return text.replace(/\s+/g, "");
    return flags.has("b") ? text.replace(/[ \t]+/g, " ").trimEnd() : text;
  };
  const isBlank = (line: string): boolean => line === "\n";
  const read = (path: string): string =>
    flags.has("N") && context.kind(path) === null ? "" : readOperand(context, path, "diff");
  const [a, b] = [linesOf(read(first)), linesOf(read(second))];
  const differs = () => a.length !== b.length || a.some((line, i) => plain(line) !== plain(b[i]));
  const brief = output(`Files ${first} and ${second} differ\n`, 1);
  if (flags.has("q") && !flags.has("B") && differs()) return brief;
  const changes = changesOf(a, b, plain).filter(
    ({ old, fresh }) => !flags.has("B") || ![...old, ...fresh].every(isBlank),
  );
  if (changes.length === 0)
    return output(flags.has("s") ? `Files ${first} and ${second} are identical\n` : "");
  if (flags.has("q")) return brief;
  const lines = lastValue(options, "U");
  if (!flags.has("u") && lines === undefined) return output(changes.map(normalText).join(""), 1);
  const heads = `--- ${first}\t${stamp(first, context)}\n+++ ${second}\t${stamp(second, context)}\n`;
  return output(heads + unifiedText(changes, a, Number(lines ?? 3)), 1);
};

function readOperand(context: UtilityContext, name: string, command: string): string {
  const missing = () => new UsageError(`${command}: ${name}: No such file or directory`, 2);
  return withSysError(() => context.read(name), missing);
}

export const cmp: Utility = (argv, context) => {
  const { flags, operands } = getopt("cmp", argv, "sbl", "n", { "--silent": "s", "--quiet": "s" });
  const [a, b = "-"] = operands;
  const [left, right] = [readOperand(context, a, "cmp"), readOperand(context, b, "cmp")];
  if (left === right) return output("");
  const quiet = flags.has("s");
  const shorter = Math.min(left.length, right.length);
  let at = 0;
  while (at < shorter && left[at] === right[at]) at++;
  const line = left.slice(0, at).split("\n").length;
  if (at < shorter) return output(quiet ? "" : `${a} ${b} differ: byte ${at + 1}, line ${line}\n`, 1);
  const short = left.length < right.length ? a : b;
  const where =
    at === 0
      ? " which is empty"
      : ` after byte ${at}, ${left[at - 1] === "\n" ? "" : "in "}line ${line - Number(left[at - 1] === "\n")}`;
  return output("", 1, quiet ? "" : `cmp: EOF on ${short}${where}\n`);
};
