/** Compares the rounds of two copies. Each round of one ran within milliseconds of the same round of the other. */
import type { FigureSummary } from "../../../questions/bench/figures.ts";
import { rangeOf } from "../../../questions/bench/summary.ts";
import { Z_95 } from "../../../util/count-interval.ts";
import { median } from "../../../util/median.ts";

/** The interval does not cover what differs between two builds of one copy, such as their places in memory. */
const MIN_DIFFERENCE = 0.05;

/** Returns the 95% confidence interval of a median, from the order statistics. It assumes no distribution. */
function intervalOf(values: readonly number[]): [low: number, high: number] {
  const sorted = values.toSorted((a, b) => a - b);
  const rank = Math.max(1, Math.floor((sorted.length - Z_95 * Math.sqrt(sorted.length)) / 2));
  return [sorted[rank - 1], sorted[sorted.length - rank]];
}

/** Summarizes one figure. `first` has the same rounds of the first set-up, or is null if that was not measured. */
export function compareRounds(own: readonly number[], first: readonly number[] | null): FigureSummary {
  const range = rangeOf(own)!;
  if (first === null) return { ...range, ratio: null, differs: null };
  const ratios = own.map((value, round) => value / first[round]);
  const [ratio, interval] = [median(ratios), intervalOf(ratios)];
  const differs = (interval[0] > 1 || interval[1] < 1) && Math.abs(ratio - 1) > MIN_DIFFERENCE;
  return { ...range, ratio, differs, interval };
}
