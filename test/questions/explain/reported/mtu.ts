/** Labs with faults of the path MTU. */
import {
  BIG,
  BOX,
  curl,
  edge,
  fromBox,
  LAN,
  MASQUERADE,
  overlay,
  type ReportedFault,
  roadWarrior,
  SERVER,
  SITES,
  swarm,
  UDP_SERVER,
  wireguard,
} from "./sites.ts";

export const MTU: Readonly<Record<string, ReportedFault>> = {
  "an overlay across WireGuard, with fragments dropped": {
    topology: SITES,
    lines: [
      ...wireguard(),
      ...swarm("10.1.0.10", "n2"),
      ...overlay("n2"),
      "n1$ nft 'add table ip f; add chain ip f pre { type filter hook prerouting priority -450; }; add rule ip f pre ip frag-off & 0x1fff != 0 drop'",
    ],
    request: `n1$ docker exec box ${curl(`web${BIG}`)}`,
    causes: /^mtu on (n1|ra|rb)$/,
  },
  "a GRE tunnel, and a server that drops ICMP": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      "ra$ ip tunnel add gre1 mode gre local 203.0.113.1 remote 203.0.113.2; ip link set gre1 up; ip route add 10.2.0.0/24 dev gre1",
      "rb$ ip tunnel add gre1 mode gre local 203.0.113.2 remote 203.0.113.1; ip link set gre1 up; ip route add 10.1.0.0/24 dev gre1",
      "server$ iptables -A INPUT -p icmp -j DROP",
    ],
    request: `client$ ${curl(`10.2.0.80${BIG}`)}`,
    causes: /^mtu on (server|rb)$/,
  },
  "jumbo frames on two nodes, but not on the switch": {
    topology: LAN.replace("/24", "/24, mtu: 9000"),
    lines: [
      "lab$ set lan mtu=1500",
      ...swarm("192.168.1.11", "n2"),
      ...overlay("n2", "--opt com.docker.network.driver.mtu=9000"),
    ],
    request: `n1$ docker exec box ${curl(`web${BIG}`)}`,
    causes: /^mtu on n[12]/,
  },
  "a VM has a smaller MTU than docker0": {
    topology: edge("nat: home").replace("1.0/24", "1.0/24, mtu: 1400"),
    lines: [
      UDP_SERVER,
      "server$ iptables -A INPUT -p icmp -j DROP",
      "n1$ docker run -d --name box nicolaka/netshoot sleep 100000",
    ],
    request: `n1$ docker exec box ${curl(`203.0.113.80${BIG}`)}`,
    causes: /^mtu on (n1|gw|server)$/,
  },
  "WireGuard's MTU is too large for a WAN that drops fragments": {
    topology: SITES.replace("latency: 10ms", "latency: 10ms, mtu: 1400"),
    lines: [
      UDP_SERVER,
      ...wireguard(),
      "ra$ nft 'add table ip f; add chain ip f pre { type filter hook prerouting priority -450; }; add rule ip f pre ip frag-off & 0x1fff != 0 drop'",
    ],
    request: `client$ ${curl(`10.2.0.80${BIG}`)}`,
    causes: /^mtu on r[ab]$/,
  },
  "an upload meets a small MTU, and its router sends no ICMP": {
    topology: SITES,
    lines: [
      UDP_SERVER,
      "ra$ ip link set eth1 mtu 1380; iptables -A OUTPUT -p icmp -j DROP",
      "client$ seq 5000 > body",
    ],
    request: `client$ ${curl("--data-binary @body 10.2.0.80")}`,
    causes: /^mtu on ra$/,
  },
  // The tunnel's MTU was forced to 1500. The lab assumes that the path drops the resulting fragments.
  "WireGuard's MTU is set to 1500": {
    source: "https://github.com/kalaksi/docker-tinyproxy/issues/15",
    topology: edge(),
    lines: [
      SERVER,
      ...roadWarrior("10.9.0.0/24"),
      "server$ ip link set wg0 mtu 1500",
      "laptop$ ip link set wg0 mtu 1500",
      "gw$ nft 'add table ip isp; add chain ip isp early { type filter hook prerouting priority -450; }'",
      "gw$ nft add rule ip isp early 'ip frag-off & 0x1fff != 0' drop",
    ],
    request: `laptop$ ${curl("10.9.0.1/data?size=50000")}`,
    cure: ["laptop$ ip link set wg0 mtu 1420"],
    causes: /^mtu on (gw|laptop|server)$/,
  },
  // docker0 has an MTU of 1500 on a host with 1450. The lab assumes that the sender gets no ICMP error.
  "a workspace has a smaller MTU than its inner Docker bridge": {
    source: "https://github.com/coder/envbox/issues/167",
    topology: edge(),
    lines: [
      SERVER,
      MASQUERADE,
      "gw$ ip link set eth0 mtu 1450; iptables -A OUTPUT -o eth1 -p icmp -j DROP",
      "n1$ ip link set eth0 mtu 1450",
      BOX,
    ],
    request: fromBox("203.0.113.80/data?size=50000"),
    cure: [
      "n1$ docker rm -f box; docker network create --opt com.docker.network.driver.mtu=1450 small",
      "n1$ docker run -d --name box --network small nicolaka/netshoot sleep 100000",
    ],
    causes: /^mtu on (gw|n1)$/,
  },
  // Cause: the forward chain accepts established packets but not related ones, so path MTU discovery fails.
  // Fix: accept related packets.
  "a forward chain does not accept related packets": {
    source: "https://github.com/QubesOS/qubes-issues/issues/3406",
    topology: `segments:
  vms: { subnet: 10.137.0.0/24 }
  home: { subnet: 192.168.1.0/24 }
  pppoe: { subnet: 198.51.100.0/24, mtu: 1492 }
  net: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  vm: { vms: 10.137.0.10 }
  fw: { vms: 10.137.0.1, home: 192.168.1.20, forward: true, gateway: 192.168.1.1 }
  gw: { home: 192.168.1.1, pppoe: 198.51.100.2, forward: true, gateway: 198.51.100.1 }
  isp: { pppoe: 198.51.100.1, net: 203.0.113.1, forward: true }
  server: { net: 203.0.113.80 }`,
    lines: [
      SERVER,
      "fw$ nft add table ip qubes-firewall",
      "fw$ nft add chain ip qubes-firewall forward '{ type filter hook forward priority 0; policy drop; }'",
      "fw$ nft add rule ip qubes-firewall forward ct state established accept",
      "fw$ nft add rule ip qubes-firewall forward ip saddr 10.137.0.10 accept",
      "fw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      MASQUERADE,
      "vm$ seq 2000 > upload",
    ],
    request: `vm$ ${curl("--data-binary @upload 203.0.113.80")}`,
    cure: ["fw$ nft insert rule ip qubes-firewall forward ct state related accept"],
    causes: /^(mtu|firewall) on fw$/,
  },
};
