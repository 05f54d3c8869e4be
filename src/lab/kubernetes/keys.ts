/** The key `kubernetes` of a lab file, at its top and in its machines. */

import * as z from "zod";
import { type Cidr, parseCidr, parseIp4, prefixToMask } from "../../engine/wire/address.ts";
import {
  type ClusterSettings,
  cidrHas,
  cidrText,
  DEFAULT_RANGES,
  PROXY_MODES,
} from "../../kube/api/settings.ts";
import { NODE_PREFIX_LEN } from "../../kube/node/flannel.ts";
import { WIREGUARD_DEVICE, WIREGUARD_OVERHEAD, WIREGUARD_PORT } from "../../kube/node/flannel-wireguard.ts";
import type { NodeOptions } from "../../kube/node/node.ts";
import { NO_SERVER } from "../../userland/kubectl/kubectl.ts";
import { suggestion } from "../../util/suggestion.ts";
import { type MachineSpec, nicName } from "../lab.ts";
import type { FrontMatter, LabFileSyntax, YamlPlace } from "../orchestrator.ts";
import { MACHINE_KEY, runsKubernetes } from "./conventions.ts";

const PUBLIC_IP = "public-ip";
const CONTROL_PLANE = "control-plane";
/** The least MTU of IPv4, and the bytes that each backend adds. */
const MIN_MTU = { vxlan: 68 + 50, wireguard: 68 + WIREGUARD_OVERHEAD };

const schema = z.strictObject({
  proxy: z.enum(PROXY_MODES).optional(),
  pods: z.string().optional(),
  services: z.string().optional(),
  ingress: z.enum(["traefik"]).optional(),
  "network-policy": z.boolean().optional(),
  [CONTROL_PLANE]: z.unknown().optional(),
  flannel: z.string().optional(),
});

/** The default of each range, and the longest prefix that it can have. */
const RANGES = {
  pods: [DEFAULT_RANGES.pods, NODE_PREFIX_LEN],
  services: [DEFAULT_RANGES.services, 27],
} as const;

const publicIpOf = (value: unknown): number | null => parseIp4(String(Object(value)[PUBLIC_IP]));

function interfaceOf(value: unknown): string | undefined {
  const name: unknown = Object(value).interface;
  return typeof name === "string" ? name : undefined;
}

/** The lab's names for the options of a k3s node. */
const K3S_OPTIONS = { "node-external-ip": PUBLIC_IP, "flannel-iface": "interface", "node-ip": "interface" };

function nodeKeyHint(value: unknown): string {
  const found = Object.entries(K3S_OPTIONS).find(([option]) => Object.hasOwn(Object(value), option));
  return found === undefined
    ? "the mapping can also have `interface: NAME`"
    : `use \`${found[1]}\` in place of \`${found[0]}\``;
}

export const SYNTAX: LabFileSyntax = {
  machineKey: MACHINE_KEY,
  machineKeyProblem: (value) =>
    typeof value === "boolean" ||
    (value !== null &&
      typeof value === "object" &&
      Object.keys(value).length ===
        Number(publicIpOf(value) !== null) + Number(interfaceOf(value) !== undefined))
      ? null
      : `expected true, false or { ${PUBLIC_IP}: ADDRESS }, found \`${JSON.stringify(value)}\`; ${nodeKeyHint(value)}`,
  labKeys: { [MACHINE_KEY]: schema.optional() },
  knownKeys: { [MACHINE_KEY]: Object.keys(schema.shape) },
  hint(output, { name, imported }) {
    if (!output.includes(NO_SERVER)) return null;
    return imported === undefined
      ? `${name} is not a node: run kubectl on a machine that has \`kubernetes: true\` in the front matter`
      : `${name} is imported from a dump and has no API server: inspect it with \`ip\`, \`iptables\` and \`nft\``;
  },
};

export interface ClusterSpec {
  readonly settings: ClusterSettings;
  /** By machine name, in the order of the lab file. */
  readonly nodes: ReadonlyMap<string, NodeOptions>;
}

/** Returns the names in the key `control-plane`. Throws ScenarioError. */
function readMembers(given: unknown, nodes: readonly MachineSpec[], root: YamlPlace): string[] | undefined {
  if (given === undefined) return undefined;
  const fail = (problem: string) =>
    root.at(MACHINE_KEY, CONTROL_PLANE).error(`\`${CONTROL_PLANE}\`: ${problem}`);
  const items: unknown[] = [given].flat();
  if (items.length === 0 || items.some((item) => typeof item !== "string" && typeof item !== "number"))
    throw fail("expected the name of a node, or a list such as [n1, n2, n3]");
  const names = items.map(String);
  const known = nodes.map(({ name }) => name);
  for (const [i, name] of names.entries()) {
    if (!known.includes(name))
      throw fail(`\`${name}\` is not a machine with \`kubernetes: true\`${suggestion(name, known)}`);
    if (names.indexOf(name) < i) throw fail(`\`${name}\` is listed twice: remove one`);
  }
  return names;
}

const BACKEND_HINTS = new Map([
  ["wireguard-native", "; write `wireguard` for this backend of k3s"],
  ["host-gw", "; that backend is not modelled, and needs all nodes on one segment"],
]);

/** Throws ScenarioError. */
function readBackend(given: string | undefined, root: YamlPlace): ClusterSettings["flannel"] {
  if (given === undefined || given === "vxlan" || given === "wireguard") return given;
  throw root
    .at(MACHINE_KEY, "flannel")
    .error(
      `\`flannel\`: expected \`vxlan\` or \`wireguard\`, found \`${given}\`${BACKEND_HINTS.get(given) ?? ""}`,
    );
}

/** Returns why flannel cannot start on a node, or null. */
function interfaceProblem(
  data: FrontMatter,
  { name, nics }: MachineSpec,
  backend: keyof typeof MIN_MTU,
): string | null {
  const least = MIN_MTU[backend];
  if (nics.some(({ segment }) => (data.segments[segment].mtu ?? least) < least))
    return `the segments of a node need an MTU of at least ${least}`;
  const tunnels = Object.entries(data.tunnels ?? {}).filter(([, { peers }]) => Object.hasOwn(peers, name));
  for (const [device, { endpoints }] of backend === "wireguard" ? tunnels : []) {
    if (device === WIREGUARD_DEVICE) return `flannel needs the name \`${device}\`: rename the tunnel`;
    if (String(endpoints[name]).endsWith(`:${WIREGUARD_PORT}`))
      return `flannel needs UDP port ${WIREGUARD_PORT}: give the tunnel \`${device}\` another port`;
  }
  const chosen = interfaceOf(data.machines[name][MACHINE_KEY]);
  if (chosen === undefined) return null;
  const devices = [
    ...nics.flatMap((nic, i) => (nic.address === 0 ? [] : nicName(nic, i))),
    ...tunnels.flatMap(([device, { peers, select }]) =>
      select === "policy" || String(peers[name]).includes(":") ? [] : device,
    ),
  ];
  if (!devices.includes(chosen))
    return `\`interface\`: ${name} has no NIC or tunnel \`${chosen}\` with an IPv4 address${suggestion(chosen, devices)}`;
  return (data.tunnels?.[chosen]?.mtu ?? least) < least
    ? `the tunnel \`${chosen}\` needs an MTU of at least ${least}`
    : null;
}

/** Returns the cluster of a lab file, or null if it has no nodes. Throws ScenarioError. */
export function readCluster(
  data: FrontMatter,
  machines: readonly MachineSpec[],
  root: YamlPlace,
): ClusterSpec | null {
  const given = (data[MACHINE_KEY] ?? {}) as z.infer<typeof schema>;
  const nodes = machines.filter(runsKubernetes);
  const flannel = readBackend(given.flannel, root);
  const rangeOf = (key: keyof typeof RANGES): Cidr => {
    const [fallback, longest] = RANGES[key];
    const range = parseCidr(given[key] ?? fallback);
    if (
      range !== null &&
      range.prefixLen >= 8 &&
      range.prefixLen <= longest &&
      (range.addr & ~prefixToMask(range.prefixLen)) === 0
    )
      return range;
    throw root
      .at(MACHINE_KEY, key)
      .error(
        `\`${key}\`: expected a subnet from /8 to /${longest}, such as ${fallback}, found \`${given[key]}\``,
      );
  };
  const [pods, services] = [rangeOf("pods"), rangeOf("services")];
  if (cidrHas(pods, services.addr) || cidrHas(services, pods.addr))
    throw root
      .at(MACHINE_KEY, "services")
      .keyError(
        `\`services\` (${cidrText(services)}) overlaps \`pods\` (${cidrText(pods)}): use separate ranges`,
      );
  const fail = ({ name }: MachineSpec, message: string) =>
    root.at("machines", name, MACHINE_KEY).keyError(message);
  const extra = nodes.at(2 ** (NODE_PREFIX_LEN - pods.prefixLen));
  if (extra !== undefined)
    throw fail(extra, `${cidrText(pods)} has no /24 left for this node: give \`pods\` a shorter prefix`);
  const isolated = nodes.find(({ nics }) => nics.length === 0);
  if (isolated !== undefined) throw fail(isolated, "a node needs an address on a segment");
  const ip6Only = nodes.find(({ nics }) => nics[0].address === 0);
  if (ip6Only !== undefined) throw fail(ip6Only, "a node needs an IPv4 address on its first NIC");
  for (const node of nodes) {
    const problem = interfaceProblem(data, node, flannel ?? "vxlan");
    if (problem !== null) throw fail(node, problem);
  }
  const controlPlane = readMembers(given[CONTROL_PLANE], nodes, root);
  if (nodes.length === 0) return null;
  const optionsOf = ({ name, sysctl }: MachineSpec): NodeOptions => ({
    publicIp: publicIpOf(data.machines[name][MACHINE_KEY]) ?? undefined,
    interface: interfaceOf(data.machines[name][MACHINE_KEY]),
    ownSysctls: sysctl.map(([key]) => key),
  });
  return {
    settings: {
      proxy: given.proxy ?? "iptables",
      pods,
      services,
      ingress: given.ingress,
      networkPolicy: given["network-policy"],
      controlPlane,
      flannel,
    },
    nodes: new Map(nodes.map((node) => [node.name, optionsOf(node)])),
  };
}
