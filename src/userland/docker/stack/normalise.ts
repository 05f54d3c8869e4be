/**
 * Normalises values that have several spellings in a Compose file (cli/compose/loader transform functions).
 */

import { UsageError } from "../../../util/errors.ts";
import { keyValue } from "../../command/key-value.ts";
import { parseDuration } from "../opts/flag-values.ts";
import { ramBytes } from "../opts/resources.ts";
import { shellWords } from "../opts/shell-words.ts";

export type Dict = Readonly<Record<string, unknown>>;

export function isDict(value: unknown): value is Dict {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns `value` if it is a mapping, or else an empty mapping. */
export const dictOf = (value: unknown): Dict => (isDict(value) ? value : {});
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
export const textsOf = (value: unknown): readonly string[] =>
  typeof value === "string" ? [value] : listOf(value).map(String);

type Pairs = Readonly<Record<string, string | null>>;

/** Returns a parser for a mapping or a list of `KEY=VALUE`. A key without a value gets `bare`. */
const pairs =
  (bare: string | null) =>
  (value: unknown): Pairs => {
    const entries = Array.isArray(value) ? value.map(String).map(keyValue) : Object.entries(dictOf(value));
    return Object.fromEntries(entries.map(([key, one]) => [key, one == null ? bare : String(one)]));
  };

const labels = pairs("");
export const variables = pairs(null);
const command = (value: unknown): readonly string[] =>
  typeof value === "string" ? shellWords(value) : textsOf(value);
/** Normalises secret or config references, each a name or a mapping. */
const references = (value: unknown): readonly Dict[] =>
  listOf(value).map((one) => (isDict(one) ? one : { source: String(one) }));

const KEYS: Readonly<Record<string, (value: unknown) => unknown>> = {
  command,
  entrypoint: command,
  environment: variables,
  env_file: textsOf,
  labels,
  sysctls: labels,
  dns: textsOf,
  dns_search: textsOf,
  tmpfs: textsOf,
  secrets: references,
  configs: references,
  extra_hosts: (value) =>
    Array.isArray(value)
      ? value.map(String)
      : Object.entries(dictOf(value))
          .map(([name, addr]) => `${name}:${String(addr)}`)
          .sort(),
  networks: (value) =>
    Array.isArray(value) ? Object.fromEntries(value.map((name) => [String(name), null])) : dictOf(value),
  deploy: (value) => {
    const deploy = dictOf(value);
    return deploy.labels === undefined ? deploy : { ...deploy, labels: labels(deploy.labels) };
  },
};

export const normaliseService = (service: Dict): Dict =>
  Object.fromEntries(
    Object.entries(service)
      .filter(([, value]) => value !== null && value !== undefined)
      .map(([key, value]) => [key, KEYS[key]?.(value) ?? value]),
  );

/** Returns labels as pairs sorted by key. */
export const labelsOf = (value: unknown): [string, string][] =>
  Object.entries(labels(value))
    .map(([key, one]): [string, string] => [key, one ?? ""])
    .sort(([a], [b]) => (a < b ? -1 : 1));

/** Reports whether a network, volume, secret or config exists outside the stack. */
export const isExternal = ({ external }: Dict): boolean => external === true || isDict(external);

/** Parses an optional duration into ns. */
export const durationOf = (value: unknown): number | undefined =>
  value === undefined || value === null ? undefined : parseDuration(String(value), "duration");

export const bytesOf = (value: unknown): number => ramBytes(String(value)) ?? 0;

/** Rejects a Compose file, as the docker client does. */
export function fail(text: string): never {
  throw new UsageError(text, 1);
}
