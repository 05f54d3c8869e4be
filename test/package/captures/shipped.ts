/** Runs the labs in `captures/` and lists their capture files, which are named `LAB-CAPTURE.pcapng`. */

import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileFilter } from "../../../src/analysis/filter/filter.ts";
import { viewOf } from "../../../src/engine/packet/decode.ts";
import { PcapWriter } from "../../../src/engine/pcap/pcap.ts";
import { interfaceLabel } from "../../../src/engine/trace/packet-fate.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";

export const CAPTURES_DIR = new URL("../../../captures/", import.meta.url);

/** Names of the shipped labs, without `.md`. */
export const LABS = readdirSync(CAPTURES_DIR)
  .filter((name) => name.endsWith(".md") && name !== "README.md")
  .map((name) => name.slice(0, -3))
  .sort();

/** The captures that also ship as a classic pcap file, with the interface that it shows. */
const CLASSIC = new Map([["ingress-worker2", "swarm-worker2__host__eth0"]]);

/** The captures that README links. They also ship as `LAB-CAPTURE-path.pcapng`. */
const WITH_PATH = [
  "ingress-manager",
  "ingress-worker1",
  "ingress-worker2",
  "two-services-inside",
  "kubernetes-node-port",
];

/** Classic pcap files with the frames that pass a filter on the interfaces whose names start with `place`. */
export const EXCERPTS = {
  "nat-between-sites.pcap": {
    lab: "problems/nat-between-sites",
    place: "router/host/eth",
    filter: "udp port 4789",
  },
  "mtu-black-hole.pcap": { lab: "problems/mtu-black-hole", place: "n2/host/eth0", filter: "udp port 4789" },
  "round-robin.pcap": { lab: "ingress", place: "swarm-manager/ingress_sbox/eth", filter: "tcp port 8080" },
};

export function excerptOf({ lab, place, filter }: (typeof EXCERPTS)[keyof typeof EXCERPTS]): Uint8Array {
  const matches = compileFilter(filter, { hosts: () => [], netmask: 0 });
  const writer = new PcapWriter();
  for (const { recorder } of runShipped(lab, null, true).live.captures)
    for (let i = 0; i < recorder.frameCount; i++) {
      const { sec, nsec, bytes, interfaceId } = recorder.frameAt(i);
      if (
        interfaceLabel(recorder.interfaces[interfaceId]).startsWith(place) &&
        matches(bytes, viewOf(bytes), 0, bytes.length)
      )
        writer.add(sec, nsec, bytes, 0, bytes.length);
    }
  return writer.finish();
}

/** Returns the names of the shipped capture files. */
export function shippedFiles(extension = /\.pcap(ng)?$/): string[] {
  return readdirSync(CAPTURES_DIR)
    .filter((name) => extension.test(name))
    .sort();
}

export function runShipped(labName: string, seed: number | null = null, recordRun = false): LabFileRun {
  const file = `captures/${labName}.md`;
  const text = readFileSync(new URL(`${labName}.md`, CAPTURES_DIR), "utf8");
  const run = new LabFileRun(loadLabFile(file, text, seed), { traces: true, recordRun });
  run.run();
  return run;
}

/** The median request of a load on the shop. */
export const REQUEST_FILE = "shop-request.pcapng";

function medianRequest(): Uint8Array {
  const { path, remove } = mkdtempDisposableSync(join(tmpdir(), "meshwire-"));
  const load = "load captures/shop.md http://west1/ --from client --duration 1s --captures".split(" ");
  try {
    execFileSync(process.execPath, ["src/cli/bin.js", ...load, path], { cwd: new URL("..", CAPTURES_DIR) });
    return readFileSync(join(path, "load", "median.pcapng"));
  } finally {
    remove();
  }
}

/** Returns the captures of a run by file name. */
export function capturesOf(labName: string, run: LabFileRun): Map<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  for (const capture of run.live.captures) {
    const name = `${labName}-${capture.name}`;
    files.set(`${name}.pcapng`, capture.pcapng());
    if (WITH_PATH.includes(name)) files.set(`${name}-path.pcapng`, capture.pathPcapng());
    if (CLASSIC.has(name)) files.set(`${name}.pcap`, capture.pcap(CLASSIC.get(name)!));
  }
  if (labName === "shop") files.set(REQUEST_FILE, medianRequest());
  return files;
}
