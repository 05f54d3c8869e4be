/** Reads what tells the legs of a packet apart: the innermost addresses and ports of a frame, and the tunnel around them. */
import { type CapturedHeaderName, type Header, walkCaptured } from "../packet/headers.ts";
import type { FrameData } from "../pcap/byte-range.ts";
import { etherTypeOf, linkHeaderOf } from "../pcap/link-header.ts";
import { ICMPV6_ECHO_REPLY } from "../wire/icmpv6.ts";
import { ipDaddr, ipFragOff, ipTotLen } from "../wire/inet.ts";
import { IP_OFFSET } from "../wire/ipv4.ts";
import { tcpSeq } from "../wire/tcp.ts";
import { UDP_HLEN, udpDport } from "../wire/udp.ts";
import { endpointsAt, flowKey, icmpv6TypeAt } from "./inner-packet.ts";

/** The only UDP port that Wireshark 4.0 decodes as VXLAN by itself. */
export const IANA_VXLAN_PORT = 4789;
/** The offsets of the source address in the IP headers. */
const IP_SADDR_OFF = 12;
const IP6_SADDR_OFF = 8;
/** The ports, or the identifier of an ICMP echo, end within this many bytes of the transport header. */
const PORTS_END = 8;

type FrameHeader = Header<CapturedHeaderName>;

export interface FrameForm {
  /** Equal for the frames of one leg and direction. */
  readonly key: string;
  /** The part of the frame that the key was read from, in bytes. */
  readonly keyFrom: number;
  readonly keyTo: number;
  /** Such a fragment has no ports, and may be a part of a tunnel's packet. */
  readonly isLaterFragment: boolean;
  /** Whether the packet is in a tunnel that Wireshark decodes with its default settings. */
  readonly showsTunnel: boolean;
  readonly outerDaddr: number;
  /** The first sequence number and the payload of a TCP segment; otherwise 0. */
  readonly seq: number;
  readonly tcpBytes: number;
}

export const isIpHeader = ({ name, length }: FrameHeader): boolean =>
  length > 0 && (name === "ip" || name === "ip6");

/** Returns the headers after the link header. Their offsets refer to `view`. */
export function headersIn({ view, off, length }: FrameData, linkType: number): FrameHeader[] {
  const link = linkHeaderOf(linkType)!;
  return length <= link.length
    ? []
    : walkCaptured(view, etherTypeOf(link, view, off), off + link.length, off + length);
}

/** Returns null for ARP, neighbour discovery, MLD and any frame without IP, also inside a tunnel. */
export function formOf(data: FrameData, linkType: number): FrameForm | null {
  const { view } = data;
  const headers = headersIn(data, linkType);
  let inner = -1;
  let isDecoded = true;
  let at = 0;
  for (; at < headers.length && headers[at].name !== "icmp" && headers[at].name !== "icmp6"; at++) {
    const { name, off, length } = headers[at];
    if (isIpHeader(headers[at])) inner = at;
    else if (name === "ethernet" && length > 0) inner = -1;
    else if (name === "vxlan") isDecoded &&= udpDport(view, off - UDP_HLEN) === IANA_VXLAN_PORT;
  }
  if (inner < 0 || icmpv6TypeAt(view, headers[inner].off) > ICMPV6_ECHO_REPLY) return null;
  const ip = headers[inner];
  const outer = headers.find(isIpHeader)!;
  const isIcmpError = at + 1 < headers.length && isIpHeader(headers[at + 1]);
  const last = isIcmpError ? headers[at + 1] : ip;
  const ends = endpointsAt(view, last.off);
  const tcp = headers[headers.length - 1];
  const isTcp = !isIcmpError && tcp.name === "tcp" && tcp.length > 0;
  return {
    key: isIcmpError ? flowKey(0, endpointsAt(view, ip.off)) + flowKey(0, ends) : flowKey(0, ends),
    keyFrom: ip.off - data.off + (ip.name === "ip" ? IP_SADDR_OFF : IP6_SADDR_OFF),
    keyTo: Math.min(data.length, last.off - data.off + last.length + PORTS_END),
    isLaterFragment: (ipFragOff(view, ip.off) & IP_OFFSET) !== 0,
    showsTunnel: ip !== outer && isDecoded,
    outerDaddr: ipDaddr(view, outer.off),
    seq: isTcp ? tcpSeq(view, tcp.off) | 0 : 0,
    tcpBytes: isTcp ? ipTotLen(view, ip.off) - ip.length - tcp.length : 0,
  };
}

/** Reports whether the next frame of a buffer has the form of the one before. Most have, and this test saves their parsing. */
export function keepsForm({ keyFrom, keyTo }: FrameForm, before: FrameData, after: FrameData): boolean {
  if (before.length !== after.length) return false;
  for (let at = keyFrom; at + 4 <= keyTo; at += 4)
    if (before.view.getInt32(before.off + at) !== after.view.getInt32(after.off + at)) return false;
  return true;
}
