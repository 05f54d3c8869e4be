/**
 * nf_tables sets and maps (struct nft_set and nft_set_elem in include/net/netfilter/nf_tables.h), and the
 * index for packet lookups (nft_set_hash.c, nft_set_rbtree.c, nft_set_pipapo.c).
 */

import type { NetDevice } from "../../core/net-device.ts";
import { formatMac } from "../../wire/address.ts";
import { prefixMask, type RuleCondition, RuleIndex } from "../rule-index.ts";
import type { CompiledTarget } from "../xt/run.ts";
import { NftDynamicIndex, type NftDynamicSetSpec, type NftElementState } from "./nft-dynamic-set.ts";
import { Ip6Ranks, isRange6, type NftRange6 } from "./nft-interval.ts";
import type { NftRange, NftStatement, NftVerdictName } from "./nft-rule.ts";
import type { NftType, Selector } from "./nft-selector.ts";
import type { NftChain, NftCounter, NftTable } from "./nft-table.ts";

/** One field of a key: a numeric range, or text such as an interface name. */
export type NftKeyPart = NftRange | NftRange6 | string;

/** The value of a map element. */
export type NftData =
  | { readonly kind: "verdict"; readonly verdict: NftVerdictName; readonly chain: string }
  | { readonly kind: "object"; readonly name: string }
  /** Unsigned, and handles for IPv6. `last` is the upper bound if the value is an interval of addresses. */
  | { readonly kind: "values"; readonly values: readonly number[]; readonly last?: number };

export interface NftElement {
  readonly key: readonly NftKeyPart[];
  readonly data: NftData | null;
  readonly comment: string;
  /** Timeout and state, in a dynamic set. */
  readonly life?: NftElementState;
}

export interface NftSetSpec {
  readonly types: readonly NftType[];
  /** The expression after `typeof`, or "" if the set was declared with `type`. */
  readonly typeofKey: string;
  /** The value type of a map, or null for a set. */
  readonly data: null | "verdict" | "counter" | readonly NftType[];
  readonly typeofData: string;
  /** Whether the values are declared as intervals. */
  readonly intervalData?: boolean;
  readonly constant: boolean;
  readonly interval: boolean;
  readonly autoMerge: boolean;
  /** Whether the set has `policy memory`. */
  readonly small: boolean;
  /** The declared size, or 0. */
  readonly size: number;
  readonly comment: string;
  /** Null for a static set. */
  readonly life: NftDynamicSetSpec | null;
}

export class NftSet {
  /** Empty for an anonymous set. */
  readonly name: string;
  readonly handle: number;
  readonly spec: NftSetSpec;
  /** Maximum number of elements, or 0 for no limit. A constant set defaults to its initial size. */
  limit: number;
  /** Whether a rule adds or deletes elements. */
  updatedByPackets = false;
  elements: readonly NftElement[];
  readonly dynamicIndex = new NftDynamicIndex();

  constructor(
    name: string,
    handle: number,
    spec: NftSetSpec,
    elements: readonly NftElement[],
    initialSize = 0,
  ) {
    this.name = name;
    this.handle = handle;
    this.spec = spec;
    this.elements = elements;
    this.limit = spec.constant && !spec.interval && spec.size === 0 ? initialSize : spec.size;
  }
}

/** A lookup: the key fields, and an anonymous set or the name of one of the table's sets. */
export interface NftSetLookup {
  readonly keys: readonly Selector[];
  readonly set: NftSet | string;
}

/** Returns the lookup that a statement performs, or null. */
export function lookupOf(statement: NftStatement): NftSetLookup | null {
  if (statement.kind === "nat" || statement.kind === "set") return statement.map;
  const { kind } = statement;
  const hasLookup = kind === "lookup" || kind === "vmap" || kind === "objects" || kind === "dynamic";
  return hasLookup ? statement.use : null;
}

export function elementsOf(table: NftTable, { set }: NftSetLookup): readonly NftElement[] {
  return (typeof set === "string" ? table.set(set)?.elements : set.elements) ?? [];
}

export function sameKey(a: readonly NftKeyPart[], b: readonly NftKeyPart[]): boolean {
  return a.every((part, i) => {
    const other = b[i];
    if (typeof part === "string" || typeof other === "string") return part === other;
    return part[0] === other[0] && part[1] === other[1];
  });
}

/** Interns interface names and MAC addresses, so that lookups compare numbers. 0 means no device. */
export class NftNameIds {
  private readonly ids = new Map<string, number>();
  private readonly texts = [""];
  private readonly macs = new Map<number, number>();
  private readonly names: (string | undefined)[] = [];
  private readonly known: number[] = [];

  idOf(name: string): number {
    const known = this.ids.get(name);
    if (known !== undefined) return known;
    const id = this.texts.push(name) - 1;
    this.ids.set(name, id);
    return id;
  }

  textOf(id: number): string {
    return this.texts[id];
  }

  ofMac(hi: number, lo: number): number {
    const mac = hi * 2 ** 32 + (lo >>> 0);
    const known = this.macs.get(mac);
    if (known !== undefined) return known;
    const id = this.idOf(formatMac(hi, lo));
    this.macs.set(mac, id);
    return id;
  }

  ofDevice(dev: NetDevice | null): number {
    if (dev === null) return 0;
    if (this.names[dev.ifindex] !== dev.name) {
      this.names[dev.ifindex] = dev.name;
      this.known[dev.ifindex] = this.idOf(dev.name);
    }
    return this.known[dev.ifindex];
  }
}

const KEY_FIELDS_MAX = 16;
/** The input of `NftIndex.find`, with one number per field. */
export const lookupKey = new Uint32Array(KEY_FIELDS_MAX);

export class NftIndex {
  private readonly fields: number;
  private readonly count: number;
  /** The lower and upper bounds of each field of each element. */
  private readonly low: Uint32Array;
  private readonly high: Uint32Array;
  /** A hash table of element indices plus one. Empty if any field has a range. */
  private readonly slots: Int32Array;
  /** Element indices sorted by key, for a single field with disjoint ranges. */
  private readonly order: Int32Array;
  /** Map values, by element index. */
  readonly kinds: number[] = [];
  readonly chains: (NftChain | null)[] = [];
  readonly counters: (NftCounter | null)[] = [];
  readonly values: number[] = [];
  targets: readonly CompiledTarget[] = [];
  /** The elements, or null if none of them expires. */
  readonly expiring: readonly NftElement[] | null;
  /** The index for a large set of concatenations with ranges. */
  private readonly index: RuleIndex | null;
  /** The fields that are IPv6 addresses. Their bounds are ranks. */
  private readonly ranked: { readonly field: number; readonly ranks: Ip6Ranks }[] = [];

  constructor(fields: number, elements: readonly NftElement[], names: NftNameIds) {
    this.fields = fields;
    this.count = elements.length;
    this.expiring = elements.some(({ life }) => life?.expires) ? elements : null;
    this.low = new Uint32Array(elements.length * fields);
    this.high = new Uint32Array(elements.length * fields);
    elements
      .flatMap(({ key }) => key)
      .forEach((part, i) => {
        if (isRange6(part)) return;
        const [from, to] = typeof part === "string" ? [names.idOf(part), names.idOf(part)] : part;
        this.low[i] = from;
        this.high[i] = to;
      });
    for (const [field, part] of elements[0]?.key.entries() ?? [])
      if (isRange6(part)) this.rank(field, new Ip6Ranks(elements.map(({ key }) => key[field] as NftRange6)));
    const several = (n: number): RuleCondition[] =>
      Array.from({ length: fields }, (_, field) => {
        const from = this.low[n * fields + field];
        return { field, mask: prefixMask(from, this.high[n * fields + field]), values: [from | 0] };
      }).filter(({ mask }) => mask !== 0);
    const exact = this.low.every((from, i) => from === this.high[i]);
    this.slots = new Int32Array(exact ? 2 ** Math.ceil(Math.log2(2 * elements.length + 1)) : 0);
    const sorted = !exact && fields === 1;
    this.order = Int32Array.from({ length: sorted ? elements.length : 0 }, (_, n) => n);
    this.order.sort((a, b) => this.low[a] - this.low[b]);
    this.index = exact || sorted ? null : RuleIndex.of(elements.map((_, n) => several(n)));
    if (exact) for (let n = 0; n < elements.length; n++) this.slots[this.slotOf(n)] = n + 1;
  }

  private rank(field: number, ranks: Ip6Ranks): void {
    this.ranked.push({ field, ranks });
    for (let n = 0; n < this.count; n++) {
      this.low[n * this.fields + field] = ranks.ranks[2 * n];
      this.high[n * this.fields + field] = ranks.ranks[2 * n + 1];
    }
  }

  /** Returns the first free slot for element `n`. */
  private slotOf(n: number): number {
    const mask = this.slots.length - 1;
    let at = hashOf(this.low, n * this.fields, this.fields) & mask;
    while (this.slots[at] !== 0) at = (at + 1) & mask;
    return at;
  }

  /** Returns the index of the element that matches {@link lookupKey}, or -1. */
  find(): number {
    const { slots, fields, ranked } = this;
    for (let i = 0; i < ranked.length; i++) {
      const { field, ranks } = ranked[i];
      lookupKey[field] = ranks.rankOf(lookupKey[field] | 0);
    }
    if (slots.length === 0) return fields === 1 ? this.search() : this.scan();
    const mask = slots.length - 1;
    for (let at = hashOf(lookupKey, 0, fields) & mask; slots[at] !== 0; at = (at + 1) & mask)
      if (this.matches(slots[at] - 1)) return slots[at] - 1;
    return -1;
  }

  private search(): number {
    const { order, low, high } = this;
    const wanted = lookupKey[0];
    let from = 0;
    let to = order.length - 1;
    while (from <= to) {
      const middle = (from + to) >> 1;
      const n = order[middle];
      if (wanted < low[n]) to = middle - 1;
      else if (wanted > high[n]) from = middle + 1;
      else return n;
    }
    return -1;
  }

  private scan(): number {
    for (let n = this.next(0); n < this.count; n = this.next(n + 1)) if (this.matches(n)) return n;
    return -1;
  }

  /** Returns the first candidate element at or after `from`. */
  private next(from: number): number {
    if (this.index === null) return from;
    let first = this.index.nextUnindexed[from];
    for (const table of this.index.tables) first = table.next(lookupKey[table.field] | 0, from, first);
    return first;
  }

  private matches(n: number): boolean {
    const { fields, low, high } = this;
    const at = n * fields;
    for (let i = 0; i < fields; i++)
      if (lookupKey[i] < low[at + i] || lookupKey[i] > high[at + i]) return false;
    return true;
  }
}

function hashOf(words: Uint32Array, from: number, count: number): number {
  let hash = 0;
  for (let i = 0; i < count; i++) {
    hash = Math.imul(hash ^ words[from + i], 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash;
}
