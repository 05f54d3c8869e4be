/** The whole text for recordings whose results the other tests compare with the truth. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCapture } from "../../../src/pcap.ts";
import { mergedCapture } from "../../../src/questions/stitch/merged.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { captureAt, RECORDINGS, sourcesOf } from "./captures.ts";
import { scripted } from "./script.ts";

function sourcesIn(scenario: string) {
  const directory = join(RECORDINGS, scenario);
  return sourcesOf(
    readdirSync(directory).flatMap((file) => (file.includes(".pcap") ? captureAt(directory, file) : [])),
  );
}

test.each([
  "tunnel-arp",
  "tunnel-fragment",
  "tunnel-masquerade",
  "nat-idle",
  "wrong-mac",
  "asymmetric-ipv6",
  "loss-drift",
])("the text of %s", (scenario) => {
  expect(stitchText(stitch(sourcesIn(scenario), { unfiltered: true }))).toMatchSnapshot();
});

test.each([
  ["many failures", scripted(`${">syn +1 | ".repeat(6)}>syn <rst`)],
  ["a file that may have had a filter", scripted(">syn! +1 >syn=!")],
  ["one file", scripted(">query <nxdomain").slice(0, 1)],
])("the text of %s", (name, sources) => {
  expect(stitchText(stitch(sources, { unfiltered: name === "many failures" }))).toMatchSnapshot();
});

test("the comments of a merged capture name tunnels, translations and last sightings", () => {
  const chunks = mergedCapture(stitch(sourcesIn("tunnel-masquerade"), { unfiltered: true }));
  const { frames, interfaces } = readCapture(Buffer.concat(Array.from(chunks, (chunk) => chunk.slice())));
  const lines = frames.flatMap(({ comment }) => comment.replace(/frame \d+/, "frame N").split("\n"));
  expect([interfaces.map(({ name }) => name).join(), ...new Set(lines)].join("\n")).toMatchSnapshot();
});

test("files need distinct names, and their number is limited", () => {
  const [client] = scripted(">udp");
  expect(() => stitch([client, { ...client }])).toThrow("c and c are both named c");
  expect(() => stitch(Array(201).fill(client))).toThrow("201 files exceed the limit of 200");
});
