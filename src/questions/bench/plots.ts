/** Chooses the plots of the benchmark's page: the samples of each set-up, and the figures along a numeric parameter. */

import type { Value } from "../../lab/file/value-range.ts";
import { parseDuration, parseRate, parseSize } from "../../lab/live/units.ts";
import { setUpText, variedNames } from "../set-ups.ts";
import { FIGURES, type Kind, titleOf } from "./figures.ts";
import type { CurvePlot, FigurePlot } from "./page/data.ts";
import type { Series } from "./series.ts";
import { type Repeats, typicalRun } from "./summary.ts";

const parsePlain = (text: string): number | null =>
  /^\d*\.?\d+%?$/.test(text) ? Number.parseFloat(text) : null;

/** Returns the numbers that values such as `10ms` stand for, if one kind of unit fits all. */
function numbersOf(values: readonly Value[]): number[] | null {
  const texts = values.map(String);
  const numbers = [parsePlain, parseDuration, parseRate, parseSize]
    .map((parse) => texts.map((text) => (text === "0" ? 0 : parse(text))))
    .find((all) => !all.includes(null));
  return (numbers as number[] | undefined) ?? null;
}

/** Returns a plot for each figure of a section that varies along a numeric parameter. */
export function plotsOf(setUps: readonly Repeats[], kind: Kind): FigurePlot[] {
  const names = variedNames(setUps);
  const [axis] = names
    .map((name) => ({ name, numbers: numbersOf(setUps.map(({ parameters }) => parameters[name])) }))
    .filter(({ numbers }) => numbers !== null)
    .sort((a, b) => new Set(b.numbers).size - new Set(a.numbers).size);
  // Two points would only repeat the table.
  if (axis === undefined || setUps.length < 3) return [];
  const others = names.filter((name) => name !== axis.name);
  return FIGURES.filter((figure) => figure.kind === kind).flatMap((figure) => {
    const { key, scale = 1 } = figure;
    const points = setUps.flatMap(({ parameters, figures }, i) => {
      if (!(key in figures)) return [];
      const { median, min, max } = figures[key];
      const range = kind === "Kernel" ? [median, median] : [min, max];
      return {
        x: axis.numbers![i],
        label: String(parameters[axis.name]),
        series: setUpText(parameters, others),
        median: median / scale,
        min: range[0] / scale,
        max: range[1] / scale,
      };
    });
    const values = new Set(points.flatMap(({ min, max }) => [min, max]));
    return values.size > 1 ? { title: titleOf(figure), axis: axis.name, points } : [];
  });
}

const CURVES: readonly (readonly [keyof Series, CurvePlot["kind"], string])[] = [
  ["upload", "rate", "Goodput to the server under load (Mbit/s)"],
  ["download", "rate", "Goodput from the server under load (Mbit/s)"],
  ["latency", "requests", "Request latency under load (ms)"],
  ["queue", "wait", "Wait in the longest queue (ms)"],
  ["loadedDistribution", "distribution", "Distribution of latency under load"],
  ["idleDistribution", "distribution", "Distribution of idle latency"],
];

/** Returns the plots of samples that are not all zero. Each set-up shows its typical run. */
export const curvePlotsOf = (setUps: readonly Repeats[]): CurvePlot[] =>
  CURVES.map(([key, kind, title]) => ({
    title,
    kind,
    curves: setUps.map((one) => typicalRun(one).series?.[key] ?? []),
  })).filter(({ curves }) => curves.flat().some(([x, y]) => x > 0 && y > 0));
