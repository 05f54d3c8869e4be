/** Validates the IPv6 keys of segments and machines. */

import {
  formatIp,
  type IpAddr,
  ip6IsLinkLocal,
  ipAdd,
  ipInPrefix,
  ipIsMulticast,
  ipNetwork,
  isIp6,
  parseIp6,
  parseIpPrefix,
} from "../../engine/wire/ip-address.ts";
import { IPV6_MIN_MTU } from "../../engine/wire/ipv6.ts";
import { importsIpv6 } from "../import/families.ts";
import type { MachineSpec, SegmentSpec, Subnet } from "../lab.ts";
import type { YamlPlace } from "../orchestrator.ts";
import type { TunnelSpec } from "../tunnel-spec.ts";
import type { FrontMatter } from "./front-matter.ts";

export const subnetText = ({ network, prefixLen }: Pick<Subnet, "network" | "prefixLen">): string =>
  `${formatIp(network)}/${prefixLen}`;

export function subnet6Of(
  { subnet6, gateway6, ra, mtu = 1500 }: FrontMatter["segments"][string],
  place: YamlPlace,
): Pick<SegmentSpec, "subnet6" | "ra"> {
  const error = (key: string, message: string): Error => place.at(key).error(message);
  if (subnet6 === undefined) {
    if (gateway6 !== undefined) throw error("gateway6", "`gateway6` needs `subnet6`");
    if (ra === true) throw error("ra", "`ra` needs `subnet6`");
    return {};
  }
  const prefix = parseIpPrefix(subnet6);
  if (prefix === null || !isIp6(prefix.addr) || ipIsMulticast(prefix.addr) || prefix.prefixLen === 128)
    throw error("subnet6", `invalid subnet6 \`${subnet6}\`: expected an IPv6 subnet such as 2001:db8:1::/64`);
  const network = ipNetwork(prefix.addr, prefix.prefixLen);
  const subnet = { network, prefixLen: prefix.prefixLen, gateway: ipAdd(network, 1) };
  if (network !== prefix.addr)
    throw error("subnet6", `subnet6 \`${subnet6}\` has host bits set: use ${subnetText(subnet)}`);
  if (mtu < IPV6_MIN_MTU) throw error("mtu", `IPv6 needs an MTU of at least ${IPV6_MIN_MTU}`);
  if (gateway6 !== undefined) subnet.gateway = nextHop(gateway6, [subnet], place.at("gateway6"));
  return { subnet6: subnet, ra: ra === true };
}

function parseAddress(value: unknown, place: YamlPlace): IpAddr {
  const addr = parseIp6(String(value));
  if (addr !== null) return addr;
  throw place.error(`invalid address \`${String(value)}\`: expected an IPv6 address such as 2001:db8:1::10`);
}

export function address6In(value: unknown, { name, subnet6 }: SegmentSpec, place: YamlPlace): IpAddr {
  const addr = parseAddress(value, place);
  if (subnet6 === undefined) throw place.error(`segment \`${name}\` has no IPv6 subnet: add \`subnet6\``);
  if (ipInPrefix(addr, subnet6.network, subnet6.prefixLen)) return addr;
  throw place.error(`${String(value)} is outside segment \`${name}\` (${subnetText(subnet6)})`);
}

function nextHop(value: unknown, subnets: readonly Subnet[], place: YamlPlace): IpAddr {
  const addr = parseAddress(value, place);
  if (ip6IsLinkLocal(addr) || subnets.some(({ network, prefixLen }) => ipInPrefix(addr, network, prefixLen)))
    return addr;
  throw place.error(`gateway6 ${String(value)} is outside ${subnets.map(subnetText).join(", ")}`);
}

/** `subnets` are those in which the machine has an IPv6 address. */
export function gateway6Of(
  value: unknown,
  subnets: readonly Subnet[],
  place: YamlPlace,
): Pick<MachineSpec, "gateway6"> {
  if (value === undefined) return {};
  if (value === false || value === null || value === "none") return { gateway6: null };
  if (subnets.length === 0) throw place.error("`gateway6` needs a NIC with an IPv6 address");
  return { gateway6: nextHop(value, subnets, place) };
}

/** Decides whether the lab has IPv6. */
export function ipv6Switch(
  { ipv6 }: FrontMatter,
  segments: readonly SegmentSpec[],
  machines: readonly MachineSpec[],
  tunnels: readonly TunnelSpec[],
  root: YamlPlace,
): { ipv6?: true } {
  for (const { name, subnet6, ra } of segments)
    if (
      ra &&
      !machines.some(({ nics }) =>
        nics.some((nic) => nic.segment === name && nic.address6 === subnet6!.gateway),
      )
    )
      throw root
        .at("segments", name, "ra")
        .error(`no machine can advertise: give the router the address ${formatIp(subnet6!.gateway)}`);
  const isUsed =
    segments.some(({ subnet6 }) => subnet6 !== undefined) ||
    tunnels.some(({ peers }) =>
      peers.some(({ address, endpoint }) => isIp6(address) || isIp6(endpoint?.addr ?? 0)),
    ) ||
    machines.some(({ nameservers }) => nameservers.some(isIp6));
  if (isUsed && ipv6 === false)
    throw root.at("ipv6").error("the lab has IPv6 addresses: remove them, or `ipv6: false`");
  const isDumped = machines.some(({ imported }) => imported !== undefined && importsIpv6(imported.dump));
  return isUsed || (ipv6 ?? isDumped) ? { ipv6: true } : {};
}
