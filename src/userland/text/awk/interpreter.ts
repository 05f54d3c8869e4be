/** Runs the statements and expressions of an awk program. */

import { UsageError } from "../../../util/errors.ts";
import { COMPARISONS } from "../comparisons.ts";
import { ALLOCATION_STEPS, type Work } from "../work.ts";
import { AwkArray } from "./awk-array.ts";
import { type Argument, callBuiltin, FUNCTIONS, formatted, substitute } from "./functions.ts";
import type { AwkState, Cell } from "./machine.ts";
import type { AwkFunction, AwkRule, Expr, Statement } from "./syntax.ts";
import { compare, isTrue, StrNum, toNumber, toText, type Value } from "./values.ts";

export type Flow = "on" | "next" | "nextfile" | "exit" | "break" | "continue" | "return";

const MAX_DEPTH = 1000;
type Frame = ReadonlyMap<string, Cell>;

export class Interpreter {
  readonly machine: AwkState;
  /** Returns the next record of the main input, or null at its end. */
  private readonly advance: () => string | null;
  private readonly functions: ReadonlyMap<string, AwkFunction>;
  private frame: Frame = new Map();
  private depth = 0;
  private result: Value;
  private readonly work: Work;

  constructor(machine: AwkState, functions: ReadonlyMap<string, AwkFunction>, advance: () => string | null) {
    this.machine = machine;
    this.work = machine.work;
    this.functions = functions;
    this.advance = advance;
  }

  matches(rule: AwkRule): boolean {
    if (rule.from === null) return true;
    if (rule.to === null) return isTrue(this.value(rule.from));
    if (!rule.active && !isTrue(this.value(rule.from))) return false;
    rule.active = !isTrue(this.value(rule.to));
    return true;
  }

  run(statement: Statement): Flow {
    this.work.spend(1);
    switch (statement.kind) {
      case "print":
        this.print(statement);
        return "on";
      case "expr":
        this.value(statement.expr);
        return "on";
      case "if":
        if (isTrue(this.value(statement.test))) return this.run(statement.yes);
        return statement.no === null ? "on" : this.run(statement.no);
      case "block":
        for (const inner of statement.body) {
          const flow = this.run(inner);
          if (flow !== "on") return flow;
        }
        return "on";
      case "each":
        return this.each(statement);
      case "loop":
        return this.loop(statement);
      case "delete":
        if (statement.index === null) this.array(statement.name).clear();
        else this.array(statement.name).delete(this.key(statement.index));
        return "on";
      case "exit":
        if (statement.value !== null) this.machine.status = toNumber(this.value(statement.value)) & 0xff;
        return "exit";
      case "return":
        this.result = statement.value === null ? undefined : this.value(statement.value);
        return "return";
      default:
        return statement.kind;
    }
  }

  private each({ name, array, body }: Statement & { kind: "each" }): Flow {
    for (const key of this.array(array).keys()) {
      this.assign({ kind: "name", name }, new StrNum(key));
      const flow = this.run(body);
      if (flow === "break") return "on";
      if (flow !== "on" && flow !== "continue") return flow;
    }
    return "on";
  }

  private loop({ start, test, step, body, isDoWhile }: Statement & { kind: "loop" }): Flow {
    if (start !== null) this.run(start);
    let isFirst = isDoWhile;
    while (isFirst || test === null || isTrue(this.value(test))) {
      isFirst = false;
      const flow = this.run(body);
      if (flow === "break") return "on";
      if (flow !== "on" && flow !== "continue") return flow;
      if (step !== null) this.run(step);
    }
    return "on";
  }

  private print({ format, args, to }: Statement & { kind: "print" }): void {
    const { machine } = this;
    const values = args.length === 0 ? [machine.field(0)] : args.map((arg) => this.value(arg));
    const text = format
      ? formatted(machine, "printf", values)
      : values.map((value) => toText(value, machine.text("OFMT"))).join(machine.text("OFS")) +
        machine.text("ORS");
    this.work.spend(ALLOCATION_STEPS);
    if (to === null) machine.out += this.work.scanned(text);
    else machine.write(to.is, toText(this.value(to.name)), this.work.scanned(text));
    this.work.checkLength(machine.out.length);
  }

  value(expr: Expr): Value {
    switch (expr.kind) {
      case "number":
      case "string":
        return expr.value;
      case "regex":
        return Number(expr.value.test(this.work.scanned(toText(this.machine.field(0)))));
      case "name":
        return this.variable(expr.name);
      case "field":
        return this.machine.field(this.fieldIndex(expr.index));
      case "element":
        return this.array(expr.name).get(this.key(expr.index));
      case "in":
        return Number(this.array(expr.name).has(this.key(expr.index)));
      case "unary": {
        const operand = this.value(expr.operand);
        return expr.op === "!" ? Number(!isTrue(operand)) : toNumber(operand) * (expr.op === "-" ? -1 : 1);
      }
      case "binary":
        return this.binary(expr.op, expr.left, expr.right);
      case "assign": {
        const value = this.value(expr.value);
        const { op, target } = expr;
        return this.assign(target, op === "=" ? value : arithmetic(op[0], this.value(target), value));
      }
      case "step": {
        const before = toNumber(this.value(expr.target));
        this.assign(expr.target, before + expr.by);
        return expr.prefix ? before + expr.by : before;
      }
      case "choice":
        return this.value(isTrue(this.value(expr.test)) ? expr.yes : expr.no);
      case "call":
        return this.call(expr.name, expr.args);
      case "getline":
        return this.getline(expr);
    }
  }

  private binary(op: string, leftExpr: Expr, rightExpr: Expr): Value {
    if (op === "&&") return Number(isTrue(this.value(leftExpr)) && isTrue(this.value(rightExpr)));
    if (op === "||") return Number(isTrue(this.value(leftExpr)) || isTrue(this.value(rightExpr)));
    const left = this.value(leftExpr);
    if (op === "~" || op === "!~") {
      const { regexes } = this.machine;
      const regex = rightExpr.kind === "regex" ? rightExpr.value : regexes.of(toText(this.value(rightExpr)));
      return Number(regex.test(this.work.scanned(toText(left))) === (op === "~"));
    }
    const right = this.value(rightExpr);
    if (op === " ") return this.concatenated(this.textOf(left), this.textOf(right));
    if ("+-*/%^".includes(op)) return arithmetic(op, left, right);
    return Number(COMPARISONS[op](compare(left, right)));
  }

  private concatenated(left: string, right: string): string {
    this.work.spend(1);
    this.work.checkLength(left.length + right.length);
    return left + right;
  }

  private textOf(value: Value): string {
    return typeof value === "number" ? toText(value, this.machine.text("CONVFMT")) : toText(value);
  }

  private key(index: readonly Expr[]): string {
    const parts = index.map((one) => this.textOf(this.value(one)));
    return this.work.scanned(parts.join(index.length > 1 ? this.machine.text("SUBSEP") : ""));
  }

  private fieldIndex(expr: Expr): number {
    const index = Math.trunc(toNumber(this.value(expr)));
    if (index < 0) throw new UsageError(`awk: run time error: negative field index $${index}`, 2);
    return index;
  }

  private variable(name: string): Value {
    const cell = this.frame.get(name);
    if (cell === undefined) return this.machine.get(name);
    if (cell.value instanceof AwkArray)
      throw new UsageError(`awk: line 1: illegal reference to array ${name}`, 2);
    return cell.value;
  }

  private array(name: string): AwkArray {
    let cell: Cell | null = this.frame.get(name) ?? this.machine.cell(name);
    if (cell.value instanceof AwkArray) return cell.value;
    if (cell.value !== undefined)
      throw new UsageError(`awk: line 1: illegal reference to variable ${name}`, 2);
    const array = new AwkArray(this.work);
    for (; cell !== null; cell = cell.origin) cell.value = array;
    return array;
  }

  private assign(target: Expr, value: Value): Value {
    if (target.kind === "name") {
      const cell = this.frame.get(target.name);
      if (cell === undefined) this.machine.set(target.name, value);
      else cell.value = value;
    } else if (target.kind === "element") this.array(target.name).set(this.key(target.index), value);
    else if (target.kind === "field")
      this.machine.setField(this.fieldIndex(target.index), this.textOf(value));
    return value;
  }

  private getline({ from, target }: Expr & { kind: "getline" }): number {
    const { machine } = this;
    const record = from === null ? this.advance() : machine.read(from.is, toText(this.value(from.name)));
    if (record === -1 || record === null) return record ?? 0;
    if (from?.is === "command")
      for (const name of ["NR", "FNR"]) machine.set(name, toNumber(machine.get(name)) + 1);
    if (target === null) machine.setRecord(record);
    else this.assign(target, new StrNum(record));
    return 1;
  }

  private call(name: string, args: readonly Expr[]): Value {
    const own = this.functions.get(name);
    if (own !== undefined) return this.callUserFunction(own, args);
    if (name === "sub" || name === "gsub") return this.substitute(name, args);
    if (!Object.hasOwn(FUNCTIONS, name))
      throw new UsageError(`awk: line 2: function ${name} never defined`, 2);
    return callBuiltin(
      this.machine,
      name,
      args.map((arg, i): Argument => {
        if (arg.kind === "regex" && (name === "match" || name === "split" || name === "gensub"))
          return arg.value;
        if (arg.kind !== "name") return this.value(arg);
        if (name === "split" && i === 1) return this.array(arg.name);
        const { value } = this.frame.get(arg.name) ?? this.machine.cell(arg.name);
        return value instanceof AwkArray ? value : this.value(arg);
      }),
    );
  }

  private callUserFunction({ params, body }: AwkFunction, args: readonly Expr[]): Value {
    if (++this.depth > MAX_DEPTH) throw new UsageError("awk: function calls nest too deeply", 2);
    this.work.spend(ALLOCATION_STEPS);
    const frame = new Map<string, Cell>();
    params.forEach((param, i) => {
      const arg = args[i];
      const cell = arg?.kind === "name" ? (this.frame.get(arg.name) ?? this.machine.cell(arg.name)) : null;
      if (cell !== null && (cell.value === undefined || cell.value instanceof AwkArray))
        frame.set(param, { value: cell.value, origin: cell.value === undefined ? cell : null });
      else frame.set(param, { value: arg === undefined ? undefined : this.value(arg), origin: null });
    });
    const before = this.frame;
    this.frame = frame;
    this.result = undefined;
    this.run(body);
    this.frame = before;
    this.depth--;
    const result = this.result;
    this.result = undefined;
    return result;
  }

  private substitute(name: string, args: readonly Expr[]): number {
    const [pattern, replacement, target = { kind: "field", index: { kind: "number", value: 0 } } as Expr] =
      args;
    const changed = substitute(
      this.machine,
      toText(this.value(target)),
      pattern.kind === "regex" ? pattern.value : this.value(pattern),
      this.textOf(this.value(replacement)),
      name === "gsub" ? "all" : 1,
    );
    if (changed.count > 0) this.assign(target, changed.text);
    return changed.count;
  }
}

function arithmetic(op: string, left: Value, right: Value): number {
  const [a, b] = [toNumber(left), toNumber(right)];
  if (op === "+") return a + b;
  if (op === "-") return a - b;
  if (op === "*") return a * b;
  if (op === "/") return a / b;
  return op === "%" ? a % b : a ** b;
}
