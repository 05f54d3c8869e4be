/** Reads and rewrites the addresses and ports that a gateway translates. */
import type { Skb } from "../core/skb.ts";
import { Tuple } from "../netfilter/conntrack/tuple.ts";
import { manipPacket } from "../netfilter/nat/nat-packet.ts";
import { NF_NAT_MANIP_DST, NF_NAT_MANIP_SRC } from "../netfilter/nat/nat-range.ts";
import { ICMP_ECHOREPLY, ICMP_HLEN, icmpId, icmpIsError, icmpType } from "../wire/icmp.ts";
import {
  IP_HLEN,
  IPPROTO_ICMP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipDaddr,
  ipHeaderLen,
  ipProtocol,
  ipSaddr,
} from "../wire/ipv4.ts";
import { l4Dport, l4Sport } from "../wire/ports.ts";
import { rewriteAddress } from "../wire/rewrite.ts";
import { TCP_ACK, TCP_FIN, TCP_HLEN, TCP_RST, TCP_SYN, tcpFlags } from "../wire/tcp.ts";

/** Reports whether a gateway translates the ports of a protocol. ICMP's identifier counts as a port. */
export function hasPorts(proto: number): boolean {
  return proto === IPPROTO_TCP || proto === IPPROTO_UDP || proto === IPPROTO_ICMP;
}

/** Packs an endpoint into the 53 bits of an exact integer. The protocols with ports are all below 32. */
export function endpointKey(proto: number, addr: number, port: number): number {
  return ((addr >>> 0) * 0x10000 + port) * 32 + proto;
}

/**
 * The endpoints of a packet. `addr` and `port` are the end that the gateway translates: the source of an outbound
 * packet, or the destination of an inbound one. Addresses are int32, and missing ports are 0.
 */
export class Flow {
  proto = 0;
  addr = 0;
  port = 0;
  remoteAddr = 0;
  remotePort = 0;
  tcpFlags = 0;
  /** Whether such a packet can be the first of a flow: not an echo reply, and for TCP only a SYN. */
  isOpening = false;
  isIcmpError = false;

  /** Reads the packet whose IP header is at `ipOff`. Returns false if it is too short. */
  read({ view, tail, netOff }: Skb, ipOff: number, isOutbound: boolean): boolean {
    if (ipOff + IP_HLEN > tail) return false;
    const l4 = ipOff + ipHeaderLen(view, ipOff);
    const proto = ipProtocol(view, ipOff);
    // An ICMP error may quote only the first eight bytes of a TCP header.
    const hasFlags = proto === IPPROTO_TCP && ipOff === netOff;
    if (hasPorts(proto) && l4 + (hasFlags ? TCP_HLEN : ICMP_HLEN) > tail) return false;
    this.proto = proto;
    this.addr = isOutbound ? ipSaddr(view, ipOff) : ipDaddr(view, ipOff);
    this.remoteAddr = isOutbound ? ipDaddr(view, ipOff) : ipSaddr(view, ipOff);
    this.port = 0;
    this.remotePort = 0;
    this.tcpFlags = hasFlags ? tcpFlags(view, l4) : 0;
    this.isOpening = !hasFlags || (this.tcpFlags & (TCP_SYN | TCP_ACK | TCP_RST | TCP_FIN)) === TCP_SYN;
    this.isIcmpError = proto === IPPROTO_ICMP && icmpIsError(icmpType(view, l4));
    if (proto === IPPROTO_ICMP) {
      this.isOpening = icmpType(view, l4) !== ICMP_ECHOREPLY;
      if (!this.isIcmpError) this.port = icmpId(view, l4);
    } else if (hasPorts(proto)) {
      this.port = isOutbound ? l4Sport(view, l4) : l4Dport(view, l4);
      this.remotePort = isOutbound ? l4Dport(view, l4) : l4Sport(view, l4);
    }
    return true;
  }
}

const target = new Tuple();

/** Sets the source or destination of the packet whose IP header is at `ipOff`, and updates its checksums. */
export function rewriteEnd(skb: Skb, ipOff: number, isSource: boolean, addr: number, port: number): void {
  const proto = ipProtocol(skb.view, ipOff);
  if (hasPorts(proto)) {
    target.set(proto, addr, addr, port, port);
    manipPacket(skb, ipOff, target, isSource ? NF_NAT_MANIP_SRC : NF_NAT_MANIP_DST);
  } else rewriteAddress(skb.view, ipOff, isSource, addr);
}
