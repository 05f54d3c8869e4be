/**
 * Reads the frame fields that filters test (pcap-filter(7)): protocols, addresses, ports and bytes by offset.
 * A test of a missing field is false.
 */
import { ETH_HLEN, ETH_P_ARP, ETH_P_IP, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { IP_OFFSET } from "../../engine/wire/ipv4.ts";

/** The frame under test. Each filter reuses one object. */
export interface FilterFrame {
  view: DataView;
  off: number;
  lenBytes: number;
  /** Frame length with its actual link-layer header. */
  length: number;
  /** First readable offset. Offsets always assume an Ethernet header; other link types start after it. */
  first: number;
  /** EtherType of a frame without an Ethernet header, otherwise 0. */
  type: number;
  /** Bytes to skip for the `vlan` keywords earlier in the expression. */
  tags: number;
  /** Set by an out-of-bounds load. As in BPF, the filter then rejects the frame. */
  aborted: boolean;
}

export type Test = (frame: FilterFrame) => boolean;

/** `src`, `dst`, `src or dst` (no qualifier), `src and dst`. */
export type Direction = "src" | "dst" | "either" | "both";

const ETH_P_RARP = 0x8035;
export const IP6_HLEN = 40;
const NEXTHDR_FRAGMENT = 44;
/** Largest value of the type field that is an IEEE 802.3 length. */
const LONGEST_8023 = 1500;

/** Loads `size` bytes at frame offset `at` as an unsigned integer. Returns NaN if they are out of bounds. */
export function load(f: FilterFrame, at: number, size: number): number {
  if (!(at >= f.first && at + size <= f.lenBytes)) {
    f.aborted = true;
    return Number.NaN;
  }
  if (size === 1) return f.view.getUint8(f.off + at);
  return size === 2 ? f.view.getUint16(f.off + at) : f.view.getUint32(f.off + at);
}

/** Loads `size` bytes at offset `at` from the network header. */
export const loadPacket = (f: FilterFrame, at: number, size: number): number =>
  load(f, ETH_HLEN + f.tags + at, size);

export function etherType(f: FilterFrame): number {
  return f.type === 0 || f.tags > 0 ? loadPacket(f, -2, 2) : f.type;
}

/** Returns the DSAP and SSAP of an IEEE 802.2 frame as one 16-bit value, or -1 for an Ethernet II frame. */
export function llcSaps(f: FilterFrame): number {
  return etherType(f) <= LONGEST_8023 ? loadPacket(f, 0, 2) : -1;
}

/** Reports whether the packet carries `protocol`. `etherTypeWanted` selects IPv4 or IPv6; 0 accepts both. */
export function hasTransport(f: FilterFrame, protocol: number, etherTypeWanted: number): boolean {
  const type = etherType(f);
  if (etherTypeWanted !== 0 && type !== etherTypeWanted) return false;
  if (type === ETH_P_IP) return loadPacket(f, 9, 1) === protocol;
  if (type !== ETH_P_IPV6) return false;
  const next = loadPacket(f, 6, 1);
  return next === protocol || (next === NEXTHDR_FRAGMENT && loadPacket(f, IP6_HLEN, 1) === protocol);
}

/** Reports whether an IPv4 packet has fragment offset 0, and therefore a transport header. */
export const isFirstFragment = (f: FilterFrame): boolean => (loadPacket(f, 6, 2) & IP_OFFSET) === 0;

export const headerLen = (f: FilterFrame): number => (loadPacket(f, 0, 1) & 0x0f) * 4;

/** Tests the fields that `direction` selects, at the offsets `src` and `dst`. */
function combine(direction: Direction, hit: (at: number) => boolean, src: number, dst: number): boolean {
  if (direction === "src") return hit(src);
  if (direction === "dst") return hit(dst);
  return direction === "either" ? hit(src) || hit(dst) : hit(src) && hit(dst);
}

/**
 * Matches the source or destination IPv4 address under `mask`. For ARP, matches the sender or target address.
 */
export function matchAddress(
  f: FilterFrame,
  type: number,
  addr: number,
  mask: number,
  direction: Direction,
): boolean {
  const actual = etherType(f);
  if (type !== 0 && actual !== type) return false;
  const isArp = actual === ETH_P_ARP || actual === ETH_P_RARP;
  if (!isArp && actual !== ETH_P_IP) return false;
  if (mask === 0) return true;
  const hit = (at: number): boolean => {
    const value = loadPacket(f, at, 4);
    return value >= 0 && (value & mask) === addr;
  };
  return combine(direction, hit, isArp ? 14 : 12, isArp ? 24 : 16);
}

/**
 * Matches the source or destination IPv6 address against the first `prefixLen` bits of the 16-bit `words`.
 */
export function matchAddress6(
  f: FilterFrame,
  words: readonly number[],
  prefixLen: number,
  direction: Direction,
): boolean {
  if (etherType(f) !== ETH_P_IPV6) return false;
  const hit = (at: number): boolean =>
    words.every((word, i) => {
      const unused = Math.min(Math.max(16 * (i + 1) - prefixLen, 0), 16);
      return unused === 16 || loadPacket(f, at + 2 * i, 2) >>> unused === word >>> unused;
    });
  return combine(direction, hit, 8, 24);
}

/** Matches a TCP, UDP or SCTP port in `[low, high]`. A `protocol` of -1 accepts all three. */
export function matchPort(
  f: FilterFrame,
  protocol: number,
  low: number,
  high: number,
  direction: Direction,
): boolean {
  const type = etherType(f);
  if (type !== ETH_P_IP && type !== ETH_P_IPV6) return false;
  const actual = loadPacket(f, type === ETH_P_IP ? 9 : 6, 1);
  if (protocol >= 0 ? actual !== protocol : actual !== 6 && actual !== 17 && actual !== 132) return false;
  if (type === ETH_P_IP && !isFirstFragment(f)) return false;
  const at = type === ETH_P_IP ? headerLen(f) : IP6_HLEN;
  const hit = (from: number): boolean => {
    const port = loadPacket(f, from, 2);
    return port >= low && port <= high;
  };
  return combine(direction, hit, at, at + 2);
}

export function matchMac(f: FilterFrame, hi: number, lo: number, direction: Direction): boolean {
  const hit = (at: number): boolean => load(f, at, 2) === hi && load(f, at + 2, 4) === lo >>> 0;
  return combine(direction, hit, 6, 0);
}
