/** `npm run bench:ns3` compares the CPU time of the same work in ns-3 and in meshwire. `../README.md` has the method. */
import { accessSync, constants, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { type Figures, measure } from "./measure.ts";
import { buildNs3, MESHWIRE, type Side, type Work } from "./sides.ts";

/** Start-up and V8's warm-up take half of `short`, so a second row has this many times its connections. */
const MANY = 10;
const ROWS = new Map<string, Omit<Work, "amount"> & { readonly times?: number }>([
  ["bulk", { kind: "bulk", isCaptured: false }],
  ["bulk-pcap", { kind: "bulk", isCaptured: true }],
  ["short", { kind: "short", isCaptured: false }],
  ["short-pcap", { kind: "short", isCaptured: true }],
  ["short-many", { kind: "short", isCaptured: false, times: MANY }],
]);
const USAGE = `usage: npm run bench:ns3 -- [ROW]... [--mib N] [--connections N] [--json FILE]
rows: ${[...ROWS.keys()].join(" ")}`;
const OPTIONS = {
  mib: { type: "string", default: "200" },
  connections: { type: "string", default: "10000" },
  json: { type: "string" },
} as const;

function parseCount(option: string, text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text)) throw new Error(`${option} needs an integer from 1 to 999999\n${USAGE}`);
  return Number(text);
}

/** Runs the sides at once, and removes their files. */
async function measureAll(sides: readonly Side[], work: Work, scratch: string): Promise<Figures[]> {
  const directories = sides.map(() => mkdtempSync(join(scratch, "run-")));
  const runs = sides.map((side, i) => measure(side, work, directories[i]));
  await Promise.allSettled(runs);
  for (const directory of directories) rmSync(directory, { recursive: true });
  return Promise.all(runs);
}

function printLine(row: string, program: string, ...cells: string[]): void {
  console.log(row.padEnd(12) + program.padEnd(8) + cells.map((cell) => cell.padStart(11)).join(""));
}

function cellsOf({ cpuSeconds, memoryBytes, writtenBytes, frames }: Figures): string[] {
  const megabytes = [memoryBytes, writtenBytes].map((bytes) => (bytes / 1e6).toFixed(0));
  return [cpuSeconds.toFixed(2), ...megabytes, `${frames ?? "-"}`];
}

async function compare(scratch: string): Promise<void> {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  const amounts = {
    bulk: parseCount("--mib", values.mib),
    short: parseCount("--connections", values.connections),
  };
  const unknown = positionals.find((name) => !ROWS.has(name));
  if (unknown !== undefined) throw new Error(`unknown row ${unknown}\n${USAGE}`);
  if (values.json !== undefined) accessSync(dirname(values.json), constants.W_OK);
  const sides = [buildNs3(scratch), MESHWIRE];
  console.log(`Through three routers: ${amounts.bulk} MiB of TCP, or ${amounts.short} short connections.`);
  console.log(`The row short-many has ${MANY * amounts.short} connections.`);
  console.log("The ratio is ns-3's CPU time over meshwire's. performance.md has the caveats.\n");
  printLine("Row", "Program", "CPU s", "Memory MB", "pcap MB", "Frames", "Ratio");
  const rows = [];
  for (const name of positionals.length > 0 ? positionals : ROWS.keys()) {
    const { times = 1, ...row } = ROWS.get(name)!;
    const amount = times * amounts[row.kind];
    // A first run reads both programs from the disk, and builds meshwire.
    await measureAll(sides, { ...row, amount: 1 }, scratch);
    // meshwire rewrites its bytecode cache after the longest run so far, which the measured run must not be.
    await measureAll([MESHWIRE], { ...row, amount }, scratch);
    const [ns3, meshwire] = await measureAll(sides, { ...row, amount }, scratch);
    const ratio = ns3.cpuSeconds / meshwire.cpuSeconds;
    printLine(name, "ns-3", ...cellsOf(ns3));
    printLine("", "meshwire", ...cellsOf(meshwire), ratio.toFixed(2));
    rows.push({ name, ratio, amount, ns3, meshwire });
  }
  if (values.json !== undefined)
    writeFileSync(values.json, `${JSON.stringify({ version: 1, rows }, null, 2)}\n`);
}

const scratch = mkdtempSync(join(tmpdir(), "meshwire-ns3-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }));
process.on("SIGINT", () => process.exit(130));
await compare(scratch).catch((error: Error) => {
  console.error(error.message.trimEnd());
  process.exitCode = 2;
});
