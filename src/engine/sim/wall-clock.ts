/** The wall clock of a lab, and its text formats. Virtual time 0 is 2026-11-21 04:00:00 UTC. */
import { SEC, type Sim } from "./sim.ts";

/** A broken-down UTC time, like struct tm. */
export interface WallTime {
  readonly year: number;
  /** The month, from 1 to 12. */
  readonly month: number;
  readonly day: number;
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
  readonly nanosecond: number;
  /** The day of the week, where 0 is Sunday. */
  readonly weekday: number;
}

/** Virtual time 0 as a Unix time in seconds. */
export const EPOCH_SECONDS = 1_795_233_600;

export const DAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
export const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** Returns the current Unix time in seconds. */
export function unixSeconds(sim: Sim): number {
  return EPOCH_SECONDS + Math.floor(sim.now / SEC);
}

/** Returns the current date and time. */
export function wallTime(sim: Sim): WallTime {
  return wallTimeAt(sim.now);
}

/**
 * Returns the date and time at virtual time `atNs`, using the proleptic Gregorian calendar. The calculation
 * starts years in March.
 */
export function wallTimeAt(atNs: number): WallTime {
  const seconds = EPOCH_SECONDS + Math.floor(atNs / SEC);
  const days = Math.floor(seconds / 86400);
  const rest = seconds - days * 86400;
  const shifted = days + 719468;
  const era = Math.floor(shifted / 146097);
  const dayOfEra = shifted - era * 146097;
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36524) - Math.floor(dayOfEra / 146096)) /
      365,
  );
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const shiftedMonth = Math.floor((5 * dayOfYear + 2) / 153);
  const month = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9;
  return {
    year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
    month,
    day: dayOfYear - Math.floor((153 * shiftedMonth + 2) / 5) + 1,
    hour: Math.floor(rest / 3600),
    minute: Math.floor(rest / 60) % 60,
    second: rest % 60,
    nanosecond: atNs - Math.floor(atNs / SEC) * SEC,
    weekday: (days + 4) % 7,
  };
}

/** Returns the date and time for a Unix time in seconds. */
export function wallTimeOf(seconds: number): WallTime {
  return wallTimeAt((seconds - EPOCH_SECONDS) * SEC);
}

/** Returns the number of days from 1970-01-01 to a Gregorian date. */
export function daysFromCivil(year: number, month: number, day: number): number {
  const y = month <= 2 ? year - 1 : year;
  const era = Math.floor(y / 400);
  const yearOfEra = y - era * 400;
  const dayOfYear = Math.floor((153 * (month > 2 ? month - 3 : month + 9) + 2) / 5) + day - 1;
  return (
    era * 146097 +
    yearOfEra * 365 +
    Math.floor(yearOfEra / 4) -
    Math.floor(yearOfEra / 100) +
    dayOfYear -
    719468
  );
}

export const two = (n: number): string => String(n).padStart(2, "0");

/** Formats a time as `04:09:59`. */
export const formatClock = (time: WallTime): string =>
  `${two(time.hour)}:${two(time.minute)}:${two(time.second)}`;

/** Formats a time as `2026-11-21 04:09:59`. */
export const formatDateTime = (time: WallTime, between: string = " "): string =>
  `${time.year}-${two(time.month)}-${two(time.day)}${between}${formatClock(time)}`;

/** Formats a time as ctime(3) does, without the newline: `Sat Nov 21 04:09:59 2026`. */
export function formatCtime(time: WallTime): string {
  const day = String(time.day).padStart(2, " ");
  return `${DAYS[time.weekday]} ${MONTHS[time.month - 1]} ${day} ${formatClock(time)} ${time.year}`;
}

/** Formats a time as `2026-11-21T04:09:59.000000000Z`. */
export function formatRfc3339(time: WallTime): string {
  return `${formatDateTime(time, "T")}.${String(time.nanosecond).padStart(9, "0")}Z`;
}

/** Formats a syslog timestamp: `Nov 21 04:09:59`. */
export function formatSyslog(time: WallTime): string {
  return `${MONTHS[time.month - 1]} ${two(time.day)} ${formatClock(time)}`;
}

/** Formats a time as `Sat, 21 Nov 2026 04:09:59 GMT`. */
export function formatRfc1123(time: WallTime): string {
  return `${DAYS[time.weekday]}, ${two(time.day)} ${MONTHS[time.month - 1]} ${time.year} ${formatClock(time)} GMT`;
}

/** Parses an RFC 1123 date into a Unix time in seconds. Returns null if it is invalid. */
export function parseRfc1123(text: string): number | null {
  const found = /^\s*\w{3}, (\d\d) (\w{3}) (\d{4}) (\d\d):(\d\d):(\d\d) GMT\s*$/.exec(text);
  const month = found === null ? 0 : MONTHS.indexOf(found[2]) + 1;
  if (found === null || month === 0) return null;
  const [, day, , year, hour, minute, second] = found.map(Number);
  return daysFromCivil(year, month, day) * 86400 + hour * 3600 + minute * 60 + second;
}
