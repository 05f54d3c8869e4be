/**
 * Durations, rates and sizes in nft(8) (src/datatype.c time_parse, src/statement.c get_rate,
 * src/parser_bison.y).
 */
import { MS, SEC } from "../../../engine/sim/sim.ts";
import { type Cursor, NftTextError, type SourceLocation, span, type Token } from "./tokens.ts";

const TIMES: readonly (readonly [string, number])[] = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
  ["ms", 1],
];
const SIZES: readonly string[] = ["bytes", "kbytes", "mbytes"];
const UNITS: readonly (readonly [string, number])[] = [
  ["second", 1],
  ["minute", 60],
  ["hour", 3600],
  ["day", 86_400],
  ["week", 604_800],
];

/** Parses `1d2h3m4s5ms` or a number of seconds, and returns nanoseconds. */
export function readTime(cursor: Cursor): number {
  return timeOf(cursor.next());
}

export function timeOf(token: Token): number {
  if (token.kind === "number") return Number(token.text) * SEC;
  const found = /^(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m(?!s))?(?:(\d+)s)?(?:(\d+)ms)?$/.exec(token.text);
  if (found === null || token.text === "") throw new NftTextError("Could not parse time", token);
  return TIMES.reduce((sum, [, ms], i) => sum + Number(found[i + 1] ?? 0) * ms, 0) * MS;
}

export function timeText(ns: number): string {
  let left = Math.floor(ns / MS);
  let text = "";
  for (const [unit, ms] of TIMES) {
    const count = Math.floor(left / ms);
    left -= count * ms;
    if (count > 0) text += `${count}${unit}`;
  }
  return text === "" ? "0s" : text;
}

/** Parses a size such as `10 mbytes` and returns bytes. An error location starts at `first`. */
export function readSize(cursor: Cursor, first: SourceLocation = cursor.token): number {
  const count = cursor.number();
  const unit = SIZES.findIndex((word) => cursor.take(word));
  if (unit < 0 && cursor.token.kind === "word")
    throw new NftTextError("Wrong rate format", span(first, cursor.next()));
  if (unit < 0) cursor.unexpected("bytes or string");
  return count * 1024 ** unit;
}

/** Formats a size in the largest unit that divides it evenly. */
export function sizeText(bytes: number): string {
  let unit = 0;
  let count = bytes;
  while (unit < SIZES.length - 1 && count > 0 && count % 1024 === 0) {
    count /= 1024;
    unit++;
  }
  return `${count} ${SIZES[unit]}`;
}

export interface Rate {
  readonly rate: number;
  /** True for a byte rate, false for a packet rate. */
  readonly bytes: boolean;
  readonly unit: string;
  readonly unitNs: number;
}

/** `5/second`, `10 mbytes/second` */
export function readRate(cursor: Cursor): Rate {
  const first = cursor.token;
  if (first.kind !== "number") cursor.unexpected("number");
  const count = cursor.number();
  let size = -1;
  let unit = "";
  if (!cursor.take("/")) {
    const token = cursor.next();
    const [word, suffix] = token.text.split("/");
    size = SIZES.indexOf(word);
    if (size < 0) throw new NftTextError("Wrong rate format", span(first, token));
    if (suffix === undefined) cursor.expect("/");
    unit = suffix ?? "";
  }
  const at = cursor.token;
  if (unit === "") unit = cursor.name().text;
  const seconds = UNITS.find(([word]) => word === unit)?.[1];
  if (seconds === undefined) throw new NftTextError(`syntax error, unexpected string`, at);
  const bytes = size >= 0;
  return { rate: bytes ? count * 1024 ** size : count, bytes, unit, unitNs: seconds * SEC };
}

export function rateText({ rate, bytes, unit }: Rate): string {
  return bytes ? `${sizeText(rate)}/${unit}` : `${rate}/${unit}`;
}
