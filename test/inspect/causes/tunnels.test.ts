/** The two ends of a VXLAN, GRE, IPIP or WireGuard tunnel disagree. */
import { edge, PAIR, ping, testCauses, vxlan } from "../cause-table.ts";

const THROUGH = ping("10.9.0.2");
const tunnel = (machine: string, host: number, spec: string): string =>
  `${machine}$ ip tunnel add t${host} mode ${spec} && ip addr add 10.9.0.${host}/24 dev t${host} && ip link set t${host} up`;
const GRE = tunnel("a", 1, "gre remote 10.1.0.20");

testCauses(
  PAIR,
  [],
  [
    [
      "VXLAN has another VNI",
      "link-down on b",
      vxlan("a", 1, "10.1.0.20"),
      vxlan("b", 2, "10.1.0.10", 8),
      THROUGH,
    ],
    [
      "VXLAN is down",
      "link-down on b",
      vxlan("a", 1, "10.1.0.20"),
      vxlan("b", 2, "10.1.0.10"),
      "b$ ip link set vx down",
      THROUGH,
    ],
    ["VXLAN has no far end", "no-listener on b", vxlan("a", 1, "10.1.0.20"), THROUGH],
    ["VXLAN is an ARP proxy without entries", "no-neighbour on a", vxlan("a", 1, "10.1.0.20 proxy"), THROUGH],
    ["GRE has another key", "link-down on b", GRE, tunnel("b", 2, "gre remote 10.1.0.10 key 5"), THROUGH],
    [
      "GRE is down",
      "link-down on b",
      GRE,
      tunnel("b", 2, "gre remote 10.1.0.10 local 10.1.0.20"),
      "b$ ip link set t2 down",
      THROUGH,
    ],
    ["GRE meets IPIP", "unknown on b", GRE, tunnel("b", 2, "ipip remote 10.1.0.10"), THROUGH],
    ["GRE has no route to its remote end", "no-route on a", GRE, "a$ ip route flush dev eth0", THROUGH],
    ["GRE is admitted only from its peer", "firewall on b", GRE, "b$ iptables -P INPUT DROP", THROUGH],
    [
      "neither of two IPIP tunnels fits",
      "link-down on b",
      tunnel("a", 1, "ipip remote 10.1.0.20"),
      tunnel("b", 2, "ipip remote 10.1.0.11"),
      tunnel("b", 3, "ipip remote 10.1.0.10 local 10.1.0.21"),
      THROUGH,
    ],
  ],
);

const wireguard = (endpoint: string, keepalive = "off"): string =>
  `\ntunnels: { wg0: { type: wireguard, keepalive: ${keepalive}, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { b: "${endpoint}:51820" } } }`;
const setPeer = (machine: string, settings: string): string =>
  `${machine}$ wg set wg0 peer $(wg show wg0 peers) ${settings}`;

testCauses(
  PAIR + wireguard("10.1.0.20"),
  [],
  [
    [
      "no WireGuard peer has the destination",
      "no-route on a",
      setPeer("a", "allowed-ips 10.7.0.0/24"),
      THROUGH,
    ],
    ["no WireGuard peer has the source", "no-route on b", setPeer("b", "allowed-ips 10.7.0.0/24"), THROUGH],
    ["the callee of WireGuard calls first", "link-down on b", ping("10.9.0.1", "b")],
    ["WireGuard is down", "link-down on b", "b$ ip link set wg0 down", THROUGH],
    ["the caller has a new key", "link-down on b", "a$ wg genkey >key; wg set wg0 private-key key", THROUGH],
    ["the caller has no key", "link-down on a", "a$ wg set wg0 private-key /dev/null", THROUGH],
    [
      "only the caller has a preshared key",
      "link-down on a",
      "a$ wg genpsk >key",
      setPeer("a", "preshared-key key"),
      THROUGH,
    ],
    ["the response to the handshake is dropped", "firewall on a", "a$ iptables -P INPUT DROP", THROUGH],
    ["the endpoint has no route", "no-route on a", "a$ ip route flush dev eth0", THROUGH],
  ],
);

testCauses(
  `${edge()}\n  isp: { wan: 203.0.113.9, forward: true, gateway: none }${wireguard("203.0.113.20")}`,
  [],
  [
    [
      "WireGuard learns a private endpoint",
      "nat-no-mapping on r",
      "b$ ip route add default via 203.0.113.9",
      THROUGH,
    ],
  ],
);
testCauses(
  PAIR + wireguard("10.1.0.21", "5s"),
  [],
  [["WireGuard's keepalives go to an unused address", "no-neighbour on a", ping("10.9.0.1", "b")]],
);
