/** cut of coreutils 9.1. */
import { helpError } from "../command/options.ts";
import { getopt, lastValue, mapText, recordsOf, type Utility } from "./utility.ts";

interface Range {
  readonly from: number;
  readonly to: number;
}

/** Parses a list of one-based ranges such as `1,3-5,7-`. */
function rangesOf(text: string, what: "fields" | "byte/character positions"): Range[] {
  return text.split(/[, ]/).map((part) => {
    const found = /^(\d*)(-?)(\d*)$/.exec(part);
    if (part === "-") throw helpError("cut", "invalid range with no endpoint: -");
    if (found === null || part === "")
      throw helpError(
        "cut",
        what === "fields" ? `invalid field value ‘${part}’` : `invalid byte/character position ‘${part}’`,
      );
    const from = Number(found[1] || 1);
    const to = found[2] === "" ? from : found[3] === "" ? Number.POSITIVE_INFINITY : Number(found[3]);
    if (from === 0) throw helpError("cut", `${what} are numbered from 1`);
    if (to < from) throw helpError("cut", "invalid decreasing range");
    return { from, to };
  });
}

const isIn = (ranges: readonly Range[], index: number): boolean =>
  ranges.some(({ from, to }) => index >= from && index <= to);

export const cut: Utility = (argv, context) => {
  const options = getopt("cut", argv, "snz", "dfcb", {
    "--complement": "complement",
    "--output-delimiter": "output-delimiter:",
    "--only-delimited": "s",
    "--bytes": "b",
    "--delimiter": "d",
    "--fields": "f",
    "--characters": "c",
    "--zero-terminated": "z",
  });
  const { flags, operands } = options;
  const lists = ["f", "c", "b"].flatMap((letter) => options.values.get(letter) ?? []);
  if (lists.length === 0) throw helpError("cut", "you must specify a list of bytes, characters, or fields");
  if (lists.length > 1) throw helpError("cut", "only one list may be specified");
  const byField = options.values.has("f");
  const ranges = rangesOf(lists[0], byField ? "fields" : "byte/character positions");
  const isWanted = (index: number): boolean => isIn(ranges, index) !== flags.has("complement");
  const delimiter = lastValue(options, "d") ?? "\t";
  if (delimiter.length > 1) throw helpError("cut", "the delimiter must be a single character");
  if (!byField && options.values.has("d"))
    throw helpError("cut", "an input delimiter may be specified only when operating on fields");
  const between = lastValue(options, "output-delimiter");
  const fields = (line: string): string[] => {
    if (!line.includes(delimiter || "\0")) return flags.has("s") ? [] : [line];
    const parts = line.split(delimiter).filter((_, i) => isWanted(i + 1));
    return [parts.join(between ?? delimiter)];
  };
  /** Selects characters. The output delimiter separates ranges that are not adjacent. */
  const characters = (line: string): string[] => {
    let text = "";
    let last = 0;
    [...line].forEach((c, i) => {
      if (!isWanted(i + 1)) return;
      if (between !== undefined && last > 0 && last < i) text += between;
      text += c;
      last = i + 1;
    });
    return [text];
  };
  const end = flags.has("z") ? "\0" : "\n";
  return mapText("cut", operands, context, (text) =>
    recordsOf(text, end)
      .flatMap(byField ? fields : characters)
      .map((line) => line + end)
      .join(""),
  );
};
