/** IPv6 route lookups and address classification (net/ipv6/route.c). */

import { type Dst, type RouteType, RTN_ANYCAST, RTN_LOCAL, RTN_MULTICAST, RTN_UNICAST } from "../core/dst.ts";
import { type FlowRecorder, rec } from "../core/flow-cache/recorder.ts";
import type { Flowi } from "../core/flowi.ts";
import { FLOWI_FLAG_REACHABLE } from "../core/flowi.ts";
import type { NetDevice } from "../core/net-device.ts";
import { IFF_LOOPBACK } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { errnoOf, type FibAlias, RT_SCOPE_UNIVERSE, RT_TABLE_LOCAL } from "../inet/fib.ts";
import { fibLookup } from "../inet/fib-rules.ts";
import { isRouterDown } from "../inet/fib-table.ts";
import { neighLookup } from "../inet/neighbour.ts";
import { dissectFlow, flowHash } from "../ipv4/route/fib-multipath.ts";
import { ipDaddr, ipSaddr, ipTos } from "../wire/inet.ts";
import { IP6_LOOPBACK, type IpAddr, ipHash, ipIsMulticast, ipNeedsZone } from "../wire/ip-address.ts";
import { ip6FlowLabel } from "../wire/ipv6.ts";
import { in6DevOf } from "./inet6-device.ts";
import { type Ipv6Net, ipv6Of } from "./ipv6-net.ts";
import { ip6SelectSource } from "./source-address.ts";

/** Selects a next hop by the flow's addresses and its label or ports (rt6_multipath_hash, fib6_select_path). */
function selectPath({ ns, sysctls }: Ipv6Net, fl: Flowi, found: FibAlias, label: number): FibAlias {
  const policy = sysctls.fibMultipathHashPolicy;
  if (policy > 1)
    ns.kernel.noteNotModelled("IPv6 multipath hash policies 2 and 3", "policy 0 applies", "none");
  const sport = policy === 1 ? fl.sport : label >>> 16;
  const dport = policy === 1 ? fl.dport : label & 0xffff;
  const hash = flowHash(ipHash(fl.saddr), ipHash(fl.daddr), sport, dport, fl.proto, ns.kernel.hashKey);
  const { paths } = found.owner!;
  let fallback: FibAlias | null = null;
  for (let i = 0; i < paths.length; i++) {
    if (paths[i].upperBound < 0 || ((fl.flags & FLOWI_FLAG_REACHABLE) !== 0 && isRouterDown(paths[i])))
      continue;
    if (hash <= paths[i].upperBound) return paths[i];
    fallback ??= paths[i];
  }
  return fallback ?? found;
}

/** Returns the next hop of a flow, or null with the errno in `fl.error`. */
export function ip6Lookup(net: Ipv6Net, fl: Flowi, label = 0): FibAlias | null {
  if (net.confAll.forwarding === 0) fl.flags |= FLOWI_FLAG_REACHABLE;
  const found = fibLookup(net, fl);
  // Linux turns a unicast route through lo into a reject route, because packets would loop.
  const isLoop = found?.type === RTN_UNICAST && (found.dev!.flags & IFF_LOOPBACK) !== 0;
  if (found === null || isLoop || found.outDst === null) {
    fl.error = found === null || isLoop ? "ENETUNREACH" : errnoOf(found.type);
    return null;
  }
  fl.isMultipath = found.owner !== null && found.dev!.ifindex !== fl.oif;
  const path = fl.isMultipath ? selectPath(net, fl, found, label) : found;
  if (rec !== null && (fl.flags & FLOWI_FLAG_REACHABLE) !== 0) recordRouter(rec, path);
  return path;
}

/** Makes a flow depend on the router that a host has chosen, even if its path ends before the neighbour layer. */
function recordRouter(recorder: FlowRecorder, { dev, gateway }: FibAlias): void {
  if (gateway === 0 || dev!.hardHeaderLen === 0) return;
  const router = neighLookup(dev!.ns, dev!, gateway);
  if (router === null) recorder.abort("a route that depends on neighbour state");
  else recorder.hop(router);
}

/** Routes a received unicast whose header is at `netOff`. Returns null with the errno in `net.fl.error`. */
export function ip6RouteInput(net: Ipv6Net, skb: Skb, dev: NetDevice): Dst | null {
  const { view, netOff } = skb;
  const daddr = ipDaddr(view, netOff);
  // DNAT to ::1 fails too (rt6_need_strict): IPv6 has no route_localnet.
  const oif = ipNeedsZone(daddr) || daddr === IP6_LOOPBACK ? dev.ifindex : 0;
  const fl = net.fl.initOutput(daddr, ipSaddr(view, netOff), oif, skb.mark, ipTos(view, netOff));
  fl.iif = dev.ifindex;
  dissectFlow(skb, netOff, fl);
  return ip6Lookup(net, fl, ip6FlowLabel(view, netOff))?.outDst ?? null;
}

/** Routes a local packet. Returns null with the errno in `fl.error`. */
export function ip6RouteOutput(ns: NetNs, fl: Flowi): Dst | null {
  const net = ipv6Of(ns);
  let found = ip6Lookup(net, fl);
  if (found === null && fl.saddr === 0 && net.rules.custom) {
    // A rule may name the source that the packet is going to get (ip6_dst_lookup_tail).
    fl.saddr = ip6SelectSource(net, null, fl.daddr);
    found = ip6Lookup(net, fl);
  }
  if (found === null) return null;
  return ipIsMulticast(fl.daddr) ? in6DevOf(found.dev!)!.multicastDst : found.outDst;
}

/** Returns the source address for packets to `daddr` on a route, or 0 if there is none (ip6_route_get_saddr). */
export function ip6RouteSource(dst: Dst, daddr: IpAddr): IpAddr {
  return dst.prefSrc || ip6SelectSource(ipv6Of(dst.dev.ns), in6DevOf(dst.idev), daddr);
}

/** Classifies an address as local, multicast or unicast. If `dev` is set, other devices' addresses are unicast. */
export function ip6AddrType(ns: NetNs, dev: NetDevice | null, addr: IpAddr): RouteType {
  if (ipIsMulticast(addr)) return RTN_MULTICAST;
  const found = ipv6Of(ns)
    .rules.index(RT_TABLE_LOCAL)
    .lookup(addr, 0, dev?.ifindex ?? 0, RT_SCOPE_UNIVERSE);
  return found?.type === RTN_LOCAL ? RTN_LOCAL : RTN_UNICAST;
}

/** Reports whether this is one of the router's anycast addresses (ipv6_chk_acast_addr). */
export function ip6IsAnycast(ns: NetNs, addr: IpAddr): boolean {
  return ipv6Of(ns).rules.index(RT_TABLE_LOCAL).lookup(addr, 0, 0, RT_SCOPE_UNIVERSE)?.type === RTN_ANYCAST;
}
