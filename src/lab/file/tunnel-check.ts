/** Validates the front matter key `tunnels`. */

import { IFNAMSIZ } from "../../engine/ctl/link.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { parseDuration } from "../../engine/sim/time-units.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { cidrRange, lastOf } from "../../engine/wire/cidr.ts";
import {
  formatIpPort,
  type IpAddr,
  type IpPrefix,
  ipFamily,
  ipInPrefix,
  ipIsMulticast,
  ipNeedsZone,
  ipNetwork,
  isIp6,
  parseIp6,
  parseIpPrefix,
} from "../../engine/wire/ip-address.ts";
import { IPV6_MIN_MTU } from "../../engine/wire/ipv6.ts";
import { NAT_T_PORT } from "../../engine/xfrm/udp-encap.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { MachineSpec, SegmentSpec } from "../lab.ts";
import { MAX_TUNNEL_LINKS } from "../limits.ts";
import { NAME, NAME_RULE } from "../live/lab-command.ts";
import type { YamlPlace } from "../orchestrator.ts";
import { ORCHESTRATORS } from "../registry.ts";
import { DEFAULT_TUNNEL_MTU, type TunnelPeer, type TunnelSpec, tunnelLinks } from "../tunnel-spec.ts";
import type { FrontMatter } from "./front-matter.ts";
import { subnetText } from "./ipv6-check.ts";
import { parseRoutes, RouteCheck } from "./tunnel-routes.ts";

type TunnelKeys = NonNullable<FrontMatter["tunnels"]>[string];
type Subnet = Pick<TunnelSpec, "network" | "prefixLen">;

const DEFAULT_KEEPALIVE_SEC = 25;

const contains = ({ network, prefixLen }: Subnet, addr: IpAddr): boolean =>
  ipFamily(addr) === ipFamily(network) && ipInPrefix(addr, network, prefixLen);

/** Converts the tunnels to their specifications. Throws ScenarioError for the first error. */
export function tunnelSpecs(
  tunnels: FrontMatter["tunnels"] = {},
  segments: readonly SegmentSpec[],
  machines: readonly MachineSpec[],
  root: YamlPlace,
): TunnelSpec[] {
  const subnets = new Map<string, (Subnet & { readonly name: string })[]>(
    machines.map(({ name, nics }) => [
      name,
      segments
        .filter((segment) => nics.some((nic) => nic.segment === segment.name))
        .flatMap((segment) =>
          segment.subnet6 === undefined ? [segment] : [segment, { ...segment.subnet6, name: segment.name }],
        ),
    ]),
  );
  let links = 0;
  const specs = Object.entries(tunnels).map(([name, keys]) => {
    const tunnel = tunnelSpec(name, keys, machines, root);
    for (const { machine } of tunnel.peers) {
      const other = subnets.get(machine)!.find((subnet) => overlap(subnet, tunnel));
      if (other !== undefined)
        throw root
          .at("tunnels", name, "peers", machine)
          .error(
            `${subnetText(tunnel)} overlaps \`${other.name}\` (${subnetText(other)}): use a separate subnet for the tunnel`,
          );
      subnets.get(machine)!.push(tunnel);
    }
    links += tunnelLinks(tunnel).length;
    if (links > MAX_TUNNEL_LINKS)
      throw root
        .at("tunnels", name, "endpoints")
        .keyError(
          `tunnels cannot connect more than ${MAX_TUNNEL_LINKS} pairs of peers: list fewer endpoints`,
        );
    return tunnel;
  });
  new RouteCheck(specs, segments, machines).run(root);
  return specs;
}

const overlap = (a: Subnet, b: Subnet): boolean => contains(a, b.network) || contains(b, a.network);

function tunnelSpec(
  name: string,
  keys: TunnelKeys,
  specs: readonly MachineSpec[],
  root: YamlPlace,
): TunnelSpec {
  const place = root.at("tunnels", name);
  const problem = deviceNameProblem(name);
  if (problem !== null) throw place.keyError(`invalid tunnel name \`${name}\`: ${problem}`);
  const machines = specs.map((one) => one.name);
  const members = Object.keys(keys.peers);
  const unknown = members.find((machine) => !machines.includes(machine));
  if (unknown !== undefined)
    throw place
      .at("peers", unknown)
      .keyError(`unknown machine \`${unknown}\`${suggestion(unknown, machines)}`);
  if (members.length < 2) throw place.at("peers").keyError("a tunnel needs at least two peers");
  const { subnet, addresses } = addressesOf(keys.peers, place.at("peers"));
  if (isIp6(subnet.network) && keys.mtu !== undefined && keys.mtu < IPV6_MIN_MTU)
    throw place.at("mtu").error(`IPv6 needs an MTU of at least ${IPV6_MIN_MTU}`);
  const endpoints = endpointsOf(keys, subnet, place.at("endpoints"));
  const routes = parseRoutes(keys.routes ?? {}, members, subnet.network, place.at("routes"));
  const stray = (["port", "one-way"] as const).find((key) => keys.type === "ipsec" && key in keys);
  if (stray !== undefined) throw place.at(stray).keyError(`\`${stray}\` needs \`type: wireguard\``);
  const localOf = (machine: string, port: number): TunnelPeer["local"] =>
    new Map(
      specs[machines.indexOf(machine)].nics.flatMap(({ segment, address, address6 }) => {
        const addr = address || address6;
        return addr ? [[segment, { addr, port: endpoints.get(machine)?.port ?? port }]] : [];
      }),
    );
  const tunnel: TunnelSpec = {
    name,
    type: keys.type,
    ...(keys.select === "policy" && { isByPolicy: true }),
    ...subnet,
    peers: members.map((machine, i) => ({
      machine,
      address: addresses[i],
      endpoint: endpoints.get(machine),
      ...(keys.port !== undefined && { local: localOf(machine, keys.port)! }),
      routes: routes.get(machine) ?? [],
    })),
    mtu: keys.mtu ?? DEFAULT_TUNNEL_MTU,
    keepaliveSec: keepaliveOf(keys.keepalive, place.at("keepalive")),
    port: keys.port,
    isOneWay: keys["one-way"],
  };
  if (tunnel.type === "ipsec") checkIpsec(tunnel, root);
  if (tunnel.isByPolicy) checkPolicies(tunnel, root);
  return tunnel;
}

function checkPolicies({ name, type, peers }: TunnelSpec, root: YamlPlace): void {
  const { error } = root.at("tunnels", name, "select");
  if (type !== "ipsec") throw error("WireGuard has no policies: remove `select`, or use `type: ipsec`");
  if (peers.filter(({ routes }) => routes.length > 0).length < 2)
    throw error("`select: policy` joins pairs of subnets: list those of at least two peers in `routes`");
}

function checkIpsec({ name, peers }: TunnelSpec, root: YamlPlace): void {
  if (peers.some(({ address, endpoint }) => isIp6(address) || isIp6(endpoint?.addr ?? 0)))
    throw root
      .at("tunnels", name, "type")
      .error("an IPsec tunnel with IPv6 is not modelled: use IPv4 addresses, or `type: wireguard`");
  const plain = peers.find(({ endpoint }) => endpoint?.port === 0);
  const other = peers.find(({ endpoint }) => endpoint?.port !== 0);
  if (plain !== undefined && other !== undefined)
    throw root
      .at("tunnels", name, "endpoints", plain.machine)
      .error(
        `an endpoint without a port means plain ESP, so \`${other.machine}\` needs such an endpoint too. For ESP in UDP, write "${formatIpPort(plain.endpoint!.addr, NAT_T_PORT)}"`,
      );
}

/** Returns why the front matter cannot give a device this name, or null. `example` is a name that it can. */
export function deviceNameProblem(name: string, example = "wg0"): string | null {
  if (!NAME.test(name)) return NAME_RULE;
  if (name.length >= IFNAMSIZ) return `a device name has at most ${IFNAMSIZ - 1} characters`;
  const isReserved =
    ["all", "default"].includes(name) ||
    ORCHESTRATORS.some(({ conventions }) => conventions.bridges.test(name));
  return isReserved ? `the name is reserved; use another, such as \`${example}\`` : null;
}

function isPeerAddress({ family, addr, prefixLen }: IpPrefix): boolean {
  if (family === 4) return prefixLen > 0 && prefixLen < 32;
  return prefixLen < 128 && ipNetwork(addr, prefixLen) !== 0 && !ipIsMulticast(addr);
}

/** Parses the addresses of the peers, in their order. The first one determines the subnet. */
function addressesOf(peers: TunnelKeys["peers"], place: YamlPlace): { subnet: Subnet; addresses: number[] } {
  let subnet: Subnet | undefined;
  const owners = new Map<number, string>();
  for (const [machine, text] of Object.entries(peers)) {
    const { error } = place.at(machine);
    const cidr = text.includes("/") ? parseIpPrefix(text) : null;
    if (cidr === null || !isPeerAddress(cidr))
      throw error(`invalid address \`${text}\`: expected one with the tunnel's prefix, such as 10.99.0.1/24`);
    const { addr, prefixLen } = cidr;
    const network = ipNetwork(addr, prefixLen);
    subnet ??= { network, prefixLen };
    if (network !== subnet.network || prefixLen !== subnet.prefixLen)
      throw error(`${text} is not in ${subnetText(subnet)}: give all peers the same subnet`);
    if (
      cidr.family === 4 &&
      prefixLen < 31 &&
      (addr === network || addr === lastOf(cidrRange(addr, prefixLen)))
    )
      throw error(`${text} is not a host address of ${subnetText(subnet)}`);
    if (owners.has(addr))
      throw error(
        `${text} is already assigned to \`${owners.get(addr)}\`: use a unique address for each peer`,
      );
    owners.set(addr, machine);
  }
  return { subnet: subnet!, addresses: [...owners.keys()] };
}

function endpointsOf(
  { type, peers, endpoints }: TunnelKeys,
  subnet: Subnet,
  place: YamlPlace,
): Map<string, TunnelPeer["endpoint"]> {
  const parsed = new Map<string, TunnelPeer["endpoint"]>();
  const owners = new Map<string, string>();
  for (const [machine, text] of Object.entries(endpoints)) {
    const { error } = place.at(machine);
    if (!Object.hasOwn(peers, machine))
      throw place
        .at(machine)
        .keyError(`\`${machine}\` is not in \`peers\`${suggestion(machine, Object.keys(peers))}`);
    if (text === "none") continue;
    const [, host = type === "ipsec" ? text : "", digits = "0"] = /^(.*):([1-9]\d*)$/.exec(text) ?? [];
    const addr = /^\[.*\]$/.test(host) ? parseIp6(host.slice(1, -1)) : parseIp4(host);
    if (addr === null || addr === 0 || ipNeedsZone(addr) || Number(digits) > 65535)
      throw error(
        `invalid endpoint \`${text}\`: expected an address and a port, such as "${host.includes(":") ? "[2001:db8::9]" : "203.0.113.9"}:${type === "ipsec" ? NAT_T_PORT : 51820}"`,
      );
    if (contains(subnet, addr))
      throw error(`${host} is inside the tunnel: use the address at which the others reach \`${machine}\``);
    const canonical = formatIpPort(addr, digits);
    if (owners.has(canonical))
      throw error(`${text} is already the endpoint of \`${owners.get(canonical)}\`: use another port`);
    owners.set(canonical, machine);
    parsed.set(machine, { addr, port: Number(digits) });
  }
  if (parsed.size === 0)
    throw place.keyError("a tunnel needs at least one endpoint: a peer that the others can call");
  return parsed;
}

function keepaliveOf(text: string | undefined, place: YamlPlace): number {
  if (text === undefined) return DEFAULT_KEEPALIVE_SEC;
  if (text === "off") return 0;
  const seconds = /^\d+$/.test(text) ? Number(text) : (parseDuration(text) ?? Number.NaN) / SEC;
  if (Number.isInteger(seconds) && seconds <= 65535) return seconds;
  throw place.error(
    `invalid keepalive \`${text}\`: expected whole seconds up to 65535, such as \`25s\`, or \`off\``,
  );
}
