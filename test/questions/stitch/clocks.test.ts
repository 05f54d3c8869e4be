/** The fit of two clocks to the packets between them. */
import { expect, test } from "vitest";
import { readCapture, writePcapng } from "../../../src/pcap.ts";
import { fitClocks, type Sample } from "../../../src/questions/stitch/clock-fit.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { bytesSource } from "./captures.ts";
import { scripted } from "./script.ts";

/** One sample every 10 s. */
const samples = (transitsMs: readonly number[]): Sample[] =>
  transitsMs.map((ms, i) => ({ timeNs: i * 1e10, transitNs: ms * 1e6 }));

test.each([
  ["an offset", [12, 15], [-8, -7], 10, 0, 2, false],
  ["a drift", [12, 13, 14], [-8, -9, -10], 10, 100, 2, false],
  ["one direction", [12, 13, 14], [], 12, 100, null, false],
  ["the other direction", [], [12, 13, 14], -12, -100, null, false],
  ["an impossible drift", [0, 50, 100], [], 0, 0, null, false],
  ["an impossible drift backwards", [100, 50, 0], [], 0, 0, null, false],
  ["an outlier", [12, -90, 12], [-8], 10, 0, 2, false],
  ["an outlier on the return path", [12], [-8, -90, -8], 10, 0, 2, false],
  ["a small contradiction", [0], [-10], 5, 0, 5, false],
  ["a clock that was set", [12], [-8, -90, -90, -8, -8], 51, 0, 39, true],
])("%s", (_, forth, back, shiftMs, ppm, delayMs, isContradictory) => {
  expect(fitClocks(samples(forth), samples(back))).toEqual({
    shiftNs: expect.closeTo(shiftMs * 1e6, -3),
    drift: expect.closeTo(ppm / 1e6, 7),
    delayNs: delayMs && expect.closeTo(delayMs * 1e6, -3),
    isContradictory,
  });
});

test("a clock can be an hour ahead", () => {
  const [client, server] = scripted(">udp <udp");
  const { interfaces, frames } = readCapture([...server.read()][0]);
  const ahead = bytesSource(
    "s",
    writePcapng({ interfaces, frames: frames.map((one) => ({ ...one, sec: one.sec + 3600 })) }),
  );
  expect(stitch([client, ahead]).files[1]).toEqual({
    name: "s",
    frames: 6,
    offsetNs: 3600e9,
    driftPpm: 0,
    uncertaintyNs: 1e6,
  });
});
