/**
 * Builds container settings from the flags of `docker service create` and `update`
 * (cli/command/service/opts.go, update.go). A list has one flag on create and two on update: `--dns`, then
 * `--dns-add` and `--dns-rm`.
 */
import type { ContainerSettings, DnsConfig, DriverConfig } from "../../../swarm/api/container-settings.ts";
import { UsageError } from "../../../util/errors.ts";
import { labelMap } from "../command.ts";
import { extraHost, healthcheckOf, parseUlimit } from "../opts/container-options.ts";
import type { Flags } from "../opts/flags.ts";

const TEXTS = { dir: "workdir", user: "user", stopSignal: "stop-signal", isolation: "isolation" } as const;
const SWITCHES = { tty: "tty", readOnly: "read-only", init: "init" } as const;

/** The flags that `service create` and `service update` share with `run`. */
export const SETTING_FLAGS = [
  "workdir,w=",
  "user,u=",
  "stop-signal=",
  "isolation=",
  "tty,t",
  "read-only",
  "init",
  "health-cmd=",
  "health-interval=",
  "health-retries=",
  "health-start-period=",
  "+health-start-interval=",
  "health-timeout=",
  "no-healthcheck",
  "cap-add=",
  "cap-drop=",
  "log-driver=",
  "log-opt=",
] as const;

/** Default error builder. flag-check.ts has already validated flag values. */
const usageError = (reason: string): UsageError => new UsageError(reason);

const LISTS = ["group", "dns", "dns-option", "dns-search", "host", "sysctl", "ulimit"] as const;
export const CREATE_LISTS: readonly string[] = LISTS.map((name) => `${name}=`);
export const UPDATE_LISTS: readonly string[] = LISTS.flatMap((name) => [`${name}-add=`, `${name}-rm=`]);

/** Applies the flags to a list. An update also sorts the list and removes duplicates. */
function updatedList(flags: Flags, name: string, old: readonly string[]): readonly string[] {
  if (!flags.has(`${name}-add`) && !flags.has(`${name}-rm`)) return [...old, ...flags.list(name)];
  const values = new Set([...old, ...flags.list(`${name}-add`)]);
  for (const value of flags.list(`${name}-rm`)) values.delete(value);
  return [...values].sort();
}

function dnsOf(flags: Flags, old: DnsConfig | undefined): DnsConfig | undefined {
  const dns = {
    nameservers: updatedList(flags, "dns", old?.nameservers ?? []),
    search: updatedList(flags, "dns-search", old?.search ?? []),
    options: updatedList(flags, "dns-option", old?.options ?? []),
  };
  return Object.values(dns).every((values) => values.length === 0) ? undefined : dns;
}

/** Returns the `ADDRESS NAME` lines. `--host-rm` accepts `NAME` or `NAME:ADDRESS`. */
function hostsOf(flags: Flags, old: readonly string[]): readonly string[] {
  const removed = flags.list("host-rm");
  const kept = old.filter((line) => {
    const [addr, name] = line.split(" ");
    return !removed.includes(name) && !removed.includes(`${name}:${addr}`);
  });
  const added = [...flags.list("host"), ...flags.list("host-add")].map((text) => extraHost(text, usageError));
  return [...new Set([...kept, ...added])];
}

/** Applies the flags to a map of `NAME=VALUE` pairs. Returns undefined if the result is empty. */
export function updatedPairs(
  flags: Flags,
  name: string,
  old?: ReadonlyMap<string, string>,
): Map<string, string> {
  const pairs = new Map(old);
  for (const key of flags.list(`${name}-rm`)) pairs.delete(key);
  for (const [key, value] of labelMap([...flags.list(name), ...flags.list(`${name}-add`)]))
    pairs.set(key, value);
  return pairs;
}

const ALL = "ALL";
/** Pseudo-capability that clears the previous add or drop list. */
const RESET = "RESET";

function capabilities(values: readonly string[]): Set<string> {
  const names = values.map((value) => value.trim().toUpperCase());
  return new Set(names.map((name) => (/^(?:ALL|RESET|CAP_.*)$/.test(name) ? name : `CAP_${name}`)));
}

/**
 * Returns the capability lists in the daemon's form, such as `CAP_NET_ADMIN`. Adding a dropped capability
 * removes it from both lists, and vice versa (updateCapabilities).
 */
function capabilitiesOf(
  flags: Flags,
  old: ContainerSettings,
): Pick<ContainerSettings, "capabilityAdd" | "capabilityDrop"> {
  const [toAdd, toDrop] = [capabilities(flags.list("cap-add")), capabilities(flags.list("cap-drop"))];
  const added = toAdd.delete(RESET) ? new Set<string>() : capabilities(old.capabilityAdd ?? []);
  const dropped = toDrop.delete(RESET) ? new Set<string>() : capabilities(old.capabilityDrop ?? []);
  for (const one of toDrop) if (!toAdd.has(one) && !added.delete(one)) dropped.add(one);
  for (const one of toAdd) if (!dropped.delete(one)) added.add(one);
  const listed = (names: ReadonlySet<string>) =>
    names.size === 0 ? undefined : names.has(ALL) ? [ALL] : [...names].sort();
  return { capabilityAdd: listed(added), capabilityDrop: listed(dropped) };
}

/** Applies the flags to `old`. Returns undefined if no setting remains. */
export function settingsOf(flags: Flags, old: ContainerSettings = {}): ContainerSettings | undefined {
  const texts = Object.entries(TEXTS).map(([key, option]) => [
    key,
    flags.has(option) ? flags.get(option) || undefined : old[key as keyof typeof TEXTS],
  ]);
  const switches = Object.entries(SWITCHES).map(([key, option]) => [
    key,
    flags.has(option) ? flags.on(option) : old[key as keyof typeof SWITCHES],
  ]);
  const nonEmpty = <T>(list: readonly T[]): readonly T[] | undefined =>
    list.length === 0 ? undefined : list;
  const ulimits = new Map((old.ulimits ?? []).map((one) => [one.name, one]));
  for (const name of flags.list("ulimit-rm")) ulimits.delete(name);
  for (const text of [...flags.list("ulimit"), ...flags.list("ulimit-add")]) {
    const one = parseUlimit(text, usageError);
    ulimits.set(one.name, one);
  }
  const sysctls = updatedPairs(flags, "sysctl", old.sysctls);
  const all: ContainerSettings = {
    ...Object.fromEntries([...texts, ...switches]),
    oomScoreAdj: Number(flags.get("oom-score-adj", String(old.oomScoreAdj ?? 0))) || undefined,
    groups: nonEmpty(updatedList(flags, "group", old.groups ?? [])),
    hosts: nonEmpty(hostsOf(flags, old.hosts ?? [])),
    dns: dnsOf(flags, old.dns),
    healthcheck: healthcheckOf(flags, old.healthcheck),
    sysctls: sysctls.size === 0 ? undefined : sysctls,
    ...capabilitiesOf(flags, old),
    ulimits: nonEmpty([...ulimits.values()].sort((a, b) => (a.name < b.name ? -1 : 1))),
  };
  const given = Object.entries(all).filter(([, value]) => value !== undefined);
  return given.length === 0 ? undefined : Object.fromEntries(given);
}

/** Applies `--log-driver` and `--log-opt`. Options without a driver are ignored. */
export function logDriverOf(flags: Flags, old?: DriverConfig): DriverConfig | undefined {
  if (flags.get("log-driver") === "") return old;
  return { name: flags.get("log-driver"), options: labelMap(flags.list("log-opt")) };
}
