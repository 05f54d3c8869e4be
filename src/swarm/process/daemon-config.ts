/**
 * Reads and validates /etc/docker/daemon.json (moby daemon/config/config.go), which dockerd loads at startup.
 */

import type { Kernel } from "../../engine/core/kernel.ts";
import type { Meetings } from "../../engine/core/notes.ts";
import { parseCidr, parseIp4 } from "../../engine/wire/address.ts";
import { ipIsMulticast, ipNetwork, parseIpPrefix } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { isObject } from "../../util/arguments.ts";
import { NotModelledError } from "../../util/errors.ts";
import { suggestion } from "../../util/suggestion.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { DAEMON_SUPPORT, HOST_WIDE } from "./daemon-config-support.ts";

export const CONFIG_FILE = "/etc/docker/daemon.json";

/** Daemon settings. The property names are the keys of daemon.json. */
export interface DaemonConfig {
  /** Engine labels as `NAME=VALUE`. */
  readonly labels: readonly string[];
  /**
   * Address of docker0 in CIDR notation, or "" to allocate one. The next four keys also configure docker0.
   */
  readonly bip: string;
  readonly mtu: number;
  readonly icc: boolean;
  readonly "ip-masq": boolean;
  readonly ip: string;
  /** Pools for the subnets of local networks. Empty selects Docker's default pools. */
  readonly "default-address-pools": readonly { readonly base: string; readonly size: number }[];
  /** If false, the bridge driver adds no firewall rules. */
  readonly iptables: boolean;
  readonly ip6tables: boolean;
  /** Whether docker0 has IPv6, and its subnet or "" to allocate one. */
  readonly ipv6: boolean;
  readonly "fixed-cidr-v6": string;
  /** "" selects iptables. The rules of the nftables backend are not modelled. */
  readonly "firewall-backend": "" | "iptables" | "nftables";
  readonly features: Readonly<Record<string, unknown>>;
  /** If false, dockerd does not enable forwarding. */
  readonly "ip-forward": boolean;
  /** If true, dockerd leaves the policy of FORWARD alone when it enables forwarding. */
  readonly "ip-forward-no-drop": boolean;
  /** If false, NAT also handles the connections from the host and from the same bridge (hairpin mode). */
  readonly "userland-proxy": boolean;
  /** Default options of new networks, by driver. */
  readonly "default-network-opts": Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Default DNS settings for containers that specify none. */
  readonly dns: readonly string[];
  readonly "dns-search": readonly string[];
  readonly "dns-opts": readonly string[];
  readonly "log-driver": string;
  readonly "log-opts": Readonly<Record<string, string>>;
}

const DEFAULTS: DaemonConfig = {
  labels: [],
  bip: "",
  mtu: 1500,
  icc: true,
  "ip-masq": true,
  ip: "0.0.0.0",
  "default-address-pools": [],
  iptables: true,
  ip6tables: true,
  ipv6: false,
  "fixed-cidr-v6": "",
  "firewall-backend": "",
  features: {},
  "ip-forward": true,
  "ip-forward-no-drop": false,
  "userland-proxy": true,
  "default-network-opts": {},
  dns: [],
  "dns-search": [],
  "dns-opts": [],
  "log-driver": "json-file",
  "log-opts": {},
};

type Check = (value: unknown) => boolean;

const isString: Check = (value) => typeof value === "string";
const isBoolean: Check = (value) => typeof value === "boolean";
const isAddress: Check = (value) => typeof value === "string" && parseIp4(value) !== null;
const isWithin = (value: unknown, min: number, max: number): boolean =>
  Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const recordOf =
  (check: Check): Check =>
  (value) =>
    isObject(value) && Object.values(value).every(check);

/** Log options that all supported drivers accept. */
const LOG_OPTIONS: ReadonlySet<string> = new Set([
  "max-size",
  "max-file",
  "compress",
  "mode",
  "max-buffer-size",
]);
const areLogOptions: Check = (value) =>
  typeof value === "object" &&
  value !== null &&
  Object.entries(value).every(([name, text]) => LOG_OPTIONS.has(name) && isString(text));

/** Minimum and maximum prefix length of a bridge subnet. */
const PREFIXES = [8, 30] as const;
const prefixOf = (value: unknown): number | undefined =>
  typeof value === "string" && value.includes("/") ? parseCidr(value)?.prefixLen : undefined;

/** Reports whether `text` is an IPv6 subnet with room for a gateway and a container. */
export function isSubnet6(text: string): boolean {
  const prefix = parseIpPrefix(text);
  if (prefix?.family !== 6 || prefix.prefixLen > 126) return false;
  return ipNetwork(prefix.addr, prefix.prefixLen) !== 0 && !ipIsMulticast(prefix.addr);
}

const isPool: Check = (value) => {
  const { base, size } = Object(value);
  return isWithin(prefixOf(base), ...PREFIXES) && isWithin(size, prefixOf(base)!, PREFIXES[1]);
};

/** Validator for each key, with a valid example for error messages. */
export const CHECKS: Readonly<Record<keyof DaemonConfig, readonly [Check, example: string]>> = {
  labels: [listOf((value) => typeof value === "string" && value.includes("=")), '["zone=a"]'],
  bip: [(value) => value === "" || isWithin(prefixOf(value), ...PREFIXES), '"10.55.0.1/24"'],
  mtu: [(value) => isWithin(value, 68, 65535), "1400"],
  icc: [isBoolean, "false"],
  "ip-masq": [isBoolean, "false"],
  ip: [isAddress, '"127.0.0.1"'],
  "default-address-pools": [listOf(isPool), '[{"base": "10.66.0.0/16", "size": 24}]'],
  iptables: [isBoolean, "false"],
  ip6tables: [isBoolean, "false"],
  ipv6: [isBoolean, "true"],
  "fixed-cidr-v6": [
    (value) => value === "" || (typeof value === "string" && isSubnet6(value)),
    '"fd00:17::/64"',
  ],
  "firewall-backend": [(value) => value === "" || value === "iptables" || value === "nftables", '"iptables"'],
  features: [recordOf(() => true), '{"swarm-nftables": true}'],
  "ip-forward": [isBoolean, "false"],
  "ip-forward-no-drop": [isBoolean, "true"],
  "userland-proxy": [isBoolean, "false"],
  "default-network-opts": [
    recordOf(recordOf(isString)),
    '{"bridge": {"com.docker.network.driver.mtu": "1400"}}',
  ],
  dns: [listOf(isAddress), '["10.0.0.53"]'],
  "dns-search": [listOf(isString), '["example.org"]'],
  "dns-opts": [listOf(isString), '["ndots:2"]'],
  // Only drivers that store logs locally or discard them are supported.
  "log-driver": [(value) => value === "json-file" || value === "local" || value === "none", '"local"'],
  "log-opts": [areLogOptions, '{"max-size": "10m", "max-file": "3"}'],
};

const IP6_KEYS: readonly string[] = ["ipv6", "fixed-cidr-v6", "ip6tables", "bip6", "default-gateway-v6"];
export const ONLY_IP4 = "containers get IPv4 addresses only";

/** The values, as JSON, that leave a feature off. */
const OFF: readonly string[] = ["false", '""', "[]", "{}"];

/** Parses the file. Returns null unless it holds a JSON object. */
function parse(text: string): object | null {
  const file: unknown = unlessThrown(SyntaxError, () => JSON.parse(text), null);
  return isObject(file) ? file : null;
}

/**
 * Other files that can pass options to dockerd: its systemd unit, drop-ins, and Debian's /etc/default/docker.
 */
const UNIT_FILES = /^\/etc\/(?:default\/docker|systemd\/system\/docker\.service(?:\.d\/[^/]+\.conf)?)$/;
const OPTIONS = /^\s*(?:DOCKER_OPTS=["']?\s*-|ExecStart=.*\s-)/m;

interface IgnoredKey {
  readonly value: unknown;
  readonly meetings: Meetings;
}

export interface Configuration {
  /** The keys that are set and not modelled. */
  readonly ignored: ReadonlyMap<string, IgnoredKey>;
  readonly config: DaemonConfig;
  /** Descriptions of settings that are not modelled, or that would stop a real dockerd from starting. */
  readonly unsupported: readonly string[];
}

/**
 * Reads the daemon configuration of a machine. Throws NotModelledError for any unsupported setting that is
 * not in `known`. Pass null on the machine's first start to reject nothing, because a lab file may include
 * daemon.json only to display it.
 */
export function readDaemonConfig(
  { files, name, kernel }: Machine,
  known: readonly string[] | null,
  hasIp6: boolean,
): Configuration {
  const unsupported = [...files.keys()]
    .filter((path) => UNIT_FILES.test(path) && OPTIONS.test(files.get(path)!))
    .map((path) => `dockerd options in ${path} on ${name}; use ${CONFIG_FILE} instead`);
  const location = `${CONFIG_FILE} on ${name}`;
  const file = parse(files.get(CONFIG_FILE) ?? "{}");
  if (file === null) unsupported.push(`dockerd exiting because ${location} is not a JSON object`);
  const config = { ...DEFAULTS };
  const ignored = new Map<string, IgnoredKey>();
  for (const [key, value] of Object.entries(file ?? {})) {
    if (key === "ip6tables" && !kernel.hasIpv6) continue;
    const lacksIp6 = !hasIp6 && IP6_KEYS.includes(key);
    const support = lacksIp6 ? "not modelled" : DAEMON_SUPPORT.find(key)?.support;
    if (support === "not modelled" && !OFF.includes(JSON.stringify(value)))
      ignored.set(key, { value, meetings: noteKey(key, value, kernel) });
    if (support !== undefined && support !== "modelled") continue;
    const hint = hintFor(key, value);
    if (hint === null) Object.assign(config, { [key]: value });
    else unsupported.push(`${JSON.stringify(key)}: ${JSON.stringify(value)} in ${location}; ${hint}`);
  }
  const rejected = unsupported.find((what) => known?.includes(what) === false);
  if (rejected !== undefined) throw new NotModelledError(rejected);
  if (config["firewall-backend"] === "nftables")
    kernel.noteNotModelled(
      `"firewall-backend": "nftables" in ${CONFIG_FILE}`,
      "dockerd adds the rules of its iptables backend, with DOCKER-USER, and enables IP forwarding",
      "any",
    );
  return { config, unsupported, ignored };
}

/** Returns dockerd's reason for refusing swarm mode with this configuration, or null (IsSwarmCompatible). */
export function swarmConflict(config: DaemonConfig): string | null {
  return config["firewall-backend"] === "nftables" && config.iptables && !config.features["swarm-nftables"]
    ? "--firewall-backend=nftables is incompatible with swarm mode"
    : null;
}

/** Returns a hint for an invalid key or value, or null if the setting is valid. */
function hintFor(key: string, value: unknown): string | null {
  if (!Object.hasOwn(CHECKS, key)) {
    const keys = DAEMON_SUPPORT.groups.flatMap((group) => group.keys);
    return `unknown key${suggestion(key, keys)}`;
  }
  const [isValid, example] = CHECKS[key as keyof DaemonConfig];
  return isValid(value) ? null : `expected a value such as ${example}`;
}

/** Reports whether the configuration determines the subnet of docker0. */
export const setsBridgeSubnet = (config: DaemonConfig): boolean =>
  config.bip !== "" || config["default-address-pools"].length > 0;

export const isSameConfig = (a: DaemonConfig, b: DaemonConfig): boolean =>
  JSON.stringify(a) === JSON.stringify(b);

/** Returns the options of a network with the daemon's defaults for its driver (daemon/network.go). */
export const withNetworkDefaults = (
  config: DaemonConfig,
  driver: string,
  options: ReadonlyMap<string, string>,
): Map<string, string> =>
  new Map([...Object.entries(config["default-network-opts"][driver] ?? {}), ...options]);

/** Returns the engine labels as a map. The last of duplicate keys wins. */
export const labelsOf = ({ labels }: DaemonConfig): Map<string, string> =>
  new Map(labels.map((label) => [label.slice(0, label.indexOf("=")), label.slice(label.indexOf("=") + 1)]));

const isExposed = (address: unknown): boolean =>
  !/^(?:unix:|fd:|(?:tcp:\/\/)?(?:127\.|localhost))/.test(`${address}`);

/** Notes a key that is not modelled, or that needs IPv6. */
function noteKey(key: string, value: unknown, kernel: Kernel): Meetings {
  const { instead, effect } = DAEMON_SUPPORT.shortfall(key) ?? { instead: ONLY_IP4, effect: "none" };
  const setting = `"${key}" in ${CONFIG_FILE}`;
  const opensPort = effect === "listens" && [value].flat().some(isExposed);
  if (opensPort || HOST_WIDE.keys.includes(key)) kernel.noteNotModelled(setting, instead, effect);
  return kernel.noteIfMet(setting, instead, effect);
}
