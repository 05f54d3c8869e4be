/** Translates POSIX basic and extended regular expressions (XBD chapter 9) to JavaScript's. */
import { UsageError } from "../../util/errors.ts";
import { escapeRegex } from "../../util/escape-regex.ts";
import { PosixRegExp } from "./posix-regexp.ts";
import { regexProblem } from "./regex-check.ts";

/** The character classes `[:NAME:]`. */
export const CLASSES: Record<string, string> = {
  alpha: "A-Za-z",
  digit: "0-9",
  alnum: "A-Za-z0-9",
  upper: "A-Z",
  lower: "a-z",
  space: " \\t-\\r",
  blank: " \\t",
  punct: "!-\\/:-@\\[-`{-~",
  xdigit: "0-9A-Fa-f",
  cntrl: "\\x00-\\x1f\\x7f",
  graph: "!-~\\u0080-\\uffff",
  print: " -~\\u0080-\\uffff",
};

/** Compiles a pattern. `name` is the command for error messages, and `flags` are JavaScript flags. */
export function posixRegex(name: string, pattern: string, extended: boolean, flags: string): PosixRegExp {
  const problem = regexProblem(pattern, extended);
  if (problem !== null) throw new UsageError(`${name}: ${problem}`, 2);
  try {
    return new PosixRegExp(translate(pattern, extended), flags);
  } catch {
    throw new UsageError(`${name}: Invalid regular expression`, 2);
  }
}

interface Token {
  readonly kind: "atom" | "begin" | "end" | "open" | "close" | "or" | "repeat";
  /** The JavaScript translation. */
  readonly source: string;
  /** Length in the original pattern. */
  readonly length: number;
}

function translate(pattern: string, extended: boolean): string {
  let out = "";
  /** Offsets in `out` of the last atom and of the open groups. */
  let atom = 0;
  const groups: number[] = [];
  let before: Token["kind"] = "or";
  for (let at = 0; at < pattern.length;) {
    let { kind, source, length } = tokenAt(pattern, at, extended);
    at += length;
    const isStart = before === "or" || before === "open" || before === "begin";
    if (kind === "repeat" && isStart) {
      // A leading repetition operator is literal in a BRE and ignored in an ERE.
      if (extended) continue;
      [kind, source] = ["atom", escapeRegex(source)];
    }
    if (!extended && kind === "begin" && !isStart) [kind, source] = ["atom", "\\^"];
    if (!extended && kind === "end" && !/^(?:\\[)|]|$)/.test(pattern.slice(at)))
      [kind, source] = ["atom", "\\$"];
    if (kind === "close" && groups.length === 0) [kind, source] = ["atom", "\\)"];
    // JavaScript would read a second quantifier as a modifier of the first.
    if (kind === "repeat" && before === "repeat") out = `${out.slice(0, atom)}(?:${out.slice(atom)})`;
    if (kind === "atom") atom = out.length;
    else if (kind === "open") groups.push(out.length);
    else if (kind === "close") atom = groups.pop()!;
    out += source;
    before = kind;
  }
  return out;
}

function tokenAt(pattern: string, at: number, extended: boolean): Token {
  const c = pattern[at];
  if (c === "[") {
    const end = bracketEnd(pattern, at);
    return { kind: "atom", source: bracket(pattern.slice(at, end)), length: end - at };
  }
  const isEscaped = c === "\\" && at + 1 < pattern.length;
  const mark = isEscaped ? pattern[at + 1] : c;
  const length = isEscaped ? 2 : 1;
  if ("(){}+?|".includes(mark) && isEscaped !== extended) return operatorAt(pattern, at, mark, length);
  if (isEscaped) return { kind: "atom", source: escaped(mark), length };
  if (c === "*") return { kind: "repeat", source: c, length };
  if (c === "^") return { kind: "begin", source: c, length };
  if (c === "$") return { kind: "end", source: c, length };
  return { kind: "atom", source: c === "." ? "[^]" : escapeRegex(c), length };
}

const OPERATORS: Readonly<Record<string, Token["kind"]>> = {
  "(": "open",
  ")": "close",
  "|": "or",
  "+": "repeat",
  "?": "repeat",
};

/** `length` is the operator's length, including its backslash in a BRE. */
function operatorAt(pattern: string, at: number, mark: string, length: number): Token {
  if (mark !== "{") return { kind: OPERATORS[mark] ?? "atom", source: mark === "}" ? "\\}" : mark, length };
  const [interval, min, max] = /^(\d*)(,\d*)?\\?\}/.exec(pattern.slice(at + length)) ?? [];
  if (interval === undefined || interval.length === length) return { kind: "atom", source: "\\{", length };
  return { kind: "repeat", source: `{${min || 0}${max ?? ""}}`, length: length + interval.length };
}

/** Translates GNU's backslash escapes. Any other escaped character is literal. */
function escaped(mark: string): string {
  if (mark === "<") return "(?<!\\w)\\b";
  if (mark === ">") return "(?<=\\w)\\b";
  if (mark === "`") return "^";
  if (mark === "'") return "$";
  return /[bBwWsS1-9]/.test(mark) ? `\\${mark}` : escapeRegex(mark);
}

/** Returns the offset after the `]` that closes the bracket expression at `start`. */
function bracketEnd(pattern: string, start: number): number {
  let i = start + 1;
  if (pattern[i] === "^") i++;
  if (pattern[i] === "]") i++;
  while (i < pattern.length && pattern[i] !== "]")
    i += /^\[[:.=]/.test(pattern.slice(i, i + 2)) ? pattern.indexOf(`${pattern[i + 1]}]`, i + 2) - i + 2 : 1;
  return i + 1;
}

function bracket(text: string): string {
  const inside = text
    .slice(1, -1)
    .replace(/\\/g, "\\\\")
    .replace(/\[([.=])(.)\1\]/g, "$2")
    .replace(/\[:(\w+):\]/g, (_, name: string) => CLASSES[name] ?? "")
    .replace(/^(\^?)\]/, "$1\\]")
    .replace(/(?<!\\)\[(?!-)/g, "\\[");
  return `[${inside}]`;
}
