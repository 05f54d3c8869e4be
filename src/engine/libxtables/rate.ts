/** The packet rates of the limit and hashlimit matches, such as `5/min` (libxt_limit.c, libxt_hashlimit.c). */

/** The name, abbreviation and length in seconds of each unit, longest first. */
const UNITS: readonly (readonly [string, string, number])[] = [
  ["day", "day", 24 * 60 * 60],
  ["hour", "hour", 60 * 60],
  ["minute", "min", 60],
  ["second", "sec", 1],
];

/** Parses a leading decimal number like atoll(3). Returns 0 if there is none. */
export const atoll = (text: string): number => Number(/^\s*[+-]?[0-9]+/.exec(text)?.[0] ?? 0);

/** Returns the length of a rate's unit in seconds, or undefined if the unit is unknown. */
export function rateUnit(text: string): number | undefined {
  const slash = text.indexOf("/");
  const unit = slash < 0 ? "second" : text.slice(slash + 1).toLowerCase();
  return unit === "" ? undefined : UNITS.find(([name]) => name.startsWith(unit))?.[2];
}

/**
 * Formats the rate of one packet every `avg / scale` seconds in the shortest unit that is precise enough (print_rate).
 * Also returns the length of that unit in seconds.
 */
export function rateText(avg: number, scale: number): [text: string, seconds: number] {
  let unit = 0;
  for (let i = 1; i < UNITS.length; i++) {
    const length = UNITS[i][2] * scale;
    if (avg > length || Math.floor(length / avg) < length % avg) break;
    unit = i;
  }
  const [, name, seconds] = UNITS[unit];
  return [`${Math.floor((seconds * scale) / avg)}/${name}`, seconds];
}
