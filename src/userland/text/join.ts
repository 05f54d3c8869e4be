/** join of coreutils 9.1: joins the lines of two sorted files on a common field. */

import { NotModelledError } from "../../util/errors.ts";
import { helpError } from "../command/options.ts";
import { getopt, joinLines, lastValue, linesOf, output, type Utility, wholeText } from "./utility.ts";

type Row = readonly string[];

export const join: Utility = (argv, context) => {
  const options = getopt("join", argv, "iz", "t12avejo", { "--ignore-case": "i" });
  const { operands, values, flags } = options;
  if (operands.length < 2)
    throw helpError(
      "join",
      operands.length === 0 ? "missing operand" : `missing operand after ‘${operands[0]}’`,
    );
  const separator = lastValue(options, "t");
  const empty = lastValue(options, "e") ?? "";
  const both = lastValue(options, "j") ?? 1;
  const keys = ["1", "2"].map((file) => Number(lastValue(options, file) ?? both) - 1);
  const form = values.get("o")?.flatMap((text) => text.split(/[, ]/));
  if (form?.includes("auto")) throw new NotModelledError("join -o auto");
  const fields = (line: string): string[] =>
    separator === undefined ? line.trim().split(/\s+/) : line.split(separator);
  const files = operands.slice(0, 2).map((path) => linesOf(wholeText("join", [path], context)).map(fields));
  const keyOf = (row: Row, file: number): string =>
    flags.has("i") ? (row[keys[file]] ?? "").toLowerCase() : (row[keys[file]] ?? "");
  /** Formats a pair of rows. A null row has no match in its file. */
  const shown = (left: Row | null, right: Row | null): string => {
    const pair = [left, right];
    const key = left?.[keys[0]] ?? right?.[keys[1]] ?? "";
    const named = form?.map((text) => {
      const [file, field] = text.split(".").map(Number);
      return text === "0" ? key : pair[file - 1]?.[field - 1] || empty;
    });
    const rest = pair.flatMap((row, file) => row?.filter((_, i) => i !== keys[file]) ?? []);
    return (named ?? [key, ...rest.map((text) => text || empty)]).join(separator ?? " ");
  };
  const alone = [...(values.get("a") ?? []), ...(values.get("v") ?? [])];
  const [left, right] = files;
  const found: { key: string; line: string }[] = [];
  const put = (key: string, line: string): void => void found.push({ key, line });
  for (const row of left) {
    const others = right.filter((other) => keyOf(other, 1) === keyOf(row, 0));
    if (others.length === 0 && alone.includes("1")) put(keyOf(row, 0), shown(row, null));
    if (!values.has("v")) for (const other of others) put(keyOf(row, 0), shown(row, other));
  }
  if (alone.includes("2"))
    for (const row of right)
      if (!left.some((other) => keyOf(other, 0) === keyOf(row, 1))) put(keyOf(row, 1), shown(null, row));
  const inOrder = found.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
  return output(joinLines(inOrder.map(({ line }) => line)));
};
