/**
 * Formats tables as the docker client does (cli formatter; text/tabwriter with minimum width 10 and padding
 * 3).
 */

import { UsageError } from "../../util/errors.ts";
import { checkRowTemplate, renderRow } from "./go-template.ts";
import type { Flags } from "./opts/flags.ts";

const MIN_WIDTH = 10;
const PADDING = 3;

/** Pads every cell except the last in each row to its column width. */
function tabwriter(rows: readonly (readonly string[])[]): string {
  const widths: number[] = [];
  for (const row of rows)
    for (let i = 0; i < row.length - 1; i++)
      widths[i] = Math.max(widths[i] ?? MIN_WIDTH, [...row[i]].length + PADDING);
  const padded = (cell: string, i: number, row: readonly string[]): string =>
    i < row.length - 1 ? cell + " ".repeat(widths[i] - [...cell].length) : cell;
  return rows.map((row) => `${row.map(padded).join("")}\n`).join("");
}

/** A table column. `field` is its name in `--format` templates. */
export interface Column<T> {
  readonly field: string;
  readonly heading: string;
  cell(row: T): string;
  /** Returns the value for templates, if it differs from the table cell. */
  value?(row: T): string | boolean;
}

/** A table definition: all columns, the fields shown by default, and the template for `--format raw`. */
export interface TableShape<T> {
  readonly columns: readonly Column<T>[];
  readonly shown: readonly string[];
  readonly raw?: string;
  /** Go type name of a row, such as `node.nodeContext`. */
  readonly struct?: string;
  /** Returns the labels for `{{.Label "NAME"}}`. */
  labelsOf?(row: T): ReadonlyMap<string, string>;
}

/** Returns the template data for a row. */
function recordOf<T>({ columns, labelsOf }: TableShape<T>, row: T): Record<string, unknown> {
  // `{{json .}}` prints the fields in alphabetical order.
  const fields = [...columns].sort((a, b) => (a.field < b.field ? -1 : 1));
  return {
    ...Object.fromEntries(fields.map((column) => [column.field, column.value?.(row) ?? column.cell(row)])),
    ...(labelsOf === undefined ? {} : { Label: (name: unknown) => labelsOf(row).get(String(name)) ?? "" }),
  };
}

/** Returns the template data for all rows, for templates that range over them. */
export const recordsOf = <T>(shape: TableShape<T>, rows: readonly T[]): readonly unknown[] =>
  rows.map((row) => recordOf(shape, row));

/**
 * Renders `rows`. `quiet` prints only the first column. `format` is a Go template for each row; a `table `
 * prefix adds the headings.
 */
export function renderTable<T>(
  shape: TableShape<T>,
  rows: readonly T[],
  format: string,
  quiet: boolean,
): string {
  const { columns, shown, raw, struct } = shape;
  const visible = shown.map((field) => columns.find((column) => column.field === field)!);
  const isTable = format === "" || format === "table";
  if (quiet && isTable) return rows.map((row) => `${visible[0].cell(row)}\n`).join("");
  if (isTable)
    return tabwriter([
      visible.map((column) => column.heading),
      ...rows.map((row) => visible.map((c) => c.cell(row))),
    ]);
  // The first line of the raw format is the ID.
  const rawForm = quiet ? raw?.split("\n", 1)[0] : raw;
  const source = rowSource(format === "raw" && rawForm !== undefined ? rawForm : format);
  checkRowTemplate(source.replace(/^table /, ""));
  if (!source.startsWith("table "))
    return rows.map((row) => `${renderRow(source, recordOf(shape, row), struct)}\n`).join("");
  const template = source.slice("table ".length);
  const headings = {
    ...Object.fromEntries(columns.map((column) => [column.field, column.heading])),
    Label: (name: unknown) => String(name).split(".").at(-1)!.replaceAll("-", " "),
  };
  const lines = [
    renderRow(template, headings, struct, true),
    ...rows.map((row) => renderRow(template, recordOf(shape, row), struct)),
  ].map((line) => line.split("\t"));
  return tabwriter(lines);
}

/**
 * Executes the `docker ps` template on an empty row, as the client does to find out which fields to request
 * (container/list.go).
 */
export function tryTemplate({ columns, struct }: TableShape<never>, format: string): void {
  if (/^(?:|table|raw|json)$/.test(format)) return;
  const emptyRow = { ...Object.fromEntries(columns.map(({ field }) => [field, ""])), Label: () => "" };
  try {
    renderRow(format.replace(/^table /, ""), emptyRow, struct);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const phase = error.message.includes(": executing ") ? "execute" : "parse";
    throw new UsageError(error.message.replace("template parsing error", `failed to ${phase} template`));
  }
}

/** Expands `--format json` to its template. */
export const templateOf = (format: string): string => (format === "json" ? "{{json .}}" : format);

/** Returns the row template with its tab and newline escapes expanded (formatter.Context preFormat). */
export const rowSource = (format: string): string =>
  templateOf(format).replaceAll("\\n", "\n").replaceAll("\\t", "\t");

/** Compares names in natural order, so that `web.2` sorts before `web.10` (fvbommel/sortorder). */
export function naturalCompare(a: string, b: string): number {
  const partsA = a.match(/\d+|\D+/g) ?? [];
  const partsB = b.match(/\d+|\D+/g) ?? [];
  for (let i = 0; i < partsA.length && i < partsB.length; i++) {
    if (partsA[i] === partsB[i]) continue;
    const numbers = /^\d/.test(partsA[i]) && /^\d/.test(partsB[i]);
    if (numbers && Number(partsA[i]) !== Number(partsB[i])) return Number(partsA[i]) - Number(partsB[i]);
    return partsA[i] < partsB[i] ? -1 : 1;
  }
  return partsA.length - partsB.length;
}

/** Truncates `text` to `length` characters, ending in an ellipsis. */
export function ellipsis(text: string, length: number): string {
  const chars = [...text];
  return chars.length <= length ? text : `${chars.slice(0, length - 1).join("")}…`;
}

/** Renders a table as the flags `--format` and `--quiet` ask. */
export const listing = <T>(shape: TableShape<T>, rows: readonly T[], flags: Flags): string =>
  renderTable(shape, rows, flags.get("format"), flags.on("quiet"));

export const labelsColumn = <T>(labelsOf: (row: T) => ReadonlyMap<string, string> | null): Column<T> => ({
  field: "Labels",
  heading: "LABELS",
  cell: (row) => [...(labelsOf(row) ?? [])].map((pair) => pair.join("=")).join(","),
});
