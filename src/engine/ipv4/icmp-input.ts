/**
 * ICMP input (icmp_rcv in net/ipv4/icmp.c): replies to queries and delivers errors to raw sockets and
 * transports.
 */

import { noteFlooded } from "../core/cloud-multicast.ts";
import { DROP, type DropReason } from "../core/drop-reason.ts";
import { RTN_BROADCAST, RTN_MULTICAST } from "../core/dst.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { MIB, MIB_ICMP_IN, snmpInc } from "../core/snmp.ts";
import type { NetProtocol } from "../inet/inet-net.ts";
import { inetChecksum } from "../wire/checksum.ts";
import {
  ICMP_ADDRESS,
  ICMP_ADDRESSREPLY,
  ICMP_DEST_UNREACH,
  ICMP_ECHO,
  ICMP_ECHOREPLY,
  ICMP_EXC_FRAGTIME,
  ICMP_FRAG_NEEDED,
  ICMP_HLEN,
  ICMP_PARAMETERPROB,
  ICMP_REDIRECT,
  ICMP_SOURCE_QUENCH,
  ICMP_TIME_EXCEEDED,
  ICMP_TIMESTAMP,
  ICMP_TIMESTAMPREPLY,
  icmpCode,
  icmpMtu,
  icmpRest,
  icmpType,
  NR_ICMP_TYPES,
  setIcmpCheck,
} from "../wire/icmp.ts";
import { isIp6Header } from "../wire/inet.ts";
import { IP_HLEN, IPPROTO_TCP, ipDaddr, ipHeaderLen, ipProtocol, setIpVersionIhl } from "../wire/ipv4.ts";
import { icmpReply } from "./icmp.ts";
import { inetCurrentTimestamp } from "./ip-options.ts";
import { type Ipv4Net, ipv4Of } from "./ipv4-net.ts";
import { inetAddrType } from "./route/route.ts";
import { ipv4UpdatePmtu } from "./route/route-pmtu.ts";
import { ipv4Redirect } from "./route/route-redirect.ts";

const NR_ICMP_UNREACH = 15;

/** The handler for IP protocol 1. */
export const icmpProtocol: NetProtocol = { rcv: icmpRcv, err: icmpErr };

/** Processes a received ICMP message with `data` at the ICMP header. Consumes the packet. */
function icmpRcv(skb: Skb): void {
  const ns = skb.dev!.ns;
  const net = ipv4Of(ns);
  const view = skb.view;
  const off = skb.data;
  skb.snapshot();
  snmpInc(ns, MIB.IcmpInMsgs);
  if (inetChecksum(view, off, skb.tail - off) !== 0) {
    snmpInc(ns, MIB.IcmpInCsumErrors);
    inError(skb, DROP.BAD_CSUM);
    return;
  }
  if (skb.tail - off < ICMP_HLEN) {
    inError(skb, DROP.PKT_TOO_SMALL);
    return;
  }
  const type = icmpType(view, off);
  snmpInc(ns, MIB_ICMP_IN + type);
  if (type > NR_ICMP_TYPES) {
    inError(skb, DROP.UNHANDLED_PROTO);
    return;
  }
  const dstType = skb.dst!.type;
  if ((dstType === RTN_BROADCAST || dstType === RTN_MULTICAST) && !acceptsBroadcast(net, type)) {
    inError(skb, DROP.ICMP_BAD);
    return;
  }
  switch (type) {
    case ICMP_ECHO:
      if (net.sysctls.icmpEchoIgnoreAll !== 0) break;
      noteFlooded(skb);
      icmpEcho(ns, skb);
      break;
    case ICMP_DEST_UNREACH:
    case ICMP_SOURCE_QUENCH:
    case ICMP_TIME_EXCEEDED:
    case ICMP_PARAMETERPROB:
      icmpUnreach(ns, skb, type);
      break;
    case ICMP_REDIRECT:
      icmpRedirect(net, skb);
      break;
    case ICMP_TIMESTAMP:
      icmpTimestamp(ns, skb);
      break;
    default:
      break;
  }
  skb.consume();
}

function inError(skb: Skb, reason: DropReason): void {
  snmpInc(skb.dev!.ns, MIB.IcmpInErrors);
  skb.drop(reason);
}

/**
 * Reports whether an ICMP message sent to a broadcast or multicast address is processed. Only queries are,
 * and RFC 1122 3.2.2.6 allows a host to ignore those too.
 */
function acceptsBroadcast(net: Ipv4Net, type: number): boolean {
  if (type === ICMP_ECHO || type === ICMP_TIMESTAMP) return net.sysctls.icmpEchoIgnoreBroadcasts === 0;
  return type === ICMP_ADDRESS || type === ICMP_ADDRESSREPLY;
}

/**
 * Copies the message into a new packet with headroom for an IP header, sets its type and clears its checksum.
 */
function makeReply(ns: NetNs, skb: Skb, type: number, lenBytes: number): Skb {
  const reply = ns.kernel.pool.alloc(IP_HLEN + lenBytes);
  reply.data += IP_HLEN;
  reply.tail = reply.data;
  const at = reply.put(lenBytes);
  reply.bytes.set(skb.bytes.subarray(skb.data, skb.data + Math.min(lenBytes, skb.tail - skb.data)), at);
  reply.view.setUint8(at, type);
  setIcmpCheck(reply.view, at, 0);
  return reply;
}

function icmpEcho(ns: NetNs, skb: Skb): void {
  icmpReply(ns, skb, makeReply(ns, skb, ICMP_ECHOREPLY, skb.tail - skb.data), ICMP_ECHOREPLY);
}

/**
 * Replies to a timestamp request, which needs to contain only the originate timestamp. Times are milliseconds
 * since midnight.
 */
function icmpTimestamp(ns: NetNs, skb: Skb): void {
  if (skb.tail - skb.data < ICMP_HLEN + 4) {
    snmpInc(ns, MIB.IcmpInErrors);
    return;
  }
  const reply = makeReply(ns, skb, ICMP_TIMESTAMPREPLY, ICMP_HLEN + 12);
  const now = inetCurrentTimestamp(ns);
  reply.view.setUint8(reply.data + 1, 0);
  reply.view.setUint32(reply.data + 12, now);
  reply.view.setUint32(reply.data + 16, now);
  icmpReply(ns, skb, reply, ICMP_TIMESTAMPREPLY);
}

/**
 * Handles an ICMP error about a locally sent packet (icmp_unreach). The reported MTU is used for all
 * protocols if ip_no_pmtu_disc is 0. If it is 3, only protocols that validate the error against sent data use
 * it.
 */
function icmpUnreach(ns: NetNs, skb: Skb, type: number): void {
  const view = skb.view;
  const off = skb.data;
  if (skb.tail - off < ICMP_HLEN + IP_HLEN || ipHeaderLen(view, off + ICMP_HLEN) < IP_HLEN) {
    snmpInc(ns, MIB.IcmpInErrors);
    return;
  }
  const code = icmpCode(view, off);
  let info = 0;
  if (type === ICMP_DEST_UNREACH) {
    if (code > NR_ICMP_UNREACH) return;
    if (code === ICMP_FRAG_NEEDED) {
      const { ipNoPmtuDisc } = ipv4Of(ns).sysctls;
      if (ipNoPmtuDisc === 2) return;
      if (ipNoPmtuDisc === 3 && ipProtocol(view, off + ICMP_HLEN) !== IPPROTO_TCP) return;
      if (ipNoPmtuDisc === 0 || ipNoPmtuDisc === 3) info = icmpMtu(view, off);
    }
  } else if (type === ICMP_PARAMETERPROB) info = icmpRest(view, off) >>> 24;
  else if (type === ICMP_TIME_EXCEEDED && code === ICMP_EXC_FRAGTIME) return;
  const net = ipv4Of(ns);
  if (net.sysctls.icmpIgnoreBogusErrorResponses === 0) {
    if (inetAddrType(ns, ipDaddr(view, off + ICMP_HLEN)) === RTN_BROADCAST) return;
  }
  socketDeliver(net, skb, type, code, info);
}

/**
 * Delivers an ICMP error to raw sockets, then to the transport of the quoted packet (icmp_socket_deliver).
 */
function socketDeliver(net: Ipv4Net, skb: Skb, type: number, code: number, info: number): void {
  const start = skb.data;
  const quoted = start + ICMP_HLEN;
  if (skb.tail < quoted + ipHeaderLen(skb.view, quoted) + 8) {
    snmpInc(net.ns, MIB.IcmpInErrors);
    return;
  }
  net.ns.outside?.copyError(skb);
  const protocol = ipProtocol(skb.view, quoted);
  // Linux ignores the quoted version, but the transports would take 6 for IPv6.
  if (isIp6Header(skb.view, quoted)) setIpVersionIhl(skb.view, quoted, ipHeaderLen(skb.view, quoted));
  skb.data = quoted;
  if (net.rawErr !== null) net.rawErr(skb, type, code, info);
  const transport = net.protocols[protocol];
  if (transport !== null) transport.err(skb, type, code, info);
  skb.data = start;
}

/**
 * Handles an error about a locally sent ICMP message, with `data` at the quoted IP header (icmp_err). Only
 * errors about echo replies update the route here; sockets handle errors about the messages that they sent.
 */
function icmpErr(skb: Skb, type: number, code: number, info: number): void {
  const { view, data } = skb;
  if (icmpType(view, data + ipHeaderLen(view, data)) !== ICMP_ECHOREPLY) return;
  if (type === ICMP_DEST_UNREACH && code === ICMP_FRAG_NEEDED) ipv4UpdatePmtu(skb.dev!.ns, skb, info);
  else if (type === ICMP_REDIRECT) ipv4Redirect(skb.dev!.ns, skb, code, info);
}

/** Delivers a redirect to the sender of the quoted packet (icmp_redirect). */
function icmpRedirect(net: Ipv4Net, skb: Skb): void {
  const { view, data } = skb;
  if (skb.tail - data < ICMP_HLEN + IP_HLEN) {
    snmpInc(net.ns, MIB.IcmpInErrors);
    return;
  }
  socketDeliver(net, skb, ICMP_REDIRECT, icmpCode(view, data), icmpRest(view, data));
}
