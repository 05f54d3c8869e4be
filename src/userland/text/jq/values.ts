/**
 * Operations on jq values: indexing, copy-on-write updates and arithmetic (jv.c, jv_aux.c, the operators of
 * builtin.c).
 */

import { LimitError, MAX_TEXT } from "../../command/limits.ts";
import { COMPARISONS } from "../comparisons.ts";
import { MAX_ELEMENTS } from "../work.ts";
import { compare, dump, isArray, isObject, type Json, parseJson, sortedKeys, typeOf } from "./json.ts";

/** The exception that `error` throws and `try` catches. */
export class JqError extends Error {
  readonly value: Json;
  constructor(value: Json) {
    super(typeof value === "string" ? value : dump(value));
    this.value = value;
  }
}

/** Returns a value's JSON, truncated for an error message. */
export function short(value: Json, maxLength = 14): string {
  const text = dump(value);
  return text.length > maxLength ? `${text.slice(0, maxLength - 3)}...` : text;
}

/** Describes a value in an error message, such as `number (1)`. */
export const named = (value: Json): string => `${typeOf(value)} (${short(value)})`;

export const isTrue = (value: Json): boolean => value !== null && value !== false;

export function fail(message: string): never {
  throw new JqError(message);
}

export function elementsOf(value: Json): readonly Json[] {
  if (isArray(value)) return value;
  return isObject(value) ? [...value.values()] : fail(`Cannot iterate over ${named(value)}`);
}

export function keysOf(value: Json, sorted = true): Json[] {
  if (isArray(value)) return value.map((_, i) => i);
  if (!isObject(value)) return fail(`${named(value)} has no keys`);
  return sorted ? sortedKeys(value) : [...value.keys()];
}

/** Returns the bounds of a slice of `length` elements. */
function bounds(key: ReadonlyMap<string, Json>, length: number): [number, number] {
  const bound = (name: string, absent: number, round: (n: number) => number): number => {
    const at = key.get(name) ?? absent;
    if (typeof at !== "number") return fail("Start and end indices of an array slice must be numbers");
    return Math.min(length, Math.max(0, round(at < 0 ? at + length : at)));
  };
  const from = bound("start", 0, Math.floor);
  return [from, Math.max(from, bound("end", length, Math.ceil))];
}

function sliced(value: Json, key: ReadonlyMap<string, Json>): Json {
  if (value === null) return null;
  const whole = typeof value === "string" ? [...value] : value;
  if (!isArray(whole)) return fail(`Cannot index ${typeOf(value)} with object`);
  const part = whole.slice(...bounds(key, whole.length));
  return typeof value === "string" ? part.join("") : part;
}

/** `value[key]` */
export function get(value: Json, key: Json): Json {
  if (isObject(key)) return sliced(value, key);
  if (isObject(value) && typeof key === "string") return value.get(key) ?? null;
  if (isArray(value) && typeof key === "number") return value[key < 0 ? key + value.length : key] ?? null;
  if (value === null && (typeof key === "string" || typeof key === "number")) return null;
  if (isArray(value) && isArray(key)) return indices(value, key);
  return fail(
    `Cannot index ${typeOf(value)} with ${typeof key === "string" ? `string "${key}"` : typeOf(key)}`,
  );
}

/** Returns the indices at which a substring, element or subarray occurs. */
export function indices(value: Json, wanted: Json): Json {
  if (value === null) return null;
  const found: number[] = [];
  if (typeof value === "string" && typeof wanted === "string") {
    for (let at = value.indexOf(wanted); at >= 0 && wanted !== ""; at = value.indexOf(wanted, at + 1))
      found.push(at);
    return found;
  }
  if (!isArray(value)) return get(value, wanted);
  const row = isArray(wanted) ? wanted : [wanted];
  for (let at = 0; at + row.length <= value.length && row.length > 0; at++)
    if (row.every((one, i) => compare(value[at + i], one) === 0)) found.push(at);
  return found;
}

/** Returns a copy of `value` with `part` stored at `key`. */
function put(value: Json, key: Json, part: Json): Json {
  if (typeof key === "string" && (value === null || isObject(value))) return new Map(value).set(key, part);
  if (typeof key === "number" && (value === null || isArray(value))) {
    const copy = [...(value ?? [])];
    const at = key < 0 ? key + copy.length : key;
    if (at < 0) return fail("Out of bounds negative array index");
    if (at > 1 << 26) return fail("Array index too large");
    if (at > MAX_ELEMENTS) throw new LimitError(`jq: more than ${MAX_ELEMENTS} elements`);
    while (copy.length < at) copy.push(null);
    copy[at] = part;
    return copy;
  }
  if (isObject(key) && (value === null || isArray(value))) {
    if (!isArray(part)) return fail("A slice of an array can only be assigned another array");
    const copy = [...(value ?? [])];
    const [from, to] = bounds(key, copy.length);
    copy.splice(from, to - from, ...part);
    return copy;
  }
  return fail(`Cannot index ${typeOf(value)} with ${typeof key === "string" ? `"${key}"` : typeOf(key)}`);
}

export function getPath(value: Json, path: readonly Json[]): Json {
  let at = value;
  for (const key of path) at = get(at, key);
  return at;
}

export function setPath(value: Json, path: readonly Json[], part: Json): Json {
  if (path.length === 0) return part;
  const [key, ...rest] = path;
  return put(value, key, setPath(get(value, key), rest, part));
}

/** Deletes paths in reverse order, so that the remaining indices stay valid. */
export function deletePaths(value: Json, paths: readonly Json[]): Json {
  let left = value;
  for (const path of [...paths].sort(compare).reverse()) {
    if (!isArray(path)) return fail("Path must be specified as an array");
    if (path.length === 0) return null;
    left = deletePath(left, path);
  }
  return left;
}

function deletePath(value: Json, [key, ...rest]: readonly Json[]): Json {
  if (value === null) return null;
  if (rest.length > 0) {
    const inner = get(value, key);
    return inner === null ? value : put(value, key, deletePath(inner, rest));
  }
  if (isObject(value) && typeof key === "string") return new Map([...value].filter(([name]) => name !== key));
  if (isArray(value) && typeof key === "number")
    return value.filter((_, i) => i !== (key < 0 ? key + value.length : key));
  if (isArray(value) && isObject(key)) {
    const [from, to] = bounds(key, value.length);
    return value.filter((_, i) => i < from || i >= to);
  }
  return fail(`Cannot delete field at ${isObject(value) ? "object" : "array"} index of ${typeOf(value)}`);
}

function add(a: Json, b: Json): Json {
  if (a === null) return b;
  if (b === null) return a;
  if (typeof a === "number" && typeof b === "number") return a + b;
  if (typeof a === "string" && typeof b === "string") return a + b;
  if (isArray(a) && isArray(b)) return a.concat(b);
  if (isObject(a) && isObject(b)) return new Map([...a, ...b]);
  return fail(`${named(a)} and ${named(b)} cannot be added`);
}

/** Adds up values. Arrays are joined in one pass instead of being copied for each addition. */
export function sum(values: readonly Json[]): Json {
  if (values.length > 0 && values.every(isArray)) return (values as readonly Json[][]).flat();
  if (values.length > 0 && values.every(isObject)) return new Map(values.flatMap((one) => [...one]));
  return values.reduce(add, null);
}

function merged(a: ReadonlyMap<string, Json>, b: ReadonlyMap<string, Json>): Json {
  const all = new Map(a);
  for (const [key, value] of b) {
    const old = all.get(key);
    all.set(key, isObject(old) && isObject(value) ? merged(old, value) : value);
  }
  return all;
}

function multiply(a: Json, b: Json): Json {
  if (typeof a === "number" && typeof b === "number") return a * b;
  if (isObject(a) && isObject(b)) return merged(a, b);
  const [text, times] = typeof a === "string" ? [a, b] : [b, a];
  if (typeof text !== "string" || typeof times !== "number")
    return fail(`${named(a)} and ${named(b)} cannot be multiplied`);
  // One character past the limit is enough for the caller to refuse the result.
  const most = Math.ceil((MAX_TEXT + 1) / Math.max(1, text.length));
  return times > 0 ? text.repeat(Math.max(1, Math.min(Math.floor(times), most))) : null;
}

function divide(a: Json, b: Json): Json {
  if (typeof a === "string" && typeof b === "string") return splitText(a, b);
  if (typeof a !== "number" || typeof b !== "number")
    return fail(`${named(a)} and ${named(b)} cannot be divided`);
  return b === 0 ? fail(`${named(a)} and ${named(b)} cannot be divided because the divisor is zero`) : a / b;
}

function remainder(a: Json, b: Json): Json {
  if (typeof a !== "number" || typeof b !== "number")
    return fail(`${named(a)} and ${named(b)} cannot be divided`);
  const by = Math.trunc(b);
  return by === 0
    ? fail(`${named(a)} and ${named(b)} cannot be divided (remainder) because the divisor is zero`)
    : Math.trunc(a) % by || 0;
}

export const splitText = (text: string, separator: string): string[] =>
  text === "" ? [] : text.split(separator);

export const OPERATORS: Readonly<Record<string, (a: Json, b: Json) => Json>> = {
  "+": add,
  "-": (a, b) => {
    if (typeof a === "number" && typeof b === "number") return a - b;
    if (isArray(a) && isArray(b)) return a.filter((one) => !b.some((other) => compare(one, other) === 0));
    return fail(`${named(a)} and ${named(b)} cannot be subtracted`);
  },
  "*": multiply,
  "/": divide,
  "%": remainder,
  ...Object.fromEntries(
    Object.entries(COMPARISONS).map(([sign, holds]) => [sign, (a: Json, b: Json) => holds(compare(a, b))]),
  ),
};

export function contains(a: Json, b: Json): boolean {
  if (isObject(a) && isObject(b))
    return [...b].every(([key, value]) => a.has(key) && contains(a.get(key)!, value));
  if (isArray(a) && isArray(b)) return b.every((one) => a.some((other) => contains(other, one)));
  if (typeof a === "string" && typeof b === "string") return a.includes(b);
  if (typeOf(a) !== typeOf(b))
    return fail(`${named(a)} and ${named(b)} cannot have their containment checked`);
  return compare(a, b) === 0;
}

export function lengthOf(value: Json): number {
  if (value === null) return 0;
  if (typeof value === "number") return Math.abs(value);
  if (typeof value === "string") return [...value].length;
  if (isArray(value)) return value.length;
  return isObject(value) ? value.size : fail(`${named(value)} has no length`);
}

export const textOf = (value: Json): string => (typeof value === "string" ? value : dump(value));

export function toNumber(value: Json): number {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return fail(`${named(value)} cannot be parsed as a number`);
  let number: Json;
  try {
    number = parseJson(value);
  } catch {
    const { length } = value;
    return fail(`Invalid numeric literal at EOF at line 1, column ${length} (while parsing '${value}')`);
  }
  return typeof number === "number" ? number : fail(`${named(value)} cannot be parsed as a number`);
}

export function flatten(value: Json, depth: number): Json[] {
  return elementsOf(value).flatMap((one) => (isArray(one) && depth > 0 ? flatten(one, depth - 1) : [one]));
}
