/** Faults of one node's routes and rules, under both orchestrators. Each has one cause, and a fix that cures it. */

import { describe, expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { commandsOf } from "../../src/inspect/fix/remedy.ts";
import { labFileOfDumps } from "../../src/lab/file/dumps.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { block, COLLECT } from "../lab/import/round-trip/collect.ts";
import { runsAll, sampled } from "../support/sample.ts";
import { runLab } from "./mutants/clusters.ts";

const NODES = ["n1", "n2", "n3"];
const SET_UPS = {
  docker: [
    "n1$ docker swarm init",
    "n1$ docker swarm join-token -q worker\n<token>",
    ...["n2", "n3"].map((name) => `${name}$ docker swarm join --token <token> 10.1.0.11:2377`),
    "n1$ docker service create -d --name web --mode global -p 8080:80 whoami",
  ],
  kubernetes: [
    "n1$ kubectl create deployment web --image whoami --replicas 3",
    "n1$ kubectl expose deployment web --port 80",
  ],
};

const cluster = (kind: keyof typeof SET_UPS, ...changes: string[]) =>
  runLab(`---
segments: { lan: { subnet: 10.1.0.0/24, gateway: 10.1.0.1 }, net: { subnet: 203.0.113.0/24 } }
machines:
  gw: { lan: 10.1.0.1, net: 203.0.113.1, forward: true }
${NODES.map((name, i) => `  ${name}: { lan: 10.1.0.1${i + 1}, ${kind}: true }`).join("\n")}
---${block([...SET_UPS[kind], "lab$ wait 20s", ...changes])}`);

function dumpsOf(live: LiveLab): LiveLab {
  const dumps = NODES.map((name) => ({ name, text: live.shell(name, COLLECT).stdout }));
  return runLab(labFileOfDumps(dumps), new Map(dumps.map(({ name, text }) => [name, text])));
}

/** Expects the same cause in the lab and in its dumps, and types the fix from the dumps into the lab. */
function expectRepair(live: LiveLab, message: string | RegExp) {
  const results = [dumpsOf(live), live].map(({ lab }) => checkLab(lab));
  for (const { verdict, findings } of results) {
    expect(verdict).toBe("false");
    const causes = findings.filter(({ isStaleState }) => !isStaleState).map(({ cause }) => cause);
    expect([...new Set(causes.map(({ machine }) => machine))]).toEqual(["n3"]);
    for (const cause of causes) expect(cause.message).toMatch(message);
  }
  for (const { machine, command } of commandsOf(results[0].findings[0].cause.remedies[0]))
    expect(live.shell(machine, command).status).toBe(0);
  live.lab.wait(120e9);
  expect(checkLab(live.lab).verdict).toBe("true");
}

describe.each(["docker", "kubernetes"] as const)("with %s", (kind) => {
  // The orchestrators share the search, so each takes half of the faults.
  const share = <Case extends string[]>(cases: readonly Case[]) =>
    sampled(cases, 2, Number(kind === "docker"));
  const isTurnOf = (one: typeof kind): boolean => runsAll() || kind === one;

  test.each(
    share([
      [
        "ip route add unreachable default table 7; ip rule add to 10.1.0.12 lookup 7 priority 99; ip rule add fwmark 8 unreachable",
        "lookup 7`, which leads to the route `unreachable default table 7`",
      ],
      [
        "ip route add 10.1.0.12 dev eth0 mtu 1300",
        "the MTU of the route `10.1.0.12 dev eth0 scope link mtu 1300`",
      ],
      [
        "ip neigh replace 10.1.0.12 lladdr 02:00:00:00:99:99 dev eth0 nud permanent",
        "permanent neighbour entry for 10.1.0.12",
      ],
      ["ip route del default", "n3 has no default route, unlike n1"],
      [
        "iptables -t nat -I POSTROUTING -o eth0 ! -d 10.1.0.0/24 -j SNAT --to-source 10.1.0.99",
        "-j SNAT --to-source 10.1.0.99",
      ],
    ]),
  )("%s", (change, message) => expectRepair(cluster(kind, `n3$ ${change}`), message));

  if (isTurnOf("kubernetes"))
    test("a gateway does not answer", () => {
      const pings = NODES.map((name) => `${name}$ ping -c 1 10.1.0.1 >/dev/null`);
      const live = cluster(
        kind,
        "n3$ ip route replace default via 10.1.0.77",
        ...pings,
        "n3$ ping -c 1 -W 4 10.1.0.77 >/dev/null || true",
      );
      expectRepair(live, /(no ARP reply.*|has the next hop) 10\.1\.0\.77/);
    });

  if (isTurnOf("docker"))
    test("dumps cannot show whether a router sends a foreign source back", () => {
      const live = cluster(
        kind,
        "n3$ iptables -t nat -I POSTROUTING -o eth0 ! -d 10.0.0.0/8 -j SNAT --to-source 192.0.2.9",
      );
      const { verdict, doubts } = checkLab(dumpsOf(live).lab);
      expect(verdict).toBe("undecided");
      expect(doubts).toMatchObject([
        { what: expect.stringContaining("n3 translates the source of its containers to 192.0.2.9") },
        ...(kind === "kubernetes" ? [{ what: expect.stringContaining("no dump has a list of nodes") }] : []),
      ]);
      live.shell("gw", "ip route add 192.0.2.9 via 10.1.0.13");
      expect(checkLab(live.lab).verdict).toBe("true");
    });

  if (isTurnOf("kubernetes"))
    test("a route puts the gateway's other network on the link", () => {
      const live = cluster(kind, "n3$ ip route add 203.0.113.0/24 dev eth0");
      const [{ cause }] = checkLab(live.lab).findings;
      expect(cause.message).toContain("n3 has the route `203.0.113.0/24 dev eth0 scope link`");
      live.shell("gw", "sysctl -w net.ipv4.conf.eth0.proxy_arp=1");
      expect(checkLab(live.lab).verdict).toBe("true");
    });

  if (isTurnOf("docker"))
    test("a gateway with a smaller MTU gets a warning", () => {
      expect(checkLab(cluster(kind, "gw$ ip link set eth0 mtu 1400").lab).warnings).toContainEqual(
        expect.stringContaining("eth0 of the gateway gw has MTU 1400, but its nodes have 1500"),
      );
    });

  if (isTurnOf("kubernetes"))
    test("a cluster without any default route passes", () => {
      const { lab } = cluster(kind, ...NODES.map((name) => `${name}$ ip route del default`));
      expect(checkLab(lab)).toMatchObject({ verdict: "true", warnings: [] });
    });
});

test.each([
  "iptables -I FORWARD -s 10.244.1.0/24 -p udp -j DROP",
  "nft 'add table inet f; add chain inet f c { type filter hook forward priority 0; }; add rule inet f c ip saddr 10.244.0.0/16 ip daddr 10.244.0.0/16 meta l4proto udp drop'",
])("pods cannot send UDP after `%s`", (change) =>
  expectRepair(cluster("kubernetes", `n3$ ${change}`), "The firewall of n3"),
);

test("a table for the packets from the uplink lacks the route to the containers", () => {
  const table = "ip route add default via 10.1.0.1 table 100; ip route add 10.1.0.0/24 dev eth0 table 100";
  const live = cluster("docker", `n3$ ${table}; ip rule add iif eth0 lookup 100 priority 100`);
  const [{ cause }] = checkLab(live.lab).findings;
  expect(cause.message).toContain("lacks `ip route add 172.18.0.0/16 dev docker_gwbridge table 100`");
  for (const { machine, command } of commandsOf(cause.remedies[0])) live.shell(machine, command);
  expect(checkLab(live.lab).verdict).toBe("true");
});
