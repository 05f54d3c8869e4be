/** Recordings of real clients and servers, each from one machine. Most have HAProxy's health checks in the background. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { mergedCapture } from "../../../src/questions/stitch/merged.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stitchText } from "../../../src/questions/stitch/text.ts";
import { bytesSource, captureAt, failuresOf, RECORDINGS, sourcesOf } from "./captures.ts";

function run(name: string, options = { filter: "", unfiltered: true }) {
  const result = stitch(sourcesOf([captureAt(join(RECORDINGS, "programs"), `${name}.pcap.gz`)]), options);
  return {
    failures: failuresOf(result),
    doubts: result.doubts.filter(({ what }) => !what.startsWith("one file")),
    notes: result.notes.join("\n"),
    summary: stitchText(result).replaceAll("\n", " "),
    merged: Buffer.concat(Array.from(mergedCapture(result), (chunk) => chunk.slice())),
  };
}

test.each(["close-by-rst", "head-and-304", "tcp-syslog", "iperf3", "ssl-hello-chk", "tls-probe"])(
  "%s is healthy",
  (name) => {
    expect(run(name)).toMatchObject({ failures: [], doubts: [] });
  },
);

test.each([
  ["http-503", "10.2.0.2:80", "HTTP 503"],
  ["proxy-protocol", "10.3.0.2:80", "HTTP 400"],
  ["servfail", "10.3.0.2:53", "DNS SERVFAIL"],
])("%s: a note names %s as the origin of %s", (name, server, error) => {
  const { doubts, notes, merged, summary } = run(name);
  expect(summary).toMatch(new RegExp(`answered \\(.*with ${error}`));
  expect(doubts).toEqual([]);
  expect(notes).toMatch(new RegExp(`> ${server} .*${error}`));
  expect(merged.includes(`note: the server answered with ${error}`)).toBe(true);
});

test.each([
  ["tls-version", "the server sent the fatal TLS alert protocol_version"],
  ["tls-to-http", "the server answered TLS with plain HTTP"],
  ["short-body", "the server closed the connection before the end of its HTTP response"],
  ["half-chunks", "the server closed the connection before the end of its HTTP response"],
  ["half-chunks-nginx", "the server closed the connection before the end of its HTTP response"],
])("%s is aborted", (name, reason) => {
  expect(run(name).failures[0]).toMatchObject({ outcome: "aborted", reason });
});

test("a DNS query that the server ignores beside another is a doubt", () => {
  const text = "a repeated DNS query got no response";
  const { doubts, merged } = run("ignored-query");
  expect(doubts).toMatchObject([{ what: expect.stringContaining(text) }]);
  expect(merged.includes(`undecided: ${text}`)).toBe(true);
});

test("SYNs from new ports are unanswered, unless a filter could hide the replies", () => {
  expect(run("proxy-retries").failures).toMatchObject(
    Array(4).fill({ outcome: "unanswered", stop: { direction: "in" } }),
  );
  expect(run("proxy-retries", { filter: "", unfiltered: false }).failures).toEqual([]);
});

test("the suggested filter removes the doubt about one-way UDP", () => {
  const [, filter] = run("udp-syslog").doubts[0].remedy.split('"');
  expect(run("udp-syslog", { filter, unfiltered: true }).doubts).toEqual([]);
});

test("tcpdump's text is rejected with the option that writes a capture", () => {
  expect(() => stitch([bytesSource("a.txt", Buffer.from("12:00:00.000000 IP a.1 > b.2: UDP"))])).toThrow(
    "tcpdump -w",
  );
});

test.each(["tls-reuse-hang", "http2-reuse-hang"])("%s is abandoned", (name) => {
  expect(run(name).failures).toMatchObject([{ outcome: "abandoned" }]);
});

test("the summary names a server that ends TLS without an alert", () => {
  expect(run("half-tls").summary).toContain("1 with a server that closed without a TLS alert");
});
