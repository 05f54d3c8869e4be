/**
 * Allocates a kernel's connection records (the `nf_conntrack` slab cache). There are no reference counts. A
 * record that is in no table is reused once no live packet points to it, which is checked in batches, much
 * like an RCU grace period.
 */
import type { OwnerTable } from "../../core/flow-cache/table.ts";
import type { SkbPool } from "../../core/skb-pool.ts";
import {
  Conn,
  ConnBlock,
  CT_HASHED,
  CT_KEY,
  CT_LOOSE,
  CT_ORIG,
  CT_PINNED,
  CT_TIMEOUT,
  CT_WORDS,
  NF_CT_DEFAULT_ZONE_DIR,
} from "./conn.ts";
import { TcpTrack } from "./track.ts";

/** The null connection ID. */
export const NO_CONN = 0;

const BLOCK_SHIFT = 10;
const BLOCK_RECORDS = 1 << BLOCK_SHIFT;
/** Size of the `Conn` view cache, which saves an allocation for packets of known flows. */
const VIEW_CACHE_SIZE = 1024;
/** Minimum number of unhashed records before a reclaim pass runs. It is small, so that they are still in the processor's cache. */
const MIN_RECLAIM_BATCH = 32;

export class ConnStore implements OwnerTable {
  private readonly pool: SkbPool;
  private readonly blocks: ConnBlock[] = [];
  /** The `words` array of each block. */
  private readonly memory: Int32Array[] = [];
  private readonly views: (Conn | null)[] = new Array<Conn | null>(VIEW_CACHE_SIZE).fill(null);
  /** The ID of each view. Reading it from a view of another record would cost a cache miss. */
  private readonly viewIds = new Int32Array(VIEW_CACHE_SIZE);
  /** The first ID that has never been allocated. */
  private nextUnusedId = NO_CONN + 1;
  private readonly free: number[] = [];
  /** The TCP states of freed records. A new one would outlive the young generation, which costs more than its packets. */
  private readonly spareTracks: TcpTrack[] = [];
  /** Reclaim candidates: records that are new or were removed from a table. */
  private readonly loose: number[] = [];
  private looseLimit = MIN_RECLAIM_BATCH;

  constructor(pool: SkbPool) {
    this.pool = pool;
  }

  /** Returns a view of the connection with that ID. */
  conn(id: number): Conn {
    const slot = id & (VIEW_CACHE_SIZE - 1);
    return this.viewIds[slot] === id ? this.views[slot]! : this.view(id);
  }

  private view(id: number): Conn {
    const view = new Conn(id, this.blocks[id >> BLOCK_SHIFT], id & (BLOCK_RECORDS - 1));
    this.views[id & (VIEW_CACHE_SIZE - 1)] = view;
    this.viewIds[id & (VIEW_CACHE_SIZE - 1)] = id;
    return view;
  }

  owner(id: number): Conn {
    return this.conn(id);
  }

  /** Returns the array that holds a record. The record starts at index {@link at}. */
  words(id: number): Int32Array {
    return this.memory[id >> BLOCK_SHIFT];
  }

  at(id: number): number {
    return (id & (BLOCK_RECORDS - 1)) * CT_WORDS;
  }

  /** Returns a connection's expiry time in ns without creating a view. */
  timeoutNs(id: number): number {
    const record = id & (BLOCK_RECORDS - 1);
    return this.blocks[id >> BLOCK_SHIFT].times[(record * CT_WORDS) / 2 + CT_TIMEOUT];
  }

  /** Allocates a connection that is not yet in a table. `mayReclaim` is false while the caller holds others that no packet refers to. */
  create(proto: number, src: number, dst: number, sport: number, dport: number, mayReclaim = true): Conn {
    const id = this.allocate(mayReclaim);
    const words = this.words(id);
    const at = this.at(id);
    words[at + CT_KEY] |= (NF_CT_DEFAULT_ZONE_DIR << 8) | proto;
    words[at + CT_ORIG] = src;
    words[at + CT_ORIG + 1] = dst;
    words[at + CT_ORIG + 2] = (sport << 16) | dport;
    return this.view(id);
  }

  newTcpTrack(): TcpTrack {
    return this.spareTracks.pop()?.reset() ?? new TcpTrack();
  }

  /** Marks a record as a reclaim candidate. */
  markLoose(id: number): void {
    const words = this.words(id);
    const at = this.at(id);
    if ((words[at] & CT_LOOSE) !== 0) return;
    words[at] |= CT_LOOSE;
    this.loose.push(id);
  }

  private allocate(mayReclaim: boolean): number {
    if (mayReclaim && this.loose.length >= this.looseLimit) this.reclaim();
    const cached = this.free.pop();
    const id = cached ?? this.nextUnusedId++;
    if (id >> BLOCK_SHIFT === this.blocks.length) {
      const block = new ConnBlock(this, BLOCK_RECORDS);
      this.blocks.push(block);
      this.memory.push(block.words);
    }
    this.markLoose(id);
    return id;
  }

  private reclaim(): void {
    const referenced = new Set<number>();
    this.pool.eachLive(({ ct }) => {
      if (ct !== null) referenced.add((ct as Conn).id);
    });
    let kept = 0;
    for (const id of this.loose) {
      const words = this.words(id);
      const at = this.at(id);
      if ((words[at] & CT_HASHED) !== 0) words[at] &= ~CT_LOOSE;
      else if (referenced.has(id)) this.loose[kept++] = id;
      else if ((words[at] & CT_PINNED) === 0) this.release(id);
    }
    this.loose.length = kept;
    this.looseLimit = Math.max(MIN_RECLAIM_BATCH, 2 * kept, this.pool.size >> 2);
  }

  private release(id: number): void {
    const words = this.words(id);
    for (let at = this.at(id), end = at + CT_WORDS; at < end; at++) words[at] = 0;
    const { extensions, natTargets, tcp } = this.blocks[id >> BLOCK_SHIFT];
    extensions[id & (BLOCK_RECORDS - 1)] = null;
    const track = tcp[id & (BLOCK_RECORDS - 1)];
    if (track !== null) this.spareTracks.push(track);
    tcp[id & (BLOCK_RECORDS - 1)] = null;
    natTargets[id & (BLOCK_RECORDS - 1)] = 0;
    this.free.push(id);
  }
}
