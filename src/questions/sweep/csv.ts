/** Writes results as CSV (RFC 4180), and reads such a file as people and spreadsheets save it. */
import { CsvError, parse } from "csv-parse/browser/esm/sync";
import { RESULT_COLUMNS } from "../../lab/file/parameters.ts";
import type { Value } from "../../lab/file/value-range.ts";
import { badArgument } from "../../util/arguments.ts";
import { BYTE_ORDER_MARK } from "../../util/plain-text.ts";
import type { SweepResult } from "./result.ts";

/** A spreadsheet would evaluate a cell that starts like this. The apostrophe is included so that the escape can be undone. */
const FORMULA = /^[\s]*[=+\-@]|^[\t\r']/;
const SEPARATORS = [",", ";", "\t", "|"];

function cell(value: Value | undefined): string {
  if (typeof value !== "string") return String(value ?? "");
  const text = FORMULA.test(value) ? `'${value}` : value;
  return /[",;\t\r\n]|^\s|\s$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

export const csvText = (rows: readonly (readonly (Value | undefined)[])[]): string =>
  rows.map((row) => `${row.map(cell).join(",")}\n`).join("");

/**
 * Returns one row per result: the parameters, `seed`, `verdict`, `line`, `cause`, `machine`, `message`, and the
 * measures. Text that a spreadsheet would run as a formula gets a leading apostrophe.
 */
export function sweepCsv(results: readonly SweepResult[]): string {
  const names = [...new Set(results.flatMap(({ parameters }) => Object.keys(parameters)))];
  const measured = [...new Set(results.flatMap(({ measures }) => Object.keys(measures)))];
  const rows = results.map(({ parameters, seed, verdict, line, cause, message, measures }) => [
    ...names.map((name) => parameters[name]),
    ...[seed, verdict, line, cause?.code, cause?.machine],
    // One line per run keeps the file usable with grep and diff.
    (cause?.message ?? message)?.replace(/\s*\n\s*/g, " | "),
    ...measured.map((name) => measures[name]),
  ]);
  return csvText([[...names, ...RESULT_COLUMNS, ...measured], ...rows]);
}

/** A row below the header. */
export interface CsvRow {
  /** Counts from 1, as a spreadsheet does. */
  readonly number: number;
  /** `FILE: row NUMBER`, for messages. */
  readonly place: string;
  /** Returns the text in a column, or undefined if there is no such column. Throws UsageError if there are several. */
  cell(column: string): string | undefined;
}

/** Returns a key that is equal for `max-size` and `Max Size`. */
const columnKey = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, "");

function isHeader(cells: readonly string[]): boolean {
  const keys = cells.map(columnKey);
  return keys.includes("seed") && keys.includes("verdict");
}

function columnFinder(header: readonly string[], file: string): (name: string) => number | undefined {
  const known = new Map<string, number | undefined>();
  const indexes = (matches: (title: string) => boolean): number[] =>
    header.flatMap((title, i) => (matches(title) ? [i] : []));
  return (name) =>
    known.getOrInsertComputed(name, () => {
      const exact = indexes((title) => title === name);
      const found = exact.length > 0 ? exact : indexes((title) => columnKey(title) === columnKey(name));
      if (found.length > 1)
        throw badArgument(file, `${found.length} columns are named \`${name}\`; rename the others`);
      return found[0];
    });
}

function parseRecords(text: string, file: string): string[][] {
  const lines = text.split(/\r\n?|\n/);
  const separatorOf = (line: string): string | undefined =>
    SEPARATORS.find((separator) => isHeader(line.replaceAll('"', "").split(separator)));
  const delimiter = separatorOf(lines.find(separatorOf) ?? "");
  if (delimiter === undefined) return [];
  try {
    return parse(text, {
      delimiter,
      record_delimiter: ["\r\n", "\n", "\r"],
      relax_column_count: true,
      relax_quotes: true,
      trim: true,
    });
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    throw badArgument(
      `${file}: row ${Number(error["records"]) + 1}`,
      'a quoted cell does not end with a quote; write a quote inside it as ""',
    );
  }
}

/**
 * Returns the rows of a file with the columns `seed` and `verdict`. It skips a title and empty rows, and the header may
 * recur, as in the concatenated files of shards. Throws UsageError, which names `file`, for any other text.
 */
export function readRows(csv: string, file: string): CsvRow[] {
  const rows: CsvRow[] = [];
  let header: ReturnType<typeof columnFinder> | null = null;
  for (const [i, cells] of parseRecords(csv.replaceAll(BYTE_ORDER_MARK, ""), file).entries()) {
    if (isHeader(cells)) header = columnFinder(cells, file);
    else if (header !== null && cells.some((text) => text !== "")) {
      const indexOf = header;
      rows.push({
        number: i + 1,
        place: `${file}: row ${i + 1}`,
        cell(column) {
          const index = indexOf(column);
          return index === undefined ? undefined : (cells[index] ?? "").replace(/^'/, "");
        },
      });
    }
  }
  if (header === null)
    throw badArgument(file, "expected the columns `seed` and `verdict`, as in the results.csv of a sweep");
  return rows;
}
