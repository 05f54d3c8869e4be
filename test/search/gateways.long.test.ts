/** The search between a public node and one behind a Linux gateway, with 1:1 NAT or with WireGuard. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { commandsOf } from "../../src/inspect/fix/remedy.ts";
import { rootFindings } from "../../src/repair/plan/reasons.ts";
import { runLab } from "../check/mutants/clusters.ts";
import { block } from "../lab/import/round-trip/collect.ts";

const PEERS = "peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24 }, endpoints: { n1: '203.0.113.11:51820' }";
const LAYOUTS = {
  nat: {
    keys: "",
    addresses: ["203.0.113.11", "203.0.113.20"],
    commands: [
      "gw$ ip addr add 203.0.113.20/32 dev eth1",
      "gw$ iptables -t nat -A PREROUTING -d 203.0.113.20 -j DNAT --to-destination 192.168.2.12",
      "gw$ iptables -t nat -A POSTROUTING -s 192.168.2.12 -o eth1 -j SNAT --to-source 203.0.113.20",
    ],
  },
  wireguard: {
    keys: `tunnels: { wg0: { type: wireguard, ${PEERS} } }`,
    addresses: ["10.99.0.1", "10.99.0.2"],
    commands: ["gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE", "lab$ wait 30s"],
  },
};

function start(layout: keyof typeof LAYOUTS, changes: readonly string[]) {
  const { keys, addresses, commands } = LAYOUTS[layout];
  return runLab(`---
segments: { home: { subnet: 192.168.2.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  isp: { wan: 203.0.113.1 }
  gw: { home: 192.168.2.1, wan: 203.0.113.2, forward: true, gateway: 203.0.113.1, owner: me }
  n1: { wan: 203.0.113.11, docker: true }
  n2: { home: 192.168.2.12, docker: true }
${keys}
---${block([
    ...commands,
    `n1$ docker swarm init --advertise-addr ${addresses[0]}`,
    "n1$ docker swarm join-token -q worker\n<token>",
    `n2$ docker swarm join --advertise-addr ${addresses[1]} --token <token> ${addresses[0]}:2377`,
    "n1$ docker service create -d --name web --mode global -p 8080:80 whoami",
    "lab$ wait 20s",
    ...changes,
  ])}`);
}

test.each<[keyof typeof LAYOUTS, string, RegExp]>([
  ["nat", "gw$ ip addr del 203.0.113.20/32 dev eth1", /^ip addr add 203.0.113.20\//],
  [
    "nat",
    "gw$ iptables -t nat -R POSTROUTING 1 -s 192.168.2.12 -j SNAT --to-source 203.0.113.21",
    /--to-source 203.0.113.20$/,
  ],
  [
    "wireguard",
    "gw$ iptables -t nat -R POSTROUTING 1 -j RETURN; conntrack -F\nlab$ wait 3m",
    /^gw has rule 1 .* RETURN, and no earlier MASQUERADE rule/,
  ],
])("with %s, the one proven cause of %j has a fix that works", (layout, change, proof) => {
  const live = start(layout, [change]);
  const faults = () =>
    rootFindings(checkLab(live.lab).findings).filter(({ link }) => link?.state !== "fragments");
  const causes = [...new Set(faults().map(({ cause }) => cause))];
  expect(causes.map((cause) => cause.correction?.working ?? cause.proof)).toEqual([
    expect.stringMatching(proof),
  ]);
  for (const { machine, command } of commandsOf(causes[0].remedies[0]))
    if (machine !== "lab") expect(live.shell(machine, command).status).toBe(0);
  live.lab.wait(120e9);
  expect(faults()).toEqual([]);
});
