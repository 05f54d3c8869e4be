/**
 * Compares the throughput of meshwire's TCP with that of this computer's kernel, over the same emulated links.
 * Prints a Markdown table, and how late the lab ran. Usage: npm run oracle -- tcp [--seconds N]
 */

import { release } from "node:os";
import { type Histogram, monitorEventLoopDelay } from "node:perf_hooks";
import { parseArgs } from "node:util";
import { createLab } from "../../../src/index.ts";
import { RealLab } from "../../support/real-lab.ts";
import { findMissing, missingText } from "../../support/requires.ts";

const BANDWIDTH = "5Mbit";
const ROUND_TRIPS_MS = [50, 200];
/** The loss in each direction, in percent. */
const LOSSES = [0, 1, 3];
const ALGORITHMS = ["cubic", "reno"];
/** The number of seeds over which meshwire's result is averaged. */
const SEEDS = 5;
/** A row is reliable if the lab's mean lateness is below this fraction of its round trip, and the lab kept pace. */
const MAX_LATENESS = 0.05;
const MIN_PACE = 0.99;
const SAMPLE_MS = 10;

interface Cell {
  readonly roundTripMs: number;
  readonly loss: number;
  readonly algorithm: string;
}

const { values } = parseArgs({ options: { seconds: { type: "string", default: "60" } } });
const seconds = Number(values.seconds);

/** Returns a lab file with one segment for each cell. Segment `i` has the subnet 10.i.0.0/24. */
function labFile(cells: readonly Cell[]): string {
  const segments = cells.map(
    ({ roundTripMs, loss }, i) =>
      `  s${i}: { subnet: 10.${i}.0.0/24, bandwidth: ${BANDWIDTH}, latency: ${roundTripMs / 2}ms, loss: ${loss}% }`,
  );
  const machines = "machines:\n  sender: { s0: 10.0.0.2 }\n  receiver: { s0: 10.0.0.3 }";
  return `---\nprofile: docker-28\nsegments:\n${segments.join("\n")}\n${machines}\n---\n`;
}

const clientCommand = (server: string, { algorithm }: Cell): string =>
  `iperf3 --client ${server} --time ${seconds} --congestion ${algorithm} --json`;

/** Returns the receiver's rate in Mbit/s from the JSON report of iperf3. */
function rateOf(report: string): number {
  const { end, error } = JSON.parse(report);
  if (error !== undefined) throw new Error(`iperf3: ${error}`);
  return end.sum_received.bits_per_second / 1e6;
}

function emulatedRate(cell: Cell): number {
  let sum = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const lab = createLab({ source: labFile([cell]), seed });
    lab.shell("receiver", "iperf3 --server --daemon");
    sum += rateOf(lab.shell("sender", clientCommand("10.0.0.3", cell)).stdout);
  }
  return sum / SEEDS;
}

/** Returns how long a frame waits for the lab on average. A long pause delays more frames, and each for longer. */
function meanWaitMs({ mean, stddev }: Histogram): number {
  const [periodMs, deviationMs] = [mean / 1e6, stddev / 1e6];
  return ((periodMs - SAMPLE_MS) ** 2 + deviationMs ** 2) / (2 * periodMs);
}

/** How closely the lab followed the wall clock. */
interface Timing {
  readonly meanLateMs: number;
  /** The virtual time that passed, as a fraction of the real time. */
  readonly pace: number;
}

/** Runs the cells at the same time between real hosts, and returns their rates. */
async function measureKernel(cells: readonly Cell[]): Promise<Timing & { rates: number[] }> {
  const lab = RealLab.start(labFile(cells));
  try {
    const sender = await lab.addHost(...cells.map((_, i) => `s${i}=10.${i}.0.10`));
    const receiver = await lab.addHost(...cells.map((_, i) => `s${i}=10.${i}.0.20`));
    for (const i of cells.keys())
      await receiver.start(`iperf3 --server --bind 10.${i}.0.20 --forceflush`).waitFor(/listening/);
    const { sim } = lab.live.lab;
    const delays = monitorEventLoopDelay({ resolution: SAMPLE_MS });
    const [startNs, startMs] = [sim.now, performance.now()];
    delays.enable();
    const runs = await Promise.all(cells.map((cell, i) => sender.run(clientCommand(`10.${i}.0.20`, cell))));
    delays.disable();
    return {
      rates: runs.map(({ stdout }) => rateOf(stdout)),
      meanLateMs: meanWaitMs(delays),
      pace: (sim.now - startNs) / 1e6 / (performance.now() - startMs),
    };
  } finally {
    await lab.close();
  }
}

function tableRow(cell: Cell, kernelRate: number, { meanLateMs, pace }: Timing): string {
  const own = emulatedRate(cell);
  const percent = Math.round(100 * (own / kernelRate - 1));
  const keptUp = meanLateMs <= MAX_LATENESS * cell.roundTripMs && pace >= MIN_PACE;
  const figures = [kernelRate.toFixed(2), own.toFixed(2), `${percent > 0 ? "+" : ""}${percent}%`];
  const lateness = `${meanLateMs.toFixed(1)} ms${keptUp ? "" : ", unreliable"}`;
  return `| ${[`${cell.roundTripMs} ms`, `${cell.loss}%`, cell.algorithm, ...figures, lateness].join(" | ")} |`;
}

const missing = findMissing("tap", "iperf3");
if (missing.length > 0) {
  console.error(`the TCP oracle needs ${missingText(missing)}`);
  process.exit(2);
}
if (!Number.isInteger(seconds) || seconds < 1) {
  console.error(`invalid --seconds ${values.seconds}: expected a whole number, such as 60`);
  process.exit(2);
}
console.log(`Linux ${release()}, ${seconds} s at ${BANDWIDTH}/s\n`);
console.log("| Round trip | Loss | Algorithm | Linux, Mbit/s | meshwire, Mbit/s | Difference | Lateness |");
console.log("| --- | --- | --- | --- | --- | --- | --- |");
// One loss rate at a time, so that the lab has few frames to carry.
for (const loss of LOSSES) {
  const cells = ROUND_TRIPS_MS.flatMap((roundTripMs) =>
    ALGORITHMS.map((algorithm) => ({ roundTripMs, loss, algorithm })),
  );
  const { rates, ...timing } = await measureKernel(cells);
  for (const [i, cell] of cells.entries()) console.log(tableRow(cell, rates[i], timing));
}
