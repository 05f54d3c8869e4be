/** A recording of pc - gw (NAT) - router - srv, with one fault for each port in both families. The router has no capture. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { stopHeadline } from "../../../src/questions/stitch/wording.ts";
import { captureAt, failuresOf, lossyLinks, RECORDINGS, recorded, sourcesOf } from "./captures.ts";

const captures = ["pc", "gw", "srv"].map((name) =>
  captureAt(join(RECORDINGS, "dual-stack-faults"), `${name}.pcap.gz`),
);
const { connections } = stitch(sourcesOf(captures), { unfiltered: true });
const LOST_REQUEST = "Request last seen leaving gw, and missing at srv";
const LOST_REPLY = "Reply last seen leaving srv, and missing at gw";

test.each([
  ["offloads, fragments and equal datagrams pass", 7000, "answered", null, []],
  ["the router rejects with ICMP", 7001, "refused", LOST_REQUEST, []],
  ["gw rejects with a RST", 7002, "refused", "Request last seen entering gw", []],
  ["the router drops large segments", 7003, "stalled", LOST_REPLY, ["mtu"]],
  ["gw forgets the connection", 7004, "reset", "Request last seen entering srv", ["idle", "remapped"]],
  ["the client's firewall drops the reply", 7005, "unanswered", "Reply last seen entering pc", []],
  ["srv replies from its other address", 7006, "unanswered", "Reply last seen entering pc", ["wrongSource"]],
  ["the router drops a UDP reply", 7007, "unanswered", LOST_REPLY, []],
  ["the router starts to drop all replies", 7008, "stalled", LOST_REPLY, []],
  ["the router drops the SYN", 7009, "unanswered", LOST_REQUEST, []],
  ["the UDP port is closed", 9, "refused", "Request last seen entering srv", []],
])("%s", (_, port, ...expected) => {
  const found = connections.filter(({ dst }) => dst.endsWith(`:${port}`));
  expect(found).toHaveLength(port === 7000 ? 4 : 2);
  for (const { outcome, stop, signs } of found)
    expect([outcome, stop && stopHeadline(stop), Object.keys(signs)]).toEqual(expected);
});

test("the outcomes are the same without the capture of the NAT", () => {
  const ends = stitch(sourcesOf([captures[2], captures[0]]), { unfiltered: true });
  expect(ends.connections.map(({ src, outcome }) => [src, outcome])).toEqual(
    connections.map(({ src, outcome }) => [src, outcome]),
  );
});

test("rewritten sequence numbers are a doubt, and no loss", () => {
  const [pc, gw] = recorded("loss-drift");
  const [protocol, sport, seq, ack] = [23, 34, 38, 42];
  for (const { bytes } of gw.frames) {
    const isReply = bytes[sport] * 256 + bytes[sport + 1] === 7000;
    if (bytes[protocol] === 6) bytes[isReply ? ack : seq] += 1;
  }
  const result = stitch(sourcesOf([pc, gw]));
  expect(result.doubts[0].what).toContain("rewrites TCP sequence numbers");
  expect([lossyLinks(result), failuresOf(result)]).toEqual([[], []]);
});

test("a reply that lacks a later fragment is a doubt", () => {
  const [client, ...nodes] = recorded("mesh-offloads");
  const middleFragment = 123;
  const { doubts } = stitch(
    sourcesOf([{ ...client, frames: client.frames.toSpliced(middleFragment, 1) }, ...nodes]),
  );
  expect(doubts.map(({ what }) => what)).toEqual([expect.stringContaining("client has the first fragment")]);
});
