/** Parses sed scripts, with the error messages of GNU sed 4.9. */
import { CONTROL_ESCAPES } from "../../../util/control-escapes.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { PosixRegExp } from "../posix-regexp.ts";
import { posixRegex } from "../regex.ts";
import { regexProblem } from "../regex-check.ts";

export type Address =
  | { readonly kind: "line"; readonly line: number }
  | { readonly kind: "step"; readonly first: number; readonly step: number }
  /** Null reuses the last regular expression. */
  | { readonly kind: "regex"; readonly regex: PosixRegExp | null }
  | { readonly kind: "last" }
  /** `+N` or `~N` as the second address. */
  | { readonly kind: "more" | "multiple"; readonly count: number };

export interface Substitution {
  readonly regex: PosixRegExp | null;
  readonly replacement: string;
  readonly all: boolean;
  /** Number of the first match to replace. */
  readonly number: number;
  readonly prints: boolean;
  /** The file of the `w` flag, or "". */
  readonly file: string;
}

export interface Command {
  readonly verb: string;
  readonly from: Address | null;
  readonly to: Address | null;
  readonly negated: boolean;
  /** The text, label or file name. For `y`, the source characters; `target` holds their replacements. */
  readonly text: string;
  readonly target: string;
  readonly substitution: Substitution | null;
  /** Index of the end of this block, or of the branch target. */
  jump: number;
  /** True while inside the address range. */
  isActive: boolean;
  /** Last line of the range, if it is numeric. */
  endLine: number;
}

/** A bracket expression, inside which the delimiter is literal. */
const BRACKET = /^\[\^?\]?(?:\[([:.=])[^\]]*?\1\]|[^\]])*\]/;
const PLAIN = "={}dDgGhHnNpPxzFv";
const WITH_TEXT = "aic";
const WITH_FILE = "rRwW";
const WITH_LABEL = "btT:";
const WITH_STATUS = "qQl";

/** Character escapes. `\b` is none, because it matches the edge of a word. */
export const ESCAPES: Readonly<Record<string, string | undefined>> = { ...CONTROL_ESCAPES, b: undefined };

export class ScriptParser {
  private at = 0;
  private readonly text: string;
  private readonly extended: boolean;

  constructor(text: string, extended: boolean) {
    this.text = text;
    this.extended = extended;
  }

  commands(): Command[] {
    const found: Command[] = [];
    const open: number[] = [];
    for (;;) {
      while (" \t\n;".includes(this.text[this.at] ?? "x")) this.at++;
      if (this.text[this.at] === "#") this.rest();
      else if (this.at >= this.text.length) break;
      else {
        const command = this.command();
        if (command.verb === "{") open.push(found.length);
        if (command.verb === "}") {
          const start = open.pop();
          if (start === undefined) throw this.problem("unexpected `}'");
          found[start].jump = found.length;
        }
        found.push(command);
      }
    }
    if (open.length > 0) throw new UsageError("sed: -e expression #1, char 0: unmatched `{'", 1);
    for (const command of found)
      if ("btT".includes(command.verb)) command.jump = labelled(found, command.text);
    return found;
  }

  private command(): Command {
    const from = this.address(false);
    let to: Address | null = null;
    if (from !== null && this.text[this.at] === ",") {
      this.at++;
      this.blank();
      to = this.address(true);
      if (to === null) throw this.problem("unexpected `,'");
    }
    this.blank();
    const negated = this.text[this.at] === "!";
    while (this.text[this.at] === "!" || this.text[this.at] === " ") this.at++;
    const verb = this.text[this.at++] ?? "";
    if (verb === "" || verb === "\n" || verb === ";") throw this.problem("missing command");
    const base = { verb, from, to, negated, text: "", target: "", substitution: null };
    return { ...base, jump: -1, isActive: false, endLine: 0, ...this.words(verb) };
  }

  private words(verb: string): Partial<Command> {
    if (verb === "s") return { substitution: this.substitution() };
    if (verb === "y") return this.letters();
    if (WITH_TEXT.includes(verb)) return { text: this.insertion(verb) };
    if (WITH_FILE.includes(verb)) return { text: this.rest().trim() };
    if (WITH_LABEL.includes(verb)) {
      this.blank();
      const [label] = (verb === ":" ? /[^\s;]*/y : /[^\s;}]*/y).exec(this.text.slice(this.at)) ?? [""];
      if (verb === ":" && label === "") throw this.problem('":" lacks a label');
      this.at += label.length;
      return { text: label };
    }
    if (verb === "e") throw new NotModelledError("sed's command e");
    if (!(PLAIN + WITH_STATUS).includes(verb)) throw this.problem(`unknown command: \`${verb}'`);
    this.blank();
    if (verb === "v") this.rest();
    const [digits] = WITH_STATUS.includes(verb) ? /^\d*/.exec(this.text.slice(this.at))! : [""];
    this.at += digits.length;
    if (verb !== "{") this.endCommand();
    return { text: digits };
  }

  private endCommand(): void {
    this.blank();
    const next = this.text[this.at] ?? "\n";
    if (!"\n;}#".includes(next)) {
      this.at++;
      throw this.problem("extra characters after command");
    }
  }

  /** Parses `a text`, or `a\` followed by lines that a trailing backslash continues. */
  private insertion(verb: string): string {
    this.blank();
    if (this.text[this.at] === "\\") {
      this.at++;
      const blank = /^[ \t]*\n/.exec(this.text.slice(this.at));
      if (blank !== null) this.at += blank[0].length;
    } else if (this.at >= this.text.length) throw this.problem(`expected \\ after \`a', \`c' or \`i'`);
    let out = "";
    for (; this.at < this.text.length && this.text[this.at] !== "\n"; this.at++) {
      if (this.text[this.at] === "\\") this.at++;
      out += this.text[this.at] ?? "";
    }
    return verb === "" ? out : `${out}\n`;
  }

  private letters(): Partial<Command> {
    const delimiter = this.text[this.at++];
    const plain = (text: string): string =>
      text.replace(/\\(.)/gs, (_, c: string) => (c === "n" ? "\n" : c === "t" ? "\t" : c));
    const [text, target] = ["y", "y"].map((verb) => plain(this.until(delimiter, verb)));
    if (text.length !== target.length) throw this.problem("strings for `y' command are different lengths");
    this.endCommand();
    return { text, target };
  }

  private substitution(): Substitution {
    const delimiter = this.text[this.at++] ?? "";
    if (delimiter === "" || delimiter === "\n") throw this.problem("unterminated `s' command");
    const source = this.until(delimiter, "s", true);
    const replacement = this.until(delimiter, "s");
    const [letters] = /^[gpiImMe0-9]*/.exec(this.text.slice(this.at))!;
    if (letters.includes("e")) throw new NotModelledError("sed's s///e");
    this.at += letters.length;
    let file = "";
    if (this.text[this.at] === "w") {
      this.at++;
      file = this.rest().trim();
    } else if (!"\n;}# ".includes(this.text[this.at] ?? "\n")) {
      this.at++;
      throw this.problem("unknown option to `s'");
    } else this.endCommand();
    const regex = this.regex(source, /[iI]/.test(letters), /[mM]/.test(letters));
    const groups =
      regex === null ? 9 : regex.source.replace(/\\.|\[[^\]]*\]|\(\?/gs, "").split("(").length - 1;
    const most = Math.max(
      0,
      ...Array.from(replacement.matchAll(/\\(?:(\d)|.)/gs), ([, digit]) => Number(digit ?? 0)),
    );
    if (most > groups) throw this.problem(`invalid reference \\${most} on \`s' command's RHS`);
    return {
      regex,
      replacement,
      all: letters.includes("g"),
      number: Number(/\d+/.exec(letters)?.[0] ?? 1),
      prints: letters.includes("p"),
      file,
    };
  }

  private regex(source: string, ignoresCase: boolean, isMultiline: boolean): PosixRegExp | null {
    if (source === "") return null;
    // Unlike grep, sed also decodes these escapes inside brackets.
    const plain = source.replace(/\\([\s\S])/g, (both, c: string) => ESCAPES[c] ?? both);
    const problem = regexProblem(plain, this.extended);
    if (problem !== null) throw this.problem(problem);
    return posixRegex("sed", plain, this.extended, `${ignoresCase ? "i" : ""}${isMultiline ? "m" : ""}`);
  }

  private address(isSecond: boolean): Address | null {
    const [word, sign, digits, step] = /^([+~]?)(\d+)(?:~(\d+))?/.exec(this.text.slice(this.at)) ?? [];
    if (word !== undefined && (sign === "" || isSecond)) {
      this.at += word.length;
      if (sign !== "") return { kind: sign === "+" ? "more" : "multiple", count: Number(digits) };
      if (step === undefined) return { kind: "line", line: Number(digits) };
      return { kind: "step", first: Number(digits), step: Number(step) };
    }
    const c = this.text[this.at];
    if (c === "$") {
      this.at++;
      return { kind: "last" };
    }
    if (c !== "/" && c !== "\\") return null;
    if (c === "\\") this.at++;
    const delimiter = this.text[this.at++];
    const source = this.until(delimiter, "");
    const ignoresCase = this.text[this.at] === "I";
    if (ignoresCase) this.at++;
    return { kind: "regex", regex: this.regex(source, ignoresCase, false) };
  }

  /** Reads up to a delimiter outside brackets. `verb` is "" for an address. */
  private until(delimiter: string, verb: string, inPattern = verb === ""): string {
    let out = "";
    for (; this.at < this.text.length; this.at++) {
      const c = this.text[this.at];
      const next = this.text[this.at + 1];
      if (c === "\\" && next === delimiter) {
        out += "&|+?(){}".includes(delimiter) ? `\\${delimiter}` : delimiter;
        this.at++;
      } else if (c === "\\") out += c + (this.text[++this.at] ?? "");
      else if (c === "[" && inPattern) {
        const [bracket] = BRACKET.exec(this.text.slice(this.at)) ?? [this.text.slice(this.at)];
        out += bracket;
        this.at += bracket.length - 1;
      } else if (c === delimiter) {
        this.at++;
        return out;
      } else if (c === "\n" && verb !== "s") break;
      else out += c;
    }
    throw this.problem(verb === "" ? "unterminated address regex" : `unterminated \`${verb}' command`);
  }

  private rest(): string {
    const [line] = /^[^\n]*/.exec(this.text.slice(this.at))!;
    this.at += line.length;
    return line;
  }

  private blank(): void {
    while (this.text[this.at] === " " || this.text[this.at] === "\t") this.at++;
  }

  private problem(what: string): UsageError {
    return new UsageError(`sed: -e expression #1, char ${Math.min(this.at, this.text.length)}: ${what}`, 1);
  }
}

function labelled(commands: readonly Command[], label: string): number {
  if (label === "") return commands.length;
  const at = commands.findIndex(({ verb, text }) => verb === ":" && text === label);
  if (at < 0) throw new UsageError(`sed: can't find label for jump to \`${label}'`, 1);
  return at;
}
