/**
 * Parses and formats memory sizes and CPU amounts (docker/go-units, cli/opts). Limits are stored but not
 * enforced, since no program in a lab reaches them.
 */

import type { ResourceLimits } from "../../../swarm/api/objects.ts";
import { UsageError } from "../../../util/errors.ts";

const UNITS = "bkmgtp";

/**
 * Parses a size such as `50M`, `1.5g` or `1024` into bytes, with binary units. Returns null if it is invalid.
 */
export function ramBytes(text: string): number | null {
  const found = /^(\d+(?:\.\d+)?) ?([kmgtp])?i?b?$/i.exec(text);
  return found === null
    ? null
    : Math.floor(Number(found[1]) * 1024 ** UNITS.indexOf((found[2] ?? "b").toLowerCase()));
}

/** Formats a size such as `50MiB` with four significant digits (units.BytesSize). */
export function bytesSize(bytes: number): string {
  let unit = 0;
  while (unit < UNITS.length - 1 && bytes / 1024 ** unit >= 1024) unit++;
  const name = unit === 0 ? "B" : `${UNITS[unit].toUpperCase()}iB`;
  return `${Number((bytes / 1024 ** unit).toPrecision(4))}${name}`;
}

/**
 * Formats a size such as `1.45kB` with three significant digits and decimal units
 * (units.HumanSizeWithPrecision).
 */
export function humanSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  let unit = 0;
  while (unit < units.length - 1 && bytes / 1000 ** unit >= 1000) unit++;
  return `${Number((bytes / 1000 ** unit).toPrecision(3))}${units[unit]}`;
}

const NANO = 1_000_000_000n;

/**
 * Parses a CPU count such as `1.5`, `1e2` or `3/2` into nano-CPUs (cli/opts ParseCPUs). Returns an error
 * message if it is invalid.
 */
export function nanoCpusOf(text: string): number | string {
  const found = /^([-+]?)(?:(\d+)\/(\d*[1-9]\d*)|(\d+\.?\d*|\.\d+)(?:e([-+]?\d{1,3}))?)$/i.exec(text);
  if (found === null) return `failed to parse ${text} as a rational number`;
  const [, sign, numerator, denominator, decimal = "", exponent = "0"] = found;
  const [whole, fraction = ""] = decimal.split(".");
  const shift = Number(exponent) - fraction.length;
  const ten = (power: number): bigint => 10n ** BigInt(Math.max(power, 0));
  const top = numerator === undefined ? BigInt(`0${whole}${fraction}`) * ten(shift) : BigInt(numerator);
  const bottom = denominator === undefined ? ten(-shift) : BigInt(denominator);
  if ((top * NANO) % bottom !== 0n) return "value is too precise";
  return Number((top * NANO) / bottom) * (sign === "-" ? -1 : 1);
}

/** Unparsed limit or reservation values. An absent value was not specified. */
export interface ResourceValues {
  readonly cpus?: string | undefined;
  readonly memory?: string | undefined;
  readonly pids?: string | undefined;
}

/** Applies the given values to the existing amounts. `reject` builds the error for an invalid value. */
export function amountsOf(
  { cpus, memory, pids }: ResourceValues,
  old: ResourceLimits = { nanoCpus: 0, memoryBytes: 0 },
): ResourceLimits | undefined {
  const nanoCpus = cpus === undefined ? old.nanoCpus : nanoCpusOf(cpus);
  if (typeof nanoCpus === "string") throw new UsageError(nanoCpus);
  const memoryBytes = memory === undefined ? old.memoryBytes : ramBytes(memory);
  if (memoryBytes === null) throw new UsageError(`invalid size: '${memory}'`);
  const count = pids === undefined ? (old.pids ?? 0) : Number(pids);
  if (nanoCpus + memoryBytes + count === 0) return undefined;
  return { nanoCpus, memoryBytes, ...(count === 0 ? {} : { pids: count }) };
}
