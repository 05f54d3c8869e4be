/**
 * The neighbour table of a namespace (arp_tbl or nd_tbl, net/core/neighbour.c): a growing hash table with garbage
 * collection.
 */

import { mix32 } from "../../util/hash.ts";
import type { Prng } from "../../util/prng.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import type { StateReason } from "../core/state-history.ts";
import { SEC } from "../sim/sim.ts";
import { Timer } from "../sim/timer.ts";
import { type IpAddr, type IpFamily, ipHash, ipIsMulticast } from "../wire/ip-address.ts";
import { inetDevOf, inetOf } from "./inet-net.ts";
import {
  type Neighbour,
  NUD_FAILED,
  NUD_IN_TIMER,
  NUD_NOARP,
  NUD_PERMANENT,
  neighDestroy,
} from "./neighbour.ts";

/**
 * Garbage collection limits (net.ipv4.neigh.default.gc_*) and entry counts, shared by all namespaces of a
 * kernel.
 */
class NeighGcLimits {
  gcInterval = 30;
  gcThresh1 = 128;
  gcThresh2 = 512;
  gcThresh3 = 1024;
  /** Number of entries in all namespaces. */
  count = 0;
  lastFlushNs = Number.NEGATIVE_INFINITY;
  /** The tables that have entries. */
  readonly tables = new Set<NeighTable>();

  /** Number of entries that are subject to garbage collection (gc_entries). */
  get collectable(): number {
    let count = 0;
    for (const table of this.tables) count += table.collectable;
    return count;
  }
}

/** What ARP and neighbour discovery each provide (struct neigh_table, neigh_ops). */
export interface NeighOps {
  readonly family: IpFamily;
  /** The table's name in the kernel log. */
  readonly name: string;
  /** Fills in a new entry if it needs no resolution. */
  construct(ns: NetNs, n: Neighbour): void;
  /** Sends a request. `saddr` is the source of the newest waiting packet, or 0. */
  solicit(n: Neighbour, saddr: IpAddr): void;
  /** Reports a failed resolution to the sender of a packet, and consumes it. */
  errorReport(skb: Skb): void;
}

function reasonsOf(family: IpFamily): Record<StateReason["kind"], StateReason> {
  const table = "neighbour";
  const prefix = `net.ipv${family}.neigh.default`;
  return {
    refused: { table, kind: "refused", setting: `${prefix}.gc_thresh3` },
    evicted: { table, kind: "evicted", setting: `${prefix}.gc_thresh2` },
    expired: { table, kind: "expired", setting: "gc_stale_time of the interface" },
    flushed: { table, kind: "flushed", setting: "the interface went down or changed" },
  };
}

const REASONS = { 4: reasonsOf(4), 6: reasonsOf(6) };

export class NeighTable {
  readonly ops: NeighOps;
  readonly ns: NetNs;
  readonly prng: Prng;
  readonly limits: NeighGcLimits;
  count = 0;
  private buckets: (Neighbour | null)[] = new Array<Neighbour | null>(8).fill(null);
  private key: number;
  private readonly gcTimer: Timer;

  /** @param shared the initial namespace's table, whose limits apply to all; null for that table itself */
  constructor(ns: NetNs, ops: NeighOps, prng: Prng, shared: NeighTable | null) {
    this.ns = ns;
    this.ops = ops;
    this.prng = prng;
    this.limits = shared === null ? new NeighGcLimits() : shared.limits;
    this.key = prng.i32() | 1;
    this.gcTimer = new Timer(ns.kernel.sim, () => this.periodicGc());
  }

  find(dev: NetDevice, ip: number): Neighbour | null {
    let n = this.buckets[this.slot(dev, ip)];
    while (n !== null && (n.ip !== ip || n.dev !== dev)) n = n.next;
    return n;
  }

  /**
   * Inserts an entry at the head of its bucket. Returns false if the table is still full after garbage
   * collection. Permanent entries are exempt from the limit (exempt_from_gc).
   */
  insert(n: Neighbour, isPermanent: boolean): boolean {
    const limits = this.limits;
    if (!isPermanent && !this.hasRoom()) {
      this.record(n, "refused", limits.gcThresh3);
      this.ns.kernel.xmitError = "ENOBUFS";
      this.ns.kernel.printkRatelimited(`neighbour: ${this.ops.name}: neighbor table overflow!`);
      return false;
    }
    if (this.count > this.buckets.length) this.grow();
    this.link(n);
    this.count++;
    limits.count++;
    limits.tables.add(this);
    if (limits.count >= limits.gcThresh1 && !this.gcTimer.armed) this.armGc();
    return true;
  }

  /** Number of non-permanent entries. */
  get collectable(): number {
    let count = 0;
    for (const head of this.buckets)
      for (let n = head; n !== null; n = n.next) if ((n.nudState & NUD_PERMANENT) === 0) count++;
    return count;
  }

  private hasRoom(): boolean {
    const { limits } = this;
    const { now } = this.ns.kernel.sim;
    if (limits.count < limits.gcThresh2 && limits.count < limits.gcThresh3) return true;
    const entries = limits.collectable;
    const isRecent = now <= limits.lastFlushNs + 5 * SEC;
    if (entries < limits.gcThresh3 && (entries < limits.gcThresh2 || isRecent)) return true;
    // The kernel tests its target only after an entry, so it can evict one even below gc_thresh2.
    let excess = entries < limits.gcThresh2 ? 1 : entries - limits.gcThresh2;
    for (const table of [...limits.tables]) excess -= table.forcedGc(excess);
    limits.lastFlushNs = now;
    return limits.collectable < limits.gcThresh3;
  }

  remove(n: Neighbour): void {
    const slot = this.slot(n.dev, n.ip);
    let at = this.buckets[slot];
    if (at === n) this.buckets[slot] = n.next;
    else {
      while (at !== null && at.next !== n) at = at.next;
      if (at === null) return;
      at.next = n.next;
    }
    this.count--;
    this.limits.count--;
    if (this.count === 0) this.limits.tables.delete(this);
  }

  /** Returns all entries in dump order, bucket by bucket. */
  entries(): Neighbour[] {
    const out: Neighbour[] = [];
    for (const head of this.buckets) for (let n = head; n !== null; n = n.next) out.push(n);
    return out;
  }

  /** Removes the entries of a device (neigh_flush_dev). `keepPermanent` is set on carrier loss. */
  flushDev(dev: NetDevice, keepPermanent: boolean): void {
    for (const n of this.entries()) {
      if (n.dev !== dev || (keepPermanent && (n.nudState & NUD_PERMANENT) !== 0)) continue;
      this.record(n, "flushed", 0);
      this.remove(n);
      neighDestroy(n);
    }
  }

  private record(n: Neighbour, kind: StateReason["kind"], value: number): void {
    this.ns.history.add(REASONS[this.ops.family][kind], value, 0).original.dst = n.ip;
  }

  private slot(dev: NetDevice, ip: number): number {
    return mix32(Math.imul(ipHash(ip) ^ dev.ifindex, this.key)) & (this.buckets.length - 1);
  }

  private link(n: Neighbour): void {
    const slot = this.slot(n.dev, n.ip);
    n.next = this.buckets[slot];
    this.buckets[slot] = n;
  }

  private grow(): void {
    const all = this.entries();
    this.buckets = new Array<Neighbour | null>(this.buckets.length * 2).fill(null);
    this.key = this.prng.i32() | 1;
    for (const n of all) this.link(n);
  }

  /**
   * Evicts up to `limit` entries that failed or are unchanged for 5 s, and returns the count
   * (neigh_forced_gc).
   */
  private forcedGc(limit: number): number {
    const now = this.ns.kernel.sim.now;
    let evicted = 0;
    for (const n of this.entries()) {
      if (evicted >= limit) break;
      if ((n.nudState & NUD_PERMANENT) !== 0) continue;
      const stale = now > n.updatedNs + 5 * SEC;
      if ((n.nudState & (NUD_FAILED | NUD_NOARP)) === 0 && !ipIsMulticast(n.ip) && !stale) continue;
      this.record(n, "evicted", this.limits.gcThresh2);
      this.remove(n);
      neighDestroy(n);
      evicted++;
    }
    return evicted;
  }

  private armGc(): void {
    this.gcTimer.armIn((inetOf(this.ns, this.ops.family).neighDefault.baseReachableTimeMs / 2) * 1_000_000);
  }

  /** Evicts entries that failed or were unused for gc_stale_time (neigh_periodic_work). */
  private periodicGc(): void {
    if (this.limits.count < this.limits.gcThresh1) return;
    const now = this.ns.kernel.sim.now;
    for (const n of this.entries()) {
      if ((n.nudState & (NUD_PERMANENT | NUD_IN_TIMER)) !== 0) continue;
      if (n.usedNs < n.confirmedNs) n.usedNs = n.confirmedNs;
      const inDev = inetDevOf(n.dev, this.ops.family);
      const staleNs = (inDev === null ? 60 : inDev.neighParms.gcStaleTime) * SEC;
      if (n.nudState !== NUD_FAILED && now < n.usedNs + staleNs) continue;
      if (n.nudState !== NUD_FAILED) this.record(n, "expired", staleNs / SEC);
      this.remove(n);
      neighDestroy(n);
    }
    this.armGc();
  }
}
