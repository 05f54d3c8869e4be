/**
 * Evaluates `--filter KEY=VALUE` (cli/opts/opts.go FilterOpt, api/types/filters). The client validates the
 * syntax (flag-check.ts) and the daemon validates the key.
 */

import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { ignoringErrors } from "../../../util/unless-thrown.ts";
import { keyValue } from "../../command/key-value.ts";
import { parseTimestamp } from "../time.ts";
import type { Flags } from "./flags.ts";

/** The filter keys of a list command, each with a predicate that matches a row against a value. */
export type FilterTable<T> = Readonly<Record<string, (row: T, value: string) => boolean>>;

/** Keys for which every value must match. For other keys, any value may match. */
const MATCH_ALL_KEYS: ReadonlySet<string> = new Set(["label", "node.label"]);

function parsed(flags: Flags): Map<string, string[]> {
  const filters = new Map<string, string[]>();
  for (const text of flags.list("filter")) {
    if (text === "") continue;
    const [key, value = ""] = keyValue(text);
    filters.getOrInsert(key.trim().toLowerCase(), []).push(value.trim());
  }
  return filters;
}

/** Returns the daemon's error for the values of a filter key, or null if they are valid. */
type FilterValidator = (values: readonly string[]) => string | null;

/** Returns a validator for a swarm filter with a fixed set of values. */
export const enumFilter =
  (key: string, allowed: readonly string[]): FilterValidator =>
  (values) => {
    const invalid = values.find((value) => !allowed.includes(value.toLowerCase()));
    return invalid === undefined ? null : `Invalid ${key} filter: '${invalid}'`;
  };

/** Returns a validator for a boolean filter. `digits` also accepts 1 and 0. */
export const booleanFilter =
  (key: string, digits: boolean): FilterValidator =>
  (values) => {
    const isOne = (allowed: readonly string[]): boolean => values.some((value) => allowed.includes(value));
    const [on, off] = digits
      ? [isOne(["true", "1"]), isOne(["false", "0"])]
      : [isOne(["true"]), isOne(["false"])];
    return on === off ? `Invalid filter '${key}=[${values.join(" ")}]'` : null;
  };

/**
 * Reports whether `text` equals `value` or matches it as a regular expression. An invalid expression matches
 * only itself (filters.Args Match).
 */
export function matchesPattern(text: string, value: string): boolean {
  return text === value || ignoringErrors(() => new RegExp(value).test(text), false);
}

/**
 * Returns a predicate for the `--filter` flags. `validators` restrict the values of some keys. Throws
 * DockerError immediately for an invalid key or value.
 */
export function filterOf<T>(
  flags: Flags,
  table: FilterTable<T>,
  validators: Readonly<Record<string, FilterValidator>> = {},
): (row: T) => boolean {
  const filters = [...parsed(flags)];
  for (const [key, values] of filters) {
    if (!Object.hasOwn(table, key)) throw new DockerError(`Invalid filter '${key}'`);
    const error = validators[key]?.(values) ?? null;
    if (error !== null) throw new DockerError(error);
  }
  return (row) =>
    filters.every(([key, values]) => {
      const matches = (value: string): boolean => table[key](row, value);
      return MATCH_ALL_KEYS.has(key) ? values.every(matches) : values.some(matches);
    });
}

/** Reports whether `labels` match a `KEY` or `KEY=VALUE` filter. */
export function hasLabel(labels: ReadonlyMap<string, string>, text: string): boolean {
  const [key, wanted] = keyValue(text);
  return labels.has(key) && (wanted === undefined || labels.get(key) === wanted);
}

/** Parses the value of a boolean filter. */
export const isOn = (text: string): boolean => /^(?:1|t|true)$/i.test(text);

/**
 * Returns a predicate for the prune filters `label`, `label!` and `until`. `until` selects objects older than
 * a timestamp or duration (daemon/prune.go).
 */
export function pruneFilter<T>(
  flags: Flags,
  now: number,
  of: (one: T) => { readonly labels: ReadonlyMap<string, string>; readonly createdNs: number },
): (one: T) => boolean {
  return filterOf<T>(flags, {
    label: (one, value) => hasLabel(of(one).labels, value),
    "label!": (one, value) => !hasLabel(of(one).labels, value),
    until: (one, value) => {
      const cutoffNs = parseTimestamp(value, now);
      if (cutoffNs === null)
        throw new DockerError(`failed to parse value as time or duration: ${JSON.stringify(value)}`);
      return of(one).createdNs < cutoffNs;
    },
  });
}
