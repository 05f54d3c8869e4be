/** The traffic between the nodes of a cluster meets NAT or a firewall. */

import { wrongSourceFault } from "../../../src/inspect/causes/node-address.ts";
import {
  asNodes,
  curl,
  datagram,
  edge,
  MASQUERADE,
  PAIR,
  ROUTED,
  serve,
  testCauses,
} from "../cause-table.ts";

const PRIVATE = { a: "10.1.0.10", b: "10.2.0.20" };
const HIDDEN = { a: "10.1.0.10", b: "203.0.113.20" };
const FORWARDED = { a: "203.0.113.1", b: "203.0.113.20" };
const TO_B = datagram("10.2.0.20 4789");
const OUTWARD = datagram("203.0.113.20 4789");
const INWARD = datagram("203.0.113.1 4789", "b");
const GOSSIP = curl("203.0.113.1:7946", "b");
const dnat = (match: string, to: string): string =>
  `r$ iptables -t nat -A PREROUTING ${match} -j DNAT --to ${to}`;

testCauses(
  ROUTED,
  [],
  [
    ["the source is the advertised one", "none", TO_B],
    ["a router translates without need", "node-address on r", MASQUERADE, TO_B],
    [
      "a route prefers another source",
      "node-address on a",
      "a$ ip addr add 10.1.0.11/24 dev eth0; ip route replace default via 10.1.0.1 src 10.1.0.11",
      TO_B,
    ],
  ],
  asNodes(PRIVATE, {}, wrongSourceFault),
);
testCauses(
  PAIR,
  [],
  [
    [
      "a further address brings its own route",
      "node-address on a",
      "a$ ip addr add 10.1.0.11/25 dev eth0",
      datagram("10.1.0.20 4789"),
    ],
  ],
  asNodes({ a: "10.1.0.10", b: "10.1.0.20" }, {}, wrongSourceFault),
);
testCauses(
  edge(),
  [],
  [["a private address is advertised across NAT", "node-address on a", MASQUERADE, OUTWARD]],
  asNodes(HIDDEN, {}, wrongSourceFault),
);
testCauses(
  edge(),
  [],
  [
    ["the gateway does not translate", "node-address on r", OUTWARD],
    [
      "the gateway translates to another address",
      "node-address on r",
      "r$ iptables -t nat -A POSTROUTING -j SNAT --to 203.0.113.2",
      OUTWARD,
    ],
  ],
  asNodes(FORWARDED, {}, wrongSourceFault),
);

testCauses(
  ROUTED,
  [],
  [
    [
      "a firewall lists the address before NAT",
      "node-address on r",
      MASQUERADE,
      "b$ iptables -A INPUT -s 10.1.0.10 -j ACCEPT; iptables -P INPUT DROP",
      TO_B,
    ],
    [
      "a firewall lists another address",
      "firewall on b",
      MASQUERADE,
      "b$ iptables -A INPUT -s 10.1.0.11 -j ACCEPT; iptables -P INPUT DROP",
      TO_B,
    ],
    ["a router drops VXLAN", "firewall on r", "r$ iptables -P FORWARD DROP", TO_B],
    [
      "a node drops the replies of gossip",
      "firewall on a",
      serve("b", 7946),
      "a$ iptables -P INPUT DROP",
      curl("10.2.0.20:7946"),
    ],
  ],
  asNodes(PRIVATE),
);
testCauses(
  ROUTED,
  [],
  [
    ["no machine has the advertised address", "node-address on b", curl("10.7.0.1:7946")],
    ["other traffic to that address lacks a route", "no-route on r", curl("10.7.0.1")],
  ],
  asNodes({ ...PRIVATE, b: "10.7.0.1" }),
);

testCauses(
  edge(),
  [MASQUERADE],
  [
    ["VXLAN is forwarded only from nodes", "nat-no-mapping on r", INWARD],
    ["a filter hides the missing forward", "nat-no-mapping on r", "r$ iptables -P INPUT DROP", GOSSIP],
    ["a filter drops another port", "firewall on r", "r$ iptables -P INPUT DROP", curl("203.0.113.1", "b")],
    [
      "a filter drops the forwarded gossip",
      "firewall on r",
      dnat("-i eth1", "10.1.0.10"),
      "r$ iptables -P FORWARD DROP",
      GOSSIP,
    ],
    [
      "gossip is forwarded to another host",
      "nat-no-mapping on r",
      dnat("-i eth1 -p tcp", "10.1.0.30"),
      "r$ iptables -P FORWARD DROP",
      GOSSIP,
    ],
    [
      "VXLAN is forwarded to another port",
      "nat-no-mapping on r",
      dnat("-i eth1 -p udp", "10.1.0.10:4790"),
      INWARD,
    ],
    [
      "the forwards capture outbound VXLAN",
      "firewall on r",
      dnat("-i eth1 -p tcp", "10.1.0.30"),
      dnat("-p tcp", "10.1.0.10"),
      dnat("-p udp", "10.1.0.10"),
      OUTWARD,
    ],
  ],
  asNodes(FORWARDED),
);
testCauses(
  edge("nat: home"),
  [],
  [["a probe opens gossip for all public peers", "nat-no-mapping on r", GOSSIP]],
  asNodes({ ...FORWARDED, c: "198.51.100.7" }, { isProbe: true }),
);
testCauses(
  edge(),
  [MASQUERADE, "r$ iptables -P FORWARD DROP", "b$ ip route add default via 203.0.113.1"],
  [
    ["a node behind NAT is called directly", "node-address on a", curl("10.1.0.10:7946", "b")],
    [
      "a VPN is meant to reach that node",
      "firewall on r",
      "r$ ip xfrm policy add dst 203.0.113.20 dir out tmpl src 203.0.113.1 dst 203.0.113.20 proto esp mode tunnel",
      curl("10.1.0.10:7946", "b"),
    ],
  ],
  asNodes(HIDDEN),
);
