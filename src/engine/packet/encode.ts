/** Turns packets into bytes, computing the lengths, checksums and payload types that were left out. */

import { anInteger, badArgument } from "../../util/arguments.ts";
import type { Mac } from "../wire/address.ts";
import { ARP_LEN, ARPOP_REQUEST, arpWrite } from "../wire/arp.ts";
import { inetChecksum, pseudoHeaderSum } from "../wire/checksum.ts";
import {
  ETH_HLEN,
  ETH_P_ARP,
  ETH_P_IP,
  ETH_P_IPV6,
  setEthDst,
  setEthSrc,
  setEthType,
} from "../wire/ethernet.ts";
import { ICMP_ECHO, ICMP_HLEN, writeIcmp } from "../wire/icmp.ts";
import { ICMPV6_ECHO_REQUEST } from "../wire/icmpv6.ts";
import {
  IP_DF,
  IP_HLEN,
  IP_MF,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_IPIP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipHeaderLen,
  ipProtocol,
} from "../wire/ipv4.ts";
import {
  IP6_HLEN,
  IP6_HOP_LIMIT,
  IP6_NEXT_HEADER,
  IP6_PAYLOAD_LEN,
  IP6_SADDR,
  IPV6_MAXPLEN,
  setIp6Flow,
} from "../wire/ipv6.ts";
import { TCP_HLEN, TCP_SYN } from "../wire/tcp.ts";
import { TCPOPT_EOL, TCPOPT_MSS, TCPOPT_NOP } from "../wire/tcp-options.ts";
import { UDP_HLEN, writeUdp } from "../wire/udp.ts";
import { VXLAN_HF_VNI, VXLAN_HLEN } from "../wire/vxlan.ts";
import { aPacket, FIELDS, isPacket, someData } from "./fields.ts";
import type { IpPacket, Packet, Payload } from "./packet.ts";

const DEFAULT_SPORT = 40_000;
const DEFAULT_TTL = 64;
const DEFAULT_WINDOW = 64_240;
const DEFAULT_MAC: Mac = { hi: 0x0200, lo: 1 };
const BROADCAST_MAC: Mac = { hi: 0xffff, lo: -1 };
const ZERO_MAC: Mac = { hi: 0, lo: 0 };
/** For payloads of no known protocol: the experimental numbers of IEEE 802 and RFC 3692. */
const ETH_P_EXPERIMENTAL = 0x88b5;
const IPPROTO_EXPERIMENTAL = 253;
/** IPv6 as the payload of IP. */
const IPPROTO_IPV6 = 41;
const ETHER_TYPES: Readonly<Record<string, number>> = { ip: ETH_P_IP, ip6: ETH_P_IPV6, arp: ETH_P_ARP };
const PROTOCOLS: Readonly<Record<string, number>> = {
  icmp: IPPROTO_ICMP,
  icmp6: IPPROTO_ICMPV6,
  ip: IPPROTO_IPIP,
  ip6: IPPROTO_IPV6,
  tcp: IPPROTO_TCP,
  udp: IPPROTO_UDP,
};
const MAX_IP_BYTES = 0xffff;
const MAX_HEADER_BYTES = 60;
export const TCPOLEN_MSS = 4;

/** What a layer needs from the layers around it. */
interface Outer {
  readonly srcMac: Mac;
  /** Source and destination for the pseudo-header (for IPv6, the sums of their groups); null outside an IP packet. */
  readonly addresses: readonly [number, number] | null;
}

const layerOf = (payload: Payload | undefined): string => (isPacket(payload) ? payload.layer : "");
const padded = (lenBytes: number): number => (lenBytes + 3) & ~3;

/** Returns a view of a zeroed header followed by the encoded payload. */
function withHeader(headerBytes: number, payload: Payload | undefined, outer: Outer): DataView {
  const body = isPacket(payload)
    ? new Uint8Array(encodeLayer(payload, outer).buffer)
    : someData(payload ?? "", "payload");
  const bytes = new Uint8Array(headerBytes + body.length);
  bytes.set(body, headerBytes);
  return new DataView(bytes.buffer);
}

function transportChecksum(view: DataView, protocol: number, { addresses }: Outer): number {
  if (addresses === null)
    throw badArgument("encode", "the checksum of TCP and UDP needs the IP addresses: wrap the layer in ip()");
  return inetChecksum(view, 0, view.byteLength, pseudoHeaderSum(...addresses, protocol, view.byteLength));
}

type Encoder = (fields: unknown, payload: Payload | undefined, outer: Outer) => DataView;

const encodeEthernet: Encoder = (fields, payload, outer) => {
  const { src = DEFAULT_MAC, dst = BROADCAST_MAC, type } = FIELDS.ethernet(fields, "ethernet");
  const view = withHeader(ETH_HLEN, payload, { ...outer, srcMac: src });
  setEthDst(view, 0, dst.hi, dst.lo);
  setEthSrc(view, 0, src.hi, src.lo);
  setEthType(view, 0, type ?? ETHER_TYPES[layerOf(payload)] ?? ETH_P_EXPERIMENTAL);
  return view;
};

const encodeArp: Encoder = (fields, payload, outer) => {
  const {
    op = ARPOP_REQUEST,
    senderMac = outer.srcMac,
    senderIp,
    targetMac = ZERO_MAC,
    targetIp,
  } = FIELDS.arp(fields, "arp");
  const view = withHeader(ARP_LEN, payload, outer);
  arpWrite(view, 0, op, senderMac.hi, senderMac.lo, senderIp, targetMac.hi, targetMac.lo, targetIp);
  return view;
};

const encodeIp: Encoder = (fields, payload, outer) => {
  const ip = FIELDS.ip(fields, "ip");
  if (ip.src === undefined)
    throw badArgument("ip: src", "only send() chooses a source address; give one here");
  const headerBytes = IP_HLEN + padded(ip.options?.length ?? 0);
  const view = withHeader(headerBytes, payload, { ...outer, addresses: [ip.src, ip.dst] });
  if (view.byteLength > MAX_IP_BYTES)
    throw badArgument(
      "ip: payload",
      `the packet would have ${view.byteLength} bytes; the limit is ${MAX_IP_BYTES}`,
    );
  view.setUint8(0, 0x40 | (headerBytes >> 2));
  view.setUint8(1, ip.tos ?? 0);
  view.setUint16(2, ip.length ?? view.byteLength);
  view.setUint16(4, ip.id ?? 1);
  view.setUint16(6, (ip.df ? IP_DF : 0) | (ip.mf ? IP_MF : 0) | ((ip.offset ?? 0) >> 3));
  view.setUint8(8, ip.ttl ?? DEFAULT_TTL);
  view.setUint8(9, ip.protocol ?? PROTOCOLS[layerOf(payload)] ?? IPPROTO_EXPERIMENTAL);
  view.setInt32(12, ip.src);
  view.setInt32(16, ip.dst);
  new Uint8Array(view.buffer).set(ip.options ?? [], IP_HLEN);
  view.setUint16(10, ip.checksum ?? inetChecksum(view, 0, headerBytes));
  return view;
};

const encodeIp6: Encoder = (fields, payload, outer) => {
  const ip = FIELDS.ip6(fields, "ip6");
  if (ip.src === undefined)
    throw badArgument("ip6: src", "only send() chooses a source address; give one here");
  const [src, dst] = [ip.src, ip.dst].map((groups) => groups.reduce((sum, group) => sum + group));
  const view = withHeader(IP6_HLEN, payload, { ...outer, addresses: [src, dst] });
  const length = view.byteLength - IP6_HLEN;
  if (length > IPV6_MAXPLEN)
    throw badArgument("ip6: payload", `it has ${length} bytes; the limit is ${IPV6_MAXPLEN}`);
  setIp6Flow(view, 0, ip.tos ?? 0, ip.flowLabel ?? 0);
  view.setUint16(IP6_PAYLOAD_LEN, ip.length ?? length);
  view.setUint8(IP6_NEXT_HEADER, ip.protocol ?? PROTOCOLS[layerOf(payload)] ?? IPPROTO_EXPERIMENTAL);
  view.setUint8(IP6_HOP_LIMIT, ip.ttl ?? DEFAULT_TTL);
  for (const [i, group] of [...ip.src, ...ip.dst].entries()) view.setUint16(IP6_SADDR + 2 * i, group);
  return view;
};

const encodeIcmp6: Encoder = (fields, payload, outer) => {
  const { type = ICMPV6_ECHO_REQUEST, checksum, ...rest } = FIELDS.icmp6(fields, "icmp6");
  if (checksum === undefined && outer.addresses === null)
    throw badArgument("encode", "the checksum of ICMPv6 needs the IP addresses: wrap the layer in ip6()");
  const view = encodeIcmp({ ...rest, type, checksum: 0 }, payload, outer);
  view.setUint16(2, checksum ?? transportChecksum(view, IPPROTO_ICMPV6, outer));
  return view;
};

const encodeIcmp: Encoder = (fields, payload, outer) => {
  const { type = ICMP_ECHO, code = 0, id = 0, seq = 0, checksum } = FIELDS.icmp(fields, "icmp");
  const view = withHeader(ICMP_HLEN, payload, outer);
  writeIcmp(view, 0, type, code, (id << 16) | seq);
  view.setUint16(2, checksum ?? inetChecksum(view, 0, view.byteLength));
  return view;
};

const encodeUdp: Encoder = (fields, payload, outer) => {
  const { sport = DEFAULT_SPORT, dport, length, checksum } = FIELDS.udp(fields, "udp");
  const view = withHeader(UDP_HLEN, payload, outer);
  writeUdp(view, 0, sport, dport, length ?? view.byteLength);
  // RFC 768: a sum of 0 is sent as all ones, because 0 means "no checksum".
  view.setUint16(6, checksum ?? (transportChecksum(view, IPPROTO_UDP, outer) || 0xffff));
  return view;
};

/** Returns the value of the last MSS option that follows another TCP option, if there is one. */
export function laterMss(options: Uint8Array): number | undefined {
  let mss: number | undefined;
  for (let at = 0; at + TCPOLEN_MSS <= options.length && options[at] !== TCPOPT_EOL;) {
    const [kind, lenBytes, high, low] = options.subarray(at);
    if (kind !== TCPOPT_NOP && lenBytes < 2) break;
    if (at > 0 && kind === TCPOPT_MSS && lenBytes === TCPOLEN_MSS) mss = (high << 8) | low;
    at += kind === TCPOPT_NOP ? 1 : lenBytes;
  }
  return mss;
}

const encodeTcp: Encoder = (fields, payload, outer) => {
  const tcp = FIELDS.tcp(fields, "tcp");
  const isInOptions = tcp.options !== undefined && laterMss(tcp.options) === tcp.mss;
  const mss =
    tcp.mss === undefined || isInOptions ? [] : [TCPOPT_MSS, TCPOLEN_MSS, tcp.mss >> 8, tcp.mss & 0xff];
  const options = [...mss, ...(tcp.options ?? [])];
  const headerBytes = TCP_HLEN + padded(options.length);
  if (headerBytes > MAX_HEADER_BYTES)
    throw badArgument("tcp: options", "expected at most 36 bytes together with mss");
  const view = withHeader(headerBytes, payload, outer);
  view.setUint16(0, tcp.sport ?? DEFAULT_SPORT);
  view.setUint16(2, tcp.dport);
  view.setUint32(4, tcp.seq ?? 0);
  view.setUint32(8, tcp.ack ?? 0);
  view.setUint8(12, headerBytes << 2);
  view.setUint8(13, tcp.flags ?? TCP_SYN);
  view.setUint16(14, tcp.window ?? DEFAULT_WINDOW);
  view.setUint16(18, tcp.urgent ?? 0);
  new Uint8Array(view.buffer).set(options, TCP_HLEN);
  view.setUint16(16, tcp.checksum ?? transportChecksum(view, IPPROTO_TCP, outer));
  return view;
};

const encodeVxlan: Encoder = (fields, payload, outer) => {
  const { vni, flags = VXLAN_HF_VNI >>> 24 } = FIELDS.vxlan(fields, "vxlan");
  const view = withHeader(VXLAN_HLEN, payload, outer);
  view.setUint8(0, flags);
  view.setUint32(4, vni << 8);
  return view;
};

const ENCODERS: Readonly<Record<Packet["layer"], Encoder>> = {
  ethernet: encodeEthernet,
  arp: encodeArp,
  ip: encodeIp,
  ip6: encodeIp6,
  icmp: encodeIcmp,
  icmp6: encodeIcmp6,
  udp: encodeUdp,
  tcp: encodeTcp,
  vxlan: encodeVxlan,
};

function encodeLayer(packet: Packet, outer: Outer): DataView {
  const { layer, payload, ...fields } = aPacket(packet, "encode: packet");
  return ENCODERS[layer](fields, payload, outer);
}

/**
 * Returns the bytes of a packet, from its outermost layer on. Throws UsageError for a bad field, an IP layer
 * without `src`, or an IP packet of more than 65535 bytes.
 */
export function encode(packet: Packet): Uint8Array {
  // V8 stores a small copy inside its object, which saves a cache miss per frame when many frames are sent in turn.
  return new Uint8Array(encodeLayer(packet, { srcMac: DEFAULT_MAC, addresses: null }).buffer).slice();
}

/**
 * Splits an IP packet into fragments of at most `mtu` bytes each, whatever its `df` says. The packet needs a
 * `src`, because the transport checksum covers it. Throws UsageError for a bad packet or an MTU below 68.
 */
export function fragment(packet: IpPacket, mtu: number): IpPacket[] {
  anInteger(68, MAX_IP_BYTES)(mtu, "fragment: mtu");
  if (aPacket(packet, "fragment: packet").layer !== "ip")
    throw badArgument("fragment: packet", "expected the result of ip()");
  const bytes = encode(packet);
  const view = new DataView(bytes.buffer);
  const data = bytes.subarray(ipHeaderLen(view, 0));
  const step = (mtu - ipHeaderLen(view, 0)) & ~7;
  const { length: _length, checksum: _checksum, ...header } = packet;
  return Array.from({ length: Math.max(1, Math.ceil(data.length / step)) }, (_, i) => ({
    ...header,
    protocol: ipProtocol(view, 0),
    offset: (packet.offset ?? 0) + i * step,
    mf: (i + 1) * step < data.length || packet.mf === true,
    payload: data.slice(i * step, (i + 1) * step),
  }));
}
