/**
 * The flow cache's key: every header field that can affect a forwarding decision and that differs between
 * flows. Packets that are not plain, steady-state TCP or UDP have no key.
 */
import { csumFold, inetChecksum } from "../../wire/checksum.ts";
import { ETH_HLEN, ETH_P_IP, ethDstHi, ethDstLo, ethType } from "../../wire/ethernet.ts";
import { IP_DF, IP_HLEN, IPPROTO_TCP, IPPROTO_UDP, ipDaddr, ipProtocol, ipSaddr } from "../../wire/ipv4.ts";
import { l4Ports } from "../../wire/ports.ts";
import { TCP_ACK, TCP_HLEN, TCP_PSH, tcpCheck, tcpOffsetFlags } from "../../wire/tcp.ts";
import { UDP_HLEN, udpCheck, udpLen } from "../../wire/udp.ts";
import type { NetDevice } from "../net-device.ts";
import type { Skb } from "../skb.ts";
import { flowIdSerial, offloadClass } from "./flow-id.ts";

/** Flags in the low byte of `FlowKey.kind`, below TTL and TOS. 0x40 is the DF bit. */
export const KEY_TCP = 1;
/** The packet is a tunnel's own datagram, which has no socket. */
export const KEY_TUNNEL = 2;
/** The packet comes from a local socket. */
export const KEY_LOCAL = 4;
/** The key is an upstream flow ID instead of header fields. */
export const KEY_BY_ID = 8;
/** A tunnel's datagram has inherited the flow hash of its payload. */
export const KEY_HASHED = 0x80;
/** The position of the two bits of {@link offloadClass}. */
const KEY_OFFLOAD_SHIFT = 4;

/**
 * Lookup points inside a machine, used in place of an ifindex in keys by flow ID:
 *
 * - PLACE_WITHIN: between two paths of one machine.
 * - PLACE_BEFORE_QUEUE: like PLACE_WITHIN, but the path ends at the backlog, where another lookup follows.
 * - PLACE_HELD: a frame that waited in the NIC while kernel threads ran.
 */
export const PLACE_WITHIN = -2;
export const PLACE_BEFORE_QUEUE = -3;
export const PLACE_HELD = -4;
export type FlowPlace = typeof PLACE_WITHIN | typeof PLACE_BEFORE_QUEUE | typeof PLACE_HELD;

/**
 * The result of a lookup. After FLOW_MISS and FLOW_RECORDED the caller runs the slow path, and after
 * FLOW_RECORDED it must then call `FlowCache.stopRecording`. After FLOW_REPLAYED the packet is consumed.
 */
export const FLOW_MISS = 0;
export const FLOW_RECORDED = 1;
export const FLOW_REPLAYED = 2;
export type FlowResult = typeof FLOW_MISS | typeof FLOW_RECORDED | typeof FLOW_REPLAYED;

/** The number of low bits in `FlowKey.place` that hold the offset of the IP header. */
const OFFSET_BITS = 12;
/** The first byte of an IPv4 header without options. */
const PLAIN_HEADER = 0x45;
/** The other ones' complement form of a zero checksum, which an incremental update would not preserve. */
const NEGATIVE_ZERO = 0xffff;
/** A mask for the lowest two bits of both ports. */
const PORT_LOW_BITS = 0x00030003;
/** A mask for the TCP flags and reserved bits, except PSH. */
const TCP_FLAGS_EXCEPT_PSH = 0xfff & ~TCP_PSH;

export class FlowKey {
  /** Addresses and ports as int32. With KEY_BY_ID, `src` is the upstream flow ID. */
  src = 0;
  dst = 0;
  ports = 0;
  kind = 0;
  /** The device or namespace, combined with the offset of the IP header. */
  place = 0;
  hash = 0;
  /** The frame that {@link readFrame} read last, or null, and whether that frame is cacheable. */
  frame: Skb | null = null;
  isCacheable = false;

  /**
   * Reads the key from the IP header at `data`, and reports whether the packet is cacheable. `kind` has the
   * KEY_* flags, and `where` is the ifindex or namespace ID.
   */
  read(skb: Skb, data: number, kind: number, where: number): boolean {
    const { view, tail } = skb;
    this.frame = null;
    const lenBytes = tail - data;
    if (lenBytes < IP_HLEN + UDP_HLEN) return false;
    // Whole words serve both the field tests and the header checksum. `first` has version, TOS and length,
    // `second` has ID and fragment offset, and `third` has TTL, protocol and checksum.
    const first = view.getInt32(data);
    const second = view.getInt32(data + 4);
    const third = view.getInt32(data + 8);
    const src = ipSaddr(view, data);
    const dst = ipDaddr(view, data);
    const fragment = second & 0xffff;
    const ttlProto = third >>> 16;
    if (first >>> 24 !== PLAIN_HEADER || (first & 0xffff) !== lenBytes || (fragment & ~IP_DF) !== 0)
      return false;
    const upper = (first >>> 16) + (second >>> 16) + ttlProto + (src >>> 16) + (dst >>> 16);
    const lower = lenBytes + fragment + (third & 0xffff) + (src & 0xffff) + (dst & 0xffff);
    if (csumFold(upper + lower) !== 0 || (third & 0xffff) === NEGATIVE_ZERO) return false;
    const proto = ttlProto & 0xff;
    const l4 = data + IP_HLEN;
    if (proto === IPPROTO_TCP) {
      if (lenBytes < IP_HLEN + TCP_HLEN || (tcpOffsetFlags(view, l4) & TCP_FLAGS_EXCEPT_PSH) !== TCP_ACK)
        return false;
      if (tcpCheck(view, l4) === NEGATIVE_ZERO) return false;
    } else if (proto !== IPPROTO_UDP || udpLen(view, l4) !== lenBytes - IP_HLEN) return false;
    else if (udpCheck(view, l4) === 0) return false;
    this.src = src;
    this.dst = dst;
    this.ports = l4Ports(view, l4);
    this.kind =
      (first & 0xff0000) |
      (ttlProto & 0xff00) |
      (fragment >>> 8) |
      kind |
      (offloadClass(skb) << KEY_OFFLOAD_SHIFT) |
      (proto === IPPROTO_TCP ? KEY_TCP : 0);
    const place = (where << OFFSET_BITS) | data;
    this.place = place;
    // Clients use consecutive ports, so four of them hash to adjacent slots for cache locality.
    const mixed = src ^ Math.imul(dst, 0x9e3779b1) ^ Math.imul(this.ports & ~PORT_LOW_BITS, 0x85ebca6b);
    const hash = Math.imul(mixed ^ place, 0xc2b2ae35);
    this.hash = ((hash ^ (hash >>> 15)) & ~7) | (((this.ports ^ (this.ports >>> 16)) & 3) << 1);
    return true;
  }

  /** Reads the key from the Ethernet frame at `data`. Only frames addressed to the device are cacheable. */
  readFrame(skb: Skb, { addrHi, addrLo, ifindex }: NetDevice): boolean {
    const { view, data } = skb;
    this.isCacheable =
      ethDstHi(view, data) === addrHi &&
      ethDstLo(view, data) === addrLo &&
      ethType(view, data) === ETH_P_IP &&
      this.read(skb, data + ETH_HLEN, 0, ifindex);
    this.frame = skb;
    return this.isCacheable;
  }

  /**
   * Reads the key of a frame whose Ethernet header has been pulled. Reuses the result of {@link readFrame} if
   * possible.
   */
  readPulled(skb: Skb, ifindex: number): boolean {
    return this.frame === skb ? this.isCacheable : this.read(skb, skb.data, 0, ifindex);
  }

  /** Sets the key of a packet that carries an upstream flow ID. */
  setFlowId(upstreamFlowId: number, where: number): void {
    this.frame = null;
    this.src = upstreamFlowId;
    this.dst = 0;
    this.ports = 0;
    this.kind = KEY_BY_ID;
    this.place = where;
    this.hash = flowIdSerial(upstreamFlowId);
  }

  copyFrom(other: FlowKey): void {
    this.frame = null;
    this.src = other.src;
    this.dst = other.dst;
    this.ports = other.ports;
    this.kind = other.kind;
    this.place = other.place;
    this.hash = other.hash;
  }
}

/**
 * Reports whether a received, cacheable packet has a valid transport checksum. Its IP header is at `data`.
 */
export function flowChecksumOk(skb: Skb, data: number): boolean {
  const { view, tail } = skb;
  if (skb.csumLevel > 0) return true;
  // The pseudo-header's addresses directly precede the transport header, so they are summed in place.
  const pseudo = ipProtocol(view, data) + tail - data - IP_HLEN;
  return inetChecksum(view, data + 12, tail - data - 12, pseudo) === 0;
}
