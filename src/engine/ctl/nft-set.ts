/**
 * Edits nf_tables sets and maps (nf_tables_newset and nf_tables_newsetelem in net/netfilter/nf_tables_api.c).
 */

import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import {
  hasTimeouts,
  isAlive,
  type NftDynamicSetSpec,
  NftElementState,
} from "../netfilter/nft/nft-dynamic-set.ts";
import { ascending, mergeIntervals } from "../netfilter/nft/nft-interval.ts";
import { NftRangeBuckets } from "../netfilter/nft/nft-range-buckets.ts";
import {
  lookupOf,
  type NftElement,
  type NftKeyPart,
  NftSet,
  type NftSetSpec,
  sameKey,
} from "../netfilter/nft/nft-set.ts";
import type { NftTable } from "../netfilter/nft/nft-table.ts";
import { checkSetSize } from "../netfilter/size-limits.ts";
import { anyStatement, checkNames, NftError, type NftTableRef, nftTable, nftValidate } from "./nft.ts";

/** Below this number of new elements, scanning a set for overlaps is cheaper than indexing it. */
const MIN_INDEXED = 16;

export function nftSet(ns: NetNs, ref: NftTableRef, name: string): NftSet {
  const found = nftTable(ns, ref).set(name);
  if (found === undefined) throw new NftError("ENOENT", "set");
  return found;
}

/** Adds a set and its elements. An existing set of the same name must have the same type and flags. */
export function nftAddSet(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  spec: NftSetSpec,
  elements: readonly NftElement[],
  create = false,
): void {
  noteMade(ns, `set ${name}`);
  const table = nftTable(ns, ref);
  const existing = table.set(name);
  if (existing !== undefined && (create || !isCompatible(existing.spec, spec)))
    throw new NftError("EEXIST", "set");
  if (existing === undefined) {
    const created = new NftSet(name, table.allocHandle(), spec, [], elements.length);
    table.addSet(created);
  }
  nftAddElements(ns, ref, name, elements);
}

function isCompatible(a: NftSetSpec, b: NftSetSpec): boolean {
  return (
    String(a.types) === String(b.types) &&
    String(a.data) === String(b.data) &&
    a.constant === b.constant &&
    a.interval === b.interval
  );
}

export function nftAddElements(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  elements: readonly NftElement[],
  create = false,
): void {
  noteMade(ns, `set ${name}`);
  const set = nftSet(ns, ref, name);
  const table = nftTable(ns, ref);
  const { spec } = set;
  const { now } = ns.kernel.sim;
  checkChangeable(table, set);
  const all = liveElements(ns, set);
  const renewed = new Map<NftElement, NftElement>();
  const known = indexCandidates(all, elements);
  const mayOverlap =
    spec.interval && (spec.types.length > 1 || elements.length === 1 || !areDisjoint([...all, ...elements]));
  const isIndexed = mayOverlap && spec.types.length > 1 && elements.length >= MIN_INDEXED;
  const buckets = isIndexed ? new NftRangeBuckets(all) : null;
  elements.forEach((input, i) => {
    if ((input.life?.timeout || input.life?.expires) && !hasTimeouts(spec.life))
      throw new NftError("EINVAL", "element", i);
    const element = spec.life === null ? input : withLifetime(input, spec.life, now);
    const existing = known.get(String(element.key));
    if (existing !== undefined && (create || !sameData(existing, element)))
      throw new NftError("EEXIST", "element", i);
    if (existing !== undefined) {
      const isChanged = input.life?.expires || element.life?.timeout !== existing.life?.timeout;
      if (isChanged && ns.kernel.nftUpdatesTimeouts) renewed.set(existing, withTimeoutOf(existing, element));
      return;
    }
    checkData(table, spec, element, i);
    if (!spec.autoMerge && set.limit > 0 && all.length >= set.limit)
      throw new NftError("ENFILE", "element", i);
    if (mayOverlap) checkOverlap(spec, all, buckets, element, i);
    buckets?.add(element);
    checkSetSize(all.push(element));
    known.set(String(element.key), element);
  });
  const updated = renewed.size === 0 ? all : all.map((one) => renewed.get(one) ?? one);
  const result = spec.autoMerge ? merged(updated) : updated;
  if (spec.autoMerge && set.limit > 0 && result.length > set.limit)
    throw new NftError("ENFILE", "element", elements.length - 1);
  set.elements = result;
  if (spec.data === "verdict") nftValidate(table);
}

/** Indexes by key the elements of `old` that `added` may repeat, so that a small change stays cheap. */
function indexCandidates(old: readonly NftElement[], added: readonly NftElement[]): Map<string, NftElement> {
  // V8 hashes only the low bits of a bigint, which are 0 in most IPv6 prefixes.
  const startOf = ({ key: [part] }: NftElement) => (typeof part === "string" ? part : Number(part[0]));
  const starts = new Set(added.map(startOf));
  return new Map(old.filter((one) => starts.has(startOf(one))).map((one) => [String(one.key), one]));
}

/** Reports whether the ranges of the first key field are disjoint, apart from exact repeats. */
function areDisjoint(elements: readonly NftElement[]): boolean {
  const ranges = elements
    .map(({ key }) => key[0])
    .filter((part) => typeof part !== "string")
    .sort((a, b) => ascending(a[0], b[0]));
  return ranges.every(
    (range, i) => i === 0 || range[0] > ranges[i - 1][1] || sameKey([range], [ranges[i - 1]]),
  );
}

/**
 * Starts the timeout and stateful expressions of a dynamic set's element. The input's `expires` is relative
 * to now.
 */
function withLifetime(element: NftElement, { timeout, states }: NftDynamicSetSpec, now: number): NftElement {
  const own = element.life;
  const kept = own !== undefined && own.states.length > 0 ? own.states : states;
  const left = own?.expires || own?.timeout || timeout;
  const ownTimeout = own === undefined || own.timeout === timeout ? 0 : own.timeout;
  return { ...element, life: new NftElementState(ownTimeout, left > 0 ? now + left : 0, kept) };
}

/** Copies an element with its counters and limits, so that a failed transaction can restore the old timeout. */
function withTimeoutOf(element: NftElement, { life }: NftElement): NftElement {
  const old = element.life;
  if (old === undefined || life === undefined) return element;
  return { ...element, life: new NftElementState(life.timeout, life.expires, old.states, old.tests) };
}

/** Returns the elements of a set that have not expired. */
export function liveElements({ kernel }: NetNs, { elements }: NftSet): NftElement[] {
  return elements.filter((one) => isAlive(one, kernel.sim.now));
}

/** Throws EBUSY if the set is constant and a rule refers to it. */
function checkChangeable(table: NftTable, { name, spec }: NftSet): void {
  if (spec.constant && anyStatement(table, (one) => lookupOf(one)?.set === name))
    throw new NftError("EBUSY", "command");
}

/**
 * Rejects overlapping ranges. For concatenations, only the new element's first and last keys are looked up
 * (nft_pipapo_insert).
 */
function checkOverlap(
  spec: NftSetSpec,
  elements: readonly NftElement[],
  buckets: NftRangeBuckets | null,
  { key }: NftElement,
  i: number,
): void {
  if (spec.types.length === 1) {
    if (!spec.autoMerge && elements.some((one) => overlap(one.key, key)))
      throw new NftError("EEXIST", "overlap", i);
    return;
  }
  for (const point of [boundaryKey(key, 0), boundaryKey(key, 1)])
    if ((buckets?.near(point) ?? elements).some((one) => overlap(one.key, point)))
      throw new NftError("EEXIST", "element", i);
}

/** Returns the first (`end` 0) or last (`end` 1) key of a range. */
function boundaryKey(key: readonly NftKeyPart[], end: 0 | 1): readonly NftKeyPart[] {
  return key.map((part) => (typeof part === "string" ? part : ([part[end], part[end]] as NftKeyPart)));
}

function sameData({ data: a }: NftElement, { data: b }: NftElement): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Validates an element's data (nft_add_set_elem). */
function checkData(table: NftTable, spec: NftSetSpec, { data }: NftElement, i: number): void {
  if ((spec.data === null) !== (data === null)) throw new NftError("EINVAL", "element", i);
  if (data !== null) checkNames(table, data, "element", i);
}

function overlap(a: readonly NftKeyPart[], b: readonly NftKeyPart[]): boolean {
  return a.every((part, i) => {
    const other = b[i];
    if (typeof part === "string" || typeof other === "string") return part === other;
    return part[0] <= other[1] && other[0] <= part[1];
  });
}

function merged(elements: readonly NftElement[]): readonly NftElement[] {
  if (elements.some(({ key }) => key.length > 1 || typeof key[0] === "string")) return elements;
  return mergeIntervals(elements, ({ key }) => key[0] as Exclude<NftKeyPart, string>, true).map(
    ({ first, range }) => (range === first.key[0] ? first : { ...first, key: [range] }),
  );
}

export function nftDeleteElements(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  elements: readonly NftElement[],
): void {
  const set = nftSet(ns, ref, name);
  checkChangeable(nftTable(ns, ref), set);
  const live = liveElements(ns, set);
  const known = indexCandidates(live, elements);
  const deleted = new Set<NftElement>();
  elements.forEach(({ key }, i) => {
    const { interval } = set.spec;
    const first = boundaryKey(key, 0);
    // For concatenated ranges, the kernel deletes the element that contains the first key
    // (nft_pipapo_deactivate).
    const removed =
      interval && key.length > 1
        ? live.find((one) => overlap(one.key, first) && !deleted.has(one))
        : known.get(String(key));
    if (removed === undefined || deleted.has(removed))
      throw new NftError("ENOENT", interval && key.length === 1 ? "interval" : "element", i);
    deleted.add(removed);
  });
  set.elements = live.filter((one) => !deleted.has(one));
}

export function nftFlushSet(ns: NetNs, ref: NftTableRef, name: string): void {
  const set = nftSet(ns, ref, name);
  checkChangeable(nftTable(ns, ref), set);
  set.elements = [];
}

export function nftDeleteSet(ns: NetNs, ref: NftTableRef, name: string): void {
  const set = nftSet(ns, ref, name);
  const table = nftTable(ns, ref);
  if (anyStatement(table, (one) => lookupOf(one)?.set === name)) throw new NftError("EBUSY", "set");
  table.sets = table.sets.filter((one) => one !== set);
}

/** Returns the elements that contain the given keys (`nft get element`). */
export function nftGetElements(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  keys: readonly NftElement[],
): readonly NftElement[] {
  const elements = liveElements(ns, nftSet(ns, ref, name));
  return keys.map(({ key }) => {
    const found = elements.find((one) => overlap(one.key, key));
    if (found === undefined) throw new NftError("ENOENT", "command");
    return found;
  });
}
