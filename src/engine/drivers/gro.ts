/**
 * Generic receive offload (net/core/gro.c, tcp_gro_receive, inet_gro_receive, vxlan_gro_receive). It merges
 * consecutive TCP segments of one flow into a GSO packet.
 *
 * Linux merges the frames that one poll of the NIC finds. Here a poll lasts while frames follow each other
 * within {@link GRO_GAP_NS}, and a frame of another flow ends the packet.
 */
import type { DropReason } from "../core/drop-reason.ts";
import { applyLazyHeaders } from "../core/flow-cache/lazy-encap.ts";
import { frameIpOffset, gsoWriteLengths } from "../core/gso.ts";
import type { NetDevice } from "../core/net-device.ts";
import { NETIF_F_GRO } from "../core/netdev-features.ts";
import type { Skb } from "../core/skb.ts";
import { TRACE_MERGE } from "../core/trace.ts";
import { isVlanProtocol, VLAN_HLEN } from "../core/vlan.ts";
import { udpNetOf } from "../socket/udp-net.ts";
import type { UdpSock } from "../socket/udp-sock.ts";
import { ETH_HLEN, ETH_P_IP, ethTypeBefore } from "../wire/ethernet.ts";
import {
  IP_HLEN,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipChecksumOk,
  ipDaddr,
  ipHeaderLen,
  ipId,
  ipIsFragment,
  ipProtocol,
  ipSaddr,
  ipTotLen,
  l4ChecksumOk,
} from "../wire/ipv4.ts";
import {
  setTcpFlags,
  TCP_CWR,
  TCP_FIN,
  TCP_HLEN,
  TCP_PSH,
  TCP_RST,
  TCP_SYN,
  TCP_URG,
  tcpDoff,
  tcpFlags,
  tcpSeq,
} from "../wire/tcp.ts";
import { UDP_HLEN, udpCheck, udpDport, udpSport } from "../wire/udp.ts";
import { VXLAN_HF_VNI, VXLAN_HLEN, vxlanFlags } from "../wire/vxlan.ts";
import { nicReceive } from "./nic.ts";

/** The longest time between two frames of one poll: the usual interrupt moderation of 20,000 per second. */
export const GRO_GAP_NS = 50_000;
/** The largest merged payload. It leaves room for the headers, and for those of a tunnel further on. */
const MAX_PAYLOAD = 65_535 - 256;
const LAST_FLAGS = TCP_URG | TCP_PSH | TCP_RST | TCP_SYN | TCP_FIN;

/** Returns the offset of the frame's IP header, or -1 unless that starts a whole packet without options. */
function plainIpOffset({ view, tail }: Skb, frame: number): number {
  let ip = frame + ETH_HLEN;
  while (ip < tail && isVlanProtocol(ethTypeBefore(view, ip))) ip += VLAN_HLEN;
  if (ip + IP_HLEN + TCP_HLEN > tail || ethTypeBefore(view, ip) !== ETH_P_IP) return -1;
  const isPlain = ipHeaderLen(view, ip) === IP_HLEN && !ipIsFragment(view, ip);
  return isPlain && ipTotLen(view, ip) === tail - ip && ipChecksumOk(view, ip) ? ip : -1;
}

/** Reports whether the packet at `ip` is for a VXLAN socket. A router has none, and merges no tunnel packets. */
function isLocalVxlan(dev: NetDevice, { view }: Skb, ip: number): boolean {
  const udp = ip + IP_HLEN;
  if (ipProtocol(view, ip) !== IPPROTO_UDP || vxlanFlags(view, udp + UDP_HLEN) !== VXLAN_HF_VNI) return false;
  const net = udpNetOf(dev.ns);
  const sk = net.lookup(ipSaddr(view, ip), udpSport(view, udp), ipDaddr(view, ip), udpDport(view, udp), dev);
  return sk !== null && (sk as UdpSock).encapRcv !== null;
}

/** Returns the offset of the TCP header in a frame that `dev` can merge, or -1. */
function segmentOffset(dev: NetDevice, skb: Skb): number {
  applyLazyHeaders(skb);
  const { view, tail } = skb;
  const outer = plainIpOffset(skb, skb.data);
  if (outer < 0) return -1;
  const isTunnel = isLocalVxlan(dev, skb, outer);
  const ip = isTunnel ? plainIpOffset(skb, outer + IP_HLEN + UDP_HLEN + VXLAN_HLEN) : outer;
  if (ip < 0 || ipProtocol(view, ip) !== IPPROTO_TCP) return -1;
  const tcp = ip + IP_HLEN;
  if (tcpDoff(view, tcp) < TCP_HLEN || tcp + tcpDoff(view, tcp) >= tail) return -1;
  if (skb.csumLevel >= (isTunnel ? 2 : 1)) return tcp;
  const isOuterValid = !isTunnel || l4ChecksumOk(view, outer, outer + IP_HLEN, tail - outer - IP_HLEN);
  return isOuterValid && l4ChecksumOk(view, ip, tcp, tail - tcp) ? tcp : -1;
}

/** Reports whether a NIC would merge the segments of a GSO frame into the same frame again. */
export function groRestores(dev: NetDevice, skb: Skb): boolean {
  if ((dev.features & NETIF_F_GRO) === 0) return false;
  const ip = frameIpOffset(skb);
  return ip + IP_HLEN === skb.csumStart || isLocalVxlan(dev, skb, ip);
}

/** Compares the bytes of `held` from `from` up to `to` with those at the same place in the frame `next`. */
function sameBytes(held: Skb, next: Skb, from: number, to: number): boolean {
  const shift = next.data - held.data;
  for (let at = from; at < to; at++) if (held.bytes[at] !== next.bytes[at + shift]) return false;
  return true;
}

/** Reports whether the IP header of `next` follows that at `ip`, which stands for `count` packets. */
function continuesIp(held: Skb, next: Skb, ip: number, count: number): boolean {
  const id = ipId(next.view, ip + next.data - held.data);
  return (
    id === ((ipId(held.view, ip) + count) & 0xffff) &&
    // All but the length, the ID and the checksum, and then the ports.
    sameBytes(held, next, ip, ip + 2) &&
    sameBytes(held, next, ip + 6, ip + 10) &&
    sameBytes(held, next, ip + 12, ip + IP_HLEN + 4)
  );
}

/** The merging state of one NIC. */
export class Gro {
  /** The packet that waits for more segments, with `data` at the Ethernet header, or null. */
  held: Skb | null = null;
  private readonly dev: NetDevice;
  /** The offsets of the held packet's TCP header and payload. */
  private tcp = 0;
  private payload = 0;
  /** The payload length of its first segment, and the number of its segments. */
  private mss = 0;
  private count = 0;

  constructor(dev: NetDevice) {
    this.dev = dev;
  }

  /** Receives and consumes a frame (napi_gro_receive). `hasMore` promises another call in the same poll. */
  receive(skb: Skb, hasMore: boolean): void {
    const isCandidate = (hasMore || this.held !== null) && skb.gsoSize === 0;
    const tcp = isCandidate ? segmentOffset(this.dev, skb) : -1;
    const isLast = tcp < 0 || !hasMore || (tcpFlags(skb.view, tcp) & LAST_FLAGS) !== 0;
    if (tcp >= 0 && this.held !== null && this.continues(this.held, skb, tcp)) {
      const isShort = this.append(this.held, skb, tcp) < this.mss;
      if (isLast || isShort) this.flush();
      return;
    }
    this.flush();
    if (isLast) {
      nicReceive(this.dev, skb);
      return;
    }
    this.held = skb;
    this.tcp = tcp;
    this.payload = tcp + tcpDoff(skb.view, tcp);
    this.mss = skb.tail - this.payload;
    this.count = 1;
  }

  /** Drops the held packet, if there is one. */
  drop(reason: DropReason): void {
    this.held?.drop(reason);
    this.held = null;
  }

  /** Reports whether `next`, with its TCP header at `nextTcp`, is the segment that follows the held packet. */
  private continues(held: Skb, next: Skb, nextTcp: number): boolean {
    const { tcp, payload, count } = this;
    const shift = next.data - held.data;
    const len = next.tail - payload - shift;
    const merged = held.tail - payload;
    if (nextTcp !== tcp + shift || len > this.mss || merged + len > MAX_PAYLOAD) return false;
    const outer = frameIpOffset(held);
    const inner = tcp - IP_HLEN;
    if (!sameBytes(held, next, held.data, outer) || !continuesIp(held, next, inner, count)) return false;
    if (outer !== inner) {
      const udp = outer + IP_HLEN;
      if (!continuesIp(held, next, outer, count) || !sameBytes(held, next, udp + UDP_HLEN, inner))
        return false;
      if ((udpCheck(held.view, udp) === 0) !== (udpCheck(next.view, udp + shift) === 0)) return false;
    }
    return (
      tcpSeq(next.view, nextTcp) === ((tcpSeq(held.view, tcp) + merged) | 0) &&
      (tcpFlags(next.view, nextTcp) & ~(TCP_PSH | TCP_FIN)) === (tcpFlags(held.view, tcp) & ~TCP_CWR) &&
      // The acknowledgment and the data offset, the window, and the options.
      sameBytes(held, next, tcp + 8, tcp + 13) &&
      sameBytes(held, next, tcp + 14, tcp + 16) &&
      sameBytes(held, next, tcp + TCP_HLEN, payload)
    );
  }

  /** Moves the payload of `next` to the held packet, and returns its length. Consumes `next`. */
  private append(held: Skb, next: Skb, nextTcp: number): number {
    const from = nextTcp + this.payload - this.tcp;
    const len = next.tail - from;
    held.pool.expand(held, held.length + len);
    held.bytes.set(next.bytes.subarray(from, next.tail), held.put(len));
    setTcpFlags(held.view, this.tcp, tcpFlags(held.view, this.tcp) | tcpFlags(next.view, nextTcp));
    this.count++;
    if (held.trace !== null) {
      held.trace.origin.isReshaped = true;
      next.trace?.add(TRACE_MERGE, 0, 0, held.trace);
    }
    next.consume();
    return len;
  }

  /** Passes the held packet to the stack, if there is one (napi_gro_complete). */
  flush(): void {
    const { held, tcp, mss } = this;
    if (held === null) return;
    this.held = null;
    if (this.count > 1) {
      const outer = frameIpOffset(held);
      held.csumStart = tcp;
      held.csumLevel = outer + IP_HLEN === tcp ? 1 : 2;
      held.gsoSize = mss;
      held.gsoExcess = held.tail - this.payload - mss;
      gsoWriteLengths(held, outer, 0);
    }
    nicReceive(this.dev, held);
  }
}
