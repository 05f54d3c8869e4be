/** The timeouts and stateful expressions of the elements of dynamic sets (struct nft_set_ext, nft_set_elem_expired). */

import type { NftElement } from "./nft-set.ts";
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

/** Reports whether a set has NFT_SET_TIMEOUT, which a default timeout implies. */
export function hasTimeouts(life: NftDynamicSetSpec | null): boolean {
  return life !== null && (life.timeouts || life.timeout > 0);
}
