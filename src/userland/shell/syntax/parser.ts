/**
 * The shell parser (POSIX XCU 2.10 with bash's compound commands). Reserved words are recognized only at the
 * start of a command. `word-reader.ts` parses words, and `simple-reader.ts` simple commands.
 */

import type { Dialect, Feature } from "../../command/dialect.ts";
import type { AndOr, CaseBranch, Command, Pipeline, Redirect, Script, SourceLines, Word } from "./ast.ts";
import { readCondition } from "./condition-reader.ts";
import { readRedirect } from "./redirect-reader.ts";
import { readSimple } from "./simple-reader.ts";
import { ShellSyntaxError } from "./syntax-error.ts";
import { type OpenDocument, type ScriptReader, WordReader } from "./word-reader.ts";

const RESERVED: ReadonlySet<string> = new Set(
  "if then else elif fi for while until do done case esac { } !".split(" "),
);
/** Reserved words that only some dialects have. */
const DIALECT_KEYWORDS: Readonly<Record<string, Feature>> = {
  "[[": "conditions",
  function: "function word",
  select: "select",
};
const NAME = /[A-Za-z_][A-Za-z0-9_]*/y;
const FUNCTION_NAME = /[A-Za-z_][A-Za-z0-9_.:-]*(?=[ \t]*\([ \t]*\))/y;

/** Parses a command line or script. Throws {@link ShellSyntaxError} with the offset of the error. */
export function parseShell(text: string, dialect: Dialect = "bash"): Script {
  const { script, error } = parseProgram(text, dialect);
  if (error !== null) throw error;
  return script;
}

export interface Program {
  /** The complete lines before the error. A shell runs them before it reports the error. */
  readonly script: Script;
  readonly error: ShellSyntaxError | null;
  readonly openDocument: OpenDocument | null;
}

export function parseProgram(text: string, dialect: Dialect): Program {
  const reader = new WordReader(text, SCRIPTS, dialect);
  const lists: AndOr[] = [];
  try {
    new Parser(reader).lists(lists, []);
  } catch (error) {
    if (!(error instanceof ShellSyntaxError)) throw error;
    const complete = lists.findLastIndex(({ endsLine }) => endsLine) + 1;
    return { script: { lists: lists.slice(0, complete) }, error, openDocument: reader.openDocument };
  }
  return { script: { lists }, error: null, openDocument: reader.openDocument };
}

/** Reports whether the source has commands on several lines, as a script does. */
export const hasLines = ({ lists }: Script): boolean => lists.slice(0, -1).some(({ endsLine }) => endsLine);

/**
 * Reports whether a command continues on the next line: after an open quote, compound command or
 * here-document, or a backslash.
 */
export function needsContinuation(text: string): boolean {
  if (/(?:^|[^\\])(?:\\\\)*\\$/.test(text)) return true;
  const reader = new WordReader(`${text}\n`, SCRIPTS, "bash");
  try {
    new Parser(reader).lists([], []);
    return reader.expectsHere;
  } catch (error) {
    if (!(error instanceof ShellSyntaxError)) throw error;
    return reader.expectsHere || error.isOpen;
  }
}

const SCRIPTS: ScriptReader = {
  inside: (reader) => new Parser(reader).script([")"]),
  whole: parseShell,
};

class Parser {
  private readonly reader: WordReader;
  /** True if the last list ended with `;` or `&`. */
  private isEnded = false;

  constructor(reader: WordReader) {
    this.reader = reader;
  }

  /** Parses lists up to the end of input or one of the reserved words or operators in `until`. */
  script(until: readonly string[]): Script {
    const lists: AndOr[] = [];
    this.lists(lists, until);
    return { lists };
  }

  /** Appends lists to `found` one by one, so that they survive a later syntax error. */
  lists(found: AndOr[], until: readonly string[]): void {
    for (;;) {
      this.reader.lineEnd = null;
      const endsLine = this.reader.skipBlank(true);
      const last = found.at(-1);
      if (last !== undefined) Object.assign(last, { endsLine, readTo: this.reader.lineEnd });
      if (this.reader.atEnd() || until.includes(this.peekToken())) return;
      found.push(this.andOr());
      this.reader.skipBlank(false);
      const ends = this.reader.atEnd() || this.reader.startsWith("\n") || until.includes(this.peekToken());
      if (!this.isEnded && !ends) this.unexpected();
    }
  }

  private andOr(): AndOr {
    const items: { when: "always" | "success" | "failure"; pipeline: Pipeline }[] = [];
    let when: "always" | "success" | "failure" = "always";
    for (;;) {
      items.push({ when, pipeline: this.pipeline() });
      this.reader.skipBlank(false);
      if (this.reader.take("&&")) when = "success";
      else if (this.reader.take("||")) when = "failure";
      else break;
      this.reader.skipBlank(true);
    }
    const background = this.reader.startsWith("&") && !this.reader.startsWith("&&") && this.reader.take("&");
    const isBranch = this.reader.startsWith(";;") || this.reader.startsWith(";&");
    this.isEnded = background || (!isBranch && this.reader.take(";"));
    return { items, background, endsLine: false, readTo: null, line: this.reader.line() };
  }

  private pipeline(): Pipeline {
    let negated = false;
    this.reader.skipBlank(false);
    const timed = this.time();
    while (this.peekToken() === "!") {
      this.takeToken("!");
      negated = !negated;
      this.reader.skipBlank(false);
    }
    const commands: Command[] = [this.command()];
    for (;;) {
      this.reader.skipBlank(false);
      if (this.reader.startsWith("||") || !this.reader.take("|")) return { commands, negated, timed };
      if (this.reader.supports("error pipes") && this.reader.take("&"))
        commands.push(withErrors(commands.pop()!));
      this.reader.skipBlank(true);
      commands.push(this.command());
    }
  }

  /** Parses `time` or `time -p`. It is a keyword in bash and a program in other shells. */
  private time(): Pipeline["timed"] {
    if (this.reader.dialect !== "bash" || this.reader.takePattern(/time(?=[ \t\n;|&)]|$)/y) === null)
      return null;
    this.reader.skipBlank(false);
    const isPosix = this.reader.takePattern(/-p(?=[ \t\n;]|$)/y) !== null;
    this.reader.skipBlank(false);
    return isPosix ? "posix" : "bash";
  }

  private command(): Command {
    return this.reader.nested(() => this.anyCommand());
  }

  private anyCommand(): Command {
    this.reader.skipBlank(false);
    const text = this.reader.supports("arithmetic commands") ? this.reader.tryArithmetic() : null;
    if (text !== null) return { kind: "arithmetic", text, redirects: this.redirects() };
    const token = this.peekToken();
    const feature = DIALECT_KEYWORDS[token];
    switch (feature !== undefined && !this.reader.supports(feature) ? "" : token) {
      case "for":
      case "select":
        return this.forCommand(token as "for" | "select");
      case "while":
      case "until":
        return this.whileCommand();
      case "if":
        return this.ifCommand();
      case "case":
        return this.caseCommand();
      case "[[":
        return this.conditionCommand();
      case "function":
        return this.functionCommand();
      case "{":
        return this.group("{", "}");
      case "(":
        return this.group("(", ")");
      default:
        return this.functionOrSimple();
    }
  }

  private forCommand(kind: "for" | "select"): Command {
    const start = this.reader.offset;
    const line = this.reader.line();
    this.takeToken(kind);
    this.reader.skipBlank(false);
    if (kind === "for" && this.reader.startsWith("((")) return this.cFor(this.reader.linesFrom(line));
    const name = this.reader.takePattern(NAME);
    if (name === null) return this.unexpected();
    this.reader.skipBlank(true);
    let words: Word[] | null = null;
    let end = this.reader.offset;
    if (this.peekToken() === "in") {
      this.takeToken("in");
      words = this.many(() => this.reader.word());
      end = this.reader.offset;
      this.separator();
    } else this.reader.take(";");
    const head = this.reader.text.slice(start, end).trim();
    return {
      kind,
      name,
      head,
      source: this.reader.linesFrom(line),
      words,
      body: this.loopBody(),
      redirects: this.redirects(),
    };
  }

  private cFor(source: SourceLines): Command {
    if (!this.reader.supports("arithmetic commands")) {
      const text = this.reader.dialect === "dash" ? "Syntax error: Bad" : "syntax error: bad";
      throw new ShellSyntaxError({ kind: "other", text: `${text} for loop variable` }, this.reader.offset);
    }
    this.reader.take("((");
    const start = this.reader.arithmeticUntil(";");
    const test = this.reader.arithmeticUntil(";");
    const step = this.reader.arithmeticUntil("))");
    this.reader.skipBlank(false);
    this.reader.take(";");
    return { kind: "cfor", source, start, test, step, body: this.loopBody(), redirects: this.redirects() };
  }

  private loopBody(): Script {
    const body = this.body("do", ["done"]);
    this.takeToken("done");
    return body;
  }

  private whileCommand(): Command {
    const source = this.reader.linesFrom(this.reader.line());
    const until = this.peekToken() === "until";
    this.takeToken(until ? "until" : "while");
    const condition = this.body(null, ["do"]);
    return { kind: "while", source, until, condition, body: this.loopBody(), redirects: this.redirects() };
  }

  private ifCommand(): Command {
    const branches: { condition: Script; body: Script }[] = [];
    let otherwise: Script | null = null;
    this.takeToken("if");
    for (;;) {
      const condition = this.body(null, ["then"]);
      branches.push({ condition, body: this.body("then", ["elif", "else", "fi"]) });
      if (this.peekToken() !== "elif") break;
      this.takeToken("elif");
    }
    if (this.peekToken() === "else") otherwise = this.body("else", ["fi"]);
    this.takeToken("fi");
    return { kind: "if", branches, otherwise, redirects: this.redirects() };
  }

  private caseCommand(): Command {
    this.takeToken("case");
    this.reader.skipBlank(false);
    const start = this.reader.offset;
    const word = this.reader.word() ?? this.unexpected();
    const head = `case ${this.reader.text.slice(start, this.reader.offset)} in`;
    this.takeToken("in");
    const branches: CaseBranch[] = [];
    for (;;) {
      this.reader.skipBlank(true);
      if (this.peekToken() === "esac") break;
      if (this.reader.atEnd()) this.unexpected("esac");
      branches.push(this.caseBranch());
    }
    this.takeToken("esac");
    return { kind: "case", head, word, branches, redirects: this.redirects() };
  }

  private caseBranch(): CaseBranch {
    this.reader.take("(");
    const patterns: Word[] = [];
    do {
      this.reader.skipBlank(false);
      patterns.push(this.reader.word() ?? this.unexpected());
      this.reader.skipBlank(false);
    } while (this.reader.take("|"));
    this.takeToken(")");
    const body = this.script([";;", ";&", ";;&", "esac"]);
    const ends = this.reader.supports("fall through") ? ([";;&", ";;", ";&"] as const) : ([";;"] as const);
    const end = ends.find((token) => this.reader.take(token)) ?? ";;";
    return { patterns, body, end };
  }

  private conditionCommand(): Command {
    this.takeToken("[[");
    const test = readCondition(this.reader);
    return { kind: "condition", test, redirects: this.redirects() };
  }

  private functionCommand(): Command {
    this.takeToken("function");
    this.reader.skipBlank(false);
    const name = this.reader.takePattern(/[^ \t\n;&|<>()]+/y) ?? this.unexpected();
    this.reader.skipBlank(false);
    this.reader.takePattern(/\([ \t]*\)/y);
    this.reader.skipBlank(true);
    return this.functionBody(name);
  }

  private functionBody(name: string): Command {
    const start = this.reader.offset;
    const body = this.command();
    const text = `${this.reader.text.slice(start, this.reader.offset).trim()}\n`;
    return { kind: "function", name, body, text, redirects: [] };
  }

  private functionOrSimple(): Command {
    const name = this.reader.takePattern(FUNCTION_NAME);
    if (name !== null) {
      this.reader.takePattern(/[ \t]*\([ \t]*\)/y);
      this.reader.skipBlank(true);
      return this.functionBody(name);
    }
    if (RESERVED.has(this.peekToken())) this.unexpected();
    return readSimple(this.reader) ?? this.unexpected();
  }

  private group(open: string, close: string): Command {
    this.takeToken(open);
    const body = this.body(null, [close]);
    this.takeToken(close);
    return { kind: "group", subshell: open === "(", body, redirects: this.redirects() };
  }

  /** Parses a non-empty script that starts after `open` and ends before one of `until`. */
  private body(open: string | null, until: readonly string[]): Script {
    if (open !== null) this.takeToken(open);
    const script = this.script(until);
    if (this.reader.atEnd()) this.unexpected(until.at(-1));
    if (script.lists.length === 0) this.unexpected();
    return script;
  }

  private redirects(): Redirect[] {
    return this.many(() => readRedirect(this.reader));
  }

  /** Parses items that blanks separate, until `read` finds none. */
  private many<T>(read: () => T | null): T[] {
    const found: T[] = [];
    for (;;) {
      this.reader.skipBlank(false);
      const item = read();
      if (item === null) return found;
      found.push(item);
    }
  }

  private separator(): void {
    this.reader.skipBlank(false);
    if (!this.reader.take(";") && !this.reader.startsWith("\n")) this.unexpected();
    this.reader.skipBlank(true);
  }

  /** Returns the next bare word or operator, or "" at the end of input. */
  private peekToken(): string {
    return this.reader.peekToken();
  }

  private takeToken(token: string): void {
    this.reader.skipBlank(true);
    if (this.peekToken() !== token && !(token === ")" && this.reader.startsWith(")"))) this.unexpected(token);
    this.reader.take(token);
  }

  private unexpected(wanted?: string): never {
    return this.reader.unexpected(wanted);
  }
}

/** Adds the `2>&1` that `COMMAND |& …` implies. */
function withErrors(command: Command): Command {
  const target = { parts: [{ kind: "text" as const, text: "1", quoted: false }], offset: 0 };
  return { ...command, redirects: [...command.redirects, { fd: 2, kind: "dup", target }] };
}
