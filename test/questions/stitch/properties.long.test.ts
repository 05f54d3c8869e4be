/** Runs `stitch` on captures with gaps and damage, on those of a real swarm, and on the emulator's own. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCapture } from "../../../src/pcap.ts";
import { mergedCapture } from "../../../src/questions/stitch/merged.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { stitchReport } from "../../../src/report/stitch/report.ts";
import { groupBy } from "../../../src/util/group-by.ts";
import { Prng } from "../../../src/util/prng.ts";
import { sampleSize } from "../../support/sample.ts";
import {
  captureAt,
  failuresOf,
  lossyLinks,
  packetsOf,
  RECORDINGS,
  recorded,
  SCENARIOS,
  sourcesOf,
} from "./captures.ts";

test.each(["mesh-offloads", "late-filtered"])(
  "a gap in a capture of %s is no loss and no failure",
  (scenario) => {
    const prng = new Prng(1, "gaps");
    const captures = recorded(scenario);
    const wrong: string[] = [];
    for (let round = 0; round < sampleSize(30, 150); round++) {
      const file = prng.below(captures.length);
      const { name, frames } = captures[file];
      const [start, count] = [prng.below(frames.length), 8 + prng.below(40)];
      const result = stitch(
        sourcesOf(captures.with(file, { ...captures[file], frames: frames.toSpliced(start, count) })),
      );
      const faults = [
        ...lossyLinks(result).map(({ from, to, lost }) => `${from}>${to} ${lost}`),
        ...failuresOf(result).map(({ src, outcome }) => `${src} ${outcome}`),
      ];
      if (faults.length > 0) wrong.push(`${name} ${start}+${count}: ${faults}`);
    }
    expect(wrong).toEqual([]);
  },
);

test.each(SCENARIOS)("damaged frames of %s reach every output", (scenario) => {
  const prng = new Prng(1, "damage");
  for (let round = 0; round < sampleSize(2, 10); round++) {
    const captures = recorded(scenario).map((capture) => ({
      ...capture,
      frames: capture.frames.map((frame) => {
        if (prng.below(2) === 0) frame.bytes[prng.below(120)] = prng.below(256);
        return prng.below(5) === 0 ? { ...frame, bytes: frame.bytes.subarray(0, prng.below(130)) } : frame;
      }),
    }));
    const result = stitch(sourcesOf(captures), { filter: round % 2 === 0 ? "" : "tcp or udp" });
    expect(stitchText(result)).not.toMatch(/NaN|undefined/);
    const merged = readCapture(Buffer.concat(Array.from(mergedCapture(result), (chunk) => chunk.slice())));
    expect(merged.frames).toHaveLength(result.frames.count);
    expect(stitchReport(result).captures[0].connections).toHaveLength(result.connections.length);
  }
});

const SWARM = join(RECORDINGS, "../docker-28");
const HEALTHY = ["S01-ingress", "S03-eastwest", "S04-northsouth"]
  .flatMap((scenario) =>
    readdirSync(join(SWARM, scenario), { recursive: true, encoding: "utf8" }).map((file) =>
      join(scenario, file),
    ),
  )
  .filter((file) => file.endsWith(".pcap"));

test.each([...new Set(HEALTHY.map((file) => join(file, "..")))])(
  "the real swarm of %s loses nothing",
  (directory) => {
    for (const suffix of [".pcap", "__host__eth0.pcap"]) {
      const files = readdirSync(join(SWARM, directory)).filter((file) => file.endsWith(suffix));
      const result = stitch(sourcesOf(files.map((file) => captureAt(join(SWARM, directory), file))));
      expect(lossyLinks(result)).toEqual([]);
      // Docker 28 drops a request that a neighbour sends directly to a container's address.
      const blocked = directory.endsWith("11-docker-run-p") ? ["172.17.0.2:80"] : [];
      const failures = failuresOf(result).filter(({ outcome }) => outcome !== "refused");
      expect(failures.map(({ dst }) => dst)).toEqual(blocked);
    }
  },
);

const EXAMPLES = join(RECORDINGS, "../../../captures");

test.each(readdirSync(EXAMPLES).filter((file) => /^(?!firewall|.*-path).*\.pcapng$/.test(file)))(
  "the packet IDs of %s are recovered from its single interfaces",
  (file) => {
    const whole = readCapture(readFileSync(join(EXAMPLES, file)));
    const captures = whole.interfaces.map(({ name, linkType }, i) => ({
      name,
      linkType,
      frames: whole.frames
        .filter(({ interfaceId }) => interfaceId === i)
        .map((frame) => ({ ...frame, interfaceId: 0, sec: frame.sec + 7 * i })),
    }));
    const result = stitch(sourcesOf(captures));
    const ids = new Map(
      captures.flatMap(({ name, frames }) =>
        frames.map(({ packetId }, i) => [`${name}:${i + 1}`, `${packetId}`]),
      ),
    );
    const actual = new Set(
      groupBy([...ids.keys()], (frame) => ids.get(frame)!).map((frames) => frames.sort().join(" ")),
    );
    expect(packetsOf(result).length).toBeGreaterThan(0);
    expect(packetsOf(result).filter((packet) => !actual.has(packet))).toEqual([]);
    expect(lossyLinks(result)).toEqual([]);
    expect(failuresOf(result).map(({ outcome }) => outcome)).toEqual(
      file === "udp-refused.pcapng" ? ["refused"] : [],
    );
  },
);
