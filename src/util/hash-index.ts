/**
 * A hash index from 32-bit hashes to small integer IDs, allowing several IDs per hash. It uses linear probing
 * with backward-shift deletion (Knuth 6.4 R) and is at most half full. The caller compares the actual keys:
 *
 *   for (let s = index.first(hash); s >= 0; s = index.next(s, hash)) if (matches(index.id(s))) …
 *
 * IDs with equal hashes are found in insertion order.
 */

/** Growing fourfold keeps the copying and garbage small relative to the final table. */
const GROWTH = 4;

export class HashIndex {
  /** Each slot holds a hash and an ID plus 1. A second word of 0 marks a free slot. */
  private slots: Int32Array;
  private mask: number;
  private used = 0;

  /** `capacity` is the expected initial number of entries. */
  constructor(capacity = 64) {
    let slots = 16;
    while (slots < capacity * 2) slots <<= 1;
    this.slots = new Int32Array(2 * slots);
    this.mask = slots - 1;
  }

  /** The number of entries. */
  get size(): number {
    return this.used;
  }

  /** Returns the first slot that holds `hash`, or -1. */
  first(hash: number): number {
    return this.scan(hash & this.mask, hash);
  }

  /** Returns the next slot after `slot` that holds `hash`, or -1. */
  next(slot: number, hash: number): number {
    return this.scan((slot + 1) & this.mask, hash);
  }

  /** Returns the ID in a slot. */
  id(slot: number): number {
    return this.slots[2 * slot + 1] - 1;
  }

  /** Replaces the ID in a slot. */
  replace(slot: number, id: number): void {
    this.slots[2 * slot + 1] = id + 1;
  }

  /** Adds a non-negative ID under `hash`. */
  add(hash: number, id: number): void {
    if ((this.used + 1) * 2 > this.mask + 1) this.grow();
    this.insert(hash, id + 1);
    this.used++;
  }

  /** Removes an entry and reports whether it was present. */
  remove(hash: number, id: number): boolean {
    for (let slot = this.first(hash); slot >= 0; slot = this.next(slot, hash)) {
      if (this.id(slot) !== id) continue;
      this.close(slot);
      this.used--;
      return true;
    }
    return false;
  }

  private scan(start: number, hash: number): number {
    const { slots, mask } = this;
    for (let slot = start; slots[2 * slot + 1] !== 0; slot = (slot + 1) & mask)
      if (slots[2 * slot] === hash) return slot;
    return -1;
  }

  private insert(hash: number, ref: number): void {
    const { slots, mask } = this;
    let slot = hash & mask;
    while (slots[2 * slot + 1] !== 0) slot = (slot + 1) & mask;
    slots[2 * slot] = hash;
    slots[2 * slot + 1] = ref;
  }

  /** Fills `hole` by shifting back later entries of its probe sequence. */
  private close(hole: number): void {
    const { slots, mask } = this;
    let free = hole;
    for (let slot = (free + 1) & mask; slots[2 * slot + 1] !== 0; slot = (slot + 1) & mask) {
      const home = slots[2 * slot] & mask;
      if (((slot - home) & mask) < ((slot - free) & mask)) continue;
      slots[2 * free] = slots[2 * slot];
      slots[2 * free + 1] = slots[2 * slot + 1];
      free = slot;
    }
    slots[2 * free + 1] = 0;
  }

  private grow(): void {
    const { slots } = this;
    this.slots = new Int32Array(GROWTH * slots.length);
    this.mask = this.slots.length / 2 - 1;
    for (let at = 0; at < slots.length; at += 2)
      if (slots[at + 1] !== 0) this.insert(slots[at], slots[at + 1]);
  }
}
