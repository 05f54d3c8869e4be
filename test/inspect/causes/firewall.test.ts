/** The exception for a rule that drops a packet, and the doubts about it. */
import { asNodes, curl, PAIR, ROUTED, serve, testCauses } from "../cause-table.ts";

const TO_B = curl("10.2.0.20");
const input = (rule: string): string => `b$ iptables -A INPUT ${rule}`;

testCauses(
  ROUTED,
  [serve("b")],
  [
    ["a rule for one port can be deleted", "firewall on b", input("-p tcp --dport 80 -j REJECT"), TO_B],
    ["a rule for one address can be deleted", "firewall on b", input("-d 10.2.0.20 -j DROP"), TO_B],
    ["a rule for a range stays", "firewall on b", input("-p tcp --dport 80:90 -j DROP"), TO_B],
    [
      "the port is open to another source",
      "firewall on b",
      input("-s 10.1.0.11 -p tcp --dport 80 -j ACCEPT"),
      input("-j DROP"),
      TO_B,
    ],
    [
      "a chain before conntrack drops replies",
      "firewall on a",
      "a$ nft 'add table ip t; add chain ip t c { type filter hook prerouting priority -201; policy drop; }'",
      TO_B,
    ],
    ["the client's own firewall drops", "firewall on a", "a$ iptables -P OUTPUT DROP", TO_B],
    [
      "the packet would leave where it came in",
      "firewall on r",
      "r$ iptables -P FORWARD DROP; ip route add 10.2.0.20 via 10.1.0.7",
      TO_B,
    ],
  ],
);

testCauses(
  ROUTED,
  [],
  [
    [
      "a probe for any port meets a policy",
      "firewall on b",
      "b$ iptables -P INPUT DROP",
      curl("10.2.0.20:9"),
    ],
    [
      "the reply to such a probe is dropped",
      "firewall on a",
      "a$ iptables -A INPUT -p tcp -j DROP",
      curl("10.2.0.20:9"),
    ],
    [
      "a probe is dropped by chance",
      "firewall on b",
      input("-m statistic --mode random --probability 0.999 -j DROP"),
      TO_B,
    ],
  ],
  asNodes({}, { isProbe: true }),
);

const guest = (name: string, address: string): string =>
  `b$ ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}; ip link set dev ${name} up master br0; ip -n ${name} addr add ${address}/24 dev eth0; ip -n ${name} link set eth0 up`;
const ACROSS = "b$ ip netns exec g1 ping -c 1 -W 1 10.7.0.2";

testCauses(
  PAIR,
  [
    "b$ modprobe br_netfilter; ip link add br0 up type bridge; iptables -P FORWARD DROP",
    guest("g1", "10.7.0.1"),
    guest("g2", "10.7.0.2"),
  ],
  [
    ["a bridge is filtered by accident", "firewall on b", input("-p tcp --dport 22 -j ACCEPT"), ACROSS],
    [
      "a bridge is filtered on purpose",
      "firewall on b",
      "b$ iptables -A FORWARD -p tcp --dport 22 -j ACCEPT",
      ACROSS,
    ],
  ],
);
