/**
 * Hashes both tuples of every connection (nf_conntrack_hash). The table uses open addressing with linear
 * probing, so a lookup touches one cache line here plus the record that it finds. Each slot is two int32:
 *
 *     | tuple hash | connection ID << 2, ORed with the direction bits; 0 if the slot is free |
 *
 * Removal shifts later entries of the probe sequence back, so there are no tombstones.
 */
import { mix32 } from "../../../util/hash.ts";
import { type Conn, CT_KEY, CT_ORIG, CT_REPL, type CtDir } from "./conn.ts";
import type { ConnStore } from "./conn-store.ts";
import type { Tuple } from "./tuple.ts";

const INITIAL_SLOTS = 64;
/** Growth factor. A factor above 2 keeps the cost of rehashing small. */
const GROWTH = 4;
/** Direction bits of a slot. */
const HAS_ORIG = 1;
const HAS_REPL = 2;
/** A sentinel. Real hashes are even. */
const NO_HASH = 1;

export class ConnTable {
  /** Number of connections in the table. */
  count = 0;
  /** Direction of the tuple that the last `find` matched. */
  foundDir: CtDir = 0;
  private slots = new Int32Array(INITIAL_SLOTS * 2);
  private mask = INITIAL_SLOTS - 1;
  private used = 0;
  private readonly key: number;
  private readonly store: ConnStore;

  constructor(key: number, store: ConnStore) {
    this.key = key;
    this.store = store;
  }

  /**
   * Returns the connection that has this tuple in either direction, or null. It may have expired. The
   * matching direction must be in `zoneOrig` or `zoneReply`, and `zone` selects which of the two is hashed.
   */
  find(
    src: number,
    dst: number,
    sport: number,
    dport: number,
    proto: number,
    zone = 0,
    zoneOrig = 0,
    zoneReply = 0,
  ): Conn | null {
    const hash = this.hash(src, dst, sport, dport, proto, zone);
    const { slots, mask } = this;
    const ports = (sport << 16) | dport;
    for (let i = hash & mask; ; i = (i + 1) & mask) {
      const ref = slots[2 * i + 1];
      if (ref === 0) return null;
      if (slots[2 * i] !== hash) continue;
      const words = this.store.words(ref >> 2);
      const at = this.store.at(ref >> 2);
      if ((words[at + CT_KEY] & 0xff) !== proto) continue;
      const orig = at + CT_ORIG;
      const repl = at + CT_REPL;
      const isOrig = words[orig] === src && words[orig + 1] === dst && words[orig + 2] === ports;
      const isRepl = words[repl] === src && words[repl + 1] === dst && words[repl + 2] === ports;
      if (!isOrig && !isRepl) continue;
      const conn = this.store.conn(ref >> 2);
      if (isOrig && (ref & HAS_ORIG) !== 0 && conn.zoneOf(0) === zoneOrig) this.foundDir = 0;
      else if (isRepl && (ref & HAS_REPL) !== 0 && conn.zoneOf(1) === zoneReply) this.foundDir = 1;
      else continue;
      return conn;
    }
  }

  /**
   * Reports whether the reply tuple of `conn` is certainly unused. If not, the caller must do a full lookup.
   */
  isReplyHashFree(conn: Conn): boolean {
    return this.isFree(this.replHash(conn));
  }

  /** Reports whether a connection is in this table, rather than in that of another namespace. */
  has(conn: Conn): boolean {
    const { slots, mask } = this;
    for (let i = this.replHash(conn) & mask; slots[2 * i + 1] !== 0; i = (i + 1) & mask)
      if (slots[2 * i + 1] >> 2 === conn.id) return true;
    return false;
  }

  /** Returns a random number from 0 to 1, which a tuple selects. */
  fraction({ src, dst, sport, dport, proto }: Tuple): number {
    return (mix32(this.hash(src, dst, sport, dport, proto, 0) ^ sport) >>> 0) / 2 ** 32;
  }

  /** Returns the ID of a random connection, which a tuple and `n` select. The table must not be empty. */
  sample({ src, dst, sport, dport, proto }: Tuple, n: number): number {
    const { slots, mask } = this;
    let i = mix32(this.hash(src, dst, sport, dport, proto, n)) & mask;
    while (slots[2 * i + 1] === 0) i = (i + 1) & mask;
    return slots[2 * i + 1] >> 2;
  }

  private isFree(hash: number): boolean {
    const { slots, mask } = this;
    for (let i = hash & mask; slots[2 * i + 1] !== 0; i = (i + 1) & mask)
      if (slots[2 * i] === hash) return false;
    return true;
  }

  /**
   * Inserts a connection if both tuples are certainly unused. If it returns false, the caller must check for
   * a clash.
   */
  tryInsert(conn: Conn): boolean {
    const orig = this.origHash(conn);
    const repl = this.replHash(conn);
    if (!this.isFree(orig) || (orig !== repl && !this.isFree(repl))) return false;
    this.addTuples(conn, orig, repl);
    return true;
  }

  /**
   * Inserts a connection. With `replyOnly`, its original tuple is not hashed (nf_ct_resolve_clash_harder).
   */
  insert(conn: Conn, replyOnly: boolean): void {
    const repl = this.replHash(conn);
    this.addTuples(conn, replyOnly ? NO_HASH : this.origHash(conn), repl);
  }

  private addTuples(conn: Conn, orig: number, repl: number): void {
    conn.isHashed = true;
    this.count++;
    if ((this.used + 2) * 2 > this.mask + 1) this.grow();
    if (orig === repl) this.put(repl, (conn.id << 2) | HAS_ORIG | HAS_REPL);
    else {
      if (orig !== NO_HASH) this.put(orig, (conn.id << 2) | HAS_ORIG);
      this.put(repl, (conn.id << 2) | HAS_REPL);
    }
  }

  remove(conn: Conn): void {
    const orig = this.origHash(conn);
    const repl = this.replHash(conn);
    if (orig !== repl) this.removeSlot(orig, conn.id);
    this.removeSlot(repl, conn.id);
    conn.isHashed = false;
    this.count--;
  }

  private origHash(conn: Conn): number {
    return this.hash(conn.origSrc, conn.origDst, conn.origSport, conn.origDport, conn.proto, conn.zoneOf(0));
  }

  private replHash(conn: Conn): number {
    return this.hash(conn.replSrc, conn.replDst, conn.replSport, conn.replDport, conn.proto, conn.zoneOf(1));
  }

  /**
   * Hashes a tuple symmetrically, so an untranslated connection needs only one slot. Four consecutive client
   * ports share a cache line, because busy clients allocate ports sequentially.
   */
  private hash(src: number, dst: number, sport: number, dport: number, proto: number, zone: number): number {
    const ends = this.hashEnd(src, sport >> 2) + this.hashEnd(dst, dport >> 2);
    return ((ends + Math.imul(proto | (zone << 8), 0x9e3779b1)) << 3) | (((sport ^ dport) & 3) << 1);
  }

  /** It must mix fully. Otherwise the sums collide for the two directions of a tunnel, which have the same server port. */
  private hashEnd(addr: number, ports: number): number {
    return mix32((Math.imul(addr ^ this.key, 0x9e3779b1) + ports) | 0);
  }

  private put(hash: number, ref: number): void {
    const mask = this.mask;
    let i = hash & mask;
    while (this.slots[2 * i + 1] !== 0) i = (i + 1) & mask;
    this.slots[2 * i] = hash;
    this.slots[2 * i + 1] = ref;
    this.used++;
  }

  private removeSlot(hash: number, id: number): void {
    const { slots, mask } = this;
    let hole = hash & mask;
    while (slots[2 * hole + 1] >> 2 !== id || slots[2 * hole] !== hash) {
      if (slots[2 * hole + 1] === 0) return;
      hole = (hole + 1) & mask;
    }
    this.used--;
    for (let i = (hole + 1) & mask; slots[2 * i + 1] !== 0; i = (i + 1) & mask) {
      const home = slots[2 * i] & mask;
      if (((i - home) & mask) < ((i - hole) & mask)) continue;
      slots[2 * hole] = slots[2 * i];
      slots[2 * hole + 1] = slots[2 * i + 1];
      hole = i;
    }
    slots[2 * hole + 1] = 0;
  }

  private grow(): void {
    const old = this.slots;
    this.mask = (this.mask + 1) * GROWTH - 1;
    this.slots = new Int32Array((this.mask + 1) * 2);
    this.used = 0;
    for (let i = 0; i < old.length; i += 2) if (old[i + 1] !== 0) this.put(old[i], old[i + 1]);
  }
}
