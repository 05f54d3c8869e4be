/**
 * Packs one mode of a recorded cluster into a file: `node pack.ts RECORDING_DIRECTORY SPEC.yaml OUTPUT.json.br`. It
 * keeps the frames between the start and the end of each request.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { brotliCompressSync } from "node:zlib";
import { parse } from "yaml";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import type { RecordedCase, RecordedChange, Recording } from "../../truth/kubernetes/recording.ts";

const [directory, specFile, output] = process.argv.slice(2);
const read = (...path: string[]) => readFileSync(join(directory, ...path), "utf8");
const spec = parse(readFileSync(specFile, "utf8"));
const results = JSON.parse(read("results.json"));

function withFrames(cases: readonly (RecordedCase & { start: number; end: number })[], subdirectory: string) {
  const files = readdirSync(join(directory, subdirectory)).map(
    (file) =>
      [
        basename(file, ".pcap"),
        readCapture(readFileSync(join(directory, subdirectory, file)), file).frames,
      ] as const,
  );
  return cases.map(({ id, from, run, setup, undo, stdout, outcome, outcomes, start, end }): RecordedCase => {
    const frames = files.map(([name, all]) => [
      name,
      all
        .filter(({ sec, nsec }) => sec + nsec / 1e9 >= start && sec + nsec / 1e9 <= end)
        .map(({ bytes }) => Buffer.from(bytes).toString("base64")),
    ]);
    return { id, from, run, setup, undo, stdout, outcome, outcomes, frames: Object.fromEntries(frames) };
  });
}

function nodeOf(name: string) {
  const listings = readdirSync(join(directory, name), { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".txt") && !/^after-(requests|.*nft-ruleset)/.test(file),
  );
  return {
    dump: read(`${name}.dump`),
    listings: Object.fromEntries(listings.map((file) => [file, read(name, file)])),
  };
}

const recording: Recording = {
  clients: spec.clients,
  clientRoutes: Object.fromEntries(
    Object.entries<string>(spec.clientRoutes).map(([prefix, node]) => [prefix, spec.nodes[node].address]),
  ),
  http: spec.http,
  udp: spec.udp,
  pods: JSON.parse(read("pods.json")),
  nodes: Object.fromEntries(Object.keys(spec.nodes).map((name) => [name, nodeOf(name)])),
  requests: withFrames(results.requests, "pcap"),
  faults: withFrames(results.faults, "pcap-faults"),
  manifests: read("manifests.yaml"),
  changes: results.changes.map(
    ({ id, from, run, outcome, before, service, endpoints, port }: RecordedChange) => ({
      id,
      from,
      run,
      outcome,
      before,
      service,
      endpoints,
      port,
    }),
  ),
};
writeFileSync(output, brotliCompressSync(JSON.stringify(recording)));
