/**
 * The elements of dynamic sets: timeouts, stateful expressions and lookup (struct nft_set_ext,
 * nft_set_elem_expired).
 */

import type { NftInterval } from "./nft-interval.ts";
import type { NftElement, NftNameIds } from "./nft-set.ts";
import type { NftTest } from "./nft-test.ts";

/**
 * A stateful expression, such as a limit or counter, that each element gets an instance of. `text` is its
 * nft(8) syntax.
 */
export interface NftStatefulExpr {
  readonly text: string;
  readonly make: () => NftTest;
}

export interface NftDynamicSetSpec {
  readonly dynamic: boolean;
  readonly timeouts: boolean;
  /** Default element timeout in ns, or 0 for none. */
  readonly timeout: number;
  /** Garbage collection interval in ns, or 0 if unspecified. */
  readonly gcInterval: number;
  readonly states: readonly NftStatefulExpr[];
}

export class NftElementState {
  /** The element's own timeout in ns, or 0 for the set's default. */
  readonly timeout: number;
  /** Expiry time in ns, or 0 for never. */
  expires: number;
  readonly states: readonly NftStatefulExpr[];
  readonly tests: readonly NftTest[];

  constructor(
    timeout: number,
    expires: number,
    states: readonly NftStatefulExpr[],
    tests: readonly NftTest[] = states.map(({ make }) => make()),
  ) {
    this.timeout = timeout;
    this.expires = expires;
    this.states = states;
    this.tests = tests;
  }
}

export function isAlive({ life }: NftElement, now: number): boolean {
  return life === undefined || life.expires === 0 || life.expires > now;
}

/** The fields of a packet. An IPv6 address is a 128-bit integer. */
export type NftPacketKey = readonly (number | bigint)[];

/** An index of set elements that stays valid while packets add to the set. */
export class NftDynamicIndex {
  private indexed: readonly NftElement[] | null = null;
  private readonly byKey = new Map<string, NftElement>();
  private ranges: { readonly element: NftElement; readonly key: readonly NftInterval[] }[] = [];

  /** Returns the unexpired element that matches `key`, which has one number per field, or null. */
  find(
    elements: readonly NftElement[],
    names: NftNameIds,
    key: NftPacketKey,
    now: number,
  ): NftElement | null {
    if (this.indexed !== elements) this.read(elements, names);
    const exact = this.byKey.get(key.join());
    if (exact !== undefined && isAlive(exact, now)) return exact;
    const found = this.ranges.find(
      (one) =>
        isAlive(one.element, now) && one.key.every(([low, high], i) => low <= key[i] && key[i] <= high),
    );
    return found?.element ?? null;
  }

  /** Indexes the element that was just appended to `elements`. */
  added(elements: readonly NftElement[], key: NftPacketKey): void {
    this.indexed = elements;
    this.byKey.set(key.join(), elements.at(-1)!);
  }

  private read(elements: readonly NftElement[], names: NftNameIds): void {
    this.indexed = elements;
    this.byKey.clear();
    this.ranges = [];
    for (const element of elements) {
      const key = element.key.map((part): NftInterval => {
        if (typeof part !== "string") return part;
        const id = names.idOf(part);
        return [id, id];
      });
      if (key.every(([low, high]) => low === high)) this.byKey.set(key.map(([low]) => low).join(), element);
      else this.ranges.push({ element, key });
    }
  }
}

/** Reports whether a set has NFT_SET_TIMEOUT, which a default timeout implies. */
export function hasTimeouts(life: NftDynamicSetSpec | null): boolean {
  return life !== null && (life.timeouts || life.timeout > 0);
}
