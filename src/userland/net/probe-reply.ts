/** Reads the ICMP and ICMPv6 replies to the probes of both traceroute programs. */

import type { RawPacket } from "../../engine/socket/raw-sock.ts";
import {
  ICMP_DEST_UNREACH,
  ICMP_ECHOREPLY,
  ICMP_FRAG_NEEDED,
  ICMP_HLEN,
  ICMP_HOST_UNREACH,
  ICMP_NET_UNREACH,
  ICMP_PKT_FILTERED,
  ICMP_PORT_UNREACH,
  ICMP_TIME_EXCEEDED,
} from "../../engine/wire/icmp.ts";
import {
  ICMPV6_DEST_UNREACH,
  ICMPV6_ECHO_REPLY,
  ICMPV6_PKT_TOOBIG,
  ICMPV6_TIME_EXCEED,
} from "../../engine/wire/icmpv6.ts";
import { ipBaseHeaderLen, ipDaddr, ipHeaderLen, ipProtocol, ipSaddr, ipTtl } from "../../engine/wire/inet.ts";
import { type IpAddr, isIp6 } from "../../engine/wire/ip-address.ts";

/** A reply with the type and code of ICMP. An ICMPv6 code without a counterpart is negated. */
export interface IcmpReply {
  readonly from: IpAddr;
  readonly type: number;
  readonly code: number;
  /** The next-hop MTU. */
  readonly info: number;
  readonly ttl: number;
  readonly atNs: number;
  /** The probe's protocol and destination, and the offset of its quoted or echoed transport header. */
  readonly protocol: number;
  readonly daddr: IpAddr;
  readonly probeOff: number;
}

const UNREACHABLE = [
  ICMP_NET_UNREACH,
  ICMP_PKT_FILTERED,
  ICMP_HOST_UNREACH,
  ICMP_HOST_UNREACH,
  ICMP_PORT_UNREACH,
];

function asIcmp(type: number, code: number): [type: number, code: number] {
  if (type === ICMPV6_DEST_UNREACH) return [ICMP_DEST_UNREACH, UNREACHABLE[code] ?? -code];
  if (type === ICMPV6_PKT_TOOBIG) return [ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED];
  if (type === ICMPV6_TIME_EXCEED) return [ICMP_TIME_EXCEEDED, code];
  return [type === ICMPV6_ECHO_REPLY ? ICMP_ECHOREPLY : -1, code];
}

/** Returns null for a message that cannot answer a probe. */
export function readProbeReply({ packet, view, atNs }: RawPacket): IcmpReply | null {
  const icmp = ipHeaderLen(view, 0);
  const from = ipSaddr(view, 0);
  const [type, code] = isIp6(from) ? asIcmp(packet[icmp], packet[icmp + 1]) : packet.subarray(icmp);
  const quoted = icmp + ICMP_HLEN;
  if (packet.length < quoted) return null;
  const reply = { from, type, code, info: view.getUint16(icmp + 6), ttl: ipTtl(view, 0), atNs };
  if (type === ICMP_ECHOREPLY)
    return { ...reply, protocol: ipProtocol(view, 0), daddr: from, probeOff: icmp };
  if (type !== ICMP_TIME_EXCEEDED && type !== ICMP_DEST_UNREACH) return null;
  if (packet.length < quoted + ipBaseHeaderLen(from)) return null;
  const probeOff = quoted + ipHeaderLen(view, quoted);
  if (packet.length < probeOff + 8) return null;
  return { ...reply, protocol: ipProtocol(view, quoted), daddr: ipDaddr(view, quoted), probeOff };
}
