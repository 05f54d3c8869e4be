/** Runs the labs in `captures/` and lists their capture files, which are named `LAB-CAPTURE.pcapng`. */
import { readdirSync, readFileSync } from "node:fs";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

export const CAPTURES_DIR = new URL("../../captures/", import.meta.url);

/** Names of the shipped labs, without `.md`. */
export const LABS = readdirSync(CAPTURES_DIR)
  .filter((name) => name.endsWith(".md") && name !== "README.md")
  .map((name) => name.slice(0, -3))
  .sort();

/** The captures that also ship as a classic pcap file, with the interface that it shows. */
const CLASSIC = new Map([["ingress-worker2", "swarm-worker2__host__eth0"]]);

/** Returns the names of the shipped capture files. */
export function shippedFiles(extension = /\.pcap(ng)?$/): string[] {
  return readdirSync(CAPTURES_DIR)
    .filter((name) => extension.test(name))
    .sort();
}

export function runShipped(labName: string, seed: number | null = null): LabFileRun {
  const file = `captures/${labName}.md`;
  const text = readFileSync(new URL(`${labName}.md`, CAPTURES_DIR), "utf8");
  const run = new LabFileRun(loadLabFile(file, text, seed), { traces: true, recordRun: false });
  run.run();
  return run;
}

/** Returns the captures of a run by file name. */
export function capturesOf(labName: string, run: LabFileRun): Map<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  for (const capture of run.live.captures) {
    const name = `${labName}-${capture.name}`;
    files.set(`${name}.pcapng`, capture.pcapng());
    if (CLASSIC.has(name)) files.set(`${name}.pcap`, capture.pcap(CLASSIC.get(name)!));
  }
  return files;
}
