/** How real probes and the states of nodes change the result of the emulation. */
import { expect, test } from "vitest";
import type { CheckResult, Finding } from "../../../src/check/duties/finding.ts";
import type { Comparison } from "../../../src/check/observed/compare.ts";
import { observedIn } from "../../../src/check/observed/compare.ts";
import { dumpedMembers, uncheckedNodeDoubts } from "../../../src/check/observed/dumped-members.ts";
import { coverageOf, probeDoubts, withObservations } from "../../../src/check/observed/observations.ts";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import type { CauseCode } from "../../../src/inspect/types.ts";
import { skipped } from "../../../src/lab/verdict.ts";
import { ip, withFields } from "../../support/labs.ts";
import {
  ADDRESSES,
  lab,
  neighbours,
  node,
  type Sections,
  withProbes,
  withSections,
} from "../dumped-hosts.ts";
import { probe, runOf } from "./comparisons.ts";

const EMPTY: CheckResult = { nodes: ["a", "b"], findings: [], doubts: [] };
const LINK = { from: "a", to: "b", state: "fails" } as const;
const [NO_TCP, TCP] = ["overlay tcp 9 6 0", "overlay tcp 9 6 6"];
const TO_B = { daddr: ip(ADDRESSES.b) };

const known = (code: CauseCode, machine: string, keys: Partial<Finding> = {}): Finding => ({
  ends: [machine],
  problem: "known",
  duty: "overlay",
  cause: fault(code, objectAt(machine, "node"), "the lab's cause"),
  ...keys,
});

const observed = (
  probes: Comparison[],
  result: Partial<CheckResult> = {},
  sections: Sections = {},
  ...rows: string[]
) =>
  withSections(sections, () =>
    withProbes(probes, () => withObservations(lab, { ...EMPTY, ...result }), ...rows),
  );

/** Returns `DUTY ENDS: CODE on MACHINE`, with `!` if the finding blocks control traffic. */
const outline = ({ findings }: CheckResult) =>
  findings.map(
    ({ duty, blocksControl, ends, cause }) =>
      `${duty}${blocksControl ? "!" : ""} ${ends.join(">")}: ${cause.code} on ${cause.machine}`,
  );

test.each<[string, Comparison[], string[]]>([
  ["management", [probe("control tcp 2377 1 0")], ["control! a>b: firewall on b"]],
  ["gossip", [probe("gossip udp 7946 1 0")], ["control! a>b: firewall on b"]],
  ["the API", [probe("api tcp 6443 1 0")], ["api! a>b: firewall on b"]],
  [
    "the overlay",
    [probe(NO_TCP), probe("overlay icmp 84 10 0")],
    ["overlay a>b: firewall on b", "overlay b>a: firewall on b"],
  ],
  [
    "the replies of ESP",
    [probe(NO_TCP, { hasArrived: true }, { proto: 50 })],
    ["encryption b>a: firewall on a"],
  ],
  [
    "large packets of ESP",
    [probe("full-size icmp 1424 1 0", {}, { proto: 50 })],
    ["full-size a>b: mtu on b", "full-size b>a: mtu on b"],
  ],
  [
    "a path through three routers",
    [probe("control tcp 2377 1 0", {}, { standIns: ["r1", "r2", "r3"] })],
    ["control! a>b: firewall on r2"],
  ],
  ["a node of another cluster", [probe("control tcp 2377 1 0", { from: "far" })], []],
])("lost probes of %s", (_, probes, expected) => {
  const result = observed(probes);
  expect(outline(result)).toEqual(expected);
  expect(result.links).toEqual(result.findings.map(({ ends: [from, to] }) => ({ from, to, state: "fails" })));
  expect(Object.entries(result.cleared!).filter(([, scope]) => scope && scope !== "unused")).toEqual(
    expected.slice(0, 1).map((one) => [/[\w-]+/.exec(one)![0], "part"]),
  );
});

test.each([
  ["gossip udp 7946 1 0", "on b, no real datagram came from 10.0.0.3:7946", false],
  [NO_TCP, "on a, real TCP handshakes with 10.0.0.3:9 got no reply", true],
])(
  "the finding for `%s` names the observer, and says if the direction is unknown",
  (row, start, isUnknown) => {
    const [{ problem, advice }] = observed([probe(row)]).findings;
    expect(problem).toBe(`${start}, although the lab delivers the same packets`);
    expect(advice!.endsWith("The probes do not show the direction.")).toBe(isUnknown);
  },
);

test.each<[string, Finding, boolean]>([
  [NO_TCP, known("node-address", "b", { duty: "control" }), true],
  [NO_TCP, known("node-address", "far"), false],
  [NO_TCP, known("overlay-state", "a"), true],
  [NO_TCP, known("overlay-state", "a", { isStaleState: true }), false],
  [NO_TCP, known("overlay-state", "a", { duty: "encryption" }), false],
  [NO_TCP, known("firewall", "a"), false],
  [NO_TCP, known("firewall", "far", { duty: "rate" }), false],
  ["overlay tcp 9 6 2", known("firewall", "far", { duty: "rate" }), true],
  ["overlay tcp 9 6 2", known("firewall", "far"), false],
])("%#: a finding in the dumps accounts for `%s`, also after its repair", (row, finding, isAccounted) => {
  const probes = [probe(row)];
  const added = isAccounted ? 0 : 2;
  expect(observed(probes, { findings: [finding] }).findings).toHaveLength(1 + added);
  expect(observed(probes).findings).toHaveLength(added);
});

const PASSED = probe(TCP, { outcome: "only-emulated-fails" });

test.each<[string, Comparison[], Partial<Finding>, boolean]>([
  ["its traffic has passed", [PASSED], {}, true],
  ["another probe has failed", [PASSED, probe(NO_TCP, { outcome: "both-fail" })], {}, false],
  ["it has another duty", [PASSED], { duty: "control" }, false],
  ["it is about another pair", [PASSED], { link: { ...LINK, to: "far" } }, false],
  ["it only fragments", [PASSED], { link: { ...LINK, state: "fragments" } }, false],
])("probes refute a finding, or not, if %s", (_, probes, keys, isRefuted) => {
  const finding = known("firewall", "a", { link: LINK, ...keys });
  const { findings, links, doubts, cleared } = observed(probes, { findings: [finding] });
  expect([findings, links, cleared!.overlay]).toEqual(
    isRefuted ? [[], [{ ...LINK, state: "unchecked" }], "part"] : [[finding], [finding.link], "part"],
  );
  expect(doubts).toMatchObject([
    {
      kind: "guessed",
      remedy: "collect again while nothing changes, and add the dumps of the routers",
      what: `from a to b, real TCP handshakes with 10.0.0.3:9 got replies, but the lab loses them${isRefuted ? " (the lab's cause)" : ""}, so it differs from the real network`,
    },
  ]);
});

test("a lost probe is only a doubt in a lab file that describes the routers", () => {
  const router = lab.spec.machines.find(({ isInvented }) => isInvented)!;
  expect(
    withFields(router, { isInvented: false, forward: true }, () => observed([probe(NO_TCP)])),
  ).toMatchObject({
    findings: [],
    doubts: [
      {
        what: expect.stringMatching(/^real probes failed that work in this lab\. The network/),
        remedy: expect.stringMatching(/^give that fault to a router of the lab, or repair it and collect/),
      },
    ],
    cleared: { overlay: "part" },
  });
});

const SILENT = { "a neigh": neighbours(`${ADDRESSES.b} FAILED`) };
const membership = (seen: string, state = "ready") => ({
  "a membership": `self 1 ${ADDRESSES.a}\nnode 1 ready active 10.9.9.9 a\nnode 2 ${state} active ${seen} b`,
  "b membership": "self 2 10.1.0.99",
});

test.each<[string, string, Sections, string[]]>([
  ["a silent next hop", "control tcp 7946 1 0", SILENT, ["control! a>b: no-neighbour on a"]],
  [
    "the same, and random loss",
    "control tcp 7946 2 1",
    SILENT,
    ["control! a>b: loss on b", "control! b>a: loss on b"],
  ],
  [
    "a node that is seen at another address",
    "control tcp 7946 1 0",
    membership("10.1.0.77"),
    ["control! a>b: node-address on b"],
  ],
  [
    "a node that is down",
    "control tcp 7946 1 1",
    membership(ADDRESSES.b, "down"),
    ["control b: overlay-state on b"],
  ],
])("the cause beside %s", (_, row, sections, expected) => {
  expect(outline(observed([probe(row, {}, TO_B)], {}, sections))).toEqual(expected);
});

const REASSEMBLED = "counter after ReasmOKs 1";
const VMXNET = { "a nics": "eth0 vmxnet3 unknown", "b nics": "eth0 vmxnet3 unknown\neth1 vmxnet3 unknown" };

test.each<[string, () => CheckResult, string[]]>([
  ["probes that pass", () => observed([probe(TCP)], { warnings: ["own"] }), ["own"]],
  [
    "a lost ping",
    () => observed([probe(TCP), probe("overlay icmp 84 10 9")]),
    ["from a to b, real pings of 84 bytes to 10.0.0.3 got 9 of 10 replies"],
  ],
  [
    "fragments",
    () => observed([probe(TCP)], {}, {}, REASSEMBLED),
    [
      "a, b reassembled fragments during the probes, so full-size overlay packets exceed the path's MTU, or one that a node has learned earlier; `tracepath` shows it",
    ],
  ],
  ["fragments beside a fault", () => observed([probe(NO_TCP)], {}, {}, REASSEMBLED), []],
  [
    "a driver",
    () => observed([], {}, VMXNET),
    [
      "eth0 of a, b has the driver vmxnet3 and may offload checksums; on some versions of ESXi, TCP and UDP inside VXLAN then get wrong checksums. If requests between the nodes time out, run `ethtool -K eth0 tx-checksum-ip-generic off`",
      "eth1 of b has the driver vmxnet3 and may offload checksums; on some versions of ESXi, TCP and UDP inside VXLAN then get wrong checksums. If requests between the nodes time out, run `ethtool -K eth1 tx-checksum-ip-generic off`",
    ],
  ],
  ["the driver of a single node", () => observed([], { nodes: ["a"] }, VMXNET), []],
])("the warnings for %s", (_, result, expected) => {
  expect(result().warnings).toEqual(expected);
});

test("only a cluster with two dumped nodes has a coverage", () => {
  const coverage = (probes: Comparison[], ...clusters: string[][]) =>
    withProbes(probes, () =>
      coverageOf(
        lab,
        clusters.map((nodes) => ({ ...EMPTY, nodes })),
      ),
    );
  expect(coverage([probe(TCP)], ["a", "other"])).toEqual({});
  expect(coverage([], ["a", "b"], ["far"])).toEqual({ observed: { probedBy: [], untested: [] } });
  expect(coverage([probe(TCP)], ["a", "far"])).toMatchObject({
    observed: { probedBy: ["a"], untested: { length: 3 } },
  });
});

const UNANSWERED = "the probe of 10.0.0.3:9/tcp on a got no answer";
test.each<[string, Comparison["outcome"] | null, object]>([
  [NO_TCP, null, { doubts: [skipped(UNANSWERED, "add the dump of the machine with that address")] }],
  [
    NO_TCP,
    "untested",
    { warnings: [expect.stringContaining(`${UNANSWERED}, and the dumps do not show why; `)] },
  ],
  [NO_TCP, "both-fail", {}],
  [TCP, null, {}],
  ["overlay icmp 84 10 0", null, {}],
])("the probe `%s` with the outcome %s leads to no finding", (row, outcome, expected) => {
  const one = probe(row);
  const runs = new Map([["a", { ...runOf(), observations: [one.observation] }]]);
  const comparisons = outcome === null ? [] : [{ ...one, outcome }];
  withFields(observedIn(lab), { runs, comparisons }, () => {
    expect(withObservations(lab, EMPTY)).toMatchObject({
      findings: [],
      doubts: [],
      warnings: [],
      ...expected,
    });
    const doubts = [skipped("earlier", "")];
    expect(withObservations(lab, { ...EMPTY, doubts })).toMatchObject({ doubts, warnings: [] });
  });
});

test.each([
  ["1 ready active 10.9.9.9 other", []],
  ["2 ready active 10.9.9.9 b", []],
  [`2 ready active ${ADDRESSES.b} other`, []],
  ["2 down active 10.9.9.9 other", []],
  ["2 ready active 10.9.9.9 other", ["other"]],
  ["2 ready active 10.9.9.9 a", ["a"]],
])("the listed node `%s` leaves %j unchecked", (row, names) => {
  const members = withSections({ "a membership": `self 1 ${ADDRESSES.a}\nnode ${row}` }, () =>
    dumpedMembers(lab.spec, ["a", "b"]),
  );
  expect(uncheckedNodeDoubts(members, [node("a"), node("b")])).toEqual(
    names.map((name) =>
      skipped(
        `the control plane lists ${name}, but no dump shows such a node`,
        "collect a dump of every node while it runs",
      ),
    ),
  );
});

test("a request is in doubt only if it passes both ends of a lost probe", () => {
  const doubts = withProbes([probe("control tcp 2377 1 0")], () =>
    ["ab", "a", "b"].map((names) => probeDoubts(lab, [...names])),
  );
  expect(doubts).toEqual([
    [
      {
        kind: "guessed",
        what: "real probes failed that work in the lab. The network outside the dumps blocks 2377/tcp from a to b",
        remedy: "run `meshwire check` on the dumps, repair that fault, and repeat the real request",
      },
    ],
    [],
    [],
  ]);
});

test("faults of two kinds on one path have different objects", () => {
  const { findings } = observed([probe("control tcp 2377 1 0"), probe("full-size icmp 1450 1 0")]);
  expect(findings.map(({ cause: { object } }) => `${object.kind} ${object.key.split(" ")[0]}`)).toEqual([
    "path port",
    "path size",
    "path size",
  ]);
});

test("one known direction is enough for the advice", () => {
  const [{ advice }] = observed([probe("control tcp 2377 1 0"), probe(NO_TCP)]).findings;
  expect(advice).not.toContain("direction");
});

test("probes refute all findings of a cause, and keep the rest of the result", () => {
  const findings = [known("firewall", "a", { link: LINK }), known("firewall", "a", { duty: "control" })];
  expect(observed([PASSED], { findings, cleared: { api: "part" } })).toMatchObject({
    findings: [],
    links: [{ ...LINK, state: "unchecked" }],
    cleared: { api: "part" },
  });
});

test("a lost node gets the advice for its own handshakes", () => {
  const { findings } = observed(
    [probe("control tcp 2377 1 1", { from: "b", to: "a" })],
    {},
    membership(ADDRESSES.b, "down"),
  );
  expect(findings[0].advice).toContain("Its real handshakes with a work");
});
