/**
 * JSON values as in jq 1.6, with ordered object keys and double-precision numbers: comparison, formatting and
 * parsing.
 */
import { UsageError } from "../../../util/errors.ts";

export type Json = null | boolean | number | string | readonly Json[] | ReadonlyMap<string, Json>;

/** Maximum nesting depth (jv_parse.c). */
const MAX_DEPTH = 256;

export function typeOf(value: Json): "null" | "boolean" | "number" | "string" | "array" | "object" {
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  return value instanceof Map ? "object" : (typeof value as "boolean" | "number" | "string");
}

export const isArray = (value: Json | undefined): value is readonly Json[] => Array.isArray(value);
export const isObject = (value: Json | undefined): value is ReadonlyMap<string, Json> => value instanceof Map;

/** Formats a number like jvp_dtoa_fmt: at most 17 digits, with an exponent for very large or small values. */
function numberText(value: number): string {
  if (Number.isNaN(value)) return "null";
  if (!Number.isFinite(value)) return value > 0 ? "1.7976931348623157e+308" : "-1.7976931348623157e+308";
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  const [mantissa, power] = value.toExponential().split("e");
  const digits = mantissa.replace(/[-.]/g, "");
  const point = Number(power) + 1;
  if (point > -4 && point <= digits.length + 15) {
    const sign = value < 0 ? "-" : "";
    if (point <= 0) return `${sign}0.${"0".repeat(-point)}${digits}`;
    const whole = digits.slice(0, point).padEnd(point, "0");
    return sign + whole + (digits.length > point ? `.${digits.slice(point)}` : "");
  }
  const size = String(Math.abs(Number(power))).padStart(2, "0");
  return `${mantissa}e${Number(power) < 0 ? "-" : "+"}${size}`;
}

const stringText = (text: string, ascii: boolean): string => {
  const quoted = JSON.stringify(text).replaceAll("\x7f", "\\u007f");
  if (!ascii) return quoted;
  return quoted.replace(/[^\x00-\x7f]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
};

export interface Style {
  /** Indentation per level, or "" for compact output. */
  readonly indent: string;
  readonly sorted: boolean;
  readonly ascii: boolean;
}

const COMPACT: Style = { indent: "", sorted: false, ascii: false };

/** Serializes a value. */
export function dump(value: Json, style: Style = COMPACT, depth = 0): string {
  if (typeof value === "number") return numberText(value);
  if (typeof value === "string") return stringText(value, style.ascii);
  if (value === null || typeof value === "boolean") return String(value);
  const inner = (one: Json) => dump(one, style, depth + 1);
  const [open, close, parts] = isArray(value)
    ? ["[", "]", value.map(inner)]
    : ["{", "}", members(value as ReadonlyMap<string, Json>, style, inner)];
  if (parts.length === 0) return open + close;
  if (style.indent === "") return `${open}${parts.join(",")}${close}`;
  const line = `\n${style.indent.repeat(depth)}`;
  return `${open}${parts.map((part) => `${line}${style.indent}${part}`).join(",")}${line}${close}`;
}

function members(object: ReadonlyMap<string, Json>, style: Style, inner: (one: Json) => string): string[] {
  const colon = style.indent === "" ? ":" : ": ";
  const keys = style.sorted ? sortedKeys(object) : [...object.keys()];
  return keys.map((key) => stringText(key, style.ascii) + colon + inner(object.get(key)!));
}

export function sortedKeys(object: ReadonlyMap<string, Json>): string[] {
  return [...object.keys()].sort(compareText);
}

/** Compares by code point rather than by UTF-16 code unit. */
function compareText(a: string, b: string): number {
  for (let i = 0; i < a.length && i < b.length; i++)
    if (a[i] !== b[i]) return a.codePointAt(i)! - b.codePointAt(i)!;
  return a.length - b.length;
}

function rank(value: Json): number {
  if (value === null) return 0;
  if (typeof value === "boolean") return value ? 2 : 1;
  return { number: 3, string: 4, array: 5, object: 6 }[typeOf(value) as "number"];
}

function compareLists(a: readonly Json[], b: readonly Json[]): number {
  for (let i = 0; i < a.length && i < b.length; i++) {
    const order = compare(a[i], b[i]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/**
 * Compares like jv_cmp: null < false < true < numbers < strings < arrays < objects. Objects compare by keys,
 * then by values.
 */
export function compare(a: Json, b: Json): number {
  if (rank(a) !== rank(b)) return rank(a) - rank(b);
  if (typeof a === "number") return Number.isNaN(a) ? -1 : a - (b as number);
  if (typeof a === "string") return compareText(a, b as string);
  if (isArray(a)) return compareLists(a, b as readonly Json[]);
  if (!isObject(a)) return 0;
  const other = b as ReadonlyMap<string, Json>;
  const keys = sortedKeys(a);
  const order = compareLists(keys, sortedKeys(other));
  return order !== 0
    ? order
    : compareLists(
        keys.map((key) => a.get(key)!),
        keys.map((key) => other.get(key)!),
      );
}

/** An incremental parser for a sequence of JSON values. */
export class JsonReader {
  private text = "";
  private at = 0;
  /** The line number at the end of the last value read. */
  line = 0;
  private lineStart = 0;
  private counted = 0;

  feed(text: string): void {
    this.text = this.text.slice(this.at) + text;
    this.counted -= this.at;
    this.lineStart -= this.at;
    this.at = 0;
  }

  /**
   * Returns the next value, or undefined if it is incomplete or the input has ended. Throws UsageError for
   * invalid JSON.
   */
  next(ended: boolean): Json | undefined {
    while (/\s/.test(this.text[this.at] ?? "")) this.at++;
    const start = this.at;
    if (start === this.text.length) return undefined;
    const end = this.endOf(start);
    if (end === null) {
      const what = this.text[start] === '"' ? "string" : "JSON term";
      if (ended) this.fail(`Unfinished ${what} at EOF`, this.text.length);
      return undefined;
    }
    if (end === this.text.length && !ended && /[^\]}"]/.test(this.text[end - 1])) return undefined;
    const value = this.value(0);
    const newline = this.text.indexOf("\n", this.at);
    this.countTo(newline < 0 ? this.at : newline + 1);
    return value;
  }

  /** Returns the offset after the value that starts at `from`, or null if it is incomplete. */
  private endOf(from: number): number | null {
    const token = /"(?:[^"\\]|\\.)*"|[[{]|[\]}]|"/gsy;
    let depth = 0;
    for (let i = from; i < this.text.length;) {
      token.lastIndex = i;
      const found = token.exec(this.text)?.[0];
      if (found === '"') return null;
      if (found === undefined) {
        if (depth === 0) {
          while (i < this.text.length && !/[\s[\]{}",]/.test(this.text[i])) i++;
          return Math.max(i, from + 1);
        }
        i++;
        continue;
      }
      i += found.length;
      depth += /^[[{]$/.test(found) ? 1 : /^[\]}]$/.test(found) ? -1 : 0;
      if (depth <= 0) return i;
    }
    return null;
  }

  private countTo(end: number): void {
    for (; this.counted < end; this.counted++)
      if (this.text[this.counted] === "\n") {
        this.line++;
        this.lineStart = this.counted + 1;
      }
  }

  private fail(what: string, at: number): never {
    this.countTo(at);
    throw new UsageError(`parse error: ${what} at line ${this.line + 1}, column ${at - this.lineStart}`, 2);
  }

  private skip(): string {
    while (/\s/.test(this.text[this.at] ?? "")) this.at++;
    return this.text[this.at] ?? "";
  }

  private value(depth: number): Json {
    const first = this.skip();
    if (depth > MAX_DEPTH) this.fail("Exceeds depth limit for parsing", this.at + 1);
    if (first === "[") return this.array(depth);
    if (first === "{") return this.object(depth);
    return first === '"' ? this.string() : this.scalar();
  }

  private scalar(): Json {
    const word = /[^\s[\]{}",:]*/y;
    word.lastIndex = this.at;
    const text = word.exec(this.text)![0];
    const end = this.at + text.length;
    if (text === "") this.fail(`Unmatched '${this.text[this.at]}'`, this.at + 1);
    this.at = end;
    if (text === "null" || text === "nan") return text === "nan" ? Number.NaN : null;
    if (text === "true" || text === "false") return text === "true";
    if (!/^-?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?$/.test(text)) {
      const what = /^[tfn]/.test(text) ? "Invalid literal" : "Invalid numeric literal";
      if (end === this.text.length) this.fail(`${what} at EOF`, end);
      this.fail(what, end + 1);
    }
    return Number(text);
  }

  /** Reports a missing separator. Like jq, it does so only after the following value. */
  private noSeparator(): never {
    const isScalar = !/["[{]/.test(this.skip());
    this.value(0);
    return this.fail("Expected separator between values", this.at + Number(isScalar));
  }

  private string(): string {
    const quoted = /"(?:[^"\\]|\\.)*"/sy;
    quoted.lastIndex = this.at;
    const text = quoted.exec(this.text)![0];
    this.at += text.length;
    const plain = text.replace(/[\x00-\x1f]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
    try {
      return JSON.parse(plain) as string;
    } catch {
      return this.fail("Invalid escape", this.at);
    }
  }

  private array(depth: number): Json {
    const values: Json[] = [];
    this.at++;
    if (this.skip() === "]") return this.close(values);
    for (;;) {
      values.push(this.value(depth + 1));
      const next = this.skip();
      if (next === "]") return this.close(values);
      if (next !== ",") this.noSeparator();
      this.at++;
      if (this.skip() === "]") this.fail("Expected another array element", this.at + 1);
    }
  }

  private object(depth: number): Json {
    const members = new Map<string, Json>();
    this.at++;
    if (this.skip() === "}") return this.close(members);
    for (;;) {
      if (this.skip() !== '"') this.badKey();
      const key = this.string();
      const colon = this.skip();
      if (colon === "}") this.fail("Objects must consist of key:value pairs", this.at + 1);
      if (colon !== ":") this.noSeparator();
      this.at++;
      members.set(key, this.value(depth + 1));
      const next = this.skip();
      if (next === "}") return this.close(members);
      if (next !== ",") this.noSeparator();
      this.at++;
      if (this.skip() === "}") this.fail("Expected another key-value pair", this.at + 1);
    }
  }

  private badKey(): never {
    this.scalar();
    return this.fail("Object keys must be strings", this.at + 1);
  }

  private close<T extends Json>(value: T): T {
    this.at++;
    return value;
  }
}

/** Parses a single value, as `fromjson` does. */
export function parseJson(text: string): Json {
  const reader = new JsonReader();
  reader.feed(text);
  return reader.next(true) ?? null;
}
