/** Parses integers, durations and CSV values as Go does. */

import { TIME_UNITS } from "../../../engine/sim/time-units.ts";
import { UsageError } from "../../../util/errors.ts";
import type { Flags, Reject } from "./flags.ts";

const POSITIVE: ReadonlySet<string> = new Set([
  "health-interval",
  "health-timeout",
  "health-start-period",
  "health-start-interval",
]);
/** Go's time.ParseDuration has no unit for days. */
const { d: _days, ...UNITS } = TIME_UNITS;

/**
 * Parses an integer as Go does with base 0: `0400` and `0o400` are octal, `0x1f` is hexadecimal. Returns null
 * if it is invalid.
 */
export function goInteger(text: string): number | null {
  if (/^0x[0-9a-f]+$/i.test(text)) return Number.parseInt(text, 16);
  if (/^0o?[0-7]+$/i.test(text)) return Number.parseInt(text.replace(/^0o/i, ""), 8);
  return /^\d+$/.test(text) && !/^0\d/.test(text) ? Number(text) : null;
}

/**
 * Parses a duration such as `5s`, `1m30s` or `-200ms` into ns. `name` is the flag, and `reject` builds the
 * error.
 */
export function parseDuration(
  text: string,
  name: string,
  reject = (reason: string): UsageError =>
    new UsageError(`invalid argument "${text}" for "--${name}" flag: ${reason}\n`, 125),
): number {
  const [, sign, length] = /^([-+]?)(.*)$/s.exec(text)!;
  const parts = [...length.matchAll(/(\d+\.?\d*|\.\d+)([^\d.]*)/g)];
  if (length === "0") return 0;
  if (parts.length === 0 || parts.map((part) => part[0]).join("") !== length)
    throw reject(`time: invalid duration "${text}"`);
  let ns = 0;
  for (const [, value, unit] of parts) {
    if (unit === "") throw reject(`time: missing unit in duration "${text}"`);
    if (!Object.hasOwn(UNITS, unit)) throw reject(`time: unknown unit "${unit}" in duration "${text}"`);
    ns += Math.round(Number(value) * UNITS[unit]);
  }
  if (sign !== "-") return ns;
  if (POSITIVE.has(name)) throw reject("duration cannot be negative");
  return -ns;
}

/**
 * Splits a CSV line, as used by flags such as `--mount` (encoding/csv reader.go). A quoted field such as
 * `"o=addr=10.0.0.1,rw"` may contain commas. `reject` builds the error.
 */
export function csvFields(text: string, reject: Reject): string[] {
  if (text === "") throw reject("EOF");
  const parseError = (at: number, reason: string): UsageError =>
    reject(`parse error on line 1, column ${at + 1}: ${reason}`);
  const fields: string[] = [];
  for (let at = 0; ; at++) {
    let end = text.indexOf(",", at);
    if (end < 0) end = text.length;
    if (text[at] === '"') {
      const found = /^"((?:[^"]|"")*)"/.exec(text.slice(at));
      end = at + (found?.[0].length ?? 0);
      if (found === null || !/^(?:,|$)/.test(text.slice(end)))
        throw parseError(found === null ? text.length : end - 1, 'extraneous or missing " in quoted-field');
      fields.push(found[1].replaceAll('""', '"'));
    } else {
      const field = text.slice(at, end);
      if (field.includes('"')) throw parseError(at + field.indexOf('"'), 'bare " in non-quoted-field');
      fields.push(field);
    }
    if (end >= text.length) return fields;
    at = end;
  }
}

/** Returns the value of a duration flag in nanoseconds, if it is given. */
export const durationFlag = (flags: Flags, name: string): number | undefined =>
  flags.has(name) ? parseDuration(flags.get(name), name) : undefined;
