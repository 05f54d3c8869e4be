/**
 * The flow table, with one entry per flow and direction. An entry is 32 words in a shared array and is found
 * through one of two hash indexes, so a lookup among 100,000 flows reads three cache lines. An entry is
 * identified by its offset `e`: use `words[e + E_*]` and `times[(e >> 1) + T_*]`.
 *
 *   words 0 to 15    key, configuration generation, actions, length limit, times, packet count, flow ID
 *   words 16 to 31   byte count, headers (H_* in headers.ts), hash, rarely used fields
 */

import { flowIdSerial } from "./flow-id.ts";
import { H_WORDS } from "./headers.ts";
import { type FlowKey, KEY_BY_ID } from "./key.ts";

/** Addresses and ports as int32. With KEY_BY_ID, E_SRC is the upstream flow ID. */
const E_SRC = 0;
const E_DST = 1;
const E_PORTS = 2;
/** TOS, TTL and the KEY_* flags. */
const E_KIND = 3;
/** The lookup point, combined with the buffer offset of the IP header. */
const E_PLACE = 4;
/** `Kernel.configGeneration` at the time of recording. */
export const E_CONFIG_GENERATION = 5;
export const E_ACTIONS = 6;
/** The maximum length of the IP packet, in bytes. */
export const E_MAX_LEN = 7;
/** Packets replayed since the flow's connections were last updated. */
export const E_PACKETS = 14;
/** The flow ID given to outgoing packets, or 0 if no lookup point follows. */
export const E_FLOW_ID = 15;
export const E_HEADERS = 18;
export const E_HASH = E_HEADERS + H_WORDS;
/** The bucket of the generator for outer IP IDs. */
export const E_IDENT = E_HASH + 1;
/** The transmit hash of the sending socket, combined with the hash of its route. */
export const E_TX_HASH = E_HASH + 2;
/** Packets replayed before those in {@link E_PACKETS}. */
export const E_REPLAYS = E_HASH + 3;
/** `FlowKey.flowInfo`, the part of the key that only IPv6 has. */
const E_FLOW_INFO = E_HASH + 4;
export const ENTRY_WORDS = 32;

/**
 * Fields stored as doubles: the time of the last packet, the idle timeout and the expiry time (all in ns),
 * and the pending byte count.
 */
export const T_LAST = 4;
export const T_IDLE_TIMEOUT = 5;
export const T_EXPIRES = 6;
export const T_BYTES = 8;

/** The maximum number of connections per flow. */
export const ENTRY_OWNERS = 6;
const INITIAL_ENTRIES = 64;

/**
 * A conntrack or IPVS connection. It heads a linked list of its flows, which is stored in the {@link
 * FlowTable}.
 */
export interface FlowOwner {
  /** The first link of the list (a slot index plus one), 0 if the list is empty, or {@link SHARED_OWNER}. */
  flows: number;
  /** The connection's ID in its table. Flows store the ID, so that they hold no object references. */
  readonly id: number;
  readonly owners: OwnerTable;
}

/** A table that finds connections by ID. */
export interface OwnerTable {
  owner(id: number): FlowOwner;
}

/** Marks a connection with so many flows that a change to it invalidates the whole cache. */
export const SHARED_OWNER = -1;

/** An open-addressing index from a 32-bit hash to an entry. Each slot holds the hash and the entry. */
class EntryIndex {
  slots = new Int32Array(INITIAL_ENTRIES * 4);
  mask = INITIAL_ENTRIES * 2 - 1;
  private count = 0;

  add(hash: number, entry: number): void {
    if ((this.count + 1) * 2 > this.mask + 1) this.grow();
    this.put(hash, entry);
    this.count++;
  }

  /** Removes an entry, which must be present, and shifts the rest of its probe sequence back. */
  remove(hash: number, entry: number): void {
    const { slots, mask } = this;
    let hole = hash & mask;
    while (slots[2 * hole + 1] !== entry) hole = (hole + 1) & mask;
    for (let i = (hole + 1) & mask; slots[2 * i + 1] !== 0; i = (i + 1) & mask) {
      if (((i - (slots[2 * i] & mask)) & mask) < ((i - hole) & mask)) continue;
      slots[2 * hole] = slots[2 * i];
      slots[2 * hole + 1] = slots[2 * i + 1];
      hole = i;
    }
    slots[2 * hole + 1] = 0;
    this.count--;
  }

  private put(hash: number, entry: number): void {
    let i = hash & this.mask;
    while (this.slots[2 * i + 1] !== 0) i = (i + 1) & this.mask;
    this.slots[2 * i] = hash;
    this.slots[2 * i + 1] = entry;
  }

  private grow(): void {
    const old = this.slots;
    this.slots = new Int32Array(old.length * 2);
    this.mask = this.mask * 2 + 1;
    for (let i = 0; i < old.length; i += 2) if (old[i + 1] !== 0) this.put(old[i], old[i + 1]);
  }
}

export class FlowTable {
  /** Storage for all entries. Offset 0 is reserved to mean "no entry". */
  words = new Int32Array(INITIAL_ENTRIES * ENTRY_WORDS);
  times = new Float64Array(this.words.buffer);
  /** The number of entries in use. */
  count = 0;
  private readonly byHeaders = new EntryIndex();
  /** The index by upstream flow ID. IDs are sequential, so their slots are adjacent. */
  private readonly byFlowId = new EntryIndex();
  /**
   * {@link ENTRY_OWNERS} slots per entry. Each has the connection's ID and the next link in that connection's
   * list.
   */
  private owners = new Int32Array(INITIAL_ENTRIES * ENTRY_OWNERS);
  private next = new Int32Array(INITIAL_ENTRIES * ENTRY_OWNERS);
  private used = ENTRY_WORDS;
  /** The head of the free list, which is linked through the first word of each entry. */
  private free = 0;

  /** Returns the entry for a key, or 0 if there is none. */
  find({ hash, src, dst, ports, kind, flowInfo, place }: FlowKey): number {
    const { slots, mask } = this.indexOf(kind);
    const { words } = this;
    for (let i = hash & mask; ; i = (i + 1) & mask) {
      const e = slots[2 * i + 1];
      if (e === 0) return 0;
      if (
        slots[2 * i] === hash &&
        words[e + E_PORTS] === ports &&
        words[e + E_SRC] === src &&
        words[e + E_DST] === dst &&
        words[e + E_KIND] === kind &&
        words[e + E_FLOW_INFO] === flowInfo &&
        words[e + E_PLACE] === place
      )
        return e;
    }
  }

  /** Returns the entry for an upstream flow ID at lookup point `where`, or 0 if there is none. */
  findByFlowId(upstreamFlowId: number, where: number): number {
    const { slots, mask } = this.byFlowId;
    const { words } = this;
    for (let i = flowIdSerial(upstreamFlowId) & mask; ; i = (i + 1) & mask) {
      const e = slots[2 * i + 1];
      if (e === 0 || (words[e + E_SRC] === upstreamFlowId && words[e + E_PLACE] === where)) return e;
    }
  }

  /** Allocates an entry for a key. The caller fills in the other fields. */
  add({ hash, src, dst, ports, kind, flowInfo, place }: FlowKey): number {
    let e = this.free;
    if (e !== 0) this.free = this.words[e];
    else {
      if (this.used === this.words.length) this.grow();
      e = this.used;
      this.used += ENTRY_WORDS;
    }
    const { words } = this;
    words.fill(0, e, e + ENTRY_WORDS);
    words[e + E_SRC] = src;
    words[e + E_DST] = dst;
    words[e + E_PORTS] = ports;
    words[e + E_KIND] = kind;
    words[e + E_FLOW_INFO] = flowInfo;
    words[e + E_PLACE] = place;
    words[e + E_HASH] = hash;
    this.count++;
    this.indexOf(kind).add(hash, e);
    return e;
  }

  /** Frees an entry and unlinks it from its connections, which are found in `tables`. */
  remove(e: number, tables: readonly OwnerTable[]): void {
    for (let i = 0; i < tables.length; i++) this.unlink(ownerSlot(e, i), this.ownerOf(e, i, tables));
    this.indexOf(this.words[e + E_KIND]).remove(this.words[e + E_HASH], e);
    this.words[e + E_PLACE] = -1;
    this.words[e] = this.free;
    this.free = e;
    this.count--;
  }

  /** Yields every entry in use. */
  *entries(): Generator<number> {
    for (let e = ENTRY_WORDS; e < this.used; e += ENTRY_WORDS) if (this.words[e + E_PLACE] !== -1) yield e;
  }

  /** Sets `owner` as connection number `i` of an entry. */
  link(e: number, i: number, owner: FlowOwner): void {
    const at = ownerSlot(e, i);
    this.owners[at] = owner.id;
    this.next[at] = owner.flows;
    owner.flows = at + 1;
  }

  ownerOf(e: number, i: number, tables: readonly OwnerTable[]): FlowOwner {
    return tables[i].owner(this.owners[ownerSlot(e, i)]);
  }

  /** Returns the entry that contains a link of a connection's list. */
  entryAt(place: number): number {
    return Math.floor((place - 1) / ENTRY_OWNERS) * ENTRY_WORDS;
  }

  nextLink(place: number): number {
    return this.next[place - 1];
  }

  private indexOf(kind: number): EntryIndex {
    return (kind & KEY_BY_ID) !== 0 ? this.byFlowId : this.byHeaders;
  }

  private unlink(at: number, owner: FlowOwner): void {
    if (owner.flows === at + 1) owner.flows = this.next[at];
    else {
      let before = owner.flows - 1;
      while (this.next[before] !== at + 1) before = this.next[before] - 1;
      this.next[before] = this.next[at];
    }
  }

  private grow(): void {
    this.words = grown(this.words, ENTRY_WORDS);
    this.times = new Float64Array(this.words.buffer);
    this.next = grown(this.next, ENTRY_OWNERS);
    this.owners = grown(this.owners, ENTRY_OWNERS);
  }
}

/** Returns a copy that is 25% larger. Doubling would waste too much memory with very many flows. */
function grown(words: Int32Array<ArrayBuffer>, perEntry: number): Int32Array<ArrayBuffer> {
  const more = new Int32Array(Math.ceil((words.length / perEntry) * 1.25) * perEntry);
  more.set(words);
  return more;
}

function ownerSlot(e: number, i: number): number {
  return (e / ENTRY_WORDS) * ENTRY_OWNERS + i;
}
