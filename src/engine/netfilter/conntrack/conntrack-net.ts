/**
 * Per-namespace conntrack state (struct nf_conntrack_net, nf_conntrack_core.c): the table, timeouts,
 * statistics and expiry. No hook runs until something calls `conntrackHold`.
 */

import type { PendingCounters } from "../../core/flow-cache/actions.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Skb } from "../../core/skb.ts";
import type { StateReason } from "../../core/state-history.ts";
import { SEC, type Sim } from "../../sim/sim.ts";
import { Timer } from "../../sim/timer.ts";
import type { IpFamily } from "../../wire/ip-address.ts";
import { BySource } from "./by-source.ts";
import {
  type Conn,
  CT_FLOWS,
  CT_HASHED,
  IPS_ASSURED,
  IPS_CONFIRMED,
  IPS_DYING,
  IPS_FIXED_TIMEOUT,
  IPS_TEMPLATE,
  NF_CT_DEFAULT_ZONE_DIR,
  NF_CT_ZONE_DIR_ORIG,
  NF_CT_ZONE_DIR_REPL,
  TCP_CONNTRACK_ESTABLISHED,
} from "./conn.ts";
import type { ConnExtensions } from "./conn-extensions.ts";
import {
  CT_EVICTED,
  CT_FLUSHED,
  CT_OWN_TIMEOUT,
  keepTimeout,
  recordEnd,
  recordExpiry,
} from "./conn-history.ts";
import { ConnList } from "./conn-list.ts";
import { ConnStore, NO_CONN } from "./conn-store.ts";
import { ConnTable } from "./conn-table.ts";
import { ConntrackLimits } from "./conntrack-limits.ts";
import { ConntrackEvents } from "./ecache.ts";
import { Expectations } from "./expect.ts";
import { Tuple } from "./tuple.ts";

/** The TCP timeouts, in seconds, are indexed by TCP_CONNTRACK_* and by these two extra indices. */
export const TCP_TIMEOUT_RETRANS = 10;
export const TCP_TIMEOUT_UNACK = 11;
const TCP_TIMEOUTS = [0, 120, 60, 432000, 120, 60, 30, 120, 10, 120, 300, 300];

/** Timeouts in seconds, indexed by SCTP_CONNTRACK_* and CT_DCCP_*. */
const SCTP_TIMEOUTS = [10, 10, 3, 3, 210, 3, 3, 3, 30];
const DCCP_TIMEOUTS = [240, 240, 480, 480, 43200, 64, 64, 240];

/** Minimum interval between garbage collection passes. */
const GC_INTERVAL_NS = SEC;
/** How far a pass over the whole table looks ahead. It is less than the usual timeouts, which would shorten it. */
const GC_HORIZON_NS = 29 * SEC;
/** Bounds the cost of a packet that meets a full table with very few buckets. */
const MAX_EVICTION_SAMPLES = 64;

/** Counters of `conntrack -S` (struct ip_conntrack_stat). */
export class ConntrackStats {
  found = 0;
  invalid = 0;
  insert = 0;
  insertFailed = 0;
  drop = 0;
  earlyDrop = 0;
  error = 0;
  searchRestart = 0;
  clashResolve = 0;
  chainTooLong = 0;
}

export class Conntrack {
  readonly ns: NetNs;
  /** Shared by the namespaces of the kernel. */
  readonly store: ConnStore;
  readonly table: ConnTable;
  /** Confirmed entries, oldest first. */
  readonly list: ConnList;
  readonly bySource: BySource;
  readonly stats = new ConntrackStats();
  readonly events = new ConntrackEvents();
  readonly expected: Expectations = new Expectations(this);
  /** Shared by the namespaces of the kernel. */
  readonly limits: ConntrackLimits;
  /** Scratch tuples for the current packet and for the packet that an ICMP error quotes. */
  readonly tuple = new Tuple();
  readonly inner = new Tuple();
  private readonly templates = new Map<number, Conn>();
  /** The template for connections that SYNPROXY opens to servers, or null until a rule enables SYNPROXY. */
  synproxyTemplate: Conn | null = null;
  /** Zone of the current packet. */
  zone = 0;
  zoneFlags = NF_CT_DEFAULT_ZONE_DIR;
  /** The extensions of the current packet's template, which a new connection inherits. */
  templateExt: ConnExtensions | null = null;
  /** Input and output devices of the current packet, for `nfL4protoLogInvalid`. */
  inDev: NetDevice | null = null;
  outDev: NetDevice | null = null;
  /** The number of source ports among which NAT could choose for the current packet. */
  natPortCount = 0;
  /** The number of users of each bit of a `Holds` mask. */
  readonly users = [0, 0, 0, 0];
  private readonly sim: Sim;
  private readonly gc: Timer;
  /** The IDs of all entries that may expire before {@link horizonNs}, oldest first. */
  private readonly expiring: number[] = [];
  /** A lower bound of the expiry time of each, so that a pass need not read their records. */
  private readonly expiringNs: number[] = [];
  private horizonNs = Number.NEGATIVE_INFINITY;
  /** The net.netfilter.nf_conntrack_* sysctls. Times are in seconds. */
  readonly tcpTimeouts = TCP_TIMEOUTS.slice();
  readonly sctpTimeouts = SCTP_TIMEOUTS.slice();
  readonly dccpTimeouts = DCCP_TIMEOUTS.slice();
  udpTimeout = 30;
  udpTimeoutStream = 120;
  icmpTimeout = 30;
  genericTimeout = 600;
  /** Has no effect, because only a Request can start a flow. */
  dccpLoose = 1;
  tcpLoose = 1;
  tcpBeLiberal = 0;
  tcpIgnoreInvalidRst = 0;
  tcpMaxRetrans = 3;
  checksum = 1;
  acct = 0;
  logInvalid = 0;

  constructor(ns: NetNs) {
    this.ns = ns;
    this.sim = ns.kernel.sim;
    const first = ns.kernel.initNs as NetNs | undefined;
    const shared = first === undefined ? null : conntrackOf(first);
    this.limits = shared === null ? new ConntrackLimits() : shared.limits;
    this.store = shared === null ? new ConnStore(ns.kernel.pool) : shared.store;
    const key = ns.kernel.prng.stream(`conntrack-hash/${ns.id}`).i32();
    this.table = new ConnTable(key, this.store);
    this.list = new ConnList(this.store);
    this.bySource = new BySource(key, this.list);
    this.gc = new Timer(ns.kernel.sim, () => this.collect());
  }

  get now(): number {
    return this.sim.now;
  }

  /** Number of confirmed entries, including expired ones that have not been collected. */
  get count(): number {
    return this.table.count;
  }

  /**
   * Returns the live entry that has the tuple in either direction, or null, and sets `table.foundDir`.
   * Deletes an expired match. With a directional zone, searches both that zone and the default zone.
   */
  find(tuple: Tuple, zoneOrig = 0, zoneReply = 0): Conn | null {
    const conn = this.findHashedUnder(tuple, zoneOrig, zoneOrig, zoneReply);
    if (conn !== null || zoneOrig === zoneReply) return conn;
    return this.findHashedUnder(tuple, zoneReply, zoneOrig, zoneReply);
  }

  /** Looks up a tuple in the current packet's zone. */
  findInZone(tuple: Tuple): Conn | null {
    const { zone, zoneFlags } = this;
    if (zone === 0) return this.findHashedUnder(tuple, 0, 0, 0);
    return this.find(
      tuple,
      (zoneFlags & NF_CT_ZONE_DIR_ORIG) === 0 ? 0 : zone,
      (zoneFlags & NF_CT_ZONE_DIR_REPL) === 0 ? 0 : zone,
    );
  }

  /** Looks up a tuple among the entries that are hashed under `zone`. */
  findHashedUnder(tuple: Tuple, zone: number, zoneOrig: number, zoneReply: number): Conn | null {
    for (;;) {
      const { src, dst, sport, dport, proto } = tuple;
      const conn = this.table.find(src, dst, sport, dport, proto, zone, zoneOrig, zoneReply);
      if (conn !== null && conn.flows > 0) this.ns.kernel.flowCache.refresh(conn);
      if (conn === null || conn.timeoutNs > this.now) return conn;
      this.expire(conn);
    }
  }

  /** Returns the shared template for a zone. `flags` holds NF_CT_ZONE_DIR_* and NF_CT_FLAG_MARK. */
  template(zone: number, flags: number): Conn {
    const key = (flags << 16) | zone;
    const cached = this.templates.get(key);
    if (cached !== undefined) return cached;
    const created = this.createTemplate(zone, flags);
    this.templates.set(key, created);
    return created;
  }

  /** Creates a private template, for a rule that also assigns extensions such as a helper. */
  createTemplate(zone: number, flags: number): Conn {
    const created = this.store.create(0, 0, 0, 0, 0).pin();
    created.status = IPS_TEMPLATE | IPS_CONFIRMED;
    created.zone = zone;
    created.zoneFlags = flags;
    return created;
  }

  /** Inserts an entry and starts its timeout. With `clash`, only its reply tuple can be found. */
  insert(conn: Conn, clash: boolean): void {
    this.table.insert(conn, clash);
    this.inserted(conn);
  }

  /**
   * Inserts an entry if both tuples are certainly unused. If it returns false, the caller must check for a
   * clash.
   */
  tryInsert(conn: Conn): boolean {
    const inserted = this.table.tryInsert(conn);
    if (inserted) this.inserted(conn);
    return inserted;
  }

  private inserted(conn: Conn): void {
    conn.timeoutNs += this.now;
    this.list.append(conn.id);
    this.bySource.insert(conn);
    this.expireBy(conn.timeoutNs);
  }

  /**
   * Deletes an entry (nf_ct_kill). Packets that still refer to it see IPS_DYING. Returns false if it was
   * already dying.
   */
  kill(conn: Conn): boolean {
    if ((conn.status & IPS_DYING) !== 0) return false;
    conn.status |= IPS_DYING;
    if (conn.master !== null) conn.master.extended!.childCount--;
    if (conn.flows !== 0) this.ns.kernel.flowCache.forget(conn);
    if (!conn.isHashed) return true;
    if (conn.ecache !== null) this.events.destroyed(conn);
    this.table.remove(conn);
    this.bySource.remove(conn);
    this.list.remove(conn.id);
    this.store.markLoose(conn.id);
    return true;
  }

  /** Like {@link kill}, and records why. An entry that is overdue counts as expired. */
  end(conn: Conn, why: StateReason, value = 0): boolean {
    if (!conn.isHashed) return this.kill(conn);
    if (conn.timeoutNs <= this.now) return this.expire(conn);
    recordEnd(this, conn, why, value);
    return this.kill(conn);
  }

  private expire(conn: Conn): boolean {
    recordExpiry(this, conn);
    return this.kill(conn);
  }

  /** Call this before a timeout's sysctl changes, so that the history has the value with which each entry expired. */
  keepTimeouts(setting: string): void {
    this.refreshAll();
    for (const conn of this.list) keepTimeout(this, conn, setting);
  }

  /** Restarts an entry's timeout (nf_ct_refresh). */
  refresh(conn: Conn, seconds: number): void {
    if ((conn.status & IPS_FIXED_TIMEOUT) !== 0) return;
    const ns = seconds * SEC;
    if (!conn.isHashed) {
      conn.timeoutNs = ns;
      return;
    }
    const atNs = this.now + ns;
    if (atNs < conn.timeoutNs) this.expireBy(atNs);
    conn.timeoutNs = atNs;
    if (rec === null) return;
    if (conn.tcp === null) rec.countPerFlow(refreshCached, conn, 0, seconds);
    rec.idleTimeout(ns);
  }

  /**
   * Sets IPS_* bits and evicts the connection's cached flows, because rules and NAT may depend on the bits.
   */
  setStatus(conn: Conn, bits: number): void {
    if ((conn.status & bits) === bits) return;
    conn.status |= bits;
    this.ns.kernel.flowCache.forget(conn);
  }

  /** Applies the flow cache's pending updates to all entries. Call this before scanning the table. */
  refreshAll(): void {
    const { list, store } = this;
    for (let id = list.first; id !== NO_CONN; id = list.next(id))
      if (store.words(id)[store.at(id) + CT_FLOWS] > 0) this.ns.kernel.flowCache.refresh(store.conn(id));
  }

  /** Sets the absolute expiry time and schedules garbage collection for it. */
  setTimeout(conn: Conn, atNs: number): void {
    this.ns.kernel.flowCache.forget(conn);
    conn.timeoutNs = atNs;
    conn.extend().keptTimeout = { reason: CT_OWN_TIMEOUT, seconds: (atNs - this.now) / SEC, expiresNs: atNs };
    this.expireBy(atNs);
  }

  /** Deletes the entries that `shouldDelete` selects and returns their number (nf_ct_iterate_cleanup). */
  cleanup(shouldDelete: (conn: Conn) => boolean, why: StateReason = CT_FLUSHED): number {
    this.refreshAll();
    let killed = 0;
    for (const conn of this.list) if (shouldDelete(conn) && this.end(conn, why)) killed++;
    return killed;
  }

  /** Whether the hooks of IPv4 are registered. */
  get enabled(): boolean {
    return this.users[1] > 0;
  }

  /** Lets established connections pick up their windows again, after a time without hooks (nf_ct_tcp_fixup). */
  forgetWindows(family: IpFamily): void {
    this.refreshAll();
    for (const conn of this.list) {
      const { tcp } = conn;
      if (conn.family !== family || tcp?.state !== TCP_CONNTRACK_ESTABLISHED) continue;
      tcp.orig.maxWin = 0;
      tcp.repl.maxWin = 0;
    }
  }

  /**
   * Evicts an expired or unassured entry from a full table (early_drop). Returns false if the few buckets
   * that Linux searches for `tuple` have none.
   */
  earlyDrop(): boolean {
    const { table, tuple } = this;
    const expected = this.limits.evictionCandidates(this.count);
    // The number of entries in those buckets has a Poisson distribution.
    if (table.fraction(tuple) < Math.exp(-expected)) return false;
    const samples = Math.min(Math.ceil(expected), MAX_EVICTION_SAMPLES);
    for (let n = 1; n <= samples; n++) if (this.evict(table.sample(tuple, n))) return true;
    return false;
  }

  private evict(id: number): boolean {
    const conn = this.store.conn(id);
    if (conn.flows > 0) this.ns.kernel.flowCache.refresh(conn);
    if (conn.timeoutNs <= this.now) return this.expire(conn);
    if ((conn.status & (IPS_ASSURED | IPS_FIXED_TIMEOUT)) !== 0) return false;
    this.stats.earlyDrop++;
    return this.end(conn, CT_EVICTED, this.limits.max);
  }

  /** Deletes expired entries and schedules the next pass. Most passes only visit {@link expiring}. */
  private collect(): void {
    let nextNs = this.now < this.horizonNs ? this.collectExpiring() : Number.POSITIVE_INFINITY;
    if (nextNs >= this.horizonNs) nextNs = this.collectAll();
    if (nextNs !== Number.POSITIVE_INFINITY) this.armCollector(nextNs);
  }

  /** Visits all entries and refills {@link expiring}. Returns the earliest remaining expiry time. */
  private collectAll(): number {
    const { list, expiring } = this;
    let nextNs = Number.POSITIVE_INFINITY;
    this.horizonNs = this.now + GC_HORIZON_NS;
    expiring.length = 0;
    this.expiringNs.length = 0;
    for (let id = list.first; id !== NO_CONN;) {
      const next = list.next(id);
      const atNs = this.expiryNs(id);
      if (atNs <= this.now) this.expire(this.store.conn(id));
      else {
        if (atNs < nextNs) nextNs = atNs;
        if (atNs < this.horizonNs) {
          expiring.push(id);
          this.expiringNs.push(atNs);
        }
      }
      id = next;
    }
    return nextNs;
  }

  /** Like {@link collectAll} for the entries in {@link expiring}, whose records may have been reused since. */
  private collectExpiring(): number {
    let nextNs = Number.POSITIVE_INFINITY;
    const { expiringNs } = this;
    for (let i = 0; i < expiringNs.length; i++) {
      if (expiringNs[i] >= nextNs) continue;
      const id = this.expiring[i];
      const atNs = this.expiryNs(id);
      const isHashed = (this.store.words(id)[this.store.at(id)] & CT_HASHED) !== 0;
      expiringNs[i] = isHashed && atNs > this.now ? atNs : Number.POSITIVE_INFINITY;
      if (atNs >= nextNs || !isHashed) continue;
      const conn = this.store.conn(id);
      if (!this.table.has(conn)) continue;
      if (atNs <= this.now) this.expire(conn);
      else nextNs = atNs;
    }
    return nextNs;
  }

  /** Returns an entry's expiry time, including the packets that the flow cache replayed. */
  private expiryNs(id: number): number {
    const { store } = this;
    if (store.words(id)[store.at(id) + CT_FLOWS] > 0) this.ns.kernel.flowCache.refresh(store.conn(id));
    return store.timeoutNs(id);
  }

  /** Notes an expiry time that is new, or earlier than the entry's previous one. */
  private expireBy(atNs: number): void {
    if (atNs < this.horizonNs) this.horizonNs = atNs;
    this.armCollector(atNs);
  }

  private armCollector(atNs: number): void {
    if (this.gc.armed && this.gc.expiresNs <= atNs) return;
    const soonest = this.now + GC_INTERVAL_NS;
    this.gc.armAt(atNs < soonest ? soonest : atNs);
  }
}

/**
 * Extends the timeout for packets that hit the flow cache. Both directions call this, and the latest packet
 * wins.
 */
function refreshCached(conn: Conn, { lastNs }: PendingCounters, seconds: number): void {
  conn.timeoutNs = Math.max(conn.timeoutNs, lastNs + seconds * SEC);
}

/** Returns a namespace's conntrack state. Requires `conntrackInit`. */
export function conntrackOf(ns: NetNs): Conntrack {
  return ns.conntrack as Conntrack;
}

/**
 * Returns a packet's connection, or null if the packet is not yet tracked, invalid or untracked (see
 * `skb.ctInfo`).
 */
export function ctOf(skb: Skb): Conn | null {
  return skb.ct as Conn | null;
}
