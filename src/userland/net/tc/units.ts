/**
 * Parses and formats rates, times, sizes and percentages like `tc` (iproute2 6.1 tc_util.c,
 * lib/utils_math.c).
 */
import { UsageError } from "../../../util/errors.ts";

const BITS: Readonly<Record<string, number>> = {
  "": 1,
  bit: 1,
  kbit: 1e3,
  mbit: 1e6,
  gbit: 1e9,
  tbit: 1e12,
  kibit: 2 ** 10,
  mibit: 2 ** 20,
  gibit: 2 ** 30,
  bps: 8,
  kbps: 8e3,
  mbps: 8e6,
  gbps: 8e9,
  kibps: 8 * 2 ** 10,
  mibps: 8 * 2 ** 20,
};
const BYTES: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  k: 2 ** 10,
  kb: 2 ** 10,
  m: 2 ** 20,
  mb: 2 ** 20,
  g: 2 ** 30,
  gb: 2 ** 30,
  kbit: 2 ** 7,
  mbit: 2 ** 17,
  gbit: 2 ** 27,
};
const NS: Readonly<Record<string, number>> = {
  "": 1e3,
  s: 1e9,
  sec: 1e9,
  secs: 1e9,
  ms: 1e6,
  msec: 1e6,
  msecs: 1e6,
  us: 1e3,
  usec: 1e3,
  usecs: 1e3,
  ns: 1,
  nsec: 1,
  nsecs: 1,
};
/** The length of a packet scheduler tick, and the number of ticks per microsecond. */
export const TICK_NS = 64;
const TICKS = 1e3 / TICK_NS;
const U32_MAX = 0xffffffff;

/** Parses a number with a unit suffix. `what` names the option in the error message. */
function parseWithUnit(text: string, units: Readonly<Record<string, number>>, what: string): number {
  const [, number, unit] = /^(\d+\.?\d*(?:e[+-]?\d+)?|\.\d+)([a-z]*)$/i.exec(text) ?? [];
  const scale = unit === undefined ? undefined : units[unit.toLowerCase()];
  if (scale === undefined) throw new UsageError(`Illegal "${what}"`, 1);
  return Number(number) * scale;
}

/** Parses a rate and returns bytes per second. */
export const parseRate = (text: string, what = "rate"): number =>
  Math.trunc(parseWithUnit(text, BITS, what) / 8);
export const parseSize = (text: string, what: string): number => Math.trunc(parseWithUnit(text, BYTES, what));
/** Parses a time and returns nanoseconds, rounded down to whole ticks. The default unit is microseconds. */
export const parseTime = (text: string, what: string): number =>
  Math.trunc(Math.round(parseWithUnit(text, NS, what) / 1e3) * TICKS) * TICK_NS;

export const parseCount = (text: string, what: string): number =>
  /^\d+$/.test(text) ? Number(text) : illegal(what);

/** Parses a percentage and scales it to 2^32 - 1. */
export function parsePercent(text: string, what: string): number {
  const fraction = /^\d*\.?\d+%?$/.test(text) ? Number.parseFloat(text) / 100 : -1;
  if (fraction < 0 || fraction > 1) throw new UsageError(`Illegal "${what}"`, 1);
  return Math.round(fraction * U32_MAX);
}

/** Formats a number like printf's `%g`, with `digits` significant digits. */
const general = (value: number, digits = 6): string => String(Number(value.toPrecision(digits)));

export const percentText = (fraction: number): string => `${general((100 * fraction) / U32_MAX)}%`;

export function rateText(bytesPerSecond: number): string {
  let left = bytesPerSecond * 8;
  let unit = 0;
  while (unit < 4 && left >= 1000 && (left % 1000 === 0 || left >= 1e6)) {
    left /= 1000;
    unit++;
  }
  return `${Math.round(left)}${["", "K", "M", "G", "T"][unit]}bit`;
}

export function sizeText(bytes: number): string {
  const [whole, rest] = [Math.round(bytes / 2 ** 20), Math.round(bytes / 2 ** 10)];
  if (bytes >= 2 ** 20 && Math.abs(whole * 2 ** 20 - bytes) < 1024) return `${whole}Mb`;
  return bytes >= 1024 && Math.abs(rest * 1024 - bytes) < 16 ? `${rest}Kb` : `${bytes}b`;
}

export function timeText(ns: number): string {
  const us = Math.trunc(ns / 1e3);
  if (us >= 1e6) return `${general(us / 1e6, 3)}s`;
  return us >= 1e3 ? `${general(us / 1e3, 3)}ms` : `${us}us`;
}

/** Returns the ticks needed to send `bytes` at `rate`, truncated to whole microseconds first. */
export const ticksOf = (bytes: number, rate: number): number =>
  Math.trunc(Math.trunc((bytes * 1e6) / rate) * TICKS);

/** Formats the bytes sent at `rate` in `ns`, with the rounding of the conversion to ticks and back. */
export const burstText = (ns: number, rate: number): string =>
  sizeText(Math.trunc((rate * Math.trunc(Math.trunc(ns / TICK_NS) / TICKS)) / 1e6));

/** Parses a hexadecimal class ID such as `1:10`. Returns -1 for `root` and null for invalid input. */
export function parseClassId(text: string): number | null {
  if (text === "root") return -1;
  if (text === "none") return 0;
  const [, major, minor] = /^([0-9a-f]{0,4}):([0-9a-f]{0,4})$/i.exec(text) ?? [];
  if (major === undefined) return null;
  return (Number.parseInt(major || "0", 16) << 16) | Number.parseInt(minor || "0", 16);
}

export function classIdText(id: number): string {
  if (id === -1) return "root";
  const minor = id & 0xffff;
  return `${(id >>> 16).toString(16)}:${minor === 0 ? "" : minor.toString(16)}`;
}

export const illegal = (what: string): never => {
  throw new UsageError(`Illegal "${what}"`, 1);
};
