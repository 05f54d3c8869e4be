/** The machine that stands for the world around dumped hosts: a client at each entrance, and the gateways. */

import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { vlanFindDev } from "../../engine/core/vlan.ts";
import { addressAdd } from "../../engine/ctl/address.ts";
import { linkAdd, linkSetUp } from "../../engine/ctl/link.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { nicCreate } from "../../engine/drivers/nic.ts";
import type { Segment } from "../../engine/drivers/segment.ts";
import { inetAddrType } from "../../engine/ipv4/route/route.ts";
import { IFA_F_NODAD } from "../../engine/ipv6/inet6-device.ts";
import type { EmulatedNetwork } from "../../engine/network.ts";
import { type IpFamily, ipInPrefix, ipNeedsZone, isIp6 } from "../../engine/wire/ip-address.ts";
import { ipOfNumber } from "../../engine/wire/ip-number.ts";
import { groupBy } from "../../util/group-by.ts";
import type { ClientAddresses } from "./clients.ts";
import { carries, type Entrance, entrancesOf, type Inlet, isDefault, routesThrough } from "./entrances.ts";
import { familiesOf, routableAddresses } from "./families.ts";
import { succeeds } from "./problems.ts";

const ETHERNET_MTU = 1500;

export const OUTSIDE = "outside";
/** The MAC address of its first NIC, as the upper 16 and lower 32 bits. */
export const OUTSIDE_MAC = { hi: 0x0200, lo: 0x5e005301 } as const;

/** Returns the segment of a NIC. One that shares no subnet gets a segment of its own. */
export function ensureSegment(network: EmulatedNetwork, nic: NetDevice): Segment {
  const known = [...network.segments.values()].find(({ ports }) => ports.some(({ dev }) => dev === nic));
  if (known !== undefined) return known;
  const name = `net${network.segments.size + 1}`;
  network.addSegment(name, {});
  const segment = network.segments.get(name)!;
  segment.attach(nic);
  return segment;
}

/** Returns the device of `ns` that faces an inlet, and creates it if necessary, with `mtu` in bytes. */
export function deviceFacing(
  network: EmulatedNetwork,
  ns: NetNs,
  { port, vlans }: Inlet,
  mtu: number = ETHERNET_MTU,
): NetDevice {
  const segment = ensureSegment(network, port);
  const index = ns.devices().length - 1;
  const known = network.nicOn(segment.name, ns.kernel.name);
  let dev = known ?? nicCreate(ns, `eth${index}`, OUTSIDE_MAC.hi, OUTSIDE_MAC.lo + index, { mtu });
  if (known === null) segment.attach(dev);
  linkSetUp(dev);
  for (const { protocol, id } of vlans) {
    const name = `vlan${ns.devices().length - 1}`;
    dev = vlanFindDev(dev, protocol, id) ?? linkAdd(ns, { kind: "vlan", name, lower: dev, id, protocol });
    linkSetUp(dev);
  }
  return dev;
}

/** Connects `ns` to the entrances of the machines `hosts`. Unless it is a router, it sends everything through them. */
export function connectOutside(
  network: EmulatedNetwork,
  ns: NetNs,
  hosts: readonly string[],
  addresses: ClientAddresses,
  isRouter: boolean,
): void {
  const owned = new Set(
    network.devices().flatMap((dev) => routableAddresses(dev, 4, 6).map(({ local }) => local)),
  );
  const claim = (dev: NetDevice, local: number, subnetLen?: number): void => {
    if (owned.has(local)) return;
    // Source selection avoids a deprecated address, so commands send as the neighbour and not as the gateway.
    const ipv6 = {
      prefixLen: subnetLen ?? 128,
      flags: IFA_F_NODAD,
      ...(subnetLen === undefined && { preferredSec: 0 }),
    };
    succeeds(() => addressAdd(dev, { local, ...(isIp6(local) ? ipv6 : { prefixLen: subnetLen ?? 32 }) }));
    if (!ipNeedsZone(local)) owned.add(local);
  };
  let metric = 0;
  const connect = (
    { dev: entrance, inlets }: Entrance,
    clients: readonly number[],
    family: IpFamily,
  ): void => {
    // A provider's router has the MTU of the link, as with PPPoE.
    const [dev] = inlets.map((inlet) =>
      deviceFacing(network, ns, inlet, isRouter ? Math.min(inlet.port.mtu, ETHERNET_MTU) : ETHERNET_MTU),
    );
    // An unnumbered device answers ARP for the host's other addresses.
    const own = [entrance, ...entrance.ns.devices()]
      .map((one) => routableAddresses(one, family).filter(({ local }) => local >>> 24 !== 127))
      .find(({ length }) => length > 0);
    if (own === undefined) return;
    const subnetOf = (addr: number) => own.find(({ local, prefixLen }) => ipInPrefix(addr, local, prefixLen));
    const routes = routesThrough(entrance, family);
    for (const client of clients) claim(dev, client, subnetOf(client)?.prefixLen);
    if (routes.some(isDefault)) claim(dev, ipOfNumber(addresses.remotes[family]));
    // Any other next hop may be a node without a dump.
    for (const route of routes)
      if (route.gateway !== 0 && (isDefault(route) || subnetOf(route.gateway) === undefined))
        claim(dev, route.gateway);
    const prefSrc = inetAddrType(ns, clients[0]) === RTN_LOCAL ? clients[0] : 0;
    const route = (dst: number, dstLen: number, gateway: number): void => {
      succeeds(() =>
        routeAdd(ns, {
          family,
          dst,
          dstLen,
          dev,
          prefSrc,
          metric: ++metric,
          ...(gateway !== 0 && { gateway, onlink: true }),
        }),
      );
    };
    for (const { local, prefixLen } of own)
      if (prefixLen === (family === 6 ? 128 : 32)) route(local, prefixLen, 0);
    if (entrance.ns.id !== 0) return;
    if (!isRouter) route(0, 0, own[0].local);
    if (hosts.length === 1) return;
    for (const inner of entrance.ns.devices().filter(({ ops }) => ["bridge", "veth"].includes(ops.kind)))
      for (const { dst, prefixLen, gateway } of inner === entrance ? [] : routesThrough(inner, family))
        if (gateway === 0) route(dst, prefixLen, own[0].local);
  };
  ns.kernel.enter();
  // Its solicitations would count in the rules of the hosts.
  for (const name of ns.ipv6 === null ? [] : ["accept_dad", "router_solicitations"])
    ns.sysctl.write(`net.ipv6.conf.default.${name}`, "0");
  for (const family of familiesOf(ns))
    for (const name of hosts)
      for (const group of groupBy(
        entrancesOf(network.kernels.get(name)!).filter(({ dev }) => carries(dev, family)),
        ({ dev }) => dev.ns.name,
      )) {
        const clients = addresses.onLinks(
          group.map(({ dev }) => dev),
          family,
        );
        const rank = ({ dev }: Entrance): number => Number(!routesThrough(dev, family).some(isDefault));
        for (const entrance of group.toSorted((a, b) => rank(a) - rank(b)))
          connect(entrance, clients[group.indexOf(entrance)].map(ipOfNumber), family);
      }
  ns.kernel.leave();
}
