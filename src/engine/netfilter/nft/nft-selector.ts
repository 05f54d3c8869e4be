/**
 * The packet, metadata and conntrack fields that an nf_tables rule can read (net/netfilter/nft_payload.c,
 * nft_meta.c, nft_ct.c). Each selector has its nft(8) syntax, a data type and a load method.
 */

import { deviceType } from "../../core/device-type.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import type { SharedRecording } from "../../core/flow-cache/shared-recording.ts";
import { ChoiceStep } from "../../core/flow-cache/shared-step.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { Reads } from "../../core/reads.ts";
import type { Skb } from "../../core/skb.ts";
import { requireCiphertext } from "../../core/stand-in-cipher.ts";
import type { Sock } from "../../socket/sock.ts";
import { ARPHRD_ETHER } from "../../wire/arp.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6, ethType } from "../../wire/ethernet.ts";
import { ipFragOff, ipHeaderLen, ipProtocol } from "../../wire/inet.ts";
import { readIp6 } from "../../wire/ip-address.ts";
import { IP_OFFSET } from "../../wire/ipv4.ts";
import { IP6_DADDR, IP6_FLOW_LABEL_MASK, IP6_HLEN, IP6_SADDR } from "../../wire/ipv6.ts";
import { EXTENSION_HEADERS, NftExthdr } from "./nft-exthdr.ts";
import { CT_LOADS, LOAD_BREAK, loadCt } from "./nft-load-ct.ts";
import type { NftSource } from "./nft-source.ts";

const TYPES = [
  "ipv4_addr",
  "inet_service",
  "inet_proto",
  "mark",
  "ifname",
  "iface_index",
  "ct_state",
  "ct_status",
  "icmp_type",
  "icmp_code",
  "tcp_flag",
  "integer",
  "short",
  "ipv6_addr",
  "icmpv6_type",
  "icmpv6_code",
  "nf_proto",
  "pkt_type",
  "dscp",
  "uid",
  "gid",
  "ct_dir",
  "ether_type",
  "ether_addr",
  "long",
  "classid",
  "iface_type",
  "devgroup",
  "realm",
  "time",
  "ecn",
  "igmp_type",
  "dccp_pkttype",
  "boolean",
  "hour",
  "day",
  "date",
] as const;
export type NftType = (typeof TYPES)[number];

export function isNftType(word: string): word is NftType {
  return (TYPES as readonly string[]).includes(word);
}

/** Load methods. */
const L_NETWORK = 1;
const L_TRANSPORT = 2;
const L_IIF = 3;
const L_OIF = 4;
/** Interface names are matched by pattern instead of being loaded (nft-names.ts). */
export const L_IIFNAME = 5;
export const L_OIFNAME = 6;
const L_MARK = 7;
const L_L4PROTO = 8;
/** The value is the selector's `off`. */
const L_CONSTANT = 12;
/** The value is the handle of an address in the IPv6 header. */
const L_ADDRESS6 = 13;
const L_NFPROTO = 26;
const L_PROTOCOL = 27;
const L_NEXTHOP = 28;
const L_CT_NFPROTO = 29;
const L_PKTTYPE = 14;
const L_LENGTH = 15;
const L_CGROUP = 16;
const L_USER = 9;
const L_GROUP = 10;
const L_BITS = 17;
const L_IIFGROUP = 19;
const L_OIFGROUP = 20;
const L_PRIORITY = 21;
const L_REALM = 22;
const L_RANDOM = 23;
const L_IIFTYPE = 24;
const L_OIFTYPE = 25;
const L_SOURCE = 36;
const L_ETHER_TYPE = 37;
/** MAC addresses are interned instead of being loaded (nft-key.ts). */
export const L_MAC = 38;

/** The header that a field belongs to, or "" for metadata. */
export type NftProto = "" | "ip" | "th" | "ip6" | "ether" | keyof typeof TRANSPORTS;

/** The numbers of the protocols whose headers have selectors. */
export const TRANSPORTS = {
  tcp: 6,
  udp: 17,
  icmp: 1,
  icmpv6: 58,
  sctp: 132,
  udplite: 136,
  dccp: 33,
  ah: 51,
  esp: 50,
  comp: 108,
  igmp: 2,
} as const;

/** Returns the IP protocol that a header implies, or undefined if it implies none. */
export function transportOf(proto: NftProto): number | undefined {
  return (TRANSPORTS as Readonly<Record<string, number>>)[proto];
}

export interface Selector {
  readonly text: string;
  readonly type: NftType;
  readonly proto: NftProto;
  readonly load: number;
  /**
   * The field's offset in its header and its size, in bytes. For `ct`, `off` is the direction (see `loadCt`).
   */
  readonly off: number;
  readonly size: number;
  /** The position and mask of a bit field. */
  readonly shift: number;
  readonly mask: number;
  /** Computes a value that has no fixed offset. */
  readonly source: NftSource | null;
  readonly reads: Reads | undefined;
}

function field(text: string, type: NftType, off: number, size: number): Selector {
  const proto = text.slice(0, text.indexOf(" ")) as NftProto;
  const load = proto === "ip" || proto === "ip6" ? L_NETWORK : L_TRANSPORT;
  return { text: text, type, proto, load, off, size, shift: 0, mask: 0, source: null, reads: undefined };
}

/** Defines a bit field within `size` bytes of a header. */
function bits(text: string, type: NftType, off: number, shift: number, mask: number, size = 1): Selector {
  return { ...field(text, type, off, size), load: L_BITS, shift, mask };
}

/**
 * Defines the original and reply selectors of a conntrack field and, if `undirected`, the one without a
 * direction.
 */
function ctFields(name: string, type: NftType, load: number, undirected = true): Selector[] {
  const both = undirected ? [meta(`ct ${name}`, type, load)] : [];
  return [...both, meta(`ct original ${name}`, type, load, 4, 1), meta(`ct reply ${name}`, type, load, 4, 2)];
}

/** Defines a field of an IPv6 extension header. `start` and `width` are in bits. */
function exthdr(text: string, type: NftType, start: number, width: number): Selector {
  const name = text.split(" ")[width === 0 ? 1 : 0] as keyof typeof EXTENSION_HEADERS;
  return computed(text, type, new NftExthdr(EXTENSION_HEADERS[name], start, width), "ip6");
}

/** Defines an address field of the received Ethernet header. */
function macField(text: string, off: number): Selector {
  return { ...field(text, "ether_addr", off, 6), load: L_MAC };
}

function meta(text: string, type: NftType, load: number, size = 4, off = 0): Selector {
  return { text: text, type, proto: "", load, off, size, shift: 0, mask: 0, source: null, reads: undefined };
}

const reading = (reads: Reads, selectors: readonly Selector[]): Selector[] =>
  selectors.map((selector) => Object.assign(selector, { reads }));

/**
 * Returns the position of a selector that reads "tuple": 0 to 3 for the packet's source, destination, source port and
 * port, 4 to 7 for those of the connection's original direction, and 8 to 11 for its reply direction.
 */
export function tupleIndexOf({ reads, load, off }: Selector): number | undefined {
  if (reads !== "tuple") return undefined;
  if (load === L_NETWORK) return (off - 12) / 4;
  if (load === L_ADDRESS6) return off === IP6_SADDR ? 0 : 1;
  if (load === L_TRANSPORT) return 2 + off / 2;
  const loads: number[] = [CT_LOADS.saddr, CT_LOADS.daddr, CT_LOADS.sport, CT_LOADS.dport];
  return 4 * off + loads.indexOf(load);
}

export const NFPROTO_IPV4 = 2;
export const NFPROTO_IPV6 = 10;

const ALL: readonly Selector[] = [
  ...reading("tuple", [
    field("ip saddr", "ipv4_addr", 12, 4),
    field("ip daddr", "ipv4_addr", 16, 4),
    { ...field("ip6 saddr", "ipv6_addr", IP6_SADDR, 16), load: L_ADDRESS6 },
    { ...field("ip6 daddr", "ipv6_addr", IP6_DADDR, 16), load: L_ADDRESS6 },
    field("th sport", "inet_service", 0, 2),
    field("th dport", "inet_service", 2, 2),
    field("tcp sport", "inet_service", 0, 2),
    field("tcp dport", "inet_service", 2, 2),
    field("udp sport", "inet_service", 0, 2),
    field("udp dport", "inet_service", 2, 2),
    ...ctFields("ip saddr", "ipv4_addr", CT_LOADS.saddr, false),
    ...ctFields("ip daddr", "ipv4_addr", CT_LOADS.daddr, false),
    ...ctFields("ip6 saddr", "ipv6_addr", CT_LOADS.saddr, false),
    ...ctFields("ip6 daddr", "ipv6_addr", CT_LOADS.daddr, false),
    ...ctFields("proto-src", "inet_service", CT_LOADS.sport, false),
    ...ctFields("proto-dst", "inet_service", CT_LOADS.dport, false),
  ]),
  ...reading("path", [
    field("ip protocol", "inet_proto", 9, 1),
    field("tcp flags", "tcp_flag", 13, 1),
    field("icmp type", "icmp_type", 0, 1),
    field("icmp code", "icmp_code", 1, 1),
    meta("iif", "iface_index", L_IIF),
    meta("oif", "iface_index", L_OIF),
    meta("iifname", "ifname", L_IIFNAME),
    meta("oifname", "ifname", L_OIFNAME),
    meta("meta mark", "mark", L_MARK),
    meta("meta l4proto", "inet_proto", L_L4PROTO, 1),
    meta("ct state", "ct_state", CT_LOADS.state),
    meta("ct status", "ct_status", CT_LOADS.status),
    meta("ct mark", "mark", CT_LOADS.mark),
    field("ip frag-off", "short", 6, 2),
    bits("ip version", "integer", 0, 4, 0xf),
    bits("ip hdrlength", "integer", 0, 0, 0xf),
    field("icmp checksum", "short", 2, 2),
    field("icmp id", "short", 4, 2),
    field("icmp sequence", "short", 6, 2),
    field("icmp mtu", "short", 6, 2),
    field("icmp gateway", "long", 4, 4),
    field("sctp vtag", "long", 4, 4),
    field("sctp checksum", "long", 8, 4),
    field("udplite sport", "inet_service", 0, 2),
    field("udplite dport", "inet_service", 2, 2),
    field("udplite checksum", "short", 6, 2),
    field("dccp sport", "inet_service", 0, 2),
    field("dccp dport", "inet_service", 2, 2),
    bits("dccp type", "dccp_pkttype", 8, 1, 0xf),
    field("ah nexthdr", "inet_proto", 0, 1),
    field("ah hdrlength", "integer", 1, 1),
    field("ah reserved", "short", 2, 2),
    field("ah spi", "long", 4, 4),
    field("ah sequence", "long", 8, 4),
    field("esp spi", "long", 0, 4),
    field("comp nexthdr", "inet_proto", 0, 1),
    field("comp cpi", "short", 2, 2),
    field("igmp type", "igmp_type", 0, 1),
    field("igmp mrt", "integer", 1, 1),
    field("igmp checksum", "short", 2, 2),
    field("igmp group", "ipv4_addr", 4, 4),
    field("sctp sport", "inet_service", 0, 2),
    field("sctp dport", "inet_service", 2, 2),
    meta("meta nfproto", "nf_proto", L_NFPROTO, 1),
    meta("meta protocol", "ether_type", L_PROTOCOL, 2),
    meta("meta pkttype", "pkt_type", L_PKTTYPE, 1),
    meta("meta skuid", "uid", L_USER),
    meta("meta skgid", "gid", L_GROUP),
    meta("ct direction", "ct_dir", CT_LOADS.direction, 1),
    meta("iifgroup", "devgroup", L_IIFGROUP),
    meta("oifgroup", "devgroup", L_OIFGROUP),
    meta("meta iiftype", "iface_type", L_IIFTYPE, 2),
    meta("meta oiftype", "iface_type", L_OIFTYPE, 2),
    meta("meta priority", "classid", L_PRIORITY),
    // Emulated machines have one CPU, and their sockets have no cgroup class.
    meta("meta cpu", "long", L_CONSTANT),
    meta("meta cgroup", "long", L_CGROUP),
    meta("meta rtclassid", "realm", L_REALM),
    meta("rt classid", "realm", L_REALM),
    meta("ct l3proto", "nf_proto", L_CT_NFPROTO, 1),
    ...ctFields("zone", "short", CT_LOADS.zone),
    ...ctFields("protocol", "inet_proto", CT_LOADS.proto),
    bits("ip6 version", "integer", 0, 4, 0xf),
    field("ip6 nexthdr", "inet_proto", 6, 1),
    field("icmpv6 type", "icmpv6_type", 0, 1),
    field("icmpv6 code", "icmpv6_code", 1, 1),
    field("icmpv6 checksum", "short", 2, 2),
    field("icmpv6 id", "short", 4, 2),
    field("icmpv6 sequence", "short", 6, 2),
    ...Object.keys(EXTENSION_HEADERS).flatMap((name) => [
      exthdr(`exthdr ${name}`, "boolean", 0, 0),
      exthdr(`${name} nexthdr`, "inet_proto", 0, 8),
      exthdr(name === "frag" ? "frag reserved" : `${name} hdrlength`, "integer", 8, 8),
    ]),
    exthdr("rt type", "integer", 16, 8),
    exthdr("rt seg-left", "integer", 24, 8),
    exthdr("frag frag-off", "short", 16, 13),
    exthdr("frag reserved2", "integer", 29, 2),
    exthdr("frag more-fragments", "integer", 31, 1),
    exthdr("frag id", "long", 32, 32),
    macField("ether daddr", 0),
    { ...field("ether type", "ether_type", 12, 2), load: L_ETHER_TYPE },
  ]),
  ...reading("client", [
    field("ip ttl", "integer", 8, 1),
    bits("ip dscp", "dscp", 1, 2, 0x3f),
    bits("ip ecn", "ecn", 1, 0, 3),
    field("ip6 hoplimit", "integer", 7, 1),
    bits("ip6 dscp", "dscp", 0, 6, 0x3f, 2),
    bits("ip6 ecn", "ecn", 1, 4, 3),
    macField("ether saddr", 6),
  ]),
  ...reading("content", [
    field("ip length", "short", 2, 2),
    field("ip id", "short", 4, 2),
    field("ip checksum", "short", 10, 2),
    field("ip6 length", "short", 4, 2),
    bits("ip6 flowlabel", "long", 0, 0, IP6_FLOW_LABEL_MASK, 4),
    // On a link, the next hop is the destination, so it does not follow from the path.
    meta("rt ip nexthop", "ipv4_addr", L_NEXTHOP),
    meta("rt ip6 nexthop", "ipv6_addr", L_NEXTHOP),
    field("tcp sequence", "long", 4, 4),
    field("tcp ackseq", "long", 8, 4),
    bits("tcp doff", "integer", 12, 4, 0xf),
    bits("tcp reserved", "integer", 12, 0, 0xf),
    field("tcp window", "short", 14, 2),
    field("tcp checksum", "short", 16, 2),
    field("tcp urgptr", "short", 18, 2),
    field("udp checksum", "short", 6, 2),
    field("esp sequence", "long", 4, 4),
    field("udp length", "short", 4, 2),
    meta("meta length", "short", L_LENGTH),
    meta("meta random", "long", L_RANDOM),
    meta("ct expiration", "time", CT_LOADS.expiration),
    ...ctFields("bytes", "long", CT_LOADS.bytes),
    ...ctFields("packets", "long", CT_LOADS.packets),
    ...ctFields("avgpkt", "long", CT_LOADS.avgpkt),
  ]),
];

export const SELECTORS: ReadonlyMap<string, Selector> = new Map(
  ALL.map((selector) => [selector.text, selector]),
);

/** Returns a selector for a constant port in a concatenation, as in `ip saddr . 10002`. */
export function constantPort(port: number): Selector {
  return { ...meta(String(port), "inet_service", L_CONSTANT, 2, port), reads: "path" };
}

/** Returns a selector for a computed value. */
export function computed(text: string, type: NftType, source: NftSource, proto: NftProto = ""): Selector {
  return { ...meta(text, type, L_SOURCE), proto, source, reads: source.reads };
}

/** Loads an unsigned 32-bit value, or returns {@link LOAD_BREAK}. `skb.data` must point at the IP header. */
export function nftLoad(
  selector: Selector,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  if (rec?.shared) recordLoad(rec.shared, selector, (inDev ?? outDev)!);
  return loadValue(selector, skb, inDev, outDev);
}

/** Reports whether a selector loads one of the packet's ports. The source port has offset 0. */
export function isPort({ load, reads }: Selector): boolean {
  return load === L_TRANSPORT && reads === "tuple";
}

/** The loads whose value is the same for all packets of a shared path, unless they abort every recording. */
const PATH_LOADS: ReadonlySet<number> = new Set([
  L_NETWORK,
  L_IIF,
  L_OIF,
  L_MARK,
  L_L4PROTO,
  L_CONSTANT,
  L_NFPROTO,
  L_CT_NFPROTO,
  L_PROTOCOL,
  L_PKTTYPE,
  L_IIFGROUP,
  L_OIFGROUP,
  L_IIFTYPE,
  L_OIFTYPE,
  CT_LOADS.state,
  CT_LOADS.mark,
  CT_LOADS.direction,
  CT_LOADS.proto,
  CT_LOADS.saddr,
  CT_LOADS.daddr,
]);

/** Reports that a shared path depends on a selector's value. `dev` is any device of the packet. */
export function recordLoad(shared: SharedRecording, selector: Selector, dev: NetDevice): void {
  const { source, load, off, type, text } = selector;
  if (isPort(selector)) shared.readsPort(off === 0);
  else if (source?.random)
    shared.add(new ChoiceStep(dev.ns.kernel.prng, (skb) => source.value(skb, dev, null)));
  else if (type === "tcp_flag") shared.readsTcpFlags(0xff);
  else if (!PATH_LOADS.has(load)) shared.abort(text);
}

/** Like {@link nftLoad}, for a caller that has told `rec.shared` what it does with the value. */
export function loadValue(
  selector: Selector,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  const { view, data } = skb;
  switch (selector.load) {
    case L_NETWORK:
      return payload(selector, skb, data);
    case L_TRANSPORT:
      if ((ipFragOff(view, data) & IP_OFFSET) !== 0) return LOAD_BREAK;
      if (rec?.shared === null && selector.type === "tcp_flag") rec.abort("a match on flags");
      return payload(selector, skb, data + ipHeaderLen(view, data));
    case L_IIF:
      return inDev === null ? 0 : inDev.ifindex;
    case L_OIF:
      return outDev === null ? 0 : outDev.ifindex;
    case L_MARK:
      return skb.mark >>> 0;
    case L_L4PROTO:
      return ipProtocol(view, data);
    case L_CONSTANT:
      return selector.off;
    case L_ADDRESS6:
      return data + IP6_HLEN > skb.tail ? LOAD_BREAK : readIp6(view, data + selector.off) >>> 0;
    case L_NFPROTO:
    case L_CT_NFPROTO:
      if (selector.load === L_CT_NFPROTO && skb.ct === null) return LOAD_BREAK;
      return skb.protocol === ETH_P_IPV6 ? NFPROTO_IPV6 : NFPROTO_IPV4;
    case L_PROTOCOL:
      return skb.protocol || ETH_P_IP;
    case L_NEXTHOP:
      return skb.dst === null ? LOAD_BREAK : skb.nextHop >>> 0;
    case L_PKTTYPE:
      return skb.pktType;
    case L_LENGTH:
      if (rec !== null) rec.abort("a match on the length");
      return skb.tail - data;
    case L_CGROUP:
      return skb.sk === null ? LOAD_BREAK : 0;
    case L_USER:
      return skb.sk === null ? LOAD_BREAK : (skb.sk as Sock).user.uid;
    case L_GROUP:
      return skb.sk === null ? LOAD_BREAK : (skb.sk as Sock).user.gid;
    case L_BITS:
      return loadBits(selector, skb);
    case L_IIFGROUP:
    case L_IIFTYPE:
      return loadDevice(selector.load, inDev);
    case L_OIFGROUP:
    case L_OIFTYPE:
      return loadDevice(selector.load, outDev);
    case L_PRIORITY:
      return skb.priority >>> 0;
    case L_REALM:
      return skb.dst === null ? LOAD_BREAK : 0;
    case L_RANDOM:
      if (rec !== null) rec.abort("a random number");
      return (inDev ?? outDev)!.ns.kernel.prng.u32();
    case L_SOURCE:
      return selector.source!.value(skb, inDev, outDev);
    case L_ETHER_TYPE:
      return hasEthernet(skb, inDev) ? ethType(view, skb.macOff) : LOAD_BREAK;
    default:
      return loadCt(selector.load, selector.off, skb, (inDev ?? outDev)!);
  }
}

/**
 * Reports whether the packet arrived, or leaves an egress chain, with an Ethernet header. `ether` expressions imply `meta iiftype ether`.
 */
export function hasEthernet({ macOff, data, dev }: Skb, inDev: NetDevice | null): boolean {
  if (rec !== null) rec.abort("a match on the Ethernet header");
  const isLeaving = inDev === null && dev?.egressHook != null && macOff + ETH_HLEN === data;
  return (
    loadDevice(L_IIFTYPE, isLeaving ? dev : inDev) === ARPHRD_ETHER &&
    macOff >= 0 &&
    macOff + ETH_HLEN <= data
  );
}

/** Loads a device's group or type. */
function loadDevice(load: number, dev: NetDevice | null): number {
  if (dev === null) return LOAD_BREAK;
  return load === L_IIFGROUP || load === L_OIFGROUP ? dev.group : deviceType(dev);
}

function loadBits(selector: Selector, skb: Skb): number {
  const { proto, shift, mask } = selector;
  const { view, data } = skb;
  const isNetwork = proto === "ip" || proto === "ip6";
  if (!isNetwork && (ipFragOff(view, data) & IP_OFFSET) !== 0) return LOAD_BREAK;
  const value = payload(selector, skb, isNetwork ? data : data + ipHeaderLen(view, data));
  return value === LOAD_BREAK ? value : (value >>> shift) & mask;
}

function payload(selector: Selector, skb: Skb, header: number): number {
  if (rec !== null && selector.reads === "content")
    rec.abort("a match on a field that varies within the flow");
  if (skb.standInSum !== 0 && selector.text.endsWith("checksum")) requireCiphertext(skb);
  const at = header + selector.off;
  if (at + selector.size > skb.tail) return LOAD_BREAK;
  if (selector.size === 4) return skb.view.getUint32(at);
  return selector.size === 2 ? skb.view.getUint16(at) : skb.view.getUint8(at);
}

/** Reports whether values of a type are stored as text: interface names and MAC addresses. */
export function isText(type: NftType): boolean {
  return type === "ifname" || type === "ether_addr";
}
