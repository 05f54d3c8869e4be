/** The time match (libxt_time.c, net/netfilter/xt_time.c). Emulated clocks use UTC, even with --kerneltz. */

import { leadingNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { daysFromCivil, two, unixSeconds, wallTimeOf } from "../../../sim/wall-clock.ts";
import { matchIf, type XtMatch } from "../extension.ts";

export interface TimeMatch {
  readonly name: "time";
  /** Unix times. The defaults are 0 and {@link NO_STOP}. */
  readonly dateStart: number;
  readonly dateStop: number;
  /** Seconds since midnight. */
  readonly dayStart: number;
  readonly dayStop: number;
  /** Days of the month as bits 1 to 31, and days of the week as bits 1 (Monday) to 7. */
  readonly monthDays: number;
  readonly weekDays: number;
  readonly kernelTz: boolean;
  /** Whether a period that spans midnight belongs to the day on which it starts. */
  readonly contiguous: boolean;
}

const DAY_SECONDS = 24 * 60 * 60;
const NO_STOP = 0x7fffffff;
const ALL_MONTH_DAYS = 0xfffffffe | 0;
const ALL_WEEK_DAYS = 0xfe;
const WEEK_DAYS = ["", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

/**
 * Parses numbers that are separated by `separators`. Returns null if one is invalid or exceeds its maximum.
 */
function fields(text: string, separators: readonly string[], max: readonly number[]): number[] | null {
  const found: number[] = [];
  let rest = text;
  for (let i = 0; i < max.length; i++) {
    const digits = /^\s*\+?([0-9]*)/.exec(rest)!;
    rest = rest.slice(digits[0].length);
    const value = Number(digits[1]);
    const atEnd = rest === "";
    if ((!atEnd && rest[0] !== separators[i]) || value > max[i]) return null;
    found.push(value);
    if (atEnd) return found;
    rest = rest.slice(1);
  }
  return null;
}

function parseDate(text: string): number {
  const found = fields(text, ["-", "-", "T", ":", ":"], [2038, 12, 31, 23, 59, 59]);
  if (found === null || found[0] < 1970)
    parameterProblem(`Invalid date "${text}" specified. Should be YYYY[-MM[-DD[Thh[:mm[:ss]]]]]`);
  const [year, month = 1, day = 1, hour = 0, minute = 0, second = 0] = found;
  return ((daysFromCivil(year, month, day) * 24 + hour) * 60 + minute) * 60 + second;
}

function parseDayTime(text: string): number {
  const found = fields(text, [":", ":"], [23, 59, 59]);
  if (found === null || found.length < 2) {
    // The error message quotes the text from the invalid field onwards.
    const rest = /^\s*\+?([0-9]*):/.exec(text);
    const quoted = rest === null || Number(rest[1]) > 23 ? text : text.slice(rest[0].length);
    parameterProblem(
      `invalid time "${quoted}" specified, should be hh:mm[:ss] format and within the boundaries`,
    );
  }
  const [hour, minute, second = 0] = found;
  return (hour * 60 + minute) * 60 + second;
}

/** Parses a list of days into a bit mask. Each name is truncated to `width` characters. */
function days(text: string, width: number, dayOf: (word: string) => number): number {
  let bits = 0;
  for (const word of text === "" ? [] : text.replace(/,$/, "").split(","))
    bits |= 1 << dayOf(word.slice(0, width));
  return bits;
}

function monthDay(word: string): number {
  const found = word === "" ? { value: 0, rest: "" } : leadingNumber(word);
  if (found === null || found.rest !== "" || found.value > 31)
    parameterProblem(`${word} is not a valid day for --monthdays`);
  return found.value;
}

function weekDay(word: string): number {
  const found = word === "" ? { value: 0, rest: "" } : leadingNumber(word);
  if (found !== null && found.rest === "") {
    if (found.value === 0) parameterProblem("No, the week does NOT begin with Sunday.");
    return found.value;
  }
  const day = WEEK_DAYS.findIndex((name) => name !== "" && name.slice(0, 2) === word.slice(0, 2));
  return day < 0 ? parameterProblem(`${word} is not a valid day specifier`) : day;
}

function matches(spec: TimeMatch, now: number): boolean {
  if (now < spec.dateStart || now > spec.dateStop) return false;
  const ofDay = now % DAY_SECONDS;
  let stamp = now;
  if (spec.dayStart < spec.dayStop) {
    if (ofDay < spec.dayStart || ofDay > spec.dayStop) return false;
  } else {
    if (ofDay < spec.dayStart && ofDay > spec.dayStop) return false;
    if (spec.contiguous && ofDay <= spec.dayStop) stamp -= DAY_SECONDS;
  }
  const day = Math.floor(stamp / DAY_SECONDS);
  // 1970-01-01 was a Thursday.
  if ((spec.weekDays & (1 << (((day + 3) % 7) + 1))) === 0) return false;
  return spec.monthDays === ALL_MONTH_DAYS || (spec.monthDays & (1 << wallTimeOf(stamp).day)) !== 0;
}

function clockText(seconds: number): string {
  return `${two(Math.floor(seconds / 3600))}:${two(Math.floor(seconds / 60) % 60)}:${two(seconds % 60)}`;
}

function dateText(seconds: number, between: string): string {
  const { year, month, day } = wallTimeOf(seconds);
  return `${String(year).padStart(4, "0")}-${two(month)}-${two(day)}${between}${clockText(seconds % DAY_SECONDS)}`;
}

function monthDayNames(bits: number, suffixed: boolean): string {
  const suffix = (day: number): string => (suffixed ? (["th", "st", "nd", "rd"][day % 10] ?? "th") : "");
  return Array.from({ length: 31 }, (_, i) => i + 1)
    .filter((day) => (bits & (1 << day)) !== 0)
    .map((day) => `${day}${suffix(day)}`)
    .join(",");
}

function weekDayNames(bits: number): string {
  return WEEK_DAYS.filter((name, day) => name !== "" && (bits & (1 << day)) !== 0).join(",");
}

function hasDayTime({ dayStart, dayStop }: TimeMatch): boolean {
  return dayStart !== 0 || dayStop !== DAY_SECONDS - 1;
}

const OLD_ZONE_WARNING =
  'WARNING: --localtz is being replaced by --kerneltz, since "local" is ambiguous. Note the kernel timezone has caveats - ' +
  "see manpage for details.";

export const TIME: XtMatch<TimeMatch> = {
  name: "time",
  family: "both",
  options: [
    { name: "datestart", arg: true },
    { name: "datestop", arg: true },
    { name: "timestart", arg: true },
    { name: "timestop", arg: true },
    { name: "contiguous", arg: false },
    { name: "weekdays", arg: true, invert: true },
    { name: "monthdays", arg: true, invert: true },
    { name: "localtz", arg: false, excludes: ["utc"] },
    { name: "utc", arg: false, excludes: ["localtz", "kerneltz"] },
    { name: "kerneltz", arg: false, excludes: ["utc"] },
  ],
  init: () => ({
    name: "time",
    dateStart: 0,
    dateStop: NO_STOP,
    dayStart: 0,
    dayStop: DAY_SECONDS - 1,
    monthDays: ALL_MONTH_DAYS,
    weekDays: ALL_WEEK_DAYS,
    kernelTz: false,
    contiguous: false,
  }),
  parse: ({ name, value, invert, warn }) => {
    if (name === "datestart") return { dateStart: parseDate(value) };
    if (name === "datestop") return { dateStop: parseDate(value) };
    if (name === "timestart") return { dayStart: parseDayTime(value) };
    if (name === "timestop") return { dayStop: parseDayTime(value) };
    if (name === "contiguous") return { contiguous: true };
    if (name === "monthdays") return { monthDays: days(value, 2, monthDay) ^ (invert ? ALL_MONTH_DAYS : 0) };
    if (name === "weekdays") return { weekDays: days(value, 3, weekDay) ^ (invert ? ALL_WEEK_DAYS : 0) };
    if (name === "localtz") warn(OLD_ZONE_WARNING);
    return name === "utc" ? {} : { kernelTz: true };
  },
  finish: (spec) =>
    spec.contiguous && spec.dayStart < spec.dayStop
      ? parameterProblem("time: --contiguous only makes sense when stoptime is smaller than starttime")
      : spec,
  reads: () => "clock",
  save: (spec) =>
    (hasDayTime(spec)
      ? ` --timestart ${clockText(spec.dayStart)} --timestop ${clockText(spec.dayStop)}`
      : "") +
    (spec.monthDays === ALL_MONTH_DAYS ? "" : ` --monthdays ${monthDayNames(spec.monthDays, false)}`) +
    (spec.weekDays === ALL_WEEK_DAYS ? "" : ` --weekdays ${weekDayNames(spec.weekDays)}`) +
    (spec.dateStart === 0 ? "" : ` --datestart ${dateText(spec.dateStart, "T")}`) +
    ` --datestop ${dateText(spec.dateStop, "T")}` +
    (spec.kernelTz ? " --kerneltz" : "") +
    (spec.contiguous ? " --contiguous" : ""),
  print: (spec) =>
    " TIME" +
    (hasDayTime(spec) ? ` from ${clockText(spec.dayStart)} to ${clockText(spec.dayStop)}` : "") +
    (spec.weekDays === ALL_WEEK_DAYS ? "" : ` on ${weekDayNames(spec.weekDays)}`) +
    (spec.monthDays === ALL_MONTH_DAYS ? "" : ` on ${monthDayNames(spec.monthDays, true)}`) +
    (spec.dateStart === 0 ? "" : ` starting from ${dateText(spec.dateStart, " ")}`) +
    (spec.dateStop === NO_STOP ? "" : ` until date ${dateText(spec.dateStop, " ")}`) +
    (spec.kernelTz ? "" : " UTC") +
    (spec.contiguous ? " contiguous" : ""),
  run: (spec, { kernel: { sim } }) => {
    return () => matchIf(matches(spec, unixSeconds(sim)));
  },
};
