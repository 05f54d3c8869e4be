/** The dumps of a cluster behind NAT get the answer of its lab, and what they cannot show comes with a test that decides it. */

import { expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { afterRecovery } from "../../../src/check/verdict/recovery.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { runLab } from "../../check/mutants/clusters.ts";
import { checkDumps, probeNodes } from "../../check/observed/probed.ts";
import { runsAll, sampled } from "../../support/sample.ts";
import { collectAll, labOfDumps, natSource, PUBLIC_A, PUBLIC_B, summaryOf } from "./behind-nat.ts";
import { COLLECT } from "./round-trip/collect.ts";

const NODES = ["a1", "b1"];
const GATEWAYS = [...NODES, "gw-a", "gw-b"];
const ALL = [...GATEWAYS, "isp"];

/** Runs the command of the only doubt. */
function followAdvice(live: LiveLab, { doubts }: ReturnType<typeof summaryOf>): string {
  expect(doubts).toHaveLength(1);
  expect(doubts[0].remedy).toContain("collect --probe");
  return checkDumps(probeNodes(live)).verdict;
}

test.each([
  ["a swarm", true, 4789],
  ["Kubernetes", false, 8472],
])("%s behind two gateways", (_, isSwarm, port) => {
  const live = runLab(natSource({ isSwarm }));
  const dumps = collectAll(live);
  const answer = (names: readonly string[]) => summaryOf(labOfDumps(dumps, names));
  expect(answer(ALL)).toMatchObject({ verdict: "true", nodes: NODES });
  expect(answer(GATEWAYS)).toMatchObject({ verdict: "true", nodes: NODES });
  const alone = answer(NODES);
  expect(alone.verdict).toBe("undecided");
  expect(followAdvice(live, alone)).toBe("true");

  const drop = `-p udp --dport ${port} -j DROP`;
  const faults = [
    ["isp", `FORWARD ${drop}`, ALL],
    ["b1", `INPUT ${drop}`, NODES],
  ] as const;
  // Each orchestrator takes one of the faults.
  for (const [machine, rule, names] of sampled(faults, 2, Number(!isSwarm))) {
    live.shell(machine, `iptables -I ${rule}`);
    const changed = new Map(dumps).set(machine, live.shell(machine, COLLECT).stdout);
    expect(summaryOf(labOfDumps(changed, names)).causes).toEqual([`firewall on ${machine}`]);
    expect(followAdvice(live, alone)).toBe("false");
    live.shell(machine, `iptables -D ${rule}`);
  }

  live.shell("gw-b", "ip addr flush dev eth1; ip addr add 198.51.100.77/24 dev eth1");
  live.shell("gw-b", "ip route add default via 198.51.100.1");
  dumps.set("gw-b", live.shell("gw-b", COLLECT).stdout);
  expect(answer(GATEWAYS).causes).toEqual(["node-address on b1"]);
});

if (runsAll())
  test("a missing forward is the gateway's only fault, in the lab, in dumps and behind declared gateways", () => {
    const before = ["gw-b$ iptables -A INPUT -i eth1 -j DROP"];
    const live = runLab(natSource({ isSwarm: true, forwards: ["tcp 7946", "udp 7946"], before }));
    const dumps = collectAll(live);
    const causes = ["nat-no-mapping on gw-b"];
    expect(summaryOf(live).causes).toEqual(causes);
    for (const names of [ALL, [...NODES, "gw-b"]])
      expect(summaryOf(labOfDumps(dumps, names)).causes).toEqual(causes);

    const declared = (open: string): string => `---
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  wan-a: { subnet: 203.0.113.0/24 }
  wan-b: { subnet: 198.51.100.0/24 }
machines:
  a1: { import: a1 }
  b1: { import: b1 }
  gw-a: { a: 10.1.0.1, wan-a: 203.0.113.2, nat: { public: { a1: ${PUBLIC_A} } } }
  gw-b: { b: 10.2.0.1, wan-b: ${PUBLIC_B}, nat: { open: { 7946/tcp: b1, 7946/udp: b1${open} } } }
  isp: { wan-a: 203.0.113.1, wan-b: 198.51.100.1, forward: true }
---
`;
    expect(summaryOf(runLab(declared(""), dumps)).causes).toEqual(causes);
    expect(summaryOf(runLab(declared(", 4789/udp: b1"), dumps)).verdict).toBe("true");
  });

test("split gossip is one cause without entries to write, and its repair counts as a cure", () => {
  const rules = ["tcp", "udp"].map((protocol) => `iptables -A FORWARD -p ${protocol} --dport 7946 -j DROP`);
  const live = runLab(natSource({ isSwarm: true, after: [`isp$ ${rules.join("; ")}`, "lab$ wait 120s"] }));
  const dumps = collectAll(live);
  const { verdict, roots } = summaryOf(labOfDumps(dumps, NODES));
  expect(verdict).toBe("false");
  for (const { cause } of roots)
    expect(cause).toMatchObject({ message: expect.stringContaining("has split"), remedies: [] });

  const copy = labOfDumps(dumps, ALL);
  const before = checkLab(copy.lab);
  expect(summaryOf(copy).causes).toEqual(["firewall on isp"]);
  copy.shell("isp", "iptables -F");
  expect(afterRecovery(copy.lab, before, checkLab(copy.lab))).toMatchObject({ findings: [], links: [] });
});

test("a foreign MAC address for a node is a duplicate address, unless it is stale or a proxy's", () => {
  const live = runLab(`---
segments: { lan: { subnet: 10.1.0.0/24, mtu: 9000 } }
machines:
  a1: { lan: 10.1.0.11, kubernetes: true }
  b1: { lan: 10.1.0.12, kubernetes: true }
---
`);
  live.shell("lab", "wait 20s");
  const dumps = collectAll(live);
  const foreign = "56:77:85:ef:f5:2c";
  const answer = (state: string, ...addresses: string[]) => {
    const entries = addresses.map((dst) => ({ dst, dev: "eth0", lladdr: foreign, state: [state] }));
    const text = dumps
      .get("a1")!
      .replace(/(?<=^@section neigh\n\[)/m, `${JSON.stringify(entries).slice(1, -1)},`);
    return summaryOf(labOfDumps(new Map(dumps).set("a1", text), NODES));
  };
  expect(answer("REACHABLE", "10.1.0.12").causes).toEqual(["no-neighbour on b1"]);
  expect(answer("STALE", "10.1.0.12").causes).toEqual([]);
  expect(answer("REACHABLE", "10.1.0.12", "10.1.0.1").causes).toEqual([]);
});
