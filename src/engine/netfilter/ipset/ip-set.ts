/**
 * Hash and bitmap IP sets (ip_set_hash_gen.h, ip_set_bitmap_gen.h). Elements are kept in a hash table.
 * Network lookups try each prefix length in the set, longest first.
 */

import { hash4, mix32 } from "../../../util/hash.ts";
import type { PendingCounters } from "../../core/flow-cache/actions.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Skb } from "../../core/skb.ts";
import { SEC } from "../../sim/sim.ts";
import { prefixToMask } from "../../wire/address.ts";
import { ETH_P_IPV6 } from "../../wire/ethernet.ts";
import { ipDaddr, ipSaddr } from "../../wire/inet.ts";
import { IP6_DADDR, IP6_SADDR } from "../../wire/ipv6.ts";
import { checkSetSize } from "../size-limits.ts";
import {
  type ElementOptions,
  NO_ELEMENT,
  NO_ELEMENT6,
  NO_SKBINFO,
  packetPort,
  type SetElement,
  type SkbInfo,
  wordMask6,
} from "./element.ts";
import { IpsetError, type SetOptions, type SetType } from "./set-type.ts";

/** An element as a set stores it. */
export interface SetEntry extends SetElement {
  next: SetEntry | null;
  /** Expiry time in ns, or 0 for never. */
  expires: number;
  packets: number;
  bytes: number;
  comment: string;
  nomatch: boolean;
  skbinfo: SkbInfo;
}

/** The options of a lookup from a rule (struct ip_set_adt_opt). */
export interface SetLookupOptions {
  /** Bit i is set if dimension i comes from the packet's source. */
  readonly sources: number;
  readonly counts: boolean;
  /** A condition on the element's counters, or null. */
  readonly counters: ((packets: number, bytes: number) => boolean) | null;
  /** Output: the skbinfo of the matching element. */
  skbinfo?: SkbInfo;
}

/** Lookup results. SET_NOMATCH means that the longest matching element has the `nomatch` flag. */
export const SET_NO = 0;
export const SET_YES = 1;
const SET_NOMATCH = 2;
export type SetLookupResult = 0 | 1 | 2;

interface Prefix {
  readonly length: number;
  readonly length2: number;
  count: number;
}

/**
 * Returns the measured load factor at which the kernel usually doubles a table of this size. It does so when
 * any bucket would exceed 12 elements (mtype_add in ip_set_hash_gen.h).
 */
function usualLoad(buckets: number): number {
  return Math.max(1, 4.7 - 0.4 * (Math.log2(buckets) - 10));
}

export class IpSet {
  readonly type: SetType;
  readonly options: SetOptions;
  private readonly ns: NetNs;
  private readonly buckets = new Map<number, SetEntry>();
  private prefixes: Prefix[] = [];
  private size = 0;
  /** The number of buckets that the kernel's table would have. It never shrinks. */
  private bucketCount: number;
  /** Whether a cached flow may depend on the elements. */
  private hasFlows = false;
  /** Whether packets add or delete elements (`-j SET`). Such a set changes too often for the flow cache. */
  private isDynamic = false;
  /** Scratch element for the current packet. */
  private readonly packetElement: { -readonly [K in keyof SetElement]: SetElement[K] };
  private readonly packetWords = [...NO_ELEMENT6.words6!];

  constructor(type: SetType, options: SetOptions, ns: NetNs) {
    this.type = type;
    this.options = options;
    this.ns = ns;
    this.bucketCount = options.hashSize;
    this.packetElement =
      options.family === "inet6" ? { ...NO_ELEMENT6, words6: this.packetWords } : { ...NO_ELEMENT };
  }

  get hashSize(): number {
    return this.bucketCount;
  }

  /** Returns the unexpired entries. */
  entries(): SetEntry[] {
    const found: SetEntry[] = [];
    for (const first of this.buckets.values())
      for (let entry: SetEntry | null = first; entry !== null; entry = entry.next)
        if (this.isLive(entry)) found.push(entry);
    return found;
  }

  /** Adds an element. With `exist`, an existing element is updated instead of rejected. */
  add(element: SetElement, options: ElementOptions, exist: boolean): void {
    this.checkOptions(options);
    const existing = this.find(element);
    if (existing !== null && this.isLive(existing) && !exist) throw new IpsetError("exists");
    if (existing !== null) this.remove(existing);
    else if (this.type.kind === "hash" && this.size >= this.options.maxElements) this.makeRoom();
    checkSetSize(this.size + 1);
    const hash = hashOf(element);
    const { packets, bytes, comment, nomatch, skbinfo } = options;
    const entry: SetEntry = {
      ...element,
      next: this.buckets.get(hash) ?? null,
      expires: this.expiry(options.timeout),
      packets: packets ?? 0,
      bytes: bytes ?? 0,
      comment: comment ?? "",
      nomatch,
      skbinfo,
    };
    this.buckets.set(hash, entry);
    this.size++;
    this.changed();
    while (this.size > this.bucketCount * usualLoad(this.bucketCount)) this.bucketCount *= 2;
    this.countPrefix(element, 1);
  }

  del(element: SetElement): void {
    const existing = this.find(element);
    if (existing === null || !this.isLive(existing)) throw new IpsetError("missing");
    this.remove(existing);
  }

  /** Looks up an element, or a network that contains it. */
  test(element: SetElement): SetLookupResult {
    const exact = this.find(element);
    if (exact !== null && this.isLive(exact)) return exact.nomatch ? SET_NOMATCH : SET_YES;
    return this.lookup(element, null, 0);
  }

  flush(): void {
    this.changed();
    this.buckets.clear();
    this.prefixes = [];
    this.size = 0;
  }

  /** Looks up a packet whose `data` points at its IP header. */
  testPacket(
    skb: Skb,
    query: SetLookupOptions,
    inDev: NetDevice | null,
    outDev: NetDevice | null,
  ): SetLookupResult {
    if (rec !== null && this.isDynamic) rec.abort("a set that packets update");
    if (rec !== null) this.hasFlows = true;
    return this.loadElement(skb, query.sources, inDev, outDev)
      ? this.lookup(this.packetElement, query, skb.tail - skb.data)
      : SET_NO;
  }

  /**
   * Returns the element that a rule adds for a packet, masked to the set's longest prefix. Returns null if
   * the packet lacks a field.
   */
  elementOf(skb: Skb, sources: number, inDev: NetDevice | null, outDev: NetDevice | null): SetElement | null {
    this.isDynamic = true;
    if (!this.loadElement(skb, sources, inDev, outDev)) return null;
    const { length, length2 } = this.prefixes[0] ?? this.packetElement;
    const { addr, addr2, words6 } = this.packetElement;
    return {
      ...this.packetElement,
      length,
      length2,
      addr: addr & prefixToMask(length),
      addr2: addr2 & prefixToMask(length2),
      words6: words6?.map((word, i) => word & wordMask6(i, length, length2)) ?? null,
    };
  }

  /** Fills the scratch element from a packet. Returns false if the packet lacks a field. */
  private loadElement(skb: Skb, sources: number, inDev: NetDevice | null, outDev: NetDevice | null): boolean {
    const { packetElement: element, type } = this;
    if (this.options.family === (skb.protocol === ETH_P_IPV6 ? "inet" : "inet6")) return false;
    let seen = false;
    for (let i = 0; i < type.parts.length; i++) {
      const source = ((sources >> i) & 1) !== 0;
      const part = type.parts[i];
      if (part === "ip" || part === "net") {
        this.loadAddress(skb, source, seen);
        seen = true;
      } else if (part === "port") {
        rec?.shared?.readsPort(source);
        const port = packetPort(skb, source);
        if (port < 0) return false;
        element.port = type.kind === "bitmap" ? port & 0xffff : port;
      } else if (part === "mark") element.mark = skb.mark & this.options.markMask;
      else {
        const dev = source ? inDev : outDev;
        if (dev === null) return false;
        element.iface = dev.name;
      }
    }
    return true;
  }

  private loadAddress({ view, data }: Skb, source: boolean, isSecond: boolean): void {
    const { packetElement: element, options } = this;
    if (element.words6 === null) {
      const addr = source ? ipSaddr(view, data) : ipDaddr(view, data);
      if (isSecond) element.addr2 = addr;
      else element.addr = addr & prefixToMask(options.netmask);
      return;
    }
    const at = data + (source ? IP6_SADDR : IP6_DADDR);
    for (let i = 0; i < 4; i++) {
      const index = isSecond ? 4 + i : i;
      this.packetWords[index] = view.getInt32(at + 4 * i) & wordMask6(index, options.netmask, 128);
    }
  }

  /** Tries each pair of prefix lengths in the set. */
  private lookup(element: SetElement, query: SetLookupOptions | null, bytes: number): SetLookupResult {
    for (let i = 0; i < this.prefixes.length; i++) {
      const { length, length2 } = this.prefixes[i];
      const entry = this.findMasked(element, length, length2);
      if (entry === null || !this.isLive(entry)) continue;
      if (query !== null) {
        if (rec !== null && query.counters !== null) rec.abort("a match on the counters of a set");
        if (rec !== null && entry.expires !== 0) rec.expireAt(entry.expires);
        if (query.counts) {
          entry.packets++;
          entry.bytes += bytes;
          if (rec !== null) rec.countShared(countCached, entry, bytes);
        }
        // A set without counters ignores the conditions on them (ip_set_match_extensions).
        if (this.options.counters && query.counters !== null && !query.counters(entry.packets, entry.bytes))
          continue;
        query.skbinfo = entry.skbinfo;
      }
      return entry.nomatch ? SET_NOMATCH : SET_YES;
    }
    return SET_NO;
  }

  /** Returns the entry of exactly this element, even if it has expired. */
  find(element: SetElement): SetEntry | null {
    const { length, length2 } = element;
    return this.findMasked(element, length, length2);
  }

  private findMasked(element: SetElement, length: number, length2: number): SetEntry | null {
    const addr = element.addr & prefixToMask(length);
    const addr2 = element.addr2 & prefixToMask(length2);
    const { port, iface, mark, words6 } = element;
    const hash = hash4(addr, port, addr2, mark, words6 === null ? 0 : hashWords(words6, length, length2));
    for (let entry = this.buckets.get(hash) ?? null; entry !== null; entry = entry.next)
      if (
        entry.addr === addr &&
        entry.length === length &&
        entry.port === port &&
        entry.addr2 === addr2 &&
        entry.length2 === length2 &&
        entry.iface === iface &&
        entry.mark === mark &&
        (words6 === null || hasWords(entry, words6))
      )
        return entry;
    return null;
  }

  private remove(entry: SetEntry): void {
    const hash = hashOf(entry);
    let kept: SetEntry | null = null;
    for (let each = this.buckets.get(hash) ?? null; each !== null;) {
      const next: SetEntry | null = each.next;
      if (each !== entry) {
        each.next = kept;
        kept = each;
      }
      each = next;
    }
    if (kept === null) this.buckets.delete(hash);
    else this.buckets.set(hash, kept);
    this.size--;
    this.changed();
    this.countPrefix(entry, -1);
  }

  /** Deletes expired entries. If there are none, a `forceadd` set evicts an arbitrary entry. */
  private makeRoom(): void {
    const old = this.size;
    for (const first of [...this.buckets.values()])
      for (let entry: SetEntry | null = first; entry !== null;) {
        const next: SetEntry | null = entry.next;
        if (!this.isLive(entry)) this.remove(entry);
        entry = next;
      }
    if (this.size < old) return;
    if (!this.options.forceadd) throw new IpsetError("full");
    this.remove(this.buckets.values().next().value!);
  }

  private changed(): void {
    if (this.hasFlows) this.ns.kernel.invalidateFlows();
    this.hasFlows = false;
  }

  private countPrefix({ length, length2 }: SetElement, change: number): void {
    let prefix = this.prefixes.find((each) => each.length === length && each.length2 === length2);
    if (prefix === undefined) {
      prefix = { length, length2, count: 0 };
      this.prefixes.push(prefix);
      this.prefixes.sort((a, b) => b.length - a.length || b.length2 - a.length2);
    }
    prefix.count += change;
    if (prefix.count === 0) this.prefixes = this.prefixes.filter((each) => each !== prefix);
  }

  private checkOptions({ timeout, packets, bytes, comment, skbinfo }: ElementOptions): void {
    if (timeout !== null && this.options.timeout === null) throw new IpsetError("no timeout");
    if ((packets !== null || bytes !== null) && !this.options.counters) throw new IpsetError("no counters");
    if (comment !== null && !this.options.comment) throw new IpsetError("no comment");
    if (skbinfo !== NO_SKBINFO && !this.options.skbinfo) throw new IpsetError("no skbinfo");
  }

  private expiry(timeout: number | null): number {
    const seconds = timeout ?? this.options.timeout ?? 0;
    return seconds === 0 ? 0 : this.ns.kernel.sim.now + seconds * SEC;
  }

  private isLive({ expires }: SetEntry): boolean {
    return expires === 0 || expires > this.ns.kernel.sim.now;
  }
}

function countCached(entry: SetEntry, { packets, bytes }: PendingCounters): void {
  entry.packets += packets;
  entry.bytes += bytes;
}

function hashOf({ addr, port, addr2, mark, words6, length, length2 }: SetElement): number {
  return hash4(addr, port, addr2, mark, words6 === null ? 0 : hashWords(words6, length, length2));
}

function hashWords(words: readonly number[], length: number, length2: number): number {
  let hash = 0;
  for (let i = 0; i < words.length; i++) hash = mix32(hash ^ (words[i] & wordMask6(i, length, length2)));
  return hash;
}

/** Reports whether the prefixes of an IPv6 entry contain the addresses in `words`. */
function hasWords({ words6, length, length2 }: SetEntry, words: readonly number[]): boolean {
  for (let i = 0; i < words.length; i++)
    if ((words[i] & wordMask6(i, length, length2)) !== words6![i]) return false;
  return true;
}
