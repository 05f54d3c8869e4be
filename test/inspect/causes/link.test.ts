/** Links, machines and neighbours that do not answer. */
import { curl, edge, PAIR, ping, ROUTED6, serve, testCauses } from "../cause-table.ts";

const TO_B = ping("10.1.0.20");
const STATIC = "a$ ip neigh replace 10.1.0.20 lladdr 02:00:00:00:00:99 dev eth0 nud";
const MACVLAN =
  "a$ ip netns add m; ip link add v link eth0 type macvlan mode bridge; ip link set v netns m; ip -n m addr add 10.1.0.77/24 dev v; ip -n m link set v up";

testCauses(
  PAIR,
  [],
  [
    ["a known peer is off", "link-down on b", TO_B, "lab$ crash b", TO_B],
    ["the peer is frozen", "link-down on b", "lab$ freeze b", TO_B],
    ["the peer's NIC is down", "link-down on b", "b$ ip link set eth0 down", TO_B],
    ["the own NIC is down", "link-down on a", "a$ ip link set eth0 down", TO_B],
    ["the own link is cut", "link-down on a", TO_B, "lab$ cut lan a", TO_B],
    ["the segment is partitioned", "link-down on b", "lab$ partition a | b", TO_B],
    ["the segment loses ARP", "loss on a", "lab$ set lan loss=100%", TO_B],
    ["the segment loses the request", "loss on a", TO_B, "lab$ set lan loss=99.99%", TO_B],
    ["the peer's qdisc loses ARP", "loss on b", "b$ tc qdisc add dev eth0 root netem loss 100%", TO_B],
    ["the client has no address", "no-neighbour on a", "a$ ip addr flush dev eth0", TO_B],
    [
      "the peer has a new address",
      "no-neighbour on b",
      "b$ ip addr flush dev eth0; ip addr add 10.1.0.21/24 dev eth0",
      TO_B,
    ],
    ["ARP is off", "no-neighbour on b", "b$ ip link set eth0 arp off", TO_B],
    ["ARP is ignored", "no-neighbour on b", "b$ sysctl -w net.ipv4.conf.all.arp_ignore=8", TO_B],
    ["a permanent entry is wrong", "no-neighbour on a", `${STATIC} permanent`, TO_B],
    ["a learned entry is wrong", "no-neighbour on a", `${STATIC} reachable`, TO_B],
    [
      "ARP has no route back",
      "no-route on b",
      "b$ sysctl -w net.ipv4.conf.all.rp_filter=1; ip route flush dev eth0",
      TO_B,
    ],
    [
      "ARP fails the reverse path filter",
      "rp-filter on b",
      "b$ sysctl -w net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.eth0.rp_filter=1; ip link add d up type dummy; ip route add 10.1.0.10 dev d",
      TO_B,
    ],
    ["no machine is the gateway", "no-neighbour on a", ping("10.7.0.1")],
    ["a host calls its macvlan device", "no-neighbour on a", MACVLAN, ping("10.1.0.77")],
    [
      "a macvlan device calls an unused address",
      "no-neighbour on a",
      MACVLAN,
      "a$ ip netns exec m ping -c 1 -W 4 10.1.0.78",
    ],
    [
      "the peer's neighbour table is full",
      "no-neighbour on b",
      "b$ sysctl -w net.ipv4.neigh.default.gc_thresh3=0",
      TO_B,
    ],
  ],
);

testCauses(
  ROUTED6,
  ["lab$ wait 3s"],
  [
    [
      "IPv6 is disabled",
      "link-down on b",
      "b$ sysctl -w net.ipv6.conf.eth0.disable_ipv6=1",
      ping("fd02::20"),
    ],
    ["the MTU is too small for IPv6", "mtu on b", "b$ ip link set eth0 mtu 1279", ping("fd02::20")],
    [
      "an IPv6 address is lost",
      "no-neighbour on b",
      "b$ ip link set eth0 mtu 1280; ip addr del fd02::20/64 dev eth0",
      ping("fd02::20"),
    ],
    ["no machine has an IPv6 address", "no-neighbour on r", ping("fd02::77")],
  ],
);

testCauses(
  edge(),
  [],
  [
    [
      "the client has taken another host's address",
      "no-neighbour on a",
      "c$ ip link set eth0 address 02:00:00:00:00:30",
      "r$ ip neigh add 10.1.0.30 dev eth0 lladdr 02:00:00:00:00:30",
      "a$ ip addr flush dev eth0; ip addr add 10.1.0.30/24 dev eth0; ip addr add 10.1.0.10/24 dev eth0; iptables -t nat -A POSTROUTING -j MASQUERADE",
      serve("r"),
      curl("10.1.0.1"),
    ],
  ],
);

testCauses(
  ROUTED6.replace("machines: {", 'machines: { c: { west: "fd01::30" },'),
  ["lab$ wait 3s"],
  [
    [
      "another host answers for an IPv6 address",
      "no-neighbour on c",
      "c$ ip addr add fd01::1/64 dev eth0 nodad; ping -c 1 -I fd01::1 fd01::10",
      serve("r"),
      curl("[fd01::1]"),
    ],
  ],
);
