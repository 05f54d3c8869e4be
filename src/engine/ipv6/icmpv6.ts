/** ICMPv6 output (RFC 4443; net/ipv6/icmp.c): errors, echo replies and their rate limits. */

import { DROP } from "../core/drop-reason.ts";
import { type Dst, RTN_LOCAL } from "../core/dst.ts";
import { FLOWI_FLAG_LOOSE_OIF } from "../core/flowi.ts";
import { IFF_LOOPBACK } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { hasConntrack, IPSKB_IGNORE_DF, PACKET_HOST, type Skb } from "../core/skb.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { inetInputDev } from "../inet/inet-net.ts";
import { ip6BuildHeader } from "../inet/ip6-header.ts";
import { attachConntrack, icmpGlobalAllow, icmpOutCount } from "../ipv4/icmp.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { skbSetRoute } from "../ipv4/route/route.ts";
import { routeExceptionOf } from "../ipv4/route/route-exception.ts";
import { skbXfrmLookup } from "../ipv4/route/route-xfrm.ts";
import { MS } from "../sim/sim.ts";
import { ICMP_HLEN, icmpCode, icmpRest, icmpType, writeIcmp } from "../wire/icmp.ts";
import { ICMPV6_ECHO_REPLY, ICMPV6_PKT_TOOBIG, icmpv6IsError, isNdiscType } from "../wire/icmpv6.ts";
import {
  ipDaddr,
  ipFragOff,
  ipHeaderLen,
  ipIsFragment,
  ipProtocol,
  ipSaddr,
  ipTos,
  l4ChecksumSet,
} from "../wire/inet.ts";
import { type IpAddr, ipIsMulticast, ipNeedsZone, ipNetwork } from "../wire/ip-address.ts";
import { IP_OFFSET, IPPROTO_ICMPV6 } from "../wire/ipv4.ts";
import { IP6_HLEN, IPV6_MIN_MTU } from "../wire/ipv6.ts";
import { in6DevOf } from "./inet6-device.ts";
import { ip6HopLimit, ip6LocalOut } from "./ip6-output.ts";
import { type Ipv6Net, ipv6Of } from "./ipv6-net.ts";
import { ip6AddrType, ip6IsAnycast, ip6RouteOutput, ip6RouteSource } from "./route.ts";

/** An error quotes as much as fits the minimum MTU. */
const QUOTE_MAX = IPV6_MIN_MTU - IP6_HLEN - ICMP_HLEN;

/** Reports whether an error may be sent about a packet (RFC 4443 2.4 e). */
function maySendError({ view, netOff, tail, pktType }: Skb, type: number): boolean {
  if (netOff < 0 || netOff + IP6_HLEN > tail) return false;
  if (type !== ICMPV6_PKT_TOOBIG && (pktType !== PACKET_HOST || ipIsMulticast(ipDaddr(view, netOff))))
    return false;
  if (ipProtocol(view, netOff) !== IPPROTO_ICMPV6 || (ipFragOff(view, netOff) & IP_OFFSET) !== 0) return true;
  const l4 = netOff + ipHeaderLen(view, netOff);
  return l4 < tail ? !icmpv6IsError(icmpType(view, l4)) : ipIsFragment(view, netOff);
}

/**
 * Sends an error about the packet whose header is at `netOff` (icmp6_send). `info` is the MTU or the pointer. The
 * caller keeps the packet, which needs no route.
 */
export function icmpv6Send(ns: NetNs, skb: Skb, type: number, code: number, info: number): void {
  if (maySendError(skb, type)) respond(ipv6Of(ns), skb, type, code, info);
}

/** Answers the echo request at `transOff`, without consuming it (icmpv6_echo_reply). */
export function icmpv6EchoReply(net: Ipv6Net, skb: Skb): void {
  respond(net, skb, ICMPV6_ECHO_REPLY, icmpCode(skb.view, skb.transOff), icmpRest(skb.view, skb.transOff));
}

/** Applies the limit per destination, which is looser for shorter route prefixes (icmpv6_xrlim_allow). */
function peerAllow(net: Ipv6Net, dst: Dst, daddr: IpAddr): boolean {
  if ((dst.dev.flags & IFF_LOOPBACK) !== 0) return true;
  const { now } = net.ns.kernel.sim;
  const prefixLen = routeExceptionOf(net.ns, dst, daddr) === null ? dst.prefixLen : 128;
  if (net.peers.get(daddr, now).allow(now, (net.sysctls.icmpRatelimit >> ((128 - prefixLen) >> 5)) * MS))
    return true;
  snmpInc(net, MIB.IcmpOutRateLimitHost);
  return false;
}

/** Returns the source address that a response to `cause` must have, or 0 to leave the choice to its route. */
function responseSource(net: Ipv6Net, cause: Skb, isError: boolean): IpAddr {
  const target = ipDaddr(cause.view, cause.netOff);
  if (ip6AddrType(net.ns, null, target) === RTN_LOCAL || (isError && ip6IsAnycast(net.ns, target)))
    return target;
  const inbound = isError ? net.ns.deviceByIndex(cause.iif) : undefined;
  const in6 = inbound === undefined ? null : in6DevOf(inbound);
  // An error prefers an address of the device that the packet arrived on.
  return in6 === null ? 0 : ip6RouteSource(in6.multicastDst, ipSaddr(cause.view, cause.netOff));
}

/** Reports whether `daddr` is an own anycast address, or that of an on-link subnet (ipv6_anycast_destination). */
function leadsToAnycast({ isAnycast, gateway, prefixLen }: Dst, daddr: IpAddr): boolean {
  return isAnycast || (gateway === 0 && prefixLen < 127 && ipNetwork(daddr, prefixLen) === daddr);
}

function respond(net: Ipv6Net, cause: Skb, type: number, code: number, rest: number): void {
  const { ns } = net;
  const { view, netOff, tail } = cause;
  const daddr = ipSaddr(view, netOff);
  const global = ipv4Of(ns).icmpGlobal;
  if (daddr === 0 || ipIsMulticast(daddr) || global.sending6) return;
  const isLimited = net.icmpRatemask[type] !== 0;
  const isLooped = cause.dev !== null && (cause.dev.flags & IFF_LOOPBACK) !== 0;
  if (isLimited && !isLooped && !icmpGlobalAllow(ipv4Of(ns))) return;
  const isError = icmpv6IsError(type);
  const source = responseSource(net, cause, isError);
  const oif = !isError || ipNeedsZone(daddr) ? (inetInputDev(cause)?.ifindex ?? 0) : 0;
  const mark = net.sysctls.fwmarkReflect !== 0 ? cause.mark : 0;
  const fl = net.fl
    .initOutput(daddr, source, oif, mark, 0)
    .setTransport(IPPROTO_ICMPV6, 0, (type << 8) | code);
  if (source !== 0 && !ipNeedsZone(daddr)) fl.flags = FLOWI_FLAG_LOOSE_OIF;
  const dst = ip6RouteOutput(ns, fl);
  if (dst === null && !isError) cause.trace?.unanswered(DROP.IP_NOROUTE, cause.dev, daddr);
  if (dst === null) snmpInc(net, MIB.IpOutNoRoutes);
  if (dst === null || (isError && leadsToAnycast(dst, daddr)) || (isLimited && !peerAllow(net, dst, daddr)))
    return;
  const saddr = source || ip6RouteSource(dst, daddr);
  if (saddr === 0) return;
  const body = isError
    ? cause.bytes.subarray(netOff, Math.min(tail, netOff + QUOTE_MAX))
    : cause.bytes.subarray(cause.transOff + ICMP_HLEN, tail);
  const skb = ns.kernel.pool.alloc(ICMP_HLEN + body.length);
  writeIcmp(skb.view, skb.put(ICMP_HLEN), type, code, rest);
  skb.bytes.set(body, skb.put(body.length));
  skb.standInSum = cause.standInSum;
  if (isError) skb.reportsOn(cause);
  else skb.daemon = cause.daemon;
  skb.mark = mark;
  skb.ipcb = IPSKB_IGNORE_DF;
  if (isError && hasConntrack(cause)) attachConntrack(skb, cause);
  ns.kernel.enter();
  global.sending6 = true;
  icmpv6Push(skb, dst, saddr, daddr, isError ? 0 : ipTos(view, netOff), ip6HopLimit(dst, daddr));
  global.sending6 = false;
  ns.kernel.leave();
}

/** Adds the IPv6 header and the checksum to the message at `data`, and sends it along `dst`. Consumes the packet. */
export function icmpv6Push(
  skb: Skb,
  dst: Dst,
  saddr: IpAddr,
  daddr: IpAddr,
  tclass: number,
  hopLimit: number,
): void {
  const net = ipv6Of(dst.dev.ns);
  const type = icmpType(skb.view, skb.data);
  skbSetRoute(skb, dst, daddr);
  ip6BuildHeader(skb, saddr, daddr, IPPROTO_ICMPV6, tclass, hopLimit, !isNdiscType(type));
  l4ChecksumSet(skb.view, skb.data);
  skbXfrmLookup(net.ns, skb);
  icmpOutCount(net, type);
  if (!ip6LocalOut(net.ns, skb)) snmpInc(net, MIB.IpOutDiscards);
}
