/** The natively implemented functions of jq (builtin.c). */

import { daysFromCivil, EPOCH_SECONDS, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import { MONTHS, WEEKDAYS } from "../date-text.ts";
import type { Ast } from "./ast.ts";
import { FORMATS } from "./formats.ts";
import { compare, dump, isArray, isObject, type Json, parseJson, typeOf } from "./json.ts";
import { matches, splitBy, substitute } from "./matching.ts";
import type { Native, Runner } from "./run.ts";
import { computed, type Result, type Results, type Scope } from "./scope.ts";
import { deepSize } from "./size.ts";
import {
  contains,
  deletePaths,
  elementsOf,
  fail,
  flatten,
  getPath,
  indices,
  JqError,
  keysOf,
  lengthOf,
  named,
  OPERATORS,
  setPath,
  splitText,
  sum,
  textOf,
  toNumber,
} from "./values.ts";

type Plain = (input: Json, ...args: Json[]) => Json;

/** Returns the steps of work that a function needs for its input. Most visit all of it. */
function stepsOf(name: string, input: Json, args: readonly Json[]): number {
  if (typeof input === "string") return name === "type/0" ? 0 : input.length / 4;
  if (["length/0", "type/0", "not/0", "has/1", "setpath/2"].includes(name)) return 0;
  return deepSize(input) * (name === "contains/1" ? deepSize(args[0]) / 8 : 1);
}

/** Calls `call` for each combination of argument values. The last argument varies slowest. */
function plain(name: string, call: Plain): Native {
  function* combine(run: Runner, args: readonly Ast[], scope: Scope, input: Result, bound: Json[]): Results {
    if (args.length === 0) {
      run.work.spend(stepsOf(name, input.value, bound));
      yield computed(run.built(call(input.value, ...bound)), input);
    } else
      for (const value of run.values(args.at(-1)!, scope, input))
        yield* combine(run, args.slice(0, -1), scope, input, [value, ...bound]);
  }
  return (run, args, scope, input) => combine(run, args, scope, input, []);
}

function stringOf(value: Json, what: string): string {
  return typeof value === "string" ? value : fail(what);
}

const listOf = (value: Json): readonly Json[] =>
  isArray(value) ? value : fail(`${named(value)} cannot be sorted, as it is not an array`);

const MATH =
  "floor sqrt ceil trunc log log2 log10 exp expm1 log1p sin cos tan asin acos atan sinh cosh tanh cbrt".split(
    " ",
  );

function mathOf(call: (value: number, other: number) => number): Plain {
  return (_, a, b = 0) =>
    typeof a === "number" && typeof b === "number" ? call(a, b) : fail(`${named(a)} number required`);
}
const ofInput = (call: (value: number) => number): Plain => {
  const one = mathOf(call);
  return (input) => one(null, input);
};

/** Converts Unix time to broken-down time, like struct tm. The day of the year is zero-based. */
function gmtime(value: Json): Json {
  const seconds = typeof value === "number" ? value : fail("gmtime() requires a number");
  const time = wallTimeAt((Math.floor(seconds) - EPOCH_SECONDS) * 1e9);
  const dayOfYear = daysFromCivil(time.year, time.month, time.day) - daysFromCivil(time.year, 1, 1);
  return [
    time.year,
    time.month - 1,
    time.day,
    time.hour,
    time.minute,
    time.second + (seconds % 1),
    time.weekday,
    dayOfYear,
  ];
}

function mktime(value: Json): Json {
  const parts = isArray(value) ? value : fail("mktime requires array of 6 numbers");
  if (parts.length < 6 || parts.some((part) => typeof part !== "number"))
    fail("mktime requires parsed datetime inputs");
  const [year, month, day, hour, minute, second] = parts as number[];
  return daysFromCivil(year, month + 1, day) * 86400 + hour * 3600 + minute * 60 + Math.floor(second);
}

function strftime(value: Json, format: Json): Json {
  const parts = (typeof value === "number" ? gmtime(value) : value) as number[];
  if (!isArray(parts)) return fail("strftime/1 requires parsed datetime inputs");
  const [year, month, day, hour, minute, second, weekday, dayOfYear] = parts;
  const two = (n: number) => String(Math.floor(n)).padStart(2, "0");
  const fields: Readonly<Record<string, () => string>> = {
    Y: () => String(year),
    m: () => two(month + 1),
    d: () => two(day),
    e: () => String(day).padStart(2),
    H: () => two(hour),
    M: () => two(minute),
    S: () => two(second),
    Z: () => "UTC",
    z: () => "+0000",
    A: () => WEEKDAYS[weekday],
    a: () => WEEKDAYS[weekday].slice(0, 3),
    B: () => MONTHS[month],
    b: () => MONTHS[month].slice(0, 3),
    j: () => String(dayOfYear + 1).padStart(3, "0"),
    y: () => two(year % 100),
    s: () => String(mktime(parts)),
    F: () => `${year}-${two(month + 1)}-${two(day)}`,
    T: () => `${two(hour)}:${two(minute)}:${two(second)}`,
    "%": () => "%",
  };
  return stringOf(format, "strftime/1 requires a string format").replace(/%(.)/g, (_, letter: string) => {
    if (!Object.hasOwn(fields, letter)) throw new NotModelledError(`%${letter} of jq's strftime`);
    return fields[letter]();
  });
}

function strptime(value: Json, format: Json): Json {
  if (format !== "%Y-%m-%dT%H:%M:%SZ")
    throw new NotModelledError("jq's strptime with a format other than %Y-%m-%dT%H:%M:%SZ");
  const text = stringOf(value, `strptime/1 requires string inputs and arguments`);
  const parts = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)Z$/.exec(text);
  if (parts === null) return fail(`date "${text}" does not match format "${format}"`);
  const [year, month, ...rest] = parts.slice(1).map(Number);
  return gmtime(mktime([year, month - 1, ...rest]));
}

const trimmed =
  (edge: RegExp, name: string): Plain =>
  (input) =>
    stringOf(input, `${name} input must be a string`).replace(edge, "");

const PLAIN: Readonly<Record<string, Plain>> = {
  "not/0": (input) => input === null || input === false,
  "length/0": lengthOf,
  "utf8bytelength/0": (input) =>
    utf8Encode(stringOf(input, `${named(input)} only strings have UTF-8 byte length`)).length,
  "keys/0": (input) => keysOf(input),
  "keys_unsorted/0": (input) => keysOf(input, false),
  "type/0": typeOf,
  "add/0": (input) => sum(elementsOf(input)),
  "reverse/0": (input) => {
    if (typeof input === "string") return fail("Cannot index string with number");
    return [...(isArray(input) ? input : elementsOf(input ?? []))].reverse();
  },
  "sort/0": (input) => [...listOf(input)].sort(compare),
  "unique/0": (input) =>
    [...listOf(input)].sort(compare).filter((one, i, all) => i === 0 || compare(one, all[i - 1]) !== 0),
  "min/0": (input) =>
    elementsOf(input).reduce<Json>(
      (least, one, i) => (i === 0 || compare(one, least) < 0 ? one : least),
      null,
    ),
  "max/0": (input) =>
    elementsOf(input).reduce<Json>((most, one, i) => (i === 0 || compare(one, most) >= 0 ? one : most), null),
  "flatten/0": (input) => flatten(input, Number.POSITIVE_INFINITY),
  "flatten/1": (input, depth) => flatten(input, depth as number),
  "tostring/0": textOf,
  "tonumber/0": toNumber,
  "tojson/0": (input) => dump(input),
  "fromjson/0": (input) => parsed(stringOf(input, `${named(input)} cannot be parsed as JSON`)),
  "has/1": (input, key) => {
    if (isObject(input) && typeof key === "string") return input.has(key);
    if (isArray(input) && typeof key === "number") return key >= 0 && key < input.length;
    return fail(
      `Cannot check whether ${typeOf(input)} has a ${typeof key === "string" ? "string" : typeOf(key)} key`,
    );
  },
  "contains/1": contains,
  "startswith/1": (input, start) =>
    typeof input === "string" && typeof start === "string"
      ? input.startsWith(start)
      : fail("startswith() requires string inputs"),
  "endswith/1": (input, end) =>
    typeof input === "string" && typeof end === "string"
      ? input.endsWith(end)
      : fail("endswith() requires string inputs"),
  "ltrimstr/1": (input, start) =>
    typeof input === "string" && typeof start === "string" && input.startsWith(start)
      ? input.slice(start.length)
      : input,
  "rtrimstr/1": (input, end) =>
    typeof input === "string" && typeof end === "string" && end !== "" && input.endsWith(end)
      ? input.slice(0, -end.length)
      : input,
  "trim/0": trimmed(/^\s+|\s+$/g, "trim"),
  "ltrim/0": trimmed(/^\s+/, "trim"),
  "rtrim/0": trimmed(/\s+$/, "trim"),
  "split/1": (input, separator) =>
    typeof input === "string" && typeof separator === "string"
      ? splitText(input, separator)
      : fail("split input and separator must be strings"),
  "split/2": (input, regex, flags) => splitBy(input, regex, flags),
  "join/1": (input, separator) => {
    const word = (one: Json) =>
      typeof one === "number" || typeof one === "boolean" ? dump(one) : (one ?? "");
    const parts = elementsOf(input);
    return parts.reduce<Json>(
      (text, one, i) => OPERATORS["+"](i === 0 ? text : OPERATORS["+"](text, separator), word(one)),
      "",
    );
  },
  "explode/0": (input) =>
    Array.from(stringOf(input, "explode input must be a string"), (c) => c.codePointAt(0)!),
  "implode/0": (input) =>
    String.fromCodePoint(...(isArray(input) ? (input as number[]) : fail("implode input must be an array"))),
  "ascii_downcase/0": (input) =>
    stringOf(input, "explode input must be a string").replace(/[A-Z]+/g, (text) => text.toLowerCase()),
  "ascii_upcase/0": (input) =>
    stringOf(input, "explode input must be a string").replace(/[a-z]+/g, (text) => text.toUpperCase()),
  "indices/1": indices,
  "setpath/2": (input, path, value) =>
    setPath(input, isArray(path) ? path : fail("Path must be specified as an array"), value),
  "delpaths/1": (input, paths) =>
    deletePaths(input, isArray(paths) ? paths : fail("Paths must be specified as an array")),
  "infinite/0": () => Number.POSITIVE_INFINITY,
  "nan/0": () => Number.NaN,
  "isnan/0": (input) => Number.isNaN(input),
  "isinfinite/0": (input) => Math.abs(input as number) === Number.POSITIVE_INFINITY,
  "isnormal/0": (input) => Number.isFinite(input) && input !== 0,
  "test/2": (input, regex, flags) => matches(input, regex, flags).length > 0,
  "gmtime/0": gmtime,
  "mktime/0": mktime,
  "strftime/1": strftime,
  "strptime/1": strptime,
  "pow/2": mathOf((a, b) => a ** b),
  "atan2/2": mathOf(Math.atan2),
  "exp2/0": ofInput((value) => 2 ** value),
  "exp10/0": ofInput((value) => 10 ** value),
  "fabs/0": ofInput(Math.abs),
  "round/0": ofInput((value) => Math.sign(value) * Math.round(Math.abs(value))),
  ...Object.fromEntries(MATH.map((name) => [`${name}/0`, ofInput(Math[name as "floor"])])),
  ...Object.fromEntries(Object.entries(FORMATS).map(([name, format]) => [`${name}/0`, format])),
};

function parsed(text: string): Json {
  try {
    return parseJson(text);
  } catch (error) {
    return fail(`${(error as Error).message.replace("parse error: ", "")} (while parsing '${text}')`);
  }
}

type Keyed = readonly { readonly key: Json; readonly value: Json }[];

/** Makes a function such as `sort_by(f)`. `result` gets the elements with their keys under `f`, sorted by key. */
const byKey = (result: (sorted: Keyed) => Json): Native =>
  function* (run, [f], scope, input) {
    const list = isArray(input.value)
      ? input.value
      : fail(
          `Cannot ${input.value === null ? "iterate over null (null)" : `index ${typeOf(input.value)} with number`}`,
        );
    const keyed = list.map((value) => ({ key: [...run.values(f, scope, { value, path: null })], value }));
    yield computed(result(keyed.sort((a, b) => compare(a.key, b.key))), input);
  };

function grouped(sorted: Keyed): Json[][] {
  const groups: Json[][] = [];
  for (const [i, { key, value }] of sorted.entries()) {
    if (i === 0 || compare(key, sorted[i - 1].key) !== 0) groups.push([]);
    groups.at(-1)!.push(value);
  }
  return groups;
}

/** Throws a jq error. `error(null)` produces no output instead. */
function raise(value: Json): Result[] {
  if (value !== null) throw new JqError(value);
  return [];
}

/** Functions that evaluate their own arguments. */
const LAZY: Readonly<Record<string, Native>> = {
  *"empty/0"() {},
  "error/0": (_run, _args, _scope, { value }) => raise(value),
  "error/1": (run, [message], scope, input) => {
    for (const value of run.values(message, scope, input)) raise(value);
    return [];
  },
  *"path/1"(run, [f], scope, input) {
    for (const path of run.paths(f, scope, input)) yield computed(path, input);
  },
  *"getpath/1"(run, [wanted], scope, input) {
    for (const keys of run.values(wanted, scope, input)) {
      if (!isArray(keys)) fail("Path must be specified as an array");
      const { value, path } = input;
      yield {
        value: getPath(value, keys as Json[]),
        path: isArray(path as Json) ? [...path!, ...(keys as Json[])] : path,
      };
    }
  },
  *"first/1"(run, [f], scope, input) {
    for (const one of run.run(f, scope, input)) {
      yield one;
      return;
    }
  },
  *"isempty/1"(run, [f], scope, input) {
    yield computed(run.values(f, scope, input).next().done === true, input);
  },
  *"limit/2"(run, [count, f], scope, input) {
    for (const most of run.values(count, scope, input)) {
      let left = most as number;
      if (left <= 0) continue;
      for (const one of run.run(f, scope, input)) {
        yield one;
        if (--left <= 0) break;
      }
    }
  },
  *"range/3"(run, [from, to, by], scope, input) {
    for (const first of run.values(from, scope, input))
      for (const end of run.values(to, scope, input))
        for (const step of run.values(by, scope, input)) {
          if (typeof first !== "number" || typeof end !== "number" || typeof step !== "number")
            fail("Range bounds must be numeric");
          const [at, last, more] = [first, end, step] as number[];
          for (let i = at; more > 0 ? i < last : more < 0 && i > last; i += more) {
            run.work.spend(2);
            yield computed(i, input);
          }
        }
  },
  "sort_by/1": byKey((sorted) => sorted.map(({ value }) => value)),
  "group_by/1": byKey(grouped),
  "unique_by/1": byKey((sorted) => grouped(sorted).map(([first]) => first)),
  "max_by/1": byKey((sorted) => sorted.at(-1)?.value ?? null),
  *"match/2"(run, [regex, flags], scope, input) {
    for (const how of run.values(flags, scope, input))
      for (const what of run.values(regex, scope, input))
        for (const found of matches(input.value, what, how)) yield computed(found, input);
  },
  *"sub/3"(run, [regex, text, flags], scope, input) {
    for (const how of run.values(flags, scope, input))
      for (const what of run.values(regex, scope, input))
        yield computed(
          substitute(input.value, what, how, (captures) =>
            run.values(text, scope, { value: captures, path: null }),
          ),
          input,
        );
  },
};

/** Native functions by name and arity, such as `keys/0`. */
export const FUNCTIONS: ReadonlyMap<string, Native> = new Map<string, Native>([
  ...Object.entries(PLAIN).map(([name, call]) => [name, plain(name, call)] as const),
  ...Object.entries(LAZY),
]);
