/** What the network that an import has invented around dumps can prove. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type Call, type Invariants, withServer } from "../../../src/check/calls/calls.ts";
import { IntendedBlocks } from "../../../src/check/calls/intended-blocks.ts";
import type { Cleared } from "../../../src/check/duties/duties.ts";
import { DUTIES } from "../../../src/check/duties/duty-list.ts";
import type { Finding } from "../../../src/check/duties/finding.ts";
import { CHECKS } from "../../../src/check/registry.ts";
import { CauseSearch } from "../../../src/check/search/search.ts";
import { withCalls } from "../../../src/check/verdict/check-calls.ts";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { skipped } from "../../../src/lab/verdict.ts";
import { ADDRESSES, lab, neighbours, node, type Sections, withSections } from "../dumped-hosts.ts";
import { changed, hostOf, ip, withFields } from "../labs.ts";

const ROUTER = "between-the-nodes";
const ALL: Cleared = Object.fromEntries(Object.keys(DUTIES).map((duty) => [duty, "whole"]));

/** Checks the lab as if the invariants of one cluster had this result. */
function checked(result: Partial<Invariants>, sections: Sections = {}) {
  const kind = {} as never;
  CHECKS.set(kind, {
    check: () => ({ nodes: ["a", "far"], findings: [], doubts: [], cleared: ALL, ...result }),
  });
  try {
    const clusters = () => [[{ kind }, []]] as never;
    return changed(lab, [], () =>
      withSections(sections, () => withFields(lab.orchestrators, { clusters }, () => checkLab(lab))),
    );
  } finally {
    CHECKS.delete(kind);
  }
}

/** Reads `FROM TO STATE`. */
function finding(link: string, machine: string): Finding {
  const [from, to, state] = link.split(" ");
  return {
    ends: [from, to],
    problem: "",
    duty: "overlay",
    cause: fault("mtu", objectAt(machine, "mtu"), ""),
    link: { from, to, state: state as "fails" },
  };
}

test.each<[Finding[], string, number, string[]]>([
  [[], "true", 0, []],
  [[finding("a far fails", "a")], "false", 0, ["fails"]],
  [[finding("a far fails", ROUTER)], "undecided", 1, ["unchecked"]],
  [
    [finding("a far fragments", ROUTER), finding("far a fragments", "far")],
    "false",
    0,
    ["fragments", "fragments"],
  ],
  [
    [finding("a far fragments", ROUTER), finding("far a fragments", ROUTER)],
    "undecided",
    1,
    ["unchecked", "unchecked"],
  ],
  [
    [finding("a far fails", ROUTER), finding("far a fragments", "far")],
    "false",
    1,
    ["unchecked", "fragments"],
  ],
  [[finding("a far fragments", ROUTER), finding("far a fails", "far")], "false", 1, ["unchecked", "fails"]],
  [
    [finding("a far fragments", ROUTER), finding("far b fragments", "far"), finding("b a fragments", "b")],
    "false",
    1,
    ["unchecked", "fragments", "fragments"],
  ],
])("%#: a finding in an invented router is a doubt, unless the other direction fragments too", (findings, verdict, notes, links) => {
  const result = checked({ findings, cleared: { ...ALL, overlay: findings.length > 0 ? "part" : "whole" } });
  expect(result).toMatchObject({ verdict, notes: { length: notes } });
  expect(result.findings).toEqual(findings.filter(({ cause }) => cause.machine !== ROUTER));
  expect(result.links.map(({ state }) => state)).toEqual(links);
});

test("a duty that nothing has examined gets a doubt", () => {
  expect(checked({ cleared: { ...ALL, api: "part" } })).toMatchObject({
    verdict: "undecided",
    doubts: [{ what: `no probe has shown that ${DUTIES.api}` }],
  });
});

test("a full table is a fault, and past drops are the first warnings", () => {
  const sections = {
    "a sysctl": "net.ipv4.neigh.default.gc_thresh3 = 1024",
    "a arp-stat": "entries\n400",
    "b snmp": "Ip: ReasmFails\nIp: 3",
  };
  expect(checked({ warnings: ["own"] }, sections)).toMatchObject({
    verdict: "false",
    findings: [{ duty: "kernel", cause: { machine: "a" } }],
    warnings: [expect.stringContaining("IpReasmFails"), "own"],
  });
});

/** Checks one call from a to far after a command. */
function called(
  line: string,
  keys: Partial<Call> = {},
  sections: Sections = {},
  links: Invariants["links"] = [],
) {
  const call = withServer({
    duty: "control",
    from: hostOf(lab, "a"),
    to: "far",
    what: "",
    protocol: "udp",
    address: ip(ADDRESSES.far),
    port: 80,
    servers: [hostOf(lab, "far")],
    ...keys,
  });
  const workload = {
    calls: () => [call],
    publishedPorts: [],
    bridges: [],
    prefixes: [],
    isComplete: true,
    referencesOf: () => [],
  };
  return changed(lab, line, () =>
    withSections(sections, () =>
      withCalls(
        lab,
        { nodes: [], findings: [], doubts: [], links },
        workload,
        () => [],
        () => {},
      ),
    ),
  );
}

const DETOUR = "a$ ip route add 203.0.113.0/24 via 10.1.0.77";

test.each<[string, string, Partial<Call>, Sections, string[]]>([
  ["a rule of a dumped host", "far$ iptables -A INPUT -j DROP", {}, {}, ["proven firewall on far"]],
  ["a drop in the invented router", `${ROUTER}$ iptables -A FORWARD -j DROP`, {}, {}, ["doubt"]],
  ["a route to a gateway that the lab lacks", DETOUR, {}, {}, ["doubt"]],
  [
    "the same, which the dump shows to be silent",
    DETOUR,
    {},
    { "a neigh": neighbours("10.1.0.77 FAILED") },
    ["proven no-neighbour on a"],
  ],
  ["the same, for the call of a service", DETOUR, { duty: "services" }, {}, ["proven no-route on a"]],
  [
    "source NAT to an address that the lab does not route",
    "a$ iptables -t nat -A POSTROUTING -j SNAT --to 10.7.0.7",
    {},
    {},
    ["doubt"],
  ],
])("a call that fails for %s", (_, line, keys, sections, expected) => {
  const { findings, doubts } = called(line, keys, sections);
  expect([
    ...findings.map(
      ({ cause: { proof, code, machine } }) => `${proof ? "proven" : "suspected"} ${code} on ${machine}`,
    ),
    ...doubts.map(() => "doubt"),
  ]).toEqual(expected);
});

test("a finding without a link adds none, and a failed command is no note", () => {
  const { link, ...unlinked } = finding("a far fails", "a");
  const doubts = [skipped("omitted", ""), { kind: "failed", what: "mistyped", remedy: "" } as const];
  expect(checked({ findings: [unlinked], doubts })).toMatchObject({
    verdict: "false",
    links: [],
    notes: ["omitted"],
  });
});

test("a finding proves nothing if the traffic has met a setting that is not modelled", () => {
  const doubts = [skipped("a BPF program", "")];
  const result = withFields(lab, { doubts: () => doubts }, () =>
    checked({ findings: [finding("a far fails", "a")], doubts }),
  );
  expect(result).toMatchObject({ verdict: "undecided", doubts, notes: [] });
});

describe("the search", () => {
  const ROUTE = { steps: [{ kind: "route", netns: null }], rank: "unusual" };
  const SERVICE = { duty: "services" };
  const EXIT = { exit: { addresses: [ip("10.1.0.77")] } };
  const IN_CONTAINER = { place: { netns: "ctr-web", name: "" } };

  test.each<[string, boolean, object, object, object]>([
    ["a route for control traffic", false, {}, {}, {}],
    ["a route that the orchestrator intends", true, { rank: "intended" }, {}, {}],
    ["a route of a container", true, { steps: [{ kind: "route", netns: "/run/netns/a" }] }, {}, {}],
    ["a mark", false, { rule: { action: "CONNMARK" } }, {}, {}],
    [
      "source NAT towards the internet",
      true,
      { rule: { action: "MASQUERADE" } },
      { exit: { addresses: [] } },
      {},
    ],
    ["a route for a loss in a container", true, {}, {}, IN_CONTAINER],
    ["a route for the tunnel of a service", false, {}, SERVICE, { ...IN_CONTAINER, isTunnelled: true }],
    ["a route for an optional call", false, {}, { ...SERVICE, option: "egress" }, {}],
    ["a route that expects the internet on the link", true, {}, EXIT, {}],
    [
      "a route around a fault of the host",
      true,
      {},
      {},
      { suspicion: fault("mtu", objectAt("a", "mtu"), "") },
    ],
  ])("accepts %s as a cure: %s", (_, expected, edit, exchange, keys) => {
    const answers: boolean[] = [];
    const intent = vi.spyOn(IntendedBlocks.prototype, "counts").mockReturnValue(true);
    const run = vi.spyOn(CauseSearch.prototype, "run").mockImplementation(function (this: object, [loss]) {
      const { counts } = Reflect.get(this, "options");
      answers.push(
        counts({ ...ROUTE, ...edit }, { ...loss, exchange: { ...loss.exchange, ...exchange }, ...keys }),
      );
      return [];
    });
    for (const spy of [intent, run]) onTestFinished(() => spy.mockRestore());
    called(DETOUR);
    expect(answers).toEqual([expected]);
  });
});

test("beside an unchecked link, a loss in the invented network adds no doubt, but leaves its duty open", () => {
  expect(called(DETOUR, {}, {}, [{ from: "a", to: "far", state: "unchecked" }])).toMatchObject({
    findings: [],
    doubts: [],
    cleared: { control: "part" },
  });
});

test("a fault of a machine that the cluster's check has found is not repeated", () => {
  changed(lab, `a$ ip neigh replace ${ADDRESSES.b} dev eth0 lladdr 02:00:00:00:00:99`, () =>
    withFields(lab.orchestrators, { nodes: () => [node("a"), node("b")] }, () => {
      const {
        findings: [own],
      } = checked({});
      const { findings, duties } = checked({ findings: [{ ...own, duty: "overlay" }] });
      expect([own, ...findings].map(({ duty }) => duty)).toEqual(["kernel", "overlay"]);
      expect(duties.find(({ id }) => id === "kernel")!.state).toBe("not-examined");
    }),
  );
});
