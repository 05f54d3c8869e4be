/**
 * The IPVS forwarding methods: NAT (masquerading), IPIP tunnelling and direct routing
 * (net/netfilter/ipvs/ip_vs_xmit.c).
 */

import { DROP } from "../core/drop-reason.ts";
import { type Dst, RTN_LOCAL } from "../core/dst.ts";
import {
  type Hook,
  NF_ACCEPT,
  NF_INET_FORWARD,
  NF_INET_LOCAL_OUT,
  NF_STOLEN,
  nfHook,
  type Verdict,
} from "../core/hooks.ts";
import type { NetNs } from "../core/net-ns.ts";
import { IP_CT_NEW, IPSKB_IGNORE_DF, type Skb } from "../core/skb.ts";
import { skbChecksumRefresh } from "../core/skb-checksum.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import {
  IPVS_KNOWN,
  IPVS_REPLY,
  type PacketTrace,
  TRACE_FORWARD,
  TRACE_IPTUNNEL_ENCAP,
  TRACE_IPVS,
} from "../core/trace.ts";
import { ipSelectIdent } from "../ipv4/ip-ident.ts";
import { ipBuildHeader, ipLocalOut, ipOutput } from "../ipv4/ip-output.ts";
import { ipRouteOutput, routeSource, skbSetRoute } from "../ipv4/route/route.ts";
import { dstMtu, updatePmtu } from "../ipv4/route/route-exception.ts";
import { ipv6Of } from "../ipv6/ipv6-net.ts";
import { ipTunnelEcnEncap } from "../wire/ecn.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import {
  ipDaddr,
  ipDecreaseTtl,
  ipFragOff,
  ipHeaderLen,
  ipSaddr,
  ipTos,
  ipTotLen,
  ipTtl,
  l4ChecksumSet,
} from "../wire/inet.ts";
import { IP6_LOOPBACK, type IpAddr, isIp6 } from "../wire/ip-address.ts";
import { IP_DF, IP_HLEN, IPPROTO_IPIP, IPPROTO_TCP, ipChecksumSet } from "../wire/ipv4.ts";
import { rewriteAddress, rewriteTransport } from "../wire/rewrite.ts";
import { TCP_HLEN } from "../wire/tcp.ts";
import { UDP_HLEN } from "../wire/udp.ts";
import type { IpvsConn } from "./conn-record.ts";
import { confirmConntrack, markUntracked, updateConntrack } from "./conntrack.ts";
import { EXPIRED, NO_HOST, sendError, TOO_BIG } from "./send-error.ts";
import type { ServiceKey } from "./service.ts";
import { IP_VS_CONN_F_DROUTE, IP_VS_CONN_F_LOCALNODE, IP_VS_CONN_F_TUNNEL } from "./service.ts";

/**
 * Allowed route types (IP_VS_RT_MODE_*): a local server, a remote server, and a local server for a packet
 * that was not addressed to this host.
 */
const RT_MODE_LOCAL = 1;
const RT_MODE_NON_LOCAL = 2;
const RT_MODE_RDR = 4;
/** Skips the MTU check, for ICMP errors. */
const RT_MODE_NO_MTU = 8;
/** Reserves room for an outer IP header. */
const RT_MODE_TUNNEL = 16;

const LOOPBACK_NET = 127;
/** Minimum IPv4 MTU (RFC 791). */
const IPV4_MIN_MTU = 68;

/** Sends a request by its connection's forwarding method. The caller keeps the packet only on NF_ACCEPT. */
export function ipVsXmit(ns: NetNs, skb: Skb, conn: IpvsConn): Verdict {
  const { method } = conn;
  if (method === IP_VS_CONN_F_LOCALNODE) return sendOrCont(ns, skb, conn, null);
  if (method === IP_VS_CONN_F_TUNNEL) return tunnelXmit(ns, skb, conn, 0);
  return method === IP_VS_CONN_F_DROUTE ? directRouteXmit(ns, skb, conn) : natXmit(ns, skb, conn);
}

/** NAT: rewrites the destination address and port to those of the real server (ip_vs_nat_xmit). */
function natXmit(ns: NetNs, skb: Skb, conn: IpvsConn): Verdict {
  const dst = routeToServer(ns, skb, conn, RT_MODE_LOCAL | RT_MODE_NON_LOCAL | RT_MODE_RDR);
  if (dst === null || dropIfMartian(skb, conn, dst)) return NF_STOLEN;
  // Each read of a connection's field is a call, once V8 has used up its budget for inlining.
  const { daddr, protocol } = conn;
  const l4Off = skb.netOff + ipHeaderLen(skb.view, skb.netOff);
  const from = rewriteAddress(skb.view, skb.netOff, false, daddr);
  ipSendCheck(skb);
  skb.ensureWritable(l4Off, l4Off + (protocol === IPPROTO_TCP ? TCP_HLEN : UDP_HLEN));
  rewriteTransport(skb.view, skb.tail, protocol, l4Off, false, from, daddr, conn.dport);
  skbChecksumRefresh(skb, skb.netOff);
  return natSendOrCont(ns, skb, conn, dst);
}

/** Recomputes the header checksum if option processing may have changed the header (ip_send_check). */
export function ipSendCheck(skb: Skb): void {
  if (skb.opt !== null) ipChecksumSet(skb.view, skb.netOff);
}

/** Direct routing: sends the packet untranslated to the real server's MAC address (ip_vs_dr_xmit). */
function directRouteXmit(ns: NetNs, skb: Skb, conn: IpvsConn): Verdict {
  const dst = routeToServer(ns, skb, conn, RT_MODE_LOCAL | RT_MODE_NON_LOCAL);
  if (dst !== null) ipSendCheck(skb);
  return dst === null ? NF_STOLEN : sendOrCont(ns, skb, conn, dst);
}

/**
 * Tunnelling: encapsulates the packet in IPIP to the real server, which also has the virtual IP
 * (ip_vs_tunnel_xmit). The outer header copies the TOS and TTL. It copies DF unless pmtu_disc is 0, in which
 * case oversized packets are fragmented.
 */
function tunnelXmit(ns: NetNs, skb: Skb, conn: IpvsConn, noMtu: number): Verdict {
  const dst = routeToServer(ns, skb, conn, RT_MODE_LOCAL | RT_MODE_NON_LOCAL | RT_MODE_TUNNEL | noMtu);
  if (dst === null) return NF_STOLEN;
  if (dst.type === RTN_LOCAL) return sendOrCont(ns, skb, conn, dst);
  const { view, netOff } = skb;
  const df = conn.net.sysctl.pmtuDisc !== 0 && (ipFragOff(view, netOff) & IP_DF) !== 0;
  const innerTos = ipTos(view, netOff);
  const tos = ipTunnelEcnEncap(innerTos, innerTos);
  const ttl = ipTtl(view, netOff);
  ipSendCheck(skb);
  const saddr = routeSource(dst, conn.daddr);
  skb.opt = null;
  skb.fragList = null;
  if (skb.trace !== null) skb.trace.add(TRACE_IPTUNNEL_ENCAP, conn.daddr, IPPROTO_IPIP, null);
  const id = ipSelectIdent(ns, saddr, conn.daddr, IPPROTO_IPIP, skb.gsoSegs);
  ipBuildHeader(skb, saddr, conn.daddr, IPPROTO_IPIP, tos, ttl, df, id);
  skb.ipvsProperty = true;
  if (conn.nfct && !confirmConntrack(ns, skb)) return NF_STOLEN;
  skb.ct = null;
  skb.ctInfo = IP_CT_NEW;
  skbSetRoute(skb, dst, conn.daddr);
  ipLocalOut(ns, skb);
  return NF_STOLEN;
}

/** Sends a client's ICMP error about a reply to the real server (ip_vs_icmp_xmit). */
export function ipVsIcmpXmit(ns: NetNs, skb: Skb, conn: IpvsConn, hook: Hook): Verdict {
  if (conn.method === IP_VS_CONN_F_TUNNEL) return tunnelXmit(ns, skb, conn, RT_MODE_NO_MTU);
  if (!conn.masquerades) return ipVsXmit(ns, skb, conn);
  const mode = hook === NF_INET_FORWARD ? RT_MODE_NON_LOCAL : RT_MODE_LOCAL | RT_MODE_NON_LOCAL | RT_MODE_RDR;
  const dst = routeToServer(ns, skb, conn, mode | RT_MODE_NO_MTU);
  if (dst === null || dropIfMartian(skb, conn, dst)) return NF_STOLEN;
  natIcmp(skb, conn, false);
  return natSendOrCont(ns, skb, conn, dst);
}

/**
 * Translates the outer and quoted headers of an ICMP error (ip_vs_nat_icmp). `toClient` is true for an error
 * from the real server.
 */
export function natIcmp(skb: Skb, conn: IpvsConn, toClient: boolean): void {
  const view = skb.view;
  const outer = skb.netOff;
  const icmp = outer + ipHeaderLen(view, outer);
  const inner = icmp + 8;
  const innerL4 = inner + ipHeaderLen(view, inner);
  const addr = toClient ? conn.vaddr : conn.daddr;
  const port = toClient ? conn.vport : conn.dport;
  rewriteAddress(view, outer, toClient, addr);
  ipSendCheck(skb);
  rewriteAddress(view, inner, !toClient, addr);
  if (!isIp6(addr)) ipChecksumSet(view, inner);
  view.setUint16(toClient ? innerL4 + 2 : innerL4, port);
  l4ChecksumSet(view, outer);
  if (skb.trace !== null) traceIpvs(skb.trace, conn, toClient ? IPVS_REPLY : IPVS_KNOWN);
}

/**
 * Returns the route to the real server. For a remote server it also decrements the TTL and checks the MTU
 * (__ip_vs_get_out_rt). On failure, drops the packet and returns null.
 */
function routeToServer(ns: NetNs, skb: Skb, conn: IpvsConn, mode: number): Dst | null {
  const { view, netOff } = skb;
  const { daddr } = conn;
  const dst = ipRouteOutput(ns, daddr, 0, 0, 0, 0);
  if (dst === null) {
    if (conn.dest !== null) conn.dest.route = null;
    sendError(ns, skb, NO_HOST, 0);
    return dropWith(skb, DROP.IP_NOROUTE);
  }
  const { dest } = conn;
  if (dest !== null && dest.route !== dst) {
    ns.kernel.invalidateFlows();
    dest.route = dst;
    dest.routeKnowsHop = conn.method === IP_VS_CONN_F_DROUTE;
  }
  if (dst.type === RTN_LOCAL) {
    const redirected = skb.dst!.type !== RTN_LOCAL;
    if ((mode & RT_MODE_LOCAL) === 0 || (redirected && (mode & RT_MODE_RDR) === 0))
      return dropWith(skb, DROP.IP_NOROUTE);
    return dst;
  }
  if ((mode & RT_MODE_NON_LOCAL) === 0 || isLoopback(ipSaddr(view, netOff)))
    return dropWith(skb, DROP.IP_NOROUTE);
  if (ipTtl(view, netOff) <= 1) {
    snmpInc(isIp6(daddr) ? ipv6Of(ns) : ns, MIB.IpInHdrErrors);
    sendError(ns, skb, EXPIRED, 0);
    return dropWith(skb, DROP.IPVS_TTL);
  }
  ipDecreaseTtl(view, netOff);
  if (skb.trace !== null) skb.trace.add(TRACE_FORWARD, ipTtl(view, netOff), 0, null);
  let mtu = dstMtu(ns, dst, daddr);
  if ((mode & RT_MODE_TUNNEL) !== 0) {
    mtu -= IP_HLEN;
    if (dest === null || mtu < IPV4_MIN_MTU) return dropWith(skb, DROP.PKT_TOO_BIG);
    updateLocalPmtu(ns, skb, mtu);
    if (conn.net.sysctl.pmtuDisc === 0) return dst;
  }
  if (
    (mode & RT_MODE_NO_MTU) === 0 &&
    wireLen(skb) > mtu &&
    // As in Linux, IP output checks the segments of a GSO packet, after the translation.
    skb.gsoSize === 0 &&
    (ipFragOff(view, netOff) & IP_DF) !== 0
  ) {
    sendError(ns, skb, TOO_BIG, mtu);
    // Make the drop report show the route to the real server.
    skb.dst = dst;
    skb.drop(DROP.PKT_TOO_BIG, mtu);
    return null;
  }
  return dst;
}

/** Updates the path MTU directly if the sender is a local socket (maybe_update_pmtu). */
function updateLocalPmtu(ns: NetNs, skb: Skb, mtu: number): void {
  if (skb.dev === null && skb.sk !== null && skb.dst !== null)
    updatePmtu(ns, skb.dst, ipDaddr(skb.view, skb.netOff), mtu);
}

/** The `ref` of a TRACE_IPVS record. A connection without a real server has no service. */
export interface IpvsStep extends Pick<IpvsConn, "vaddr" | "vport" | "daddr" | "dport"> {
  readonly key: ServiceKey | undefined;
  readonly scheduler: string | undefined;
}

/**
 * Adds an IPVS step to a trace. The fields are copied because the record may be reused before the trace is
 * read.
 */
export function traceIpvs(
  trace: PacketTrace,
  { vaddr, vport, daddr, dport, dest }: IpvsConn,
  step: number,
): void {
  const ref: IpvsStep = {
    vaddr,
    vport,
    daddr,
    dport,
    key: dest?.service.key,
    scheduler: dest?.service.options.scheduler,
  };
  trace.add(TRACE_IPVS, step, 0, ref);
}

function dropWith(skb: Skb, reason: number): null {
  skb.drop(reason);
  return null;
}

/**
 * Drops a packet that must not be translated to a local address, and reports whether it did: an external one for a
 * loopback address, or a tracked one of a synchronised connection, whose reply tuple could exist already.
 */
function dropIfMartian(skb: Skb, conn: IpvsConn, dst: Dst): boolean {
  if (dst.type !== RTN_LOCAL) return false;
  if (conn.isSynced && skb.ct !== null) skb.drop(DROP.IPVS_SYNC_LOCAL);
  else if (isLoopback(conn.daddr) && skb.iif !== 0) skb.drop(DROP.IP_MARTIAN);
  else return false;
  return true;
}

/**
 * Updates conntrack and sends a translated packet, or accepts it if the server is local
 * (ip_vs_nat_send_or_cont).
 */
function natSendOrCont(ns: NetNs, skb: Skb, conn: IpvsConn, dst: Dst): Verdict {
  skb.ipvsProperty = true;
  if (conn.nfct) updateConntrack(skb, conn, true);
  else markUntracked(skb);
  return dst.type === RTN_LOCAL ? NF_ACCEPT : send(ns, skb, dst, conn);
}

/** Sends an untranslated packet, or accepts it if `dst` is null or local (ip_vs_send_or_cont). */
function sendOrCont(ns: NetNs, skb: Skb, conn: IpvsConn, dst: Dst | null): Verdict {
  skb.ipvsProperty = true;
  if (!conn.nfct) markUntracked(skb);
  return dst === null || dst.type === RTN_LOCAL ? NF_ACCEPT : send(ns, skb, dst, conn);
}

function send(ns: NetNs, skb: Skb, dst: Dst, { dest, daddr }: IpvsConn): Verdict {
  // IPVS has checked the MTU of its own route. If NAT then leads to a narrower one, the packet is fragmented.
  if (skb.gsoSize === 0) skb.ipcb |= IPSKB_IGNORE_DF;
  const knowsHop = dest === null || dest.routeKnowsHop;
  skbSetRoute(skb, dst, knowsHop ? daddr : ipDaddr(skb.view, skb.netOff));
  if (nfHook(ns, NF_INET_LOCAL_OUT, skb, null, dst.dev) === NF_ACCEPT) {
    // Netfilter NAT may have restored the original destination address.
    if (!knowsHop && skb.dst === dst) skbSetRoute(skb, dst, ipDaddr(skb.view, skb.netOff));
    ipOutput(skb);
  }
  // A local client learns nothing about a stolen packet.
  ns.kernel.xmitError = null;
  return NF_STOLEN;
}

function isLoopback(addr: IpAddr): boolean {
  return addr >>> 24 === LOOPBACK_NET || addr === IP6_LOOPBACK;
}

/** Returns the length that must fit the MTU: that of the largest fragment, for a reassembled IPv6 packet. */
function wireLen({ view, netOff, protocol, fragMaxSize }: Skb): number {
  return protocol === ETH_P_IPV6 && fragMaxSize !== 0 ? fragMaxSize : ipTotLen(view, netOff);
}
