/** comm and paste of coreutils 9.1, which merge the lines of files into columns. */
import { helpError } from "../command/options.ts";
import { getopt, joinLines, lastValue, linesOf, output, type Utility } from "./utility.ts";

/** Compares two sorted files. The columns are: only in the first, only in the second, in both. */
export const comm: Utility = (argv, context) => {
  const options = getopt("comm", argv, "123", "", {
    "--total": "total",
    "--nocheck-order": "nocheck-order",
    "--output-delimiter": "output-delimiter:",
  });
  const { operands, flags } = options;
  if (operands.length < 2) {
    const what = operands.length === 0 ? "missing operand" : `missing operand after ‘${operands[0]}’`;
    throw helpError("comm", what);
  }
  const delimiter = lastValue(options, "output-delimiter") ?? "\t";
  const files = operands.slice(0, 2).map((path) => linesOf(context.read(path)));
  const counts = [0, 0, 0];
  const positions = [0, 0];
  const unsorted = [false, false];
  let text = "";
  let errors = "";
  const put = (column: number, line: string) => {
    counts[column]++;
    if (flags.has(String(column + 1))) return;
    const before = [0, 1].filter((one) => one < column && !flags.has(String(one + 1))).length;
    text += `${delimiter.repeat(before)}${line}\n`;
  };
  const step = (file: number) => {
    const at = positions[file]++;
    const lines = files[file];
    if (unsorted[file] || flags.has("nocheck-order") || !(lines[at + 1] < lines[at])) return;
    unsorted[file] = true;
    errors += `comm: file ${file + 1} is not in sorted order\n`;
  };
  while (positions[0] < files[0].length || positions[1] < files[1].length) {
    const [a, b] = files.map((lines, i) => lines[positions[i]]);
    if (a === b) put(2, a);
    else if (b === undefined || a < b) put(0, a);
    else put(1, b);
    const isFirst = b === undefined || a <= b;
    if (isFirst) step(0);
    if (a === b || !isFirst) step(1);
  }
  if (flags.has("total")) text += `${[...counts, "total"].join(delimiter)}\n`;
  if (errors !== "") errors += "comm: input is not in sorted order\n";
  return output(text, Number(errors !== ""), errors);
};

const ESCAPES: Readonly<Record<string, string>> = { "\\n": "\n", "\\t": "\t", "\\0": "", "\\\\": "\\" };

/**
 * Joins lines of files side by side, or with -s each file into one line. Each `-` consumes one input line in
 * turn.
 */
export const paste: Utility = (argv, context) => {
  const options = getopt("paste", argv, "s", "d", { "--serial": "s", "--delimiters": "d" });
  const delimiters = (lastValue(options, "d") ?? "\t")
    .match(/\\[nt0\\]|./gs)
    ?.map((one) => ESCAPES[one] ?? one) ?? [""];
  const join = (cells: readonly string[]): string =>
    cells.map((cell, i) => (i === 0 ? cell : delimiters[(i - 1) % delimiters.length] + cell)).join("");
  const names = options.operands.length === 0 ? ["-"] : options.operands;
  const input = names.includes("-") ? linesOf(context.stdin) : [];
  const inputs = names.filter((name) => name === "-").length;
  let turn = 0;
  const files = names.map((name) => {
    if (name !== "-") return linesOf(context.read(name));
    const own = turn++;
    return options.flags.has("s") ? (own === 0 ? input : []) : input.filter((_, i) => i % inputs === own);
  });
  if (options.flags.has("s")) return output(joinLines(files.map(join)));
  const rows = Math.max(...files.map(({ length }) => length));
  return output(
    joinLines(Array.from({ length: rows }, (_, i) => join(files.map((lines) => lines[i] ?? "")))),
  );
};
