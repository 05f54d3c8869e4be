/** Runs a scenario in meshwire, and compares it with the recorded runs of Linux. */

import { readFileSync } from "node:fs";
import { createLab } from "../../../src/index.ts";
import {
  clientScript,
  type Figures,
  parseFigures,
  type Scenario,
  SERVER,
  serverScript,
} from "./scenarios.ts";

export const RECORDING = new URL("linux.json", import.meta.url);

export interface Recording {
  kernel: string;
  /** For each scenario and figure, the values of all runs. */
  readonly runs: Record<string, Record<string, number[]>>;
}

export const readRecording = (): Recording => JSON.parse(readFileSync(RECORDING, "utf8"));

export function emulate(scenario: Scenario, seed: number): Figures {
  const {
    link: [mbits, roundTripMs, queueKb, loss = 0],
    qdisc = {},
    setup = {},
  } = scenario;
  const wan =
    mbits === 0
      ? "latency: 10us"
      : `bandwidth: ${mbits}Mbit, latency: ${roundTripMs / 2}ms, queue: ${queueKb * 1000}, loss: ${loss}%`;
  const source = `---
profile: docker-29
segments:
  lan: { subnet: 10.81.0.0/24, latency: 10us }
  wan: { subnet: 10.82.0.0/24, ${wan} }
machines:
  c: { lan: 10.81.0.10 }
  r: { lan: 10.81.0.1, wan: 10.82.0.1, forward: true }
  s: { wan: ${SERVER} }
---
`;
  const lab = createLab({ source, seed });
  const run = (machine: string, script = "") => {
    const { stdout, stderr } = lab.shell(machine, script);
    if (stderr !== "") throw new Error(stderr);
    return stdout;
  };
  if (qdisc.r) run("r", `tc qdisc add dev eth1 root ${qdisc.r}`);
  if (qdisc.s) run("s", `tc qdisc add dev eth0 root ${qdisc.s}`);
  for (const [machine, script] of Object.entries(setup)) run(machine, script);
  run("s", `${serverScript(scenario)}whoami --port 80 >/dev/null 2>&1 &`);
  return parseFigures(run("c", clientScript(scenario)));
}

/** Returns the allowed deviation as a fraction. Retransmissions vary too much between runs of Linux to be judged. */
function toleranceOf(figure: string, { link, setup, iperf = [] }: Scenario): number {
  if (figure.startsWith("retransmits")) return Number.POSITIVE_INFINITY;
  if (figure === "pingMs") return 0.15;
  return link[3] || setup?.r?.includes("loss") || iperf.length > 1 ? 0.2 : 0.1;
}

const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value) / values.length;

/** Compares the mean of `seeds` runs with the mean of Linux's. */
export function compare(scenario: Scenario, recorded: Record<string, number[]>, seeds: number) {
  const runs = Array.from({ length: seeds }, (_, i) => emulate(scenario, i + 1));
  return Object.entries(recorded).map(([figure, values]) => {
    const [linux, meshwire] = [mean(values), mean(runs.map((run) => run[figure]))];
    return {
      figure,
      linux,
      meshwire,
      differs: Math.abs(meshwire / linux - 1) > toleranceOf(figure, scenario),
    };
  });
}
