/** Labs with faults of routes, addresses and neighbours. */
import {
  BOX,
  curl,
  edge,
  FROM_BOX,
  fromBox,
  HOST,
  LAN,
  LAN_SERVER,
  MASQUERADE,
  type ReportedFault,
  SERVER,
  SITES,
  TWO_HOSTS,
  TWO_UPLINKS,
  UDP_SERVER,
} from "./sites.ts";

/** Starts a guest on the bridge `lxcbr0` of `server`. `mac` is the first byte of its host-side MAC address. */
const guest = (name: string, host: number, mac: string): string[] => [
  `server$ ip netns add ${name}; ip link add v${name} address ${mac}:11:22:33:44:55 type veth peer name eth0 netns ${name}`,
  `server$ ip link set v${name} master lxcbr0 up; ip -n ${name} link set eth0 up`,
  `server$ ip -n ${name} addr add 10.0.3.${host}/24 dev eth0; ip -n ${name} route add default via 10.0.3.1`,
];

export const ROUTING: Readonly<Record<string, ReportedFault>> = {
  "two machines have the same address": {
    topology: LAN,
    lines: [
      "n2$ docker run -d -p 8080:80 whoami",
      "n3$ ip addr add 192.168.1.12/24 dev eth0",
      "client$ ping -c 1 192.168.1.12",
      "n3$ arping -c 2 -U -I eth0 192.168.1.12",
    ],
    request: `client$ ${curl("192.168.1.12:8080")}`,
    causes: /^no-neighbour on n3$/,
  },
  "a node has a netmask that is too short": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      "n1$ ip addr flush dev eth0; ip addr add 10.1.0.10/8 dev eth0; ip route add default via 10.1.0.1",
    ],
    request: `n1$ ${curl("10.2.0.80")}`,
    causes: /^no-(neighbour|route) on n1$/,
  },
  "a Compose network takes the subnet of the other site": {
    topology: SITES,
    lines: [
      "n1$ docker network create --subnet 10.2.0.0/16 shop; docker run -d --network shop -p 8080:80 whoami",
    ],
    request: `server$ ${curl("10.1.0.10:8080")}`,
    causes: /^subnet-overlap on n1$/,
  },
  "a VLAN is configured on one host only": {
    topology: LAN,
    lines: [
      "n2$ whoami --port 80 &",
      "n2$ ip addr flush dev eth0; ip link add link eth0 name eth0.10 type vlan id 10; ip addr add 192.168.1.12/24 dev eth0.10; ip link set eth0.10 up",
    ],
    request: `client$ ${curl("192.168.1.12")}`,
    causes: /^no-neighbour on /,
  },
  // systemd-networkd removes the address of docker0.
  "docker0 has lost its address": {
    source: "https://github.com/moby/moby/issues/40217",
    topology: LAN,
    lines: [LAN_SERVER, BOX, "n1$ ip addr flush dev docker0"],
    request: FROM_BOX,
    cure: ["n1$ ip addr add 172.17.0.1/16 dev docker0"],
    causes: /^(no-neighbour|no-route) on n1$/,
  },
  // systemd-networkd takes the container's veth out of the bridge.
  "a veth is no port of docker0": {
    source: "https://github.com/moby/moby/issues/26492",
    topology: LAN,
    lines: [
      LAN_SERVER,
      BOX,
      "n1$ ip -o link show master docker0 | grep -o 'veth[0-9a-f]*'",
      "<veth>",
      "n1$ ip link set <veth> nomaster",
    ],
    request: FROM_BOX,
    cure: ["n1$ ip link set <veth> master docker0"],
    causes: /^(no-neighbour|link-down) on n1$/,
  },
  // systemd-networkd turns forwarding off for its own interface, although ip_forward is 1.
  "forwarding is off on one interface": {
    source: "https://github.com/moby/moby/issues/14185",
    topology: LAN,
    lines: [LAN_SERVER, BOX, "n1$ sysctl -w net.ipv4.conf.eth0.forwarding=0"],
    request: FROM_BOX,
    cure: ["n1$ sysctl -w net.ipv4.conf.eth0.forwarding=1"],
    causes: /^forwarding-off on n1$/,
  },
  // A leftover bridge without a carrier has the subnet of the live one, and its route comes first.
  "two Docker bridges have one subnet": {
    source: "https://github.com/moby/moby/issues/36678",
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      "n1$ docker network create --subnet 172.25.0.0/24 app",
      "n1$ docker run -d --name box --network app nicolaka/netshoot sleep 100000",
      "n1$ ip -o addr show | grep -o 'br-[0-9a-f]*' | head -1",
      "<bridge>",
      "n1$ ip link add br-old type bridge; ip addr add 172.25.0.1/24 dev br-old; ip link set br-old up",
      "n1$ ip link set <bridge> down; ip link set <bridge> up",
    ],
    request: fromBox("192.168.1.99"),
    cure: ["n1$ ip link del br-old"],
    causes: /^(no-route|subnet-overlap) on n1$/,
  },
  // The host keeps the MAC address of the previous container with that IP address.
  "a new container inherits a stale ARP entry": {
    source: "https://github.com/moby/moby/issues/36069",
    topology: LAN.replace("docker-28", "docker-20.10"),
    lines: [
      "n1$ docker network create --subnet 172.30.0.0/16 app; docker run -d --network app whoami",
      "n1$ docker run -d --name old --network app --ip 172.30.0.10 whoami",
      `n1$ ${curl("172.30.0.10")}; docker rm -f old`,
      "n1$ docker run -d --network app --ip 172.30.0.10 --mac-address 02:52:00:00:00:10 whoami",
    ],
    request: `n1$ ${curl("172.30.0.10")}`,
    cure: ["n1$ ip neigh flush to 172.30.0.10"],
    causes: /^no-neighbour on n1$/,
  },
  // The new master sends its gratuitous ARP on lo, so the router still sends to the old master.
  "a failover announces its address on the loopback device": {
    source: "https://github.com/loxilb-io/loxilb/issues/1120",
    topology: edge(),
    lines: [
      "client$ ip route add 192.168.1.0/24 via 203.0.113.1",
      "n1$ ip addr add 192.168.1.6/32 dev lo; whoami --port 80 &",
      "laptop$ whoami --port 80 &",
      `client$ ${curl("192.168.1.6")}`,
      "n1$ ip addr del 192.168.1.6/32 dev lo",
      "laptop$ ip addr add 192.168.1.6/32 dev lo",
    ],
    request: `client$ ${curl("192.168.1.6")}`,
    cure: ["laptop$ arping -U -c 1 -I eth0 192.168.1.6"],
    causes: /^no-neighbour on (gw|laptop)$/,
  },
  // dhcpcd configures a container's veth, and moves the host's default route to it.
  "a DHCP client puts the default route on a veth": {
    source: "https://github.com/NetworkConfiguration/dhcpcd/issues/531",
    topology: edge(),
    lines: [
      SERVER,
      MASQUERADE,
      BOX,
      "n1$ ip -o link show master docker0 | grep -o 'veth[0-9a-f]*'",
      "<veth>",
      "n1$ ip addr add 169.254.7.7/16 dev <veth>; ip route replace default dev <veth>",
    ],
    request: `n1$ ${curl("203.0.113.80")}`,
    cure: ["n1$ ip addr flush dev <veth>; ip route replace default via 192.168.1.1"],
    causes: /^no-route on n1$/,
  },
  // systemd-networkd deletes the policy rule of a secondary interface. A rule on ra stands for the cloud's source check.
  "replies leave by the primary interface after a policy rule is lost": {
    source: "https://github.com/aws/amazon-vpc-cni-k8s/issues/1600",
    topology: TWO_UPLINKS,
    lines: [
      SERVER,
      "ra$ iptables -A FORWARD -i eth0 ! -s 10.1.0.80 -j DROP",
      "server$ ip route add default via 10.2.0.1 table 2",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    cure: ["server$ ip rule add from 10.2.0.80 lookup 2 priority 1536"],
    causes: /^(no-route|rp-filter) on server$/,
  },
  // Each container takes an entry of the ARP table, which reaches gc_thresh3. The lab has a lower limit.
  "containers fill the neighbour table": {
    source: "https://github.com/canonical/lxd/pull/4801",
    topology: LAN,
    lines: [
      "n1$ for i in 1 2 3 4 5; do docker run -d whoami; done",
      "n1$ for i in 1 2 3; do sysctl -w net.ipv4.neigh.default.gc_thresh$i=4; done",
      "n1$ for i in 2 3 4 5; do ping -c 1 -W 1 172.17.0.$i; done",
    ],
    request: `n1$ ${curl("172.17.0.6")}`,
    cure: ["n1$ sysctl -w net.ipv4.neigh.default.gc_thresh3=8192"],
    causes: /^no-neighbour on n1$/,
  },
  // kube-proxy sets arp_ignore=1, so the host no longer answers ARP on a veth that has no address.
  "strict ARP breaks an unnumbered link to a pod": {
    source: "https://github.com/kubernetes/kubernetes/pull/75295",
    topology: SITES,
    lines: [
      SERVER,
      "server$ ip netns add pod; ip link add vpod type veth peer name eth0 netns pod; ip link set vpod up",
      "server$ ip -n pod link set eth0 up; ip -n pod addr add 10.244.0.2/32 dev eth0",
      "server$ ip -n pod route add 10.2.0.80 dev eth0; ip route add 10.244.0.2 dev vpod",
      "server$ sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
    ],
    request: `server$ ip netns exec pod ${curl("10.2.0.80")}`,
    cure: ["server$ sysctl -w net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.all.arp_announce=0"],
    causes: /^no-neighbour on server$/,
  },
  // Cause: an update adds a rule that sends all packets from the primary address to a table without Docker's bridge.
  // Fix: go back to the version without that rule.
  "a source rule keeps a host from its own published port": {
    source: "https://github.com/amazonlinux/amazon-ec2-net-utils/issues/97",
    topology: HOST,
    lines: [
      "n1$ ip route add 192.168.1.0/24 dev eth0 table 10000; ip route add default via 192.168.1.1 table 10000",
      "n1$ ip rule add from 192.168.1.11 lookup 10000 priority 10000",
      "n1$ docker run -d --name echo -p 5678:80 whoami",
      `client$ ${curl("192.168.1.11:5678")}`,
    ],
    request: `n1$ ${curl("192.168.1.11:5678")}`,
    cure: ["n1$ ip rule del priority 10000"],
    causes: /^no-route on n1$/,
  },
  // Cause: the kernel passes no frames between a macvlan device and its parent.
  // Fix: give the host a macvlan device of its own.
  "a macvlan container calls its host": {
    source: "https://github.com/docker/docs/issues/22607",
    topology: HOST,
    lines: [
      "n1$ docker network create -d macvlan --subnet 192.168.1.0/24 --gateway 192.168.1.1 --ip-range 192.168.1.192/27 -o parent=eth0 pub",
      "n1$ docker run -d --name box --network pub nicolaka/netshoot sleep 100000",
      "n1$ docker exec box ping -c 1 192.168.1.99",
    ],
    request: "n1$ docker exec box ping -c 1 -W 4 192.168.1.11",
    cure: [
      "n1$ ip link add shim link eth0 type macvlan mode bridge; ip addr add 192.168.1.223/32 dev shim",
      "n1$ ip link set shim up; ip route add 192.168.1.192/27 dev shim",
    ],
    causes: /^no-neighbour on n1$/,
  },
  // Cause: packets from an uplink use that uplink's table, into which the LAN's route was never copied.
  // Fix: have the connected routes copied into the table.
  "an uplink's routing table lacks the LAN": {
    source: "https://github.com/openwrt/packages/issues/7474",
    topology: `segments:
  lan: { subnet: 192.168.1.0/24 }
  wan: { subnet: 198.51.100.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  gw: { lan: 192.168.1.1, wan: 198.51.100.2, forward: true, gateway: 198.51.100.1 }
  isp: { wan: 198.51.100.1, net: 203.0.113.1, forward: true }
  laptop: { lan: 192.168.1.50 }
  server: { net: 203.0.113.80 }`,
    lines: [
      SERVER,
      "gw$ ip route add default via 198.51.100.1 dev eth1 table 1",
      "gw$ ip rule add pref 1001 iif eth1 lookup 1; ip rule add pref 2001 fwmark 0x100/0x3f00 lookup 1",
      "gw$ iptables -t mangle -A PREROUTING -i eth0 ! -d 192.168.1.0/24 -j MARK --set-xmark 0x100/0x3f00",
      MASQUERADE,
    ],
    request: `laptop$ ${curl("203.0.113.80")}`,
    cure: ["gw$ ip route add 192.168.1.0/24 dev eth0 table 1; ip route add 198.51.100.0/24 dev eth1 table 1"],
    causes: /^no-route on gw$/,
  },
  // Cause: the NIC became a bridge port but kept the host's address and routes. Fix: move them to the bridge.
  "a bridge port keeps the host's address": {
    source: "https://github.com/devplayer0/docker-net-dhcp/issues/19",
    topology: HOST,
    lines: [
      "n1$ whoami --port 80 &",
      "n1$ ip link add my-bridge type bridge; ip link set my-bridge up",
      "n1$ ip link set eth0 master my-bridge",
      "n1$ iptables -A FORWARD -i my-bridge -j ACCEPT",
    ],
    request: `client$ ${curl("192.168.1.11")}`,
    cure: [
      "n1$ ip addr flush dev eth0; ip addr add 192.168.1.11/24 dev my-bridge; ip route add default via 192.168.1.1",
    ],
    causes: /^(no-route|no-neighbour) on n1$/,
  },
  // Cause: a bridge without its own MAC address takes the lowest of its ports, so it changes when that guest stops.
  // Fix: set the bridge's MAC address. The cure also clears the stale entry, and repeats the start and stop.
  "a bridge changes its MAC address when a guest stops": {
    source: "https://github.com/fgrehm/vagrant-lxc/issues/240",
    topology: TWO_HOSTS,
    lines: [
      "client$ whoami --port 80 &",
      "server$ ip link add lxcbr0 type bridge; ip addr add 10.0.3.1/24 dev lxcbr0; ip link set lxcbr0 up",
      "server$ sysctl -w net.ipv4.ip_forward=1",
      "server$ iptables -t nat -A POSTROUTING -s 10.0.3.0/24 ! -d 10.0.3.0/24 -j MASQUERADE",
      ...guest("one", 11, "2e"),
      ...guest("two", 12, "7a"),
      `server$ ip netns exec two ${curl("192.168.1.99")}`,
      "server$ ip link del vone; ip netns del one",
    ],
    request: `server$ ip netns exec two ${curl("192.168.1.99")}`,
    cure: [
      "server$ ip link set lxcbr0 address 00:16:30:4a:31:7c",
      "server$ ip -n two neigh flush all",
      ...guest("one", 11, "2e"),
      `server$ ip netns exec two ${curl("192.168.1.99")}`,
      "server$ ip link del vone; ip netns del one",
    ],
    causes: /^no-neighbour on server$/,
  },
};
