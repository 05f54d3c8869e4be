/** The file that an answer suggests first has each drop that the answer names. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { SampleFiles, samplesText } from "../../src/cli/capture/sample-files.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { pathBehind } from "../../src/engine/trace/journey-of.ts";
import { interfaceLabel, type PacketDrop } from "../../src/engine/trace/packet-fate.ts";
import { ruleStepOf } from "../../src/engine/trace/rule-step.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { sampled as inSample } from "../../src/lab/samples.ts";
import { attempt } from "../../src/questions/explain/attempt.ts";
import { settle } from "../../src/repair/trial/settle.ts";
import { Trial } from "../../src/repair/trial/trial.ts";
import { LABS } from "../inspect/detectors/labs.ts";
import { PROBLEMS } from "../questions/explain/problems.ts";
import { startCluster } from "../support/cluster.ts";
import { sampled, withFurther } from "../support/sample.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
/** In these labs, the drop hits no packet of the request. */
const INDIRECT = ["gossip-port-closed", "neighbour-discovery-blocked"];
/** A bridge floods the packet, and another copy is dropped first. */
const FLOODED = "idle-connection-reset";
const NAMES = withFurther(
  [...INDIRECT, FLOODED, ...sampled(Object.keys(PROBLEMS), 8)],
  Object.keys(LABS).filter((name) => LABS[name].dumped === undefined),
);

/** Returns the words by which a comment names the place and the cause of a drop. */
function wordsOf({ place, cause, reason, verdict }: PacketDrop): string[] {
  const rule = verdict && ruleStepOf(verdict);
  const why = rule ? `${rule.chain} ${rule.number === 0 ? "policy" : `#${rule.number}`}` : cause;
  return [place === null ? "" : `at ${interfaceLabel(place)}`, cause === "NEIGH_FAILED" ? reason : why];
}

test("background traffic does not use up the frames of an idle request", () => {
  const live = startCluster({ commands: ["n1$ iptables -A INPUT -p icmp -j DROP"] });
  new SampleFiles(directory, {}).watch(live.lab);
  inSample(
    live.lab,
    "idle",
    () => live.shell("client", "sleep 30; ping -c 1 -W 1 n1"),
    () => ({ text: "", rank: 0 }),
    50,
  );
  expect(readFileSync(join(directory, "idle/path.pcapng"), "latin1")).toContain("INPUT #1 DROP");
});

test.for([...new Set(NAMES)])("%s", (name) => {
  const [, machine, netns = "host", command] = /^([\w-]+)(?:\/(\S+))?\$ (.*)$/s.exec(LABS[name].request)!;
  const trial = new Trial(loadLabFile("lab.md", LABS[name].source));
  settle(trial.lab);
  const files = new SampleFiles(directory, {});
  files.watch(trial.lab);
  const drops = attempt(trial, { machine, netns, command })
    .faults.flatMap(({ trails = [] }) => trails)
    .flatMap(({ lost }) => (lost && pathBehind(lost)?.end) ?? []);
  if (INDIRECT.includes(name)) expect(drops.map(({ cause }) => cause)).toContain("NETFILTER_DROP");
  if (drops.length === 0) return;
  const [, file] = /meshwire wireshark "?([^"\n]+)/.exec(samplesText([files.written]))!;
  const comments = readCapture(readFileSync(file), file).frames.map(({ comment }) => comment);
  const isShown = (words: string[]): boolean =>
    comments.some((one) => words.every((word) => one.includes(word)));
  expect(file).toMatch(/path\.pcapng$/);
  expect(drops.map(wordsOf).filter((words) => !isShown(words))).toEqual([]);
});
