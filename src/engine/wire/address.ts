/**
 * Parses and formats addresses. IPv4 addresses and masks are int32. A MAC address is a pair of its upper 16
 * and lower 32 bits (int32). The text forms follow inet_pton(3), RFC 5952 (IPv6) and RFC 4291 appendix A
 * (EUI-64).
 */
import { cedeToIp4 } from "./ip6-table.ts";

/**
 * Parses a dotted quad as inet_pton does (four decimals, no leading zeros). Returns int32, or null if it is
 * invalid.
 */
export function parseIp4(text: string): number | null {
  const parts = /^(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})$/.exec(text);
  if (parts === null) return null;
  let value = 0;
  for (let i = 1; i <= 4; i++) {
    const byte = Number(parts[i]);
    if (byte > 255) return null;
    value = (value << 8) | byte;
  }
  cedeToIp4(value);
  return value;
}

/** Recent results of {@link formatIp4}. Sockets and logs format the same few addresses for each connection. */
const formatted = new Array<{ readonly addr: number; readonly text: string } | null>(256).fill(null);

/** Formats an int32 address as a dotted quad. */
export function formatIp4(addr: number): string {
  const slot = (addr ^ (addr >>> 5) ^ (addr >>> 16)) & 0xff;
  const known = formatted[slot];
  if (known !== null && known.addr === addr) return known.text;
  const text = `${addr >>> 24}.${(addr >>> 16) & 0xff}.${(addr >>> 8) & 0xff}.${addr & 0xff}`;
  formatted[slot] = { addr, text };
  return text;
}

/** Returns the int32 mask for a prefix length from 0 to 32. */
export function prefixToMask(prefixLen: number): number {
  return prefixLen === 0 ? 0 : -1 << (32 - prefixLen);
}

/** Returns the prefix length of an int32 mask, or -1 if its bits are not contiguous. */
export function maskToPrefix(mask: number): number {
  const length = Math.clz32(~mask);
  return prefixToMask(length) === (mask | 0) ? length : -1;
}

/** An address and a prefix length. The address keeps its host bits. */
export interface Cidr {
  readonly addr: number;
  readonly prefixLen: number;
}

/** Parses `10.0.0.0/24`, or a plain address as /32. Returns null if it is invalid. */
export function parseCidr(text: string): Cidr | null {
  const slash = text.indexOf("/");
  const addr = parseIp4(slash < 0 ? text : text.slice(0, slash));
  if (addr === null) return null;
  if (slash < 0) return { addr, prefixLen: 32 };
  const suffix = text.slice(slash + 1);
  if (!/^(0|[1-9][0-9]?)$/.test(suffix) || Number(suffix) > 32) return null;
  return { addr, prefixLen: Number(suffix) };
}

/** Formats an address as `10.0.0.0/24`, keeping the host bits. */
export function formatCidr(addr: number, prefixLen: number): string {
  return `${formatIp4(addr)}/${prefixLen}`;
}

/** A MAC address, as its upper 16 bits and its lower 32 bits (int32). */
export interface Mac {
  readonly hi: number;
  readonly lo: number;
}

/** Parses six colon-separated hexadecimal bytes. Returns null if the text is invalid. */
export function parseMac(text: string): Mac | null {
  if (!/^[0-9a-fA-F]{1,2}(:[0-9a-fA-F]{1,2}){5}$/.test(text)) return null;
  const bytes = text.split(":").map((part) => Number.parseInt(part, 16));
  return {
    hi: (bytes[0] << 8) | bytes[1],
    lo: (bytes[2] << 24) | (bytes[3] << 16) | (bytes[4] << 8) | bytes[5],
  };
}

const hex2 = (byte: number): string => (byte & 0xff).toString(16).padStart(2, "0");

/** Recent results of {@link formatMac}. A capture has the same few addresses in every frame. */
const formattedMacs = new Array<{ hi: number; lo: number; text: string } | null>(256).fill(null);

/** Formats a MAC address as `02:42:0a:00:00:07`. */
export function formatMac(hi: number, lo: number): string {
  const slot = (lo ^ (lo >>> 8) ^ (lo >>> 16)) & 0xff;
  const known = formattedMacs[slot];
  if (known !== null && known.hi === hi && known.lo === lo) return known.text;
  const text = [hi >>> 8, hi, lo >>> 24, lo >>> 16, lo >>> 8, lo].map(hex2).join(":");
  formattedMacs[slot] = { hi, lo, text };
  return text;
}

/**
 * Formats eight 16-bit words as an IPv6 address. The first longest run of two or more zeros becomes `::` (RFC
 * 5952).
 */
export function formatIp6Words(words: readonly number[]): string {
  let start = -1;
  let length = 1;
  for (let i = 0; i < 8; i++) {
    let run = 0;
    while (i + run < 8 && words[i + run] === 0) run++;
    if (run > length) {
      start = i;
      length = run;
    }
  }
  const hex = words.map((word) => word.toString(16));
  if (start < 0) return hex.join(":");
  return `${hex.slice(0, start).join(":")}::${hex.slice(start + length).join(":")}`;
}

/** Parses an IPv6 address into eight words (RFC 4291 section 2.2). Returns null if it is invalid. */
export function parseIp6Words(text: string): number[] | null {
  if (!text.includes(":")) return null;
  const dotted = /^(.*:)([0-9.]+)$/.exec(text);
  const tail = dotted === null ? null : parseIp4(dotted[2]);
  const plain =
    tail === null ? text : `${dotted![1]}${(tail >>> 16).toString(16)}:${(tail & 0xffff).toString(16)}`;
  const halves = plain.split("::");
  if (halves.length > 2) return null;
  const parts = halves.map((half) => (half === "" ? [] : half.split(":")));
  const given = parts.reduce((count, half) => count + half.length, 0);
  if (halves.length === 1 ? given !== 8 : given > 7) return null;
  const words = [...parts[0], ...Array.from({ length: 8 - given }, () => "0"), ...(parts[1] ?? [])];
  return words.every((word) => /^[0-9a-fA-F]{1,4}$/.test(word))
    ? words.map((word) => Number.parseInt(word, 16))
    : null;
}

/** Formats the IPv6 address at `off`. */
export function formatIp6(view: DataView, off: number): string {
  const words: number[] = [];
  for (let i = 0; i < 8; i++) words.push(view.getUint16(off + 2 * i));
  return formatIp6Words(words);
}

/** Reports whether an int32 address is private (RFC 1918) or in the shared range of carriers (RFC 6598). */
export const isPrivateIp4 = (addr: number): boolean =>
  addr >>> 24 === 10 || addr >>> 20 === 0xac1 || addr >>> 16 === 0xc0a8 || addr >>> 22 === 0x191;
