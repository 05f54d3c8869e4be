/**
 * Utilities of coreutils 9.1 that reformat, reorder or split lines: expand, unexpand, fold, shuf and split.
 */
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { bytewise, joinedText } from "../../util/utf8.ts";
import {
  getopt,
  joinLines,
  lastValue,
  linesOf,
  mapText,
  type Options,
  output,
  type Utility,
  wholeText,
} from "./utility.ts";

/** Returns the next tab stop. A single entry in `stops` is an interval. */
function nextStop(at: number, stops: readonly number[]): number {
  if (stops.length === 1) return (Math.floor(at / stops[0]) + 1) * stops[0];
  return stops.find((stop) => stop > at) ?? at + 1;
}

const stopsOf = (options: Options): number[] => (lastValue(options, "t") ?? "8").split(/[, ]/).map(Number);

export const expand: Utility = (argv, context) => {
  const options = getopt("expand", argv, "i", "t", { "--tabs": "t", "--initial": "i" });
  const stops = stopsOf(options);
  const spread = (line: string): string => {
    let out = "";
    for (const c of line) {
      const isTab = c === "\t" && !(options.flags.has("i") && /[^ ]/.test(out));
      out = isTab ? out.padEnd(nextStop(out.length, stops)) : out + c;
    }
    return out;
  };
  return mapText("expand", options.operands, context, (text) => text.split("\n").map(spread).join("\n"));
};

/** Converts blanks that reach a tab stop to a tab: leading blanks, or with -a any run of two or more. */
export const unexpand: Utility = (argv, context) => {
  const options = getopt("unexpand", argv, "a", "t", {
    "--tabs": "t",
    "--all": "a",
    "--first-only": "first-only",
  });
  const stops = stopsOf(options);
  const isAll = (options.flags.has("a") || options.values.has("t")) && !options.flags.has("first-only");
  const shrink = (line: string): string => {
    let out = "";
    let column = 0;
    let blanks = 0;
    let isFirst = true;
    for (const c of line) {
      if ((c === " " || c === "\t") && (isFirst || isAll)) {
        const stop = nextStop(column, stops);
        column = c === "\t" ? stop : column + 1;
        blanks++;
        if (column < stop) continue;
        out += c === " " && blanks === 1 && !isFirst ? " " : "\t";
        blanks = 0;
        continue;
      }
      out += " ".repeat(blanks) + c;
      blanks = 0;
      column++;
      isFirst = false;
    }
    return out + " ".repeat(blanks);
  };
  return mapText("unexpand", options.operands, context, (text) => text.split("\n").map(shrink).join("\n"));
};

/** Returns the display width, with tab stops every eight columns. */
export const columnsOf = (text: string): number =>
  [...text].reduce((at, c) => (c === "\t" ? nextStop(at, [8]) : at + 1), 0);

export const fold: Utility = (argv, context) => {
  const words = argv.map((word) => (/^-\d+$/.test(word) ? `-w${word.slice(1)}` : word));
  const options = getopt("fold", words, "sb", "w", { "--width": "w", "--spaces": "s", "--bytes": "b" });
  const width = Number(lastValue(options, "w") ?? 80);
  const measure = options.flags.has("b") ? (text: string) => text.length : columnsOf;
  const cut = (line: string): string[] => {
    const parts: string[] = [];
    let part = "";
    for (const c of line) {
      if (part !== "" && measure(part + c) > width) {
        const blank = options.flags.has("s") ? part.search(/[ \t][^ \t]*$/) + 1 : 0;
        parts.push(part.slice(0, blank || part.length));
        part = blank === 0 ? "" : part.slice(blank);
      }
      part += c;
    }
    return [...parts, part];
  };
  return mapText("fold", options.operands, context, (text) =>
    joinedText(bytewise(text).split("\n").flatMap(cut).join("\n")),
  );
};

/** Shuffles lines. The virtual time is the seed, so runs are reproducible. */
export function shuffled(given: readonly string[], epochSeconds: number): string[] {
  const lines = [...given];
  let state = epochSeconds | 1;
  for (let i = lines.length - 1; i > 0; i--) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    const j = Math.floor((state / 2 ** 32) * (i + 1));
    [lines[i], lines[j]] = [lines[j], lines[i]];
  }
  return lines;
}

export const shuf: Utility = (argv, context) => {
  const options = getopt("shuf", argv, "er", "in", {
    "--input-range": "i",
    "--head-count": "n",
    "--echo": "e",
  });
  if (options.flags.has("r")) throw new NotModelledError("shuf -r");
  const range = /^(\d+)-(\d+)$/.exec(lastValue(options, "i") ?? "");
  const lines =
    range !== null
      ? Array.from({ length: Number(range[2]) - Number(range[1]) + 1 }, (_, i) =>
          String(Number(range[1]) + i),
        )
      : options.flags.has("e")
        ? [...options.operands]
        : linesOf(wholeText("shuf", options.operands, context));
  return output(
    joinLines(
      shuffled(lines, context.epochSeconds).slice(0, Number(lastValue(options, "n") ?? lines.length)),
    ),
  );
};

export const split: Utility = (argv, context) => {
  const options = getopt("split", argv, "d", "lba");
  const [path = "-", prefix = "x"] = options.operands;
  const text = wholeText("split", [path], context);
  const size = lastValue(options, "b");
  if (size !== undefined && !/^\d+$/.test(size))
    throw new UsageError(`split: invalid number of bytes: ‘${size}’`, 1);
  const lines = linesOf(text);
  const count = Number(lastValue(options, "l") ?? 1000);
  const parts: string[] = [];
  if (size === undefined)
    for (let i = 0; i < lines.length; i += count) parts.push(joinLines(lines.slice(i, i + count)));
  else for (let i = 0; i < text.length; i += Number(size)) parts.push(text.slice(i, i + Number(size)));
  const width = Number(lastValue(options, "a") ?? 2);
  parts.forEach((part, i) => {
    const digits = i.toString(options.flags.has("d") ? 10 : 26).padStart(width, "0");
    const name = options.flags.has("d")
      ? digits
      : digits.replace(/./g, (c) => String.fromCharCode(97 + Number.parseInt(c, 26)));
    context.write(prefix + name, part);
  });
  return output("");
};
