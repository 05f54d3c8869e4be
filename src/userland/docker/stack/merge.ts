/**
 * Merges two definitions of a service (cli/compose/loader/merge.go). Later values override earlier ones, and
 * lists are concatenated. The client merges Go values, so the type of a key decides the exceptions.
 */
import type { ComposeTraits } from "../../../swarm/profile/command-texts.ts";
import { portsOf } from "./convert.ts";
import { longForm } from "./mounts.ts";
import { type Dict, dictOf, isDict, listOf } from "./normalise.ts";

type Merge = (before: unknown, later: unknown) => unknown;

/** Keeps the last element for each key, and sorts them. The earlier list loses its duplicates even if the later file has none. */
function lastOfEach<T>(all: readonly T[], keyOf: (one: T) => string | number): T[] {
  const byKey = new Map(all.map((one) => [keyOf(one), one]));
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one);
}

const keyed =
  (keyOf: (one: unknown) => string): Merge =>
  (before, later) =>
    lastOfEach([...listOf(before), ...listOf(later)], keyOf);

/** Returns one entry for each port of a range. */
function singlePorts(entry: unknown): unknown[] {
  const ports = portsOf(entry);
  if (ports.length === 1) return [entry];
  return ports.map(({ mode, targetPort, publishedPort, protocol }) => ({
    mode,
    target: targetPort,
    published: publishedPort,
    protocol,
  }));
}

/** Merges two mappings, with `merge` for the keys that both have. */
const eachKey =
  (merge: (before: unknown, later: unknown, key: string) => unknown): Merge =>
  (before, later) => {
    const result: Record<string, unknown> = { ...dictOf(before) };
    for (const [key, value] of Object.entries(dictOf(later)))
      result[key] = Object.hasOwn(result, key) ? merge(result[key], value, key) : value;
    return result;
  };

/** Of a network's settings, a later file replaces the aliases, even by none, and can change only the addresses. */
const attachment: Merge = (before, later) => {
  if (!isDict(before) || !isDict(later)) return later ?? before;
  const { aliases: _, ...kept } = before;
  const given = ["aliases", "ipv4_address", "ipv6_address"].filter((key) => !isEmpty(later[key]));
  return { ...kept, ...Object.fromEntries(given.map((key) => [key, later[key]])) };
};

const overrides: Merge = (_, later) => later;
const bySource = keyed((one) => String(dictOf(one).source));
const replacedUnlessEmpty: Merge = (before, later) => (listOf(later).length > 0 ? later : before);

/** The exceptions of every client, by the path of their key. */
const MERGES: Readonly<Record<string, Merge>> = {
  // The protocol is not part of the key, so a port that TCP and UDP share keeps only its last entry.
  ports: (before, later) =>
    lastOfEach(
      [...listOf(before), ...listOf(later)].flatMap(singlePorts),
      (one) => portsOf(one)[0].publishedPort,
    ),
  secrets: bySource,
  configs: bySource,
  networks: eachKey(attachment),
  ulimits: eachKey(overrides),
  labels: eachKey(overrides),
  "deploy.labels": eachKey(overrides),
};

/** The exceptions of a client with {@link ComposeTraits.replacesMore}. */
const NEWER_MERGES: Readonly<Record<string, Merge>> = {
  ...MERGES,
  command: replacedUnlessEmpty,
  entrypoint: replacedUnlessEmpty,
  volumes: keyed((one) => String((isDict(one) ? one : longForm(String(one))).target)),
  "deploy.replicas": overrides,
  "deploy.update_config.parallelism": overrides,
  "deploy.rollback_config.parallelism": overrides,
  "deploy.restart_policy.max_attempts": overrides,
  "healthcheck.retries": overrides,
};

/** Reports whether a value is a Go zero value, which does not override. */
const isEmpty = (value: unknown): boolean =>
  value === null || value === undefined || value === "" || value === 0 || value === false || value === "0s";

/** Merges two services that {@link normaliseService} has returned. Throws UsageError for a bad port or volume. */
export function merged(before: Dict, later: Dict, { replacesMore }: ComposeTraits): Dict {
  const merges = replacesMore ? NEWER_MERGES : MERGES;
  const mergeAt = (path: string, old: unknown, value: unknown): unknown => {
    if (Object.hasOwn(merges, path)) return merges[path](old, value);
    if (Array.isArray(old) && Array.isArray(value)) return [...old, ...value];
    if (!isDict(old) || !isDict(value)) return isEmpty(value) ? old : value;
    // Logging options are specific to a driver, so a new driver replaces them.
    if (path === "logging" && value.driver !== undefined && value.driver !== old.driver) return value;
    return eachKey((a, b, key) => mergeAt(`${path}.${key}`, a, b))(old, value);
  };
  const lists = Object.keys(before).filter((key) => Array.isArray(before[key]));
  const complete = { ...Object.fromEntries(lists.map((key) => [key, []])), ...later };
  return eachKey((old, value, key) => mergeAt(key, old, value))(before, complete) as Dict;
}
