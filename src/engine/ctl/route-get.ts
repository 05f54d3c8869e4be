/** Looks up the route that a packet would take, like RTM_GETROUTE (inet_rtm_getroute in net/ipv4/route.c). */

import { type Errno, SysError } from "../../util/errors.ts";
import { DROP } from "../core/drop-reason.ts";
import type { Dst } from "../core/dst.ts";
import type { Flowi } from "../core/flowi.ts";
import { FLOWI_FLAG_LOOSE_OIF } from "../core/flowi.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { RouteException } from "../core/route-exceptions.ts";
import { IPSKB_DOREDIRECT } from "../core/skb.ts";
import { type FibAlias, RT_TABLE_MAIN } from "../inet/fib.ts";
import { fibLookup } from "../inet/fib-rules.ts";
import { ipBuildHeader } from "../ipv4/ip-output.ts";
import { type Ipv4Net, ipv4Of } from "../ipv4/ipv4-net.ts";
import { IPTOS_RT_MASK, ipRouteInputKey, ipRouteOutputKey, routeSource } from "../ipv4/route/route.ts";
import { pmtuOf, routeExceptionOf } from "../ipv4/route/route-exception.ts";
import { ipv6Of } from "../ipv6/ipv6-net.ts";
import { ip6Lookup } from "../ipv6/route.ts";
import { SEC } from "../sim/sim.ts";
import { ipNeedsZone, isIp6 } from "../wire/ip-address.ts";
import { IPPROTO_UDP } from "../wire/ipv4.ts";
import { UDP_HLEN, writeUdp } from "../wire/udp.ts";

/** The packet to route. Unspecified fields are 0 or null. */
export interface RouteQuery {
  readonly daddr: number;
  readonly saddr: number;
  readonly oif: number;
  /** The input device, or null for a locally generated packet. */
  readonly iif: NetDevice | null;
  readonly mark: number;
  readonly tos: number;
  readonly proto: number;
  readonly sport: number;
  readonly dport: number;
  readonly uid: number;
}

/** A query with every field unspecified. */
export const EMPTY_ROUTE_QUERY: RouteQuery = {
  daddr: 0,
  saddr: 0,
  oif: 0,
  iif: null,
  mark: 0,
  tos: 0,
  proto: 0,
  sport: 0,
  dport: 0,
  uid: 0,
};

/** The result of `ip route get`. */
export interface RouteResult {
  readonly dst: Dst;
  readonly source: number;
  /** The route's table. The kernel reports the main table as long as the policy rules are unchanged. */
  readonly table: number;
  /** The route's TOS, or 0 if it matches any TOS. */
  readonly tos: number;
  /** Whether the sender would get an ICMP redirect. */
  readonly redirects: boolean;
  /** The destination's route exception (path MTU or redirect), or null. */
  readonly learnt: LearntRoute | null;
}

export interface LearntRoute {
  /** Path MTU, or 0 if none was learnt. */
  readonly mtu: number;
  /** Whether the MTU is locked because the reported value was below route.min_pmtu. */
  readonly locked: boolean;
  /** Whether an ICMP redirect replaced the gateway. */
  readonly redirected: boolean;
  readonly expiresSec: number;
}

export function learntOf(ns: NetNs, e: RouteException): LearntRoute {
  const expiresSec = Math.floor((e.expiresNs - ns.kernel.sim.now) / SEC);
  return { mtu: pmtuOf(ns, e), locked: e.locked, redirected: e.redirect !== null, expiresSec };
}

/** Routes a locally generated packet, or one that arrived on `iif`. Throws SysError if there is no route. */
export function routeGet(ns: NetNs, query: RouteQuery): RouteResult {
  const net = ipv4Of(ns);
  const { daddr, saddr } = query;
  const hop6 = lookup6(ns, query);
  const { dst, redirects } =
    hop6 !== null
      ? { dst: hop6.outDst!, redirects: false }
      : query.iif === null
        ? outputRoute(net, query)
        : inputRoute(net, query, query.iif);
  const found = hop6 ?? (net.rules.custom || query.tos !== 0 ? lookup(net, query) : null);
  const e = routeExceptionOf(ns, dst, daddr);
  return {
    dst,
    source: saddr !== 0 ? saddr : routeSource(dst, daddr),
    table: hop6?.table ?? (found === null || !net.rules.custom ? RT_TABLE_MAIN : found.table),
    tos: found === null ? 0 : found.tos,
    redirects,
    learnt: e === null ? null : learntOf(ns, e),
  };
}

/** Returns the FIB entry that matches the packet (RTM_F_FIB_MATCH). */
export function routeMatch(ns: NetNs, query: RouteQuery): FibAlias {
  routeGet(ns, query);
  const found = lookup6(ns, query) ?? lookup(ipv4Of(ns), query);
  if (found === null) throw new SysError("ENETUNREACH");
  return found.owner ?? found;
}

/** Fills in the namespace's flow key from a query. */
function flowOf({ fl4 }: Ipv4Net, query: RouteQuery): Flowi {
  const { daddr, saddr, oif, mark, tos, proto, sport, dport, uid } = query;
  fl4.initOutput(daddr, saddr, oif, mark, tos).setTransport(proto, sport, dport);
  fl4.uid = uid;
  return fl4;
}

function lookup(net: Ipv4Net, query: RouteQuery): FibAlias | null {
  const fl4 = flowOf(net, query);
  fl4.tos &= IPTOS_RT_MASK;
  if (query.iif !== null) fl4.iif = query.iif.ifindex;
  return fibLookup(net, fl4);
}

/** Returns the next hop for an IPv6 query, or null for IPv4 (inet6_rtm_getroute). */
function lookup6(ns: NetNs, query: RouteQuery): FibAlias | null {
  if (ns.ipv6 === null || !isIp6(query.daddr)) return null;
  const fl = flowOf(ipv4Of(ns), query);
  if (query.iif !== null) fl.iif = query.iif.ifindex;
  if (query.saddr !== 0 && !ipNeedsZone(query.daddr)) fl.flags = FLOWI_FLAG_LOOSE_OIF;
  const found = ip6Lookup(ipv6Of(ns), fl);
  if (found === null) throw new SysError(fl.error);
  return found;
}

interface Found {
  readonly dst: Dst;
  readonly redirects: boolean;
}

function outputRoute(net: Ipv4Net, query: RouteQuery): Found {
  const fl4 = flowOf(net, query);
  const dst = ipRouteOutputKey(net, fl4);
  if (dst === null) throw new SysError(fl4.error);
  return { dst, redirects: false };
}

/** Builds a packet and routes it as if it had been received (inet_rtm_getroute_build_skb). */
function inputRoute(net: Ipv4Net, query: RouteQuery, iif: NetDevice): Found {
  const { daddr, saddr, mark, tos, proto, sport, dport } = query;
  const { ns } = net;
  const skb = ns.kernel.pool.alloc(UDP_HLEN);
  const at = skb.put(UDP_HLEN);
  writeUdp(skb.view, at, sport, dport, UDP_HLEN);
  ipBuildHeader(skb, saddr, daddr, proto || IPPROTO_UDP, tos, 0, false, 0);
  skb.netOff = skb.data;
  skb.dev = iif;
  skb.mark = mark;
  const reason = ipRouteInputKey(ns, skb, daddr, saddr, tos, iif, true);
  const { dst } = skb;
  const redirects = (skb.ipcb & IPSKB_DOREDIRECT) !== 0;
  skb.consume();
  if (reason !== 0) throw new SysError(reason === DROP.IP_RPFILTER ? "EXDEV" : "EINVAL");
  const errno = errnoOf(net, dst!);
  if (errno !== null) throw new SysError(errno);
  return { dst: dst!, redirects };
}

function errnoOf({ noRouteDst, hostUnreachDst, prohibitDst, blackholeDst }: Ipv4Net, dst: Dst): Errno | null {
  if (dst === noRouteDst) return "ENETUNREACH";
  if (dst === hostUnreachDst) return "EHOSTUNREACH";
  if (dst === prohibitDst) return "EACCES";
  return dst === blackholeDst ? "EINVAL" : null;
}
