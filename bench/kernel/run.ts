/**
 * `npm run bench:kernel [-- [--json FILE] [--default-v8] [ROW...]]`: sends the same frames through the ingress path in
 * meshwire and in this machine's kernel, and prints the table of src/docs/reference/performance.md, which describes
 * the method.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { cpus, release } from "node:os";
import { parseArgs } from "node:util";
import { median } from "../../src/util/median.ts";
import { bundleProgram, V8_FLAGS } from "../bundle.ts";
import { compilePackets, missing } from "./requirements.ts";
import { type Measurement, ROWS, type RowName, type Writing } from "./rows.ts";

const USAGE = "usage: npm run bench:kernel [-- [--json FILE] [--default-v8] [ROW...]]";
const COLUMNS = ["Row", "Unit", "Kernel", "meshwire", "Ratio", "Rounds", "Cold ratio", "Warm-up", "Traffic"];
const FILE_COLUMNS = ["Row", "Side", "Bytes per packet", "Time", "System time"];

/** A row of the JSON file. */
interface Result {
  readonly name: RowName;
  readonly kernelNs: number;
  readonly meshwireNs: number;
  readonly ratio: number;
  readonly coldNs: number;
  readonly coldRatio: number;
  readonly files: Measurement["files"];
}

function refuse(...lines: string[]): never {
  process.stderr.write(`${lines.join("\n")}\n`);
  process.exit(2);
}

function readArguments(): { file: string | undefined; defaultV8: boolean; names: string[] } {
  try {
    const { values, positionals } = parseArgs({
      options: { json: { type: "string" }, "default-v8": { type: "boolean", default: false } },
      allowPositionals: true,
    });
    return { file: values.json, defaultV8: values["default-v8"], names: positionals };
  } catch (error) {
    return refuse((error as Error).message, USAGE);
  }
}

const printCells = (cells: readonly string[]): boolean => process.stdout.write(`| ${cells.join(" | ")} |\n`);
const timeText = (ns: number): string => `${Number((ns / 1000).toPrecision(3))} µs`;
const ratioText = (ratio: number): string => (ratio < 10 ? ratio.toFixed(2) : ratio.toFixed(0));

function printHeader(columns: readonly string[]): void {
  printCells(columns);
  printCells(columns.map(() => "---"));
}

/** Prints what both sides wrote, since the page cache can take most of the time of a row with files. */
function reportFiles(rows: readonly Result[]): void {
  const cellsOf = ({ bytes, systemFraction }: Writing, ns: number): string[] => [
    Math.round(bytes).toLocaleString("en-US"),
    timeText(ns),
    timeText(ns * systemFraction),
  ];
  const lines = rows.flatMap(({ name, files, kernelNs, meshwireNs }) =>
    files === undefined
      ? []
      : [
          [`\`${name}\``, "Kernel", ...cellsOf(files.kernel, kernelNs)],
          [`\`${name}\``, "meshwire", ...cellsOf(files.meshwire, meshwireNs)],
        ],
  );
  if (lines.length === 0) return;
  process.stdout.write("\n");
  printHeader(FILE_COLUMNS);
  for (const cells of lines) printCells(cells);
}

/** Prints a row of the table. */
function report(name: RowName, { coldNs, rounds, files }: Measurement): Result {
  const { unit, warmUp, traffic } = ROWS[name];
  const kernelNs = median(rounds.map((round) => round.kernelNs));
  const meshwireNs = median(rounds.map((round) => round.meshwireNs));
  const ratios = rounds.map((round) => round.kernelNs / round.meshwireNs);
  const [ratio, coldRatio] = [kernelNs / meshwireNs, kernelNs / coldNs];
  const spread = `${ratioText(Math.min(...ratios))} to ${ratioText(Math.max(...ratios))}`;
  const figures = [timeText(kernelNs), timeText(meshwireNs), ratioText(ratio), spread, ratioText(coldRatio)];
  printCells([`\`${name}\``, unit, ...figures, warmUp.toLocaleString("en-US"), traffic]);
  return { name, kernelNs, meshwireNs, ratio, coldNs, coldRatio, files };
}

async function main(): Promise<void> {
  const { file, defaultV8, names } = readArguments();
  const all = Object.keys(ROWS) as RowName[];
  const unknown = names.find((name) => !Object.hasOwn(ROWS, name));
  if (unknown !== undefined) refuse(`no row ${unknown}; available: ${all.join(" ")}`, USAGE);
  const lacking = missing();
  if (lacking.length > 0) refuse("bench:kernel needs", ...lacking.map((line) => `  ${line}`));
  const packets = compilePackets();
  // The command tunes V8 and the library does not.
  const program = [...(defaultV8 ? [] : V8_FLAGS), await bundleProgram("bench/kernel/measure-row.ts")];
  const flags = defaultV8 ? "its defaults, as in the library" : "the flags of the meshwire command";
  process.stdout.write(
    `${cpus()[0].model}, Linux ${release()}, Node.js ${process.versions.node}\nV8 with ${flags}\n\n`,
  );
  printHeader(COLUMNS);
  const notes = new Set<string>();
  const rows = all
    .filter((name) => names.length === 0 || names.includes(name))
    .map((name) => {
      const { status, stdout } = spawnSync(process.execPath, [...program, name, packets], {
        encoding: "utf8",
        stdio: ["ignore", "pipe", "inherit"],
      });
      if (status !== 0) refuse(`the row ${name} failed`);
      const measurement: Measurement = JSON.parse(stdout);
      for (const note of measurement.notes) notes.add(note);
      return report(name, measurement);
    });
  reportFiles(rows);
  for (const note of notes) process.stdout.write(`\nNote: ${note}\n`);
  if (file !== undefined) writeFileSync(file, `${JSON.stringify({ rows }, null, 1)}\n`);
}

await main();
