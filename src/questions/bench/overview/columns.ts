/** The columns of the first table. Each limit, backend and queue comes from the run that gave the figure beside it. */

import { numberText } from "../../../util/number-text.ts";
import { plural } from "../../../util/plural.ts";
import { sum } from "../../../util/sum.ts";
import type { TimePart } from "../../account/types.ts";
import { DOWNLOAD, type Figure, faultOf, figureAt, UPLOAD } from "../figures.ts";
import type { OverviewCell, OverviewColumn } from "../page/data.ts";
import { ABOUT, assumedMark, percentText, ratioText } from "../rows.ts";
import {
  differs,
  EQUAL_SPREAD,
  hasTooFewSamples,
  isAbout,
  plausibleRange,
  type Range,
  type Repeats,
  requestsOf,
  scaled,
  typicalRun,
} from "../summary.ts";
import type { QueueWait } from "../types.ts";

/** A set-up has no figures if no request reaches a server. */
export type Rows = readonly (Repeats | undefined)[];

const RULES = figureAt("path.rulesFirst");
const IDLE_MEAN = figureAt("network.meanRequestMs");
export const STREAMS = figureAt("loaded.goodputBitsPerSecond");
export const TOO_FEW = "too few";

/** The figures of the table, in its order. Only plots have room for the medians. */
const HEADINGS: Readonly<Record<string, OverviewColumn["heading"]>> = {
  [UPLOAD.key]: ["Goodput", "Mbit/s"],
  [DOWNLOAD.key]: ["Download", "Mbit/s"],
  [STREAMS.key]: ["All streams", "Mbit/s"],
  "network.requestMs.p50": ["Idle ms", "median"],
  "network.meanRequestMs": ["Idle ms", "mean"],
  "network.requestMs.p99": ["Idle ms", "p99"],
  "loaded.requestMs.p50": ["Loaded ms", "median"],
  "loaded.requestMs.p99": ["Loaded ms", "p99"],
  "network.failedRequests": ["Failed", "idle"],
  "loaded.failedRequests": ["Failed", "loaded"],
  [RULES.key]: ["Rules for the", "first packet"],
  "kernel.nsPerPacket": ["CPU µs", "per packet"],
  "kernel.nsPerConnection": ["CPU µs", "per conn."],
};

const streamCount = (setUps: Rows): number =>
  Math.max(0, ...setUps.map((one) => one?.runs[0].loaded?.streamBitsPerSecond.length ?? 0));

/** Beside the sum of several streams, each goodput says how many it covers. */
function headingOf(rows: Rows, figure: Figure): OverviewColumn["heading"] {
  const [name, unit] = HEADINGS[figure.key];
  const count = streamCount(rows);
  if (count < 2) return [name, unit];
  if (figure === STREAMS) return [plural(count, "stream"), unit];
  return [figure === UPLOAD ? "1 stream" : figure === DOWNLOAD ? "1 download" : name, unit];
}

const countsFailures = ({ key }: Figure): boolean => key.endsWith(".failedRequests");

/** Rules take no virtual time, so the other columns cannot tell such set-ups apart. */
function differOnlyInRules(a: Repeats, b: Repeats): boolean {
  const isUnlike = (figure: Figure): boolean =>
    figure.key in a.figures && figure.key in b.figures && differs(a.runs, b.runs, figure) === true;
  return a.figures[RULES.key].median !== b.figures[RULES.key].median && ![UPLOAD, IDLE_MEAN].some(isUnlike);
}

/** Returns the goodput in the direction of the load, the other figures that were measured, and failures and rules if they matter. */
export function mainFigures(setUps: readonly Repeats[], hasMedians: boolean): Figure[] {
  const [direction = "up"] = setUps.flatMap(({ runs }) => runs[0].loaded?.direction ?? []);
  return Object.keys(HEADINGS)
    .map(figureAt)
    .filter((figure) => {
      if (figure === UPLOAD) return direction !== "down";
      if (figure === DOWNLOAD) return direction !== "up";
      if (figure === STREAMS && streamCount(setUps) < 2) return false;
      if (figure === RULES)
        return setUps.some((a, i) => setUps.slice(i + 1).some((b) => differOnlyInRules(a, b)));
      const { key, percentile } = figure;
      if (percentile === 50 && !hasMedians) return false;
      return setUps.some(
        ({ figures }) => key in figures && (!countsFailures(figure) || figures[key].max > 0),
      );
    });
}

export const textCell = (text = "-"): OverviewCell => ({ text, spread: "" });

/** Returns why a set-up is of no use with some seed. */
const faultIn = ({ runs }: Repeats): string | undefined => runs.flatMap((run) => faultOf(run) ?? [])[0];

/** The streams of a broken path stall, so its requests would seem the fastest under load. */
export const isShown = (setUp: Repeats, { key, kind }: Figure): boolean =>
  key in setUp.figures && (kind !== "Load" || faultIn(setUp) === undefined);

export function limitOf(setUp: Repeats, rate: Figure): TimePart | undefined {
  const { network, loaded } = typicalRun(setUp, rate.key);
  if (rate !== STREAMS) return (rate === UPLOAD ? network.account : network.responseAccount)?.[0];
  // Streams on several paths may each have their own limit.
  return new Set(loaded?.streamBackends).size === 1 && loaded!.clients.length === 1
    ? loaded!.account[0]
    : undefined;
}

export const queueOf = (setUp: Repeats): QueueWait | undefined =>
  typicalRun(setUp, "loaded.requestMs.p50").loaded?.requestQueue ?? undefined;

const roughText = (value: number): string => value.toLocaleString("en-US", { maximumSignificantDigits: 2 });

export const aboutText = (value: number): string => `${ABOUT} ${roughText(value)}`;

/** A percentile can jump to the time of a retransmission. Beyond this spread, its median and ± would both mislead. */
const WIDE_SPREAD = 1 / 3;
export const RANGE_WORD = " to ";

/** Returns a range that is too wide for its median, or null. */
export const wideCell = ({ median, min, max }: Range, mark = ""): OverviewCell | null =>
  Math.max(median - min, max - median) > WIDE_SPREAD * median
    ? textCell(roughText(min) + RANGE_WORD + roughText(max) + mark)
    : null;

/** Returns a median with the distance to the farther end of its range, or a wide range alone. `mark` follows the figure. */
function spreadCell(
  { median, min, max }: Range,
  mark = "",
  format: (value: number) => string = numberText,
): OverviewCell {
  const margin = Math.max(median - min, max - median);
  return (
    wideCell({ median, min, max }, mark) ?? {
      text: format(median) + mark,
      spread: margin <= EQUAL_SPREAD * median ? "" : `±${roughText(margin)}`,
    }
  );
}

/** The times of a busy computer vary far more than the factors between interleaved rounds. */
function factorText({ figures }: Repeats, { key }: Figure): string {
  const { ratio, differs, interval } = figures[key];
  if (ratio === null) return "";
  if (differs === false) return "(no difference)";
  const [min, max] = interval ?? [ratio, ratio];
  if (!differs) return `(${ratioText(ratio)}x undecided)`;
  const { text, spread } = spreadCell({ median: ratio, min, max }, "x", ratioText);
  return `(${text}${spread && ` ${spread}`})`;
}

function figureCell(setUp: Repeats, figure: Figure, isFirst: boolean): OverviewCell {
  const { key, kind, unit, scale = 1 } = figure;
  if (hasTooFewSamples(setUp, figure)) return textCell(TOO_FEW);
  if (countsFailures(figure)) {
    // A median would hide the failures of a few seeds.
    const parts = requestsOf(setUp, figure);
    return textCell(percentText(sum(parts, (one) => one.failedRequests) / sum(parts, (one) => one.requests)));
  }
  const value = setUp.figures[key].median / scale;
  if (kind === "Kernel") return { text: numberText(value), spread: isFirst ? "" : factorText(setUp, figure) };
  const mark = assumedMark(setUp, unit);
  if (isAbout(setUp, figure)) return textCell(aboutText(value) + mark);
  return spreadCell(scaled(plausibleRange(setUp.runs, figure), scale), mark);
}

export function figureColumn(rows: Rows, figure: Figure): OverviewColumn {
  const first = rows.find((one) => one !== undefined);
  return {
    kind: "figure",
    heading: headingOf(rows, figure),
    cells: rows.map((one) =>
      one && isShown(one, figure) ? figureCell(one, figure, one === first) : textCell(),
    ),
  };
}

export const limitColumn = (rows: Rows, rate: Figure): OverviewColumn => ({
  kind: "text",
  heading: [HEADINGS[rate.key][0], "limit"],
  cells: rows.map((one) =>
    textCell(one === undefined || faultIn(one) ? "broken" : limitOf(one, rate)?.label),
  ),
});

export const machineOf = (backend = ""): string => backend.split("/")[0];

/** Returns the machine whose goodput the table has, with its share of the requests; nothing if the backends are alike. */
export function farthestBackend(setUp: Repeats, rate: Figure): string[] {
  const { network } = typicalRun(setUp, rate.key);
  if (!network.unequalBackends) return [];
  const machine = machineOf(rate === UPLOAD ? network.goodputBackend : network.responseBackend);
  const answered = sum(network.backends, ({ name, requests }) =>
    machineOf(name) === machine ? requests : 0,
  );
  return [`${machine}, with ${percentText(answered / network.requests)} of the requests`];
}
