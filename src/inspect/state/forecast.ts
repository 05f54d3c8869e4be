/**
 * Calculates when pools fill if the traffic between two readings repeats. The difference between the readings is what
 * one period adds, and for how long. An entry that was only refreshed is in both, so it never accumulates.
 */
import { SEC } from "../../engine/sim/sim.ts";
import { type Pool, poolId } from "./pools.ts";

export const HORIZON_NS = 24 * 3600 * SEC;
/** An entry that lasts longer belongs to a connection that is open, or whose end was not seen. */
const LONG_LIVED_NS = 200 * SEC;
/** Such entries leak if a period adds this many, and this share of its requests. Fewer are chance. */
const MIN_LEAKED = 5;
const MIN_LEAKED_SHARE = 0.2;

/** The traffic between two readings. */
export interface Period {
  readonly endNs: number;
  readonly lengthNs: number;
  readonly requests: number;
  /** The connections that it added to pools of a fixed size, which are no leak. */
  readonly pooled?: number;
}

export interface Filling {
  readonly pool: Pool;
  /** The time from the second reading until the pool is full. */
  readonly afterNs: number;
}

/** Returns a function that counts the entries that outlast a time. Its arguments must not decrease. */
function heldCounter(freeNs: readonly number[]): (timeNs: number) => number {
  const sorted = Float64Array.from(freeNs).sort();
  let freed = 0;
  return (timeNs) => {
    while (freed < sorted.length && sorted[freed] <= timeNs) freed++;
    return sorted.length - freed;
  };
}

function fillsAfterNs(pool: Pool, earlier: readonly number[], period: Period): number | null {
  const { endNs, lengthNs, requests, pooled = 0 } = period;
  const isLongLived = (freeNs: number): boolean => freeNs > endNs + LONG_LIVED_NS;
  const opened = pool.freeNs.filter(isLongLived).length - earlier.filter(isLongLived).length;
  const leaks = opened - pooled >= Math.max(MIN_LEAKED, requests * MIN_LEAKED_SHARE);
  const held = heldCounter(pool.freeNs);
  const heldEarlier = heldCounter(earlier);
  const openByChance = leaks ? 0 : Math.max(0, opened);
  let used = held(endNs);
  let future = 0;
  for (let afterNs = 0; afterNs < HORIZON_NS; afterNs += lengthNs) {
    const added = held(endNs + afterNs) - heldEarlier(endNs + afterNs);
    if (added <= openByChance) return null;
    future += added;
    const next = held(endNs + afterNs + lengthNs) + future;
    if (next >= pool.limit && next > used)
      return afterNs + (lengthNs * Math.max(0, pool.limit - used)) / (next - used);
    used = next;
  }
  return null;
}

/** Returns the pools that fill within 24 hours, earliest first. */
export function forecast(first: readonly Pool[], second: readonly Pool[], period: Period): Filling[] {
  const earlier = new Map(first.map((pool) => [poolId(pool), pool.freeNs]));
  return second
    .flatMap((pool) => {
      const afterNs = fillsAfterNs(pool, earlier.get(poolId(pool)) ?? [], period);
      return afterNs === null ? [] : { pool, afterNs };
    })
    .sort((a, b) => a.afterNs - b.afterNs);
}
