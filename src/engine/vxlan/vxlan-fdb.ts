/**
 * The forwarding database of a VXLAN device, which maps MAC addresses to remote VTEPs
 * (drivers/net/vxlan/vxlan_core.c). Learned entries age from their last use, and are removed on access.
 * The kernel sets its timer for the earliest expiry that it has seen, so an ageing time below 10 s can end later there.
 */

import type { Dst } from "../core/dst.ts";
import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { MacTable } from "../core/mac-table.ts";
import type { NetDevice } from "../core/net-device.ts";
import { NUD_NOARP, NUD_PERMANENT } from "../inet/neighbour.ts";
import { SEC, type Sim } from "../sim/sim.ts";

export const NTF_EXT_LEARNED = 0x10;

const FDB_AGE_INTERVAL_NS = 10 * SEC;
const FDB_HASH_BITS = 8n;
const GOLDEN_RATIO_64 = 0x61c8864680b583ebn;
const MASK_64 = 0xffff_ffff_ffff_ffffn;

/** A remote VTEP of a MAC address. */
export class VxlanRdst {
  /** The VTEP's address as int32, or 0. */
  ip: number;
  readonly port: number;
  readonly vni: number;
  /** The device named by remote_ifindex, or null. Datagrams over IPv4 leave through it. */
  via: NetDevice | null = null;
  /**
   * The cached route, valid while the route generation equals `dstGeneration` (struct dst_cache, for one
   * CPU). It survives when the address moves to another VTEP, so packets for the new VTEP follow the old
   * route.
   */
  dst: Dst | null = null;
  dstGeneration = 0;

  constructor(ip: number, port: number, vni: number) {
    this.ip = ip;
    this.port = port;
    this.vni = vni;
  }
}

export class VxlanFdbEntry {
  readonly addrHi: number;
  readonly addrLo: number;
  /** The VTEPs in insertion order. Never empty. */
  readonly remotes: VxlanRdst[];
  /** The NUD_* state. REACHABLE entries age; PERMANENT and NOARP entries do not. */
  state: number;
  /** The NTF_* flags that a user gave it. */
  flags = 0;
  addedByUser = false;
  updatedNs = 0;
  usedNs = 0;
  /** The hash bucket and the creation order, used to sort dumps. */
  readonly bucket: number;
  readonly serial: number;

  constructor(addrHi: number, addrLo: number, rdst: VxlanRdst, state: number, nowNs: number, serial: number) {
    this.addrHi = addrHi;
    this.addrLo = addrLo;
    this.remotes = [rdst];
    this.state = state;
    this.updatedNs = nowNs;
    this.usedNs = nowNs;
    this.bucket = ethHash(this);
    this.serial = serial;
  }

  get ages(): boolean {
    return !this.isStatic && (this.flags & NTF_EXT_LEARNED) === 0;
  }

  get isStatic(): boolean {
    return (this.state & (NUD_PERMANENT | NUD_NOARP)) !== 0;
  }
}

export class VxlanFdb {
  private readonly table = new MacTable<VxlanFdbEntry>();
  private readonly entries = new Set<VxlanFdbEntry>();
  private ageingNs = Number.POSITIVE_INFINITY;
  /** No entry expires before this time, which is infinite while the device is down. */
  private firstScanNs = 0;
  private serial = 0;

  constructor(ageingSec: number) {
    this.setAgeing(ageingSec, 0);
  }

  /** An `ageingSec` of 0 disables ageing. */
  setAgeing(ageingSec: number, nowNs: number): void {
    this.expire(nowNs);
    const ageingNs = ageingSec === 0 ? Number.POSITIVE_INFINITY : ageingSec * SEC;
    if (ageingNs !== this.ageingNs && Number.isFinite(this.firstScanNs)) this.firstScanNs = nowNs;
    this.ageingNs = ageingNs;
  }

  startAgeing(nowNs: number): void {
    this.firstScanNs = nowNs + FDB_AGE_INTERVAL_NS;
  }

  stopAgeing(nowNs: number): void {
    this.expire(nowNs);
    this.firstScanNs = Number.POSITIVE_INFINITY;
  }

  get size(): number {
    return this.entries.size;
  }

  /** Returns the entry for a MAC address, or null (vxlan_find_mac). `isUse` restarts its ageing time. */
  findMac(addrHi: number, addrLo: number, sim: Sim, isUse = true): VxlanFdbEntry | null {
    const entry = this.table.get(addrHi, addrLo);
    if (entry === null) return null;
    if (entry.ages && entry.usedNs + this.ageingNs <= sim.now && this.firstScanNs <= sim.now) {
      this.delete(entry);
      return null;
    }
    if (!isUse) {
      if (rec !== null && entry.ages) rec.expireAt(Math.max(entry.usedNs + this.ageingNs, this.firstScanNs));
      return entry;
    }
    entry.usedNs = sim.now;
    if (rec !== null) {
      rec.countShared(touchUsed, entry);
      if (entry.ages) rec.idleTimeout(this.ageingNs);
    }
    return entry;
  }

  /** Returns the entry for a MAC address without marking it as used. */
  peek(addrHi: number, addrLo: number, nowNs: number): VxlanFdbEntry | null {
    const entry = this.table.get(addrHi, addrLo);
    return entry === null || this.isExpired(entry, nowNs) ? null : entry;
  }

  create(addrHi: number, addrLo: number, rdst: VxlanRdst, state: number, nowNs: number): VxlanFdbEntry {
    const stale = this.table.get(addrHi, addrLo);
    if (stale !== null) this.delete(stale);
    const entry = new VxlanFdbEntry(addrHi, addrLo, rdst, state, nowNs, this.serial++);
    this.table.set(addrHi, addrLo, entry);
    this.entries.add(entry);
    return entry;
  }

  delete(entry: VxlanFdbEntry): void {
    this.table.delete(entry.addrHi, entry.addrLo);
    this.entries.delete(entry);
  }

  /** Deletes the dynamic entries, except the default one (vxlan_flush, when the device goes down). */
  flushDynamic(): void {
    for (const entry of [...this.entries])
      if (!entry.isStatic && (entry.addrHi | entry.addrLo) !== 0) this.delete(entry);
  }

  /** Returns the live entries in the kernel's dump order: by hash bucket, then newest first. */
  list(nowNs: number): VxlanFdbEntry[] {
    this.expire(nowNs);
    return [...this.entries].sort((a, b) => a.bucket - b.bucket || b.serial - a.serial);
  }

  liveCount(nowNs: number): number {
    this.expire(nowNs);
    return this.size;
  }

  private expire(nowNs: number): void {
    for (const entry of this.entries) if (this.isExpired(entry, nowNs)) this.delete(entry);
  }

  private isExpired(entry: VxlanFdbEntry, nowNs: number): boolean {
    return entry.ages && entry.usedNs + this.ageingNs <= nowNs && this.firstScanNs <= nowNs;
  }
}

function touchUsed(entry: VxlanFdbEntry, { lastNs }: PendingCounters): void {
  if (lastNs > entry.usedNs) entry.usedNs = lastNs;
}

/**
 * Returns an address's bucket: a multiplicative hash of its six bytes, read as a little-endian word
 * (eth_hash).
 */
function ethHash(entry: VxlanFdbEntry): number {
  let word = 0n;
  for (let i = 5; i >= 0; i--) {
    const byte = i < 2 ? (entry.addrHi >>> (8 * (1 - i))) & 255 : (entry.addrLo >>> (8 * (5 - i))) & 255;
    word = (word << 8n) | BigInt(byte);
  }
  return Number((((word << 16n) * GOLDEN_RATIO_64) & MASK_64) >> (64n - FDB_HASH_BITS));
}
