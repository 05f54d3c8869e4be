/**
 * A list of the recent match (struct recent_table in net/netfilter/xt_recent.c): addresses and the jiffies at
 * which they were seen.
 */
import { formatIp4 } from "../../../wire/address.ts";
import { type IpAddr, ip6FromWords, ip6Word, isIp6, parseIp } from "../../../wire/ip-address.ts";
import { ip6Combine } from "../../address-mask.ts";
import { fullIp6Text } from "../../nf-log.ts";

/** Maximum number of addresses per list (ip_list_tot). */
const MAX_ENTRIES = 100;
/** The offset of the 64-bit jiffies that /proc shows. */
const JIFFIES_WRAP = 2 ** 32;

interface Entry {
  readonly addr: number;
  ttl: number;
  /** A ring buffer of timestamps. The newest is just before `index`. */
  readonly stamps: number[];
  index: number;
  /** The LRU sequence number. */
  used: number;
}

const and = (a: number, b: number): number => a & b;

export class RecentList {
  private readonly mask: number;
  private readonly mask6: IpAddr | null;
  private entries: Entry[] = [];
  /** The ring buffer size, which is a power of two, minus one. */
  private stampMask = 0;
  private uses = 0;

  /** Both families share a list and the mask of its first rule. `mask6` is null if that is an IPv4 rule. */
  constructor(mask: number, mask6: IpAddr | null) {
    this.mask = mask6 === null ? mask : ip6Word(mask6, 0);
    this.mask6 = mask6;
  }

  masked(addr: IpAddr): IpAddr {
    if (!isIp6(addr)) return addr & this.mask;
    if (this.mask6 !== null) return ip6Combine(and, addr, this.mask6);
    return this.mask === -1 ? addr : ip6FromWords(ip6Word(addr, 0) & this.mask, 0, 0, 0);
  }

  /** Grows the ring buffers to hold `hitCount` timestamps. Growing them clears the list. */
  reserve(hitCount: number): void {
    const mask = hitCount === 0 ? 31 : 2 ** Math.ceil(Math.log2(hitCount)) - 1;
    if (mask <= this.stampMask) return;
    this.entries = [];
    this.stampMask = mask;
  }

  /** Returns an address's entry, or null. A TTL of 0 matches any TTL. */
  find(addr: number, ttl: number): Entry | null {
    for (const entry of this.entries)
      if (entry.addr === addr && (ttl === entry.ttl || ttl === 0 || entry.ttl === 0)) return entry;
    return null;
  }

  add(addr: number, ttl: number, now: number): void {
    if (this.entries.length >= MAX_ENTRIES) this.remove(this.oldest());
    this.entries.push({ addr, ttl, stamps: [now], index: 1, used: ++this.uses });
  }

  update(entry: Entry, now: number): void {
    entry.index &= this.stampMask;
    entry.stamps[entry.index++] = now;
    entry.used = ++this.uses;
  }

  remove(entry: Entry): void {
    this.entries.splice(this.entries.indexOf(entry), 1);
  }

  /** Reports whether the entry has at least `hitCount` timestamps, and at least one, at or after `since`. */
  seen({ stamps }: Entry, since: number, hitCount: number): boolean {
    let hits = 0;
    for (let i = 0; i < stamps.length; i++) if (stamps[i] >= since && ++hits >= hitCount) return true;
    return false;
  }

  /** Returns the highest number of timestamps that one address has at or after `since`. */
  mostHits(since: number): number {
    return Math.max(0, ...this.entries.map(({ stamps }) => stamps.filter((stamp) => stamp >= since).length));
  }

  /** Removes the least recently used address if it has not been seen since `since`, unless it is `kept`. */
  reap(since: number, kept: Entry | null): void {
    const entry = this.oldest();
    if (entry !== kept && since > entry.stamps[entry.index - 1]) this.remove(entry);
  }

  /** Returns the contents of /proc/net/xt_recent/NAME. */
  text(): string {
    return this.entries
      .map(({ addr, ttl, stamps, index }) => {
        const all = stamps.map((stamp) => stamp + JIFFIES_WRAP);
        const last = all[(index - 1) & this.stampMask];
        return `src=${isIp6(addr) ? fullIp6Text(addr) : formatIp4(addr)} ttl: ${ttl} last_seen: ${last} oldest_pkt: ${index} ${all.join(", ")}\n`;
      })
      .join("");
  }

  /**
   * Handles a write to the /proc file: `+ADDRESS`, `-ADDRESS`, or `/` to flush. Returns false for other input
   * (EINVAL).
   */
  command(text: string, now: number): boolean {
    if (text.startsWith("/")) {
      this.entries = [];
      return true;
    }
    const addr = /^[-+]/.test(text) ? parseIp(text.slice(1).split("\n")[0]) : null;
    if (addr === null) return false;
    const entry = this.find(addr, 0);
    if (text.startsWith("+")) {
      if (entry === null) this.add(addr, 0, now);
      else this.update(entry, now);
    } else if (entry !== null) this.remove(entry);
    return true;
  }

  private oldest(): Entry {
    return this.entries.reduce((oldest, entry) => (entry.used < oldest.used ? entry : oldest));
  }
}
