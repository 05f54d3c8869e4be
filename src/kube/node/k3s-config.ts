/** Reads the options of k3s from its configuration files (pkg/configfilearg), and from the flags in its systemd unit. */

import { parseDocument } from "yaml";
import { parseIp4 } from "../../engine/wire/address.ts";
import type { Machine } from "../../host/machine.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { fnmatch } from "../../util/fnmatch.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../util/setting-table.ts";
import { yamlLengthProblem } from "../../util/yaml-limits.ts";
import { isMapping } from "../api/manifest.ts";
import { type ClusterSettings, cidrText } from "../api/settings.ts";

const MAIN_FILE = "/etc/rancher/k3s/config.yaml";
/** k3s reads the files of this directory after the main one, in the order of their names. */
export const DROP_INS = `${MAIN_FILE}.d`;
const DROP_IN = /^\/etc\/rancher\/k3s\/config\.yaml\.d\/[^/]+\.ya?ml$/;
const UNIT_FILE = /^\/etc\/systemd\/system\/k3s(?:-agent)?\.service(?:\.d\/[^/]+\.conf)?$/;
/** The common options that only `k3s server` defines. */
const SERVER_KEYS =
  `advertise-address advertise-port flannel-backend flannel-external-ip tls-san* write-kubeconfig* agent-token*
  cluster-* service-cidr etcd-* datastore-* secrets-encryption default-local-storage-path disable disable-network-policy
  kube-apiserver-arg kube-controller-manager-arg kube-scheduler-arg`.split(/\s+/);
/** A flag adds to the files' values of these options, and replaces those of the others. */
const LISTS = ["node-ip", "node-external-ip", "disable"];

export const K3S_SUPPORT = new SettingTable([
  modelled("node-ip, node-external-ip, flannel-iface"),
  modelled(
    "advertise-address, flannel-backend, flannel-external-ip, cluster-init",
    "an agent does not start with them",
  ),
  modelled("server", "with an IPv4 address"),
  noEffect(
    `token, token-file, agent-token, agent-token-file, tls-san, tls-san-security, write-kubeconfig*, data-dir, debug, v, log,
    alsologtostderr, etcd-snapshot-*, etcd-s3*, etcd-expose-metrics, secrets-encryption, selinux, snapshotter,
    private-registry, default-local-storage-path, protect-kernel-defaults`,
  ),
  notModelled("failover", "node-label, node-taint, kube-controller-manager-arg, kube-scheduler-arg"),
  notModelled("filters", "bind-address, disable"),
  notModelled("any", "*"),
]);

/** The options that the files and flags set. Addresses are int32 values. */
export interface K3sConfig {
  readonly nodeIp?: number | undefined;
  readonly externalIp?: number | undefined;
  readonly interface?: string | undefined;
  readonly advertiseAddress?: number | undefined;
  readonly backend?: ClusterSettings["flannel"];
  readonly flannelExternalIp?: boolean | undefined;
  /** The option `cluster-init`. */
  readonly startsEtcd?: boolean | undefined;
  readonly disablesServiceLb?: boolean | undefined;
  /** The URL at which an agent starts. */
  readonly server?: { readonly address: number; readonly port: number } | undefined;
}

interface Entry {
  readonly value: string;
  /** The file and the key, for errors. */
  readonly where: string;
}

/** The last file wins, unless its key ends in `+`. A list becomes its items, separated by commas. */
function fileEntries({ files }: Machine): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  for (const path of [MAIN_FILE, ...[...files.keys()].filter((name) => DROP_IN.test(name)).sort()]) {
    const text = files.get(path) ?? "";
    const tooLong = yamlLengthProblem(text);
    if (tooLong !== null) throw new UsageError(`${path}: ${tooLong}`);
    const document = parseDocument(text, { logLevel: "error", uniqueKeys: false });
    const content: unknown = document.errors.length === 0 ? (document.toJS() ?? {}) : null;
    if (!isMapping(content))
      throw new UsageError(`${path}: expected YAML lines such as \`flannel-iface: wg0\``);
    for (const [given, value] of Object.entries(content)) {
      const key = given.replace(/\+$/, "");
      const earlier = key === given ? [] : (entries.get(key)?.value ?? []);
      entries.set(key, { value: [earlier, value].flat().join(","), where: `${path}: ${key}` });
    }
  }
  return entries;
}

/** Returns the flags of the unit's last `ExecStart`. */
function flagEntries({ files }: Machine): [key: string, entry: Entry][] {
  const commands = [...files.keys()]
    .filter((path) => UNIT_FILE.test(path))
    .sort()
    .flatMap((path) => {
      const lines =
        files
          .get(path)!
          .replaceAll("\\\n", " ")
          .match(/^ExecStart=.*/gm) ?? [];
      return lines.map((line) => ({ path, line: line.replace(/['"]/g, "") }));
    });
  const last = commands.at(-1);
  return [...(last?.line.matchAll(/\s--([\w-]+)(?:=(\S*)|\s+([^\s-]\S*))?/g) ?? [])].map(
    ([, key, attached, next]) => [
      key,
      { value: attached ?? next ?? "true", where: `${last!.path}: --${key}` },
    ],
  );
}

function entriesOf(machine: Machine): Map<string, Entry> {
  const entries = fileEntries(machine);
  for (const [key, { value, where }] of flagEntries(machine)) {
    const earlier = LISTS.includes(key) ? entries.get(key)?.value : undefined;
    entries.set(key, { value: earlier ? `${earlier},${value}` : value, where });
  }
  return entries;
}

function address({ value, where }: Entry): number {
  if (/[,:]/.test(value)) throw new NotModelledError(`${where} with IPv6 or several addresses`);
  const addr = parseIp4(value);
  if (addr === null) throw new UsageError(`${where}: expected an IP address, found \`${value}\``);
  return addr;
}

const addresses = ({ value, where }: Entry): number[] =>
  value.split(",").map((item) => address({ value: item, where }));

/** Returns undefined for a host name or an IPv6 address. */
function serverUrl({ value, where }: Entry): K3sConfig["server"] {
  const [, host, port = "443"] = /^https:\/\/([^/]+?)(?::(\d+))?(?:\/.*)?$/.exec(value) ?? [];
  if (host === undefined || Number(port) > 0xffff)
    throw new UsageError(`${where}: expected a URL such as https://10.0.0.1:6443`);
  const address = parseIp4(host);
  return address === null ? undefined : { address, port: Number(port) };
}

function backend({ value, where }: Entry): K3sConfig["backend"] {
  if (value === "vxlan") return value;
  if (value === "wireguard-native") return "wireguard";
  if (value === "host-gw" || value === "none") throw new NotModelledError(`${where}: ${value}`);
  throw new UsageError(`${where}: expected \`vxlan\` or \`wireguard-native\`, found \`${value}\``);
}

function flag({ value, where }: Entry): boolean {
  if (value !== "true" && value !== "false")
    throw new UsageError(`${where}: expected \`true\` or \`false\`, found \`${value}\``);
  return value === "true";
}

/** Returns a node's options, and notes those that are not modelled. Throws UsageError and NotModelledError. */
export function readK3sConfig(machine: Machine, settings: ClusterSettings, isServer: boolean): K3sConfig {
  const { kernel, name } = machine;
  const entries = entriesOf(machine);
  const asInTheLab = new Map([
    ["node-name", name],
    ["disable", "servicelb"],
    ["cluster-cidr", cidrText(settings.pods)],
    ["service-cidr", cidrText(settings.services)],
  ]);
  for (const [key, { value, where }] of entries) {
    if (!isServer && SERVER_KEYS.some((pattern) => fnmatch(pattern, key)))
      throw new UsageError(`${where}: an agent does not start with this option; set it only on servers`);
    const shortfall = asInTheLab.get(key) === value ? null : K3S_SUPPORT.shortfall(key);
    if (shortfall !== null)
      kernel.noteNotModelled(`the k3s option ${key}`, shortfall.instead, shortfall.effect);
  }
  const read = <T>(key: string, convert: (entry: Entry) => T): T | undefined => {
    const entry = entries.get(key);
    return entry?.value ? convert(entry) : undefined;
  };
  const external = read("node-external-ip", addresses);
  // A server needs the URL only to join.
  const server = isServer ? undefined : read("server", serverUrl);
  if (!isServer && server === undefined && entries.get("server")?.value)
    kernel.noteNotModelled(
      "a host name in the k3s option server",
      "agents call the address that each server advertises",
      "none",
    );
  return {
    nodeIp: read("node-ip", address),
    // Of several external addresses, flannel announces the last, and a server advertises the first.
    externalIp: external?.at(-1),
    interface: read("flannel-iface", ({ value }) => value),
    advertiseAddress: read("advertise-address", address) ?? external?.[0],
    backend: read("flannel-backend", backend),
    flannelExternalIp: read("flannel-external-ip", flag),
    startsEtcd: read("cluster-init", flag),
    disablesServiceLb: read("disable", ({ value }) => value.split(",").includes("servicelb")),
    server,
  };
}
