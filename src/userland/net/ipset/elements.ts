/**
 * Parses and formats set elements such as `10.0.0.0/8,tcp:80`, including address and port ranges (ipset
 * lib/parse.c, lib/print.c).
 */

import { protocolName, protocolNumber } from "../../../engine/libxtables/names.ts";
import { servicePort } from "../../../engine/libxtables/services.ts";
import { inetAton } from "../../../engine/libxtables/values.ts";
import {
  NO_ELEMENT,
  NO_ELEMENT6,
  type SetElement,
  wordMask6,
} from "../../../engine/netfilter/ipset/element.ts";
import { IpsetError, type SetOptions, type SetType } from "../../../engine/netfilter/ipset/set-type.ts";
import { icmpCodeName, icmpTypeCode } from "../../../engine/netfilter/xt/match/icmp.ts";
import { ICMP6_NAMES } from "../../../engine/netfilter/xt/match/icmp6.ts";
import { formatIp4, formatIp6Words, parseIp6Words, prefixToMask } from "../../../engine/wire/address.ts";
import {
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_SCTP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  IPPROTO_UDPLITE,
} from "../../../engine/wire/ipv4.ts";
import { parseNumberArg, syntaxError } from "./errors.ts";

/** Maximum number of addresses in a range (IPSET_MAX_RANGE). */
const MAX_RANGE = 1 << 20;
const WITH_PORTS: ReadonlySet<number> = new Set([IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP, IPPROTO_UDPLITE]);
const ORDINALS = ["", "Second", "Third"];

function address(text: string): number {
  const addr = inetAton(text);
  if (addr === null) throw syntaxError(`cannot parse ${text}: resolving to IPv4 address failed`);
  return addr >>> 0;
}

/** Parses `ADDRESS`, `ADDRESS/LEN` or `FROM-TO`. Returns the first and last address as unsigned numbers. */
export function addressRange(text: string): readonly [number, number] {
  const slash = text.indexOf("/");
  if (slash >= 0) {
    const length = parseNumberArg(text.slice(slash + 1), 0, 32);
    const first = (address(text.slice(0, slash)) & prefixToMask(length)) >>> 0;
    return [first, first + 2 ** (32 - length) - 1];
  }
  const dash = text.indexOf("-");
  const from = address(dash < 0 ? text : text.slice(0, dash));
  const to = dash < 0 ? from : address(text.slice(dash + 1));
  return from <= to ? [from, to] : [to, from];
}

/** Splits a range into CIDR blocks in ascending order (ip_set_range_to_cidr). */
function networks([from, to]: readonly [number, number]): (readonly [number, number])[] {
  const found: (readonly [number, number])[] = [];
  for (let at = from; at <= to;) {
    let size = 1;
    while (size < 2 ** 32 && at % (size * 2) === 0 && at + size * 2 - 1 <= to) size *= 2;
    found.push([at | 0, 32 - Math.log2(size)]);
    at += size;
  }
  return found;
}

/** Expands a range into addresses, one per block of the set's `netmask`. */
function addresses([from, to]: readonly [number, number], netmask: number): (readonly [number, number])[] {
  const step = 2 ** (32 - netmask);
  const first = from - (from % step);
  if ((to - first) / step >= MAX_RANGE) throw new IpsetError("range size");
  const found: (readonly [number, number])[] = [];
  for (let at = first; at <= to; at += step) found.push([at | 0, 32]);
  return found;
}

function networkPart(text: string): (readonly [number, number])[] {
  const range = addressRange(text);
  if (range[1] - range[0] === 0xffffffff) throw new IpsetError("bad cidr");
  return networks(range);
}

function portNumber(text: string, proto: string): number {
  const known = servicePort(text, "");
  if (/^[0-9]+$/.test(text) && Number(text) <= 0xffff) return Number(text);
  if (known !== null) return known;
  const first = /^[0-9]+$/.test(text)
    ? `'${text}' is out of range 0-65535`
    : `'${text}' is invalid as number`;
  throw syntaxError(
    `${first}\nSyntax error: '${proto}' is invalid as number\ncannot parse '${text}' as a ${proto} port`,
  );
}

/** Parses `80`, `udp:53-54`, `icmp:ping` or `gre:0` into values of `protocol << 16 | port`. */
function portPart(text: string): number[] {
  const colon = text.indexOf(":");
  const name = colon < 0 ? "tcp" : text.slice(0, colon);
  const fields = text.slice(colon + 1);
  const proto = protocolNumber(name);
  if (proto === null) throw syntaxError(`cannot parse '${name}' as a protocol`);
  if (proto === IPPROTO_ICMP || proto === IPPROTO_ICMPV6) {
    const code = icmpTypeCode(fields, proto === IPPROTO_ICMP ? undefined : ICMP6_NAMES);
    if (code === null) throw syntaxError(`'${fields}' is invalid as number`);
    return [(proto << 16) | code];
  }
  if (!WITH_PORTS.has(proto)) {
    if (fields !== "0") throw syntaxError(`Protocol ${name} can be used with pseudo port value 0 only.`);
    return [proto << 16];
  }
  const dash = fields.indexOf("-");
  const first = portNumber(dash < 0 ? fields : fields.slice(0, dash), name);
  const last = dash < 0 ? first : portNumber(fields.slice(dash + 1), name);
  const [low, high] = [Math.min(first, last), Math.max(first, last)];
  return Array.from({ length: high - low + 1 }, (_, i) => (proto << 16) | (low + i));
}

function splitParts(type: SetType, text: string): string[] {
  const fields = text.split(",");
  const wanted = type.parts.length;
  if (fields.length > wanted) {
    const [many, supports] = wanted === 1 ? ["Elem separator", "none"] : ["Two elem separators", "one"];
    throw syntaxError(`${many} in ${text}, but settype ${type.name} supports ${supports}.`);
  }
  const missing = fields.length < wanted ? fields.length : fields.indexOf("");
  if (missing > 0) throw syntaxError(`${ORDINALS[missing]} element is missing from ${text}.`);
  return fields;
}

/** Parses the first or second address of an IPv6 element into it. */
function withAddress6(
  element: SetElement,
  text: string,
  isNet: boolean,
  isSecond: boolean,
  netmask: number,
): SetElement {
  const [addr, bits = "128"] = text.split("/");
  if (bits !== "128" && !isNet) throw syntaxError(`plain IP address must be supplied: ${text}`);
  const groups = parseIp6Words(addr);
  if (groups === null) throw syntaxError(`cannot parse ${addr}: resolving to IPv6 address failed`);
  const length = parseNumberArg(bits, 0, 128);
  const kept = isSecond ? length : Math.min(length, netmask);
  const words = [0, 1, 2, 3].map((i) => ((groups[2 * i] << 16) | groups[2 * i + 1]) & wordMask6(i, kept, 0));
  const words6 = element.words6!.toSpliced(isSecond ? 4 : 0, 4, ...words);
  return isSecond ? { ...element, words6, length2: length } : { ...element, words6, length };
}

function addressText({ addr, addr2, length, length2, words6 }: SetElement, isSecond: boolean): string {
  const bits = isSecond ? length2 : length;
  if (words6 === null) return formatIp4(isSecond ? addr2 : addr) + (bits === 32 ? "" : `/${bits}`);
  const words = isSecond ? words6.slice(4) : words6.slice(0, 4);
  return (
    formatIp6Words(words.flatMap((word) => [word >>> 16, word & 0xffff])) + (bits === 128 ? "" : `/${bits}`)
  );
}

/** Parses an entry for a set of the given type. A range expands to several elements. */
export function parseElements(type: SetType, options: SetOptions, text: string): SetElement[] {
  const fields = splitParts(type, text);
  const is6 = options.family === "inet6";
  let elements: SetElement[] = [is6 ? NO_ELEMENT6 : NO_ELEMENT];
  let seen = false;
  fields.forEach((field, i) => {
    const part = type.parts[i];
    const second = seen;
    const all = (changes: readonly Partial<SetElement>[]): void => {
      elements = elements.flatMap((element) => changes.map((change) => ({ ...element, ...change })));
    };
    if (is6 && (part === "ip" || part === "net")) {
      elements = elements.map((element) =>
        withAddress6(element, field, part === "net", second, options.netmask),
      );
      if (field.endsWith("/0") && type.parts[i + 1] !== "iface") throw new IpsetError("bad cidr");
      seen = true;
    } else if (part === "ip" || part === "net") {
      const isAny = part === "net" && type.parts[i + 1] === "iface" && /\/0$/.test(field);
      const found = isAny
        ? [[0, 0] as const]
        : part === "net"
          ? networkPart(field)
          : addresses(addressRange(field), options.netmask);
      all(found.map(([addr, length]) => (second ? { addr2: addr, length2: length } : { addr, length })));
      seen = true;
    } else if (part === "port")
      all(portPart(field).map((port) => ({ port: type.kind === "bitmap" ? port & 0xffff : port })));
    else if (part === "mark") all([{ mark: parseNumberArg(field, 0, 0xffffffff) & options.markMask }]);
    else all([{ iface: field }]);
  });
  checkRange(type, options, elements);
  return elements;
}

function checkRange(type: SetType, { range }: SetOptions, elements: readonly SetElement[]): void {
  for (const { addr, port, words6 } of elements) {
    const value = type.parts[0] === "port" ? port : addr >>> 0;
    if (type.kind === "bitmap" && (value < range[0] || value > range[1]))
      throw new IpsetError("out of range");
    if (type.name === "hash:ip" && addr === 0 && !words6?.some(Boolean)) throw new IpsetError("null element");
  }
}

function portText(port: number): string {
  const proto = port >>> 16;
  const value = port & 0xffff;
  if (proto === IPPROTO_ICMPV6) return `${protocolName(proto)}:${icmpCodeName(value, ICMP6_NAMES)}`;
  return `${protocolName(proto)}:${proto === IPPROTO_ICMP ? icmpCodeName(value) : value}`;
}

/** Formats an element for `ipset list` and `ipset save`. */
export const elementText = (type: SetType, element: SetElement): string =>
  elementFields(type, element).join();

/** Formats each dimension of an element. */
export function elementFields(type: SetType, element: SetElement): string[] {
  let seen = false;
  return type.parts.map((part) => {
    if (part === "port") return type.kind === "bitmap" ? String(element.port) : portText(element.port);
    if (part === "iface") return element.iface;
    if (part === "mark") return `0x${(element.mark >>> 0).toString(16).padStart(8, "0")}`;
    const text = addressText(element, seen);
    seen = true;
    return text;
  });
}
