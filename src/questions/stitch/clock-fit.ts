/** Fits the difference of two clocks to the packets that passed between their files. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { median } from "../../util/median.ts";

const MIN_DRIFT_SPAN_NS = 20 * SEC;
const MAX_DRIFT = 2e-3;
const SEARCH_STEPS = 40;
/** Two different packets can have the same key. This many such samples are discarded. */
const MAX_OUTLIERS = 8;
/** A delay may be this far below zero because of drift that was not fitted. */
const TOLERANCE_NS = 5 * MS;

export interface Sample {
  /** The time by the first clock. */
  readonly timeNs: number;
  /** The time of arrival minus that of departure, each by its own clock. */
  readonly transitNs: number;
}

/** When the first clock shows `t`, the second shows `t + shiftNs + drift * t`. */
export interface Fit {
  readonly shiftNs: number;
  readonly drift: number;
  /** Half of the shortest round trip; null if packets passed in only one direction. */
  readonly delayNs: number | null;
  /** No offset lets every packet arrive after it left. */
  readonly isContradictory: boolean;
}

function shortest(samples: readonly Sample[], drift: number): number {
  let least = Number.POSITIVE_INFINITY;
  for (const { timeNs, transitNs } of samples) least = Math.min(least, transitNs - drift * timeNs);
  return least;
}

/** Returns the drift at which a concave function is largest, or 0 if no real clock has it. */
function bestDrift(merit: (drift: number) => number): number {
  let [low, high] = [-MAX_DRIFT, MAX_DRIFT];
  for (let step = 0; step < SEARCH_STEPS; step++) {
    const third = (high - low) / 3;
    if (merit(low + third) < merit(high - third)) low += third;
    else high -= third;
  }
  return low === -MAX_DRIFT || high === MAX_DRIFT ? 0 : (low + high) / 2;
}

const isLong = (samples: readonly Sample[]): boolean =>
  samples.at(-1)!.timeNs - samples[0].timeNs >= MIN_DRIFT_SPAN_NS;

/** Assumes that the fastest packets had no delay. `sign` is -1 if they went from the second file to the first. */
function fitOneWay(samples: readonly Sample[], sign: number): Fit {
  const middleNs = (samples[0].timeNs + samples.at(-1)!.timeNs) / 2;
  const drift = isLong(samples) ? bestDrift((one) => shortest(samples, one) + one * middleNs) : 0;
  return {
    shiftNs: sign * shortest(samples, drift),
    drift: sign * drift,
    delayNs: null,
    isContradictory: false,
  };
}

/** Assumes that the fastest packets of both directions had the same delay. */
function fitBothWays(forth: readonly Sample[], back: readonly Sample[]): Fit {
  const roundTripNs = (drift: number): number => shortest(forth, drift) + shortest(back, -drift);
  const drift = isLong(forth) && isLong(back) ? bestDrift(roundTripNs) : 0;
  const delayNs = roundTripNs(drift) / 2;
  return {
    shiftNs: shortest(forth, drift) - delayNs,
    drift,
    delayNs: Math.abs(delayNs),
    isContradictory: delayNs < -TOLERANCE_NS,
  };
}

/** Returns how much faster than usual the fastest sample is. */
const lead = (samples: readonly Sample[]): number =>
  median(samples.map(({ transitNs }) => transitNs)) - shortest(samples, 0);

/** `forth` went from the first file to the second. Both lists are in time order, and one may be empty. They are changed. */
export function fitClocks(forth: Sample[], back: Sample[]): Fit {
  if (back.length === 0) return fitOneWay(forth, 1);
  if (forth.length === 0) return fitOneWay(back, -1);
  let fit = fitBothWays(forth, back);
  for (let outliers = 0; fit.isContradictory && outliers < MAX_OUTLIERS; outliers++) {
    const samples = lead(forth) > lead(back) ? forth : back;
    // An outlier must be rare. Otherwise a clock was set during the capture.
    if (samples.length <= MAX_OUTLIERS * outliers + 1) break;
    const least = shortest(samples, 0);
    samples.splice(
      samples.findIndex(({ transitNs }) => transitNs === least),
      1,
    );
    fit = fitBothWays(forth, back);
  }
  return fit;
}
