/** Draws the median and the slowest request of a run, with a bar for each hop. */
import * as Plot from "@observablehq/plot";
import { shownRequests, spanCells } from "../../span-text.ts";
import type { LoadResult } from "../types.ts";

export type Legend = readonly (readonly [name: string, colour: string])[];

export type Panel = readonly [
  title: string,
  legend: Legend,
  plot: (run: LoadResult, width: number) => Plot.PlotOptions,
];

type Request = NonNullable<LoadResult["median"]>;

const LEGEND: Legend = [
  ["stays in a site", "var(--accent)"],
  ["crosses the WAN", "var(--slow)"],
];
const MAX_ROWS = 30;
const ROW_PX = 36;
const INDENT_PX = 10;
/** Plot estimates the width of a text for a narrower font than most systems have. */
const EM_PX = 15.5;
/** A narrower plot has the details only in its tooltips. */
const DETAIL_PX = 600;

/** Each name stands above its bar, so that both have the whole width of a phone. */
function waterfall(request: Request, width: number): Plot.PlotOptions {
  const hops = [{ ...request, depth: -1, startMs: 0 }, ...request.spans.slice(0, MAX_ROWS)];
  const rows = hops.map((hop, i) => {
    const [name, server, ms, detail] = spanCells(hop);
    const brief = `${name.trim()}: ${ms} ms`;
    const full = detail === "" ? brief : `${brief} (${detail})`;
    return {
      y: i * ROW_PX,
      x1: hop.startMs,
      x2: hop.startMs + hop.ms,
      stroke: LEGEND[hop.crosses ? 1 : 0][1],
      indent: Math.min((hop.depth + 1) * INDENT_PX, width / 4),
      text: width < DETAIL_PX ? brief : full,
      title: `${full}, on ${server}`,
    };
  });
  const bar = { y: "y", x1: "x1", x2: "x2", stroke: "stroke", title: "title" };
  return {
    width,
    height: rows.length * ROW_PX + 30,
    marginLeft: 12,
    marginRight: 20,
    marginTop: 0,
    x: { domain: [0, request.ms], label: null, grid: true },
    y: { type: "identity", axis: null },
    color: { type: "identity" },
    marks: [
      Plot.ruleY(rows, { ...bar, dy: 26, strokeWidth: 12, insetRight: -1 }),
      ...[...Map.groupBy(rows, ({ indent }) => indent)].map(([dx, same]) =>
        Plot.text(same, {
          y: "y",
          text: "text",
          title: "title",
          dx,
          dy: 11,
          frameAnchor: "left",
          textOverflow: "ellipsis-start",
          lineWidth: (width - dx) / EM_PX,
        }),
      ),
    ],
  };
}

export const waterfallsOf = (run: LoadResult): Panel[] =>
  shownRequests(run).map(([name, request]) => {
    const cut = request.spans.length > MAX_ROWS ? `, first ${MAX_ROWS} of ${request.spans.length} hops` : "";
    return [
      `The ${name} request, number ${request.request} (ms${cut})`,
      LEGEND,
      (_, width) => waterfall(request, width),
    ];
  });
