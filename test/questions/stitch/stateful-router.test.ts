/**
 * A recording of c - NAT - b - s. Replies from ports 8005 and 8006 bypass b, which drops INVALID packets to 8006
 * and rejects 8007 and 8010. The data to 8006 is filtered out, as if the client waited for a greeting.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { predict } from "../../../src/questions/stitch/predict.ts";
import { type Stitched, stitch } from "../../../src/questions/stitch/stitch.ts";
import { captureAt, RECORDINGS, sourcesOf } from "./captures.ts";

const DIRECTORY = join(RECORDINGS, "stateful-router");
const stitched = (...names: string[]) =>
  stitch(sourcesOf(names.map((name) => captureAt(DIRECTORY, `${name}.pcap.gz`))), { unfiltered: true });
const toPort = ({ connections }: Stitched, port: number) =>
  connections.find(({ dst }) => dst.endsWith(`:${port}`));

test("a handshake stalls where its acknowledgements stop", () => {
  expect(toPort(stitched("c", "b", "s"), 8006)).toMatchObject({
    outcome: "stalled",
    stop: { reply: false, file: "b", direction: "in" },
  });
});

test("repeated SYN-ACKs alone are no answer", () => {
  expect(toPort(stitched("s"), 8006)?.outcome).toBe("unknown");
});

test("replies that bypass a machine are not blamed on its capture", () => {
  const result = stitched("b", "s");
  expect(toPort(result, 8005)?.outcome).toBe("answered");
  expect(result.notes).toContainEqual(expect.stringContaining("another path"));
});

test("the dump names the rule that rejected a request", () => {
  const result = stitched("c", "b", "s");
  predict(
    result,
    loadDumps([{ name: "b.dump", text: readFileSync(join(DIRECTORY, "b.dump"), "utf8") }], null),
  );
  expect(toPort(result, 8007)?.prediction).toMatchObject({ chain: "FORWARD", rule: 2 });
  expect(toPort(result, 8010)?.prediction).toMatchObject({ chain: "FORWARD", rule: 3 });
});
