/** The edits for state that a machine has lost, and for tunnels. */

import { expect, test } from "vitest";
import { writtenAfresh } from "../../../src/inspect/state/missing-rules.ts";
import { absentAddresses } from "../../../src/search/listers/routes.ts";
import { absentPeers, absentTunnelAddresses, blockingPolicies } from "../../../src/search/listers/tunnels.ts";
import { absentSiteRoutes, absentSourceNat } from "../../../src/search/listers/uplinks.ts";
import { runLab } from "../../check/mutants/clusters.ts";

const LISTERS = [
  absentAddresses,
  absentTunnelAddresses,
  absentPeers,
  blockingPolicies,
  absentSiteRoutes,
  absentSourceNat,
];
const SOURCE = `---
segments: { west: { subnet: 198.51.100.0/24 }, east: { subnet: 10.2.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  r1: { west: 198.51.100.1, wan: 203.0.113.1, forward: true }
  r2: { east: 10.2.0.1, wan: 203.0.113.2, forward: true, gateway: 203.0.113.9 }
  n1: { west: 198.51.100.11, kubernetes: { interface: wg0 } }
  n2: { east: 10.2.0.12, kubernetes: { interface: wg0 } }
tunnels:
  wg0: { type: wireguard, peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24 }, endpoints: { n1: "198.51.100.11:51820" } }
---
~~~console
r2$ ip route add 198.51.100.0/24 via 203.0.113.1; iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE
lab$ wait 10s
~~~
`;
const REMOVE_PEER = "wg set wg0 peer $(wg show wg0 peers) remove";

test.each([
  ["n1", "true", []],
  [
    "n2",
    "ip addr flush dev eth0",
    ["ip addr add 10.2.0.12/24 dev eth0", "ip route add default via 10.2.0.1 dev eth0"],
  ],
  ["n2", "ip addr flush dev eth0; ip addr add 10.2.0.13/24 dev eth0", []],
  ["n2", "ip addr flush dev wg0", ["ip addr add 10.99.0.2/24 dev wg0"]],
  ["n1", REMOVE_PEER, ["wg set wg0 peer KEY allowed-ips 10.99.0.2/32"]],
  [
    "n2",
    REMOVE_PEER,
    ["wg set wg0 peer KEY allowed-ips 10.99.0.1/32 endpoint 198.51.100.11:51820 persistent-keepalive 25"],
  ],
  [
    "r1",
    "ip xfrm policy add dst 10.2.0.0/24 proto tcp dport 80 dir fwd mark 5 action block",
    [
      "ip xfrm policy delete src 0.0.0.0/0 dst 10.2.0.0/24 proto tcp dport 80 dir fwd mark 0x5 mask 0xffffffff",
    ],
  ],
  ["r1", "ip xfrm policy add dst 10.2.0.0/24 dir out tmpl proto esp", []],
  ["r2", "ip route del 198.51.100.0/24", ["ip route add 198.51.100.0/24 via 203.0.113.1 dev eth1"]],
  // r1 gets no route to a private network over its public link.
  [
    "r2",
    "iptables -t nat -F",
    [
      "iptables -t nat -A POSTROUTING -s 10.2.0.0/24 -o eth1 -j MASQUERADE",
      "conntrack -D -p udp --orig-src 10.2.0.12 || true",
    ],
  ],
])("lists the edits after %s runs `%s`, and none after them", (machine, line, expected) => {
  const live = runLab(SOURCE);
  const { lab } = live;
  const fresh = writtenAfresh(() => {});
  const listed = () =>
    [...lab.machines.values()]
      .flatMap(({ hostNs: ns }) =>
        LISTERS.flatMap((list) => list({ lab, ns, peers: [], written: [], fresh })),
      )
      .flatMap(({ steps }) => steps.map((step) => step.line));
  expect(live.shell(machine, line).status).toBe(0);
  expect(listed().map((one) => one.replace(/\S{43}=/, "KEY"))).toEqual(expected);
  for (const one of listed()) expect(live.shell(machine, one).status).toBe(0);
  expect(listed()).toEqual([]);
});
