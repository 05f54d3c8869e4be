/** The whole text for recordings whose results the other tests compare with the truth. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCapture } from "../../../src/pcap.ts";
import { mergedCapture } from "../../../src/questions/stitch/merged.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { expectText } from "../../support/expect-text.ts";
import { captureAt, RECORDINGS, sourcesOf } from "./captures.ts";
import { scripted } from "./script.ts";

function sourcesIn(scenario: string) {
  const directory = join(RECORDINGS, scenario);
  return sourcesOf(
    readdirSync(directory).flatMap((file) => (file.includes(".pcap") ? captureAt(directory, file) : [])),
  );
}

test.each([
  ["tunnel-arp", "2 answered, 1 refused"],
  ["tunnel-fragment", "3 answered, 1 stalled"],
  ["tunnel-masquerade", "Reply last seen leaving n2, and missing at n1"],
  ["nat-idle", "Reply last seen entering gw"],
  ["wrong-mac", "Wrong MAC address between r2 and srv"],
  ["asymmetric-ipv6", "Reply last seen entering fw2"],
  ["loss-drift", "9 connections: 9 answered"],
])("the text of %s", (scenario, statement) => {
  expectText(stitchText(stitch(sourcesIn(scenario), { unfiltered: true })), statement);
});

test.each([
  ["many failures", "1 answered, 6 unanswered, 1 refused", scripted(`${">syn +1 | ".repeat(6)}>syn <rst`)],
  ["a file that may have had a filter", "Request last seen leaving c", scripted(">syn! +1 >syn=!")],
  ["one file", "1 with DNS NXDOMAIN", scripted(">query <nxdomain").slice(0, 1)],
])("the text of %s", (name, statement, sources) => {
  expectText(stitchText(stitch(sources, { unfiltered: name === "many failures" })), statement);
});

test("the comments of a merged capture name tunnels, translations and last sightings", () => {
  const chunks = mergedCapture(stitch(sourcesIn("tunnel-masquerade"), { unfiltered: true }));
  const { frames, interfaces } = readCapture(Buffer.concat(Array.from(chunks, (chunk) => chunk.slice())));
  const lines = frames.flatMap(({ comment }) => comment.replace(/frame \d+/, "frame N").split("\n"));
  expectText(
    [interfaces.map(({ name }) => name).join(), ...new Set(lines)].join("\n"),
    "nat source 10.1.0.10 -> 203.0.113.1",
  );
});

test("files need distinct names, and their number is limited", () => {
  const [client] = scripted(">udp");
  expect(() => stitch([client, { ...client }])).toThrow("c and c are both named c");
  expect(() => stitch(Array(201).fill(client))).toThrow("201 files exceed the limit of 200");
});
