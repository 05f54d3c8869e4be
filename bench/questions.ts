/** `npm run bench:questions` prints the CPU time and peak memory of each question, in a fresh process, by cluster size. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { clusterLab, ENTRANCE, type Orchestrator } from "./clusters.ts";

const PROGRAM = join(import.meta.dirname, "../src/cli/bin.js");
const CPU_AT_EXIT = new URL("cpu-at-exit.js", import.meta.url).href;
const USAGE = "usage: npm run bench:questions -- [--nodes 3,10,30,100] [--timeout SECONDS] [--json FILE]";
const MAX_NODES = 200;

interface Question {
  readonly name: string;
  /** The command, and the arguments after the lab file. */
  readonly argv: readonly string[];
  readonly isBroken?: true;
  /** The exit status of the right answer. */
  readonly status: number;
}

const REQUEST = ["--from", "client", `curl -sS -m 3 ${ENTRANCE}`];
const PATH = ["--from", "client", "--to", ENTRANCE];
const LOAD = ["load", "--from", "client", `http://${ENTRANCE}/`];

const QUESTIONS: readonly Question[] = [
  { name: "run", argv: ["run"], status: 0 },
  { name: "trace", argv: ["trace", ...REQUEST], status: 0 },
  { name: "reach", argv: ["reach", "--from", "client"], status: 0 },
  { name: "load", argv: LOAD, status: 0 },
  { name: "check", argv: ["check"], status: 0 },
  { name: "check --to", argv: ["check", ...PATH], status: 0 },
  { name: "bench", argv: ["bench", ...PATH], status: 0 },
  { name: "explain", argv: ["explain", ...REQUEST], isBroken: true, status: 1 },
  { name: "load --together", argv: [...LOAD, "--each-failure", "--together"], status: 0 },
];

interface Cost {
  readonly cpuSeconds: number;
  readonly peakMb: number;
}

/** Returns null after a timeout. Throws if the answer is not the expected one. */
function measure(
  orchestrator: Orchestrator,
  nodes: number,
  question: Question,
  timeoutS: number,
): Cost | null {
  const {
    argv: [command, ...args],
    isBroken = false,
  } = question;
  const file = join(scratch, "lab.md");
  writeFileSync(file, clusterLab(orchestrator, nodes, isBroken));
  const { status, stdout, stderr, error } = spawnSync(
    process.execPath,
    ["--import", CPU_AT_EXIT, PROGRAM, command, file, ...args],
    {
      encoding: "utf8",
      timeout: 1000 * timeoutS,
      killSignal: "SIGKILL",
      maxBuffer: Number.POSITIVE_INFINITY,
    },
  );
  if ((error as NodeJS.ErrnoException | undefined)?.code === "ETIMEDOUT") return null;
  if (status !== question.status)
    throw new Error(`${question.name} on ${nodes} nodes exited with ${status}:\n${stdout}${stderr}`);
  const [peakKb, cpuUs] = stderr.split("\n").slice(-2).map(Number);
  return { cpuSeconds: cpuUs / 1e6, peakMb: peakKb / 1024 };
}

const printRow = (name: string, cells: readonly string[]): void =>
  console.log(name.padEnd(20) + cells.map((cell) => cell.padStart(15)).join(""));

function main(): void {
  const { values } = parseArgs({
    options: {
      nodes: { type: "string", default: "3,10,30,100" },
      timeout: { type: "string", default: "600" },
      json: { type: "string" },
    },
  });
  const [sizes, timeoutS] = [values.nodes.split(",").map(Number), Number(values.timeout)];
  if (!sizes.every((size) => Number.isInteger(size) && size >= 2 && size <= MAX_NODES) || !(timeoutS >= 1))
    throw new Error(`a cluster has 2 to ${MAX_NODES} nodes, and a timeout at least 1 s\n${USAGE}`);
  // The first run builds the program and fills its code cache.
  measure("swarm", 2, QUESTIONS[0], timeoutS);
  const rows = (["swarm", "kubernetes"] as const).flatMap((orchestrator) => {
    printRow(
      `${orchestrator}, s / MB`,
      sizes.map((size) => `${size} nodes`),
    );
    return QUESTIONS.flatMap((question) => {
      const costs = sizes.map((nodes) => measure(orchestrator, nodes, question, timeoutS));
      printRow(
        `  ${question.name}`,
        costs.map((cost) => (cost ? `${cost.cpuSeconds.toFixed(1)} / ${cost.peakMb.toFixed(0)}` : "timeout")),
      );
      return costs.map((cost, i) => ({ orchestrator, name: question.name, nodes: sizes[i], cost }));
    });
  });
  if (values.json !== undefined)
    writeFileSync(values.json, `${JSON.stringify({ version: 1, rows }, null, 2)}\n`);
}

const scratch = mkdtempSync(join(tmpdir(), "meshwire-questions-"));
try {
  main();
} catch (error) {
  console.error((error as Error).message.trimEnd());
  process.exitCode = 2;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
