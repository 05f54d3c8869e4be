/**
 * The buckets of the hashlimit match (struct xt_hashlimit_htable in net/netfilter/xt_hashlimit.c). Each
 * bucket earns credits per jiffy or, in rate-match mode, counts traffic per interval. The kernel's 64-bit
 * credits are doubles here, which is safe because they are multiples of large powers of two.
 */

import { hash4 } from "../../../../util/hash.ts";
import { HZ } from "../../../sim/timer-wheel.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { ipNetwork } from "../../../wire/ip-address.ts";
import type { Allowance } from "../../allowance.ts";
import { fullIp6Text } from "../../nf-log.ts";
import { HASH_DIP, HASH_DPT, HASH_SIP, HASH_SPT, type HashlimitConfig } from "./hashlimit-config.ts";

const MS_PER_JIFFY = 1000 / HZ;
/** XT_HASHLIMIT_SCALE_v2 */
const SCALE = 1_000_000;

/**
 * The largest power of two for which a day of jiffies fits 64 bits (packets) or a second fits 32 bits
 * (bytes).
 */
const CREDITS_PER_JIFFY = 2 ** 40;
const CREDITS_PER_JIFFY_BYTES = 2 ** 25;
const FULL_BYTES = CREDITS_PER_JIFFY_BYTES * HZ;
const CREDITS_PER_USER = Math.floor((HZ * CREDITS_PER_JIFFY) / SCALE);

/** Converts an interval to credits with 64-bit wraparound (user2credits). */
export function packetCredits(user: number, times = 1): bigint {
  const units = BigInt.asUintN(64, BigInt(user) * BigInt(times));
  return BigInt.asUintN(64, units * BigInt(CREDITS_PER_USER));
}

/** Converts a byte cost to credits (user2credits_byte). */
export function byteCredits(user: number): number {
  return Number((BigInt(user) * BigInt(FULL_BYTES)) >> 32n);
}

interface Bucket {
  readonly src: number;
  readonly dst: number;
  readonly sport: number;
  readonly dport: number;
  next: Bucket | null;
  expires: number;
  prev: number;
  credit: number;
  cap: number;
  /** Rate-match mode: the traffic in this interval, and whether the previous interval exceeded the rate. */
  rate: number;
  over: boolean;
}

export class HashlimitTable {
  private readonly config: HashlimitConfig;
  private readonly buckets = new Map<number, Bucket>();
  private size = 0;
  private readonly cost: number;
  private readonly cap: number;
  /** Rate-match mode: the allowance per interval. */
  private readonly rate: number;
  private readonly burst: number;
  private readonly expire: number;
  private readonly gcInterval: number;
  private lastGc: number;

  constructor(config: HashlimitConfig, now: number) {
    this.config = config;
    this.expire = Math.ceil(config.expire / MS_PER_JIFFY);
    this.gcInterval = Math.ceil(config.gcInterval / MS_PER_JIFFY);
    this.lastGc = now;
    const { avg, burst, bytes } = config;
    this.cost = bytes ? byteCredits(avg) : Number(packetCredits(avg));
    this.cap = bytes ? burst : Number(packetCredits(avg, burst));
    this.rate = bytes ? (Math.floor(0xffffffff / avg) - 1) * 16 : Math.floor(SCALE / avg);
    this.burst = bytes ? Math.max(burst, 1) * this.rate : burst + this.rate;
  }

  get mode(): number {
    return this.config.mode;
  }

  /** Reports whether a packet of `length` bytes is within the rate. Returns null if the table is full. */
  within(
    src: number,
    dst: number,
    sport: number,
    dport: number,
    length: number,
    now: number,
  ): boolean | null {
    this.collect(now);
    const { mode, rateMatch, bytes } = this.config;
    const bucket = this.bucket(
      (mode & HASH_SIP) === 0 ? 0 : ipNetwork(src, this.config.srcMask),
      (mode & HASH_DIP) === 0 ? 0 : ipNetwork(dst, this.config.dstMask),
      (mode & HASH_SPT) === 0 ? 0 : sport,
      (mode & HASH_DPT) === 0 ? 0 : dport,
      now,
    );
    if (bucket === null) return null;
    bucket.expires = now + this.expire;
    if (rateMatch) return this.withinInterval(bucket, bytes ? length : 1, now);
    this.refill(bucket, now);
    const cost = bytes ? this.byteCost(bucket, length) : this.cost;
    if (bucket.credit < cost) return false;
    bucket.credit -= cost;
    return true;
  }

  /** Returns the burst of the emptiest bucket, or null in byte mode and rate-match mode. */
  allowance(now: number): Allowance | null {
    if (this.config.bytes || this.config.rateMatch) return null;
    let spent = 0;
    for (const first of this.buckets.values())
      for (let b: Bucket | null = first; b !== null; b = b.next)
        spent = Math.max(spent, b.cap - b.credit - (now - b.prev) * CREDITS_PER_JIFFY);
    return { unit: "packets", size: this.cap / this.cost, used: spent / this.cost };
  }

  /** Returns the contents of /proc/net/ipt_hashlimit/NAME. */
  text(now: number): string {
    this.collect(now);
    const lines: string[] = [];
    const format = this.config.fullMask === 32 ? formatIp4 : fullIp6Text;
    for (const first of this.buckets.values())
      for (let b: Bucket | null = first; b !== null; b = b.next) {
        if (!this.config.rateMatch) this.refill(b, now);
        const left = Math.trunc((b.expires - now) / HZ);
        const ends = `${format(b.src)}:${b.sport}->${format(b.dst)}:${b.dport}`;
        lines.push(`${left} ${ends} ${BigInt(b.credit)} ${BigInt(b.cap)} ${BigInt(this.cost)}\n`);
      }
    return lines.join("");
  }

  private bucket(src: number, dst: number, sport: number, dport: number, now: number): Bucket | null {
    const hash = hash4(src, dst, sport, dport, 0);
    const first = this.buckets.get(hash) ?? null;
    for (let b = first; b !== null; b = b.next)
      if (b.src === src && b.dst === dst && b.sport === sport && b.dport === dport) return b;
    if (this.config.max !== 0 && this.size >= this.config.max) return null;
    const credit = this.config.bytes ? FULL_BYTES : this.cap;
    const created: Bucket = {
      src,
      dst,
      sport,
      dport,
      next: first,
      expires: 0,
      prev: now,
      credit,
      cap: this.cap,
      rate: 0,
      over: false,
    };
    this.buckets.set(hash, created);
    this.size++;
    return created;
  }

  private refill(bucket: Bucket, now: number): void {
    const { bytes } = this.config;
    const earned = (now - bucket.prev) * (bytes ? CREDITS_PER_JIFFY_BYTES : CREDITS_PER_JIFFY);
    bucket.credit = Math.min(bucket.credit + earned, bytes ? FULL_BYTES : bucket.cap);
    bucket.prev = now;
  }

  /** Returns a packet's cost in byte mode. Refills an empty bucket while the burst allows it. */
  private byteCost(bucket: Bucket, length: number): number {
    const cost = Math.min(((length >>> 4) + 1) * this.cost, FULL_BYTES);
    if (bucket.credit < cost && bucket.cap > 0) {
      bucket.cap--;
      bucket.credit = FULL_BYTES;
    }
    return cost;
  }

  private withinInterval(bucket: Bucket, cost: number, now: number): boolean {
    const interval = this.config.interval * HZ;
    const delta = now - bucket.prev;
    if (delta !== 0 && delta >= interval) {
      bucket.prev = now;
      bucket.over = bucket.rate * interval > delta * this.rate;
      bucket.rate = 0;
    }
    bucket.rate += cost;
    return !bucket.over && bucket.rate <= this.burst;
  }

  /** Deletes the buckets that the kernel's periodic garbage collector would have removed by now. */
  private collect(now: number): void {
    if (now - this.lastGc < this.gcInterval) return;
    this.lastGc += Math.floor((now - this.lastGc) / this.gcInterval) * this.gcInterval;
    for (const [hash, first] of this.buckets) {
      let kept: Bucket | null = null;
      for (let b: Bucket | null = first; b !== null;) {
        const next: Bucket | null = b.next;
        if (b.expires > this.lastGc) {
          b.next = kept;
          kept = b;
        } else this.size--;
        b = next;
      }
      if (kept === null) this.buckets.delete(hash);
      else this.buckets.set(hash, kept);
    }
  }
}
