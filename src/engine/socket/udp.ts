/** UDP input (udp_rcv, udp_queue_rcv_skb and __udp4_lib_err in net/ipv4/udp.c). */

import { noteFlooded } from "../core/cloud-multicast.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_BROADCAST, RTN_MULTICAST } from "../core/dst.ts";
import { applyLazyCipher } from "../core/flow-cache/lazy-encap.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { NetNs } from "../core/net-ns.ts";
import { IP_CT_NEW, type Skb } from "../core/skb.ts";
import { skbChecksumOk } from "../core/skb-checksum.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { requireCiphertext } from "../core/stand-in-cipher.ts";
import { inetInputDev, inetOfSkb, type NetProtocol } from "../inet/inet-net.ts";
import { icmpSend } from "../ipv4/icmp.ts";
import { ipv4UpdatePmtu } from "../ipv4/route/route-pmtu.ts";
import { ipv4Redirect } from "../ipv4/route/route-redirect.ts";
import { icmpv6Send } from "../ipv6/icmpv6.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ICMP_DEST_UNREACH, ICMP_PORT_UNREACH, ICMP_REDIRECT } from "../wire/icmp.ts";
import { ICMPV6_DEST_UNREACH, ICMPV6_PORT_UNREACH } from "../wire/icmpv6.ts";
import { ipDaddr, ipHeaderLen, ipSaddr, ipTtl } from "../wire/inet.ts";
import { UDP_HLEN, udpCheck, udpDport, udpLen, udpSport } from "../wire/udp.ts";
import { icmpErrno, isHardIcmpError, isIcmpAdvice } from "./icmp-errno.ts";
import { IP_PMTUDISC_DONT, skbTruesize, TCP_ESTABLISHED } from "./sock.ts";
import { type UdpNet, udpNetOf } from "./udp-net.ts";
import type { UdpSock } from "./udp-sock.ts";

/** Passes a packet to the socket's tunnel handler or receive queue. Consumes the packet. */
export function udpQueueRcvSkb(skb: Skb, sk: UdpSock): void {
  const inet = inetOfSkb(sk.ns, skb);
  if (sk.encapRcv !== null && sk.encapRcv(sk, skb)) {
    snmpInc(inet, MIB.UdpInDatagrams);
    return;
  }
  if (rec !== null) rec.deliver(udpEnqueue, sk, skb);
  udpEnqueue(skb, sk);
}

/** Queues a packet on a socket, or drops it if the receive buffer is full. */
function udpEnqueue(skb: Skb, sk: UdpSock): void {
  // A program may receive the messages of a tunnel, for example to relay them.
  applyLazyCipher(skb);
  requireCiphertext(skb);
  const truesize = skbTruesize(skb.tail - skb.transOff);
  if (sk.rmemAlloc + truesize > sk.rcvBuf && sk.rmemAlloc > 0) {
    snmpInc(inetOfSkb(sk.ns, skb), MIB.UdpRcvbufErrors);
    snmpInc(inetOfSkb(sk.ns, skb), MIB.UdpInErrors);
    skb.drop(DROP.SOCKET_RCVBUFF);
    return;
  }
  if (skb.trace !== null) skb.traceDelivery(sk);
  if (sk.sink !== null) {
    sk.sink.take(skb);
    return;
  }
  sk.rmemAlloc += truesize;
  skb.truesize = truesize;
  sk.receiveQueue.push(skb);
  sk.wq.wake();
}

/**
 * Delivers a broadcast or multicast to every matching socket (__udp4_lib_mcast_deliver). Consumes the packet.
 */
function udpMcastDeliver(net: UdpNet, skb: Skb, saddr: number, daddr: number): void {
  const sport = udpSport(skb.view, skb.transOff);
  const dport = udpDport(skb.view, skb.transOff);
  let sk = net.nextMatch(null, saddr, sport, daddr, dport, skb.dev);
  while (sk !== null) {
    // The kernel's own receivers know better what depends on their messages.
    if ((sk as UdpSock).encapRcv === null) noteFlooded(skb);
    const next = net.nextMatch(sk, saddr, sport, daddr, dport, skb.dev);
    if (next === null) {
      udpQueueRcvSkb(skb, sk as UdpSock);
      return;
    }
    udpQueueRcvSkb(skb.clone(), sk as UdpSock);
    sk = next;
  }
  snmpInc(inetOfSkb(skb.dev!.ns, skb), MIB.UdpIgnoredMulti);
  skb.drop(DROP.NO_SOCKET);
}

/** Reports whether a datagram has no checksum, and is for a socket that allows this over IPv6. */
function acceptsZeroChecksum(net: UdpNet, skb: Skb): boolean {
  const { view, netOff, transOff } = skb;
  if (udpCheck(view, transOff) !== 0) return false;
  const sport = udpSport(view, transOff);
  const dport = udpDport(view, transOff);
  const sk = net.lookup(ipSaddr(view, netOff), sport, ipDaddr(view, netOff), dport, inetInputDev(skb));
  return sk !== null && (sk as UdpSock).noCheck6Rx;
}

/** Validates and delivers a local UDP packet with `data` at the UDP header. Consumes the packet. */
function udpRcv(ns: NetNs, skb: Skb): void {
  const net = udpNetOf(ns);
  const view = skb.view;
  const off = skb.data;
  skb.transOff = off;
  const len = skb.tail - off >= UDP_HLEN ? udpLen(view, off) : 0;
  if (len < UDP_HLEN || len > skb.tail - off) {
    snmpInc(inetOfSkb(ns, skb), MIB.UdpInErrors);
    skb.drop(DROP.PKT_TOO_SMALL);
    return;
  }
  if (skb.tail !== off + len) {
    // An earlier checksum verification included the trimmed bytes, so it no longer applies (pskb_trim_rcsum).
    skb.tail = off + len;
    skb.csumLevel = 0;
  }
  if (!skbChecksumOk(skb, skb.netOff, off, len) && !acceptsZeroChecksum(net, skb)) {
    snmpInc(inetOfSkb(ns, skb), MIB.UdpInCsumErrors);
    snmpInc(inetOfSkb(ns, skb), MIB.UdpInErrors);
    skb.drop(DROP.BAD_CSUM);
    return;
  }
  const saddr = ipSaddr(view, skb.netOff);
  const daddr = ipDaddr(view, skb.netOff);
  const type = skb.dst === null ? 0 : skb.dst.type;
  if (type === RTN_BROADCAST || type === RTN_MULTICAST) {
    udpMcastDeliver(net, skb, saddr, daddr);
    return;
  }
  const sk = net.lookup(saddr, udpSport(view, off), daddr, udpDport(view, off), inetInputDev(skb));
  if (sk !== null) {
    udpQueueRcvSkb(skb, sk as UdpSock);
    return;
  }
  if (ns.outside?.take(skb)) return;
  snmpInc(inetOfSkb(ns, skb), MIB.UdpNoPorts);
  // Detach conntrack, so that the ICMP error is tracked by the packet that it quotes (nf_reset_ct in
  // __udp4_lib_rcv).
  skb.ct = null;
  skb.ctInfo = IP_CT_NEW;
  if (skb.protocol === ETH_P_IPV6) icmpv6Send(ns, skb, ICMPV6_DEST_UNREACH, ICMPV6_PORT_UNREACH, 0);
  else icmpSend(ns, skb, ICMP_DEST_UNREACH, ICMP_PORT_UNREACH, 0);
  skb.drop(DROP.NO_SOCKET);
}

/** Handles an ICMP error about a locally sent datagram, with `data` at the quoted IP header. */
function udpErr(ns: NetNs, skb: Skb, type: number, code: number, info: number): void {
  const view = skb.view;
  const ip = skb.data;
  const off = ip + ipHeaderLen(view, ip);
  const sk = udpNetOf(ns).lookup(
    ipDaddr(view, ip),
    udpDport(view, off),
    ipSaddr(view, ip),
    udpSport(view, off),
    inetInputDev(skb),
  ) as UdpSock | null;
  if (sk === null || sk.encapRcv !== null) {
    tunnelErr(ns, sk ?? tunnelSocket(ns, skb, ip, off), skb, type, code, info);
    return;
  }
  if (type === ICMP_REDIRECT && isIcmpAdvice(skb, type)) ipv4Redirect(ns, skb, code, info);
  if (isIcmpAdvice(skb, type)) return;
  const errno = icmpErrno(skb, type, code);
  let hard = isHardIcmpError(skb, type, code);
  if (errno === "EMSGSIZE") {
    ipv4UpdatePmtu(ns, skb, info, sk.state === TCP_ESTABLISHED);
    if (sk.pmtuDisc === IP_PMTUDISC_DONT) return;
    hard = true;
  }
  if (!sk.recvErr && (!hard || sk.state !== TCP_ESTABLISHED)) return;
  sk.err = errno;
  const outer = skb.netOff;
  const dport = udpDport(view, off);
  sk.pushError({ errno, type, code, info, offender: ipSaddr(view, outer), ttl: ipTtl(view, outer), dport });
}

/** Finds the socket of a tunnel whose source ports vary, by the quoted destination port (__udp4_lib_err_encap). */
function tunnelSocket(ns: NetNs, skb: Skb, ip: number, off: number): UdpSock | null {
  const { view } = skb;
  return udpNetOf(ns).lookup(
    ipDaddr(view, ip),
    udpSport(view, off),
    ipSaddr(view, ip),
    udpDport(view, off),
    inetInputDev(skb),
  ) as UdpSock | null;
}

/** Handles an ICMP error about a tunnel packet. Only path MTU updates and redirects have an effect. */
function tunnelErr(ns: NetNs, sk: UdpSock | null, skb: Skb, type: number, code: number, info: number): void {
  if (sk === null || sk.encapRcv === null) snmpInc(inetOfSkb(ns, skb), MIB.IcmpInErrors);
  else if (type === ICMP_REDIRECT && isIcmpAdvice(skb, type)) ipv4Redirect(ns, skb, code, info);
  else if (icmpErrno(skb, type, code) === "EMSGSIZE") ipv4UpdatePmtu(ns, skb, info);
}

/** Returns the IP protocol handler for UDP. */
export function udpProtocol(ns: NetNs): NetProtocol {
  return {
    rcv: (skb) => udpRcv(ns, skb),
    err: (skb, type, code, info) => udpErr(ns, skb, type, code, info),
  };
}
