/** Labs with faults of NAT and connection tracking. */
import {
  BOX,
  curl,
  edge,
  FROM_BOX,
  fromBox,
  LAN,
  LAN_SERVER,
  MASQUERADE,
  type ReportedFault,
  SERVER,
  SITES,
  TWO_HOSTS,
  UDP_SERVER,
} from "./sites.ts";

const STALE_DNAT = "DOCKER ! -i docker0 -p tcp --dport 8080 -j DNAT --to-destination 172.17.0.17:80";

const REDIRECT = "PREROUTING -p tcp --dport 80 -j REDIRECT --to-ports 20559";

/** Creates a namespace on the bridge `cni0` of `server`, with the address 10.244.0.`host`. */
const pod = (name: string, host: number): string[] => [
  `server$ ip netns add ${name}; ip link add v${name} type veth peer name eth0 netns ${name}`,
  `server$ ip link set v${name} master cni0 up; ip -n ${name} link set eth0 up`,
  `server$ ip -n ${name} addr add 10.244.0.${host}/24 dev eth0; ip -n ${name} route add default via 10.244.0.1`,
];

export const NAT: Readonly<Record<string, ReportedFault>> = {
  "nft flush ruleset removes the masquerading of containers": {
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      "n1$ update-alternatives --set iptables /usr/sbin/iptables-nft; systemctl restart docker",
      "n1$ docker run -d --name box nicolaka/netshoot sleep 100000",
      "n1$ nft flush ruleset",
    ],
    request: `n1$ docker exec box ${curl("192.168.1.99")}`,
    causes: /^(firewall|nat-no-mapping) on n1$/,
  },
  "the router does not masquerade": {
    topology: edge(),
    lines: [UDP_SERVER],
    request: `laptop$ ${curl("203.0.113.80")}`,
    causes: /^(no-route on server|(no-route|nat-no-mapping) on gw)$/,
  },
  "the router masquerades on the wrong interface": {
    topology: edge(),
    lines: [UDP_SERVER, "server$ ip route add default via 203.0.113.254", MASQUERADE.replace("eth1", "eth0")],
    request: `laptop$ ${curl("203.0.113.80")}`,
    causes: /^(no-route|nat-no-mapping) on gw$/,
  },
  "a port forward points at the node's old address": {
    topology: edge(),
    lines: [
      MASQUERADE,
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp --dport 80 -j DNAT --to 192.168.1.21:8080",
      "n1$ docker run -d -p 8080:80 whoami",
    ],
    request: `client$ ${curl("203.0.113.1")}`,
    causes: /^no-neighbour on gw$/,
  },
  "the forwarded server has another default gateway": {
    topology: `${edge()}\n  isp2: { lan: 192.168.1.2, wan: 203.0.113.2, nat: home }`,
    lines: [
      MASQUERADE,
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp --dport 80 -j DNAT --to 192.168.1.50",
      "laptop$ ip route replace default via 192.168.1.2; whoami --port 80 &",
    ],
    request: `client$ ${curl("203.0.113.1")}`,
    causes: /^(hairpin on gw|no-route on laptop)$/,
  },
  "Cloud NAT runs out of ports": {
    topology: edge("nat: gcp-nat"),
    lines: [UDP_SERVER, `n1$ for i in $(seq 64); do ${curl("203.0.113.80")}; done`],
    request: `n1$ ${curl("203.0.113.80")}`,
    causes: /^ports-exhausted on gw$/,
  },
  "Azure's load balancer forgets a slow request": {
    topology: edge("nat: azure-lb"),
    lines: [UDP_SERVER],
    request: "n1$ wget -qO- -t 1 -T 400 203.0.113.80/wait?s=300",
    causes: /^nat-expired on gw$/,
  },
  "iptables -t nat -F removes a container's port": {
    topology: LAN,
    lines: [
      `n1$ mkdir -p /etc/docker; echo '{ "userland-proxy": false }' > /etc/docker/daemon.json; systemctl restart docker`,
      "n1$ docker run -d -p 8080:80 whoami; iptables -t nat -F",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n1$/,
  },
  "a catch-all DNAT rule captures outbound requests": {
    topology: edge(),
    lines: [
      UDP_SERVER,
      "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      "gw$ iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to 192.168.1.11",
    ],
    request: `laptop$ ${curl("203.0.113.80")}`,
    causes: /^\S+ on gw$/,
  },
  "an nftables port forward without hairpin NAT": {
    topology: edge(),
    lines: [
      "n1$ docker run -d -p 8080:80 whoami",
      "gw$ nft 'add table ip nat; add chain ip nat pre { type nat hook prerouting priority -100; }; add chain ip nat post { type nat hook postrouting priority 100; }'",
      "gw$ nft 'add rule ip nat pre iifname eth1 tcp dport 80 dnat to 192.168.1.11:8080; add rule ip nat post oifname eth1 masquerade'",
    ],
    request: `laptop$ ${curl("203.0.113.1")}`,
    causes: /^hairpin on gw$/,
  },
  "a router forgets its NAT rules at a reboot": {
    topology: edge(),
    lines: [
      UDP_SERVER,
      "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
      "lab$ crash gw",
      "lab$ boot gw",
      "lab$ wait 30s",
    ],
    request: `laptop$ ${curl("203.0.113.80")}`,
    causes: /^(no-route on server|(no-route|nat-no-mapping) on gw)$/,
  },
  "a host behind an AWS NAT gateway is called from outside": {
    topology: edge("nat: aws-nat"),
    lines: ["n1$ docker run -d -p 80:80 whoami"],
    request: `client$ ${curl("203.0.113.1")}`,
    causes: /^nat-no-mapping on gw$/,
  },
  "a home router forwards TCP, but the service is UDP": {
    topology: edge("nat: { like: home, open: { 514/tcp: laptop } }"),
    lines: ["laptop$ whoami --port 80 --udp 514 &"],
    request: "client$ echo hi | nc -u -w 2 203.0.113.1 514 | grep data=",
    causes: /^nat-no-mapping on gw$/,
  },
  "an SNAT rule has the router's old public address": {
    topology: edge(),
    lines: [UDP_SERVER, "gw$ iptables -t nat -A POSTROUTING -o eth1 -j SNAT --to-source 203.0.113.7"],
    request: `laptop$ ${curl("203.0.113.80")}`,
    causes: /^(?!unknown)\S+ on gw$/,
  },
  "a port forward lacks its FORWARD rule": {
    topology: edge(),
    lines: [
      "n1$ docker run -d -p 8080:80 whoami",
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp --dport 80 -j DNAT --to 192.168.1.11:8080",
      "gw$ iptables -P FORWARD DROP; iptables -A FORWARD -i eth0 -j ACCEPT; iptables -A FORWARD -p tcp --dport 80 -j ACCEPT",
    ],
    request: `client$ ${curl("203.0.113.1")}`,
    causes: /^firewall on gw$/,
  },
  "DNAT to 127.0.0.1 without route_localnet": {
    topology: LAN,
    lines: [
      "n2$ whoami --port 8080 &",
      "n2$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 80 -j DNAT --to 127.0.0.1:8080",
    ],
    request: `client$ ${curl("192.168.1.12")}`,
    causes: /^(?!unknown)\S+ on n2$/,
  },
  "an Azure NAT gateway passes no ping": {
    topology: edge("nat: azure-nat"),
    lines: [UDP_SERVER],
    request: "n1$ ping -c 1 -W 2 203.0.113.80",
    causes: /^nat-no-mapping on gw$/,
  },
  "a Google Cloud firewall lacks the published port": {
    topology: SITES.replace(/(rb: .*)forward: true/, "$1nat: gcp-firewall"),
    lines: ["n2$ docker run -d -p 8080:80 whoami"],
    request: `client$ ${curl("10.2.0.10:8080")}`,
    causes: /^(nat-no-mapping|firewall) on rb$/,
  },
  // A conntrack entry keeps the old destination of a UDP flow after its port mapping changed.
  "a UDP flow sticks to a removed pod": {
    source: "https://github.com/containernetworking/plugins/issues/123",
    topology: edge(),
    lines: [
      "gw$ iptables -t nat -A PREROUTING -i eth1 -p udp --dport 8125 -j DNAT --to 192.168.1.11",
      "client$ echo metric | nc -u -w 1 -p 40000 203.0.113.1 8125",
      "lab$ crash n1",
      "laptop$ whoami --port 80 --udp 8125 &",
      "gw$ iptables -t nat -R PREROUTING 1 -i eth1 -p udp --dport 8125 -j DNAT --to 192.168.1.50",
    ],
    request: "client$ echo metric | nc -u -w 1 -p 40000 203.0.113.1 8125 | grep echo",
    cure: ["gw$ conntrack -D -p udp --dport 8125"],
    causes: /^nat-no-mapping on gw$/,
  },
  // With iptables=false, Docker adds no masquerading rule, even with ip-masq=true.
  "a daemon without iptables does not masquerade": {
    source: "https://github.com/moby/moby/issues/28133",
    topology: LAN,
    lines: [
      LAN_SERVER,
      `n1$ echo '{"iptables": false, "ip-masq": true}' > /etc/docker/daemon.json; systemctl restart docker`,
      "n1$ iptables -P FORWARD ACCEPT; docker network create --subnet 172.30.0.0/24 app",
      "n1$ docker run -d --name box --network app nicolaka/netshoot sleep 100000",
    ],
    request: FROM_BOX,
    cure: ["n1$ iptables -t nat -A POSTROUTING -s 172.30.0.0/24 -o eth0 -j MASQUERADE"],
    causes: /^(firewall|nat-no-mapping) on n1$/,
  },
  // The DNAT rule of a removed container precedes that of the new one.
  "a stale DNAT rule shadows a published port": {
    source: "https://github.com/moby/moby/issues/32048",
    topology: LAN,
    lines: [`n1$ iptables -t nat -A ${STALE_DNAT}`, "n1$ docker run -d -p 8080:80 whoami"],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    cure: [`n1$ iptables -t nat -D ${STALE_DNAT}`],
    causes: /^firewall on n1$/,
  },
  // Closed connections of a benchmark fill the table of a stateful firewall.
  "a benchmark fills the conntrack table": {
    source: "https://github.com/NixOS/nixpkgs/issues/12987",
    topology: edge(),
    lines: [
      SERVER,
      "server$ iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
      "server$ sysctl -w net.netfilter.nf_conntrack_max=20",
      `client$ for i in $(seq 20); do ${curl("203.0.113.80")}; done`,
    ],
    request: `client$ ${curl("203.0.113.80")}`,
    cure: ["server$ sysctl -w net.netfilter.nf_conntrack_max=65536"],
    causes: /^conntrack-full on server$/,
  },
  // A UDP server on the host replies from the address of docker0, which the container did not call.
  "a host's UDP server answers a container from another address": {
    source: "https://github.com/moby/moby/issues/15127",
    topology: LAN,
    lines: [BOX, "n1$ socat UDP4-RECVFROM:5151,fork PIPE &"],
    request: "n1$ docker exec box sh -c 'echo hello | nc -u -w 1 192.168.1.11 5151' | grep hello",
    cure: ["n1$ kill %1", "n1$ socat UDP4-RECVFROM:5151,bind=192.168.1.11,fork PIPE &"],
    causes: /^hairpin on n1$/,
  },
  // Without bridge-nf-call-iptables, the reply of a pod on the same bridge is not translated back.
  "a service's pod replies across the bridge": {
    source: "https://github.com/kelseyhightower/kubernetes-the-hard-way/issues/561",
    topology: SITES,
    lines: [
      "server$ ip link add cni0 type bridge; ip addr add 10.244.0.1/24 dev cni0; ip link set cni0 up",
      ...pod("app", 2),
      ...pod("api", 3),
      "server$ sysctl -w net.ipv4.ip_forward=1; ip netns exec api whoami --port 80 &",
      "server$ iptables -t nat -A PREROUTING -d 10.32.0.10 -p tcp --dport 80 -j DNAT --to 10.244.0.3",
    ],
    request: `server$ ip netns exec app ${curl("10.32.0.10")}`,
    cure: ["server$ modprobe br_netfilter; sysctl -w net.bridge.bridge-nf-call-iptables=1"],
    causes: /^bridge-netfilter on server$/,
  },
  // The connections of the previous run hold all ephemeral ports in TIME_WAIT. The lab has fewer ports.
  "a benchmark leaves no ephemeral port for the next": {
    source: "https://github.com/TechEmpower/FrameworkBenchmarks/issues/4092",
    topology: edge(),
    lines: [
      SERVER,
      "client$ sysctl -w net.ipv4.ip_local_port_range='40000 40009'",
      "client$ for i in $(seq 10); do nc -z 203.0.113.80 80; done",
    ],
    request: `client$ ${curl("203.0.113.80")}`,
    cure: ["lab$ wait 65s"],
    causes: /^ports-exhausted on client$/,
  },
  // The REDIRECT rule of a development proxy names no interface, so it also takes the requests of containers.
  "a proxy's REDIRECT rule captures the requests of containers": {
    source: "https://github.com/ysbaddaden/prax/issues/102",
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      BOX,
      "n1$ nc -lk 20559 >/dev/null &",
      `n1$ iptables -t nat -A ${REDIRECT}`,
    ],
    request: fromBox("192.168.1.99"),
    cure: [`n1$ iptables -t nat -D ${REDIRECT}`],
    causes: /^firewall on n1$/,
  },
  // Cause: the redirect is only in PREROUTING, which local connections skip. Fix: add it to OUTPUT.
  "a port redirect misses local connections": {
    source: "https://github.com/geerlingguy/ansible-role-firewall/pull/4",
    topology: TWO_HOSTS,
    lines: [
      "server$ iptables -A INPUT -i lo -j ACCEPT",
      "server$ iptables -t nat -I PREROUTING -p tcp --dport 80 -j REDIRECT --to-port 8080",
      "server$ for port in 22 80 8080; do iptables -A INPUT -p tcp --dport $port -j ACCEPT; done",
      "server$ iptables -A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT; iptables -A INPUT -j DROP",
      "server$ whoami --port 8080 &",
      `client$ ${curl("192.168.1.80")}`,
    ],
    request: `server$ ${curl("127.0.0.1")}`,
    cure: ["server$ iptables -t nat -I OUTPUT -o lo -p tcp --dport 80 -j REDIRECT --to-port 8080"],
    causes: /^(firewall|hairpin|nat-no-mapping) on server$/,
  },
};
