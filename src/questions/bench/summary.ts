/** Treats seeds as repeats of a set-up, and decides which figures differ from those of the first set-up. */

import type { ParameterValues } from "../../lab/file/parameters.ts";
import { groupBy } from "../../util/group-by.ts";
import { median } from "../../util/median.ts";
import { isRandom } from "../conditions/links.ts";
import { FIGURES, type Figure, type FigureSummary, type SetUpFigures, valueAt } from "./figures.ts";

/** Medians that are closer than this fraction count as equal. */
const EQUAL_SPREAD = 0.01;
/** The ranges of two equal set-ups with five seeds each fail to overlap once in 126 comparisons. */
export const MIN_SEEDS = 5;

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

/** Reports whether a set-up has random links, and too few seeds to show how much they vary its figures. */
export const lacksSeeds = (runs: readonly SetUpFigures[]): boolean =>
  runs.length < MIN_SEEDS && runs.some(({ conditions }) => conditions.links.some(isRandom));

/**
 * Reports whether drops at a full queue decide a figure of the requests under load, with too few seeds to show that.
 * Which request meets a drop is chance, also on a link without random loss.
 */
function restsOnDrops(runs: readonly SetUpFigures[], { kind, tail }: Figure): boolean {
  if (kind !== "Load" || tail === undefined || runs.length >= MIN_SEEDS) return false;
  // Half as many as the tail holds can fill it with another seed.
  return runs.some(({ loaded }) => loaded !== null && loaded.requestsWithLoss > (loaded.requests * tail) / 2);
}

function figureRange(runs: readonly SetUpFigures[], { key, kind }: Figure): Range | null {
  const range = rangeOf(runs.map((run) => valueAt(run, key)).filter((value) => typeof value === "number"));
  const [{ spread }] = runs;
  // The emulator's repeats are its rounds.
  return range && kind === "Emulator" && spread ? { ...range, min: spread.minNs, max: spread.maxNs } : range;
}

function summaryOf(
  runs: readonly SetUpFigures[],
  firstRuns: readonly SetUpFigures[],
  figure: Figure,
): FigureSummary | null {
  const [own, first] = [figureRange(runs, figure), figureRange(firstRuns, figure)];
  if (own === null) return null;
  if (first === null) return { ...own, ratio: null, differs: null };
  const isVirtual = figure.kind === "Network" || figure.kind === "Load";
  const isApart =
    Math.abs(own.median - first.median) > EQUAL_SPREAD * first.median &&
    (own.min > first.max || own.max < first.min);
  const mayBeChance = [runs, firstRuns].some(
    (some) => (isVirtual && lacksSeeds(some)) || (isApart && restsOnDrops(some, figure)),
  );
  return {
    ...own,
    ratio: first.median === 0 ? null : own.median / first.median,
    differs: mayBeChance ? null : isApart,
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
