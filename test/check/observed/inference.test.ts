/** The cause for one pair of real nodes. */
import { expect, test } from "vitest";
import { type Comparison, observedIn } from "../../../src/check/observed/compare.ts";
import { dumpedMembers } from "../../../src/check/observed/dumped-members.ts";
import { handshakesWork, lostNodeAdvice, rootOf } from "../../../src/check/observed/inference.ts";
import { ip, withFields } from "../../support/labs.ts";
import { ADDRESSES, lab, neighbours, type Sections, withProbes, withSections } from "../dumped-hosts.ts";
import { probe } from "./comparisons.ts";

const PAIR = { from: "a", to: "b" };
const LOG = "read the log of the daemon on a.";
const [NO_TCP, TCP] = ["overlay tcp 9 6 0", "overlay tcp 9 6 6"];

const SILENT = { "a neigh": neighbours(`${ADDRESSES.b} FAILED`) };
const SILENT_NODE = { ...SILENT, "b membership": `self 2 ${ADDRESSES.b}` };
const seenAt = (seen: string) => ({
  "a membership": `self 1 ${ADDRESSES.a}\nnode 1 ready active ${ADDRESSES.a} a\nnode 2 ready active ${seen} b`,
  "b membership": "self 2 10.1.0.99",
});
const HIDDEN = seenAt("10.1.0.77");

const rootWith = (probes: Comparison[], sections: Sections) =>
  withSections(sections, () =>
    withProbes(probes, () => rootOf(lab, dumpedMembers(lab.spec, ["a", "b"]), PAIR)),
  );

test.each<[string, Comparison[], Sections, RegExp]>([
  ["no evidence", [], {}, /^$/],
  ["a node at its advertised address", [], seenAt("10.1.0.99"), /^$/],
  ["a node at another of its addresses", [], seenAt(ADDRESSES.b), /^$/],
  ["a node at a foreign address", [], HIDDEN, /^b advertises 10.1.0.99, .* to 10.1.0.77$/],
  ["the same, and TCP that passes", [probe(TCP)], HIDDEN, /^$/],
  ["the same, and a ping that passes", [probe("overlay icmp 84 1 1")], HIDDEN, /^b advertises/],
  ["the same, and no advertised address", [], { ...HIDDEN, "b membership": "self 2" }, /^$/],
  ["a silent node", [], SILENT_NODE, new RegExp(`^a gets no ARP reply from ${ADDRESSES.b},`)],
  ["the same, and TCP that passes", [probe(TCP, {}, { daddr: ip(ADDRESSES.b) })], SILENT_NODE, /^$/],
  [
    "a silent gateway",
    [probe(NO_TCP, {}, { daddr: ip("198.51.100.7") })],
    { "a neigh": neighbours("10.1.0.9 FAILED", "10.1.0.1 FAILED") },
    /^a gets no ARP reply from 10.1.0.1,/,
  ],
  ["another sender", [probe(NO_TCP, {}, { daddr: ip(ADDRESSES.b), machine: "far" })], SILENT, /^$/],
  [
    "a foreign address, and silence on the way back",
    [],
    { ...HIDDEN, "b neigh": neighbours(`${ADDRESSES.a} FAILED`) },
    /^b gets no ARP reply/,
  ],
])("%#: the root with %s", (_, probes, sections, message) => {
  expect(rootWith(probes, sections)?.cause.message ?? "").toMatch(message);
});

test.each<[Comparison[], boolean | undefined]>([
  [[], undefined],
  [[probe("control tcp 1 1 1"), probe("api tcp 2 1 1")], true],
  [[probe("control tcp 1 1 1"), probe("api tcp 2 1 1 refused")], false],
  [[probe("control tcp 1 2 1"), probe("overlay icmp 84 1 1")], false],
  [[probe("control tcp 1 1 1", { from: "far" }), probe("control tcp 1 1 1", { to: "far" })], undefined],
])("the handshakes of a with b: %#", (probes, expected) => {
  expect(withProbes(probes, () => handshakesWork(lab, PAIR))).toBe(expected);
});

test.each([
  [
    "control tcp 1 1 1",
    `${LOG} Its real handshakes with b work, so look at its certificate, its clock, and the MTU of that path.`,
  ],
  ["control tcp 1 2 1", "repair the path from a to b, on which real handshakes fail."],
  [TCP, LOG],
])("a lost node with the probe `%s`", (row, advice) => {
  expect(withProbes([probe(row)], () => lostNodeAdvice(lab, PAIR))).toBe(advice);
});

test("a lost node that has not probed", () => {
  expect(withFields(observedIn(lab), { runs: new Map() }, () => lostNodeAdvice(lab, PAIR))).toBe(
    `${LOG} To test its path to b, collect the dumps of all nodes with \`meshwire collect --probe\`.`,
  );
});

test.each([
  [
    SILENT_NODE,
    { machine: "a", kind: "neighbour", key: ADDRESSES.b },
    "check the route to that next hop on a, and the link, switch and VLAN between them.",
  ],
  [
    HIDDEN,
    { machine: "b", kind: "node-address" },
    "let b advertise an address that is forwarded to it, or run the cluster in a VPN.",
  ],
])("%#: the object and the advice", (sections, object, advice) => {
  expect(rootWith([], sections)).toMatchObject({ cause: { object }, advice });
});
