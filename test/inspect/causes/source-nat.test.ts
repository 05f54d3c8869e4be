/** A request leaves with a source to which no reply returns. */

import { sourceNatFault } from "../../../src/inspect/causes/source-nat.ts";
import { datagram, edge, MASQUERADE, ping, ROUTED, ROUTED6, testCauses } from "../cause-table.ts";
import { bridge, nftTable, tenant, testDetector, within } from "./scene.ts";

const OUTWARD = ping("203.0.113.20");
const FROM_WEB = within("web", ping("203.0.113.20", "r"));
const snat = (to: string): string => `r$ iptables -t nat -A POSTROUTING -j SNAT --to ${to}`;

testDetector(
  sourceNatFault,
  edge(),
  [],
  [
    ["the nat table of a container's host is empty", "firewall on r", bridge("r"), tenant("r"), FROM_WEB],
    [
      "the user's bridge is not masqueraded",
      "firewall on r",
      bridge("r", "br0"),
      tenant("r", "web", "br0"),
      FROM_WEB,
    ],
    [
      "a UDP flow has no conntrack entry to delete",
      "nat-no-mapping on r",
      "b$ sysctl -w net.ipv4.conf.all.rp_filter=1",
      datagram("203.0.113.20 99"),
    ],
    [
      "the server's gateway is only silent",
      "none",
      "r$ sysctl -w net.ipv4.conf.eth1.arp_ignore=8; ip addr add 203.0.113.2/24 dev eth1",
      "b$ ip route replace default via 203.0.113.2",
      OUTWARD,
    ],
    [
      "the gateway has got the translated source since",
      "none",
      snat("203.0.113.2"),
      OUTWARD,
      { later: "r$ ip addr add 203.0.113.2/24 dev eth1" },
    ],
    [
      "a container needs no masquerade of its client",
      "none",
      bridge("r", "docker0", "198.51.100"),
      tenant("r", "web", "docker0", "198.51.100.2"),
      "r$ ip -n web route del default",
      ping("198.51.100.2"),
    ],
    [
      "a map gives a foreign source",
      "no-neighbour on r",
      nftTable(
        "r",
        "ip t { chain c { type nat hook postrouting priority 100; snat to ip saddr map { 10.1.0.10 : 203.0.113.2 }; }; }",
      ),
      OUTWARD,
    ],
  ],
);

testDetector(
  sourceNatFault,
  ROUTED,
  ["b$ ip route del default"],
  [
    [
      "the user's bridge may be routed in a private network",
      "none",
      bridge("r", "br0"),
      tenant("r", "web", "br0"),
      within("web", ping("10.2.0.20", "r")),
    ],
    [
      "rules for single services show no intent",
      "none",
      `${MASQUERADE} -s 10.7.0.0/24 -p tcp`,
      `${MASQUERADE} -s 10.7.0.0/24 -d 10.2.0.7`,
      ping("10.2.0.20"),
    ],
  ],
);

testDetector(
  sourceNatFault,
  ROUTED6.replaceAll("fd02", "2001:db8"),
  ["lab$ wait 3s"],
  [
    [
      "a unique local source needs NAT",
      "nat-no-mapping on r",
      "b$ ip -6 route del default",
      ping("2001:db8::20"),
    ],
    [
      "no machine has the translated IPv6 source",
      "no-neighbour on r",
      snat("2001:db8::2").replace("iptables", "ip6tables"),
      ping("2001:db8::20"),
    ],
  ],
);

const ISP = `${edge()}\n  isp: { wan: 203.0.113.9, forward: true, gateway: none }`;
const VIA_ISP = "b$ ip route add default via 203.0.113.9";

testDetector(
  sourceNatFault,
  ISP,
  [VIA_ISP],
  [
    ["a provider routes no private address", "nat-no-mapping on r", OUTWARD],
    ["a provider's own gateway is silent", "none", "isp$ ip route add default via 203.0.113.254", OUTWARD],
  ],
);
testCauses(
  `${ISP}\ntunnels: { wg0: { type: wireguard, keepalive: off, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { b: "203.0.113.20:51820" } } }`,
  [VIA_ISP],
  [
    [
      "the flow of WireGuard has a conntrack entry",
      "nat-no-mapping on r",
      "r$ iptables -A FORWARD -m conntrack --ctstate NEW",
      ping("10.9.0.2"),
    ],
  ],
);
testDetector(
  sourceNatFault,
  `${ISP}\ntunnels: { wg0: { type: wireguard, keepalive: off, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { b: "203.0.113.20:5000" } } }`,
  [VIA_ISP, "a$ wg set wg0 listen-port 99", datagram("10.1.0.10 99", "b")],
  [
    ["a packet goes to the private port of WireGuard", "nat-no-mapping on r"],
    ["the router of that port masquerades by now", "none", { later: MASQUERADE }],
    [
      "that port calls another peer",
      "none",
      { later: "a$ wg set wg0 peer $(wg show wg0 peers) endpoint 203.0.113.21:5000" },
    ],
    ["WireGuard has another private port", "none", { later: "a$ wg set wg0 listen-port 98" }],
  ],
);
