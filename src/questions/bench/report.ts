/** The content of `meshwire bench --report`, and its Markdown. */

import { setUpText, variedNames } from "../set-ups.ts";
import { rowTexts } from "./layout.ts";
import type { BenchPageData } from "./page/data.ts";
import { curvePlotsOf, plotsOf } from "./plots.ts";
import { splitEqual } from "./rows.ts";
import { type Repeats, typicalRun } from "./summary.ts";
import { tableOf } from "./table.ts";

export function reportOf(
  setUps: readonly Repeats[],
  about: Pick<BenchPageData, "file" | "command" | "answer" | "notes">,
): BenchPageData {
  const { heading, parameters, sections } = tableOf(setUps);
  const named = parameters.map(rowTexts);
  return {
    ...about,
    legend: setUps.map((one) =>
      setUpText({ ...one.parameters, seed: typicalRun(one).seed }, [
        ...variedNames(setUps),
        ...(one.runs.length > 1 ? ["seed"] : []),
      ]),
    ),
    curvePlots: curvePlotsOf(setUps),
    heading,
    columns: named[0]?.map((_, i) => named.map((row) => row[i]).join(", ")) ?? ["Figure", "Result"],
    sections: sections.map(({ kind, title, rows, remarks }) => ({
      title,
      rows: splitEqual(rows).differing.map(rowTexts),
      equal: splitEqual(rows).equal.map(rowTexts),
      remarks,
      plots: plotsOf(setUps, kind),
    })),
  };
}

/** Keeps text from becoming markup. The `code` of messages stays, unless it could end a cell or start a tag. */
const escaped = (text: string): string =>
  text
    .replace(/\s*\n\s*/g, " ")
    .replace(/(?<![`\\])`[^`|<]+`(?!`)|[\\`*_[\]<|&~]|^[-+#>]/g, (part) =>
      part.length > 1 ? part : `\\${part}`,
    );

const tableLine = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;

export function markdownOf({
  file,
  command,
  answer,
  heading,
  columns,
  sections,
  notes,
}: BenchPageData): string {
  const list = (lines: readonly string[]): string[] => lines.map((line) => `- ${escaped(line)}`);
  const blocks = [
    [`# Benchmark of ${escaped(file)}`],
    ...answer.flatMap(({ text, items }) => [[escaped(text)], ...(items.length > 0 ? [list(items)] : [])]),
    ["Conditions:"],
    list(heading),
    [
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
    ["Measured with:"],
    command.split("\n").map((line) => `    ${line}`),
  ];
  return blocks.map((lines) => `${lines.join("\n")}\n`).join("\n");
}
