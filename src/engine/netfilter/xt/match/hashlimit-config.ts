/** Parses and formats the options of the hashlimit match (struct hashlimit_cfg3). */

import { maskLengthOption } from "../../../libxtables/ip6-hosts.ts";
import {
  badValue,
  type Family,
  type ParsedOption,
  parameterProblem,
  type SeenOptions,
} from "../../../libxtables/options.ts";
import { atoll, rateText, rateUnit } from "../../../libxtables/rate.ts";
import { numberOption, truncateBytes } from "../../../libxtables/values.ts";

/** Bits of {@link HashlimitConfig.mode} (XT_HASHLIMIT_HASH_*). */
export const HASH_DIP = 1;
export const HASH_DPT = 2;
export const HASH_SIP = 4;
export const HASH_SPT = 8;

export interface HashlimitConfig {
  /** The packet fields that select a bucket. */
  readonly mode: number;
  /** Whether to match traffic above the rate. */
  readonly above: boolean;
  /** Whether the rate counts bytes instead of packets. */
  readonly bytes: boolean;
  readonly rateMatch: boolean;
  /** For packets, the interval between two of them in microseconds. For bytes, the cost of 16 bytes. */
  readonly avg: number;
  readonly burst: number;
  readonly size: number;
  readonly max: number;
  /** This and `expire` are in milliseconds. */
  readonly gcInterval: number;
  readonly expire: number;
  readonly srcMask: number;
  readonly dstMask: number;
  /** The address length in bits. */
  readonly fullMask: number;
  /** The rate-match interval in seconds. */
  readonly interval: number;
}

export const SCALE = 1_000_000;
const UINT32_MAX = 0xffffffff;
const BURST_MAX = 1_000_000;
const DEFAULT_GC_MS = 1000;
const BYTE_EXPIRE_S = 15;
const BYTE_EXPIRE_BURST_S = 60;

const BYTE_UNITS: readonly (readonly [string, number])[] = [
  ["m", 1024 * 1024],
  ["k", 1024],
  ["", 1],
];

/** In the order of printing. */
const MODES: readonly (readonly [string, number])[] = [
  ["srcip", HASH_SIP],
  ["srcport", HASH_SPT],
  ["dstip", HASH_DIP],
  ["dstport", HASH_DPT],
];

function byteFactor(letter: string | undefined): number {
  return letter === "m" ? 1024 * 1024 : letter === "k" ? 1024 : 1;
}

function costToBytes(cost: number): number {
  return (Math.floor(UINT32_MAX / cost) - 1) * 16;
}

function bytesToCost(bytes: number): number {
  return Math.floor(UINT32_MAX / (Math.floor(bytes / 16) + 1));
}

/** The kernel caps the table size at this value (HASHLIMIT_MAX_SIZE). */
const MAX_SIZE = 1_048_576;

const MAX_NAME = 254;

/** The options as they were given. The burst of a byte rate is still in bytes. */
export interface HashlimitDraft extends HashlimitConfig {
  readonly table: string;
  /** The rate's unit in seconds, which is also the default expiry time of an idle bucket. */
  readonly unit: number;
}

export function initHashlimit(family: Family): HashlimitDraft {
  const fullMask = family === "ip" ? 32 : 128;
  return {
    table: "",
    unit: 1,
    mode: 0,
    above: false,
    bytes: false,
    rateMatch: false,
    avg: 0,
    burst: 5,
    size: 0,
    max: 0,
    gcInterval: DEFAULT_GC_MS,
    expire: 0,
    srcMask: fullMask,
    dstMask: fullMask,
    fullMask,
    interval: 0,
  };
}

export function parseHashlimit(opt: ParsedOption): Partial<HashlimitDraft> {
  const { value, invert } = opt;
  const name = opt.name.slice("hashlimit-".length);
  if (name === "upto" || name === "above") {
    const rate = byteRate(value) ?? packetRate(value) ?? badValue("hashlimit", opt.name, value);
    return { ...rate, above: (name === "above") !== invert };
  }
  if (name === "name") return { table: truncateBytes(value, MAX_NAME) };
  if (name === "burst") return { burst: burstValue(value) };
  if (name === "srcmask") return { srcMask: maskLengthOption("hashlimit", opt) };
  if (name === "dstmask") return { dstMask: maskLengthOption("hashlimit", opt) };
  if (name === "mode") return { mode: modeBits(opt) };
  if (name === "rate-match") return { rateMatch: true };
  if (name === "rate-interval") {
    const interval = atoll(value) | 0;
    return interval > 0 ? { interval } : badValue("hashlimit", opt.name, value);
  }
  const number = numberOption("hashlimit", opt, 0, UINT32_MAX);
  if (name === "htable-size") return { size: Math.min(number, MAX_SIZE) };
  if (name === "htable-max") return { max: Math.min(number, MAX_SIZE) };
  return name === "htable-expire" ? { expire: number } : { gcInterval: number };
}

export function finishHashlimit(draft: HashlimitDraft, seen: SeenOptions): HashlimitConfig {
  const { table: _, unit, ...config } = draft;
  if (!seen.has("hashlimit-upto") && !seen.has("hashlimit-above"))
    parameterProblem("You have to specify --hashlimit");
  const hasByteBurst = config.bytes && seen.has("hashlimit-burst");
  if (config.bytes) config.burst = hasByteBurst ? refills(config) : 0;
  if (!seen.has("hashlimit-htable-expire"))
    config.expire = (hasByteBurst ? BYTE_EXPIRE_BURST_S : unit) * 1000;
  if (config.rateMatch) {
    const seconds = config.bytes ? 1 : unit;
    config.avg = Math.floor(config.avg / seconds);
    config.interval ||= seconds;
  }
  return config;
}

/** Parses a rate such as `512kb/s`. Returns null if it is not a byte rate. */
function byteRate(text: string): Partial<HashlimitDraft> | null {
  const at = text.indexOf("b/s");
  const rate = atoll(text);
  if (at <= 0 || rate === 0) return null;
  const avg = bytesToCost(rate * byteFactor(text[at - 1]));
  if (avg === 0) parameterProblem(`Rate too high "${text}"`);
  return { avg, bytes: true, unit: BYTE_EXPIRE_S };
}

/** Parses a rate such as `5/min`. Returns null if it is invalid. */
function packetRate(text: string): Partial<HashlimitDraft> | null {
  const seconds = rateUnit(text);
  const rate = atoll(text);
  if (seconds === undefined || rate === 0) return null;
  const avg = rate < 0 ? 0 : Math.floor((SCALE * seconds) / rate);
  if (avg === 0) parameterProblem(`Rate too fast "${text}"`);
  return { avg, unit: seconds };
}

function burstValue(text: string): number {
  const found = /^\s*\+?([0-9]+)(.?)/s.exec(text);
  const value = found === null ? 0 : Number(found[1]);
  if (value < 1 || (found![2] === "" && value > BURST_MAX))
    parameterProblem(`bad value for option "--hashlimit-burst", or out of range (1-${BURST_MAX}).`);
  return value * byteFactor(found![2]);
}

function modeBits(opt: ParsedOption): number {
  let bits = 0;
  for (const word of opt.value.split(/[,|]/).filter((part) => part !== ""))
    bits |= MODES.find(([name]) => name === word)?.[1] ?? badValue("hashlimit", opt.name, opt.value);
  return bits;
}

/** Converts a burst in bytes to the number of times that the bucket may be refilled. */
function refills({ avg, burst }: HashlimitConfig): number {
  const bytes = costToBytes(avg);
  if (burst < bytes) parameterProblem(`burst cannot be smaller than ${bytes}b`);
  return Math.ceil(burst / bytes);
}

/** Returns a byte rate and burst as text, and their default expiry time in seconds. */
function bytesText(avg: number, burst: number, prefix: string): [string, number] {
  const rate = costToBytes(avg);
  const [name, unit] =
    BYTE_UNITS.find(([, size]) => rate >= size && bytesToCost(rate - (rate % size)) === avg) ?? BYTE_UNITS[2];
  const text = `${Math.floor(rate / unit)}${name}b/s`;
  if (burst === 0) return [text, BYTE_EXPIRE_S];
  const all = rate * burst;
  const [burstName, burstUnit] = BYTE_UNITS.find(([, size]) => all >= size) ?? BYTE_UNITS[2];
  return [`${text} ${prefix}burst ${Math.floor(all / burstUnit)}${burstName}b`, BYTE_EXPIRE_BURST_S];
}

/**
 * Formats the rate and all later options, each preceded by `prefix`. `list` is the table name, or null for
 * `iptables -L`.
 */
export function configText(config: HashlimitConfig, prefix: string, list: string | null): string {
  const { bytes, burst, mode } = config;
  const period = list === null && config.interval !== 0 ? config.avg * config.interval : config.avg;
  const [rate, expireSec] = bytes ? bytesText(config.avg, burst, prefix) : rateText(period, SCALE);
  const modes = MODES.filter(([, bit]) => (mode & bit) !== 0).map(([name]) => name);
  const number = (name: string, value: number, defaultValue: number): string =>
    value === defaultValue ? "" : ` ${prefix}${name} ${value}`;
  return [
    ` ${rate}`,
    bytes ? "" : ` ${prefix}burst ${burst}`,
    modes.length === 0 ? "" : ` ${prefix}mode ${modes.join(list === null ? "-" : ",")}`,
    list === null ? "" : ` ${prefix}name ${list}`,
    number("htable-size", config.size, 0),
    number("htable-max", config.max, 0),
    number("htable-gcinterval", config.gcInterval, DEFAULT_GC_MS),
    number("htable-expire", config.expire, expireSec * 1000),
    number("srcmask", config.srcMask, config.fullMask),
    number("dstmask", config.dstMask, config.fullMask),
    config.rateMatch ? ` ${prefix}rate-match` : "",
    config.rateMatch ? number("rate-interval", config.interval, 1) : "",
  ].join("");
}
