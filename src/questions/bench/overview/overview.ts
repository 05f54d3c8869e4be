/** The first table of a benchmark, with a row for each set-up. It gives no advice, because a parameter need not be a choice. */

import type { ParameterValues } from "../../../lab/file/parameters.ts";
import { costsOf } from "../../conditions/text.ts";
import { scopedTexts, setUpText, variedNames, withScope } from "../../set-ups.ts";
import type { Figure } from "../figures.ts";
import type { Overview, OverviewColumn } from "../page/data.ts";
import { P99_REQUESTS } from "../request.ts";
import { ASSUMED_MARK } from "../rows.ts";
import { bySetUp, MIN_SEEDS, type Repeats, withoutSeed } from "../summary.ts";
import { streamsText } from "../table.ts";
import {
  ABOUT,
  DOWNLOAD,
  farthestBackend,
  faultIn,
  figureColumn,
  limitColumn,
  limitOf,
  mainFigures,
  queueOf,
  RANGE_WORD,
  STREAMS,
  TOO_FEW,
  textCell,
  UPLOAD,
} from "./columns.ts";

/** A remark, and its short form if it has one. */
type Entry = readonly [remark: string, hint?: string];

function definitionsOf(setUps: readonly Repeats[], rate: Figure): Entry {
  const loads = setUps
    .flatMap(({ runs }) => runs.flatMap(({ loaded }) => loaded ?? []))
    .map((one) => streamsText(one) || `${one.requestsPerSecond} requests per second`);
  const farthest = scopedTexts(setUps, (one) => farthestBackend(one, rate))
    .map(withScope)
    .join("; ");
  const remark = [
    `Goodput is that of one connection${farthest && ` to the most distant backend: ${farthest}`}.`,
    "Times are those of a request on a new connection.",
    ...(loads.length > 0 ? [`The load is ${[...new Set(loads)].join(" or ")}.`] : []),
  ].join(" ");
  return farthest === "" ? [remark] : [remark, "Goodput is that of the most distant backend."];
}

/** Returns what the marks in the cells mean. */
function marksOf(setUps: readonly Repeats[], columns: readonly OverviewColumn[], advises: boolean): Entry[] {
  const assumed = setUps
    .flatMap(({ runs }) => runs.flatMap(({ conditions }) => costsOf(conditions)))
    .flatMap(({ text, isAssumed }) => (isAssumed ? text : []));
  const cells = columns.flatMap((column) => (column.kind === "figure" ? column.cells : []));
  const entries: Entry[] = [];
  if (cells.some(({ text }) => text.startsWith(ABOUT))) {
    const seeds = setUps.every(({ runs }) => runs.length === 1) ? "One seed" : "Too few seeds";
    const advice = `${seeds}. To rank figures under load, add --set seed=1..${MIN_SEEDS}.`;
    entries.push([advises ? advice : `${seeds}, so figures with "${ABOUT}" cannot be ranked.`, advice]);
  }
  for (const text of new Set(assumed))
    entries.push([`${ASSUMED_MARK} ${text}.`, `${ASSUMED_MARK} The cost of encryption is assumed.`]);
  if (cells.some(({ text }) => text === TOO_FEW)) {
    const need = `${TOO_FEW}: p99 needs ${P99_REQUESTS} responses.`;
    entries.push([advises ? `${need} For more under load, raise --duration or --rate.` : need, need]);
  }
  const hasRange = cells.some(({ text }) => text.includes(RANGE_WORD));
  if (hasRange || cells.some(({ spread }) => spread.includes("±"))) {
    const meaning = `±${hasRange ? " or a range" : ""} is how far chance can move a figure.`;
    entries.push([`${meaning} Do not rank rows that overlap.`, meaning]);
  }
  // A timeout of a second or more hides the wait in any queue, so a longer queue can leave p99 unchanged.
  if (
    setUps.some(({ runs }) =>
      runs.some(({ loaded }) => loaded && loaded.requestsWithLoss > loaded.requests / P99_REQUESTS),
    )
  ) {
    const loss = "Requests lost packets under load, so p99 includes retransmissions.";
    entries.push([loss, "Loaded p99 includes retransmissions."]);
  }
  return entries;
}

/** Returns each limit with its place and its setting. */
function limitsOf(setUps: readonly Repeats[]): string[] {
  const lines = (name: string, causeOf: (one: Repeats) => string | undefined): string[] =>
    scopedTexts(setUps, (one) => [causeOf(one) ?? []].flat()).map(
      ({ text, scope }) => `${name}${scope && ` with ${scope}`}: ${text}`,
    );
  return [
    ...lines("goodput", (one) => limitOf(one, UPLOAD)?.cause),
    ...lines("download", (one) => limitOf(one, DOWNLOAD)?.cause),
    ...lines("all streams", (one) => limitOf(one, STREAMS)?.cause),
    ...lines("latency under load", (one) => queueOf(one)?.queue),
  ];
}

export const parameterColumns = (
  rows: readonly { readonly parameters: ParameterValues }[],
): OverviewColumn[] =>
  variedNames(rows).map((name) => ({
    kind: "parameter",
    heading: ["", name],
    cells: rows.map(({ parameters }) => textCell(String(parameters[name]))),
  }));

/**
 * `planned` also has the runs without figures. `warnings` are sentences about what the figures do not show. Without
 * `advises`, the remarks name no options, which the reader of an image cannot use.
 */
export function overviewOf(
  setUps: readonly Repeats[],
  planned: readonly { readonly parameters: ParameterValues }[] = setUps,
  warnings: readonly string[] = [],
  advises = true,
): Overview {
  const all = bySetUp(planned).map(([{ parameters }]) => ({ parameters: withoutSeed(parameters) }));
  const names = variedNames(all);
  const rows = all.map(({ parameters }) =>
    setUps.find((one) => names.every((name) => one.parameters[name] === parameters[name])),
  );
  const figures = mainFigures(setUps);
  const [rate] = figures;
  const columns = [
    ...parameterColumns(all),
    ...figures.map((figure) => figureColumn(rows, figure)),
    limitColumn(rows, rate),
  ];
  const broken = setUps
    .filter(faultIn)
    .map((one) => `${setUpText(one.parameters, names) || "The path"} is broken: ${faultIn(one)}.`);
  const [definitions, marks] = [definitionsOf(setUps, rate), marksOf(setUps, columns, advises)];
  return {
    columns,
    remarks: [...warnings, ...broken, ...[definitions, ...marks].map(([remark]) => remark)],
    warnings: [...warnings, ...broken],
    hints: [...new Set([...marks, definitions].flatMap(([, hint]) => hint ?? []))],
    limits: limitsOf(setUps),
  };
}
