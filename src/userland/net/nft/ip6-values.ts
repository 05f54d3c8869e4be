/** Parses and formats the IPv6 addresses, prefixes and ranges of nft(8) (src/datatype.c). */

import type { NftRange6 } from "../../../engine/netfilter/nft/nft-interval.ts";
import type { NftRight } from "../../../engine/netfilter/nft/nft-rule.ts";
import { formatIp4, formatIp6Words, parseIp4, parseIp6Words } from "../../../engine/wire/address.ts";
import { type IpAddr, parseIp6 } from "../../../engine/wire/ip-address.ts";
import { type Cursor, NftTextError, span, type Token, UnknownNameError } from "./tokens.ts";

const BITS = 128;

export function ip6Value(token: Token): bigint {
  const words = parseIp6Words(token.text);
  if (words !== null) return words.reduce((sum, word) => (sum << 16n) | BigInt(word), 0n);
  const why =
    parseIp4(token.text) === null ? "Name or service not known" : "Address family for hostname not supported";
  throw new UnknownNameError("host", `Could not resolve hostname: ${why}`, token);
}

function readAddress(cursor: Cursor): bigint {
  const isBracketed = cursor.take("[");
  const value = ip6Value(cursor.value());
  if (isBracketed) cursor.expect("]");
  return value;
}

/** Parses an address, prefix or range. The result has one range. */
export function readRange6(cursor: Cursor): NftRight & { kind: "addresses" } {
  const first = cursor.token;
  const low = readAddress(cursor);
  if (cursor.take("-")) {
    const high = readAddress(cursor);
    if (high < low) throw new NftTextError("Range has zero or negative size", span(first, cursor.last));
    return { kind: "addresses", form: "range", ranges: [[low, high]] };
  }
  const length = cursor.take("/") ? cursor.number() : BITS;
  if (length > BITS)
    throw new NftTextError(
      `Prefix length ${length} is invalid for type of 128 bits width`,
      span(first, cursor.last),
    );
  const hosts = (1n << BigInt(BITS - length)) - 1n;
  return {
    kind: "addresses",
    form: length === BITS ? "value" : "prefix",
    ranges: [[low & ~hosts, low | hosts]],
  };
}

/** Formats an address like inet_ntop(3), with a dotted quad for an embedded IPv4 address. */
export function ip6Text(value: bigint): string {
  const upper = value >> 32n;
  if (upper === 0xffffn || (upper === 0n && value > 0xffffn))
    return `::${upper === 0n ? "" : "ffff:"}${formatIp4(Number(BigInt.asIntN(32, value)))}`;
  return formatIp6Words(
    Array.from({ length: 8 }, (_, i) => Number((value >> BigInt(112 - 16 * i)) & 0xffffn)),
  );
}

/** Formats a range as an address or prefix if it is one. */
export function range6Text([low, high]: NftRange6, address: (value: bigint) => string = ip6Text): string {
  if (low === high) return address(low);
  const hosts = low ^ high;
  const isPrefix = (hosts & (hosts + 1n)) === 0n && (low & hosts) === 0n;
  return isPrefix ? `${ip6Text(low)}/${BITS - hosts.toString(2).length}` : `${address(low)}-${address(high)}`;
}

/** Returns the handle of an address that rules write into packets. Throws NotModelledError if the table is full. */
export const ip6Handle = (value: bigint): IpAddr => parseIp6(ip6Text(value))!;
