/** nf_tables sets and maps (struct nft_set and nft_set_elem in include/net/netfilter/nf_tables.h). */

import type { NftDynamicSetSpec, NftElementState } from "./nft-dynamic-set.ts";
import { NftElementStore } from "./nft-element-store.ts";
import type { NftRange6 } from "./nft-interval.ts";
import type { NftRange, NftStatement, NftVerdictName } from "./nft-rule.ts";
import type { NftType, Selector } from "./nft-selector.ts";
import type { NftTable } from "./nft-table.ts";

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
  readonly store = new NftElementStore();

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
    this.store.replaceAll(elements);
    this.limit = spec.constant && !spec.interval && spec.size === 0 ? initialSize : spec.size;
  }

  get elements(): readonly NftElement[] {
    return this.store.list();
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

export function setOf(table: NftTable, { set }: NftSetLookup): NftSet | undefined {
  return typeof set === "string" ? table.set(set) : set;
}

export function elementsOf(table: NftTable, use: NftSetLookup): readonly NftElement[] {
  return setOf(table, use)?.elements ?? [];
}

export function sameKey(a: readonly NftKeyPart[], b: readonly NftKeyPart[]): boolean {
  return a.every((part, i) => {
    const other = b[i];
    if (typeof part === "string" || typeof other === "string") return part === other;
    return part[0] === other[0] && part[1] === other[1];
  });
}
