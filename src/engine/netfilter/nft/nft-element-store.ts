/** The elements of a set. No change or lookup reads all of them, apart from a sweep after as many changes. */

import { isAlive } from "./nft-dynamic-set.ts";
import { NftNameIds } from "./nft-key.ts";
import { found, NftRangeTree } from "./nft-range-tree.ts";
import type { NftElement, NftKeyPart } from "./nft-set.ts";

const MIN_SWEEP = 32;

export class NftElementStore {
  readonly names = new NftNameIds();
  /** The elements in the order of their addition. A removed one leaves null. */
  private slots: (NftElement | null)[] = [];
  /** The earlier contents of slots, for a rollback. */
  private overwritten: [slot: number, element: NftElement | null][] = [];
  /** It is built for the first search. Its keys have the numbers of their slots. */
  private tree: NftRangeTree | null = null;
  private listed: readonly NftElement[] | null = null;
  private changedNs = 0;
  /** The number of slots and earlier contents at which the next sweep is due. */
  private sweepAt = 0;
  /** The number of elements, of which some may have expired. */
  size = 0;

  /** The elements that were alive at the latest change. */
  list(): readonly NftElement[] {
    this.listed ??= this.slots.filter(
      (one): one is NftElement => one !== null && isAlive(one, this.changedNs),
    );
    return this.listed;
  }

  replaceAll(elements: readonly NftElement[]): void {
    this.slots = [...elements];
    this.overwritten = [];
    this.tree = this.listed = null;
    this.size = elements.length;
    this.sweepAt = 2 * this.size + MIN_SWEEP;
  }

  /** Call this before a change. It can give the elements other slots. */
  beginChange(now: number): void {
    this.changedNs = now;
    this.listed = null;
    const used = this.slots.length + this.overwritten.length;
    if (used < this.sweepAt) return;
    this.sweepAt = 2 * used;
    if (2 * this.list().length < used) this.replaceAll(this.list());
  }

  /** Reports whether at least `count` elements are alive during a change. */
  holds(count: number): boolean {
    return this.size >= count && this.list().length >= count;
  }

  at(slot: number): NftElement {
    return this.slots[slot]!;
  }

  add(element: NftElement): void {
    this.slots.push(element);
    this.tree?.add(element.key);
    this.listed = null;
    this.size++;
  }

  /** Replaces an element by one with the same key, or removes it. */
  put(slot: number, element: NftElement | null): void {
    this.overwritten.push([slot, this.slots[slot]]);
    this.write(slot, element);
  }

  /** Returns the slots of the live elements that overlap a key, the oldest first. */
  overlapping(key: readonly NftKeyPart[], now: number): number[] {
    const slots = this.size === 0 ? [] : found.slice(0, this.indexed().searchKey(key));
    return slots.filter((slot) => this.survives(slot, now)).sort((a, b) => a - b);
  }

  /** Returns the slot of the oldest live element that contains the fields of a packet, or -1. */
  find(fields: Uint32Array, now: number): number {
    let first = -1;
    for (let i = this.size === 0 ? 0 : this.indexed().searchFields(fields); i-- > 0;)
      if (this.survives(found[i], now) && (first < 0 || found[i] < first)) first = found[i];
    return first;
  }

  /** Returns a function that undoes all later changes. */
  checkpoint(): () => void {
    const { slots, overwritten } = this;
    const [slotCount, overwrittenCount] = [slots.length, overwritten.length];
    return () => {
      if (this.slots !== slots) {
        for (const [slot, element] of overwritten.slice(overwrittenCount).reverse()) slots[slot] = element;
        this.replaceAll(slots.slice(0, slotCount).filter((one) => one !== null));
        return;
      }
      while (overwritten.length > overwrittenCount) this.write(...overwritten.pop()!);
      for (let slot = slotCount; slot < slots.length; slot++) this.write(slot, null);
    };
  }

  /** Removes an element that has expired, so that no search meets it again. */
  private survives(slot: number, now: number): boolean {
    if (isAlive(this.at(slot), now)) return true;
    this.put(slot, null);
    return false;
  }

  private write(slot: number, element: NftElement | null): void {
    this.indexed().enable(slot, element !== null);
    this.size += Number(element !== null) - Number(this.slots[slot] !== null);
    this.slots[slot] = element;
    this.listed = null;
  }

  private indexed(): NftRangeTree {
    this.tree ??= new NftRangeTree(
      this.slots.map((one) => one!.key),
      this.names,
    );
    return this.tree;
  }
}
