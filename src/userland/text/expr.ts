/** expr of coreutils 9.1. */

import { UsageError } from "../../util/errors.ts";
import { helpError } from "../command/options.ts";
import { COMPARISONS } from "./comparisons.ts";
import { PosixRegExp } from "./posix-regexp.ts";
import { posixRegex } from "./regex.ts";
import { output, type Utility } from "./utility.ts";

/** The binary operators, from the lowest precedence to the highest. */
const LEVELS = [["|"], ["&"], ["=", ...Object.keys(COMPARISONS)], ["+", "-"], ["*", "/", "%"], [":"]];

/** Parses and evaluates the arguments of expr. */
class Expr {
  private at = 0;
  private readonly operands: readonly string[];

  constructor(operands: readonly string[]) {
    this.operands = operands;
  }

  whole(): string {
    const value = this.binary();
    if (this.at < this.operands.length) this.fail(`unexpected argument ‘${this.operands[this.at]}’`);
    return value;
  }

  private binary(level = 0): string {
    if (level === LEVELS.length) return this.primary();
    let left = this.binary(level + 1);
    while (LEVELS[level].includes(this.operands[this.at]))
      left = apply(this.operands[this.at++], left, this.binary(level + 1));
    return left;
  }

  private primary(): string {
    const word = this.operands[this.at++];
    if (word === undefined)
      throw new UsageError(`expr: syntax error: missing argument after ‘${this.operands.at(-1) ?? ""}’`, 2);
    if (word === "(") {
      const value = this.binary();
      if (!this.take(")")) this.fail("expecting ‘)’");
      return value;
    }
    if (word === "length" && this.at < this.operands.length) return String(this.primary().length);
    if (word === "index" && this.at + 1 < this.operands.length) {
      const [text, letters] = [this.primary(), this.primary()];
      return String([...text].findIndex((letter) => letters.includes(letter)) + 1);
    }
    if (word === "match" && this.at + 1 < this.operands.length)
      return matched(this.primary(), this.primary());
    if (word === "substr" && this.at + 2 < this.operands.length) {
      const [text, from, count] = [this.primary(), Number(this.primary()), Number(this.primary())];
      return from > 0 && count > 0 ? text.slice(from - 1, from - 1 + count) : "";
    }
    return word;
  }

  private take(word: string): boolean {
    if (this.operands[this.at] !== word) return false;
    this.at++;
    return true;
  }

  private fail(what: string): never {
    throw new UsageError(`expr: syntax error: ${what}`, 2);
  }
}

const isNull = (text: string) => text === "" || /^-?0+$/.test(text);
const isNumber = (text: string) => /^-?\d+$/.test(text);

function number(text: string): bigint {
  if (!isNumber(text)) throw new UsageError("expr: non-integer argument", 2);
  return BigInt(text);
}

function apply(op: string, left: string, right: string): string {
  if (op === "|") return isNull(left) ? (isNull(right) ? "0" : right) : left;
  if (op === "&") return isNull(left) || isNull(right) ? "0" : left;
  if (op === ":") return matched(left, right);
  if ("+-*/%".includes(op)) return String(arithmetic(op, number(left), number(right)));
  const numbers = isNumber(left) && isNumber(right);
  const order = numbers ? Number(left) - Number(right) : left < right ? -1 : Number(left > right);
  return String(Number(COMPARISONS[op === "=" ? "==" : op](order)));
}

function arithmetic(op: string, a: bigint, b: bigint): bigint {
  if (op === "+") return a + b;
  if (op === "-") return a - b;
  if (op === "*") return a * b;
  if (b === 0n) throw new UsageError("expr: division by zero", 2);
  return op === "/" ? a / b : a % b;
}

function matched(text: string, pattern: string): string {
  const found = new PosixRegExp(`^(?:${posixRegex("expr", pattern, false, "").source})`).exec(text);
  if (/\\\(/.test(pattern)) return found?.[1] ?? "";
  return String(found?.[0].length ?? 0);
}

export const expr: Utility = (argv) => {
  if (argv.length === 0) throw helpError("expr", "missing operand", 2);
  const value = new Expr(argv).whole();
  return output(`${value}\n`, isNull(value) ? 1 : 0);
};
