/**
 * test(1) and `[` (POSIX XCU, bash 5.2). Short expressions are decided by argument count, longer ones by
 * operator precedence.
 */
import { UsageError, unlessSysError } from "../../util/errors.ts";
import type { Dialect } from "../command/dialect.ts";
import { output, type Utility, type UtilityContext } from "./utility.ts";

type Read = (path: string) => string;

type Files = Pick<UtilityContext, "kind" | "read" | "mtimeNs" | "mode" | "linkTo">;

const ALWAYS_ON_FILES = "erwOG";

/** Evaluates a unary test. Returns null for an unknown operator. */
export function fileTest(op: string, word: string, files: Omit<Files, "mtimeNs">): boolean | null {
  const { kind, read } = files;
  switch (op) {
    case "-n":
      return word !== "";
    case "-z":
      return word === "";
    case "-f":
      return kind(word) === "file";
    case "-d":
      return kind(word) === "directory";
    case "-c":
      return kind(word) === "device";
    case "-s":
      return kind(word) === "directory" || (kind(word) === "file" && textOf(word, read) !== "");
    case "-x":
      return kind(word) !== null && (files.mode(word) & 0o111) !== 0;
    case "-h":
    case "-L":
      return files.linkTo(word) !== null;
    case "-t":
    case "-p":
    case "-S":
    case "-b":
    case "-u":
    case "-g":
    case "-k":
      return false;
    default:
      return op.length === 2 && op[0] === "-" && (ALWAYS_ON_FILES.includes(op[1]) || op[1] === "a")
        ? kind(word) !== null
        : null;
  }
}

function textOf(path: string, read: Read): string {
  return unlessSysError(() => read(path)) ?? "";
}

export const NUMBER_TESTS: Record<string, (a: bigint, b: bigint) => boolean> = {
  "-eq": (a, b) => a === b,
  "-ne": (a, b) => a !== b,
  "-lt": (a, b) => a < b,
  "-le": (a, b) => a <= b,
  "-gt": (a, b) => a > b,
  "-ge": (a, b) => a >= b,
};
const TEXTS: Record<string, (a: string, b: string) => boolean> = {
  "=": (a, b) => a === b,
  "==": (a, b) => a === b,
  "!=": (a, b) => a !== b,
  "<": (a, b) => a < b,
  ">": (a, b) => a > b,
};
/** Comparisons of modification times. */
const BY_TIME: Record<string, (a: number | null, b: number | null) => boolean> = {
  "-nt": (a, b) => a !== null && (b === null || a > b),
  "-ot": (a, b) => b !== null && (a === null || a < b),
};

/**
 * Compares two files. For `-nt` and `-ot`, an existing file is newer than a missing one. `-ef` compares the
 * names.
 */
export function compareFiles(op: string, a: string, b: string, mtimeNs: Files["mtimeNs"]): boolean {
  return op === "-ef" ? a === b && mtimeNs(a) !== null : BY_TIME[op](mtimeNs(a), mtimeNs(b));
}
const isBinary = (op: string) =>
  op in NUMBER_TESTS || op in TEXTS || op in BY_TIME || op === "-ef" || op === "-a" || op === "-o";

type Problem = "unary" | "binary" | "integer" | "argument" | "many" | "open";

/** Each dialect's messages for an invalid expression. `word` is the offending argument. */
const PROBLEMS: Readonly<
  Record<Dialect, (problem: Problem, word: string, words: readonly string[]) => string>
> = {
  bash: (problem, word) =>
    ({
      unary: `${word}: unary operator expected`,
      binary: `${word}: binary operator expected`,
      integer: `${word}: integer expression expected`,
      argument: "argument expected",
      many: "too many arguments",
      open: "`)' expected",
    })[problem],
  dash: (problem, word, words) =>
    problem === "integer"
      ? `Illegal number: ${word}`
      : problem === "argument"
        ? `${words.at(-1)}: argument expected`
        : problem === "open"
          ? "closing paren expected"
          : `${words[0]}: unexpected operator`,
  ash: (problem, word, words) =>
    problem === "integer"
      ? `${word}: bad number`
      : problem === "argument"
        ? `${words.at(-1)}: argument expected`
        : problem === "open"
          ? "closing paren expected"
          : `${words[1]}: unknown operand`,
};

class Test {
  private readonly name: string;
  private readonly words: readonly string[];
  private readonly context: UtilityContext;
  private at = 0;

  constructor(name: string, words: readonly string[], context: UtilityContext) {
    this.name = name;
    this.words = words;
    this.context = context;
  }

  whole(): boolean {
    const { words } = this;
    switch (words.length) {
      case 0:
        return false;
      case 1:
        return words[0] !== "";
      case 2:
        if (words[0] === "!") return words[1] === "";
        return this.unary(words[0], words[1]) ?? this.fail("unary", words[0]);
      case 3:
        if (this.isBinary(words[1])) return this.binary(words[0], words[1], words[2]);
        if (words[0] === "!") return !this.inner(words.slice(1));
        if (words[0] === "(" && words[2] === ")") return words[1] !== "";
        return this.fail("binary", words[1]);
      case 4:
        if (words[0] === "!") return !this.inner(words.slice(1));
        if (words[0] === "(" && words[3] === ")") return this.inner(words.slice(1, 3));
    }
    const value = this.either();
    if (this.at < words.length) this.fail("many");
    return value;
  }

  private inner(words: readonly string[]): boolean {
    return new Test(this.name, words, this.context).whole();
  }

  private either(): boolean {
    let value = this.both();
    while (this.words[this.at] === "-o") {
      this.at++;
      const right = this.both();
      value ||= right;
    }
    return value;
  }

  private both(): boolean {
    let value = this.primary();
    while (this.words[this.at] === "-a") {
      this.at++;
      const right = this.primary();
      value &&= right;
    }
    return value;
  }

  private primary(): boolean {
    const { words, at } = this;
    if (at >= words.length) this.fail("argument");
    if (words[at] === "!") {
      this.at++;
      return !this.primary();
    }
    if (words[at] === "(") {
      this.at++;
      const value = this.either();
      if (words[this.at++] !== ")") this.fail("open");
      return value;
    }
    if (
      at + 2 < words.length &&
      this.isBinary(words[at + 1]) &&
      words[at + 1] !== "-a" &&
      words[at + 1] !== "-o"
    ) {
      this.at += 3;
      return this.binary(words[at], words[at + 1], words[at + 2]);
    }
    const unary = at + 1 < words.length ? this.unary(words[at], words[at + 1]) : null;
    this.at += unary === null ? 1 : 2;
    return unary ?? words[at] !== "";
  }

  private unary(op: string, word: string): boolean | null {
    if (op === "-v" && this.context.dialect === "bash") return this.context.isSet(word);
    return fileTest(op, word, this.context);
  }

  private binary(a: string, op: string, b: string): boolean {
    if (op === "-a") return a !== "" && b !== "";
    if (op === "-o") return a !== "" || b !== "";
    if (op in BY_TIME || op === "-ef") return compareFiles(op, a, b, this.context.mtimeNs);
    if (op in TEXTS) return TEXTS[op](a, b);
    const [x, y] = [this.number(a), this.number(b)];
    this.context.onCompare?.(op, x - y);
    return NUMBER_TESTS[op](x, y);
  }

  private number(text: string): bigint {
    if (!/^[ \t-\r]*[-+]?\d+[ \t\n]*$/.test(text)) this.fail("integer", text);
    return BigInt(text.trim().replace("+", ""));
  }

  private isBinary(op: string): boolean {
    return isBinary(op) && !(op === "==" && this.context.dialect === "dash");
  }

  private fail(problem: Problem, word = ""): never {
    const { dialect } = this.context;
    const what = PROBLEMS[dialect](problem, word, this.words);
    throw new UsageError(dialect === "ash" ? `sh: ${what}` : `bash: ${this.name}: ${what}`, 2);
  }
}

export const test: Utility = (argv, context) => output("", new Test("test", argv, context).whole() ? 0 : 1);

export const bracket: Utility = (argv, context) => {
  if (argv.at(-1) !== "]")
    throw new UsageError(context.dialect === "bash" ? "bash: [: missing `]'" : "bash: [: missing ]", 2);
  return output("", new Test("[", argv.slice(0, -1), context).whole() ? 0 : 1);
};
