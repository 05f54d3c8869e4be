/** The key `kubernetes` of a lab file, at its top and in its machines. */

import * as z from "zod";
import { type Cidr, parseCidr, parseIp4, prefixToMask } from "../../engine/wire/address.ts";
import { type ClusterSettings, cidrHas, cidrText, DEFAULT_RANGES } from "../../kube/api/settings.ts";
import { NODE_PREFIX_LEN } from "../../kube/node/flannel.ts";
import type { NodeOptions } from "../../kube/node/node.ts";
import { NO_SERVER } from "../../userland/kubectl/kubectl.ts";
import type { MachineSpec } from "../lab.ts";
import type { FrontMatter, FrontMatterLocations, LabFileSyntax } from "../orchestrator.ts";
import { MACHINE_KEY, runsKubernetes } from "./conventions.ts";

const PUBLIC_IP = "public-ip";
/** The least MTU of IPv4, and the 50 bytes of VXLAN. */
const MIN_MTU = 118;

const schema = z.strictObject({
  proxy: z.enum(["iptables", "nftables"]).optional(),
  pods: z.string().optional(),
  services: z.string().optional(),
  ingress: z.enum(["traefik"]).optional(),
  "network-policy": z.boolean().optional(),
});

/** The default of each range, and the longest prefix that it can have. */
const RANGES = {
  pods: [DEFAULT_RANGES.pods, NODE_PREFIX_LEN],
  services: [DEFAULT_RANGES.services, 27],
} as const;

const publicIpOf = (value: unknown): number | null => parseIp4(String(Object(value)[PUBLIC_IP]));

export const SYNTAX: LabFileSyntax = {
  machineKey: MACHINE_KEY,
  machineKeyProblem: (value) =>
    typeof value === "boolean" ||
    (value !== null &&
      typeof value === "object" &&
      Object.keys(value).length === Number(publicIpOf(value) !== null))
      ? null
      : `expected true, false or { ${PUBLIC_IP}: ADDRESS }, found \`${JSON.stringify(value)}\``,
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

/** Returns the cluster of a lab file, or null if it has no nodes. Throws ScenarioError. */
export function readCluster(
  data: FrontMatter,
  machines: readonly MachineSpec[],
  locations: FrontMatterLocations,
): ClusterSpec | null {
  const given = (data[MACHINE_KEY] ?? {}) as z.infer<typeof schema>;
  const nodes = machines.filter(runsKubernetes);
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
    throw locations.errorAtValue(
      [MACHINE_KEY, key],
      `\`${key}\`: expected a subnet from /8 to /${longest}, such as ${fallback}, found \`${given[key]}\``,
    );
  };
  const [pods, services] = [rangeOf("pods"), rangeOf("services")];
  if (cidrHas(pods, services.addr) || cidrHas(services, pods.addr))
    throw locations.errorAtKey(
      [MACHINE_KEY, "services"],
      `\`services\` (${cidrText(services)}) overlaps \`pods\` (${cidrText(pods)}): use separate ranges`,
    );
  const fail = ({ name }: MachineSpec, message: string) =>
    locations.errorAtKey(["machines", name, MACHINE_KEY], message);
  const extra = nodes.at(2 ** (NODE_PREFIX_LEN - pods.prefixLen));
  if (extra !== undefined)
    throw fail(extra, `${cidrText(pods)} has no /24 left for this node: give \`pods\` a shorter prefix`);
  const isolated = nodes.find(({ nics }) => nics.length === 0);
  if (isolated !== undefined) throw fail(isolated, "a node needs an address on a segment");
  const ip6Only = nodes.find(({ nics }) => nics[0].address === 0);
  if (ip6Only !== undefined) throw fail(ip6Only, "a node needs an IPv4 address on its first NIC");
  const cramped = nodes.find(({ nics }) =>
    nics.some(({ segment }) => (data.segments[segment].mtu ?? MIN_MTU) < MIN_MTU),
  );
  if (cramped !== undefined) throw fail(cramped, `the segments of a node need an MTU of at least ${MIN_MTU}`);
  if (nodes.length === 0) return null;
  const optionsOf = ({ name, sysctl }: MachineSpec): NodeOptions => ({
    publicIp: publicIpOf(data.machines[name][MACHINE_KEY]) ?? undefined,
    ownSysctls: sysctl.map(([key]) => key),
  });
  return {
    settings: {
      proxy: given.proxy ?? "iptables",
      pods,
      services,
      ingress: given.ingress,
      networkPolicy: given["network-policy"],
    },
    nodes: new Map(nodes.map((node) => [node.name, optionsOf(node)])),
  };
}
