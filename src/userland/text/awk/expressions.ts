/** Parses awk expressions, from `?:` down to `$`. */

import { CONTROL_ESCAPES } from "../../../util/control-escapes.ts";
import { COMPARISONS } from "../comparisons.ts";
import { syntaxError, type Token } from "./lexer.ts";
import type { AwkRegexes } from "./regexes.ts";
import type { Expr } from "./syntax.ts";

const ASSIGNMENTS = ["=", "+=", "-=", "*=", "/=", "%=", "^="];
const KEYWORDS: ReadonlySet<string> = new Set(
  "BEGIN END function func if else while for do break continue next nextfile exit return delete in getline print printf".split(
    " ",
  ),
);
/** Argument counts of the built-in functions. */
const ARGUMENTS: Readonly<Record<string, readonly [least: number, most: number]>> = {
  atan2: [2, 2],
  close: [1, 1],
  cos: [1, 1],
  exp: [1, 1],
  gsub: [2, 3],
  index: [2, 2],
  int: [1, 1],
  log: [1, 1],
  match: [2, 2],
  rand: [0, 0],
  sin: [1, 1],
  split: [2, 3],
  sqrt: [1, 1],
  srand: [0, 1],
  sub: [2, 3],
  substr: [2, 3],
  system: [1, 1],
  tolower: [1, 1],
  toupper: [1, 1],
};
/** Functions that can be called without parentheses. */
const BARE = new Set(["length"]);

export class ExprParser {
  protected at = 0;
  protected readonly tokens: readonly Token[];
  private readonly regexes: AwkRegexes;
  /** An operator that is currently not a comparison: `>` in the arguments of `print`. */
  private banned = "";

  constructor(tokens: readonly Token[], regexes: AwkRegexes) {
    this.tokens = tokens;
    this.regexes = regexes;
  }

  protected get token(): Token {
    return this.tokens[this.at];
  }

  protected is(text: string): boolean {
    const { kind, text: own } = this.token;
    return own === text && kind !== "string" && kind !== "regex" && kind !== "end";
  }

  protected take(text: string): boolean {
    if (!this.is(text)) return false;
    this.at++;
    return true;
  }

  protected need(text: string): void {
    if (!this.take(text)) throw this.unexpected(text);
  }

  protected unexpected(wanted = ""): Error {
    const { kind, line, text } = this.token;
    if (text === "\n" || kind === "end") {
      if (wanted === ")") return syntaxError(line, "missing ) near end of line");
      return syntaxError(line, `syntax error at or near ${kind === "end" ? "end of file" : "end of line"}`);
    }
    return syntaxError(line, `syntax error at or near ${text}`);
  }

  protected skipLines(): void {
    while (this.take("\n"));
  }

  protected skipEnds(): void {
    while (this.take(";") || this.take("\n"));
  }

  protected name(): string {
    const { kind, text } = this.token;
    if (kind !== "name" || KEYWORDS.has(text)) throw this.unexpected();
    this.at++;
    return text;
  }

  /** Parses a comma-separated list through the closing token `end`. */
  protected list(end: string): Expr[] {
    const found: Expr[] = [];
    const { banned } = this;
    this.banned = "";
    this.skipLines();
    while (!this.is(end)) {
      found.push(this.expr());
      this.skipLines();
      if (!this.take(",")) break;
      this.skipLines();
    }
    this.need(end);
    this.banned = banned;
    return found;
  }

  protected exprWithout(op: string): Expr {
    const { banned } = this;
    this.banned = op;
    const found = this.expr();
    this.banned = banned;
    return found;
  }

  protected expr(): Expr {
    const left = this.ternary();
    const op = this.token.text;
    const isTarget = left.kind === "name" || left.kind === "field" || left.kind === "element";
    if (!isTarget || this.token.kind !== "op" || !ASSIGNMENTS.includes(op)) return left;
    this.at++;
    this.skipLines();
    return { kind: "assign", op, target: left, value: this.expr() };
  }

  private ternary(): Expr {
    const test = this.or();
    if (!this.take("?")) return test;
    this.skipLines();
    const yes = this.expr();
    this.skipLines();
    this.need(":");
    this.skipLines();
    return { kind: "choice", test, yes, no: this.expr() };
  }

  /** Parses operands that are joined by left-associative operators. */
  private chain(ops: readonly string[], operand: () => Expr): Expr {
    let left = operand();
    while (ops.some((op) => this.is(op))) {
      const op = this.tokens[this.at++].text;
      if (op === "||" || op === "&&") this.skipLines();
      left = { kind: "binary", op, left, right: operand() };
    }
    return left;
  }

  private or(): Expr {
    return this.chain(["||"], () => this.and());
  }

  private and(): Expr {
    return this.chain(["&&"], () => this.membership());
  }

  private membership(): Expr {
    let left = this.matching();
    while (this.take("in")) left = { kind: "in", index: [left], name: this.name() };
    return left;
  }

  private matching(): Expr {
    return this.chain(["~", "!~"], () => this.comparison());
  }

  private comparison(): Expr {
    const left = this.piped();
    const op = this.token.text;
    if (this.token.kind !== "op" || !(op in COMPARISONS) || op === this.banned) return left;
    this.at++;
    return { kind: "binary", op, left, right: this.piped() };
  }

  /** `COMMAND | getline` */
  private piped(): Expr {
    let left = this.concatenation();
    while (this.is("|") && this.tokens[this.at + 1].text === "getline") {
      this.at += 2;
      left = { kind: "getline", from: { is: "command", name: left }, target: this.target() };
    }
    return left;
  }

  protected concatenation(): Expr {
    let left = this.sum();
    while (this.startsOperand) left = { kind: "binary", op: " ", left, right: this.sum() };
    return left;
  }

  private get startsOperand(): boolean {
    const { kind, text } = this.token;
    if (kind === "number" || kind === "string" || kind === "regex") return true;
    if (kind === "name") return !KEYWORDS.has(text);
    return ["$", "(", "!", "++", "--"].includes(text);
  }

  private sum(): Expr {
    return this.chain(["+", "-"], () => this.product());
  }

  private product(): Expr {
    return this.chain(["*", "/", "%"], () => this.unary());
  }

  private unary(): Expr {
    for (const op of ["!", "-", "+"]) if (this.take(op)) return { kind: "unary", op, operand: this.unary() };
    return this.power();
  }

  private power(): Expr {
    const left = this.step();
    return this.take("^") ? { kind: "binary", op: "^", left, right: this.unary() } : left;
  }

  private step(): Expr {
    for (const [op, by] of [
      ["++", 1],
      ["--", -1],
    ] as const)
      if (this.take(op)) return { kind: "step", target: this.primary(), by, prefix: true };
    const target = this.primary();
    const isTarget = target.kind === "name" || target.kind === "field" || target.kind === "element";
    if (isTarget && this.take("++")) return { kind: "step", target, by: 1, prefix: false };
    if (isTarget && this.take("--")) return { kind: "step", target, by: -1, prefix: false };
    return target;
  }

  /** Parses the variable that `getline` assigns, or returns null for `$0`. */
  private target(): Expr | null {
    const { kind, text } = this.token;
    return text === "$" || (kind === "name" && !KEYWORDS.has(text)) ? this.primary() : null;
  }

  protected primary(): Expr {
    const { kind, text } = this.token;
    if (kind === "number") return this.consume({ kind, value: Number(text) });
    if (kind === "string") return this.consume({ kind, value: unquote(text) });
    if (kind === "regex") return this.consume({ kind, value: this.regexes.of(text.slice(1, -1)) });
    if (this.take("$"))
      return { kind: "field", index: this.is("++") || this.is("--") ? this.step() : this.primary() };
    if (this.take("-")) return { kind: "unary", op: "-", operand: this.primary() };
    if (this.take("(")) return this.grouped();
    if (this.take("getline")) {
      const target = this.target();
      const from = this.take("<") ? ({ is: "file", name: this.primary() } as const) : null;
      return { kind: "getline", from, target };
    }
    const { calls } = this.token;
    const name = this.name();
    if (calls && this.take("(")) {
      const args = this.list(")");
      const [min, max] = Object.hasOwn(ARGUMENTS, name) ? ARGUMENTS[name] : [0, Number.POSITIVE_INFINITY];
      if (args.length < min || args.length > max)
        throw syntaxError(this.token.line, `wrong number of arguments in call to ${name}`);
      return { kind: "call", name, args };
    }
    if (this.take("[")) return { kind: "element", name, index: this.list("]") };
    if (BARE.has(name)) return { kind: "call", name, args: this.take("(") ? this.list(")") : [] };
    return { kind: "name", name };
  }

  /** `(expression)`, or `(i, j) in array`. */
  private grouped(): Expr {
    const inner = this.list(")");
    if (inner.length === 1) return inner[0];
    if (inner.length === 0 || !this.take("in")) throw this.unexpected();
    return { kind: "in", index: inner, name: this.name() };
  }

  private consume(expr: Expr): Expr {
    this.at++;
    return expr;
  }
}

/** Decodes string escapes. Like mawk, it leaves unknown escapes unchanged. */
export function unquoteText(text: string): string {
  return text.replace(/\\(x[0-9a-fA-F]{1,2}|[0-7]{1,3}|[\s\S])/g, (whole, c: string) => {
    if (/^x./.test(c)) return String.fromCharCode(Number.parseInt(c.slice(1), 16));
    if (/^[0-7]/.test(c)) return String.fromCharCode(Number.parseInt(c, 8));
    return CONTROL_ESCAPES[c] ?? ('"\\'.includes(c) ? c : whole);
  });
}

const unquote = (text: string): string => unquoteText(text.slice(1, -1));
