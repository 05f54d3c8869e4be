/** The addresses and routes of a dumped machine, as far as they decide its place in a lab. Addresses are int32 values. */

import { type Cidr, parseCidr, parseIp4 } from "../../../engine/wire/address.ts";
import { formatIpPrefix, ipInPrefix, ipNetwork, parseIp } from "../../../engine/wire/ip-address.ts";
import { UsageError } from "../../../util/errors.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { NodeDump } from "../../import/dump.ts";
import { type DumpedNic, nicsOf } from "../../import/import-machine.ts";
import { ip4Addresses, ip6Addresses, linksOf } from "../../import/link-json.ts";
import { nameNamespaces } from "../../import/names.ts";
import { hopsOf } from "../../import/node-links.ts";
import { NAMERS } from "../machine-import.ts";

export interface Namespace {
  readonly name: string;
  readonly path: string;
  readonly addresses: readonly Cidr[];
}

interface Route extends Cidr {
  readonly gateway: number | null;
}

export class DumpedHost {
  readonly dump: NodeDump;
  /** The name of the dump in the lab file. */
  readonly path: string;
  readonly nics: readonly DumpedNic[];
  /** The longest prefix is first. */
  readonly routes: readonly Route[];
  readonly forwards: boolean;
  private readonly namespaces: readonly Namespace[];

  /** Throws ScenarioError for an invalid section. */
  constructor(dump: NodeDump, path: string) {
    this.dump = dump;
    this.path = path;
    this.nics = nicsOf(dump);
    const names = nameNamespaces(dump, NAMERS);
    this.namespaces = dump.namespaces.map((netns, i) => ({
      name: names[i].name,
      path: netns.path,
      addresses: linksOf(netns)
        .flatMap((link) => [...ip4Addresses(link), ...ip6Addresses(link)])
        .map(({ local, prefixlen }) => ({ addr: parseIp(local) ?? 0, prefixLen: prefixlen })),
    }));
    this.routes = hopsOf(dump)
      .flatMap(({ dst, isDefault, gateway = "" }) => {
        const next = parseIp4(gateway);
        const prefix = parseCidr(isDefault ? "0.0.0.0/0" : dst);
        return prefix === null || (isDefault && next === null) ? [] : { ...prefix, gateway: next };
      })
      .sort((a, b) => b.prefixLen - a.prefixLen);
    this.forwards = /^net\.ipv4\.ip_forward = 1/m.test(dump.namespaces[0].sections.get("sysctl")?.text ?? "");
  }

  namespaceOf(address: number): Namespace | undefined {
    return this.namespaces.find(({ addresses }) => addresses.some(({ addr }) => addr === address));
  }

  /** Reports whether an address is in a subnet of any interface, such as a bridge or an overlay. */
  isOnLink(address: number): boolean {
    return this.namespaces.some(({ addresses }) =>
      addresses.some(({ addr, prefixLen }) => ipInPrefix(address, addr, prefixLen)),
    );
  }

  /** Reports whether it has no IPv4 subnet, or its default route leaves by a NIC without one, as with PPP. */
  hasLoneUplink(): boolean {
    const lone = this.nics.filter(({ addresses }) => addresses.every(({ prefixLen }) => prefixLen === 32));
    const uplinks = hopsOf(this.dump).flatMap(({ isDefault, dev }) => (isDefault ? dev : []));
    return (
      lone.length === this.nics.length ||
      lone.some(({ name, addresses }) => addresses.length > 0 && uplinks.includes(name))
    );
  }

  /** Reports whether the text of its firewall rules matches a pattern. */
  hasRule(pattern: RegExp): boolean {
    const [{ sections }] = this.dump.namespaces;
    return ["iptables", "iptables-other", "nft-ruleset"].some((name) =>
      pattern.test(sections.get(name)?.text ?? ""),
    );
  }

  /** Returns null if the address is on a link or has no route. Policy rules are not applied. */
  gatewayTo(address: number): number | null {
    return this.routes.find(({ addr, prefixLen }) => ipInPrefix(address, addr, prefixLen))?.gateway ?? null;
  }
}

const subnetsOf = ({ addresses }: DumpedNic): string[] =>
  addresses.map(({ addr, prefixLen }) => formatIpPrefix(ipNetwork(addr, prefixLen), prefixLen, 4));

export const subnets6Of = ({ addresses6 }: DumpedNic): string[] =>
  addresses6.map(({ addr, prefixLen }) => formatIpPrefix(ipNetwork(addr, prefixLen), prefixLen, 6));

/**
 * Returns the IPv6 subnets that several nodes share without a common IPv4 subnet, and the IPv4 subnets on each.
 * A segment has one IPv4 subnet, so one that leads to further NICs is first. Throws UsageError if there are several.
 */
export function ipv6Links(hosts: readonly DumpedHost[]): { subnet6: string; subnets: string[] }[] {
  const members = hosts.flatMap(({ dump, nics }) =>
    nics.flatMap((nic) => subnets6Of(nic).map((subnet6) => ({ dump, subnet6, subnets: subnetsOf(nic) }))),
  );
  return groupBy(members, ({ subnet6 }) => subnet6).flatMap((group) => {
    const [{ dump, subnets, subnet6 }] = group;
    const isShared = !subnet6.endsWith("/128") && group.some((other) => other.dump !== dump);
    const isJoined = subnets.some((text) => group.every((other) => other.subnets.includes(text)));
    if (!isShared || isJoined) return [];
    const own = [...new Set(group.flatMap((other) => other.subnets))];
    const others = hosts.flatMap(({ nics }) => nics).filter((nic) => !subnets6Of(nic).includes(subnet6));
    const needed = own.filter((text) => others.flatMap(subnetsOf).includes(text));
    if (needed.length > 1)
      throw new UsageError(
        `${subnet6} joins the subnets ${needed.join(" and ")}, which both have further nodes; one link with several such subnets is not modelled, so give fewer dumps`,
        2,
      );
    return { subnet6, subnets: [...needed, ...own] };
  });
}
