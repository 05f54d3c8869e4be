/** Utilities that generate text from their arguments: echo, seq and yes. */

import { NotModelledError, UsageError } from "../../util/errors.ts";
import { CountError } from "../command/limits.ts";
import { helpError } from "../command/options.ts";
import { formatOnce, unescapeText, untilStop } from "./printf.ts";
import { getopt, lastValue, output, type Utility } from "./utility.ts";

/** Dash's echo supports only -n and always interprets escapes. */
export const echo: Utility = (argv, { dialect }) => {
  const isDash = dialect === "dash";
  let from = 0;
  let newline = true;
  let escapes = isDash;
  for (; (isDash ? /^-n$/ : /^-[neE]+$/).test(argv[from] ?? "") && !(isDash && from > 0); from++) {
    if (argv[from].includes("n")) newline = false;
    if (argv[from].includes("e")) escapes = true;
    if (argv[from].includes("E")) escapes = false;
  }
  const text = argv.slice(from).join(" ");
  if (!escapes) return output(text + (newline ? "\n" : ""));
  const end = untilStop(text);
  return output(end === null ? unescapeText(text) + (newline ? "\n" : "") : unescapeText(end));
};

/** Limits seq, because all output is kept in memory. */
export const MAX_NUMBERS = 1_000_000;

/** Returns the number of digits after the decimal point. */
const decimals = (word: string): number => /\.(\d+)$/.exec(word)?.[1].length ?? 0;

const badNumber = (word: string): UsageError =>
  helpError("seq", `invalid floating point argument: ‘${word}’`);

export const seq: Utility = (argv) => {
  // A negative number is not an option.
  const isOption = (word: string): boolean => /^-[^\d.]/.test(word);
  const from = argv.findIndex((word, i) => !isOption(word) && !/^-[sf]$/.test(argv[i - 1] ?? ""));
  const options = getopt("seq", from < 0 ? argv : argv.slice(0, from), "w", "sf", {
    "--equal-width": "w",
    "--separator": "s",
    "--format": "f",
  });
  const words = from < 0 ? [] : argv.slice(from);
  if (words.length === 0) throw helpError("seq", "missing operand");
  const bad = words.find((word) => !/\S$/.test(word) || Number.isNaN(Number(word)));
  if (bad !== undefined) throw badNumber(bad);
  const first = words.length > 1 ? words[0] : "1";
  const step = words.length > 2 ? words[1] : "1";
  const last = words.at(-1)!;
  if (Number(step) === 0) throw new UsageError(`seq: invalid Zero increment value: ‘${step}’`, 1);
  const count = Math.floor((Number(last) - Number(first)) / Number(step) + 1e-9) + 1;
  if (count <= 0) return output("");
  if (count > MAX_NUMBERS)
    throw new CountError(
      `seq: more than ${MAX_NUMBERS} numbers`,
      `seq: more than ${MAX_NUMBERS} numbers: the command was stopped`,
    );
  const digits = Math.max(decimals(first), decimals(step));
  const format = lastValue(options, "f");
  const width = options.flags.has("w")
    ? Math.max(...[first, last].map((word) => Number(word).toFixed(digits).length))
    : 0;
  const numbers = Array.from({ length: count }, (_, i) => {
    const text = (Number(first) + i * Number(step)).toFixed(digits);
    if (format !== undefined) return formatOnce(format, [text]).text;
    return text.startsWith("-") ? `-${text.slice(1).padStart(width - 1, "0")}` : text.padStart(width, "0");
  });
  return output(`${numbers.join(lastValue(options, "s") ?? "\n")}\n`);
};

export const yes: Utility = () => {
  throw new NotModelledError("yes outside a pipe (it never ends)");
};
