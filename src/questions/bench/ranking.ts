/** Chooses the figures that decide a comparison, and the set-ups for which further seeds could decide them. */

import { FIGURES, type Figure } from "./figures.ts";
import { CLOSE, differs, hasRandomPath, plausibleRange, type Repeats } from "./summary.ts";

/** A second rate is worth a line if it is this far from the goodput in some set-up, beyond their spread. */
const OTHER_RATE = 0.05;
/** Medians that are closer than this fraction, and within their spread, are not worth further runs. */
const NEGLIGIBLE = 0.03;

export interface Criterion {
  readonly name: string;
  readonly figure: Figure;
  isEqual(a: Repeats, b: Repeats): boolean;
}

const distance = (a: number, b: number): number => Math.abs(a - b) / Math.max(a, b) || 0;

/** Returns the set-ups that have a figure, the best first. */
export const rankedBy = (setUps: readonly Repeats[], { key, isMoreBetter }: Figure): Repeats[] =>
  setUps
    .filter(({ figures }) => key in figures)
    .sort((a, b) => (isMoreBetter ? -1 : 1) * (a.figures[key].median - b.figures[key].median));

function criterion(name: string, key: string): Criterion {
  const figure = FIGURES.find((one) => one.key === key)!;
  const isEqual = (a: Repeats, b: Repeats): boolean => {
    const verdict = differs(a.runs, b.runs, figure);
    const gap = distance(a.figures[key].median, b.figures[key].median);
    return verdict !== true && gap <= (verdict === false ? CLOSE : NEGLIGIBLE);
  };
  return { name, figure, isEqual };
}

/** Returns goodput and latency, and each further figure that says something else. */
export function criteriaOf(setUps: readonly Repeats[]): Criterion[] {
  const goodput = criterion("goodput", "network.goodputBitsPerSecond");
  const [direction] = setUps.flatMap(({ runs }) => runs[0].loaded?.direction ?? []);
  const isOtherRate = ({ figure }: Criterion): boolean =>
    rankedBy(setUps, figure).some(({ runs, figures }) => {
      if (!(goodput.figure.key in figures)) return true;
      const [own, main] = [figure, goodput.figure].map((one) => plausibleRange(runs, one));
      return distance(own.median, main.median) > OTHER_RATE && (own.min > main.max || own.max < main.min);
    });
  const separates = ({ figure }: Criterion): boolean => {
    const [best, ...others] = rankedBy(setUps, figure);
    return others.some((one) => differs(one.runs, best.runs, figure));
  };
  const ofRequests = (section: string, latency: string, failures: string): Criterion[] => {
    const median = criterion(latency, `${section}.requestMs.p50`);
    const tail = criterion(`p95 of ${latency}`, `${section}.requestMs.p95`);
    const failed = criterion(failures, `${section}.failedRequests`);
    return [
      median,
      ...(!separates(median) && separates(tail) ? [tail] : []),
      ...(setUps.some(({ figures }) => figures[failed.figure.key]?.median > 0) ? [failed] : []),
    ];
  };
  const responses = [criterion("goodput of responses", "network.responseBitsPerSecond")].filter(isOtherRate);
  const loadedName = `goodput under load${direction === "both" ? ", sum of both directions" : ""}`;
  return [
    ...(direction === "down" ? [...responses, goodput] : [goodput, ...responses]),
    ...[criterion(loadedName, "loaded.goodputBitsPerSecond")].filter(isOtherRate),
    ...ofRequests("loaded", "latency under load", "failed requests under load"),
    ...ofRequests("network", "idle latency", "failed requests"),
  ].filter(({ figure }) => rankedBy(setUps, figure).length > 0);
}

/** Returns the set-ups with a random path whose comparison with the first, or for the first place, is undecided. */
export function undecidedSetUps(setUps: readonly Repeats[]): Repeats[] {
  // A few failures more or less would not change the choice.
  const criteria = criteriaOf(setUps).filter(({ figure }) => figure.unit !== undefined);
  const undecided = criteria.flatMap(({ figure, isEqual }) => {
    const ranked = rankedBy(setUps, figure);
    const pairs = [
      ranked.slice(0, 2),
      ...(ranked.includes(setUps[0]) ? ranked : []).map((one) => [setUps[0], one]),
    ];
    return pairs.filter(([a, b = a]) => differs(a.runs, b.runs, figure) === null && !isEqual(a, b)).flat();
  });
  return [...new Set(undecided)].filter(({ runs }) => runs.some(hasRandomPath));
}
