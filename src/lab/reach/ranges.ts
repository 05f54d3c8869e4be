/** Sets of addresses or ports, and boxes of them. Addresses are unsigned here, so that they sort. */

import { blake2s } from "@noble/hashes/blake2.js";
import { formatIp4, prefixToMask } from "../../engine/wire/address.ts";

/** The inclusive bounds of sorted ranges that do not touch: `[first, last, first, last, ...]`. */
export type Ranges = readonly number[];
export type Range = readonly [first: number, last: number];

export const MAX_ADDRESS = 0xffffffff;
export const MAX_PORT = 0xffff;

/** The indexes of a {@link Box}. */
export const SOURCE = 0;
export const DESTINATION = 1;
export const SOURCE_PORT = 2;
export const PORT = 3;

/** All packets that have one value of each set. */
export type Box = readonly Ranges[];

export const single = (value: number): Range => [value >>> 0, value >>> 0];

export const isSingle = (set: Ranges): boolean => set[0] === set[set.length - 1];

export function prefixRange(addr: number, prefixLen: number): Range {
  const mask = prefixToMask(prefixLen);
  return [(addr & mask) >>> 0, (addr | ~mask) >>> 0];
}

/** Returns the addresses that equal `addr` under a mask, or null if the mask is not contiguous. */
export const maskedRange = (addr: number, mask: number): Range | null =>
  (~mask & (~mask + 1)) === 0 ? [(addr & mask) >>> 0, (addr | ~mask) >>> 0] : null;

export function pairsOf(set: Ranges): Range[] {
  const pairs: Range[] = [];
  for (let i = 0; i < set.length; i += 2) pairs.push([set[i], set[i + 1]]);
  return pairs;
}

/** Returns the union of ranges in any order. A reversed range is empty. */
export function rangesOf(pairs: readonly Range[]): Ranges {
  const set: number[] = [];
  for (const [first, last] of pairs.toSorted((a, b) => a[0] - b[0])) {
    if (first > last) continue;
    if (set.length === 0 || first > set[set.length - 1] + 1) set.push(first, last);
    else set[set.length - 1] = Math.max(last, set[set.length - 1]);
  }
  return set;
}

/** A set with more bounds is a block list. Each class would repeat the same operations on it, and keep its own copies. */
const LARGE = 8192;
const results = new WeakMap<Ranges, Map<string, unknown>>();

function remembered<T>(set: Ranges, key: string, compute: () => T): T {
  const known = results.get(set) ?? new Map<string, unknown>();
  results.set(set, known);
  if (!known.has(key)) known.set(key, compute());
  return known.get(key) as T;
}

/** Returns a short text that is equal for equal sets. */
export const keyOf = (set: Ranges): string =>
  set.length <= LARGE
    ? set.join()
    : remembered(set, "key", () => blake2s(new Uint8Array(Uint32Array.from(set).buffer)).join(":"));

/** Returns the result of an operation with a large set, or the operand that equals it. */
function shared(operator: string, sets: readonly Ranges[], compute: () => Ranges): Ranges {
  const largest = sets.reduce((a, b) => (b.length > a.length ? b : a));
  return remembered(largest, sets.map(keyOf).join(operator), () => {
    const result = compute();
    return (
      sets.find((set) => set.length === result.length && set.every((bound, i) => bound === result[i])) ??
      result
    );
  });
}

export function union(sets: readonly Ranges[]): Ranges {
  if (sets.every(({ length }) => length <= LARGE)) return rangesOf(sets.flatMap(pairsOf));
  const distinct = [...new Set(sets)];
  return shared("+", distinct, () => rangesOf(distinct.flatMap(pairsOf)));
}

/** Returns the index of the first range that ends at or after `value`, or the length of the set. */
function search(set: Ranges, value: number): number {
  let from = 0;
  let to = set.length >> 1;
  while (from < to) {
    const middle = (from + to) >> 1;
    if (set[2 * middle + 1] < value) from = middle + 1;
    else to = middle;
  }
  return 2 * from;
}

export function has(set: Ranges, value: number): boolean {
  if (set.length === 2) return value >= set[0] && value <= set[1];
  const at = search(set, value);
  return at < set.length && set[at] <= value;
}

export function overlaps(a: Ranges, b: Ranges): boolean {
  if (a.length > b.length) return overlaps(b, a);
  if (a.length > LARGE) return intersect(a, b).length > 0;
  for (let i = 0; i < a.length; i += 2) {
    const at = search(b, a[i]);
    if (at < b.length && b[at] <= a[i + 1]) return true;
  }
  return false;
}

export function intersect(a: Ranges, b: Ranges): Ranges {
  if (a.length > b.length) return intersect(b, a);
  return b.length > LARGE && !isSingle(a) ? shared("&", [a, b], () => common(a, b)) : common(a, b);
}

function common(a: Ranges, b: Ranges): Ranges {
  const set: number[] = [];
  for (let i = 0; i < a.length; i += 2)
    for (let at = search(b, a[i]); at < b.length && b[at] <= a[i + 1]; at += 2)
      set.push(Math.max(a[i], b[at]), Math.min(a[i + 1], b[at + 1]));
  return set;
}

export function subtract(a: Ranges, b: Ranges): Ranges {
  return Math.max(a.length, b.length) > LARGE && !isSingle(a)
    ? shared("-", [a, b], () => without(a, b))
    : without(a, b);
}

function without(a: Ranges, b: Ranges): Ranges {
  const set: number[] = [];
  let at = a.length === 0 ? 0 : search(b, a[0]);
  for (let i = 0; i < a.length; i += 2) {
    let first = a[i];
    while (at < b.length && b[at + 1] < first) at += 2;
    for (let cut = at; cut < b.length && b[cut] <= a[i + 1]; cut += 2) {
      if (b[cut] > first) set.push(first, b[cut] - 1);
      first = b[cut + 1] + 1;
    }
    if (first <= a[i + 1]) set.push(first, a[i + 1]);
  }
  return set;
}

export const complement = (set: Ranges): Ranges => subtract([0, MAX_ADDRESS], set);

export const sizeOf = (set: Ranges): number =>
  pairsOf(set).reduce((size, [first, last]) => size + last - first + 1, 0);

/** Returns the packets of `box` that are not in its subset `part`, as disjoint boxes. */
export function remainder(box: Box, part: Box): Box[] {
  return [DESTINATION, PORT, SOURCE, SOURCE_PORT].flatMap((index, step, order) => {
    const rest = box[index] === part[index] ? [] : subtract(box[index], part[index]);
    const before = order.slice(0, step);
    return rest.length === 0
      ? []
      : [box.map((set, i) => (i === index ? rest : before.includes(i) ? part[i] : set))];
  });
}

/** Divides a box at the middle of its ports. */
export function halves(box: Box): Box[] {
  const ports = box[PORT];
  const lower = [0, (ports[0] + ports[ports.length - 1]) >> 1];
  return [intersect(ports, lower), subtract(ports, lower)].flatMap((half) =>
    half.length === 0 ? [] : [box.with(PORT, half)],
  );
}

const texts = (set: Ranges, format: (value: number) => string): string[] =>
  pairsOf(set).map(([first, last]) => (first === last ? format(first) : `${format(first)}-${format(last)}`));

/** The set behind each result of {@link addressTexts}. */
export const setsByTexts = new WeakMap<readonly string[], Ranges>();

export function addressTexts(set: Ranges): string[] {
  const format = (): string[] => texts(set, (value) => formatIp4(value | 0));
  const result = set.length > LARGE ? remembered(set, "texts", format) : format();
  setsByTexts.set(result, set);
  return result;
}

export const portTexts = (set: Ranges): string[] => texts(set, String);

/** Divides all values into cells. The values of a cell are in the same ones of the given ranges. */
export class Partition {
  private readonly ranges: readonly Range[];
  private readonly cells: Ranges[] = [];

  constructor(ranges: readonly Range[]) {
    this.ranges = ranges;
  }

  cellOf(value: number): Ranges {
    const known = this.cells.find((cell) => has(cell, value));
    if (known !== undefined) return known;
    const inside = this.ranges
      .filter((range) => has(range, value))
      .reduce<Ranges>(intersect, [0, MAX_ADDRESS]);
    const cell = subtract(inside, rangesOf(this.ranges.filter((range) => !has(range, value))));
    this.cells.push(cell);
    return cell;
  }
}
