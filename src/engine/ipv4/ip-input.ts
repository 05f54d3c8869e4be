/** IPv4 input (net/ipv4/ip_input.c; RFC 791, RFC 1122 3.2.1). */

import { DROP, type DropReason } from "../core/drop-reason.ts";
import {
  RTN_BLACKHOLE,
  RTN_BROADCAST,
  RTN_LOCAL,
  RTN_MULTICAST,
  RTN_PROHIBIT,
  RTN_UNICAST,
} from "../core/dst.ts";
import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { type FlowRecorder, rec } from "../core/flow-cache/recorder.ts";
import { NF_ACCEPT, NF_INET_LOCAL_IN, NF_INET_PRE_ROUTING, nfHook } from "../core/hooks.ts";
import { IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { PACKET_BROADCAST, PACKET_HOST, PACKET_MULTICAST, PACKET_OTHERHOST, type Skb } from "../core/skb.ts";
import { MIB, snmpInc, snmpUpdPo } from "../core/snmp.ts";
import type { NetProtocol } from "../inet/inet-net.ts";
import { IP_DEFRAG_LOCAL_DELIVER, ipDefrag } from "../inet/ip-fragment.ts";
import { SEC } from "../sim/sim.ts";
import {
  ICMP_DEST_UNREACH,
  ICMP_EXC_FRAGTIME,
  ICMP_HOST_UNREACH,
  ICMP_NET_UNREACH,
  ICMP_PKT_FILTERED,
  ICMP_PROT_UNREACH,
  ICMP_TIME_EXCEEDED,
} from "../wire/icmp.ts";
import {
  IP_HLEN,
  IPPROTO_ESP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipChecksumOk,
  ipHeaderLen,
  ipIsFragment,
  ipProtocol,
  ipSaddr,
  ipTos,
  ipTotLen,
  ipVersion,
} from "../wire/ipv4.ts";
import { TCP_HLEN } from "../wire/tcp.ts";
import { icmpSend } from "./icmp.ts";
import { inDevOf } from "./in-device.ts";
import { ipForward } from "./ip-forward.ts";
import { ipRcvOptions } from "./ip-options-rcv.ts";
import { ipv4Of } from "./ipv4-net.ts";
import { ipRouteInput } from "./route/route.ts";

const INET_ECN_MASK = 3;

/**
 * Validates a received packet and runs PRE_ROUTING (ip_rcv). `data` and `netOff` point past the Ethernet
 * header. Consumes the packet.
 */
export function ipRcv(skb: Skb, dev: NetDevice): void {
  if (skb.pktType === PACKET_OTHERHOST) {
    dev.rxOtherhost++;
    skb.drop(DROP.OTHERHOST);
    return;
  }
  const off = skb.data;
  const view = skb.view;
  const length = skb.tail - off;
  const headerLen = length < IP_HLEN ? 0 : ipHeaderLen(view, off);
  if (headerLen < IP_HLEN || ipVersion(view, off) !== 4) {
    snmpUpdPo(dev.ns, MIB.IpInReceives, MIB.IpExtInOctets, length);
    headerError(skb, length < IP_HLEN ? DROP.PKT_TOO_SMALL : DROP.IP_HDR);
    return;
  }
  countReceived(dev.ns, length, ipTos(view, off) & INET_ECN_MASK, skb.gsoSegs);
  if (headerLen > length) {
    headerError(skb, DROP.IP_HDR);
    return;
  }
  if (!ipChecksumOk(view, off)) {
    snmpInc(dev.ns, MIB.IpExtInCsumErrors);
    headerError(skb, DROP.BAD_CSUM);
    return;
  }
  const totLen = ipTotLen(view, off);
  if (totLen > length) {
    snmpInc(dev.ns, MIB.IpExtInTruncatedPkts);
    skb.drop(DROP.PKT_TOO_SMALL);
    return;
  }
  if (totLen < headerLen) {
    headerError(skb, DROP.IP_HDR);
    return;
  }
  skb.trim(totLen);
  skb.netOff = off;
  skb.transOff = off + headerLen;
  skb.ipcb = 0;
  skb.opt = null;
  skb.fragMaxSize = 0;
  skb.sk = null;
  skb.sender = null;
  if (rec !== null) rec.orphaned();
  if (nfHook(dev.ns, NF_INET_PRE_ROUTING, skb, dev, null) === NF_ACCEPT) ipRcvFinish(skb);
}

/** Counts a packet, its bytes and the ECN codepoint of each segment. The four ECN counters are consecutive. */
function countReceived({ mibCells: mib }: NetNs, lenBytes: number, ecn: number, segs: number): void {
  mib[MIB.IpInReceives]++;
  mib[MIB.IpExtInOctets] += lenBytes;
  mib[MIB.IpExtInNoECTPkts + ecn] += segs;
  if (rec !== null) rec.countShared(flushReceived, mib, lenBytes, ecn);
}

function flushReceived(mib: Float64Array, { packets, bytes, extraSegs }: PendingCounters, ecn: number): void {
  mib[MIB.IpInReceives] += packets;
  mib[MIB.IpExtInOctets] += bytes;
  mib[MIB.IpExtInNoECTPkts + ecn] += packets + extraSegs;
}
flushReceived.isFlushedOnRead = true;

function headerError(skb: Skb, reason: DropReason): void {
  snmpInc(skb.dev!.ns, MIB.IpInHdrErrors);
  skb.drop(reason);
}

/**
 * Routes a packet after PRE_ROUTING, then delivers or forwards it (ip_rcv_finish). Bridge netfilter also
 * enters here. Consumes the packet.
 */
export function ipRcvFinish(skb: Skb): void {
  const dev = skb.dev!;
  if (skb.dst === null) {
    if (skb.fragList !== null) earlyDemux(skb, dev);
    const reason = ipRouteInput(dev.ns, skb, dev);
    if (reason !== 0) {
      if (reason === DROP.IP_RPFILTER) snmpInc(dev.ns, MIB.TcpExtIPReversePathFilter);
      skb.drop(reason);
      return;
    }
  } else if (skb.dst.type === RTN_UNICAST && (dev.flags & IFF_LOOPBACK) !== 0) {
    // A packet for another host that was routed through loopback is discarded (dst_discard).
    skb.drop(DROP.IP_NOROUTE);
    return;
  }
  if (ipHeaderLen(skb.view, skb.netOff) > IP_HLEN && !ipRcvOptions(skb, dev)) {
    skb.drop(DROP.IP_HDR);
    return;
  }
  const type = skb.dst!.type;
  if (!isUnicastType(type)) {
    if (type === RTN_MULTICAST)
      snmpUpdPo(dev.ns, MIB.IpExtInMcastPkts, MIB.IpExtInMcastOctets, skb.tail - skb.netOff);
    else snmpUpdPo(dev.ns, MIB.IpExtInBcastPkts, MIB.IpExtInBcastOctets, skb.tail - skb.netOff);
  } else if (skb.pktType === PACKET_BROADCAST || skb.pktType === PACKET_MULTICAST) {
    const net = ipv4Of(dev.ns);
    const inDev = inDevOf(dev);
    const dropped =
      net.confAll.dropUnicastInL2Multicast | (inDev === null ? 0 : inDev.conf.dropUnicastInL2Multicast);
    if (dropped !== 0) {
      skb.drop(DROP.IP_MARTIAN);
      return;
    }
  }
  dstInput(skb);
}

/**
 * Models the side effect of tcp_v4_early_demux: it pulls the TCP header of a reassembled packet into one
 * buffer, which changes the fragment sizes on output if the header was split.
 */
function earlyDemux(skb: Skb, dev: NetDevice): void {
  const { ipEarlyDemux, tcpEarlyDemux } = ipv4Of(dev.ns).sysctls;
  if (ipEarlyDemux === 0 || tcpEarlyDemux === 0 || skb.pktType !== PACKET_HOST) return;
  if (ipProtocol(skb.view, skb.netOff) === IPPROTO_TCP)
    skb.ensureWritable(skb.transOff, skb.transOff + TCP_HLEN);
}

function isUnicastType(type: number): boolean {
  return type !== RTN_BROADCAST && type !== RTN_MULTICAST;
}

/**
 * Delivers, forwards or rejects a routed packet (dst_input). `data` is at the IP header. Consumes the packet.
 */
function dstInput(skb: Skb): void {
  const type = skb.dst!.type;
  if (type === RTN_UNICAST) ipForward(skb);
  else if (type === RTN_LOCAL || type === RTN_BROADCAST || type === RTN_MULTICAST) ipLocalDeliver(skb);
  else ipError(skb);
}

/** Drops a packet with an error route, and sends ICMP unreachable if the device forwards (ip_error). */
function ipError(skb: Skb): void {
  const dev = skb.dev!;
  const ns = dev.ns;
  const net = ipv4Of(ns);
  const dst = skb.dst!;
  const inDev = inDevOf(dev);
  if (inDev === null || inDev.conf.forwarding === 0) {
    if (inDev !== null) snmpInc(ns, MIB.IpInAddrErrors);
    skb.drop(DROP.IP_NOT_FORWARDING);
    return;
  }
  if (dst.type === RTN_BLACKHOLE) {
    skb.drop(DROP.IP_NOROUTE);
    return;
  }
  if (dst === net.noRouteDst) snmpInc(ns, MIB.IpExtInNoRoutes);
  const now = ns.kernel.sim.now;
  // ip_rt_error_cost is 1 s, and ip_rt_error_burst is five times that.
  if (net.peers.get(ipSaddr(skb.view, skb.netOff), now).allow(now, SEC, 5)) {
    const code = dst === net.noRouteDst ? ICMP_NET_UNREACH : ICMP_HOST_UNREACH;
    icmpSend(ns, skb, ICMP_DEST_UNREACH, dst.type === RTN_PROHIBIT ? ICMP_PKT_FILTERED : code, 0);
  }
  skb.drop(DROP.IP_NOROUTE);
}

/**
 * Reassembles a local packet and runs LOCAL_IN (ip_local_deliver). `data` is at the IP header. Consumes the
 * packet.
 */
function ipLocalDeliver(skb: Skb): void {
  const dev = skb.dev!;
  if (ipIsFragment(skb.view, skb.netOff) && !ipDefrag(dev.ns, skb, IP_DEFRAG_LOCAL_DELIVER)) return;
  if (nfHook(dev.ns, NF_INET_LOCAL_IN, skb, dev, null) === NF_ACCEPT) ipLocalDeliverFinish(skb);
}

/**
 * Delivers a packet to raw sockets and its transport after LOCAL_IN, or sends ICMP protocol unreachable
 * (ip_protocol_deliver_rcu). Consumes the packet.
 */
function ipLocalDeliverFinish(skb: Skb): void {
  const ns = skb.dev!.ns;
  const net = ipv4Of(ns);
  const protocol = ipProtocol(skb.view, skb.netOff);
  // ESP skips the policy check; the decrypted packet is checked instead.
  if (net.xfrmPolicyCheck !== null && protocol !== IPPROTO_ESP && !net.xfrmPolicyCheck(ns, 0, skb)) {
    dropByPolicy(ns, skb, protocol);
    return;
  }
  skb.data = skb.transOff;
  // Most namespaces never have a raw socket.
  const raw = net.raw !== null && net.rawDeliver !== null && net.rawDeliver(skb, protocol);
  const transport = net.protocols[protocol];
  if (transport !== null) {
    snmpInc(ns, MIB.IpInDelivers);
    if (rec !== null) recordDelivery(rec, transport, protocol, skb);
    if (skb.pool.witness === null) transport.rcv(skb);
    else skb.pool.witness(skb, transport);
    return;
  }
  if (raw) {
    snmpInc(ns, MIB.IpInDelivers);
    skb.consume();
    return;
  }
  snmpInc(ns, MIB.IpInUnknownProtos);
  icmpSend(ns, skb, ICMP_DEST_UNREACH, ICMP_PROT_UNREACH, 0);
  skb.drop(DROP.IP_NOPROTO);
}

/**
 * Drops a packet that failed the xfrm policy check. In the kernel the transport does this check, so its
 * counters advance too.
 */
function dropByPolicy(ns: NetNs, skb: Skb, protocol: number): void {
  if (ipv4Of(ns).protocols[protocol] !== null) snmpInc(ns, MIB.IpInDelivers);
  if (protocol === IPPROTO_UDP) snmpInc(ns, MIB.UdpInErrors);
  else if (protocol === IPPROTO_TCP) snmpInc(ns, MIB.TcpInSegs);
  skb.drop(DROP.XFRM_POLICY);
}

/**
 * Final flow cache action for TCP, which looks up its own socket, and for ESP, which must decrypt each
 * packet.
 */
function transportRcv(skb: Skb, transport: NetProtocol): void {
  transport.rcv(skb);
}

/** Ends a recorded path at TCP or ESP. A UDP path continues to its socket. */
export function recordDelivery(
  recorder: FlowRecorder,
  transport: NetProtocol,
  protocol: number,
  skb: Skb,
): void {
  if (protocol === IPPROTO_TCP) recorder.deliver(transportRcv, transport, skb);
  else if (protocol === IPPROTO_ESP) recorder.handOff(transportRcv, transport, skb, skb.macOff);
}

/** Sends ICMP time exceeded about the first fragment of a datagram, unless it is only passing through (ip_expire). */
export function ipFragmentExpired(ns: NetNs, first: Skb, isConntrack: boolean): void {
  first.dst = null;
  if (ipRouteInput(ns, first, first.dev!) !== 0) return;
  if (!isConntrack || first.dst!.type === RTN_LOCAL)
    icmpSend(ns, first, ICMP_TIME_EXCEEDED, ICMP_EXC_FRAGTIME, 0);
}
