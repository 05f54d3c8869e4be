/**
 * Sends the ICMP errors and TCP resets of REJECT (nf_reject_ipv4.c, nf_reject_ipv6.c). The caller keeps
 * ownership of the rejected packet.
 */

import { devQueueXmit } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_BROADCAST, RTN_MULTICAST } from "../core/dst.ts";
import type { NetNs } from "../core/net-ns.ts";
import { nfBridgeOf } from "../core/nf-bridge.ts";
import { hasConntrack, IPSKB_FORWARDED, type Skb } from "../core/skb.ts";
import { attachConntrack, icmpSend } from "../ipv4/icmp.ts";
import { ipBuildHeader, ipDefaultTtl, ipLocalOut, ipRouteMeHarder } from "../ipv4/ip-output.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { ipRouteOutput } from "../ipv4/route/route.ts";
import { icmpv6Send } from "../ipv6/icmpv6.ts";
import { ipv6Of } from "../ipv6/ipv6-net.ts";
import { inetChecksum, pseudoHeaderSum } from "../wire/checksum.ts";
import {
  ETH_HLEN,
  ETH_P_IPV6,
  ethDstHi,
  ethDstLo,
  ethSrcHi,
  ethSrcLo,
  setEthDst,
  setEthSrc,
  setEthType,
} from "../wire/ethernet.ts";
import { ICMP_DEST_UNREACH } from "../wire/icmp.ts";
import {
  ICMPV6_ADDR_UNREACH,
  ICMPV6_ADM_PROHIBITED,
  ICMPV6_DEST_UNREACH,
  ICMPV6_NOROUTE,
  ICMPV6_POLICY_FAIL,
  ICMPV6_PORT_UNREACH,
  ICMPV6_REJECT_ROUTE,
} from "../wire/icmpv6.ts";
import {
  ipDaddr,
  ipFragOff,
  ipHeaderLen,
  ipProtocol,
  ipSaddr,
  ipSealHeader,
  l4ChecksumOk,
  l4ChecksumSet,
} from "../wire/inet.ts";
import { ipIsMulticast } from "../wire/ip-address.ts";
import {
  IP_OFFSET,
  IPPROTO_AH,
  IPPROTO_DCCP,
  IPPROTO_ESP,
  IPPROTO_GRE,
  IPPROTO_SCTP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  IPPROTO_UDPLITE,
  ipChecksumOk,
  l4CheckOff,
} from "../wire/ipv4.ts";
import { IP6_HOP_LIMIT } from "../wire/ipv6.ts";
import {
  TCP_ACK,
  TCP_FIN,
  TCP_HLEN,
  TCP_RST,
  TCP_SYN,
  tcpAckSeq,
  tcpDoff,
  tcpDport,
  tcpFlags,
  tcpSeq,
  tcpSport,
  writeTcp,
} from "../wire/tcp.ts";
import { UDP_HLEN, udpCheck } from "../wire/udp.ts";
import { type Conn, IPS_FIXED_TIMEOUT, TCP_CONNTRACK_CLOSE } from "./conntrack/conn.ts";
import { conntrackOf } from "./conntrack/conntrack-net.ts";
import type { RejectTarget } from "./xt/target/reject.ts";

/** Protocols without an Internet checksum over the whole payload (nf_reject_verify_csum). */
const NO_FULL_CHECKSUM: ReadonlySet<number> = new Set([
  IPPROTO_GRE,
  IPPROTO_AH,
  IPPROTO_ESP,
  IPPROTO_SCTP,
  IPPROTO_UDPLITE,
  IPPROTO_DCCP,
]);

/** ICMP Destination Unreachable codes, by the argument of --reject-with. */
const CODES: Readonly<Record<Exclude<RejectTarget["with"], "tcp-reset">, number>> = {
  "icmp-net-unreachable": 0,
  "icmp-host-unreachable": 1,
  "icmp-proto-unreachable": 2,
  "icmp-port-unreachable": 3,
  "icmp-net-prohibited": 9,
  "icmp-host-prohibited": 10,
  "icmp-admin-prohibited": 13,
  "icmp6-no-route": ICMPV6_NOROUTE,
  "icmp6-adm-prohibited": ICMPV6_ADM_PROHIBITED,
  "icmp6-addr-unreachable": ICMPV6_ADDR_UNREACH,
  "icmp6-port-unreachable": ICMPV6_PORT_UNREACH,
  "icmp6-policy-fail": ICMPV6_POLICY_FAIL,
  "icmp6-reject-route": ICMPV6_REJECT_ROUTE,
};

/** Sends the reply to a rejected packet, if one is allowed. */
export function nfReject(ns: NetNs, skb: Skb, how: RejectTarget["with"]): void {
  if (how === "tcp-reset") nfSendReset(ns, skb);
  else nfSendUnreach(ns, skb, CODES[how]);
}

function nfSendUnreach(ns: NetNs, skb: Skb, code: number): void {
  if ((ipFragOff(skb.view, skb.data) & IP_OFFSET) !== 0) return;
  if (!transportChecksumOk(skb, skb.csumLevel > 0 || skb.csumValid)) return;
  if (skb.protocol === ETH_P_IPV6) icmpv6Send(ns, skb, ICMPV6_DEST_UNREACH, code, 0);
  else {
    // Before routing, the route back to the sender stands in for the packet's own (nf_reject_fill_skb_dst).
    const { dst } = skb;
    if (dst === null && skb.nfBridge === null)
      skb.dst = ipRouteOutput(ns, ipSaddr(skb.view, skb.data), 0, 0, 0);
    icmpSend(ns, skb, ICMP_DEST_UNREACH, code, 0);
    skb.dst = dst;
  }
}

/**
 * Verifies the transport checksum, if the protocol has one (nf_ip_checksum). The kernel's sum includes the IP
 * header, so that checksum must be valid too. It is stale after IP options were filled in, and such a packet
 * gets no reply.
 */
function transportChecksumOk(skb: Skb, known: boolean): boolean {
  if (known || skb.csumStart !== 0) return true;
  const { view, data } = skb;
  const proto = ipProtocol(view, data);
  if (NO_FULL_CHECKSUM.has(proto)) return true;
  const l4 = data + ipHeaderLen(view, data);
  if (proto === IPPROTO_UDP && skb.tail >= l4 + UDP_HLEN && udpCheck(view, l4) === 0) return true;
  if (skb.protocol === ETH_P_IPV6) {
    const pseudo = pseudoHeaderSum(ipSaddr(view, data), ipDaddr(view, data), proto, skb.tail - l4);
    return inetChecksum(view, l4, skb.tail - l4, pseudo) === 0;
  }
  if (!ipChecksumOk(view, data)) return false;
  if (l4CheckOff(proto) < 0) return inetChecksum(view, l4, skb.tail - l4) === 0;
  return l4ChecksumOk(view, data, l4, skb.tail - l4);
}

/** Sends a RST on behalf of the destination, with no options, window 0, DF set and IP ID 0. */
function nfSendReset(ns: NetNs, old: Skb): void {
  const { view, data } = old;
  if ((ipFragOff(view, data) & IP_OFFSET) !== 0 || ipProtocol(view, data) !== IPPROTO_TCP) return;
  const tcp = data + ipHeaderLen(view, data);
  if (old.tail - tcp < 20) return;
  const flags = tcpFlags(view, tcp);
  if ((flags & TCP_RST) !== 0) return;
  // Forwarding discards an earlier checksum verification (skb_forward_csum).
  if (!transportChecksumOk(old, old.csumLevel > 0 && (old.ipcb & IPSKB_FORWARDED) === 0)) return;
  if (old.dst !== null && (old.dst.type === RTN_BROADCAST || old.dst.type === RTN_MULTICAST)) return;
  const is6 = old.protocol === ETH_P_IPV6;
  if (is6 && (ipSaddr(view, data) === 0 || ipIsMulticast(ipDaddr(view, data)))) return;
  const skb = ns.kernel.pool.alloc(20);
  skb.data = skb.tail;
  skb.daemon = old.daemon;
  skb.wire = old.wire;
  resetHeader(skb, old, tcp, flags);
  const ttl = ipv4Of(ns).defaultTtl;
  if ((is6 ? ipv6Of(ns) : ipv4Of(ns)).sysctls.fwmarkReflect !== 0) skb.mark = old.mark;
  ipBuildHeader(skb, ipDaddr(view, data), ipSaddr(view, data), IPPROTO_TCP, 0, ttl, true, 0);
  l4ChecksumSet(skb.view, skb.data);
  if (!ipRouteMeHarder(ns, skb)) {
    skb.drop(DROP.IP_NOROUTE);
    return;
  }
  if (is6) skb.view.setUint8(skb.data + IP6_HOP_LIMIT, ipDefaultTtl(skb.dst!, ipSaddr(view, data)));
  attachConnection(skb, old);
  closeConnection(ns, old);
  if (nfBridgeOf(old) === null) ipLocalOut(ns, skb);
  else sendByBridgePort(skb, old);
}

/** Writes the TCP header of the RST. The checksum is set after the IP header has been added. */
function resetHeader(skb: Skb, old: Skb, tcp: number, flags: number): void {
  const { view } = old;
  const at = skb.put(TCP_HLEN);
  const [sport, dport] = [tcpDport(view, tcp), tcpSport(view, tcp)];
  if ((flags & TCP_ACK) !== 0) {
    writeTcp(skb.view, at, sport, dport, tcpAckSeq(view, tcp), 0, TCP_HLEN, TCP_RST, 0);
    return;
  }
  const controls = ((flags & TCP_SYN) !== 0 ? 1 : 0) + ((flags & TCP_FIN) !== 0 ? 1 : 0);
  const payload = old.tail - tcp - tcpDoff(view, tcp);
  const ack = tcpSeq(view, tcp) + controls + payload;
  writeTcp(skb.view, at, sport, dport, 0, ack, TCP_HLEN, TCP_RST | TCP_ACK, 0);
}

/**
 * Attaches the reply to the rejected packet's connection, in the opposite direction (nf_conntrack_attach).
 */
function attachConnection(skb: Skb, old: Skb): void {
  if (hasConntrack(old)) attachConntrack(skb, old);
}

/**
 * Closes the rejected segment's connection (nf_conntrack_tcp_set_closing). The RST is already attached to it
 * and so bypasses the tracker.
 */
function closeConnection(ns: NetNs, old: Skb): void {
  if (!hasConntrack(old)) return;
  const conn = old.ct as Conn | null;
  if (conn === null || !conn.isConfirmed || conn.tcp === null) return;
  const { state } = conn.tcp;
  conn.tcp.state = TCP_CONNTRACK_CLOSE;
  if (state === TCP_CONNTRACK_CLOSE || (conn.status & IPS_FIXED_TIMEOUT) !== 0) return;
  const ct = conntrackOf(ns);
  ct.refresh(conn, ct.tcpTimeouts[TCP_CONNTRACK_CLOSE]);
}

/** Sends the reply to a bridged packet out of its ingress port, with the MAC addresses swapped. */
function sendByBridgePort(skb: Skb, old: Skb): void {
  ipSealHeader(skb.view, skb.data, skb.length);
  const at = skb.push(ETH_HLEN);
  const { view } = skb;
  setEthDst(view, at, ethSrcHi(old.view, old.macOff), ethSrcLo(old.view, old.macOff));
  setEthSrc(view, at, ethDstHi(old.view, old.macOff), ethDstLo(old.view, old.macOff));
  setEthType(view, at, skb.protocol);
  skb.dev = nfBridgeOf(old)!.physIn;
  devQueueXmit(skb);
}
