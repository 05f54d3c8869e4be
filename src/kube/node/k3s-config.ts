/** Reads the configuration files of k3s (pkg/configfilearg). The keys are its command-line options. */

import { parseDocument } from "yaml";
import { parseIp4 } from "../../engine/wire/address.ts";
import type { Machine } from "../../host/machine.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../util/setting-table.ts";
import { isMapping } from "../api/manifest.ts";
import { type ClusterSettings, cidrText } from "../api/settings.ts";

const MAIN_FILE = "/etc/rancher/k3s/config.yaml";
const DROP_IN = /^\/etc\/rancher\/k3s\/config\.yaml\.d\/[^/]+\.ya?ml$/;
const SERVER_KEYS = ["advertise-address", "flannel-backend", "flannel-external-ip"];

export const K3S_SUPPORT = new SettingTable([
  modelled("node-ip, node-external-ip, flannel-iface"),
  modelled(SERVER_KEYS.join(", "), "only servers read them"),
  noEffect(
    `token, token-file, agent-token, agent-token-file, tls-san, tls-san-security, write-kubeconfig*, data-dir, debug, v, log,
    alsologtostderr, cluster-init, etcd-snapshot-*, etcd-s3*, etcd-expose-metrics, secrets-encryption, selinux, snapshotter,
    private-registry, default-local-storage-path, protect-kernel-defaults`,
  ),
  notModelled("none", "server", "agents call the address that each server advertises"),
  notModelled("failover", "node-label, node-taint, kube-controller-manager-arg, kube-scheduler-arg"),
  notModelled("filters", "bind-address, disable"),
  notModelled("any", "*"),
]);

/** The options that the files set. Addresses are int32 values. */
export interface K3sConfig {
  readonly nodeIp?: number | undefined;
  readonly externalIp?: number | undefined;
  readonly interface?: string | undefined;
  readonly advertiseAddress?: number | undefined;
  readonly backend?: ClusterSettings["flannel"];
  readonly flannelExternalIp?: boolean | undefined;
}

interface Entry {
  readonly value: string;
  /** The file and the key, for errors. */
  readonly where: string;
}

/** The last file wins, unless its key ends in `+`. A list becomes its items, separated by commas. */
function entriesOf({ files }: Machine): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  for (const path of [MAIN_FILE, ...[...files.keys()].filter((name) => DROP_IN.test(name)).sort()]) {
    const document = parseDocument(files.get(path) ?? "", { logLevel: "error", uniqueKeys: false });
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

function address({ value, where }: Entry): number {
  if (/[,:]/.test(value)) throw new NotModelledError(`${where} with IPv6 or several addresses`);
  const addr = parseIp4(value);
  if (addr === null) throw new UsageError(`${where}: expected an IP address, found \`${value}\``);
  return addr;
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
    ["cluster-cidr", cidrText(settings.pods)],
    ["service-cidr", cidrText(settings.services)],
  ]);
  for (const [key, { value }] of entries) {
    const shortfall = asInTheLab.get(key) === value ? null : K3S_SUPPORT.shortfall(key);
    if (shortfall !== null)
      kernel.noteNotModelled(`the k3s option ${key}`, shortfall.instead, shortfall.effect);
    if (isServer || !SERVER_KEYS.includes(key)) continue;
    kernel.notes.add(`the k3s agent ${name} ignores ${key}: set it on the servers`);
    entries.delete(key);
  }
  const read = <T>(key: string, convert: (entry: Entry) => T): T | undefined => {
    const entry = entries.get(key);
    return entry?.value ? convert(entry) : undefined;
  };
  return {
    nodeIp: read("node-ip", address),
    externalIp: read("node-external-ip", address),
    interface: read("flannel-iface", ({ value }) => value),
    advertiseAddress: read("advertise-address", address),
    backend: read("flannel-backend", backend),
    flannelExternalIp: read("flannel-external-ip", flag),
  };
}
