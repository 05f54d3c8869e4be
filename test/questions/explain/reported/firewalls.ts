/** Labs with faults of firewalls. */
import {
  BOX,
  curl,
  edge,
  FROM_BOX,
  file,
  HOME,
  HOST,
  LAN,
  LAN_SERVER,
  MASQUERADE,
  type ReportedFault,
  SERVER,
  SITES,
  TWO_HOSTS,
  UDP_SERVER,
} from "./sites.ts";

export const FIREWALLS: Readonly<Record<string, ReportedFault>> = {
  "iptables -F on a Docker host": {
    topology: LAN,
    lines: ["n1$ docker run -d -p 8080:80 whoami", "n1$ iptables -F"],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n1$/,
  },
  "DOCKER-USER allows one address and drops the replies to containers": {
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      "n1$ docker run -d --name box nicolaka/netshoot sleep 100000",
      "n1$ iptables -I DOCKER-USER -i eth0 ! -s 192.168.1.12 -j DROP",
    ],
    request: `n1$ docker exec box ${curl("192.168.1.99")}`,
    causes: /^firewall on n1$/,
  },
  "a proxy's backend is blocked": {
    topology: LAN,
    lines: [
      "n2$ docker run -d -p 8080:80 whoami; iptables -I DOCKER-USER -s 192.168.1.11 -j REJECT",
      "n1$ echo 'server { listen 80; location / { proxy_pass http://192.168.1.12:8080; } }' > p.conf",
      "n1$ docker run -d -p 80:80 -v /root/p.conf:/etc/nginx/conf.d/default.conf nginx; sleep 2",
    ],
    request: `client$ ${curl("-f 192.168.1.11")}`,
    causes: /^firewall on n2$/,
  },
  "a container on an internal network calls out": {
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      "n1$ docker network create --internal back; docker run -d --name box --network back nicolaka/netshoot sleep 100000",
    ],
    request: `n1$ docker exec box ${curl("192.168.1.99")}`,
    causes: /^(no-route|firewall) on n1$/,
  },
  "a ufw deny rule precedes the allow rule": {
    topology: LAN,
    lines: [
      "n2$ whoami --port 80 &",
      "n2$ ufw reject from 192.168.1.0/24; ufw allow 80/tcp; ufw --force enable",
    ],
    request: `client$ ${curl("192.168.1.12")}`,
    causes: /^firewall on n2$/,
  },
  "a firewall blocks the DNS queries of containers": {
    topology: edge("nat: home").replace("1.11, docker: true", "1.11, docker: true, dns: 203.0.113.80"),
    lines: [
      UDP_SERVER,
      "server$ dnsmasq --address=/example.com/203.0.113.80",
      BOX,
      "n1$ iptables -I DOCKER-USER -p udp -j DROP",
    ],
    request: `n1$ docker exec box ${curl("example.com")}`,
    causes: /^firewall on n1$/,
  },
  "a container calls its own host, whose INPUT policy is DROP": {
    topology: LAN,
    lines: [
      "n1$ whoami --port 5432 &",
      BOX,
      "n1$ iptables -A INPUT -i eth0 -j ACCEPT; iptables -P INPUT DROP",
    ],
    request: `n1$ docker exec box ${curl("192.168.1.11:5432")}`,
    causes: /^firewall on n1$/,
  },
  "a rate limit drops new connections": {
    topology: LAN,
    lines: [
      "n2$ whoami --port 80 &",
      "n2$ iptables -A INPUT -p tcp --syn -m limit --limit 1/hour --limit-burst 1 -j ACCEPT; iptables -A INPUT -p tcp --syn -j DROP",
      `client$ ${curl("192.168.1.12")}`,
    ],
    request: `client$ ${curl("192.168.1.12")}`,
    causes: /^firewall on n2$/,
  },
  "containers of one bridge cannot talk, with icc off": {
    topology: LAN,
    lines: [
      "n1$ docker network create -o com.docker.network.bridge.enable_icc=false shop; docker run -d --name db --network shop whoami",
      "n1$ docker run -d --name box --network shop nicolaka/netshoot sleep 100000",
    ],
    request: `n1$ docker exec box ${curl("db")}`,
    causes: /^firewall on n1$/,
  },
  "Docker's FORWARD policy stops a host that also routes": {
    topology: SITES.replace(/(rb: .*)forward: true/, "$1docker: true"),
    lines: [UDP_SERVER],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^firewall on rb$/,
  },
  "a stateful router sees only one direction": {
    topology: `${SITES}\n  rc: { b: 10.2.0.2, wan: 203.0.113.3, forward: true, gateway: 203.0.113.1 }`,
    lines: [
      UDP_SERVER,
      "server$ ip route replace default via 10.2.0.2",
      "rc$ iptables -A FORWARD -m conntrack --ctstate INVALID -j DROP",
    ],
    request: `client$ ${curl("10.2.0.80")}`,
    causes: /^(firewall on rc|no-route on server)$/,
  },
  // Docker loads br_netfilter, so the DROP policy of FORWARD applies to the bridge of the virtual machines.
  "Docker cuts off a virtual machine on a bridge": {
    source: "https://github.com/seapath/ansible/issues/909",
    topology: LAN,
    lines: [
      "n1$ ip link add br0 type bridge; ip link set br0 up; ip addr flush dev eth0; ip link set eth0 master br0",
      "n1$ ip addr add 192.168.1.11/24 dev br0; ip netns add vm; ip link add vnet0 type veth peer name nic netns vm",
      "n1$ ip link set vnet0 master br0 up; ip -n vm addr add 192.168.1.60/24 dev nic; ip -n vm link set nic up",
      "n1$ modprobe br_netfilter; iptables -P FORWARD DROP",
      "n1$ ip netns exec vm whoami --port 80 &",
    ],
    request: `client$ ${curl("192.168.1.60")}`,
    cure: ["n1$ sysctl -w net.bridge.bridge-nf-call-iptables=0"],
    causes: /^firewall on n1$/,
  },
  // A rule in Qubes' own nftables table drops what does not come from an interface of group 2.
  "a forward chain accepts one interface group": {
    source: "https://github.com/QubesOS/qubes-issues/issues/8222",
    topology: LAN,
    lines: [
      LAN_SERVER,
      BOX,
      "n1$ nft 'add table ip qubes; add chain ip qubes custom-forward'",
      "n1$ nft 'add chain ip qubes forward { type filter hook forward priority 0; }'",
      "n1$ nft 'add rule ip qubes forward jump custom-forward; add rule ip qubes forward ct state established,related accept'",
      "n1$ nft 'add rule ip qubes forward iifgroup != 2 counter drop'",
    ],
    request: FROM_BOX,
    cure: ["n1$ nft add rule ip qubes custom-forward accept"],
    causes: /^firewall on n1$/,
  },
  // Tailscale drops sources in 100.64.0.0/10, where the cloud has its DNS servers.
  "an anti-spoofing rule drops the provider's DNS replies": {
    source: "https://github.com/tailscale/tailscale/issues/21249",
    topology: edge(),
    lines: [
      SERVER,
      MASQUERADE,
      "gw$ ip addr add 100.100.2.136/32 dev lo; dnsmasq --address=/mirror.example/203.0.113.80",
      "laptop$ echo nameserver 100.100.2.136 > /etc/resolv.conf",
      "laptop$ iptables -N ts-input; iptables -A INPUT -j ts-input",
      "laptop$ iptables -A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP",
    ],
    request: `laptop$ ${curl("mirror.example")}`,
    cure: [
      "laptop$ iptables -I ts-input -s 100.64.0.0/10 -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
    ],
    causes: /^firewall on laptop$/,
  },
  // The provider delivers packets with a TTL of 1, so that a router cannot forward them.
  "replies arrive with a TTL of 1": {
    source: "https://github.com/khadas/linux/pull/37",
    topology: edge(),
    lines: [SERVER, MASQUERADE, "server$ iptables -t mangle -A POSTROUTING -j TTL --ttl-set 1"],
    request: `laptop$ ${curl("203.0.113.80")}`,
    cure: ["gw$ iptables -t mangle -A PREROUTING -i eth1 -j TTL --ttl-set 65"],
    causes: /^(firewall on server|no-route on gw)$/,
  },
  // Cause: the forwarding rules see the container's port after DNAT, but the operator allowed the published one.
  // Fix: allow the container's address and port.
  "ufw-docker allows the published port, not the container's": {
    source: "https://github.com/chaifeng/ufw-docker/issues/69",
    topology: HOST.replaceAll("192.168.1.", "203.0.113."),
    lines: [
      ...file(
        "n1",
        "/etc/ufw/after.rules",
        `*filter
:ufw-user-forward - [0:0]
:ufw-docker-logging-deny - [0:0]
:DOCKER-USER - [0:0]
-A DOCKER-USER -j ufw-user-forward
-A DOCKER-USER -s 10.0.0.0/8 -j RETURN
-A DOCKER-USER -s 172.16.0.0/12 -j RETURN
-A DOCKER-USER -s 192.168.0.0/16 -j RETURN
-A DOCKER-USER -d 172.16.0.0/12 -p tcp --syn -j ufw-docker-logging-deny
-A DOCKER-USER -j RETURN
-A ufw-docker-logging-deny -m limit --limit 3/min -j LOG --log-prefix "[UFW DOCKER BLOCK] "
-A ufw-docker-logging-deny -j DROP
COMMIT`,
      ),
      "n1$ ufw allow 22/tcp; ufw --force enable; ufw reload",
      "n1$ docker run -d --name web -p 9000:80 whoami",
      "n1$ ufw allow 9000; ufw route allow 9000",
    ],
    request: `client$ ${curl("203.0.113.11:9000")}`,
    cure: ["n1$ ufw route allow proto tcp from any to 172.17.0.2 port 80"],
    causes: /^firewall on n1$/,
  },
  // Cause: a hardening script inserts its drop of 127.0.0.0/8 before the rule that accepts lo, which cuts off the
  // local resolver. Fix: append that rule.
  "a hardening rule drops queries to the local resolver": {
    source: "https://github.com/ComplianceAsCode/content/pull/11209",
    topology: TWO_HOSTS,
    lines: [
      SERVER,
      "client$ dnsmasq --no-resolv --address=/archive.example.com/192.168.1.80",
      "client$ echo nameserver 127.0.0.53 > /etc/resolv.conf",
      "client$ nft add table inet filter",
      "client$ nft add chain inet filter input '{ type filter hook input priority filter; policy accept; }'",
      "client$ nft add rule inet filter input iif lo accept",
      "client$ nft insert rule inet filter input ip saddr 127.0.0.0/8 counter drop",
      "client$ nft add chain inet filter output '{ type filter hook output priority filter; policy accept; }'",
    ],
    request: `client$ ${curl("archive.example.com")}`,
    cure: [
      "client$ nft flush chain inet filter input; nft add rule inet filter input iif lo accept",
      "client$ nft add rule inet filter input ip saddr 127.0.0.0/8 counter drop",
    ],
    causes: /^firewall on client$/,
  },
  // Cause: the block list includes the private ranges, and is applied to the inside interface too.
  // Fix: apply it to the WAN interface only.
  "a block list with bogons is applied to the LAN": {
    source: "https://github.com/firehol/blocklist-ipsets/issues/59",
    topology: HOME.replaceAll("192.168.1.", "172.16.1."),
    lines: [
      SERVER,
      "gw$ ipset create firehol_level1 hash:net",
      "gw$ for net in 0.0.0.0/8 10.0.0.0/8 127.0.0.0/8 172.16.0.0/12 192.0.2.0/24 192.168.0.0/16 224.0.0.0/3; do ipset add firehol_level1 $net; done",
      "gw$ iptables -P FORWARD DROP; iptables -A FORWARD -m set --match-set firehol_level1 src -j DROP",
      "gw$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
      "gw$ iptables -A FORWARD -i eth0 -o eth1 -j ACCEPT",
      MASQUERADE,
    ],
    request: `laptop$ ${curl("203.0.113.80")}`,
    cure: ["gw$ iptables -R FORWARD 1 -i eth1 -m set --match-set firehol_level1 src -j DROP"],
    causes: /^firewall on gw$/,
  },
};
