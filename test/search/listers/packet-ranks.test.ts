/** The objects that act far from where a packet ends, and the ranks that a failed request gives their edits. */

import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { attemptAfter } from "../../../src/questions/explain/attempt.ts";
import { Listing } from "../../../src/search/listers/listing.ts";

const pod = (name: string, address: string): string[] => [
  `h$ ip netns add ${name}; ip link add v${name} type veth peer name e; ip link set e netns ${name}`,
  `h$ ip link set v${name} master br0 up; ip -n ${name} addr add ${address}/24 dev e`,
  `h$ ip -n ${name} link set e up; ip -n ${name} route add default via 10.9.0.1`,
  `h$ ip netns exec ${name} whoami --port 80 &`,
];
const BRIDGE = [
  "h$ ip link add br0 type bridge; ip addr add 10.9.0.1/24 dev br0; ip link set br0 up",
  ...pod("a", "10.9.0.2"),
  ...pod("b", "10.9.0.3"),
];
const DNAT = "h$ iptables -t nat -A PREROUTING -d 10.8.0.1 -j DNAT --to 10.9.0.2";
const IPVS = "h$ ipvsadm -A -t 10.1.0.1:80; ipvsadm -a -t 10.1.0.1:80 -r 10.2.0.9 -m";
const CURL = "curl -sS -m 1";

// The last column has the edits of `h`. Those that the request's packets have met start with their rank.
test.each<[string, string[], string, string[]]>([
  ["a bridge without NAT", BRIDGE, `h$ ip netns exec b ${CURL} 10.9.0.2:81`, []],
  [
    "a bridged reply",
    [...BRIDGE, DNAT],
    `h$ ip netns exec b ${CURL} 10.8.0.1`,
    ["unusual: modprobe br_netfilter"],
  ],
  [
    "a port that calls itself",
    ["h$ modprobe br_netfilter", ...BRIDGE, DNAT],
    `h$ ip netns exec a ${CURL} 10.8.0.1`,
    ["plausible: bridge link set dev va hairpin on", "bridge link set dev vb hairpin on"],
  ],
  [
    "a bridge with the subnet of a segment",
    [...BRIDGE.map((line) => line.replaceAll("10.9.0.", "10.3.0.1")), "h$ ip route add default via 10.2.0.9"],
    `h$ ${CURL} 10.3.0.9`,
    ["unusual: ip addr del 10.3.0.11/24 dev br0"],
  ],
  ["IPVS without rules", [IPVS], `c$ ${CURL} 10.1.0.1`, []],
  [
    "IPVS behind a stateful rule",
    [IPVS, "h$ iptables -A INPUT -m conntrack --ctstate INVALID -j DROP"],
    `c$ ${CURL} 10.1.0.1`,
    ["unusual: sysctl -w net.ipv4.vs.conntrack=1"],
  ],
  ["a parameter that only a peer has set", ["s$ sysctl -w net.ipv4.tcp_sack=0"], `c$ ${CURL} 10.1.0.1`, []],
  [
    "parameters",
    [
      "h$ sysctl -w net.ipv4.conf.eth1.arp_ignore=1 net.ipv4.conf.eth0.arp_ignore=1 net.ipv4.conf.eth0.send_redirects=0",
    ],
    `c$ ${CURL} 10.1.0.1`,
    [
      "plausible: sysctl -w net.ipv4.conf.eth0.arp_ignore=0",
      "sysctl -w net.ipv4.conf.eth0.send_redirects=1",
      "sysctl -w net.ipv4.conf.eth1.arp_ignore=0",
    ],
  ],
])("%s", (_, lines, request, expected) => {
  const source = `---
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 }, far: { subnet: 10.3.0.0/24 } }
machines:
  h: { west: 10.1.0.1, east: 10.2.0.1, forward: true }
  c: { west: 10.1.0.9 }
  s: { east: 10.2.0.9, far: 10.3.0.9 }
---
~~~console
${lines.join("\n")}
~~~
`;
  const [machine, command] = request.split("$ ");
  const { lab, suspects } = attemptAfter(loadLabFile("lab.md", source), { machine, command });
  const listed = new Listing(lab)
    .editsIn(lab.machine("h").kernel.namespaces, [])
    .filter(
      ({ rankAt, steps: [step] }) => step.netns === null && (rankAt || /send_redirects/.test(step.line)),
    )
    .map(({ fault, steps: [{ line }] }) => {
      const met = suspects.find(({ message }) => message === fault.message);
      if (met === undefined) return line;
      return `${met.isUnusual ? "unusual" : met.isRoutine ? "ordinary" : "plausible"}: ${line}`;
    });
  expect(listed.sort()).toEqual(expected.toSorted());
});
