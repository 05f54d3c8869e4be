/** The link, the routes and the firewall between a node and its container. */

import { containerLinkDetector } from "../../../src/inspect/causes/container-link.ts";
import { firewallFault } from "../../../src/inspect/causes/firewall.ts";
import { asNodes, curl, PAIR, testCauses } from "../cause-table.ts";

const DOCKER = PAIR.replace("10.1.0.20", "$&, docker: true");
const START = [
  "b$ docker run -d --name web -p 8080:80 whoami; pid=$(docker inspect -f '{{.State.Pid}}' web); veth=$(ls /sys/class/net | grep veth)",
];
const inside = (line: string): string => `b$ nsenter -t $pid -n ${line}`;
const TO_WEB = curl("10.1.0.20:8080");
const NODES = { b: "10.1.0.20" };

testCauses(
  DOCKER,
  START,
  [
    [
      "the link is intact",
      "none",
      inside("ip neigh replace 172.17.0.1 lladdr $(cat /sys/class/net/docker0/address) dev eth0"),
      TO_WEB,
    ],
    ["the container's end is down", "link-down on b", inside("ip link set eth0 down"), TO_WEB],
    ["the host's end is down", "link-down on b", "b$ ip link set $veth down", TO_WEB],
    ["the bridge has no address", "no-route on b", "b$ ip addr flush dev docker0", TO_WEB],
    ["the bridge has no route", "no-route on b", "b$ ip route del 172.17.0.0/16", TO_WEB],
    [
      "a narrower route hides the container",
      "no-route on b",
      "b$ ip route add 172.17.0.0/24 dev eth0",
      TO_WEB,
    ],
    ["the container has no default route", "no-route on b", inside("ip route del default"), TO_WEB],
    [
      "the container has another gateway",
      "no-route on b",
      inside("ip route add 10.1.0.0/24 via 172.17.0.9"),
      TO_WEB,
    ],
    [
      "a permanent entry is wrong",
      "no-neighbour on b",
      "b$ ip neigh replace 172.17.0.2 lladdr 02:00:00:00:00:99 dev docker0",
      TO_WEB,
    ],
    ["the container ignores ARP", "no-neighbour on b", inside("ip link set eth0 arp off"), TO_WEB],
    ["the veth loses ARP", "loss on b", "b$ tc qdisc add dev $veth root netem loss 100%", TO_WEB],
    [
      "the container's TTL is too low",
      "no-route on b",
      inside("sysctl -w net.ipv4.ip_default_ttl=1"),
      TO_WEB,
    ],
  ],
  asNodes(
    NODES,
    {},
    containerLinkDetector((bridge) => bridge === "docker0"),
  ),
);

testCauses(
  DOCKER,
  START,
  [
    [
      "a blanket rule would drop the replies too",
      "firewall on b",
      "b$ iptables -I DOCKER-USER -j DROP",
      TO_WEB,
    ],
    [
      "replies and one source are admitted",
      "firewall on b",
      "b$ iptables -I DOCKER-USER -j DROP; iptables -I DOCKER-USER -s 10.1.0.11 -j RETURN; iptables -I DOCKER-USER -m conntrack --ctstate ESTABLISHED -j ACCEPT",
      TO_WEB,
    ],
    [
      "a raw rule drops the container's replies",
      "firewall on b",
      "b$ iptables -t raw -I PREROUTING -i docker0 -j DROP",
      TO_WEB,
    ],
    ["the container has only a policy", "firewall on b", inside("iptables -P INPUT DROP"), TO_WEB],
    [
      "the container has a designed firewall",
      "firewall on b",
      inside("iptables -P INPUT DROP"),
      inside("iptables -A INPUT -p udp -j ACCEPT"),
      TO_WEB,
    ],
  ],
  asNodes(NODES, {}, firewallFault),
);

testCauses(DOCKER, START, [
  ["a container calls a machine by name", "dns on b", "b$ docker run --rm curlimages/curl -sS -m 20 a"],
]);
