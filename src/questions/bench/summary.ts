/** Treats seeds as repeats of a set-up, and decides which figures differ from those of the first set-up. */

import type { ParameterValues } from "../../lab/file/parameters.ts";
import { groupBy } from "../../util/group-by.ts";
import { median } from "../../util/median.ts";
import { isRandom } from "../conditions/links.ts";
import { FIGURES, type Figure, type FigureSummary, type SetUpFigures, valueAt } from "./figures.ts";
import { P99_REQUESTS } from "./request.ts";
import type { RequestFigures } from "./types.ts";

/** Medians that are closer than this fraction count as equal. */
export const EQUAL_SPREAD = 0.01;
/** Medians that are further apart are not called equal, even if their ranges overlap. */
export const CLOSE = 0.1;
/** The ranges of two equal set-ups with five seeds each fail to overlap once in 126 comparisons. */
export const MIN_SEEDS = 5;

/** Under load, a request can wait for a few frames without meeting a queue. That adds up to this fraction. */
const UNCHANGED_TIME = 0.05;

export type Summaries = Readonly<Record<string, FigureSummary>>;

/** A set-up with its repeats. */
export interface Repeats {
  /** Without `seed`. */
  readonly parameters: ParameterValues;
  readonly runs: readonly SetUpFigures[];
  /** By JSON path. A figure that has no value with any seed is absent. */
  readonly figures: Summaries;
}

export const withoutSeed = ({ seed: _, ...parameters }: ParameterValues): ParameterValues => parameters;

/** Groups runs that differ only in their seeds, in the order of their first runs. */
export const bySetUp = <Run extends { readonly parameters: ParameterValues }>(
  runs: readonly Run[],
): Run[][] => groupBy(runs, ({ parameters }) => JSON.stringify(withoutSeed(parameters)));

export type Range = Pick<FigureSummary, "median" | "min" | "max">;

export const rangeOf = (values: readonly number[]): Range | null =>
  values.length === 0 ? null : { median: median(values), min: Math.min(...values), max: Math.max(...values) };

/** Converts a range to a unit that is `scale` times as large. */
export const scaled = ({ median, min, max }: Range, scale = 1): Range => ({
  median: median / scale,
  min: min / scale,
  max: max / scale,
});

/** Reports whether a link or a rule on the path loses or delays packets at random. */
export const hasRandomPath = ({ conditions, intervals = {} }: SetUpFigures): boolean =>
  conditions.links.some(isRandom) ||
  "network.goodputBitsPerSecond" in intervals ||
  "network.responseBitsPerSecond" in intervals;

/** Returns the run with the median of a figure. It stands for its set-up where a median makes no sense. */
export const typicalRun = ({ runs }: Repeats, key = "network.goodputBitsPerSecond"): SetUpFigures =>
  runs.toSorted((a, b) => Number(valueAt(a, key)) - Number(valueAt(b, key)))[(runs.length - 1) >> 1];

function figureRange(runs: readonly SetUpFigures[], { key, kind }: Figure): Range | null {
  const range = rangeOf(runs.map((run) => valueAt(run, key)).filter((value) => typeof value === "number"));
  const [{ spread }] = runs;
  // The emulator's repeats are its rounds.
  return range && kind === "Emulator" && spread ? { ...range, min: spread.minNs, max: spread.maxNs } : range;
}

/**
 * Reports whether the runs cannot tell how far chance moves a figure. Under load, the seed decides which backends and
 * queues the streams get, and one run keeps that choice to its end.
 */
export const isRough = (runs: readonly SetUpFigures[], { kind }: Figure): boolean =>
  kind === "Load" && runs.length < MIN_SEEDS;

/** Reports whether a figure is {@link isRough}, unless it is a steady rate, or a time that the load has not changed. */
export function isAbout({ runs, figures }: Repeats, figure: Figure): boolean {
  if (!isRough(runs, figure)) return false;
  if (figure.isMoreBetter)
    return runs.some(({ intervals }) => {
      const [low, high] = intervals?.[figure.key] ?? [0, 0];
      return high - low > 2 * EQUAL_SPREAD * figures[figure.key].median;
    });
  const idle = figure.percentile && figures[`network.requestMs.p${figure.percentile}`];
  return !idle || Math.abs(figures[figure.key].median - idle.median) > UNCHANGED_TIME * idle.median;
}

/** Returns the requests of each run that a latency or a count of failures is about. */
export const requestsOf = ({ runs }: Repeats, { kind }: Figure): RequestFigures[] =>
  runs.flatMap((run) => (kind === "Load" ? (run.loaded ?? []) : run.network));

export const hasTooFewSamples = (setUp: Repeats, figure: Figure): boolean =>
  figure.percentile === 99 &&
  requestsOf(setUp, figure).some(({ requests, failedRequests }) => requests - failedRequests < P99_REQUESTS);

/** Returns the ends of the runs' intervals that count beside the range of their seeds. */
function intervalEnds(runs: readonly SetUpFigures[], { key, isMoreBetter }: Figure): number[] {
  const intervals = runs.map((run) => run.intervals?.[key]).filter((one) => one !== undefined);
  if (runs.length < MIN_SEEDS) return intervals.flat();
  // Unlike a rate, a latency jumps between backends or timeouts, and all seeds can fall on one side.
  return isMoreBetter || intervals.length === 0
    ? []
    : [0, 1].map((end) => median(intervals.map((one) => one[end])));
}

/** Returns the values that chance could give a figure. It is an estimate if further seeds could narrow it. */
export function plausibleRange(
  runs: readonly SetUpFigures[],
  figure: Figure,
): Range & { isEstimate: boolean } {
  const { median, min, max } = figureRange(runs, figure)!;
  const ends = isRough(runs, figure) ? [] : intervalEnds(runs, figure);
  return {
    median,
    min: Math.min(min, ...ends),
    max: Math.max(max, ...ends),
    isEstimate: runs.length < MIN_SEEDS && ends.length > 0,
  };
}

/** Compares a figure that both set-ups have. Returns null if further seeds could show a difference. */
export function differs(
  runs: readonly SetUpFigures[],
  others: readonly SetUpFigures[],
  figure: Figure,
): boolean | null {
  const [own, other] = [plausibleRange(runs, figure), plausibleRange(others, figure)];
  if (Math.abs(own.median - other.median) <= EQUAL_SPREAD * other.median) return false;
  if (isRough(runs, figure) || isRough(others, figure)) return null;
  if (own.min > other.max || own.max < other.min) return true;
  return own.isEstimate || other.isEstimate ? null : false;
}

function summaryOf(
  runs: readonly SetUpFigures[],
  firstRuns: readonly SetUpFigures[],
  figure: Figure,
): FigureSummary | null {
  const [own, first] = [figureRange(runs, figure), figureRange(firstRuns, figure)];
  if (own === null) return null;
  if (first === null) return { ...own, ratio: null, differs: null };
  return {
    ...own,
    ratio: first.median === 0 ? null : own.median / first.median,
    differs: differs(runs, firstRuns, figure),
  };
}

/** `kernel` has the figures of `--kernel` for each set-up, which come from its rounds and not from the seeds. */
export function summarize(runs: readonly SetUpFigures[], kernel: readonly Summaries[] = []): Repeats[] {
  const groups = bySetUp(runs);
  return groups.map((own, i) => ({
    parameters: withoutSeed(own[0].parameters),
    runs: own,
    figures: Object.fromEntries(
      FIGURES.flatMap((figure) => {
        const summary =
          figure.kind === "Kernel" ? kernel[i]?.[figure.key] : summaryOf(own, groups[0], figure);
        return summary == null ? [] : [[figure.key, summary]];
      }),
    ),
  }));
}
