/** `npm run bench`: runs each benchmark in several processes, and prints its table. README.md describes the method. */
import { spawnSync } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import { ROOT } from "../src/cli/build/stale.js";
import { wrap } from "../src/util/wrap.ts";
import { bundleProgram, V8_FLAGS } from "./bundle.ts";
import { BENCHMARKS, isLibrary, isPath, type Name, OTHERS, PATHS } from "./catalogue.ts";
import { calibrate } from "./measure.ts";
import { LEGEND, PEAK_LEGEND, PROCESSES, type Summary, summarize, tableLines } from "./table.ts";

const USAGE = "usage: npm run bench [-- [--list] [--json FILE] [all | NAME...]]";
const OPTIONS = {
  json: { type: "string" },
  list: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const;
const NAME_COLUMNS = 12;

const namesOf = (benchmarks: object): Name[] => Object.keys(benchmarks) as Name[];
const describe = (name: Name): string => `  ${name.padEnd(NAME_COLUMNS)}${BENCHMARKS[name]}`;

function print(...lines: string[]): void {
  for (const line of lines) console.log(line);
}

function exitWith(status: number, ...lines: string[]): never {
  for (const line of lines) console.error(wrap(line));
  process.exit(status);
}

function selectedNames(given: readonly string[]): Name[] {
  const all = namesOf(BENCHMARKS);
  const unknown = given.find((name) => name !== "all" && !Object.hasOwn(BENCHMARKS, name));
  if (unknown !== undefined) throw new Error(`no benchmark ${unknown}; available: ${all.join(" ")}`);
  if (given.length === 0) return namesOf(PATHS);
  return all.filter((name) => given.includes(name) || given.includes("all"));
}

function readArguments(): { file: string | undefined; lists: boolean; names: Name[] } {
  try {
    const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
    const names = selectedNames(positionals);
    const lists = values.list ?? values.help ?? false;
    // Fail before the measurements if the file cannot be written.
    if (values.json !== undefined && !lists) appendFileSync(values.json, "");
    return { file: values.json, lists, names };
  } catch (error) {
    return exitWith(2, (error as Error).message, USAGE);
  }
}

/** Measures benchmarks that share their processes, and prints their table. */
function report(program: string, names: readonly Name[], rateTitle: string): Summary[] {
  const flags = isLibrary(names[0]) ? [] : V8_FLAGS;
  const processes = Array.from({ length: PROCESSES }, () => {
    const { status, stdout } = spawnSync(process.execPath, [...flags, program, ...names], {
      cwd: ROOT,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "inherit"],
    });
    if (status !== 0) exitWith(1, `the measurement of ${names.join(", ")} failed`);
    return JSON.parse(stdout);
  });
  const rows = summarize(processes);
  print("", ...tableLines(rows, rateTitle));
  return rows;
}

async function run(names: readonly Name[], file: string | undefined): Promise<void> {
  const { node } = process.versions;
  print(wrap(`${cpus()[0]?.model ?? process.arch}, Node.js ${node}`));
  const program = await bundleProgram("bench/sample.ts");
  const rows: Summary[] = [];
  const paths = names.filter(isPath);
  if (paths.length > 0) {
    print(
      "",
      "60-byte UDP frames of 64 flows, from a client's NIC to a socket, through:",
      ...paths.map(describe),
    );
    rows.push(...report(program, paths, "packets/s"));
    print("", ...PEAK_LEGEND);
  }
  for (const name of names.filter((one) => !isPath(one))) {
    print("", `${name}: ${BENCHMARKS[name]}`);
    rows.push(...report(program, [name], "per second"));
  }
  print("", ...LEGEND, "`npm run bench -- --list` lists all benchmarks.");
  if (file !== undefined)
    writeFileSync(file, `${JSON.stringify({ node, stepNs: calibrate(), rows }, null, 1)}\n`);
}

const { file, lists, names } = readArguments();
if (lists)
  print(
    USAGE,
    "",
    "By default:",
    ...namesOf(PATHS).map(describe),
    "",
    "By name:",
    ...namesOf(OTHERS).map(describe),
  );
else await run(names, file);
