/**
 * IP addresses of both families. Every address is one int32, so sockets, conntrack and NAT store and compare the two
 * families alike, and no packet allocates.
 *
 * - An IPv4 address is its own value.
 * - An IPv6 address is a handle in 229.0.0.0/8, a reserved multicast range: 8 bits of tag, 8 of serial number, and 16
 *   that give it the ones' complement sum of the address. Checksum code therefore serves both families unchanged.
 *   Only assigned handles count as IPv6, so IPv4 can still use the range.
 * - 0 is the unspecified address of both families. Where the family of a wildcard matters, store it separately.
 *
 * Compare addresses with `===`, and use them as keys. Never mask, order, increment or hash the number itself, and never
 * send it to a file or another thread: a handle depends on what the process has seen before.
 *
 * A handle lasts as long as the network that uses it. What outlives networks holds text, or an {@link ip6Constant}.
 * The table (ip6-table.ts) holds 4 million addresses, and 256 with the same checksum. Beyond that, parsing throws
 * NotModelledError, and a packet's address reads as `IP6_OVERFLOW`, which IPv6 input reports as not modelled.
 */

import { NotModelledError } from "../../util/errors.ts";
import { hash4 } from "../../util/hash.ts";
import { type Cidr, formatIp4, formatIp6Words, parseIp4, parseIp6Words, prefixToMask } from "./address.ts";
import { entries, entryOf, IP6_OVERFLOW, intern, isHandle as isIp6 } from "./ip6-table.ts";

/** An IPv4 address, the handle of an IPv6 address, or 0. */
export type IpAddr = number;
export type IpFamily = 4 | 6;

/** An address with its host bits, and a prefix length. The family tells `::/0` from `0.0.0.0/0`. */
export interface IpPrefix extends Cidr {
  readonly family: IpFamily;
}

/** `::1`, `ff02::1` and `ff02::2`. */
export const IP6_LOOPBACK: IpAddr = ip6Constant("::1");
export const IP6_ALL_NODES: IpAddr = ip6Constant("ff02::1");
export const IP6_ALL_ROUTERS: IpAddr = ip6Constant("ff02::2");

/** Scopes (RFC 4291 2.7). */
export const IP6_SCOPE_NODE = 1;
export const IP6_SCOPE_LINK = 2;
export const IP6_SCOPE_SITE = 5;
export const IP6_SCOPE_GLOBAL = 14;

/** Reports whether an address is IPv6. It is false for 0. */
export { isIp6 };

/** Returns 4 for the unspecified address. */
export function ipFamily(addr: IpAddr): IpFamily {
  return isIp6(addr) ? 6 : 4;
}

/** Returns the IPv6 address with these 32-bit words. */
export function ip6FromWords(a: number, b: number, c: number, d: number): IpAddr {
  return intern(a | 0, b | 0, c | 0, d | 0);
}

/** Returns word 0 to 3 of an IPv6 address as int32. */
export function ip6Word(addr: IpAddr, index: number): number {
  return entries[entryOf(addr) + index];
}

export function readIp6(view: DataView, off: number): IpAddr {
  return intern(view.getInt32(off), view.getInt32(off + 4), view.getInt32(off + 8), view.getInt32(off + 12));
}

export function writeIp6(view: DataView, off: number, addr: IpAddr): void {
  const at = entryOf(addr);
  for (let i = 0; i < 4; i++) view.setInt32(off + 4 * i, entries[at + i]);
}

/** Parses an IPv6 address without a zone. Returns null if it is invalid. Throws NotModelledError if the table is full. */
export function parseIp6(text: string): IpAddr | null {
  const groups = parseIp6Words(text);
  if (groups === null) return null;
  const [a, b, c, d] = [0, 2, 4, 6].map((i) => (groups[i] << 16) | groups[i + 1]);
  const addr = intern(a, b, c, d);
  if (addr === IP6_OVERFLOW)
    throw new NotModelledError(`${text}: more than 4 million IPv6 addresses, or 256 with the same checksum`);
  return addr;
}

/** Returns a handle that is never freed, for a constant of a module. */
export function ip6Constant(text: string): IpAddr {
  const [a, b, c, d] = [0, 1, 2, 3].map((i) => ip6Word(parseIp6(text)!, i));
  return intern(a, b, c, d, true);
}

/** Parses an address of either family, like {@link parseIp6}. */
export function parseIp(text: string): IpAddr | null {
  return text.includes(":") ? parseIp6(text) : parseIp4(text);
}

/** Parses `ADDRESS/LENGTH`, or a plain address as a host prefix. Returns null if it is invalid. */
export function parseIpPrefix(text: string): IpPrefix | null {
  const family = text.includes(":") ? 6 : 4;
  const bits = family === 6 ? 128 : 32;
  const match = /^([^/]+)(?:\/(0|[1-9][0-9]*))?$/.exec(text);
  const addr = match === null ? null : parseIp(match[1]);
  const prefixLen = Number(match?.[2] ?? bits);
  return addr === null || prefixLen > bits ? null : { family, addr, prefixLen };
}

/** Formats an address as inet_ntop does (RFC 5952). `family` matters only for 0. */
export function formatIp(addr: IpAddr, family: IpFamily = 4): string {
  if (!isIp6(addr)) return addr === 0 && family === 6 ? "::" : formatIp4(addr);
  if (unmapIp(addr) !== addr) return `::ffff:${formatIp4(unmapIp(addr))}`;
  const words = [0, 1, 2, 3].map((i) => ip6Word(addr, i));
  if ((words[0] | words[1] | words[2]) === 0 && words[3] >>> 16 !== 0) return `::${formatIp4(words[3])}`;
  return formatIp6Words(words.flatMap((word) => [word >>> 16, word & 0xffff]));
}

/** Formats `10.0.0.1:80` or `[2001:db8::1]:80`. */
export function formatIpPort(addr: IpAddr, port: number | string): string {
  const text = formatIp(addr);
  return text.includes(":") ? `[${text}]:${port}` : `${text}:${port}`;
}

/** Formats `ADDRESS/LENGTH`, by default as a host prefix. */
export function formatIpPrefix(addr: IpAddr, prefixLen?: number, family: IpFamily = ipFamily(addr)): string {
  return `${formatIp(addr, family)}/${prefixLen ?? (family === 6 ? 128 : 32)}`;
}

/** Returns the IPv4 address of `::ffff:a.b.c.d`, and any other address unchanged. */
export function unmapIp(addr: IpAddr): IpAddr {
  if (!isIp6(addr)) return addr;
  const at = entryOf(addr);
  return (entries[at] | entries[at + 1]) === 0 && entries[at + 2] === 0xffff ? entries[at + 3] : addr;
}

/** Returns the number of leading bits that two IPv6 addresses share (ipv6_addr_diff). */
export function ip6CommonBits(a: IpAddr, b: IpAddr): number {
  const x = entryOf(a);
  const y = entryOf(b);
  for (let i = 0; i < 4; i++) {
    const difference = entries[x + i] ^ entries[y + i];
    if (difference !== 0) return 32 * i + Math.clz32(difference);
  }
  return 128;
}

/** Reports whether `addr` is in a prefix. Addresses of different families never match, but 0 belongs to both. */
export function ipInPrefix(addr: IpAddr, prefix: IpAddr, prefixLen: number): boolean {
  const is6 = isIp6(addr);
  if (is6 !== isIp6(prefix) && addr !== 0 && prefix !== 0) return false;
  if (is6 || isIp6(prefix)) return ip6CommonBits(addr, prefix) >= prefixLen;
  return ((addr ^ prefix) & wordMask(prefixLen)) === 0;
}

function wordMask(bits: number): number {
  return prefixToMask(Math.max(0, Math.min(32, bits)));
}

/** Clears the host bits. */
export function ipNetwork(addr: IpAddr, prefixLen: number): IpAddr {
  if (!isIp6(addr)) return addr & prefixToMask(prefixLen);
  const at = entryOf(addr);
  return intern(
    entries[at] & wordMask(prefixLen),
    entries[at + 1] & wordMask(prefixLen - 32),
    entries[at + 2] & wordMask(prefixLen - 64),
    entries[at + 3] & wordMask(prefixLen - 96),
  );
}

/** Adds an integer, which may be negative, to an address. It allocates for IPv6. */
export function ipAdd(addr: IpAddr, count: number): IpAddr {
  if (!isIp6(addr)) return (addr + count) | 0;
  let carry = count;
  const [d, c, b, a] = [3, 2, 1, 0].map((i) => {
    const sum = (ip6Word(addr, i) >>> 0) + carry;
    carry = Math.floor(sum / 2 ** 32);
    return sum | 0;
  });
  return intern(a, b, c, d);
}

/** Orders addresses numerically, with IPv4 before IPv6. Returns -1, 0 or 1. */
export function compareIp(a: IpAddr, b: IpAddr): number {
  if (a === b) return 0;
  if (isIp6(a) !== isIp6(b)) return isIp6(a) ? 1 : -1;
  if (!isIp6(a)) return a >>> 0 < b >>> 0 ? -1 : 1;
  const i = ip6CommonBits(a, b) >> 5;
  return ip6Word(a, i) >>> 0 < ip6Word(b, i) >>> 0 ? -1 : 1;
}

/** Returns an int32 that depends only on the address, as the input of a hash. An IPv4 address is returned unchanged. */
export function ipHash(addr: IpAddr): number {
  return isIp6(addr) ? hashEntry(entryOf(addr)) : addr;
}

function hashEntry(at: number): number {
  return hash4(entries[at], entries[at + 1], entries[at + 2], entries[at + 3], 0);
}

export function ipIsMulticast(addr: IpAddr): boolean {
  return isIp6(addr) ? ip6Word(addr, 0) >>> 24 === 0xff : addr >>> 28 === 0xe;
}

/** Reports whether an address is in fe80::/10. */
export function ip6IsLinkLocal(addr: IpAddr): boolean {
  return isIp6(addr) && ip6Word(addr, 0) >>> 22 === 0x3fa;
}

/** Returns the IP6_SCOPE_* of an IPv6 address. `::1` has link scope (__ipv6_addr_src_scope). */
export function ip6Scope(addr: IpAddr): number {
  const first = ip6Word(addr, 0);
  if (first >>> 24 === 0xff) return (first >>> 16) & 0xf;
  if (addr === IP6_LOOPBACK || ip6IsLinkLocal(addr)) return IP6_SCOPE_LINK;
  return first >>> 22 === 0x3fb ? IP6_SCOPE_SITE : IP6_SCOPE_GLOBAL;
}

/** Reports whether an address is ambiguous without a device (__ipv6_addr_needs_scope_id). */
export function ipNeedsZone(addr: IpAddr): boolean {
  return isIp6(addr) && addr !== IP6_LOOPBACK && ip6Scope(addr) <= IP6_SCOPE_LINK;
}
