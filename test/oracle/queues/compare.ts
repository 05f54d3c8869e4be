/** Runs a path under the load of `bench`, and compares it with the recorded runs of Linux. */

import { readFileSync } from "node:fs";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { Connector } from "../../../src/questions/bench/connection.ts";
import { loadClientOf } from "../../../src/questions/bench/load-plan.ts";
import { measureUnderLoad } from "../../../src/questions/bench/loaded.ts";
import { tracePaths } from "../../../src/questions/bench/path.ts";
import { clientNs, parseDestination, resolve } from "../../../src/questions/ends.ts";
import { startLab } from "../../../src/questions/start.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { median } from "../../../src/util/median.ts";
import type { Figures } from "../wan/scenarios.ts";
import {
  addressOf,
  clientsOf,
  machinesOf,
  type Path,
  REQUESTS_PER_SECOND,
  SECONDS,
  SUBNETS,
} from "./paths.ts";

export const RECORDING = new URL("linux.json", import.meta.url);

/** For each path, the kernel's release and the values of each figure in all runs. */
export type Recording = Record<string, { kernel: string; runs: Record<string, number[]> }>;

export const readRecording = (): Recording => JSON.parse(readFileSync(RECORDING, "utf8"));

function labText(path: Path): string {
  const {
    link: [mbits, queueKb, latencyMs = 0.05],
    algorithm = "cubic",
  } = path;
  const machines = machinesOf(path);
  const sysctl = { "net.ipv4.tcp_congestion_control": algorithm };
  return `---
profile: docker-29
segments:
  lan: { subnet: ${SUBNETS.lan}, latency: 10us }
  wan: { subnet: ${SUBNETS.wan}, bandwidth: ${mbits}Mbit, latency: ${latencyMs}ms, queue: ${queueKb}000 }
machines:
${machines.map(({ name, nics }) => `  ${name}: ${JSON.stringify({ ...nics, sysctl })}`).join("\n")}
---
\`\`\`console
${machines.flatMap(({ name, commands }) => commands.map((command) => `${name}$ ${command}\n`)).join("")}s$ whoami --port 80 &
\`\`\`
`;
}

function emulate(path: Path, seed: number): Figures {
  const loaded = loadLabFile("path.md", labText(path), seed);
  const start = () => startLab(new LabFileRun(loaded, UNRECORDED), { err() {}, progress() {} });
  const live = start();
  const { lab } = live;
  const clients = clientsOf(path).map((name) => {
    const from = clientNs(lab, name);
    const ends = {
      lab,
      from,
      target: resolve(live, from, parseDestination(`${addressOf(path)}:80`)).targets[0],
    };
    return loadClientOf(
      ends,
      tracePaths(lab, () => new Connector(lab, "tcp").connect(ends)),
      [],
    );
  });
  const { streams, direction = "up" } = path;
  const options = { streams, direction, rate: REQUESTS_PER_SECOND, duration: SECONDS * SEC };
  const figures = measureUnderLoad(
    () => start().lab,
    clients,
    options,
    () => {},
  ).figures!;
  return {
    kbits: figures.goodputBitsPerSecond! / 1000,
    p50Ms: figures.requestMs.p50!,
    p95Ms: figures.requestMs.p95!,
    withLossPercent: (100 * figures.requestsWithLoss) / figures.requests,
    failedPercent: (100 * figures.failedRequests) / figures.requests,
  };
}

/** The allowed deviation from Linux's value. One lost SYN more or less moves p95 by a second, so that is only shown. */
const TOLERANCES: Readonly<Record<string, (linux: number) => number>> = {
  kbits: (linux) => 0.1 * linux,
  p50Ms: (linux) => 0.15 * linux,
  p95Ms: () => Infinity,
  withLossPercent: () => 10,
  failedPercent: (linux) => 2 + 0.15 * linux,
};

/** Compares the median of `seeds` runs with that of Linux's. */
export function compare(path: Path, recorded: Record<string, number[]>, seeds: number) {
  const runs = Array.from({ length: seeds }, (_, i) => emulate(path, i + 1));
  // The few requests that survive have no stable median.
  const hasLatency = median(recorded["failedPercent"]) < 50;
  return Object.entries(TOLERANCES).map(([figure, toleranceOf]) => {
    const [linux, meshwire] = [median(recorded[figure]), median(runs.map((run) => run[figure]))];
    return {
      figure,
      linux,
      meshwire,
      differs: (hasLatency || figure !== "p50Ms") && Math.abs(meshwire - linux) > toleranceOf(linux),
    };
  });
}
