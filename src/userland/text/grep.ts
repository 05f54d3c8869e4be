/** GNU grep 3.8, with the options that are commonly used on command output. */
import { SysError, strerror, UsageError } from "../../util/errors.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import { LinearRegExp } from "./linear-regex.ts";
import { patternSource } from "./pattern.ts";
import { perlRegex } from "./perl-regex.ts";
import { PosixRegExp } from "./posix-regexp.ts";
import { posixRegex } from "./regex.ts";
import {
  ByLine,
  getopt,
  lastValue,
  linesOf,
  type Options,
  output,
  recordsOf,
  type StreamUtility,
  type Utility,
  type UtilityContext,
} from "./utility.ts";

const LONG = {
  "--ignore-case": "i",
  "--invert-match": "v",
  "--count": "c",
  "--only-matching": "o",
  "--quiet": "q",
  "--line-number": "n",
  "--extended-regexp": "E",
  "--fixed-strings": "F",
  "--fixed-regexp": "F",
  "--word-regexp": "w",
  "--after-context": "A",
  "--before-context": "B",
  "--context": "C",
  "--max-count": "m",
  "--recursive": "r",
  "--dereference-recursive": "r",
  "--files-with-matches": "l",
  "--files-without-match": "L",
  "--no-filename": "h",
  "--with-filename": "H",
  "--no-messages": "s",
  "--line-regexp": "x",
  "--perl-regexp": "P",
  "--regexp": "e",
  "--file": "f",
  "--include": "include:",
  "--exclude": "exclude:",
  "--exclude-dir": "exclude-dir:",
  "--null-data": "z",
  "--byte-offset": "b",
  "--text": "a",
  "--directories": "d",
  "--colour": "color:",
  "--color": "color:",
};

const USAGE = "Usage: grep [OPTION]... PATTERNS [FILE]...";

/** The pattern for an empty pattern file. It matches nothing. */
const NOTHING = "[^\\s\\S]";

function compile({ flags }: Options, patterns: readonly string[]): RegExp {
  const perl = flags.has("P") ? patterns.flatMap((pattern) => pattern.split("\n")).map(perlRegex) : null;
  const sources =
    perl?.map(({ source }) => source) ??
    patterns
      .flatMap((pattern) => pattern.split("\n"))
      .map((pattern) =>
        flags.has("F") ? escapeRegex(pattern) : posixRegex("grep", pattern, flags.has("E"), "").source,
      );
  if (sources.length === 0) sources.push(NOTHING);
  const whole = sources.map((source) => {
    if (flags.has("x")) return `^(?:${source})$`;
    return flags.has("w") ? `(?<!\\w)(?:${source})(?!\\w)` : `(?:${source})`;
  });
  const letters = flags.has("i") || perl?.some(({ ignoresCase }) => ignoresCase) === true ? "gi" : "g";
  return perl === null
    ? new PosixRegExp(whole.join("|"), letters)
    : new LinearRegExp(whole.join("|"), letters);
}

/** Returns the indices of the selected lines and their context lines. */
function withContext(selected: readonly number[], before: number, after: number, count: number): number[] {
  const shown = new Set<number>();
  for (const i of selected)
    for (let j = Math.max(0, i - before); j <= Math.min(count - 1, i + after); j++) shown.add(j);
  return [...shown].sort((a, b) => a - b);
}

/** Returns the warnings for repetition operators that have nothing to repeat. */
function warnings({ flags }: Options, patterns: readonly string[]): string {
  if (!flags.has("E")) return "";
  const plain = patterns.join("\n").replace(/\\.|\[\^?\]?[^\]]*\]/gs, "x");
  return Array.from(plain.matchAll(/(?:^|[(|^])([*+?]|\{\d*,?\d*\})/gm), ([, operator]) => {
    const shown = operator.startsWith("{") ? "{...}" : operator;
    return `grep: warning: ${shown} at start of expression\n`;
  }).join("");
}

interface GrepArgs {
  readonly options: Options;
  readonly regex: RegExp;
  readonly warnings: string;
  /** Input files. `-` is standard input. */
  readonly files: readonly string[];
  readonly named: boolean;
}

/** Reports whether any of the glob patterns matches the base name. */
const matchesGlob = (name: string, patterns: readonly string[] = []): boolean =>
  patterns.some((pattern) =>
    new LinearRegExp(`^(?:${patternSource(pattern, ".*", ".")})$`).test(name.replace(/^.*\//, "")),
  );

/** Returns the files to search, descending into directories with -r. */
function filesOf({ flags, values }: Options, operands: readonly string[], context: UtilityContext): string[] {
  const directoryAction = values.get("d")?.at(-1) ?? "read";
  if (!flags.has("r") && directoryAction !== "recurse") {
    const files = operands.length === 0 ? ["-"] : operands;
    return files.filter((path) => directoryAction !== "skip" || context.kind(path) !== "directory");
  }
  const [included, excluded, excludedDirs] = ["include", "exclude", "exclude-dir"].map((name) =>
    values.get(name),
  );
  const isHere = operands.length === 0;
  return (isHere ? ["."] : operands).flatMap((path) => {
    if (context.kind(path) !== "directory") return [path];
    return context
      .filesUnder(path)
      .map((name) => (isHere ? name.replace(/^\.\//, "") : name))
      .filter((name) => included === undefined || matchesGlob(name, included))
      .filter(
        (name) =>
          !matchesGlob(name, excluded) && !name.split("/").some((part) => matchesGlob(part, excludedDirs)),
      );
  });
}

function parseArgs(argv: readonly string[], context: UtilityContext): GrepArgs {
  const words = argv
    .filter((word) => word !== "--line-buffered")
    .map((word) => (/^--colou?r$/.test(word) ? "--color=auto" : word))
    .map((word) =>
      /^-[a-zA-Z]*[Ry][a-zA-Z]*$/.test(word) ? word.replace("R", "r").replace("y", "i") : word,
    );
  const letters = "viEFGcoqnwxhHlLsParbzI";
  const options = getopt("grep", words, letters, "eABCmfd", LONG, { status: 2, usage: USAGE });
  const inFiles = (options.values.get("f") ?? []).flatMap((name) => linesOf(context.read(name)));
  const given = options.values.has("f")
    ? [...(options.values.get("e") ?? []), ...inFiles]
    : options.values.get("e");
  const operands = [...options.operands];
  const patterns = given ?? (operands.length > 0 ? [operands.shift()!] : null);
  if (patterns === null) throw new UsageError(`${USAGE}\nTry 'grep --help' for more information.`, 2);
  const regex = compile(options, patterns);
  const files = filesOf(options, operands, context);
  const isNamed =
    Math.max(files.length, operands.length) > 1 || options.flags.has("H") || options.flags.has("r");
  const named = isNamed && !options.flags.has("h");
  return { options, regex, warnings: warnings(options, patterns), files, named };
}

export const grep: Utility = (argv, context) => {
  const { options, regex, warnings, files, named } = parseArgs(argv, context);
  let stdout = "";
  let stderr = "";
  let any = false;
  let hasFailed = false;
  for (const file of files) {
    const text = readable(file, context);
    if (typeof text !== "string") {
      hasFailed = true;
      if (!options.flags.has("s")) stderr += `grep: ${file}: ${strerror(text.code)}\n`;
      continue;
    }
    const found = grepText(text, regex, options, named ? `${file === "-" ? "(standard input)" : file}` : "");
    const isListed = options.flags.has("L");
    any ||= found.matched !== isListed;
    if (isListed || options.flags.has("l")) stdout += found.matched === isListed ? "" : `${file}\n`;
    else stdout += found.text;
  }
  const isQuiet = options.flags.has("q");
  return output(isQuiet ? "" : stdout, hasFailed && !(isQuiet && any) ? 2 : any ? 0 : 1, warnings + stderr);
};

function readable(file: string, context: UtilityContext): string | SysError {
  try {
    return context.read(file);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return error;
  }
}

/** Wraps text in a GREP_COLORS escape sequence, which also clears to the end of the line. */
const paint = (code: string, text: string): string => `\x1b[${code}m\x1b[K${text}\x1b[m\x1b[K`;

/** Returns the prefix of an output line: file name, line number and byte offset. */
function labelled(options: Options, file: string, number: number, offset: number, mark: string): string {
  const { flags, values } = options;
  const isColoured = values.get("color")?.at(-1) === "always";
  const part = (code: string, text: string): string =>
    isColoured ? paint(code, text) + paint("36", mark) : text + mark;
  return (
    (file === "" ? "" : part("35", file)) +
    (flags.has("n") ? part("32", String(number)) : "") +
    (flags.has("b") ? part("32", String(offset)) : "")
  );
}

function grepText(
  text: string,
  regex: RegExp,
  options: Options,
  file: string,
): { text: string; matched: boolean } {
  const { flags } = options;
  const end = flags.has("z") ? "\0" : "\n";
  const isSkipped = flags.has("I") && end !== "\0" && text.includes("\0");
  const lines = isSkipped ? [] : recordsOf(text, end);
  const invert = flags.has("v");
  const limit = Number(lastValue(options, "m") ?? Number.POSITIVE_INFINITY);
  const selected = new Set<number>();
  for (let i = 0; i < lines.length && selected.size < limit; i++) {
    regex.lastIndex = 0;
    if (regex.test(lines[i]) !== invert) selected.add(i);
  }
  const matched = selected.size > 0;
  if (flags.has("c")) return { text: `${file === "" ? "" : `${file}:`}${selected.size}\n`, matched };
  const offset = (i: number): number => lines.slice(0, i).reduce((sum, line) => sum + line.length + 1, 0);
  const label = (i: number, mark: string, more = 0): string =>
    labelled(options, file, i + 1, flags.has("b") ? offset(i) + more : 0, mark);
  const isColoured = lastValue(options, "color") === "always";
  const shown = (found: string): string => (isColoured && found !== "" ? paint("01;31", found) : found);
  regex.lastIndex = 0;
  if (flags.has("o")) {
    const parts = [...selected].flatMap((i) =>
      Array.from(lines[i].matchAll(regex), (found) => ({
        text: found.groups?.kept ?? found[0],
        at: found.index,
      }))
        .filter((found) => found.text !== "")
        .map((found) => label(i, ":", found.at) + shown(found.text)),
    );
    return { text: parts.map((part) => part + end).join(""), matched };
  }
  const around = Number(lastValue(options, "C") ?? 0);
  const before = Number(lastValue(options, "B") ?? around);
  const after = Number(lastValue(options, "A") ?? around);
  const printed: string[] = [];
  let last = -1;
  for (const i of withContext([...selected], before, after, lines.length)) {
    if (before + after > 0 && last >= 0 && i > last + 1) printed.push(isColoured ? paint("36", "--") : "--");
    const line = isColoured && !invert ? lines[i].replace(regex, shown) : lines[i];
    printed.push(label(i, selected.has(i) ? ":" : "-") + line);
    last = i;
  }
  return { text: printed.map((line) => line + end).join(""), matched };
}

/** Streams line by line, unless options such as context lines or -l need the whole input. */
export const grepStream: StreamUtility = (argv, context) => {
  const { options, regex, warnings, files, named } = parseArgs(argv, context);
  const { flags, values } = options;
  const whole =
    flags.has("l") ||
    flags.has("L") ||
    flags.has("b") ||
    flags.has("z") ||
    lastValue(options, "color") === "always" ||
    values.has("A") ||
    values.has("B") ||
    values.has("C");
  if (whole || warnings !== "" || files.length > 1 || files[0] !== "-") return null;
  const limit = Number(lastValue(options, "m") ?? Number.POSITIVE_INFINITY);
  const silent = flags.has("q") || flags.has("c");
  const label = named ? "(standard input):" : "";
  let number = 0;
  let count = 0;
  return new ByLine(
    (line, stream) => {
      number++;
      const found = grepText(`${line}\n`, regex, options, "");
      if (!found.matched) return "";
      count++;
      stream.done = flags.has("q") || count >= limit;
      if (silent) return "";
      const prefix = label + (flags.has("n") ? `${number}:` : "");
      return linesOf(found.text)
        .map((text) => `${prefix}${flags.has("n") ? text.replace(/^\d+:/, "") : text}\n`)
        .join("");
    },
    () => output(flags.has("c") && !flags.has("q") ? `${label}${count}\n` : "", count > 0 ? 0 : 1),
  );
};
