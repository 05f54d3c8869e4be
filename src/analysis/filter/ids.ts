/**
 * Compiles an id with its qualifiers: `tcp dst port 80`, `net 10.0.0.0/8`, `ip proto \udp` (pcap-filter(7)).
 */
import { protocolNumber } from "../../engine/libxtables/names.ts";
import { servicePort } from "../../engine/libxtables/services.ts";
import { parseIp4, parseIp6Words, parseMac, prefixToMask } from "../../engine/wire/address.ts";
import { ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { formatIp, type IpAddr, isIp6 } from "../../engine/wire/ip-address.ts";
import {
  type Direction,
  etherType,
  hasTransport,
  matchAddress,
  matchAddress6,
  matchMac,
  matchPort,
  type Test,
} from "./fields.ts";
import { ETHER_TYPES, LINK_WORDS, TRANSPORTS } from "./keywords.ts";
import { FilterError, type FilterToken } from "./lexer.ts";

/** The qualifiers of an id, such as `tcp dst port`. Later ids in a list inherit them (`port 80 or 443`). */
export interface Qualifiers {
  /** Protocol qualifier, or "" if there is none. */
  readonly proto: string;
  readonly direction: Direction;
  /** `host`, `net`, `port`, `portrange` or `proto`. "" means `host`. */
  readonly type: string;
}

/** Host names and interface data that a filter needs from its caller. */
export interface FilterEnv {
  /** Returns a host's addresses of both families, or null if the name has not been resolved. */
  readonly hosts: (name: string) => readonly IpAddr[] | null;
  /** The interface's int32 netmask, or 0 if it has none or the input is a file. */
  readonly netmask: number;
}

/** Thrown if a filter names a host that the environment has not resolved. */
export class UnknownHostError extends FilterError {
  readonly host: string;
  constructor(host: string) {
    super(`unknown host '${host}'`);
    this.name = "UnknownHostError";
    this.host = host;
  }
}

/** Compiles an id that has no mask. */
export function idTest(q: Qualifiers, token: FilterToken, env: FilterEnv): Test {
  const { kind, text, value } = token;
  if (kind === "mac") return macTest(q, token);
  if (kind === "address6") return netTest6(q, token, 128);
  if (kind === "number") return numberTest(q, value);
  const isPort = q.type === "port" || q.type === "portrange";
  if (kind === "address") {
    if (isPort || q.type === "proto") throw new FilterError(`'${q.type}' modifier applied to ip host`);
    return addressTest(q, addressOf(token), prefixToMask(8 * text.split(".").length));
  }
  if (q.type === "port") return portName(q, token);
  if (q.type === "portrange") return portRange(q, token);
  if (q.type === "proto") return protoName(q, token);
  if (q.type === "net") throw new FilterError(`unknown network '${text}'`);
  if (LINK_WORDS.has(q.proto)) throw new FilterError(`unknown ether host '${text}'`);
  return hostNameTest(q, token, env);
}

/** Matches each address of a host that the protocol qualifier allows (gen_scode). */
function hostNameTest(q: Qualifiers, token: FilterToken, env: FilterEnv): Test {
  const { text } = token;
  const addrs = env.hosts(text);
  if (addrs === null) throw new UnknownHostError(text);
  const allowed = addrs.filter((addr) => q.proto === "" || isIp6(addr) === (q.proto === "ip6"));
  if (allowed.length === 0) throw new FilterError(`unknown host '${text}' for specified address family`);
  const tests = allowed.map((addr) =>
    isIp6(addr) ? netTest6(q, { ...token, text: formatIp(addr) }, 128) : addressTest(q, addr, -1),
  );
  return (f) => tests.some((test) => test(f));
}

function macTest(q: Qualifiers, { text }: FilterToken): Test {
  if (!LINK_WORDS.has(q.proto) || (q.type !== "" && q.type !== "host"))
    throw new FilterError("ethernet address used in non-ether expression");
  const digits = text.split(/[:.-]/).map((part) => part.padStart(part.length > 2 ? 4 : 2, "0"));
  const mac = parseMac(digits.join("").match(/../g)!.join(":"))!;
  return (f) => matchMac(f, mac.hi, mac.lo, q.direction);
}

/** Parses a full or abbreviated address (`10`, `10.0`, `10.0.0.1`) as an int32. */
function addressOf({ text }: FilterToken): number {
  const addr = parseIp4([...text.split("."), "0", "0", "0"].slice(0, 4).join("."));
  if (addr === null) throw new FilterError(`invalid IPv4 address '${text}'`);
  return addr;
}

function addressTest(q: Qualifiers, addr: number, mask: number): Test {
  const { proto } = q;
  if (LINK_WORDS.has(proto)) throw new FilterError("illegal link layer address");
  if (proto === "ip6") throw new FilterError("'ip6' modifier applied to ip host");
  if (TRANSPORTS.has(proto))
    throw new FilterError(`'${proto}' modifier applied to ${q.type === "net" ? "net" : "host"}`);
  const type = ETHER_TYPES.get(proto) ?? 0;
  if (type !== 0 && !["ip", "arp", "rarp"].includes(proto))
    throw new FilterError(`${proto.toUpperCase()} host filtering not implemented`);
  return (f) => matchAddress(f, type, addr & mask, mask, q.direction);
}

function checkMask(q: Qualifiers, hasHostBits: boolean, text: string): void {
  if (hasHostBits) throw new FilterError(`non-network bits set in "${text}"`);
  if (q.type !== "net") throw new FilterError("Mask syntax for networks only");
}

/** Compiles a prefix such as `10.0.0.0/24`. */
export function netTest(q: Qualifiers, token: FilterToken, prefixLen: number): Test {
  const { text } = token;
  if (token.kind === "address6") return netTest6(q, token, prefixLen);
  if (prefixLen > 32) throw new FilterError("mask length must be <= 32");
  const addr = addressOf(token);
  const mask = prefixToMask(prefixLen);
  checkMask(q, (addr & ~mask) !== 0, `${text}/${prefixLen}`);
  return addressTest(q, addr, mask);
}

/** Compiles a network such as `10.0.0.0 mask 255.255.255.0`. */
export function maskTest(q: Qualifiers, token: FilterToken, maskToken: FilterToken): Test {
  const { text } = token;
  const addr = addressOf(token);
  const mask = addressOf(maskToken);
  checkMask(q, (addr & ~mask) !== 0, `${text} mask ${maskToken.text}`);
  return addressTest(q, addr, mask);
}

function netTest6(q: Qualifiers, { text }: FilterToken, prefixLen: number): Test {
  if (prefixLen > 128) throw new FilterError("mask length must be <= 128");
  const words = parseIp6Words(text)!;
  const hasHostBits = words.some((word, i) => (word & (0xffff >>> clamp(prefixLen - 16 * i))) !== 0);
  if (hasHostBits && prefixLen < 128) throw new FilterError(`non-network bits set in "${text}/${prefixLen}"`);
  if (q.type !== "net" && prefixLen < 128) throw new FilterError("Mask syntax for networks only");
  if (["port", "portrange", "proto"].includes(q.type))
    throw new FilterError("invalid qualifier against IPv6 address");
  if (q.proto !== "" && q.proto !== "ip6") {
    const modifier = LINK_WORDS.has(q.proto) ? "link-layer" : `'${q.proto}'`;
    throw new FilterError(`${modifier} modifier applied to ip6 ${q.type === "net" ? "net" : "host"}`);
  }
  return (f) => matchAddress6(f, words, prefixLen, q.direction);
}

const clamp = (bits: number): number => Math.min(Math.max(bits, 0), 16);

/** Compiles a numeric id: `port 80`, `ip proto 17`, `net 10`. */
function numberTest(q: Qualifiers, value: number): Test {
  if (q.type === "port" || q.type === "portrange") return portTest(q, q.proto, value, value);
  if (q.type === "proto") return protoTest(q, value);
  let addr = value | 0;
  let mask = -1;
  for (; q.type === "net" && addr !== 0 && addr >>> 24 === 0; mask <<= 8) addr <<= 8;
  return addressTest(q, addr, mask);
}

function checkPortQualifier({ proto, type }: Qualifiers): void {
  if (!["", "tcp", "udp", "sctp"].includes(proto)) throw new FilterError(`illegal qualifier of '${type}'`);
}

function portTest(q: Qualifiers, proto: string, low: number, high: number): Test {
  checkPortQualifier(q);
  const wrong = [low, high].find((port) => port > 65535);
  if (wrong !== undefined) throw new FilterError(`illegal port number ${wrong} > 65535`);
  const [protocol] = TRANSPORTS.get(proto) ?? [-1];
  return (f) => matchPort(f, protocol, Math.min(low, high), Math.max(low, high), q.direction);
}

/** Compiles a service name. A name defined only for TCP or only for UDP implies that protocol. */
function portName(q: Qualifiers, { text }: FilterToken): Test {
  checkPortQualifier(q);
  const tcp = servicePort(text, "tcp");
  const udp = servicePort(text, "udp");
  const port = tcp ?? udp;
  if (port === null) throw new FilterError(`unknown port '${text}'`);
  const only = tcp === null ? "udp" : udp === null ? "tcp" : "";
  if (only !== "" && q.proto !== "" && q.proto !== only) throw new FilterError(`port '${text}' is ${only}`);
  return portTest(q, q.proto === "" ? only : q.proto, port, port);
}

/** Compiles a port range such as `8000-9000` or `ssh-http`. */
function portRange(q: Qualifiers, { text }: FilterToken): Test {
  const ends = [text.slice(0, text.indexOf("-")), text.slice(text.indexOf("-") + 1)].map((end) =>
    /^[0-9]+$/.test(end) ? Number(end) : servicePort(end, ""),
  );
  const [low, high] = ends;
  if (low === null || high === null || !text.includes("-"))
    throw new FilterError(`unknown port in range '${text}'`);
  return portTest(q, q.proto, low, high);
}

function protoName(q: Qualifiers, { text }: FilterToken): Test {
  const isLink = LINK_WORDS.has(q.proto);
  if (!isLink && !["", "ip", "ip6"].includes(q.proto)) throw new FilterError(`unknown protocol: ${text}`);
  const number = isLink ? ETHER_TYPES.get(text) : protocolNumber(text);
  if (number === undefined || number === null)
    throw new FilterError(`unknown ${isLink ? "ether" : "ip"} proto '${text}'`);
  return protoTest(q, number);
}

/** Compiles a protocol number: `ip proto 17`, `ether proto 0x806`. */
function protoTest(q: Qualifiers, number: number): Test {
  const { proto } = q;
  if (LINK_WORDS.has(proto)) return (f) => etherType(f) === number;
  if (TRANSPORTS.has(proto)) throw new FilterError(`'${proto} proto' is bogus`);
  const family = ETHER_TYPES.get(proto) ?? 0;
  if (family !== 0 && proto !== "ip" && family !== ETH_P_IPV6)
    throw new FilterError(`${proto} does not encapsulate another protocol`);
  return (f) => hasTransport(f, number, family);
}
