/**
 * The expressions of bc 1.07.1: arbitrary precision, `scale`, variables, comparisons and `sqrt`, and with -l
 * also s, c, a, l and e.
 */

import { NotModelledError } from "../../util/errors.ts";
import { COMPARISONS } from "./comparisons.ts";
import { getopt, output, type Utility, type UtilityContext } from "./utility.ts";
import { Work } from "./work.ts";

/** The most digits of a number, including those of intermediate results. */
export const MAX_DIGITS = 1_000_000;
/** The steps of work for each digit in an operation. A square root takes several operations. */
const DIGIT_STEPS = 2;
const ROOT_OPERATIONS = 20;

/** `digits` / 10 ** `scale` */
interface Decimal {
  readonly digits: bigint;
  readonly scale: number;
}

const ten = (power: number): bigint => 10n ** BigInt(power);
const ZERO: Decimal = { digits: 0n, scale: 0 };

/** Rescales a number. Excess digits are truncated, not rounded. */
const atScale = ({ digits, scale }: Decimal, wanted: number): Decimal =>
  wanted >= scale
    ? { digits: digits * ten(wanted - scale), scale: wanted }
    : { digits: digits / ten(scale - wanted), scale: wanted };

/** Parses a number. A single digit keeps its value in every base. */
function parseDecimal(text: string, base = 10): Decimal {
  const [whole, fraction = ""] = text.split(".");
  if (base === 10 && !/[A-F]/.test(text))
    return { digits: BigInt(whole + fraction || "0"), scale: fraction.length };
  if (fraction !== "") throw new NotModelledError(`bc: ${text} in base ${base}`);
  const most = whole.length === 1 ? 15 : base - 1;
  const digits = [...whole].reduce(
    (sum, c) => sum * BigInt(base) + BigInt(Math.min(Number.parseInt(c, 16), most)),
    0n,
  );
  return { digits, scale: 0 };
}

/** Returns about the number of digits, including the zeros after the decimal point. */
const widthOf = ({ digits, scale }: Decimal): number =>
  Math.max(scale, digits.toString(16).length * Math.log10(16));

const toNumber = ({ digits, scale }: Decimal): number => Number(digits) / 10 ** scale;

/** Formats a number, without a zero before the decimal point. */
function formatDecimal({ digits, scale }: Decimal, base = 10): string {
  if (digits === 0n) return "0";
  if (base !== 10) {
    if (digits % ten(scale) !== 0n) throw new NotModelledError(`bc: a fraction in base ${base}`);
    return (digits / ten(scale)).toString(base).toUpperCase();
  }
  const text = (digits < 0n ? -digits : digits).toString().padStart(scale + 1, "0");
  const whole = text.slice(0, text.length - scale).replace(/^0$/, scale === 0 ? "0" : "");
  return `${digits < 0n ? "-" : ""}${whole}${scale === 0 ? "" : `.${text.slice(-scale)}`}`;
}

function squareRoot(value: bigint): bigint {
  if (value < 2n) return value;
  let guess = 1n << BigInt(Math.ceil(value.toString(2).length / 2));
  for (;;) {
    const next = (guess + value / guess) >> 1n;
    if (next >= guess) return guess;
    guess = next;
  }
}

const LEVELS: readonly (readonly string[])[] = [
  ["||"],
  ["&&"],
  ["<", "<=", "==", "!=", ">", ">="],
  ["+", "-"],
  ["*", "/", "%"],
];
const TOKEN = /\s*([\dA-F]*\.?[\dA-F]+|[\dA-F]+\.|[a-z]\w*|&&|\|\||[<>=!]=|[-+*/%^]=|[-+*/%^()<>=;!,])/y;

const MATH_LIBRARY: ReadonlyMap<string, (value: number) => number> = new Map(
  Object.entries({ s: Math.sin, c: Math.cos, a: Math.atan, l: Math.log, e: Math.exp }),
);

class Calculator {
  readonly variables = new Map<string, Decimal>([
    ["scale", ZERO],
    ["ibase", { digits: 10n, scale: 0 }],
    ["obase", { digits: 10n, scale: 0 }],
  ]);
  /** Offset in the bytecode that GNU bc would generate for this line. Its runtime errors print it. */
  private address = 0;
  private readonly work = new Work("bc");
  private tokens: string[] = [];
  private at = 0;

  /** Evaluates a line and returns its output. Throws NotModelledError for anything except expressions. */
  line(text: string): string {
    this.work.addInput(text.length + 1);
    this.tokens = [];
    this.at = 0;
    this.address = 0;
    TOKEN.lastIndex = 0;
    while (TOKEN.lastIndex < text.trimEnd().length) {
      const { lastIndex } = TOKEN;
      const found = TOKEN.exec(text);
      if (found === null) throw new NotModelledError(`bc: ${text.slice(lastIndex).trim()}`);
      this.tokens.push(found[1]);
    }
    let out = "";
    while (this.at < this.tokens.length) {
      if (this.take(";")) continue;
      const isSilent = /^[a-z]/.test(this.token) && /^[-+*/%^]?=$/.test(this.tokens[this.at + 1] ?? "");
      const value = this.assignment();
      this.reserve(widthOf(value));
      if (!isSilent) out += `${formatDecimal(value, this.base("obase"))}\n`;
      if (this.at < this.tokens.length && this.token !== ";")
        throw new NotModelledError(`bc: ${text.trim()}`);
    }
    return out;
  }

  /** Counts an operation on numbers of this many digits before it is done. Throws LimitError. */
  private reserve(digits: number, operations = 1): void {
    if (!(digits <= MAX_DIGITS)) throw this.work.exceeded(`${MAX_DIGITS} digits`);
    this.work.spend(digits * operations * DIGIT_STEPS);
  }

  private base(name: string): number {
    return Number(this.variables.get(name)!.digits);
  }

  private get token(): string {
    return this.tokens[this.at] ?? "";
  }

  private take(text: string): boolean {
    if (this.token !== text) return false;
    this.at++;
    return true;
  }

  private get scale(): number {
    return Number(this.variables.get("scale")!.digits);
  }

  private assignment(): Decimal {
    const name = this.token;
    const op = this.tokens[this.at + 1] ?? "";
    if (!/^[a-z]/.test(name) || !/^[-+*/%^]?=$/.test(op)) return this.binary(0);
    this.at += 2;
    const value = this.assignment();
    const result = op === "=" ? value : this.compute(op[0], this.variables.get(name) ?? ZERO, value);
    const isBase = name === "ibase" || name === "obase";
    if (isBase ? !(toNumber(result) >= 2 && toNumber(result) <= 16) : name === "scale" && result.digits < 0n)
      throw new NotModelledError(`bc: ${name}=${toNumber(result)}`);
    this.variables.set(name, result);
    return result;
  }

  private binary(level: number): Decimal {
    if (level === LEVELS.length) return this.power();
    let left = this.binary(level + 1);
    while (LEVELS[level].includes(this.token)) {
      const op = this.tokens[this.at++];
      left = this.compute(op, left, this.binary(level + 1));
    }
    return left;
  }

  private power(): Decimal {
    if (this.take("!")) return { digits: this.power().digits === 0n ? 1n : 0n, scale: 0 };
    if (this.take("-")) {
      const { digits, scale } = this.power();
      return { digits: -digits, scale };
    }
    const base = this.primary();
    return this.take("^") ? this.compute("^", base, this.power()) : base;
  }

  private primary(): Decimal {
    const { token } = this;
    this.at++;
    if (token === "(") {
      const inner = this.assignment();
      if (!this.take(")")) throw new NotModelledError("bc: an unclosed parenthesis");
      return inner;
    }
    if (/^[\d.A-F]/.test(token)) {
      this.address += /^[01]$/.test(token) ? 1 : token.length + 2;
      return parseDecimal(token, this.base("ibase"));
    }
    if (!/^[a-z]/.test(token)) throw new NotModelledError(`bc: ${this.tokens.join(" ")}`);
    if (!this.take("(")) return this.variables.get(token) ?? ZERO;
    const argument = this.assignment();
    if (!this.take(")")) throw new NotModelledError(`bc: ${token}() with several arguments`);
    return this.call(token, argument);
  }

  private call(name: string, value: Decimal): Decimal {
    this.reserve(widthOf(value) + this.scale);
    if (name === "sqrt") {
      const scale = Math.max(this.scale, value.scale);
      this.reserve(widthOf(value) + 2 * scale, ROOT_OPERATIONS);
      return { digits: squareRoot(atScale(value, 2 * scale).digits), scale };
    }
    if (name === "length")
      return { digits: BigInt(value.digits.toString().replace("-", "").length), scale: 0 };
    const compute = MATH_LIBRARY.get(name);
    if (compute === undefined) throw new NotModelledError(`bc: ${name}()`);
    // These functions use doubles, so only the first 15 or so digits are exact.
    const result = compute(toNumber(value));
    if (!(Math.abs(result) < 1e21)) throw new NotModelledError(`bc: ${name}(${toNumber(value)})`);
    return atScale(parseFloatDecimal(result), this.scale);
  }

  private compute(op: string, a: Decimal, b: Decimal): Decimal {
    this.address++;
    this.reserve(widthOf(a) + widthOf(b) + ("/%".includes(op) ? this.scale : 0));
    const scale = Math.max(a.scale, b.scale);
    const [x, y] = [atScale(a, scale).digits, atScale(b, scale).digits];
    const truth = (holds: boolean): Decimal => ({ digits: holds ? 1n : 0n, scale: 0 });
    if (op === "+") return { digits: x + y, scale };
    if (op === "-") return { digits: x - y, scale };
    if (op === "*") {
      const product = { digits: a.digits * b.digits, scale: a.scale + b.scale };
      return atScale(product, Math.min(product.scale, Math.max(this.scale, scale)));
    }
    if ((op === "/" || op === "%") && b.digits === 0n) throw new DivideByZero(String(this.address));
    if (op === "/")
      return {
        digits: (a.digits * ten(this.scale + b.scale)) / (b.digits * ten(a.scale)),
        scale: this.scale,
      };
    if (op === "%") {
      const quotient = this.compute("/", a, b);
      const rest = Math.max(this.scale + b.scale, a.scale);
      const whole = atScale({ digits: quotient.digits * b.digits, scale: quotient.scale + b.scale }, rest);
      return { digits: atScale(a, rest).digits - whole.digits, scale: rest };
    }
    if (op === "^") return this.raised(a, Number(atScale(b, 0).digits));
    if (op === "&&") return truth(x !== 0n && y !== 0n);
    if (op === "||") return truth(x !== 0n || y !== 0n);
    return truth(COMPARISONS[op](x - y));
  }

  private raised(a: Decimal, power: number): Decimal {
    if (power < 0) return this.compute("/", { digits: 1n, scale: 0 }, this.raised(a, -power));
    const magnitude = Math.abs(Number(a.digits));
    const digits = Number.isFinite(magnitude) ? Math.log10(magnitude) : widthOf(a);
    this.reserve(Math.max(digits, a.scale) * power);
    const result = { digits: a.digits ** BigInt(power), scale: a.scale * power };
    return atScale(result, Math.min(result.scale, Math.max(this.scale, a.scale)));
  }
}

class DivideByZero extends Error {}

const parseFloatDecimal = (value: number): Decimal => {
  const text = Math.abs(value).toFixed(20);
  const { digits, scale } = parseDecimal(text);
  return { digits: value < 0 ? -digits : digits, scale };
};

function textOf(argv: readonly string[], context: UtilityContext): string {
  return argv.map((path) => context.read(path)).join("") + context.stdin;
}

export const bc: Utility = (argv, context) => {
  const options = getopt("bc", argv, "lq", "");
  const calculator = new Calculator();
  if (options.flags.has("l")) calculator.variables.set("scale", { digits: 20n, scale: 0 });
  let stdout = "";
  let stderr = "";
  for (const line of textOf(options.operands, context).replace(/#.*/g, "").split("\n")) {
    if (line.trim() === "quit") break;
    try {
      stdout += calculator.line(line);
    } catch (error) {
      if (!(error instanceof DivideByZero)) throw error;
      stderr += `Runtime error (func=(main), adr=${error.message}): Divide by zero\n`;
    }
  }
  return output(stdout, 0, stderr);
};
