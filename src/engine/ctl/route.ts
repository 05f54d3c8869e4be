/**
 * Edits and lists routes, like RTM_NEWROUTE, RTM_DELROUTE and RTM_GETROUTE (net/ipv4/fib_frontend.c,
 * fib_semantics.c).
 */

import { SysError } from "../../util/errors.ts";
import {
  NO_METRICS,
  type RouteMetrics,
  RTN_ANYCAST,
  RTN_BLACKHOLE,
  RTN_BROADCAST,
  RTN_LOCAL,
  RTN_MULTICAST,
  RTN_UNICAST,
} from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import {
  type FibAlias,
  type FibConfig,
  type RoutePref,
  RT_SCOPE_HOST,
  RT_SCOPE_LINK,
  RT_SCOPE_NOWHERE,
  RT_SCOPE_UNIVERSE,
  RT_TABLE_LOCAL,
  RT_TABLE_MAIN,
  RTPROT_BOOT,
} from "../inet/fib.ts";
import type { FibInsertMode } from "../inet/fib-table.ts";
import { inetOf } from "../inet/inet-net.ts";
import type { Nexthop } from "../inet/nexthop.ts";
import { type Ipv4Net, ipv4Of } from "../ipv4/ipv4-net.ts";
import { type FibPathRequest, fibCheck, fibDelete, fibInsert } from "../ipv4/route/fib-semantics.ts";
import { nexthopConfig } from "../ipv4/route/nexthop-routes.ts";
import { routeExceptions } from "../ipv4/route/route-exception.ts";
import {
  fib6Add,
  fib6RemoveHops,
  hopsOf,
  IP6_RT_PRIO_USER,
  ip6CheckHop,
  ip6RouteConfig,
  withHops,
} from "../ipv6/fib6.ts";
import { type Ipv6Net, ipv6Of } from "../ipv6/ipv6-net.ts";
import { ip6AddrType } from "../ipv6/route.ts";
import { SEC } from "../sim/sim.ts";
import { prefixToMask } from "../wire/address.ts";
import type { IpFamily } from "../wire/ip-address.ts";
import { ipNetwork } from "../wire/ip-address.ts";
import { learntOf } from "./route-get.ts";

const INET_ECN_MASK = 3;

export interface RouteSpec {
  /** Defaults to 4. */
  readonly family?: IpFamily;
  /** Prefix, int32; 0 with length 0 is the default route. */
  readonly dst: number;
  readonly dstLen: number;
  /** Gateway, int32. Omitted or 0 for a directly connected route. */
  readonly gateway?: number;
  /** See `FibRequest`. */
  readonly isRestored?: boolean;
  readonly dev?: NetDevice;
  /** Defaults to the local table for local and broadcast routes, and to main otherwise. */
  readonly table?: number;
  /** RTN_*. Defaults to unicast. */
  readonly type?: number;
  /**
   * RT_SCOPE_*. As in iproute2, defaults to host for local routes, link without a gateway, and global
   * otherwise.
   */
  readonly scope?: number;
  /** RTPROT_*. Defaults to boot. */
  readonly protocol?: number;
  readonly prefSrc?: number;
  readonly metric?: number;
  readonly tos?: number;
  readonly metrics?: RouteMetrics;
  readonly onlink?: boolean;
  /** ID of a nexthop object. */
  readonly nhId?: number;
  /** Next hops of a multipath route. */
  readonly paths?: readonly FibPathRequest[];
  /** IPv6 only. */
  readonly pref?: RoutePref;
  readonly expiresSec?: number;
}

function defaultScope(spec: RouteSpec, type: number): number {
  if (type === RTN_LOCAL) return RT_SCOPE_HOST;
  if (type === RTN_BROADCAST || type === RTN_MULTICAST) return RT_SCOPE_LINK;
  const hasHops = (spec.paths ?? []).length > 0;
  if (type === RTN_UNICAST && (spec.gateway ?? 0) === 0 && !hasHops) return RT_SCOPE_LINK;
  return RT_SCOPE_UNIVERSE;
}

/**
 * Adds a route. `mode` selects how to treat an existing one. Throws EEXIST, ENOENT (no route to change),
 * ENETUNREACH (gateway not on a link), ENETDOWN, ENODEV or EINVAL.
 */
export function routeAdd(ns: NetNs, spec: RouteSpec, mode: FibInsertMode = "exclusive"): void {
  if (spec.family === 6) {
    fib6Add(ipv6Of(ns), config6(ipv6Of(ns), spec), mode);
    return;
  }
  const net = ipv4Of(ns);
  const type = spec.type ?? RTN_UNICAST;
  const mask = prefixToMask(spec.dstLen);
  if ((spec.dst & ~mask) !== 0)
    throw new SysError("EINVAL", "Error: Invalid prefix for given prefix length.");
  checkTos(spec);
  const local = type === RTN_LOCAL || type === RTN_BROADCAST;
  if (spec.nhId !== undefined) {
    fibInsert(net, configWithNexthop(net, spec, spec.nhId), mode);
    return;
  }
  const config = fibCheck(net, {
    table: spec.table ?? (local ? RT_TABLE_LOCAL : RT_TABLE_MAIN),
    dst: spec.dst,
    prefixLen: spec.dstLen,
    tos: spec.tos ?? 0,
    type,
    metric: spec.metric ?? 0,
    protocol: spec.protocol ?? RTPROT_BOOT,
    scope: spec.scope ?? defaultScope(spec, type),
    prefSrc: spec.prefSrc ?? 0,
    gateway: spec.gateway ?? 0,
    dev: type >= RTN_BLACKHOLE ? null : (spec.dev ?? null),
    metrics: metricsOf(spec),
    onlink: spec.onlink ?? false,
    paths: spec.paths ?? [],
    isRestored: spec.isRestored ?? false,
  });
  fibInsert(net, config, mode);
}

function table6({ table, type }: RouteSpec): number {
  return table ?? (type === RTN_LOCAL || type === RTN_ANYCAST ? RT_TABLE_LOCAL : RT_TABLE_MAIN);
}

function requestedHops({
  paths = [],
  gateway = 0,
  dev,
  onlink = false,
}: RouteSpec): readonly FibPathRequest[] {
  return paths.length > 0 ? paths : [{ gateway, dev: dev ?? null, onlink, weight: 1 }];
}

/** Validates an IPv6 route (ip6_route_info_create). */
function config6(net: Ipv6Net, spec: RouteSpec): FibConfig {
  const { type = RTN_UNICAST, prefSrc = 0, expiresSec } = spec;
  const nexthop = spec.nhId === undefined ? null : nexthopOf(ipv4Of(net.ns), spec, spec.nhId);
  if (spec.tos) throw new SysError("EINVAL", "Error: Invalid dsfield (tos): option not available for IPv6.");
  if (spec.paths?.some((path) => path.gateway === 0))
    throw new SysError(
      "EINVAL",
      "Error: Device only routes can not be added for IPv6 using the multipath API.",
    );
  const table = table6(spec);
  const hops =
    type >= RTN_BLACKHOLE || nexthop !== null
      ? []
      : requestedHops(spec).map((hop) => ip6CheckHop(net, table, hop));
  if (prefSrc !== 0 && ip6AddrType(net.ns, null, prefSrc) !== RTN_LOCAL)
    throw new SysError("EINVAL", "Error: Invalid source address.");
  const config = ip6RouteConfig(spec.dst, spec.dstLen, {
    table,
    type,
    prefSrc,
    metric: spec.metric || IP6_RT_PRIO_USER,
    protocol: spec.protocol || RTPROT_BOOT,
    metrics: metricsOf(spec),
    pref: spec.pref ?? "medium",
    expiresNs: expiresSec === undefined ? 0 : Math.max(1, net.ns.kernel.sim.now + expiresSec * SEC),
  });
  return nexthop === null ? withHops(config, hops) : nexthopConfig(ipv4Of(net.ns), config, nexthop);
}

/** Deletes an IPv6 route, or only the next hops that `spec` names by their gateways (ip6_route_del). */
function routeDel6(net: Ipv6Net, spec: RouteSpec): void {
  const dst = ipNetwork(spec.dst, spec.dstLen);
  const loopback = { gateway: 0, dev: net.ns.deviceByIndex(1) ?? null };
  for (const wanted of requestedHops(spec)) {
    const found = net.rules.tables
      .get(table6(spec))
      ?.routes.find(
        (route) =>
          route.dst === dst &&
          route.prefixLen === spec.dstLen &&
          (!spec.nhId || route.nhId === spec.nhId) &&
          (!spec.metric || route.metric === spec.metric) &&
          (!spec.protocol || route.protocol === spec.protocol) &&
          (route.dev === null ? [loopback] : hopsOf(route)).some((hop) => pathMatches(hop, wanted)),
      );
    if (found === undefined) throw new SysError("ESRCH");
    fib6RemoveHops(net, found, (hop) => found.nhId !== 0 || wanted.gateway === 0 || pathMatches(hop, wanted));
  }
}

/** The largest MSS of an IPv4 packet. */
const MAX_ADVMSS = 65535 - 40;

/** Returns the metrics that the kernel stores (ip_metrics_convert). */
function metricsOf({ metrics = NO_METRICS }: RouteSpec): RouteMetrics {
  return { ...metrics, advmss: Math.min(metrics.advmss, MAX_ADVMSS) };
}

function nexthopOf(net: Ipv4Net, spec: RouteSpec, id: number): Nexthop {
  const named = (spec.gateway ?? 0) !== 0 || spec.dev !== undefined || spec.paths !== undefined;
  if (named)
    throw new SysError("EINVAL", "Error: Nexthop specification and nexthop id are mutually exclusive.");
  const nexthop = net.nexthops.find(id);
  if (nexthop === undefined) throw new SysError("EINVAL", "Error: Nexthop id does not exist.");
  net.nexthops.checkFamily(nexthop, spec.family ?? 4);
  return nexthop;
}

function configWithNexthop(net: Ipv4Net, spec: RouteSpec, id: number): FibConfig {
  const base: FibConfig = {
    table: spec.table ?? RT_TABLE_MAIN,
    dst: spec.dst,
    prefixLen: spec.dstLen,
    tos: spec.tos ?? 0,
    type: spec.type ?? RTN_UNICAST,
    metric: spec.metric ?? 0,
    protocol: spec.protocol ?? RTPROT_BOOT,
    scope: spec.scope ?? RT_SCOPE_UNIVERSE,
    prefSrc: spec.prefSrc ?? 0,
    gateway: 0,
    dev: null,
    nhScope: RT_SCOPE_NOWHERE,
    metrics: metricsOf(spec),
    onlink: false,
  };
  return nexthopConfig(net, base, nexthopOf(net, spec, id));
}

/** Rejects a TOS with ECN bits set (rtm_to_fib_config). */
function checkTos({ tos = 0 }: RouteSpec): void {
  if ((tos & INET_ECN_MASK) !== 0)
    throw new SysError("EINVAL", "Error: Invalid dsfield (tos): ECN bits must be 0.");
}

/**
 * Deletes the first route that matches every field of `spec` (fib_table_delete). Throws ESRCH if there is
 * none.
 */
export function routeDel(ns: NetNs, spec: RouteSpec): void {
  if (spec.family === 6) {
    routeDel6(ipv6Of(ns), spec);
    return;
  }
  checkTos(spec);
  const net = ipv4Of(ns);
  const local = spec.type === RTN_LOCAL || spec.type === RTN_BROADCAST;
  const table = spec.table ?? (local ? RT_TABLE_LOCAL : RT_TABLE_MAIN);
  const found = net.rules.tables.get(table)?.routes.find((alias) => routeMatches(alias, spec));
  if (found === undefined) throw new SysError("ESRCH");
  fibDelete(net, found);
}

function routeMatches(alias: FibAlias, spec: RouteSpec): boolean {
  const scope = spec.scope ?? RT_SCOPE_NOWHERE;
  const { mtu, advmss } = metricsOf(spec);
  return (
    alias.dst === spec.dst &&
    alias.prefixLen === spec.dstLen &&
    alias.tos === (spec.tos ?? 0) &&
    (spec.type === undefined || alias.type === spec.type) &&
    (scope === RT_SCOPE_NOWHERE || alias.scope === scope) &&
    (spec.prefSrc === undefined || alias.prefSrc === spec.prefSrc) &&
    (spec.protocol === undefined || alias.protocol === spec.protocol) &&
    (spec.metric === undefined || alias.metric === spec.metric) &&
    (spec.dev === undefined || alias.dev === spec.dev) &&
    (spec.gateway === undefined || alias.gateway === spec.gateway) &&
    metricsMatch(alias, spec) &&
    (spec.nhId === undefined || alias.nhId === spec.nhId) &&
    (mtu === 0 || alias.metrics.mtu === mtu) &&
    (advmss === 0 || alias.metrics.advmss === advmss) &&
    pathsMatch(alias, spec)
  );
}

/** Compares next hops in order (fib_nh_match). Ignores weights and the paths of nexthop objects. */
function pathsMatch({ nhId, paths, gateway, dev }: FibAlias, spec: RouteSpec): boolean {
  if (spec.dev !== undefined || spec.gateway !== undefined) return nhId === 0;
  const wanted = spec.paths ?? [];
  if (wanted.length === 0 || nhId !== 0) return true;
  const hops = paths.length === 0 ? [{ gateway, dev }] : paths;
  return hops.every((hop, i) => i < wanted.length && pathMatches(hop, wanted[i]));
}

function pathMatches(hop: Pick<FibAlias, "gateway" | "dev">, { gateway, dev }: FibPathRequest): boolean {
  return (gateway === 0 || hop.gateway === gateway) && (dev === null || hop.dev === dev);
}

/** Deletes the routes that `shouldDelete` selects and returns their number. */
export function routeFlush(
  ns: NetNs,
  shouldDelete: (alias: FibAlias) => boolean,
  family: IpFamily = 4,
): number {
  const removed = routeDump(ns, family).filter(shouldDelete);
  for (const alias of removed) fibDelete(inetOf(ns, family), alias);
  return removed.length;
}

/** Reports whether a table exists. A table is created by its first route and never deleted. */
export function routeHasTable(ns: NetNs, id: number, family: IpFamily = 4): boolean {
  return inetOf(ns, family).rules.tables.has(id);
}

/** Returns every route in dump order, table by table (inet_dump_fib). */
export function routeDump(ns: NetNs, family: IpFamily = 4): FibAlias[] {
  return inetOf(ns, family)
    .rules.tablesInOrder()
    .flatMap((table) => table.routes);
}

/** A route exception, as `ip route show cache` lists it. */
export interface CachedRoute {
  readonly daddr: number;
  readonly dev: NetDevice;
  readonly gateway: number;
  readonly mtu: number;
  readonly locked: boolean;
  readonly redirected: boolean;
  readonly expiresSec: number;
}

/** Returns the unexpired path MTU and redirect exceptions. */
export function routeCacheDump(ns: NetNs, family: IpFamily = 4): CachedRoute[] {
  return routeExceptions(ns, family).map(({ hop, daddr, exception }) => {
    const { dev, gateway } = exception.redirect ?? ("outDst" in hop ? hop.outDst! : hop);
    return { daddr, dev, gateway, ...learntOf(ns, exception) };
  });
}

/** Deletes all path MTU and redirect exceptions (`ip route flush cache`). */
export function routeFlushCache(ns: NetNs, family: IpFamily = 4): void {
  for (const { hop, daddr } of routeExceptions(ns, family)) hop.exceptions!.delete(daddr);
  inetOf(ns, family).flushRoutes();
}

/** Reports whether a route has each metric and lock that a request sets (fib_metrics_match). */
function metricsMatch({ metrics }: FibAlias, spec: RouteSpec): boolean {
  const wanted = metricsOf(spec);
  return (Object.keys(wanted) as (keyof typeof wanted)[]).every(
    (key) => !wanted[key] || wanted[key] === metrics[key],
  );
}
