/** The plots of `--rate A,B`, for the page and the image: latency and failures against the rate. */
import * as Plot from "@observablehq/plot";
import { isCurve, type LoadRun, ratesOf } from "../comparison.ts";
import { curvesOf } from "../rates.ts";
import { backendColour } from "./plots.ts";
import type { Legend } from "./waterfall.ts";

const RANKS = [
  ["p99", "var(--slow)"],
  ["p95", "var(--marker)"],
  ["p50", "var(--accent)"],
] as const;
/** Rates that span this factor would crowd the start of a linear axis. */
const LOG_FACTOR = 16;

type Curve = readonly [name: string, colour: string, runs: readonly LoadRun[], y: (run: LoadRun) => number];
export type RatePanel = readonly [title: string, legend: Legend, plot: (width: number) => Plot.PlotOptions];

function panel(title: string, rates: readonly number[], curves: readonly Curve[]): RatePanel {
  const marks = curves.flatMap(([name, colour, runs, y]) => [
    Plot.line(runs, { x: "rate", y, stroke: colour, strokeWidth: 2 }),
    Plot.dot(runs, {
      x: "rate",
      y,
      fill: colour,
      r: 3.5,
      title: (run) => `${name} ${run.rate}/s: ${+y(run).toFixed(1)}`,
    }),
  ]);
  const highest = Math.max(...curves.flatMap(([, , runs, y]) => runs.map((run) => y(run) || 0)));
  const plot = (width: number): Plot.PlotOptions => ({
    width,
    height: 190,
    marginLeft: 52,
    marginRight: 28,
    marginBottom: 26,
    x: {
      type: rates.at(-1)! >= LOG_FACTOR * rates[0] ? "log" : "linear",
      domain: [rates[0], rates.at(-1)!],
      ticks: rates.filter((_, i) => i % Math.ceil((60 * rates.length) / width) === 0),
      tickFormat: (rate: number) => `${rate}/s`,
      label: null,
      inset: 10,
    },
    y: { label: null, grid: true, ticks: 4, tickSize: 0, domain: [0, highest || 1], nice: true },
    color: { type: "identity" },
    marks: [Plot.ruleY([0], { stroke: "var(--soft)" }), ...marks],
  });
  return [title, curves.length > 1 ? curves.map(([name, colour]) => [name, colour]) : [], plot];
}

const latency = (key: keyof LoadRun["requestMs"]) => (run: LoadRun) =>
  run.failed === run.sent ? Number.NaN : run.requestMs[key];
const failedPercent = ({ failed, sent }: LoadRun): number => (100 * failed) / sent;

/** Several set-ups get a plot for each percentile, and one has all percentiles in a single plot. */
export function ratePanels(runs: readonly LoadRun[]): RatePanel[] {
  if (!isCurve(runs)) return [];
  const [setUps, rates] = [curvesOf(runs, false), ratesOf(runs)];
  const ofSetUps = (y: Curve[3]): Curve[] =>
    setUps.map(([name, own], i) => [name, setUps.length > 1 ? backendColour(i) : "var(--lost)", own, y]);
  const latencies =
    setUps.length > 1
      ? RANKS.toReversed().map(([key]) => panel(`Latency ${key} by rate (ms)`, rates, ofSetUps(latency(key))))
      : [
          panel(
            "Latency of successful requests by rate (ms)",
            rates,
            RANKS.map(([key, colour]) => [key, colour, runs, latency(key)]),
          ),
        ];
  return [...latencies, panel("Failed requests by rate (%)", rates, ofSetUps(failedPercent))];
}
