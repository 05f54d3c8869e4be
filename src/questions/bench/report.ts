/** The content of `meshwire bench --report`, and its Markdown. */

import { escaped, list, markdownReport, tableLine } from "../../util/markdown.ts";
import { setUpText, variedNames } from "../set-ups.ts";
import { rowTexts } from "./layout.ts";
import type { BenchPageData, Overview } from "./page/data.ts";
import { backendBarsOf, curvePlotsOf, mainPlotsOf, plotsOf } from "./plots.ts";
import { splitEqual } from "./rows.ts";
import { type Repeats, typicalRun } from "./summary.ts";
import { tableOf } from "./table.ts";

/** An image has no tables, so it plots equal figures if nothing differs. */
export function reportOf(
  setUps: readonly Repeats[],
  about: Pick<BenchPageData, "file" | "command" | "verdict" | "overview" | "notes">,
  isImage = false,
): BenchPageData {
  const { heading, parameters, sections } = tableOf(setUps, isImage);
  const named = parameters.map(rowTexts);
  const [mainPlots, curvePlots] = [mainPlotsOf(setUps), curvePlotsOf(setUps)];
  return {
    ...about,
    legend: setUps.map((one) =>
      setUpText({ ...one.parameters, seed: typicalRun(one).seed }, [
        ...variedNames(setUps),
        ...(one.runs.length > 1 ? ["seed"] : []),
      ]),
    ),
    mainPlots: isImage && mainPlots.length + curvePlots.length === 0 ? mainPlotsOf(setUps, true) : mainPlots,
    curvePlots,
    backends: backendBarsOf(setUps),
    heading: isImage ? heading.slice(2) : heading,
    columns: named[0]?.map((_, i) => named.map((row) => row[i]).join(", ")) ?? ["Figure", "Result"],
    // The emulator's CPU time says nothing about the network that a report describes.
    sections: sections
      .filter(({ kind }) => kind !== "Emulator")
      .map(({ kind, title, rows, remarks }) => ({
        title,
        rows: splitEqual(rows).differing.map(rowTexts),
        equal: splitEqual(rows).equal.map(rowTexts),
        remarks,
        plots: plotsOf(setUps, kind),
      })),
  };
}

const overviewLines = ({ columns }: Overview): string[] =>
  [
    columns.map(({ heading }) => escaped(heading.join(" ").trim())),
    columns.map(({ kind }) => (kind === "figure" ? "---:" : "---")),
    ...columns[0].cells.map((_, row) =>
      columns.map(({ cells }) => escaped(`${cells[row].text} ${cells[row].spread}`.trimEnd())),
    ),
  ].map(tableLine);

export function markdownOf({
  file,
  command,
  verdict,
  overview,
  heading,
  columns,
  sections,
  notes,
}: BenchPageData): string {
  return markdownReport({ title: `Benchmark of ${file}`, verdict, command }, [
    overviewLines(overview),
    list(overview.remarks),
    ...(overview.limits.length === 0 ? [] : [["Limits:"], list(overview.limits)]),
    ["Conditions:"],
    list(heading),
    sections.length === 0
      ? []
      : [
          tableLine(columns.map(escaped)),
          tableLine(columns.map(() => "---")),
          ...sections.flatMap(({ title, rows, equal }) => [
            tableLine(columns.map((_, i) => (i === 0 ? `**${escaped(title)}**` : ""))),
            ...[...rows, ...equal].map((row) =>
              tableLine(row.map((text) => escaped(text).replace(/^ {2}/, "&emsp;"))),
            ),
          ]),
        ],
    list([...sections.flatMap(({ remarks }) => remarks), ...notes]),
  ]);
}
