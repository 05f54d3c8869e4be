/** Formats durations for people. */

/** From this fraction of a unit on, three significant digits round up to the whole unit. */
const ROUNDS_UP = 0.9995;

/** Formats a duration: `850 ns`, `412 us`, `1.02 s`. */
export function durationText(ns: number, digits = 3): string {
  if (ns === 0) return "0";
  const units = [
    [1e9, "s"],
    [1e6, "ms"],
    [1e3, "us"],
  ] as const;
  const [size, unit] = units.find(([one]) => Math.abs(ns) >= one * ROUNDS_UP) ?? [1, "ns"];
  return `${Number((ns / size).toPrecision(digits))} ${unit}`;
}
