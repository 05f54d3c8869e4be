/** Limits on the counters of stick tables. The model takes them as not reached, and `gaps.ts` watches whether that holds. */
import { type Section, timeOf } from "./config.ts";

/** Counters that grow by at most one with each connection or request. */
const LIMIT =
  /\b(?:sc\d?|src)_((?:conn|sess|http_req|http_err|http_fail)_rate|conn_cur)(?:\(\S*\))? (gt|ge) (\d+)(?= }|$)/g;

export interface CounterLimit {
  readonly text: string;
  readonly counter: string;
  /** The highest value that does not fulfil the comparison. */
  readonly allowed: number;
}

/** Finds comparisons such as `sc_http_req_rate(0) gt 100`. */
export function counterLimitsIn(words: readonly string[]): CounterLimit[] {
  return [...words.join(" ").matchAll(LIMIT)].map(([text, counter, operator, value]) => ({
    text,
    counter,
    allowed: Number(value) - (operator === "ge" ? 1 : 0),
  }));
}

/** Returns the longest period over which a table measures a rate, in ns. It is Infinity if no table stores it. */
export function periodOf(counter: string, sections: readonly Section[]): number {
  const stored = sections
    .flatMap(({ lines }) => lines)
    .flatMap(({ tokens }) => (tokens[0].endsWith("table") ? tokens.join().split(",") : []))
    .filter((word) => word.startsWith(`${counter}(`));
  return Math.max(0, ...stored.map((word) => timeOf(word.slice(counter.length + 1, -1)))) || Infinity;
}
