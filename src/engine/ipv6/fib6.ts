/** Validates, adds and deletes IPv6 routes (net/ipv6/route.c, ip6_fib.c). Equal gateway routes merge into one. */

import { SysError } from "../../util/errors.ts";
import { RTN_ANYCAST, RTN_LOCAL, RTN_UNICAST } from "../core/dst.ts";
import { FLOWI_FLAG_IGNORE_LINKSTATE } from "../core/flowi.ts";
import type { NetDevice } from "../core/net-device.ts";
import { rtnlNotify } from "../core/rtnl-notify.ts";
import {
  FibAlias,
  type FibConfig,
  type FibPath,
  RT_SCOPE_LINK,
  RT_SCOPE_NOWHERE,
  RT_SCOPE_UNIVERSE,
  RT_TABLE_MAIN,
  RTPROT_KERNEL,
} from "../inet/fib.ts";
import { fibLookup } from "../inet/fib-rules.ts";
import type { FibInsertMode } from "../inet/fib-table.ts";
import { fibRebalance } from "../ipv4/route/fib-multipath.ts";
import { type FibPathRequest, fibDelete } from "../ipv4/route/fib-semantics.ts";
import { Timer } from "../sim/timer.ts";
import {
  type IpAddr,
  ip6IsLinkLocal,
  ipIsMulticast,
  ipNeedsZone,
  ipNetwork,
  isIp6,
} from "../wire/ip-address.ts";
import { in6DevOf } from "./inet6-device.ts";
import type { Ipv6Net } from "./ipv6-net.ts";

/** The default metrics of routes from addresses, and of all others. */
export const IP6_RT_PRIO_ADDRCONF = 256;
export const IP6_RT_PRIO_USER = 1024;
export const RTPROT_RA = 9;

/** Returns an on-link route of the kernel in the main table, with `changes`. */
export function ip6RouteConfig(dst: IpAddr, prefixLen: number, changes: Partial<FibConfig>): FibConfig {
  const isLocal = changes.type === RTN_LOCAL || changes.type === RTN_ANYCAST;
  return {
    family: 6,
    table: RT_TABLE_MAIN,
    dst: ipNetwork(dst, prefixLen),
    prefixLen,
    tos: 0,
    type: RTN_UNICAST,
    metric: IP6_RT_PRIO_ADDRCONF,
    protocol: RTPROT_KERNEL,
    scope: RT_SCOPE_UNIVERSE,
    prefSrc: 0,
    gateway: 0,
    dev: null,
    nhScope: isLocal ? RT_SCOPE_NOWHERE : RT_SCOPE_LINK,
    onlink: false,
    ...changes,
  };
}

/** Returns the device that leads to a gateway (ip6_validate_gw). */
function gatewayDevice(net: Ipv6Net, table: number, { gateway, dev, onlink }: FibPathRequest): NetDevice {
  if (
    net.devices.some((in6) => (dev === null || in6.dev === dev || !ipNeedsZone(gateway)) && in6.find(gateway))
  )
    throw new SysError("EINVAL", "Error: Gateway can not be a local address.");
  if (!isIp6(gateway) || ipIsMulticast(gateway))
    throw new SysError("EINVAL", "Error: Invalid gateway address.");
  if (onlink || ip6IsLinkLocal(gateway)) {
    if (dev === null) throw new SysError("EINVAL", "Error: Egress device not specified.");
    return dev;
  }
  const oif = dev?.ifindex ?? 0;
  const direct = [
    net.rules.index(table).lookup(gateway, 0, oif, RT_SCOPE_UNIVERSE, FLOWI_FLAG_IGNORE_LINKSTATE),
    fibLookup(net, net.fl.initOutput(gateway, 0, oif, 0, 0)),
  ].find((route) => route?.gateway === 0 && route.dev !== null);
  if (!direct) throw new SysError("EHOSTUNREACH");
  return direct.dev!;
}

/** Resolves the device of a next hop (fib6_nh_init). Throws EINVAL, EHOSTUNREACH, ENODEV, EACCES or ENETDOWN. */
export function ip6CheckHop(net: Ipv6Net, table: number, hop: FibPathRequest): FibPath {
  if (hop.onlink && hop.dev === null)
    throw new SysError("ENODEV", "Error: Nexthop device required for onlink.");
  const dev = hop.gateway === 0 ? hop.dev : gatewayDevice(net, table, hop);
  if (dev === null || dev.in6 === null) throw new SysError("ENODEV");
  if (in6DevOf(dev)!.conf.disableIpv6 !== 0)
    throw new SysError("EACCES", "Error: IPv6 is disabled on nexthop device.");
  if (!dev.isUp) throw new SysError("ENETDOWN", "Error: Nexthop device is not up.");
  return { ...hop, dev, nhScope: RT_SCOPE_LINK };
}

export function hopsOf(route: FibAlias | FibConfig): FibPath[] {
  const hops = route.paths?.length ? route.paths : [{ ...route, weight: 1 }];
  return hops.flatMap(({ gateway, dev, nhScope, onlink, weight, exceptions }) =>
    dev === null ? [] : { gateway, dev, nhScope, onlink, weight, exceptions },
  );
}

export function withHops(route: FibAlias | FibConfig, hops: readonly FibPath[]): FibConfig {
  return { ...route, ...hops[0], paths: hops.length > 1 ? hops : [] };
}

function mayMerge({ gateway, protocol, nhId }: FibAlias | FibConfig): boolean {
  return gateway !== 0 && protocol !== RTPROT_RA && !nhId;
}

function rivalsOf({ rules }: Ipv6Net, config: FibConfig): FibAlias[] {
  return rules
    .table(config.table)
    .withPrefix(config)
    .filter(({ metric }) => metric === config.metric);
}

function sharesHop(route: FibAlias, config: FibConfig): boolean {
  if (route.dev === null || config.dev === null) return route.dev === config.dev;
  return hopsOf(route).some((a) => hopsOf(config).some((b) => a.dev === b.dev && a.gateway === b.gateway));
}

/** Puts a route in the place of `old`, or behind its rivals. */
export function fib6Put(net: Ipv6Net, config: FibConfig, old?: FibAlias): void {
  const { kernel } = net.ns;
  const alias = new FibAlias(config, net.ns.deviceByIndex(1) ?? null);
  for (const path of alias.paths) path.dead = !path.dev!.isUp;
  fibRebalance(alias);
  const table = net.rules.table(config.table);
  if (old === undefined) table.insert(alias, config, "append");
  else table.routes[table.routes.indexOf(old)] = alias;
  if (alias.expiresNs !== 0)
    new Timer(kernel.sim, () => fib6Remove(net, (one) => one === alias)).armAt(alias.expiresNs);
  rtnlNotify(net.ns, "route", false, alias);
  net.rules.invalidate();
  net.flushRoutes();
}

/** Adds a validated route (fib6_add_rt2node). Throws EEXIST or ENOENT depending on `mode`. */
export function fib6Add(net: Ipv6Net, config: FibConfig, mode: FibInsertMode): void {
  const rivals = rivalsOf(net, config);
  const alike = rivals.find((one) => mayMerge(one) === mayMerge(config));
  if (mode === "change" && rivals.length === 0)
    throw new SysError("ENOENT", "Error: Can not replace route - no match found.");
  if (mode === "replace" || mode === "change") fib6Put(net, config, alike ?? rivals[0]);
  else if (rivals.some((one) => mode === "exclusive" || sharesHop(one, config))) throw new SysError("EEXIST");
  else if (alike !== undefined && mayMerge(config))
    fib6Put(net, withHops(alike, [...hopsOf(alike), ...hopsOf(config)]), alike);
  else fib6Put(net, config);
}

/** Adds a route of the kernel's own. If it exists and expires, it takes the new lifetime. */
export function fib6Ensure(net: Ipv6Net, config: FibConfig): void {
  const old = rivalsOf(net, config).find((one) => sharesHop(one, config));
  if (old?.expiresNs !== 0) fib6Put(net, { ...config, exceptions: old?.exceptions }, old);
}

export function fib6Routes({ rules }: Ipv6Net): FibAlias[] {
  return rules.tablesInOrder().flatMap((table) => table.routes);
}

export function fib6Remove(net: Ipv6Net, matches: (route: FibAlias) => boolean): void {
  for (const route of fib6Routes(net).filter(matches)) fibDelete(net, route);
}

/** Deletes next hops, and the route with its last one. */
export function fib6RemoveHops(net: Ipv6Net, route: FibAlias, matches: (hop: FibPath) => boolean): void {
  const kept = hopsOf(route).filter((hop) => !matches(hop));
  if (kept.length > 0) fib6Put(net, withHops(route, kept), route);
  else fibDelete(net, route);
}

/** Updates multipath routes after a change of a device's state or carrier (rt6_sync_up, rt6_sync_down_dev). */
export function fib6SyncPaths(net: Ipv6Net, dev: NetDevice, isDead: boolean): void {
  for (const route of fib6Routes(net)) {
    for (const path of route.paths) if (path.dev === dev) path.dead = isDead;
    fibRebalance(route);
  }
  net.flushRoutes();
}

/** Gives a device's new MTU to the unlocked routes whose own exceeds it or equals `oldMtu` (rt6_mtu_change). */
export function fib6MtuChanged(net: Ipv6Net, dev: NetDevice, oldMtu: number, mtu: number): void {
  for (const route of fib6Routes(net)) {
    const { metrics } = route;
    if (route.dev === dev && !metrics.mtuLocked && (metrics.mtu > mtu || metrics.mtu === oldMtu))
      fib6Put(net, { ...withHops(route, hopsOf(route)), metrics: { ...metrics, mtu } }, route);
  }
}
