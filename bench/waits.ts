/**
 * `npm run bench:waits -- COMMIT [WORKLOAD...]` compares the CPU time of whole commands in this checkout and at a commit.
 * Both run at once on one core, so that other load slows them equally.
 */
import { execFile, execFileSync } from "node:child_process";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { parseArgs, promisify } from "node:util";
import { sharedCore } from "./shared-core.ts";

const ROOT = join(import.meta.dirname, "..");
const LABS = join(ROOT, "bench/workloads");
const PROGRAM = "src/cli/bin.js";
const CPU_AT_EXIT = new URL("cpu-at-exit.js", import.meta.url).href;
const COMPARISON =
  "--from n1/client --to 10.9.0.2:80 --set link=lan,wan --set path=host,mesh,overlay,encrypted,wireguard";
const BUSY_GATEWAY = ["reach", join(LABS, "busy-gateway.md"), "--from", "client", "--all"];
const OUTAGES = "http://192.168.200.10:8080/ --from client --for 30s --jobs 1";
const CAPTURED_DOWNLOAD = ["run", join(LABS, "download.md"), "--captures", "out"];

/** The arguments of `meshwire`, by workload. */
const WORKLOADS = new Map<string, readonly string[]>([
  ...readdirSync(LABS).map((file) => [basename(file, ".md"), ["run", join(LABS, file)]] as const),
  ["captured", ["run", join(LABS, "captured.md"), "--captures", "out"]],
  ["captured-download", CAPTURED_DOWNLOAD],
  ["outages", ["load", join(LABS, "start.md"), ...OUTAGES.split(" ")]],
  ["bystanders", ["explain", join(LABS, "bystanders.md"), "--from", "client", "curl -s -m 3 203.0.113.9"]],
  ["busy-gateway", BUSY_GATEWAY],
  ["busy-full-cone", [...BUSY_GATEWAY, "--set", "filtering=any"]],
  ["comparison", ["bench", join(ROOT, "captures/paths.md"), ...COMPARISON.split(" ")]],
  [
    "comparison-json",
    ["bench", join(ROOT, "captures/paths.md"), ...COMPARISON.split(" "), "--json", "out.json"],
  ],
]);

const USAGE = `usage: npm run bench:waits -- COMMIT|CHECKOUT [WORKLOAD|LAB.md]... [--json FILE]
workloads: ${[...WORKLOADS.keys()].join(" ")}`;

function argumentsOf(name: string): readonly string[] {
  const known = WORKLOADS.get(name);
  if (known === undefined && !existsSync(name)) throw new Error(`unknown workload ${name}\n${USAGE}`);
  return known ?? ["run", resolve(name)];
}

/** Extracts a commit with its dependencies, and returns the directory. */
function checkOut(commit: string, scratch: string): string {
  const dir = mkdtempSync(join(scratch, "checkout-"));
  const archive = `${dir}.tar`;
  execFileSync("git", ["archive", "-o", archive, commit], { cwd: ROOT, stdio: "pipe" });
  execFileSync("tar", ["-xf", archive, "-C", dir]);
  const [theirs, ours] = [dir, ROOT].map((root) => readFileSync(join(root, "package-lock.json"), "utf8"));
  if (theirs === ours) symlinkSync(join(ROOT, "node_modules"), join(dir, "node_modules"));
  else execFileSync("npm", ["ci", "--ignore-scripts"], { cwd: dir, stdio: "pipe" });
  return dir;
}

/** Runs the program of a checkout on the last core that this process may use. Throws if the program fails. */
async function cpuSeconds(checkout: string, args: readonly string[], scratch: string): Promise<number> {
  const cwd = mkdtempSync(join(scratch, "run-"));
  const { stderr } = await promisify(execFile)(
    "taskset",
    ["-c", sharedCore(), process.execPath, "--import", CPU_AT_EXIT, join(checkout, PROGRAM), ...args],
    {
      cwd,
      // The code cache depends on earlier runs, so both programs must have the same history.
      env: { ...process.env, TMPDIR: scratch, NODE_COMPILE_CACHE: undefined },
      maxBuffer: Number.POSITIVE_INFINITY,
    },
  ).catch((error) => {
    // `explain` has found the failure that it was asked about.
    if (args[0] === "explain" && error.code === 1) return error;
    throw error;
  });
  // Captures take gigabytes.
  rmSync(cwd, { recursive: true });
  return Number(stderr.slice(stderr.lastIndexOf("\n"))) / 1e6;
}

function printRow(name: string, ...cells: string[]): void {
  console.log(name.padEnd(24) + cells.map((cell) => cell.padStart(10)).join(""));
}

async function compare(scratch: string): Promise<void> {
  const { values, positionals } = parseArgs({
    options: { json: { type: "string" } },
    allowPositionals: true,
  });
  const [base, ...names] = positionals;
  if (base === undefined) throw new Error(USAGE);
  if (process.platform !== "linux") throw new Error("this comparison needs Linux and taskset");
  const workloads = names.length === 0 ? WORKLOADS : new Map(names.map((name) => [name, argumentsOf(name)]));
  const checkouts = [existsSync(join(base, PROGRAM)) ? resolve(base) : checkOut(base, scratch), ROOT];
  // The first run builds the program and fills its code cache.
  for (const dir of checkouts) await cpuSeconds(dir, argumentsOf("start"), scratch);
  printRow("CPU seconds", "before", "now", "gain");
  const rows: { name: string; beforeSeconds: number; nowSeconds: number; gain: number }[] = [];
  for (const [name, args] of workloads) {
    const [beforeSeconds, nowSeconds] = await Promise.all(
      checkouts.map((dir) => cpuSeconds(dir, args, scratch)),
    );
    const gain = beforeSeconds / nowSeconds;
    printRow(name, beforeSeconds.toFixed(2), nowSeconds.toFixed(2), gain.toFixed(2));
    rows.push({ name, beforeSeconds, nowSeconds, gain });
  }
  if (values.json !== undefined)
    writeFileSync(values.json, `${JSON.stringify({ version: 1, base, rows }, null, 2)}\n`);
}

const scratch = mkdtempSync(join(tmpdir(), "meshwire-waits-"));
process.on("exit", () => rmSync(scratch, { recursive: true, force: true }));
process.on("SIGINT", () => process.exit(130));
await compare(scratch).catch((error: Error) => {
  console.error(error.message.trimEnd());
  process.exitCode = 2;
});
