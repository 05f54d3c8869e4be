/**
 * Intervals of set keys. Those of IPv6 addresses are 128-bit integers instead of handles, so that they can be ordered,
 * and a large set takes no room in the table of addresses.
 */
import { type IpAddr, ip6Word } from "../../wire/ip-address.ts";
import type { NftRange } from "./nft-rule.ts";

/** Inclusive bounds. */
export type NftRange6 = readonly [bigint, bigint];
export type NftInterval = readonly [number | bigint, number | bigint];

export const IP6_MAX: bigint = (1n << 128n) - 1n;

export const wordOf = (value: bigint, i: number): number =>
  Number(BigInt.asUintN(32, value >> BigInt(96 - 32 * i)));

/** Accepts a handle in its signed or unsigned form. */
export const ip6Integer = (addr: IpAddr): bigint =>
  [0, 1, 2, 3].reduce((sum, i) => (sum << 32n) | BigInt(ip6Word(addr | 0, i) >>> 0), 0n);

export const isRange6 = (part: NftInterval | string): part is NftRange6 => typeof part[0] === "bigint";

export const ascending = (a: number | bigint, b: number | bigint): number => (a < b ? -1 : a > b ? 1 : 0);

/** Extends a range by one value at each end, as far as its type allows. */
export function withNeighbours(range: NftRange | NftRange6): NftRange | NftRange6 {
  if (!isRange6(range)) return [Math.max(range[0] - 1, 0), Math.min(range[1] + 1, 0xffffffff)];
  return [range[0] - BigInt(range[0] > 0n), range[1] + BigInt(range[1] < IP6_MAX)];
}

/** Sorts items and merges those that overlap or, with `joinsAdjacent`, touch (src/intervals.c in nftables). */
export function mergeIntervals<T, R extends NftInterval>(
  items: readonly T[],
  rangeOf: (item: T) => R,
  joinsAdjacent: boolean,
): { readonly first: T; range: R }[] {
  const result: { first: T; range: R }[] = [];
  for (const item of items.toSorted((a, b) => ascending(rangeOf(a)[0], rangeOf(b)[0]))) {
    const range = rangeOf(item);
    const last = result.at(-1);
    if (last === undefined || range[0] > BigInt(last.range[1]) + BigInt(joinsAdjacent))
      result.push({ first: item, range });
    else if (range[1] > last.range[1]) last.range = [last.range[0], range[1]] as NftInterval as R;
  }
  return result;
}
