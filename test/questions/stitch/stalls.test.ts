/** Recordings of c - a - router - b - s, in which the router drops large packets. It has no capture. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { type Capture, captureAt, failuresOf, RECORDINGS, sourcesOf } from "./captures.ts";

const read = (scenario: string): Capture[] =>
  ["c", "a", "b", "s"].map((name) => captureAt(join(RECORDINGS, scenario), `${name}.pcap.gz`));
const stitched = (captures: Capture[]) => stitch(sourcesOf(captures), { unfiltered: true });

test("a black hole is found behind a tunnel that reports its own MTU", () => {
  expect(failuresOf(stitched(read("tunnel-black-hole")))).toMatchObject([
    { stop: { file: "b", direction: "out", missingAt: "a" }, signs: { mtu: { lostBytes: 1500 } } },
  ]);
});

test("UDP stalls if three datagrams are lost after the last reply", () => {
  expect(failuresOf(stitched(read("udp-stall")))).toMatchObject([
    { protocol: "udp", outcome: "stalled", stop: { file: "a", missingAt: "b" } },
  ]);
});

test("one lost datagram at the end is a doubt", () => {
  const [client, , , server] = read("udp-stall");
  const repeats = client.frames.filter(({ origLen }) => origLen > 1200).slice(1);
  const result = stitched([
    { ...client, frames: client.frames.filter((one) => !repeats.includes(one)) },
    server,
  ]);
  expect(failuresOf(result)).toEqual([]);
  expect(result.doubts).toMatchObject([{ what: expect.stringContaining("final datagram") }]);
});
