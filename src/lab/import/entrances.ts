/** Finds the devices through which clients reach an imported host. */

import {
  type Bridge,
  type BridgePort,
  bridgeOf,
  bridgePortOf,
  type VlanGroup,
} from "../../engine/bridge/br-private.ts";
import { RTN_UNICAST } from "../../engine/core/dst.ts";
import type { Kernel } from "../../engine/core/kernel.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { VlanDev } from "../../engine/core/vlan.ts";
import { addresses6Of, addressesOf } from "../../engine/ctl/address.ts";
import { nicOf } from "../../engine/drivers/nic.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import { vlanDevOf } from "../../engine/drivers/vlan-dev.ts";
import type { FibAlias } from "../../engine/inet/fib.ts";
import { inetOf } from "../../engine/inet/inet-net.ts";
import { type IpFamily, ipInPrefix, ipNeedsZone } from "../../engine/wire/ip-address.ts";
import {
  FAMILIES,
  familyOfNumber,
  type IpNumber,
  ipNumber,
  prefixSpan,
} from "../../engine/wire/ip-number.ts";
import { familiesOf, routableAddresses } from "./families.ts";

type Tag = Pick<VlanDev, "protocol" | "id">;

/** The path of a frame from the wire to a device. */
export interface Inlet {
  /** The NIC that receives the frame. A tunnel is its own inlet. */
  readonly port: NetDevice;
  /** The frame's VLAN tags, outermost first. */
  readonly vlans: readonly Tag[];
}

/** A device with an address or a route that leads out of the host: a NIC, or a bridge, VLAN, macvlan or veth device over one. */
export interface Entrance {
  readonly dev: NetDevice;
  readonly inlets: readonly Inlet[];
}

/** Returns the paths of the frames that reach `dev` with the tags `vlans`. */
function inletsOf(dev: NetDevice, vlans: readonly Tag[], seen: Set<NetDevice>): Inlet[] {
  if (seen.has(dev)) return [];
  seen.add(dev);
  if (nicOf(dev) !== null) return [{ port: dev, vlans }];
  const vlan = vlanDevOf(dev);
  if (vlan !== null) return inletsOf(vlan.realDev, [vlan, ...vlans], seen);
  if (dev.ops.kind === "macvlan") return dev.link === null ? [] : inletsOf(dev.link, vlans, seen);
  const br = bridgeOf(dev);
  if (br !== null) return bridgeInlets(br, br.vlans, vlans, seen);
  const peer = vethPeer(dev);
  const port = peer && bridgePortOf(peer);
  if (!port || seen.has(port.br.dev)) return [];
  seen.add(port.br.dev);
  return bridgeInlets(port.br, port.vlans, vlans, seen);
}

/** Returns the paths through a bridge to its port or own device, which has the VLANs `exit`. */
function bridgeInlets(br: Bridge, exit: VlanGroup, tags: readonly Tag[], seen: Set<NetDevice>): Inlet[] {
  const ports = br.ports.toSorted((a, b) => a.dev.ifindex - b.dev.ifindex);
  if (!br.vlanFiltering) return ports.flatMap(({ dev }) => inletsOf(dev, tags, seen));
  const tagged =
    tags[0]?.protocol === br.vlanProto ? tags : [{ protocol: br.vlanProto, id: exit.pvid }, ...tags];
  const [{ id }, ...inner] = tagged;
  const through = ({ dev, vlans }: BridgePort): Inlet[] =>
    inletsOf(dev, id === 0 || (vlans.pvid === id && vlans.isUntagged(id)) ? inner : tagged, seen);
  const inlets = ports.filter(({ vlans }) => vlans.has(id)).flatMap(through);
  // If no NIC is in the VLAN, a probe shows that.
  return inlets.length > 0 ? inlets : ports.flatMap(through);
}

/** Reports whether a device has an address or a route of a family. Link-local IPv6 does not count. */
export const carries = (dev: NetDevice, family: IpFamily): boolean =>
  routableAddresses(dev, family).length > 0 || routesThrough(dev, family).length > 0;

/** Returns the entrances of a host and of its containers, including those that are down. */
export const entrancesOf = ({ namespaces }: Kernel): Entrance[] =>
  namespaces
    .flatMap((ns) => ns.devices())
    .filter((dev) => FAMILIES.some((family) => carries(dev, family)))
    .map((dev) => ({ dev, inlets: inletsOf(dev, [], new Set()) }))
    .filter(({ inlets }) => inlets.length > 0);

/** Returns the routes of all tables, with one entry for each next hop. */
export const nextHopsOf = (ns: NetNs, family: IpFamily): FibAlias[] =>
  (familiesOf(ns).includes(family) ? [...inetOf(ns, family).rules.tables.values()] : [])
    .flatMap(({ routes }) => routes)
    .flatMap((route) => (route.paths.length > 0 ? route.paths : [route]));

export const routesThrough = (dev: NetDevice, family: IpFamily = 4): FibAlias[] =>
  nextHopsOf(dev.ns, family).filter(
    (route) => route.dev === dev && route.type === RTN_UNICAST && !ipNeedsZone(route.dst),
  );

/** A VPN client replaces the default route with two halves. IPv6 has all its public addresses in 2000::/3. */
export const isDefault = ({ prefixLen, family }: FibAlias): boolean => prefixLen <= (family === 6 ? 3 : 1);

/** Returns the most specific of the routes that cover an address. */
const longestMatch = (routes: readonly FibAlias[], address: IpNumber): FibAlias | undefined =>
  routes
    .filter(({ dst, prefixLen, family }) => {
      const [first, last] = prefixSpan(ipNumber(dst, family), prefixLen);
      return first <= address && address <= last;
    })
    .sort((a, b) => b.prefixLen - a.prefixLen)[0];

const sharesSubnet = (a: NetDevice, b: NetDevice, family: IpFamily): boolean =>
  routableAddresses(a, family).some(({ local, prefixLen }) =>
    routableAddresses(b, family).some((one) => ipInPrefix(one.local, local, prefixLen)),
  );

/** Returns the entrance from which another dumped host could route a client to the link of `dev`. */
function routerBeside(dev: NetDevice, source: IpNumber, all: readonly Entrance[]): Entrance | undefined {
  const family = familyOfNumber(source);
  const exits = all
    .filter((one) => one.dev.ns !== dev.ns && sharesSubnet(one.dev, dev, family))
    .flatMap(({ dev: near }) => {
      const exit = longestMatch(nextHopsOf(near.ns, family), source)?.dev;
      return exit === near ? [] : exit;
    });
  return all.find((one) => exits.includes(one.dev));
}

/** Returns the namespace that has the next hop of a route on one of the entrances `all`. */
export function dumpedGateway({ gateway, dev: own }: FibAlias, all: readonly Entrance[]): NetNs | undefined {
  // A link-local address is unique only on its link.
  const isNear = (dev: NetDevice): boolean => !ipNeedsZone(gateway) || sharesSubnet(dev, own!, 6);
  return all.find(
    ({ dev }) =>
      [...addressesOf(dev), ...addresses6Of(dev)].some(({ local }) => local === gateway) && isNear(dev),
  )?.dev.ns;
}

/**
 * Returns the entrance of the dumped gateway that a client must pass before `dev`, because the route back leads to it or is missing.
 * There is none for a client inside that gateway, such as a pod of a cluster's node.
 */
export function entranceBefore(
  dev: NetDevice,
  source: IpNumber,
  all: readonly Entrance[],
): Entrance | undefined {
  const family = familyOfNumber(source);
  const route = longestMatch(routesThrough(dev, family), source);
  if (route === undefined)
    return longestMatch(nextHopsOf(dev.ns, family), source) ? undefined : routerBeside(dev, source, all);
  const gateway = dumpedGateway(route, all);
  if (gateway === undefined) return undefined;
  const own = all.filter((one) => one.dev.ns === gateway && carries(one.dev, family));
  const back = longestMatch(nextHopsOf(gateway, family), source);
  return own.find((one) => one.dev === back?.dev) ?? (isDefault(route) ? own[0] : undefined);
}
