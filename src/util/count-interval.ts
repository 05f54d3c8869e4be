/** Estimates how far chance could move a count or a percentile. */

/** The factor of a normal distribution for an interval of 95%. */
export const Z_95 = 1.96;

/** Returns the 95% interval of a count of rare events, whose square root has a deviation of 1/2. */
export const countInterval = (count: number): readonly [low: number, high: number] => [
  Math.max(0, Math.sqrt(count) - Z_95 / 2) ** 2,
  (Math.sqrt(count + 1) + Z_95 / 2) ** 2,
];

/** Returns the 95% interval of a percentile of some values, from their order statistics. There must be at least one. */
export function percentileInterval(
  sorted: ArrayLike<number>,
  rank: number,
): readonly [low: number, high: number] {
  const { length } = sorted;
  const margin = Z_95 * Math.sqrt((rank * (100 - rank)) / length);
  const at = (percent: number): number => sorted[Math.ceil((percent * length) / 100) - 1];
  return [at(rank - margin) ?? sorted[0], at(rank + margin) ?? sorted[length - 1]];
}
