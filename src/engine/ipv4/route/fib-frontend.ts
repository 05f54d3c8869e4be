/** Maintains the routes derived from addresses and device state (net/ipv4/fib_frontend.c). */

import { RTN_BROADCAST, RTN_LOCAL, RTN_UNICAST } from "../../core/dst.ts";
import { IFF_LOOPBACK, type NetDevice } from "../../core/net-device.ts";
import {
  type FibConfig,
  RT_SCOPE_HOST,
  RT_SCOPE_LINK,
  RT_SCOPE_NOWHERE,
  RT_TABLE_LOCAL,
  RT_TABLE_MAIN,
  RTPROT_KERNEL,
} from "../../inet/fib.ts";
import { neighDestroy } from "../../inet/neighbour.ts";
import {
  IFA_F_NOPREFIXROUTE,
  IFA_F_SECONDARY,
  type IfAddr,
  type InDevice,
  inetIfaMatch,
} from "../in-device.ts";
import { type Ipv4Net, ipv4Of } from "../ipv4-net.ts";
import { fibRebalance } from "./fib-multipath.ts";
import { fibDelete, fibFlush, fibInsert } from "./fib-semantics.ts";
import { inetAddrType } from "./route.ts";

/** Builds a route implied by an address (fib_magic). */
function magic(
  type: number,
  dst: number,
  prefixLen: number,
  dev: NetDevice,
  source: number,
  metric: number,
): FibConfig {
  const local = type === RTN_LOCAL;
  return {
    table: type === RTN_UNICAST ? RT_TABLE_MAIN : RT_TABLE_LOCAL,
    dst,
    prefixLen,
    tos: 0,
    type,
    metric,
    protocol: RTPROT_KERNEL,
    scope: local ? RT_SCOPE_HOST : RT_SCOPE_LINK,
    prefSrc: source,
    gateway: 0,
    dev,
    nhScope: local ? RT_SCOPE_NOWHERE : RT_SCOPE_HOST,
    onlink: false,
  };
}

/** Adds an implied route unless it already exists. */
function magicAdd(net: Ipv4Net, config: FibConfig): void {
  if (!net.rules.table(config.table).has(config)) fibInsert(net, config, "append");
}

function magicDel(net: Ipv4Net, config: FibConfig): void {
  const found = net.rules.tables
    .get(config.table)
    ?.routes.find(
      (alias) =>
        alias.dst === config.dst &&
        alias.prefixLen === config.prefixLen &&
        alias.metric === config.metric &&
        alias.type === config.type &&
        alias.scope === config.scope &&
        alias.dev === config.dev &&
        alias.prefSrc === config.prefSrc,
    );
  if (found !== undefined) fibDelete(net, found);
}

/** Returns the primary address of the subnet of `ifa`. */
function primaryOf(inDev: InDevice, ifa: IfAddr): IfAddr | undefined {
  if ((ifa.flags & IFA_F_SECONDARY) === 0) return ifa;
  return inDev.addresses.find(
    (other) =>
      (other.flags & IFA_F_SECONDARY) === 0 && other.mask === ifa.mask && inetIfaMatch(ifa.address, other),
  );
}

function prefixRoute(ifa: IfAddr, dev: NetDevice, source: number): FibConfig {
  const type = (dev.flags & IFF_LOOPBACK) !== 0 ? RTN_LOCAL : RTN_UNICAST;
  return magic(type, ifa.address & ifa.mask, ifa.prefixLen, dev, source, ifa.metric);
}

/** Adds the routes of an address; only the local route if the device is down (fib_add_ifaddr). */
export function fibAddIfaddr(inDev: InDevice, ifa: IfAddr): void {
  const dev = inDev.dev;
  const net = ipv4Of(dev.ns);
  const prim = primaryOf(inDev, ifa);
  if (prim === undefined) return;
  const source = prim.local;
  magicAdd(net, magic(RTN_LOCAL, ifa.local, 32, dev, source, 0));
  if (!dev.isUp) return;
  if (ifa.broadcast !== 0 && ifa.broadcast !== -1) {
    addBroadcast(net, ifa.broadcast, dev, source);
  }
  const prefix = ifa.address & ifa.mask;
  const secondary = (ifa.flags & IFA_F_SECONDARY) !== 0;
  if (prefix === 0 || secondary || (prefix === ifa.local && ifa.prefixLen === 32)) return;
  if ((ifa.flags & IFA_F_NOPREFIXROUTE) === 0) magicAdd(net, prefixRoute(ifa, dev, source));
  if (ifa.prefixLen < 31) addBroadcast(net, prefix | ~ifa.mask, dev, source);
}

/** Adds a broadcast route and removes any unresolved neighbour entry for that address (arp_invalidate). */
function addBroadcast(net: Ipv4Net, addr: number, dev: NetDevice, source: number): void {
  magicAdd(net, magic(RTN_BROADCAST, addr, 32, dev, source, 0));
  const n = net.neighbours.find(dev, addr);
  if (n === null || n.isValid) return;
  net.neighbours.remove(n);
  neighDestroy(n);
}

/** Changes the metric of an address's prefix route (fib_modify_prefix_metric). */
export function fibModifyPrefixMetric(inDev: InDevice, ifa: IfAddr, metric: number): void {
  const { dev } = inDev;
  const prefix = ifa.address & ifa.mask;
  const hasNoPrefixRoute = prefix === 0 || (prefix === ifa.local && ifa.prefixLen === 32);
  if (!dev.isUp || hasNoPrefixRoute || (ifa.flags & (IFA_F_SECONDARY | IFA_F_NOPREFIXROUTE)) !== 0) return;
  const net = ipv4Of(dev.ns);
  const old = prefixRoute(ifa, dev, ifa.local);
  magicAdd(net, { ...old, metric });
  magicDel(net, old);
}

/** Deletes the routes of a removed address, except those that another address needs (fib_del_ifaddr). */
export function fibDelIfaddr(inDev: InDevice, ifa: IfAddr): void {
  const dev = inDev.dev;
  const net = ipv4Of(dev.ns);
  const prim = primaryOf(inDev, ifa);
  const source = prim === undefined ? ifa.local : prim.local;
  const others = inDev.addresses.filter((other) => other !== ifa);
  const prefix = ifa.address & ifa.mask;
  const subnetBroadcast = prefix | ~ifa.mask;
  if ((ifa.flags & IFA_F_SECONDARY) === 0 && (prefix !== ifa.local || ifa.prefixLen < 32)) {
    if ((ifa.flags & IFA_F_NOPREFIXROUTE) === 0) magicDel(net, prefixRoute(ifa, dev, source));
  }
  const isStillNeeded = (addr: number) =>
    others.some(
      (o) => o.broadcast === addr || (o.prefixLen < 31 && ((o.address & o.mask) | ~o.mask) === addr),
    );
  if (ifa.broadcast !== 0 && ifa.broadcast !== subnetBroadcast && !isStillNeeded(ifa.broadcast)) {
    magicDel(net, magic(RTN_BROADCAST, ifa.broadcast, 32, dev, source, 0));
  }
  if (ifa.prefixLen < 31 && !isStillNeeded(subnetBroadcast)) {
    magicDel(net, magic(RTN_BROADCAST, subnetBroadcast, 32, dev, source, 0));
  }
  if (others.some((other) => other.local === ifa.local)) return;
  magicDel(net, magic(RTN_LOCAL, ifa.local, 32, dev, source, 0));
  if (inetAddrType(dev.ns, ifa.local) !== RTN_LOCAL) {
    // Other tables keep their routes with that source (fib_sync_down_addr).
    fibFlush(
      net,
      ({ prefSrc, table }) => prefSrc === ifa.local && (table === RT_TABLE_MAIN || table === RT_TABLE_LOCAL),
    );
  }
}

/**
 * Deletes the routes through a device that went down (fib_sync_down_dev). A multipath route only marks the
 * affected next hops dead, unless none remain.
 *
 * @param force also delete local routes, which otherwise stay reachable
 * @param unregistering the device is being removed, so delete every multipath route that uses it
 */
export function fibDisableDev(dev: NetDevice, force: boolean, unregistering: boolean): void {
  const net = ipv4Of(dev.ns);
  fibFlush(net, (alias) => {
    if (alias.nhId !== 0) return false;
    if (alias.paths.length === 0) return alias.dev === dev && (force || alias.nhScope !== RT_SCOPE_NOWHERE);
    for (const path of alias.paths) if (path.dev === dev) path.dead = true;
    fibRebalance(alias);
    return (unregistering && alias.uses(dev)) || alias.paths.every((path) => path.dead);
  });
  net.flushRoutes();
}

/** Revives the next hops through a device that is up and has an address (fib_sync_up). */
export function fibSyncUp(dev: NetDevice): void {
  if (!dev.isUp) return;
  const net = ipv4Of(dev.ns);
  for (const table of net.rules.tables.values())
    for (const route of table.routes) {
      for (const path of route.paths) if (path.dev === dev) path.dead = false;
      fibRebalance(route);
    }
  net.flushRoutes();
}

/** Rebalances multipath routes after a carrier change (NETDEV_CHANGE in fib_netdev_event). */
export function fibCarrierChanged(dev: NetDevice): void {
  for (const table of ipv4Of(dev.ns).rules.tables.values())
    for (const route of table.routes) if (route.uses(dev)) fibRebalance(route);
}
