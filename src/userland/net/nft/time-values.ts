/**
 * Parses and formats nft(8) times and tc class IDs: `1h30m`, `"17:00"`, `"2019-06-21 17:00:00"`, `1:10`
 * (src/datatype.c, src/meta.c).
 */
import { daysFromCivil, formatDateTime, two, wallTimeOf } from "../../../engine/sim/wall-clock.ts";
import { type Cursor, NftTextError, type Token } from "./tokens.ts";

/** `root`, `none`, `1:10` */
export function readClass(token: Token): number {
  if (token.text === "root") return 0xffffffff;
  if (token.text === "none") return 0;
  const [, major, minor] = /^([0-9a-f]*):([0-9a-f]*)$/i.exec(token.text) ?? [];
  if (major === undefined) throw new NftTextError("Could not parse TC classid", token);
  return ((Number.parseInt(major || "0", 16) << 16) | Number.parseInt(minor || "0", 16)) >>> 0;
}

export function classText(value: number): string {
  if (value === 0xffffffff) return "root";
  if (value === 0) return "none";
  return `${(value >>> 16).toString(16)}:${(value & 0xffff).toString(16)}`;
}

/** Parses `17:00` or `17:00:01` as seconds since midnight. */
export function readHour(token: Token): number {
  if (token.kind === "number") return Number(token.text);
  const [, hour, minute, second = "0"] = /^(\d{1,2}):(\d{2})(?::(\d{2}))?$/.exec(token.text) ?? [];
  if (hour === undefined || Number(hour) > 23 || Number(minute) > 59 || Number(second) > 59)
    throw new NftTextError("wrong time format", token);
  return (Number(hour) * 60 + Number(minute)) * 60 + Number(second);
}

export function hourText(seconds: number): string {
  const rest = seconds % 60;
  return `"${two(Math.floor(seconds / 3600))}:${two(Math.floor(seconds / 60) % 60)}${rest === 0 ? "" : `:${two(rest)}`}"`;
}

/** Parses `2019-06-21 17:00:00` or `2019-06-21` as Unix time. All machines use UTC. */
export function readDate(token: Token): number {
  if (token.kind === "number") return Number(token.text);
  const found = /^(\d{4})-(\d{2})-(\d{2})(?: (\d{2}):(\d{2})(?::(\d{2}))?)?$/.exec(token.text);
  if (found === null) throw new NftTextError("Cannot parse date", token);
  const [year, month, day, hour, minute, second] = found.slice(1).map((part = "0") => Number(part));
  return ((daysFromCivil(year, month, day) * 24 + hour) * 60 + minute) * 60 + second;
}

export function dateText(seconds: number): string {
  return `"${formatDateTime(wallTimeOf(seconds))}"`;
}

/** Joins the tokens of a class ID into one: `1:10`, `:beef`, `root`, 5. */
export function classToken(cursor: Cursor): Token {
  const first = cursor.next();
  let { text } = first;
  let { kind } = first;
  if (text === ":" || cursor.is(":")) {
    if (text !== ":") text += cursor.next().text;
    if (!cursor.atEnd && cursor.token.from === cursor.last.to) text += cursor.next().text;
    // The lexer takes the middle of the range `a:b-c:d` for one word.
    if (text.includes("-") && cursor.take(":")) text += `:${cursor.next().text}`;
    kind = "word";
  }
  return { ...first, kind, text, to: cursor.last.to };
}
