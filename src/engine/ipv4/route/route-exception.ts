/**
 * Per-destination route exceptions learned from ICMP: path MTUs and redirects (struct fib_nh_exception,
 * net/ipv4/route.c). Each next hop has its own.
 */

import { Dst } from "../../core/dst.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { RouteException } from "../../core/route-exceptions.ts";
import { IPSKB_FORWARDED, type Skb } from "../../core/skb.ts";
import type { FibAlias, FibPath } from "../../inet/fib.ts";
import { inetOf, inetOfAddr } from "../../inet/inet-net.ts";
import { SEC } from "../../sim/sim.ts";
import { type IpAddr, type IpFamily, ipFamily, isIp6 } from "../../wire/ip-address.ts";
import { IP6_HLEN, IPV6_MAXPLEN, IPV6_MIN_MTU } from "../../wire/ipv6.ts";
import { ipv4Of } from "../ipv4-net.ts";

/** Maximum IPv4 MTU. */
const IP_MAX_MTU = 0xffff;
/** Lifetime of a redirect (ip_rt_gc_timeout). */
const REDIRECT_LIFETIME_NS = 300 * SEC;

/** Returns the unexpired exception for `daddr`, or null. */
export function routeExceptionOf(ns: NetNs, dst: Dst, daddr: number): RouteException | null {
  const { exceptions } = dst.plain;
  return exceptions === null || exceptions.isEmpty ? null : exceptions.find(daddr, ns.kernel.sim);
}

/**
 * Applies any redirect for `daddr` to the result of a lookup. As in Linux, a socket or a tunnel keeps a redirected route
 * that it has cached until a lookup finds it expired.
 */
export function redirected(ns: NetNs, dst: Dst, daddr: IpAddr): Dst {
  const { exceptions } = dst;
  if (exceptions === null || exceptions.isEmpty) return dst;
  const e = exceptions.find(daddr, ns.kernel.sim);
  if (e === null && exceptions.delete(daddr)) ipv4Of(ns).flushRoutes();
  return e?.redirect ?? dst;
}

interface ListedException {
  readonly hop: FibAlias | FibPath;
  readonly daddr: IpAddr;
  readonly exception: RouteException;
}

/** Returns the unexpired exceptions of all routes and nexthop objects. */
export function routeExceptions(ns: NetNs, family: IpFamily): ListedException[] {
  const { nexthops } = ipv4Of(ns);
  const hops = [
    ...nexthops.list.flatMap((nexthop) => nexthops.pathsOf(nexthop)),
    ...inetOf(ns, family)
      .rules.tablesInOrder()
      .flatMap(({ routes }) => routes.flatMap((route) => route.hops)),
  ].filter(({ dev, exceptions }) => dev !== null && !exceptions!.isEmpty);
  return [...new Map(hops.map((hop) => [hop.exceptions!, hop]))].flatMap(([exceptions, hop]) =>
    exceptions.destinations().flatMap((daddr) => {
      const exception = exceptions.find(daddr, ns.kernel.sim);
      return exception !== null && ipFamily(daddr) === family ? { hop, daddr, exception } : [];
    }),
  );
}

/** Adjusts the path MTUs through a device to its new MTU (fib_sync_mtu, rt6_exceptions_update_pmtu). */
export function syncPmtus(dev: NetDevice, family: IpFamily, oldMtu: number): void {
  // A device that is down has no routes, and most get their MTU then.
  if (!dev.isUp) return;
  for (const { hop, exception } of routeExceptions(dev.ns, family))
    if (hop.dev === dev) exception.deviceMtuChanged(dev.mtu, oldMtu);
}

/** Returns the path MTU of an exception, or 0 if it has none or that is suspended. */
export function pmtuOf(ns: NetNs, e: RouteException): number {
  return e.failedGeneration === ipv4Of(ns).routeGeneration ? 0 : e.pmtu;
}

/** Suspends the path MTU of a local packet whose next hop does not answer, until the routes change (ipv4_link_failure). */
export function suspendPmtu(ns: NetNs, { dst, ipcb }: Skb, daddr: IpAddr): void {
  const e = dst === null || (ipcb & IPSKB_FORWARDED) !== 0 ? null : routeExceptionOf(ns, dst, daddr);
  if (e === null || pmtuOf(ns, e) === 0) return;
  ipv4Of(ns).flushRoutes();
  e.failedGeneration = ipv4Of(ns).routeGeneration;
}

/** Returns the MTU to `daddr`: the learned path MTU, else the route's MTU, else the device's (ipv4_mtu). */
export function dstMtu(ns: NetNs, dst: Dst, daddr: number): number {
  if (dst.xfrm !== null) return dst.xfrm.mtu(daddr);
  const e = routeExceptionOf(ns, dst, daddr);
  return e !== null && pmtuOf(ns, e) !== 0 ? e.pmtu : mtuOfRoute(dst, daddr);
}

/** Reports whether the path MTU to `daddr` is locked (ip_mtu_locked). */
export function dstMtuLocked(ns: NetNs, dst: Dst, daddr: number): boolean {
  if (dst.metrics.mtuLocked) return true;
  const e = routeExceptionOf(ns, dst, daddr);
  return e !== null && e.pmtu !== 0 && e.locked;
}

/**
 * Returns the MTU for forwarding. A learned path MTU applies only under IPsec, if it is locked, or if
 * ip_forward_use_pmtu is set (ip_dst_mtu_maybe_forward).
 */
export function dstMtuForward(ns: NetNs, dst: Dst, daddr: number): number {
  const usesPmtu =
    dst.xfrm !== null || ipv4Of(ns).sysctls.ipForwardUsePmtu !== 0 || dstMtuLocked(ns, dst, daddr);
  return usesPmtu ? dstMtu(ns, dst, daddr) : mtuOfRoute(dst, daddr);
}

/** Returns the MTU of a route, ignoring exceptions. `daddr` selects the family. */
export function mtuOfRoute(dst: Dst, daddr: IpAddr = 0): number {
  const { ipv6 } = dst.dev.ns;
  if (ipv6 !== null && isIp6(daddr))
    return Math.min(dst.metrics.mtu || ipv6.deviceMtu(dst.dev), IP6_HLEN + IPV6_MAXPLEN);
  const mtu = dst.metrics.mtu !== 0 ? dst.metrics.mtu : dst.dev.mtu;
  return mtu < IP_MAX_MTU ? mtu : IP_MAX_MTU;
}

/** Returns the output MTU for a routed packet to `daddr` (ip_skb_dst_mtu). */
export function skbDstMtu(ns: NetNs, skb: Skb, daddr: number): number {
  const dst = skb.dst!;
  const forwarded = (skb.ipcb & IPSKB_FORWARDED) !== 0;
  return forwarded ? dstMtuForward(ns, dst, daddr) : dstMtu(ns, dst, daddr);
}

/** Records a path MTU reported by an ICMP error or a tunnel (__ip_rt_update_pmtu). */
export function updatePmtu(ns: NetNs, { plain: dst }: Dst, daddr: number, mtu: number): void {
  const net = inetOfAddr(ns, daddr);
  // IPv6 ignores the lock, because its routers do not fragment.
  if (dst.exceptions === null || (!isIp6(daddr) && dstMtuLocked(ns, dst, daddr))) return;
  const old = dstMtu(ns, dst, daddr);
  if (isIp6(daddr) && (mtu < IPV6_MIN_MTU || mtu >= old)) return;
  if (old < mtu) return;
  const minPmtu = isIp6(daddr) ? IPV6_MIN_MTU : ipv4Of(ns).sysctls.routeMinPmtu;
  const locked = mtu < minPmtu;
  const pmtu = locked ? Math.min(old, minPmtu) : mtu;
  const lifeNs = net.sysctls.routeMtuExpires * SEC;
  const { sim } = ns.kernel;
  const known = routeExceptionOf(ns, dst, daddr);
  if (known !== null && pmtuOf(ns, known) === pmtu && !locked && sim.now < known.expiresNs - lifeNs / 2)
    return;
  // The next packet may use any next hop of a multipath route, so update them all.
  for (const hop of dst.siblings ?? [dst]) {
    const e = hop.exceptions!.renew(daddr, sim, lifeNs);
    e.pmtu = pmtu;
    e.locked = locked;
  }
  net.flushRoutes();
}

/**
 * Records the path MTU that the tunnel `dev` has found for a packet (skb_dst_update_pmtu). IPv4 repeats the lookup
 * through that device, unless it is a bridge port. So a route through a VLAN or macvlan device above it learns nothing.
 */
export function skbUpdatePmtu({ dst }: Skb, dev: NetDevice, daddr: IpAddr, mtu: number): void {
  if (dst !== null && (dst.dev === dev || dev.bridgePort !== null || isIp6(daddr)))
    updatePmtu(dev.ns, dst, daddr, mtu);
}

/** Records a validated redirect for `daddr` (__ip_do_redirect). */
export function updateRedirect(ns: NetNs, { plain: dst }: Dst, daddr: number, gateway: number): void {
  if (dst.exceptions === null) return;
  const redirect = new Dst(dst.type, dst.dev, gateway, dst.prefSrc, dst.metrics);
  redirect.exceptions = dst.exceptions;
  redirect.siblings = dst.siblings;
  dst.exceptions.renew(daddr, ns.kernel.sim, REDIRECT_LIFETIME_NS).redirect = redirect;
  ipv4Of(ns).flushRoutes();
}
