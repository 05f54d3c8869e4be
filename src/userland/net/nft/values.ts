/** Parses and formats nft(8) values by data type (src/datatype.c, src/ct.c, src/meta.c, src/proto.c). */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { protocolName, protocolNumber } from "../../../engine/libxtables/names.ts";
import { servicePort } from "../../../engine/libxtables/services.ts";
import { GROUPS, USERS } from "../../../engine/libxtables/users.ts";
import type { NftRange } from "../../../engine/netfilter/nft/nft-rule.ts";
import type { NftType } from "../../../engine/netfilter/nft/nft-selector.ts";
import { MS } from "../../../engine/sim/sim.ts";
import { formatIp4, parseIp4 } from "../../../engine/wire/address.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { ip6Handle, ip6Value } from "./ip6-values.ts";
import { timeOf, timeText } from "./quantities.ts";
import type { Symbols } from "./symbols.ts";
import * as symbols from "./symbols.ts";
import { classText, dateText, hourText, readClass, readDate, readHour } from "./time-values.ts";
import { NftTextError, type Token, UnknownNameError } from "./tokens.ts";

const asSymbols = (ids: ReadonlyMap<string, number>): Symbols => [...ids];

const SYMBOLS: Readonly<Partial<Record<NftType, Symbols>>> = {
  ct_state: symbols.CT_STATES,
  ct_status: symbols.CT_STATUS,
  tcp_flag: symbols.TCP_FLAGS,
  icmp_type: symbols.ICMP_TYPES,
  icmp_code: symbols.ICMP_CODES,
  icmpv6_type: symbols.ICMP6_TYPES,
  icmpv6_code: symbols.ICMP6_CODES,
  dscp: symbols.DSCP,
  nf_proto: symbols.NF_PROTO,
  pkt_type: symbols.PACKET_TYPES,
  ct_dir: symbols.DIRECTIONS,
  ether_type: symbols.ETHER_TYPES,
  uid: asSymbols(USERS),
  gid: asSymbols(GROUPS),
  ecn: symbols.ECN,
  igmp_type: symbols.IGMP_TYPES,
  dccp_pkttype: symbols.DCCP_TYPES,
  iface_type: symbols.INTERFACE_TYPES,
  devgroup: symbols.DEVICE_GROUPS,
  realm: symbols.REALMS,
  boolean: symbols.BOOLEANS,
  day: symbols.DAYS,
};
/** Types whose symbols are printed in quotes. */
const QUOTED: ReadonlySet<NftType> = new Set(["devgroup", "realm", "day"]);
/** Types whose symbols are accepted in input but printed as numbers. */
const NUMBERED: ReadonlySet<NftType> = new Set(["uid", "gid", "short", "integer"]);
const FLAGS: ReadonlySet<NftType> = new Set(["ct_state", "ct_status", "tcp_flag"]);

const MAX: Readonly<Partial<Record<NftType, number>>> = {
  inet_service: 0xffff,
  inet_proto: 0xff,
  icmp_type: 0xff,
  icmp_code: 0xff,
  tcp_flag: 0xff,
  integer: 0xff,
  short: 0xffff,
  icmpv6_type: 0xff,
  icmpv6_code: 0xff,
  dscp: 0x3f,
  nf_proto: 0xff,
  pkt_type: 0xff,
  ct_dir: 0xff,
  ether_type: 0xffff,
  iface_type: 0xffff,
  ecn: 3,
  igmp_type: 0xff,
  dccp_pkttype: 0xf,
  boolean: 1,
  day: 6,
};

/** Type descriptions used in nft's error messages. */
const TYPE_NAMES: Readonly<Record<NftType, string>> = {
  ipv4_addr: "IPv4 address",
  inet_service: "internet network service",
  inet_proto: "Internet protocol",
  mark: "packet mark",
  ifname: "network interface name",
  iface_index: "network interface index",
  ct_state: "conntrack state",
  ct_status: "conntrack status",
  icmp_type: "ICMP type",
  icmp_code: "icmp code",
  tcp_flag: "TCP flag",
  integer: "integer",
  short: "integer",
  ipv6_addr: "IPv6 address",
  icmpv6_type: "ICMPv6 type",
  icmpv6_code: "icmpv6 code",
  nf_proto: "netfilter protocol",
  pkt_type: "packet type",
  dscp: "Differentiated Services Code Point",
  uid: "user ID",
  gid: "group ID",
  ct_dir: "conntrack direction",
  ether_type: "Ethernet protocol",
  ether_addr: "Ethernet address",
  long: "integer",
  classid: "TC classid",
  iface_type: "network interface type",
  devgroup: "devgroup name",
  realm: "routing realm",
  time: "relative time",
  ecn: "Explicit Congestion Notification",
  igmp_type: "IGMP message type",
  dccp_pkttype: "DCCP packet type",
  boolean: "boolean type",
  hour: "Hour of day of packet reception",
  day: "Day of week of packet reception",
  date: "Relative time of packet reception",
};

/** Error messages for an unknown user or group. */
const ABSENT: Readonly<Partial<Record<NftType, string>>> = {
  uid: "User does not exist",
  gid: "Group does not exist",
};

export function typesText(types: readonly NftType[]): string {
  return types.map((type) => TYPE_NAMES[type]).join(", ");
}

/** Describes a type, or a concatenation of types. */
export function typeText(types: readonly NftType[]): string {
  return types.length === 1 ? typesText(types) : `concatenation of (${typesText(types)})`;
}

export function readValue(ns: NetNs, type: NftType, token: Token): number {
  const { text } = token;
  if (type === "ipv6_addr") return ip6Handle(ip6Value(token)) >>> 0;
  if (type === "time") return timeOf(token) / MS;
  if (type === "hour") return readHour(token);
  if (type === "date") return readDate(token);
  if (type === "classid" && token.kind !== "number") return readClass(token);
  const isNumber = token.kind === "number" || (type === "inet_service" && /^\d+$/.test(text));
  const value = isNumber ? Number(text) : named(ns, type, token);
  const max = MAX[type] ?? 0xffffffff;
  if (value > max)
    throw new NftTextError(
      type === "inet_service" ? "Service out of range" : `Value ${value} exceeds valid range 0-${max}`,
      token,
    );
  return value;
}

function named(ns: NetNs, type: NftType, token: Token): number {
  const { text } = token;
  if (type === "ipv4_addr") {
    const addr = parseIp4(text === "localhost" ? "127.0.0.1" : text);
    if (addr === null)
      throw new UnknownNameError("host", "Could not resolve hostname: Name or service not known", token);
    return addr >>> 0;
  }
  if (type === "inet_service") {
    const port = servicePort(text, "");
    if (port === null)
      throw new NftTextError("Could not resolve service: Servname not supported for ai_socktype", token);
    return port;
  }
  if (type === "inet_proto") {
    const proto = text === "icmpv6" ? 58 : text === "comp" ? 108 : protocolNumber(text);
    if (proto === null) throw new NftTextError("Could not resolve protocol name", token);
    return proto;
  }
  if (type === "iface_index") {
    const dev = devLoad(ns, text);
    if (dev === undefined) throw new UnknownNameError("device", "Interface does not exist", token);
    return dev.ifindex;
  }
  const found = SYMBOLS[type]?.find(([name]) => name === text);
  if (found !== undefined) return found[1];
  if (ABSENT[type] !== undefined) throw new UnknownNameError("account", ABSENT[type], token);
  throw new NftTextError(`Could not parse ${TYPE_NAMES[type]}`, token);
}

export function hex32(value: number): string {
  return `0x${(value >>> 0).toString(16).padStart(8, "0")}`;
}

/** Formats a value. `numeric` suppresses symbols, like nft -n. */
export function formatValue(ns: NetNs, type: NftType, value: number, numeric: boolean): string {
  if (type === "ipv4_addr") return formatIp4(value | 0);
  if (type === "ipv6_addr") return formatIp(value | 0, 6);
  if (type === "mark") return hex32(value);
  if (type === "time") return timeText(value * MS);
  if (type === "hour") return hourText(value);
  if (type === "date") return dateText(value);
  if (type === "classid") return classText(value);
  if (type === "iface_index") {
    const dev = ns.deviceByIndex(value);
    return dev === undefined ? String(value) : `"${dev.name}"`;
  }
  if (type === "inet_proto") return numeric ? String(value) : value === 0 ? "ip" : protocolName(value);
  const symbols = SYMBOLS[type];
  if (symbols === undefined || NUMBERED.has(type)) return String(value);
  if (!FLAGS.has(type)) {
    const found = numeric ? undefined : symbols.find(([, number]) => number === value);
    if (found !== undefined) return QUOTED.has(type) ? `"${found[0]}"` : found[0];
    return type === "dscp" ? `0x${value.toString(16).padStart(2, "0")}` : String(value);
  }
  return flags(symbols, value, numeric).join(",");
}

/** Formats a range. Bounds of protocol and duration ranges are printed as numbers. */
export function rangeText(ns: NetNs, type: NftType, [low, high]: NftRange, numeric: boolean): string {
  if (type === "time") return `${low / 1000}s-${high / 1000}s`;
  const plain = type !== "mark" && (numeric || type === "inet_proto" || type === "day");
  return `${formatValue(ns, type, low, plain)}-${formatValue(ns, type, high, plain)}`;
}

/** Returns the names of the set bits, lowest first. Unnamed bits are printed in hexadecimal. */
export function flagNames(type: NftType, value: number, numeric: boolean): string[] {
  return flags(SYMBOLS[type] ?? [], value, numeric);
}

function flags(symbols: Symbols, value: number, numeric: boolean): string[] {
  const words: string[] = [];
  for (let bit = 1; bit <= value && bit < 2 ** 31; bit *= 2) {
    if ((value & bit) === 0) continue;
    const name = numeric ? undefined : symbols.find(([, number]) => number === bit)?.[0];
    words.push(name ?? `0x${bit.toString(16)}`);
  }
  return words.length === 0 ? ["0x0"] : words;
}

/** Formats a range as a prefix such as `10.0.0.0/8`, or returns null if it is not one. */
export function networkText([low, high]: NftRange): string | null {
  const size = high - low + 1;
  const bits = Math.log2(size);
  if (!Number.isInteger(bits) || low % size !== 0) return null;
  return `${formatIp4(low | 0)}/${32 - bits}`;
}
