/**
 * Lists a dump's interfaces by namespace. An uplink whose other end is not in the dump is treated as a NIC: the veth or
 * macvlan device of a node that is itself a container (LXC, docker:dind), or a device such as ppp0.
 */
import { formatMac } from "../../engine/wire/address.ts";
import type { NodeDump } from "./dump.ts";
import { importsIpv6 } from "./families.ts";
import {
  hasGlobalIp6,
  ip4Addresses,
  isBondSlave,
  isUp,
  kindOf,
  type LinkJson,
  linksOf,
} from "./link-json.ts";
import type { Problems } from "./problems.ts";
import { NetnsIds, pairVeths } from "./veth-pairs.ts";

/** The unmodelled devices that lead to a physical network, by kind or link type. */
const PHYSICAL = /^(?:ipoib|infiniband|ipvlan|macvlan|void|rawip)$/;

/** The names that runtimes give to the host's end of a guest's veth pair. */
const GUEST_PORT = /^(?:v(?:e|b-|net)|cali|lxc|tap|fw|eni|gke|azv)/;

export interface DumpedHop {
  /** As `ip route` prints it. */
  readonly dst: string;
  readonly isDefault: boolean;
  readonly dev: string;
  readonly gateway: string | undefined;
}

/** Returns the next hops of the host's IPv4 routes and IPv6 default routes. The importer of routes reports a malformed section. */
export function hopsOf(dump: NodeDump): DumpedHop[] {
  const [routes4, routes6] = ["route", "route6"].map((name) =>
    (dump.namespaces[0].sections.get(name)?.text ?? "").split(/"dst":\s*/).slice(1),
  );
  const routes = [...routes4, ...routes6.filter((route) => route.startsWith('"default"'))];
  return routes.flatMap((route) =>
    [...route.matchAll(/(?:"gateway":\s*"([0-9.]+)",\s*)?"dev":\s*"([^"]+)"/g)].map(([, gateway, dev]) => ({
      dst: route.split('"')[1],
      isDefault: route.startsWith('"default"'),
      dev,
      gateway,
    })),
  );
}

/** Returns a link, and the bridges, VLANs and macvlan devices over it. */
export function linksOver(link: LinkJson, links: readonly LinkJson[]): LinkJson[] {
  const found = new Set([link]);
  for (const { ifname, master } of found)
    for (const other of links)
      if (
        kindOf(other) === "bridge"
          ? other.ifname === master
          : other.link === ifname && /vlan$/.test(kindOf(other) ?? "")
      )
        found.add(other);
  return [...found];
}

/** Returns the interfaces of each namespace, starting with the host's. The tunnel `entrance` is an uplink too. */
export function linksOfNode(dump: NodeDump, problems: Problems, entrance?: string): LinkJson[][] {
  const [host, ...others] = dump.namespaces.map((netns) => linksOf(netns, problems));
  const ends = [host, ...others].flatMap((links, ns) =>
    links.filter((link) => kindOf(link) === "veth").map((link) => ({ ns, link })),
  );
  const unpaired = new Set(pairVeths(ends, new NetnsIds(others.length + 1)).unpaired.map(({ link }) => link));
  const hops = hopsOf(dump);
  const hasDefault = ({ ifname }: LinkJson): boolean =>
    hops.some(({ dev, isDefault }) => isDefault && dev === ifname);
  const hasAddress = (link: LinkJson): boolean =>
    ip4Addresses(link).length > 0 || (importsIpv6(dump) && hasGlobalIp6(link));
  const served = new Set(host.flatMap((link) => (kindOf(link) === "nic" ? linksOver(link, host) : [])));
  const outer = host.filter((link) => unpaired.has(link) && linksOver(link, host).some(hasDefault));
  const leadsOut = ({ ifname, link_netnsid }: LinkJson): boolean =>
    /^(?:eth|en|lan|wan)/.test(ifname) || outer[0]?.link_netnsid === link_netnsid;
  const isUplink = (link: LinkJson, stack: readonly LinkJson[]): boolean => {
    const kind = link.linkinfo?.info_kind ?? link.link_type;
    if (unpaired.has(link)) {
      if (link.master === undefined && stack.some((upper) => hasAddress(upper) || hasDefault(upper)))
        return true;
      // The others may lead to containers that were not collected.
      if (stack.some(hasDefault) && !stack.some((upper) => served.has(upper))) return true;
      return !GUEST_PORT.test(link.ifname) && !hops.some(({ dev }) => dev === link.ifname) && leadsOut(link);
    }
    if (!stack.some(hasAddress)) return false;
    if (link.ifname === entrance && /^(?:wireguard|tun|ppp|none|gre|ipip|vxlan)$/.test(kind)) return true;
    if (kind === "macvlan" || kind === "vlan") return link.link_netnsid !== undefined;
    return kindOf(link) === null && (PHYSICAL.test(kind) || (kind !== "tun" && stack.some(hasDefault)));
  };
  const links = host.map((link) => {
    const stack = linksOver(link, host);
    if (!isUp(link) || isBondSlave(link) || !isUplink(link, stack)) return link;
    for (const upper of stack) served.add(upper);
    return asNic(link);
  });
  return [links, ...others];
}

function asNic({
  linkinfo,
  link: _lower,
  link_index: _index,
  link_netnsid: _netns,
  ...nic
}: LinkJson): LinkJson {
  const { info_kind: kind, info_data: _data, ...asPort } = linkinfo ?? {};
  return {
    ...nic,
    ...(nic.link_type !== "ether" && { link_type: "ether", address: formatMac(0x0200, nic.ifindex) }),
    flags: nic.flags.filter((flag) => flag !== "NOARP"),
    linkinfo: asPort,
    isVeth: kind === "veth",
  };
}
