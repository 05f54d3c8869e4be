/** The decisions about real probes and dumped nodes, as tables. */
import { expect, test } from "vitest";
import { combine } from "../../../src/check/duties/duties.ts";
import { type Comparison, outcomeOf } from "../../../src/check/observed/compare.ts";
import { faultsOutside } from "../../../src/check/observed/contrast.ts";
import { decidedNodes, untestedBetween } from "../../../src/check/observed/coverage.ts";
import { checkNodeStates } from "../../../src/check/observed/dumped-members.ts";
import type { Answer } from "../../../src/check/observed/replay.ts";
import { membershipOf } from "../../../src/lab/import/membership.ts";
import { parseProbes } from "../../../src/lab/import/probes.ts";
import { knownProblemsOf } from "../../../src/lab/import/state/known-problems.ts";
import { dumpOf, observationOf, probe, runOf } from "./comparisons.ts";

test.each<[string, Answer[], boolean, string]>([
  ["overlay tcp 9 6 6 refused", ["refused"], true, "both-work"],
  ["overlay tcp 9 6 5 refused", ["refused"], true, "only-real-fails"],
  ["overlay tcp 9 6 0", ["none"], true, "both-fail"],
  ["overlay tcp 9 6 6 refused", ["none"], true, "only-emulated-fails"],
  ["overlay tcp 9 6 0", ["refused", "none"], true, "untested"],
  ["control tcp 2377 1 1 refused", ["answered"], false, "only-real-fails"],
  ["control tcp 2377 1 1 refused", ["none"], false, "both-fail"],
  ["overlay icmp 84 100 81", ["answered"], true, "both-work"],
  ["overlay icmp 84 100 80", ["answered"], true, "only-real-fails"],
  ["overlay icmp 84 10 0", ["answered"], false, "untested"],
  ["overlay tcp 9 6 6 refused", ["answered"], true, "only-real-fails"],
  ["control tcp 2377 1 1 refused", ["refused"], false, "both-work"],
  ["full-size icmp 1450 1 0", ["answered"], false, "only-real-fails"],
  ["gossip udp 7946 1 1", ["none"], false, "untested"],
  ["overlay tcp 9 6 0", ["answered"], false, "only-real-fails"],
])("%s, with %j in the lab (tunnel: %s): %s", (row, emulated, isTunnel, outcome) => {
  expect(outcomeOf(observationOf(row), emulated, isTunnel)).toBe(outcome);
});

const [TCP, PING, LARGE] = ["overlay tcp 9 6 6", "overlay icmp 84 10 10", "full-size icmp 1450 1 1"].map(
  (row) => probe(row),
);
const [NO_TCP, NO_PING, NO_CONTROL] = [
  "overlay tcp 9 6 0",
  "overlay icmp 84 10 0",
  "control tcp 7946 1 0",
].map((row) => probe(row));
const BACK = { from: "b", to: "a" };
const TO_TASK = { ...NO_TCP, isToContainer: true, observation: { ...NO_TCP.observation, address: 1 } };

test.each<[string, Comparison[], string[], number?]>([
  ["nothing is lost", [TCP, PING, LARGE], []],
  ["all is lost", [NO_TCP, NO_PING, NO_CONTROL], ["port a-b, port a>b"]],
  ["the marker has arrived", [{ ...NO_TCP, hasArrived: true }], ["port b>a"]],
  [
    "large pings are lost",
    [TCP, PING, probe("full-size icmp 1450 1 0"), NO_CONTROL],
    ["size a-b", "port a>b"],
  ],
  ["TCP is lost", [NO_TCP, PING], ["checksum a-b"]],
  ["a counts wrong checksums", [NO_TCP, NO_PING], ["checksum b>a"], 3],
  ["some flows are lost", [probe("overlay tcp 9 6 2"), PING, NO_CONTROL], ["chance a-b, chance a-b"]],
  ["the flow of the pings is lost", [TCP, NO_PING], ["chance a-b"]],
  ["replies come from a gateway", [{ ...NO_TCP, stranger: 1 }, NO_CONTROL], ["source b>a"]],
  [
    "ESP is lost beside NAT",
    [
      { ...NO_TCP, stranger: 1 },
      { ...NO_TCP, outer: { ...NO_TCP.outer!, proto: 50 } },
    ],
    ["source b>a, source b>a"],
  ],
  ["one container is silent", [TCP, PING, TO_TASK], []],
  ["only one side can start", [NO_TCP, NO_PING, probe("overlay tcp 9 6 6", BACK)], ["port a-b"]],
  [
    "only the TCP of a is lost",
    [NO_TCP, probe("full-size icmp 1450 1 0"), PING, probe("overlay tcp 9 6 6", BACK)],
    ["checksum a-b"],
  ],
  ["TCP is lost to one of two addresses", [NO_TCP, TCP], ["chance a-b"]],
  ["a stranger sends while pings pass", [{ ...NO_TCP, stranger: 1 }, PING], ["checksum a-b"]],
  ["a counts wrong checksums outside a tunnel", [NO_CONTROL], ["port a>b"], 3],
  [
    "both markers have arrived",
    [
      { ...NO_TCP, hasArrived: true },
      { ...NO_TCP, ...BACK, hasArrived: true },
    ],
    ["port a-b"],
  ],
  ["a control port is closed both ways", [NO_CONTROL, { ...NO_CONTROL, ...BACK }], ["port a>b, port b>a"]],
  [
    "random loss is elsewhere",
    [probe("overlay tcp 9 6 2", { from: "c", to: "d" }), NO_CONTROL],
    ["chance c-d", "port a>b"],
  ],
  [
    "random loss is at the receiver",
    [probe("overlay tcp 9 6 2", { from: "c" }), NO_CONTROL],
    ["chance c-b, chance a-b"],
  ],
  ["NAT is elsewhere", [{ ...NO_TCP, to: "c", stranger: 1 }, NO_CONTROL], ["source c>a", "port a>b"]],
  [
    "a container answers some probes",
    [TO_TASK, { ...PING, observation: { ...PING.observation, address: 1 } }],
    ["checksum a-b"],
  ],
  ["the only target is a silent container", [TO_TASK], ["port a-b"]],
  ["a closed port answers with resets", [probe("control tcp 2377 1 1 refused")], ["port a>b"]],
  ["a probe never leaves its machine", [{ ...NO_TCP, outer: null }], []],
  ["large and small pings are lost", [NO_PING, probe("full-size icmp 1450 1 0")], ["port a-b"]],
  ["one of two probes is lost in part", [NO_PING, probe("overlay tcp 9 6 2")], ["chance a-b"]],
  [
    "only one side's pings pass, and its TCP fails",
    [NO_PING, { ...NO_TCP, ...BACK }, { ...PING, ...BACK }],
    ["chance a-b"],
  ],
  ["pings are lost while both sides have TCP", [NO_PING, TCP, { ...TCP, ...BACK }], ["chance a-b"]],
  [
    "random loss is at the sender",
    [probe("overlay tcp 9 6 2", { to: "c" }), NO_CONTROL],
    ["chance a-c, chance a-b"],
  ],
])("faults if %s", (_, comparisons, expected, errors = 0) => {
  const runs = new Map([
    ["a", runOf("counter before InCsumErrors 7", `counter after InCsumErrors ${7 + errors}`)],
  ]);
  const texts = faultsOutside({ comparisons, runs }).map((losses) =>
    losses
      .map(({ criterion, from, to, isDirected }) => `${criterion} ${from}${isDirected ? ">" : "-"}${to}`)
      .join(", "),
  );
  expect(texts).toEqual(expected);
});

test.each<[string[], string, Comparison[], string, boolean]>([
  [[], "ab", [TCP, LARGE], "", true],
  [["all traffic: no probes"], "", [], "", false],
  [["TCP: no result", "full-size packets: no result"], "ab", [], "", false],
  [["TCP: no result"], "ab", [{ ...TCP, outcome: "both-fail" }, LARGE], "", false],
  [["control ports: no probes"], "a", [TCP, LARGE], "", false],
  [["full-size packets: tool"], "ab", [TCP], "overlay ping", false],
  [["TCP: tool"], "ab", [LARGE], "overlay bash", false],
  [["TCP: no result"], "ab", [LARGE], "overlay ping", false],
  [["TCP: limit", "full-size packets: limit"], "ab", [], "full-size limit", true],
  [["full-size packets: no result"], "ab", [NO_TCP], "", true],
  [["control ports: tool"], "ab", [TCP, LARGE], "control bash", false],
  [["control ports: limit"], "ab", [TCP, LARGE], "api limit", true],
  [["UDP gossip: tool"], "ab", [TCP, LARGE], "gossip tcpdump", true],
  [["some networks: limit"], "ab", [TCP, LARGE], "overlay limit", true],
  [["TCP: no result"], "ab", [PING, LARGE, probe("control tcp 7946 1 1")], "", false],
  [[], "ab", [TCP, LARGE], "overlay bash", true],
])("untested: %j", (expected, probers, comparisons, skip, isDecided) => {
  const run = runOf(skip && `untested ${skip.replace(" ", " ns 10.0.0.3 ")}`);
  const skipped = run.skipped.map((one) => ({ ...one, from: "a", to: "b" }));
  const observed = { runs: new Map([...probers].map((name) => [name, run])), comparisons, skipped };
  expect(untestedBetween(observed, ["a", "b"]).map(({ traffic, reason }) => `${traffic}: ${reason}`)).toEqual(
    expected,
  );
  expect(decidedNodes(observed, ["a", "b"]).length > 0).toBe(isDecided);
});

test.each([
  ["version 2", /a.dump:5:1: expected probes of version 1/],
  ["version 1\nprobe overlay ns 10.0.0.3 icmp 5 1 1", /a.dump:6:1: expected the result of a probe/],
  ["version 1\nprobe overlay ns 10.0.0.3 tcp 9 1 2", /a.dump:6:1/],
  ["version 1\nseen", /a.dump:6:1/],
])("rejects %j", (text, message) => {
  expect(() => parseProbes(dumpOf(`@docker\n@section probes\n${text}`))).toThrow(message);
});

test.each([
  ["node 2 ready active 10.0.0.2 b", {}],
  [
    "node 2 down active 10.0.0.2 host-b",
    {
      findings: [
        {
          ends: ["b"],
          problem: "its heartbeats do not reach the control plane",
          cause: {
            object: { kind: "node" },
            code: "overlay-state",
            machine: "b",
            message: "a lists the node b (10.0.0.2) as down",
          },
          advice: "b calls a",
          duty: "control",
          link: { from: "b", to: "a", state: "fails" },
          isStaleState: true,
        },
      ],
    },
  ],
  [
    "node 3 NotReady active - c",
    {
      doubts: [
        {
          what: "a lists the node c as NotReady",
          remedy: "add its dump, or remove it from the cluster if it is gone",
        },
      ],
    },
  ],
  ["node 3 down drain 10.0.0.3 c", { warnings: ["a lists the node c (10.0.0.3) as down and drained"] }],
  ["node 3 down active 10.0.0.2 b\nnode 4 ready active 10.0.0.2 b", {}],
  ["node 3 down active 10.0.0.3 c\nnode 2 ready active 10.0.0.2 b", { doubts: [{}] }],
  ["node 3 down active 10.0.0.3 c\nnode 4 down active 10.0.0.3 c", { doubts: [{}, {}] }],
  ["node 3 down active 10.0.0.2 b\nnode 2 down active 10.0.0.2 b", { findings: [{ ends: ["b"] }] }],
])("a manager lists %j", (rows, expected) => {
  const member = (name: string, text: string) => ({
    name,
    ...membershipOf(dumpOf(`@docker\n@section membership\n${text}`)),
  });
  const members = [member("a", `self 1 10.0.0.1\n${rows}`), member("b", "self 2 10.0.0.2")];
  expect(combine(checkNodeStates(members, (name, by) => `${name} calls ${by}`))).toMatchObject({
    findings: [],
    doubts: [],
    warnings: [],
    ...expected,
  });
});

test.each([
  ["6.1.0", "vmxnet3 tx-checksum-ip-generic tx-udp_tnl-segmentation", 1],
  ["6.1.0", "vmxnet3 tx-checksum-ip-generic", 0],
  ["6.1.0", "vmxnet3 unknown", 1],
  ["6.1.0", "virtio_net unknown", 0],
  ["4.18.0-80", "vxlan tx-checksum-ip-generic", 1],
  ["5.7.0", "vxlan tx-checksum-ip-generic", 0],
])("Linux %s with %s has %i known problems", (kernel, nic, count) => {
  expect(knownProblemsOf(dumpOf(`@kernel ${kernel}\n@section nics\neth0 ${nic}`))).toHaveLength(count);
});

test("a gap names the tool that it lacks, and leaves the other nodes decided", () => {
  const run = runOf("untested overlay ns 10.0.0.3 bash", "untested overlay ns 10.0.0.3 ping");
  const observed = {
    runs: new Map([..."abc"].map((name) => [name, run])),
    comparisons: [TCP, LARGE].flatMap((one) => [one, { ...one, to: "c" }]),
    skipped: run.skipped.map((one) => ({ ...one, from: "b", to: "c" })),
  };
  expect(untestedBetween(observed, [..."abc"])).toEqual([
    { nodes: ["b", "c"], traffic: "TCP", reason: "tool", tool: "bash" },
    { nodes: ["b", "c"], traffic: "full-size packets", reason: "tool", tool: "ping" },
  ]);
  expect(decidedNodes(observed, [..."abc"])).toEqual(["a"]);
  expect(decidedNodes({ ...observed, runs: new Map() }, ["a"])).toEqual([]);
});
