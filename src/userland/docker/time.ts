/**
 * Formats and parses times as the docker client does (docker/go-units duration.go, RFC 3339 with
 * nanoseconds).
 */
import { SEC } from "../../engine/sim/sim.ts";
import {
  daysFromCivil,
  EPOCH_SECONDS,
  formatDateTime,
  formatRfc3339,
  wallTimeAt,
} from "../../engine/sim/wall-clock.ts";

/** Formats a duration as `5 minutes`, `About an hour` or `Less than a second`. */
export function humanDuration(ns: number): string {
  const seconds = Math.floor(ns / SEC);
  if (seconds < 1) return "Less than a second";
  if (seconds === 1) return "1 second";
  if (seconds < 60) return `${seconds} seconds`;
  const minutes = Math.floor(seconds / 60);
  if (minutes === 1) return "About a minute";
  if (minutes < 60) return `${minutes} minutes`;
  const hours = Math.round(seconds / 3600);
  if (hours === 1) return "About an hour";
  if (hours < 48) return `${hours} hours`;
  if (hours < 24 * 7 * 2) return `${Math.floor(hours / 24)} days`;
  if (hours < 24 * 30 * 2) return `${Math.floor(hours / 24 / 7)} weeks`;
  if (hours < 24 * 365 * 2) return `${Math.floor(hours / 24 / 30)} months`;
  return `${Math.floor(seconds / 3600 / 24 / 365)} years`;
}

/** Formats a time as `2026-11-21T04:04:04.500864728Z`, without trailing zeros in the fraction. */
export function rfc3339(atNs: number): string {
  return rfc3339Fixed(atNs).replace(/\.?0*Z$/, "Z");
}

/** Formats a time as `2026-11-21 04:04:04 +0000 UTC`, as in table columns. */
export function goTime(atNs: number): string {
  return `${formatDateTime(wallTimeAt(atNs))} +0000 UTC`;
}

/** Formats a time as RFC 3339 with all nine fractional digits, as in log lines. */
export function rfc3339Fixed(atNs: number): string {
  return formatRfc3339(wallTimeAt(atNs));
}

/**
 * Parses a relative duration (`10m`), a date with optional time, or Unix seconds into virtual time. Returns
 * null for other input.
 */
export function parseTimestamp(text: string, nowNs: number): number | null {
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h)/g)];
  const units: Readonly<Record<string, number>> = { ms: 1e6, s: SEC, m: 60 * SEC, h: 3600 * SEC };
  if (parts.length > 0 && parts.map(([part]) => part).join("") === text)
    return nowNs - parts.reduce((sum, [, value, unit]) => sum + Number(value) * units[unit], 0);
  if (/^\d+(\.\d+)?$/.test(text)) return (Number(text) - EPOCH_SECONDS) * SEC;
  const found = /^(\d{4})-(\d\d)-(\d\d)(?:T(\d\d)(?::(\d\d)(?::(\d\d)(\.\d+)?)?)?Z?)?$/.exec(text);
  if (found === null) return null;
  const [year, month, day, hour, minute, second, fraction] = found.slice(1).map((part) => Number(part ?? 0));
  const seconds = daysFromCivil(year, month, day) * 86400 + hour * 3600 + minute * 60 + second;
  return (seconds - EPOCH_SECONDS) * SEC + Math.round(fraction * SEC);
}
