/** Turns bytes into the objects that the builders return. A layer that is unknown or truncated stays bytes. */

import { badArgument, oneOf, someBytes } from "../../util/arguments.ts";
import { formatIp4, formatIp6, formatMac } from "../wire/address.ts";
import { arpOp, arpShaHi, arpShaLo, arpSpa, arpThaHi, arpThaLo, arpTpa } from "../wire/arp.ts";
import { ethDstHi, ethDstLo, ethSrcHi, ethSrcLo, ethType } from "../wire/ethernet.ts";
import { icmpCheck, icmpCode, icmpId, icmpRest, icmpType } from "../wire/icmp.ts";
import { ipTos } from "../wire/inet.ts";
import {
  IP_DF,
  IP_HLEN,
  IP_MF,
  IP_OFFSET,
  ipCheck,
  ipDaddr,
  ipFragOff,
  ipId,
  ipProtocol,
  ipSaddr,
  ipTotLen,
  ipTtl,
} from "../wire/ipv4.ts";
import {
  IP6_DADDR,
  IP6_HLEN,
  IP6_HOP_LIMIT,
  IP6_PAYLOAD_LEN,
  IP6_SADDR,
  ip6FlowLabel,
  ip6NextHeader,
} from "../wire/ipv6.ts";
import {
  TCP_CHECK,
  TCP_HLEN,
  tcpAckSeq,
  tcpDport,
  tcpFlags,
  tcpSeq,
  tcpSport,
  tcpWindow,
} from "../wire/tcp.ts";
import { TCPOPT_MSS } from "../wire/tcp-options.ts";
import { udpCheck, udpDport, udpLen, udpSport } from "../wire/udp.ts";
import { vxlanVni } from "../wire/vxlan.ts";
import { laterMss, TCPOLEN_MSS } from "./encode.ts";
import { aLayerName, aPacket, isPacket, TCP_FLAG_LETTERS } from "./fields.ts";
import { type Header, type HeaderName, walkHeaders } from "./headers.ts";
import type { EthernetPacket, IcmpFields, Ip6Packet, IpPacket, Packet, Payload } from "./packet.ts";

const FIRST_HEADERS = { ethernet: "Ethernet", ip: "IPv4", ip6: "IPv6" };
const TCP_URGENT = 18;

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const optionsOf = (bytes: Uint8Array): { options?: Uint8Array } =>
  bytes.length === 0 ? {} : { options: new Uint8Array(bytes) };

/** Returns the letters of the TCP flags that are set, such as `SA`. */
export const tcpFlagLetters = (flags: number): string =>
  [...TCP_FLAG_LETTERS].filter((_, bit) => (flags & (1 << bit)) !== 0).join("");

const icmpFields = (view: DataView): IcmpFields => ({
  type: icmpType(view, 0),
  code: icmpCode(view, 0),
  id: icmpId(view, 0),
  seq: icmpRest(view, 0) & 0xffff,
  checksum: icmpCheck(view, 0),
});

/** Each decoder gets exactly the bytes of its header. */
const DECODERS: { readonly [Name in HeaderName]?: (view: DataView, bytes: Uint8Array) => Packet } = {
  ethernet: (view) => ({
    layer: "ethernet",
    src: formatMac(ethSrcHi(view, 0), ethSrcLo(view, 0)),
    dst: formatMac(ethDstHi(view, 0), ethDstLo(view, 0)),
    type: ethType(view, 0),
  }),
  arp: (view) => ({
    layer: "arp",
    op: arpOp(view, 0),
    senderMac: formatMac(arpShaHi(view, 0), arpShaLo(view, 0)),
    senderIp: formatIp4(arpSpa(view, 0)),
    targetMac: formatMac(arpThaHi(view, 0), arpThaLo(view, 0)),
    targetIp: formatIp4(arpTpa(view, 0)),
  }),
  ip: (view, bytes) => ({
    layer: "ip",
    src: formatIp4(ipSaddr(view, 0)),
    dst: formatIp4(ipDaddr(view, 0)),
    ttl: ipTtl(view, 0),
    tos: ipTos(view, 0),
    id: ipId(view, 0),
    df: (ipFragOff(view, 0) & IP_DF) !== 0,
    mf: (ipFragOff(view, 0) & IP_MF) !== 0,
    offset: (ipFragOff(view, 0) & IP_OFFSET) << 3,
    protocol: ipProtocol(view, 0),
    ...optionsOf(bytes.subarray(IP_HLEN)),
    length: ipTotLen(view, 0),
    checksum: ipCheck(view, 0),
  }),
  icmp: (view) => ({ layer: "icmp", ...icmpFields(view) }),
  icmp6: (view) => ({ layer: "icmp6", ...icmpFields(view) }),
  ip6: (view) => ({
    layer: "ip6",
    src: formatIp6(view, IP6_SADDR),
    dst: formatIp6(view, IP6_DADDR),
    ttl: view.getUint8(IP6_HOP_LIMIT),
    tos: ipTos(view, 0),
    flowLabel: ip6FlowLabel(view, 0),
    protocol: ip6NextHeader(view, 0),
    length: view.getUint16(IP6_PAYLOAD_LEN),
  }),
  udp: (view) => ({
    layer: "udp",
    sport: udpSport(view, 0),
    dport: udpDport(view, 0),
    length: udpLen(view, 0),
    checksum: udpCheck(view, 0),
  }),
  tcp: (view, bytes) => {
    const options = bytes.subarray(TCP_HLEN);
    const isMssFirst = options[0] === TCPOPT_MSS && options[1] === TCPOLEN_MSS;
    const mss = isMssFirst ? view.getUint16(TCP_HLEN + 2) : laterMss(options);
    const rest = options.subarray(TCPOLEN_MSS);
    return {
      layer: "tcp",
      sport: tcpSport(view, 0),
      dport: tcpDport(view, 0),
      flags: tcpFlagLetters(tcpFlags(view, 0)),
      seq: tcpSeq(view, 0) >>> 0,
      ack: tcpAckSeq(view, 0) >>> 0,
      window: tcpWindow(view, 0),
      urgent: view.getUint16(TCP_URGENT),
      ...(mss === undefined ? {} : { mss }),
      // `options` loses only what the encoder puts back.
      ...optionsOf(isMssFirst && laterMss(rest) !== mss ? rest : options),
      checksum: view.getUint16(TCP_CHECK),
    };
  },
  vxlan: (view, bytes) => ({ layer: "vxlan", vni: vxlanVni(view, 0), flags: bytes[0] }),
};

/** Returns null if the first header is missing, incomplete, or has no builder. */
function packetOf(bytes: Uint8Array, [header, ...inner]: readonly Header[]): Packet | null {
  const decoder = header?.length > 0 ? DECODERS[header.name] : undefined;
  if (decoder === undefined) return null;
  const { name, off, length, end } = header;
  const own = bytes.subarray(off, off + length);
  const packet = decoder(viewOf(own), own);
  if (name === "ip6" && length > IP6_HLEN)
    return { ...packet, payload: new Uint8Array(bytes.subarray(off + IP6_HLEN, end)) };
  if (name === "arp" || off + length === end) return packet;
  return { ...packet, payload: packetOf(bytes, inner) ?? new Uint8Array(bytes.subarray(off + length, end)) };
}

/**
 * Decodes an Ethernet frame, or with `"ip"` or `"ip6"` an IP packet. Lengths and checksums are reported as they
 * are, right or wrong, and Ethernet padding is dropped. Throws UsageError if the first header is incomplete. Other
 * layers that are unknown or truncated remain bytes. VXLAN is recognized on any port.
 */
export function decode(bytes: Uint8Array, first?: "ethernet"): EthernetPacket;
export function decode(bytes: Uint8Array, first: "ip"): IpPacket;
export function decode(bytes: Uint8Array, first: "ip6"): Ip6Packet;
export function decode(bytes: Uint8Array, first: "ethernet" | "ip" | "ip6" = "ethernet"): Packet {
  someBytes(bytes, "decode: bytes");
  oneOf(Object.keys(FIRST_HEADERS))(first, "decode: first");
  const packet = packetOf(bytes, walkHeaders(viewOf(bytes), first));
  if (packet?.layer !== first)
    throw badArgument("decode: bytes", `they do not start with a complete ${FIRST_HEADERS[first]} header`);
  return packet;
}

/** Returns the outermost layer of that name in a packet, such as `findLayer(frame, "tcp")`, or undefined. Throws UsageError for a wrong argument. */
export function findLayer<Name extends Packet["layer"]>(
  packet: Packet,
  name: Name,
): Extract<Packet, { readonly layer: Name }> | undefined {
  aPacket(packet, "findLayer: packet");
  aLayerName(name, "findLayer: name");
  for (let inner: Payload | undefined = packet; isPacket(inner); inner = inner.payload)
    if (inner.layer === name) return inner as Extract<Packet, { readonly layer: Name }>;
  return undefined;
}
