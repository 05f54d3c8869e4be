/** A fix claims only what was measured: allow lists, ARP caches, the other connections that it cures, and its cost. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import { Gate } from "../../../src/repair/gate/gate.ts";
import { Search } from "../../../src/repair/search.ts";
import { differenceRows, wordedEffects } from "../../../src/repair/warnings.ts";
import { load } from "../../support/labs.ts";
import { explained } from "../explained.ts";
import { moveOf } from "../moves.ts";
import { SITE, serving, type TypedChange, typed, typedSteps } from "./typed-change.ts";

const FLOORS = `
segments: { lan: { subnet: 10.7.0.0/24 }, staff: { subnet: 10.1.0.0/24 }, guests: { subnet: 10.2.0.0/24 } }
machines:
  edge: { lan: 10.7.0.1, staff: 10.1.0.1, guests: 10.2.0.1, forward: true }
  shop: { lan: 10.7.0.20 }
  wiki: { lan: 10.7.0.21 }
  desk: { staff: 10.1.0.40 }
  guest: { guests: 10.2.0.40 }`;
const HTTP = "-p tcp --dport 80";
const listOf = (...sources: string[]): string[] => [
  ...sources.map((one) => `shop$ iptables -A INPUT -s ${one} ${HTTP} -j ACCEPT`),
  `shop$ iptables -A INPUT ${HTTP} -j DROP`,
];
const masquerade = (match: string): string => `edge$ iptables -t nat -A POSTROUTING ${match} -j MASQUERADE`;
const CORRECTION = {
  fault: { correction: { reason: "", present: "old", working: "new" }, doubt: undefined },
  remedy: { effect: "corrects" },
} as const;

function measured(row: TypedChange) {
  const { gate, trial, candidate } = typed({ topology: FLOORS, ...row });
  const effects = gate.measure(trial, candidate);
  return { ...effects, ...wordedEffects(candidate.after, effects, candidate.trails()) };
}

test.each<[string, TypedChange, string | undefined]>([
  [
    "source NAT for everybody",
    { lines: listOf("10.7.0.0/24"), change: [masquerade(`-d 10.7.0.20 ${HTTP}`)] },
    "refused-client",
  ],
  [
    "source NAT for the client's subnet",
    { lines: listOf("10.7.0.0/24"), change: [masquerade(`-s 10.1.0.0/24 -d 10.7.0.20 ${HTTP}`)] },
    undefined,
  ],
  [
    "the correction of another port's rule",
    {
      lines: ["shop$ iptables -A INPUT -p tcp --dport 81 -j ACCEPT", ...listOf("10.7.0.0/24")],
      change: [`shop$ iptables -R INPUT 1 ${HTTP} -j ACCEPT`],
      ...CORRECTION,
    },
    "refused-client",
  ],
  [
    "the correction of a public port beside an administrator",
    {
      lines: [
        "shop$ iptables -A INPUT -p udp --dport 80 -j ACCEPT; iptables -A INPUT -s 10.7.0.21 -j ACCEPT",
        ...listOf(),
      ],
      change: [`shop$ iptables -R INPUT 1 ${HTTP} -j ACCEPT`],
      ...CORRECTION,
    },
    undefined,
  ],
])("a service with an allow list, and %s", (_, row, rule) => {
  expect(measured(row).rule).toBe(rule);
});

test("the scope of a fix has only the client's network, although the list has another", () => {
  const { harm, scope, warnings } = measured({
    lines: [masquerade(`-d 10.7.0.20 ${HTTP}`), ...listOf("10.1.0.0/24", "10.2.0.0/24")],
    change: ["edge$ iptables -t nat -F"],
  });
  expect([harm, scope]).toEqual([undefined, "it opens 80/tcp of shop to the LAN 10.1.0.0/24"]);
  expect(warnings.join()).toMatch(/also opens 80\/tcp of shop to .*10\.2\.0\.0\/24/);
});

test("no fix adds a NAT router to an allow list", () => {
  const lines = [serving("shop"), masquerade("-o eth0"), ...listOf("10.1.0.0/24")];
  const { causes, fix, works } = explained(FLOORS, lines, "desk", "10.7.0.20 80");
  expect(works("guest")).toBe(false);
  expect([fix, causes.flatMap(({ advice }) => advice ?? [])]).toEqual([
    null,
    [expect.stringContaining("source NAT of edge")],
  ]);
});

test("the gate sees the ARP caches that the repaired request leaves", () => {
  const loaded = load(
    SITE,
    "shop$ whoami --port 22 & iptables -A INPUT ! -i eth0 -p tcp --dport 22 -j DROP",
    "shop$ ip netns add box; ip link add mv link eth0 type macvlan mode bridge; ip link set mv netns box",
    "shop$ ip -n box addr add 10.7.0.130/24 dev mv; ip -n box link set mv up; ip netns exec box whoami --port 80 &",
  );
  const goal = new RequestGoal(loaded, { machine: "shop", command: "nc -z -w 2 10.7.0.130 80" });
  const steps = typedSteps([
    "shop$ ip link add own link eth0 up type macvlan mode bridge",
    "shop$ ip addr add 10.7.0.20/32 dev own",
    "shop$ ip route add 10.7.0.130 dev own",
  ]);
  const search = new Search(new Gate(goal.failing, goal), goal, () => {});
  const outcome = search.tryOut([moveOf(steps, { fault: goal.initial.faults[0] })]);
  expect(outcome).toMatchObject({
    verified: true,
    harm: expect.stringContaining("it closes 22/tcp of 10.7.0.20"),
  });
});

test("a missing MASQUERADE also cures a connection that a firewall admits only from the host", () => {
  const lines = [
    serving("wiki"),
    "desk$ whoami --port 514 & iptables -A INPUT -p tcp --dport 514 ! -s 10.7.0.20 -j DROP",
    "shop$ docker network create -o com.docker.network.bridge.enable_ip_masquerade=false jobs",
    "shop$ docker run -d --name job --network jobs nicolaka/netshoot sleep 1000000",
  ];
  const { fix } = explained(
    SITE.replace("10.7.0.20 }", "10.7.0.20, docker: true }"),
    lines,
    "shop",
    "10.7.0.21 80",
    "docker exec job ",
  );
  expect(fix!.commands[0].command).toContain("MASQUERADE");
  expect(fix!.warnings.join()).toContain("514/tcp of desk");
});

test("the cost of a change has its lost connections first, and equal clients together", () => {
  const { difference } = measured({
    lines: listOf(),
    change: ["shop$ iptables -F", `wiki$ iptables -A INPUT ! -s 10.7.0.0/24 ${HTTP} -j DROP`],
  });
  expect(differenceRows(difference!())).toEqual([
    "connections from desk and guest to 80/tcp of 10.7.0.21 then fail",
    expect.stringMatching(/^it opens 80\/tcp of shop to .*10\.2\.0\.0\/24/),
  ]);
});

test("the new address of a bridge is no refused client", () => {
  const lab = createLab({
    source: `---
segments: { office: { subnet: 172.17.5.0/24 }, dc: { subnet: 10.2.0.0/24 } }
machines:
  pc: { office: 172.17.5.50 }
  gw: { office: 172.17.5.1, dc: 10.2.0.1, forward: true }
  web: { dc: 10.2.0.20, docker: true }
---
~~~console
gw$ iptables -P FORWARD DROP
gw$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
gw$ iptables -A FORWARD -s 172.17.5.0/24 -d 10.2.0.20 -p tcp --dport 8080 -j ACCEPT
web$ docker run -d --name shop -p 8080:80 traefik/whoami
lab$ wait 2s
~~~
`,
  });
  const { causes, fix } = lab.explain({ from: "pc", to: "10.2.0.20:8080" });
  expect([causes[0].code, fix?.verified]).toEqual(["subnet-overlap", true]);
});
