/** The heat map and the line plots of a sweep. Every mark has a text, a symbol or a dash pattern besides its colour. */

import * as Plot from "@observablehq/plot";
import { groupBy } from "../../../util/group-by.ts";
import { type SweepResult, type Tally, tally, tallyText } from "../result.ts";

/** A parameter, or the seed, with its values in order. */
export interface Axis {
  readonly name: string;
  readonly values: readonly string[];
}

/** The results that one cell of a heat map stands for. */
export interface Cell extends Tally {
  readonly x: string;
  readonly y: string;
  readonly label: string;
  readonly results: readonly SweepResult[];
}

const CHARACTER_WIDTH = 7.5;
const ROW_HEIGHT = 30;
export const DASHES = ["", "7 3", "2 3", "9 3 2 3", "12 5"];
export const STYLE = { fontSize: "13px", background: "transparent" };

export const valueOn = (axis: Axis | null, { parameters, seed }: SweepResult): string =>
  axis === null ? "" : String(axis.name === "seed" ? seed : parameters[axis.name]);

/** Estimates the width of the longest text, in pixels. */
export const widthOf = (texts: readonly string[]): number =>
  Math.max(...texts.map(({ length }) => length)) * CHARACTER_WIDTH;
const symbolOf = ({ passed, judged }: Tally): string =>
  judged === 0 ? "" : passed === judged ? "✓ " : passed === 0 ? "✗ " : "◐ ";
const fillOf = ({ passed, judged }: Tally): string =>
  judged === 0 ? "var(--error)" : `color-mix(in oklab, var(--pass) ${(100 * passed) / judged}%, var(--fail))`;

/** Draws pass rates over two axes. Its cells are buttons that call `select`. */
export function heatMap(
  results: readonly SweepResult[],
  x: Axis,
  y: Axis | null,
  select: (cell: Cell, element: Element) => void,
): Element {
  const cells = groupBy(results, (result) => JSON.stringify([valueOn(x, result), valueOn(y, result)])).map(
    (group): Cell => {
      const label = [x, y]
        .flatMap((axis) => (axis === null ? [] : `${axis.name}=${valueOn(axis, group[0])}`))
        .join(" ");
      return { x: valueOn(x, group[0]), y: valueOn(y, group[0]), label, results: group, ...tally(group) };
    },
  );
  const textOf = (cell: Cell): string => symbolOf(cell) + tallyText(cell);
  const rows = y?.values ?? [""];
  const marginLeft = y === null ? 4 : widthOf(rows) + 40;
  const plot = plotted({
    marginLeft,
    marginRight: 4,
    marginTop: 46,
    marginBottom: 4,
    width: marginLeft + 4 + x.values.length * (widthOf([...x.values, ...cells.map(textOf)]) + 18),
    height: 50 + rows.length * ROW_HEIGHT,
    x: {
      type: "band",
      domain: x.values,
      label: x.name,
      axis: "top",
      padding: 0.04,
      tickSize: 0,
      labelOffset: 40,
    },
    y: {
      type: "band",
      domain: rows,
      label: y?.name ?? null,
      axis: y === null ? null : "left",
      padding: 0.08,
      tickSize: 0,
    },
    color: { type: "identity" },
    marks: [
      Plot.cell(cells, { x: "x", y: "y", fill: fillOf, rx: 3, className: "cells" }),
      Plot.text(cells, { x: "x", y: "y", text: textOf, fill: "currentColor", pointerEvents: "none" }),
    ],
  });
  for (const [i, element] of plot.querySelectorAll(".cells rect").entries()) {
    const { label, passed, judged, errors } = cells[i];
    element.setAttribute("tabindex", "0");
    element.setAttribute("role", "button");
    element.setAttribute(
      "aria-label",
      `${label}: ${passed} of ${judged} passed${errors > 0 ? `, ${errors} without a verdict` : ""}`,
    );
    element.addEventListener("click", () => select(cells[i], element));
    element.addEventListener("keydown", (event) => {
      if (!["Enter", " "].includes((event as KeyboardEvent).key)) return;
      event.preventDefault();
      select(cells[i], element);
    });
  }
  return plot;
}

/** Returns at most seven characters, such as `2.5M`, `0.125` or `5e-6`, so that an axis label fits its margin. */
export function tickText(value: number): string {
  const size = Math.abs(value);
  if (size >= 1e15 || (size > 0 && size < 0.001)) return Number(value.toPrecision(3)).toExponential();
  const power = Math.max(0, Math.floor(Math.log10(size) / 3));
  return `${Number((value / 1000 ** power).toPrecision(4))}${["", "k", "M", "G", "T"][power]}`;
}

/** Draws the mean of a value along `x`, with one line for each value of `series`. Runs without the value are left out. */
export function linePlot(
  results: readonly SweepResult[],
  x: Axis,
  series: Axis | null,
  label: string,
  read: (result: SweepResult) => number | undefined,
): Element {
  const known = results.filter((result) => read(result) !== undefined);
  const points = groupBy(known, (result) =>
    JSON.stringify([valueOn(x, result), valueOn(series, result)]),
  ).map((group) => ({
    x: valueOn(x, group[0]),
    series: series === null ? "" : `${series.name}=${valueOn(series, group[0])}`,
    y: group.reduce((sum, result) => sum + read(result)!, 0) / group.length,
  }));
  const lines = groupBy(points, (point) => point.series);
  return plotted({
    width: Math.max(400, 70 + x.values.length * (widthOf(x.values) + 12)),
    height: 260,
    marginLeft: 64,
    marginTop: 28,
    marginBottom: 44,
    x: { type: "point", domain: x.values, label: x.name },
    y: { label, grid: true, zero: true, nice: true, tickFormat: tickText },
    color: { type: "categorical", domain: lines.map(([first]) => first.series) },
    symbol: {
      legend: series !== null,
      domain: lines.map(([first]) => first.series),
      style: STYLE,
    } as Plot.ScaleOptions,
    marks: [
      ...lines.map((line, i) =>
        Plot.line(line, { x: "x", y: "y", stroke: "series", strokeDasharray: DASHES[i % DASHES.length] }),
      ),
      Plot.dot(points, {
        x: "x",
        y: "y",
        stroke: "series",
        symbol: "series",
        r: 4.5,
        title: (point) => `${point.series} ${x.name}=${point.x}: ${point.y}`,
      }),
    ],
  });
}

/** Draws a chart for a page. */
export function plotted(options: Plot.PlotOptions): Element {
  const plot = Plot.plot({ ...options, style: STYLE });
  // Plot labels its groups, but ARIA allows a label only on an element with a role.
  for (const group of plot.querySelectorAll("g[aria-label]")) group.setAttribute("role", "group");
  return plot;
}
