/** The image of a benchmark: the figures that differ between its set-ups, or else the samples. */

import * as Plot from "@observablehq/plot";
import type { PageVerdict } from "../../../report/model.ts";
import { groupBy } from "../../../util/group-by.ts";
import {
  asBars,
  curveChart,
  haveBars,
  lineChart,
  strokeOf,
  valueLabel,
  valueText,
} from "../../bench/page/charts.ts";
import type { BenchPageData, FigurePlot, Overview, Point } from "../../bench/page/data.ts";
import { tickText } from "../../sweep/page/plots.ts";
import { namedRows } from "./rows.ts";
import { type LegendEntry, PANEL_WIDTH, Sheet, SOFT, textWidth } from "./sheet.ts";

/** As in the table, a smaller spread is omitted. */
const MIN_SPREAD = 0.01;
/** A whisker runs below its bar, which leaves room for the value at the end of the bar. */
const WHISKER = { offset: 9, tick: 2.5 };
const SPREAD_KEY = "Whiskers and bands show how far chance can move a figure.";
/** This many further conditions share a paragraph. */
const MAX_JOINED = 4;

const isSpread = ({ min, median, max }: Point): boolean => max - min > MIN_SPREAD * median;

function barChart(plot: FigurePlot): Plot.PlotOptions {
  const rows = groupBy(asBars(plot), ({ series }) => series).flatMap((group) => [
    ...(group[0].series === "" ? [] : [{ ...group[0], name: group[0].series, isHeading: true }]),
    ...group.map((point) => ({ ...point, name: point.label, isHeading: false })),
  ]);
  const { placed, frame, names } = namedRows(rows, PANEL_WIDTH);
  const bars = placed.filter(({ isHeading }) => !isHeading);
  const spreads = bars.filter(isSpread).map((bar) => {
    const y = bar.y + WHISKER.offset;
    return { ...bar, y, y1: y - WHISKER.tick, y2: y + WHISKER.tick };
  });
  const domain = [0, Math.max(...bars.map(({ max }) => max)) || 1];
  return {
    ...frame,
    marginRight: Math.max(...bars.map((bar) => textWidth(valueText(bar)))) + 12,
    x: {
      domain,
      nice: true,
      ticks: 4,
      grid: true,
      tickFormat: tickText,
      ...valueLabel(plot.unit),
      labelOffset: 38,
    },
    marks: [
      Plot.rect(bars, { x1: 0, x2: "median", y1: "y1", y2: "y2", fill: ({ x }) => strokeOf(x).stroke }),
      Plot.ruleY(spreads, { y: "y", x1: "min", x2: "max" }),
      ...["min", "max"].map((x) => Plot.ruleX(spreads, { x, y1: "y1", y2: "y2" })),
      Plot.text(bars, { x: "median", y: "y", text: valueText, textAnchor: "start", dx: 6 }),
      names,
    ],
  };
}

const legendOf = (names: readonly string[]): LegendEntry[] =>
  names.flatMap((name, i) => (name === "" ? [] : [[name, strokeOf(i).stroke, strokeOf(i).strokeDasharray]]));

function addFigures(sheet: Sheet, plots: readonly FigurePlot[]): void {
  const isBars = haveBars(plots);
  const lines = isBars ? [] : plots;
  const series = [...new Set(lines.flatMap(({ points }) => points.map((point) => point.series)))];
  const chartOf = (plot: FigurePlot): Plot.PlotOptions =>
    isBars ? barChart(plot) : lineChart(plot, PANEL_WIDTH, series);
  sheet.legend(legendOf(series));
  sheet.panels(plots.map((plot) => ({ title: plot.title, chart: chartOf(plot) })));
}

/** Returns the columns that have one value in all rows, and which therefore have no plot. */
function equalFigures({ columns }: Overview): string {
  const texts = columns.flatMap(({ kind, heading, cells }) => {
    const values = [...new Set(cells.map(({ text, spread }) => `${text} ${spread}`.trim()))];
    const isShown = kind !== "parameter" && values.length === 1 && values[0] !== "-";
    return isShown ? `${heading.join(" ").trim()}: ${values[0]}` : [];
  });
  if (texts.length === 0) return "";
  return `${columns[0].cells.length > 1 ? "Equal in all set-ups: " : ""}${texts.join("; ")}.`;
}

export function benchImage(data: BenchPageData, verdict: PageVerdict): string {
  const { file, command, overview, mainPlots, legend, curvePlots, heading } = data;
  const sheet = new Sheet(`Benchmark of ${file}`, verdict);
  sheet.text(equalFigures(overview));
  sheet.gap();
  if (mainPlots.length > 0) addFigures(sheet, mainPlots);
  else {
    sheet.legend(legendOf(legend));
    sheet.panels(
      curvePlots.map((plot) => ({
        title: plot.title,
        chart: curveChart(plot, [...legend.keys()], PANEL_WIDTH),
      })),
    );
  }
  sheet.gap();
  const hasSpread = mainPlots.some(({ points }) => points.some(isSpread));
  const conditions = heading.length > MAX_JOINED ? heading : [heading.join("; ")];
  for (const text of [hasSpread ? SPREAD_KEY : "", ...overview.remarks, ...conditions])
    sheet.text(text, SOFT);
  sheet.gap();
  sheet.text(command, SOFT);
  return sheet.toString();
}
