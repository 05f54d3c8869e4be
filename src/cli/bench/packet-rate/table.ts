/** The table of packet rates, with its remarks and plots. */

import { type DropCount, lossText } from "../../../questions/bench/delivery.ts";
import { spreadCell, textCell } from "../../../questions/bench/overview/columns.ts";
import { parameterColumns } from "../../../questions/bench/overview/overview.ts";
import type {
  FigurePlot,
  Overview,
  OverviewCell,
  OverviewColumn,
} from "../../../questions/bench/page/data.ts";
import { plotOfRanges } from "../../../questions/bench/plots.ts";
import { percentText } from "../../../questions/bench/rows.ts";
import type { Range } from "../../../questions/bench/summary.ts";
import { scopedTexts, withScope } from "../../../questions/set-ups.ts";
import { plural } from "../../../util/plural.ts";
import type { Rate } from "../measure.ts";
import type { RateResult, Rates } from "./measure.ts";

const MAX_MISSES = 6;
const UNIT = "packets/s";
const RATES: readonly (readonly [title: string, pick: (rates: Rates) => Rate])[] = [
  ["Flow cache", (rates) => rates],
  ["No flow cache", ({ uncached }) => uncached],
];

const roundsOf = ({ packetsPerSecond, spread }: Rate): Range => ({
  median: packetsPerSecond,
  min: 1e9 / spread.maxNs,
  max: 1e9 / spread.minNs,
});

/** Further digits of a CPU time would be noise. */
const rounded = (range: Range): Range => ({ ...range, median: Number(range.median.toPrecision(3)) });

/** Returns the endpoints and the traffic, with the set-ups that have each. */
export const trafficLines = (results: readonly RateResult[], flows: number): string[] =>
  scopedTexts(results, ({ from, to }) => {
    const packets = to.endsWith("/udp") ? "datagrams" : "TCP segments and their ACKs";
    return [`${from} -> ${to}, ${plural(flows, "flow")} of ${packets}`];
  }).map(withScope);

/** Returns what makes the rates of a set-up low, or unlike those of its whole path. */
function caveatsOf({ figures, omitsCipher }: RateResult): string[] {
  if (figures === null) return [];
  const { flows, flowsWanted, receivers, sent, arrived, resent, losses, refusals, flowCache } = figures;
  const because = (drops: readonly DropCount[]): string =>
    drops.length > 0 ? `: ${lossText(drops[0])}` : "";
  return [
    ...flowCache.misses
      .slice(0, MAX_MISSES)
      .map(({ place, reason }) => `The cache misses at ${place}: ${reason}`),
    omitsCipher && "Nothing reads the ciphertext, so the rates omit the cipher",
    flows < flowsWanted && `${flowsWanted - flows} of ${flowsWanted} connections failed${because(refusals)}`,
    (arrived < sent || resent > 0) && `The rates include lost packets${because(losses)}`,
    flows > 1 && receivers.length === flows && "Each flow has its own server, so more --flows may reach more",
  ].filter((text) => typeof text === "string");
}

export function rateOverview(
  results: readonly RateResult[],
  captures: boolean,
  warnings: readonly string[] = [],
  advises = true,
): Overview {
  const column = (
    heading: OverviewColumn["heading"],
    cellOf: (rates: Rates) => OverviewCell,
  ): OverviewColumn => ({
    kind: "figure",
    heading,
    cells: results.map(({ figures }) => (figures === null ? textCell() : cellOf(figures))),
  });
  const columns = [
    ...parameterColumns(results),
    ...RATES.map(([title, pick]) =>
      column([title, UNIT], (rates) => spreadCell(rounded(roundsOf(pick(rates))))),
    ),
    ...(results.some(({ figures }) => figures !== null && figures.flows < figures.flowsWanted)
      ? [column(["Failed", "flows"], ({ flows, flowsWanted }) => textCell(String(flowsWanted - flows)))]
      : []),
    column(["Payload", "bytes"], ({ bytes }) => textCell(String(bytes))),
    column(["Cache", "hits"], ({ flowCache }) => textCell(percentText(flowCache.hitRate))),
    column(["Server", "sockets"], ({ receivers }) => textCell(String(receivers.length))),
  ];
  const remarks = [
    ...warnings,
    `These are meshwire's packets per CPU second on this computer${captures ? ", while it captures all interfaces" : ""}. They do not predict Linux${advises ? "; --kernel measures that" : ""}.`,
    "± or a range covers five rounds. Runs on a busy computer differ by more.",
    ...scopedTexts(results, caveatsOf).map((one) => `${withScope(one)}.`),
  ];
  return { columns, remarks, warnings, hints: [], limits: [] };
}

/** Only an image has plots of a single set-up. */
export const ratePlots = (results: readonly RateResult[], isImage = false): FigurePlot[] =>
  RATES.map(([label, pick]) =>
    plotOfRanges(
      results,
      { label, unit: UNIT },
      ({ figures }) => figures && rounded(roundsOf(pick(figures))),
    ),
  ).filter(({ points }) => points.length > (isImage ? 0 : 1));
