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
import type { NftElementStore } from "../netfilter/nft/nft-element-store.ts";
import { mergeIntervals, withNeighbours } from "../netfilter/nft/nft-interval.ts";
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
  const { spec, store, limit } = set;
  const { now } = ns.kernel.sim;
  const add = (input: NftElement, i: number): void => {
    if ((input.life?.timeout || input.life?.expires) && !hasTimeouts(spec.life))
      throw new NftError("EINVAL", "element", i);
    const element = spec.life === null ? input : withLifetime(input, spec.life, now);
    const met = store.overlapping(element.key, now);
    const slot = met.find((one) => sameKey(store.at(one).key, element.key));
    if (slot !== undefined) {
      const existing = store.at(slot);
      if (create || !sameData(existing, element)) throw new NftError("EEXIST", "element", i);
      const isChanged = input.life?.expires || element.life?.timeout !== existing.life?.timeout;
      if (isChanged && ns.kernel.nftUpdatesTimeouts) store.put(slot, withTimeoutOf(existing, element));
      return;
    }
    checkData(table, spec, element, i);
    if (!spec.autoMerge && limit > 0 && store.holds(limit)) throw new NftError("ENFILE", "element", i);
    if (spec.interval && met.length > 0) checkOverlap(set, element, now, i);
    checkSetSize(store.size + 1);
    store.add(element);
  };
  changeElements(ns, table, set, () => {
    elements.forEach(add);
    if (!spec.autoMerge) return;
    mergeAround(store, elements, now);
    if (limit > 0 && store.holds(limit + 1)) throw new NftError("ENFILE", "element", elements.length - 1);
  });
  if (elements.some(({ data }) => data?.kind === "verdict" && data.chain !== "")) nftValidate(table);
}

/** A failed command changes no element, because the import of a rule file goes on after it. */
function changeElements(ns: NetNs, table: NftTable, set: NftSet, change: () => void): void {
  checkChangeable(table, set);
  set.store.beginChange(ns.kernel.sim.now);
  const undo = set.store.checkpoint();
  try {
    change();
  } catch (error) {
    undo();
    throw error;
  }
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
 * Throws if a key that overlaps others is illegal. For concatenations, only its first and last keys are looked up
 * (nft_pipapo_insert).
 */
function checkOverlap({ spec, store }: NftSet, { key }: NftElement, now: number, i: number): void {
  if (key.length === 1) {
    if (!spec.autoMerge) throw new NftError("EEXIST", "overlap", i);
  } else if (([0, 1] as const).some((end) => store.overlapping(boundaryKey(key, end), now).length > 0))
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

/** Merges new intervals with those that they overlap or touch. */
function mergeAround(store: NftElementStore, added: readonly NftElement[], now: number): void {
  const near = added.flatMap(({ key: [part, ...rest] }) =>
    typeof part === "string" || rest.length > 0 ? [] : store.overlapping([withNeighbours(part)], now),
  );
  const slots = [...new Set(near)].sort((a, b) => a - b);
  const merged = mergeIntervals(slots, (slot) => store.at(slot).key[0] as Exclude<NftKeyPart, string>, true);
  const kept = new Set<number>();
  for (const { first, range } of merged)
    if (range === store.at(first).key[0]) kept.add(first);
    else store.add({ ...store.at(first), key: [range] });
  for (const slot of slots) if (!kept.has(slot)) store.put(slot, null);
}

export function nftDeleteElements(
  ns: NetNs,
  ref: NftTableRef,
  name: string,
  elements: readonly NftElement[],
): void {
  const set = nftSet(ns, ref, name);
  const { spec, store } = set;
  const remove = ({ key }: NftElement, i: number): void => {
    // For concatenated ranges, the kernel deletes the element that contains the first key
    // (nft_pipapo_deactivate).
    const slot = store
      .overlapping(boundaryKey(key, 0), ns.kernel.sim.now)
      .find((one) => (spec.interval && key.length > 1) || sameKey(store.at(one).key, key));
    if (slot === undefined)
      throw new NftError("ENOENT", spec.interval && key.length === 1 ? "interval" : "element", i);
    store.put(slot, null);
  };
  changeElements(ns, nftTable(ns, ref), set, () => elements.forEach(remove));
}

export function nftFlushSet(ns: NetNs, ref: NftTableRef, name: string): void {
  const set = nftSet(ns, ref, name);
  checkChangeable(nftTable(ns, ref), set);
  set.store.replaceAll([]);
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
  const { store } = nftSet(ns, ref, name);
  return keys.map(({ key }) => {
    const [slot] = store.overlapping(key, ns.kernel.sim.now);
    if (slot === undefined) throw new NftError("ENOENT", "command");
    return store.at(slot);
  });
}
