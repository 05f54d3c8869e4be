/** The NAT rules and the IPVS services of a Linux router. */

import { expect, test } from "vitest";
import { morePorts } from "../../../src/inspect/causes/nat.ts";
import { startLab } from "../../check/labs.ts";
import {
  curl,
  datagram,
  edge,
  failureOf,
  MASQUERADE,
  ping,
  ROUTED,
  serve,
  testCauses,
} from "../cause-table.ts";

const dnat = (match: string, to = "10.1.0.10"): string =>
  `r$ iptables -t nat -A PREROUTING ${match} -p tcp --dport 80 -j DNAT --to ${to}`;
const inward = (from: string): string => curl("203.0.113.1", from);
const OUTWARD = curl("203.0.113.20");

testCauses(
  edge(),
  [MASQUERADE, serve("a")],
  [
    ["a port has no forward", "nat-no-mapping on r", inward("b")],
    ["a forward leads to a closed port", "no-listener on a", dnat("-i eth1", "10.1.0.10:81"), inward("b")],
    [
      "a map of forwards serves only the outside",
      "hairpin on r",
      "r$ nft 'add table ip t; add chain ip t c { type nat hook prerouting priority -100; }; add rule ip t c iifname eth1 dnat ip to tcp dport map { 79 : 10.1.0.7 . 1, 81 : 10.1.0.8 . 2, 80 : 10.1.0.10 . 8080 }'",
      inward("c"),
    ],
    ["a server calls its own public address", "hairpin on r", dnat("-d 203.0.113.1"), inward("a")],
    [
      "a rule accepts before the forward",
      "firewall on r",
      "r$ iptables -t nat -A PREROUTING -i eth1 -j ACCEPT",
      dnat("-i eth1"),
      inward("b"),
    ],
    [
      "all packets are untracked",
      "firewall on r",
      "r$ iptables -t raw -A PREROUTING -j NOTRACK",
      dnat("-i eth1"),
      inward("b"),
    ],
    [
      "IPVS has its client beside the server",
      "hairpin on r",
      "r$ ipvsadm -A -t 203.0.113.1:80; ipvsadm -a -t 203.0.113.1:80 -r 10.1.0.10 -m",
      inward("c"),
    ],
    [
      "a tunnelled real server lacks the virtual IP",
      "no-route on a",
      "r$ ipvsadm -A -t 203.0.113.1:80; ipvsadm -a -t 203.0.113.1:80 -r 10.1.0.10 -i",
      "a$ modprobe ipip; ip link set tunl0 up",
      inward("b"),
    ],
  ],
);

testCauses(
  edge(),
  [serve("b")],
  [
    [
      "a rule has one source port",
      "ports-exhausted on r",
      `${MASQUERADE} -p tcp --to-ports 2000`,
      "c$ sleep 9 | nc 203.0.113.20 80 & sleep 0.1",
      OUTWARD,
    ],
    [
      "a UDP flow is older than MASQUERADE",
      "nat-no-mapping on r",
      "r$ iptables -A FORWARD -m conntrack --ctstate NEW",
      "b$ sysctl -w net.ipv4.conf.all.rp_filter=1",
      datagram("-p 5000 203.0.113.20 99"),
      MASQUERADE,
      datagram("-p 5000 203.0.113.20 99"),
    ],
    [
      "the reply to a private source goes to an outside gateway",
      "nat-no-mapping on r",
      "b$ ip route add default via 203.0.113.254",
      ping("203.0.113.20"),
    ],
  ],
);

testCauses(
  ROUTED,
  ["b$ ip route del default"],
  [
    [
      "a private router masquerades other subnets",
      "nat-no-mapping on r",
      `${MASQUERADE} -s 10.7.0.0/24`,
      ping("10.2.0.20"),
    ],
    [
      "a private router exempts the subnet",
      "no-route on b",
      "r$ iptables -t nat -A POSTROUTING -s 10.1.0.0/24 -j ACCEPT",
      `${MASQUERADE} -s 10.0.0.0/8`,
      ping("10.2.0.20"),
    ],
  ],
);

const IDLE = "a$ curl -sS -m 4 10.1.0.1/wait?s=3";
const FORWARD = dnat("-i eth0", "10.2.0.20");
const BALANCE = "r$ ipvsadm -A -t 10.1.0.1:80; ipvsadm -a -t 10.1.0.1:80 -r 10.2.0.20 -m";
const SHORT = "sysctl -w net.netfilter.nf_conntrack_tcp_timeout_established=2";

testCauses(
  ROUTED,
  [serve("b")],
  [
    ["a translation is flushed", "nat-expired on r", FORWARD, "r$ (sleep 1; conntrack -F) &", IDLE],
    [
      "an IPVS connection expires",
      "nat-expired on r",
      BALANCE,
      MASQUERADE,
      "r$ sysctl -w net.ipv4.vs.conntrack=1; ipvsadm --set 2 0 0",
      IDLE,
    ],
    [
      "a real server is at its threshold",
      "no-backend on r",
      `${BALANCE} -x 1`,
      curl("10.1.0.1"),
      curl("10.1.0.1"),
    ],
    [
      "a policy follows the test of an expired state",
      "nat-expired on a",
      FORWARD,
      `a$ iptables -N STATE; iptables -A STATE -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -A INPUT -j STATE; iptables -P INPUT DROP; ${SHORT}`,
      IDLE,
    ],
    [
      "a new rule precedes the test of an expired state",
      "firewall on b",
      FORWARD,
      `b$ iptables -A OUTPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; ${SHORT}`,
      "b$ (sleep 1; iptables -I OUTPUT -p tcp -j DROP) &",
      IDLE,
    ],
  ],
);

test("source NAT by a map has no port range to widen, so it gets a second address", () => {
  const live = startLab(
    edge(),
    "r$ nft 'add table t; add chain t c { type nat hook postrouting priority 100; }'",
    "r$ nft 'add rule t c snat to ip saddr map { 10.1.0.10 : 203.0.113.1 }'",
    "r$ nft 'add chain t last { type filter hook postrouting priority 200; policy drop; }'",
  );
  expect(morePorts(failureOf(live, OUTWARD)).map(({ steps }) => steps[0].line)).toEqual([
    expect.stringMatching(/^ip addr add 203.0.113.\d+\/24 dev eth1$/),
  ]);
});
