/** Lays out the first table for the terminal. */

import { aligned } from "../../../util/aligned.ts";
import { COLUMNS, wrap } from "../../../util/wrap.ts";
import type { Overview, OverviewColumn } from "../page/data.ts";

const widthOf = (texts: readonly string[]): number => Math.max(...texts.map(({ length }) => length));

/** Figures line up on the right, before their spreads. */
function columnLines({ kind, heading, cells }: OverviewColumn): string[] {
  const spreads = cells.map(({ spread }) => spread && ` ${spread}`);
  // A heading ends above the figures, or above their spreads if that saves room.
  const overhang = Math.max(0, widthOf(heading) - widthOf(cells.map(({ text }) => text)));
  const indent = " ".repeat(Math.max(0, widthOf(spreads) - overhang));
  const texts = [
    ...heading.map((text) => text + indent),
    ...cells.map(({ text }, i) => text + spreads[i].padEnd(widthOf(spreads))),
  ];
  const width = widthOf(texts);
  return texts.map((text) => (kind === "figure" ? text.padStart(width) : text.padEnd(width)));
}

function tableLines(columns: readonly OverviewColumn[]): string[] {
  const texts = columns.map(columnLines);
  return aligned(texts[0].map((_, row) => texts.map((column) => column[row])));
}

/** Columns that do not fit continue in a further table, which repeats the parameters. */
function tablesOf(columns: readonly OverviewColumn[]): OverviewColumn[][] {
  const parameters = columns.filter(({ kind }) => kind === "parameter");
  const tables: OverviewColumn[][] = [];
  for (const column of columns.slice(parameters.length)) {
    const last = tables.at(-1);
    if (last && widthOf(tableLines([...last, column])) <= COLUMNS) last.push(column);
    else tables.push([...parameters, column]);
  }
  return tables;
}

/** Each table ends with an empty line. */
export const tablesText = ({ columns }: Overview): string =>
  tablesOf(columns)
    .map((table) => `${tableLines(table).join("\n")}\n\n`)
    .join("");

export const remarksText = ({ remarks }: Overview): string =>
  remarks.map((line) => `${wrap(line)}\n`).join("");

export const limitsText = ({ limits }: Overview): string =>
  limits.length === 0 ? "" : `Limits:\n${limits.map((line) => `${wrap(`  ${line}`, "    ")}\n`).join("")}`;
