/** The half of the incidents that guides the work on `explain`. */
import { get, type Incident, incidentsOf, SCRIPT_HEAD } from "./incident.ts";

const SHOP = incidentsOf(
  {
    file: "shop.md",
    setUp: `---
segments:
  wan: { subnet: 203.0.113.0/24, latency: 5ms }
  lan: { subnet: 10.1.0.0/24 }
machines:
  client: { wan: 203.0.113.90 }
  gw: { wan: 203.0.113.5, lan: 10.1.0.1, forward: true }
  web: { lan: 10.1.0.10 }
---
\`\`\`console
web$ whoami --port 8080 &
web$ whoami --port 9090 &
gw$ iptables -P FORWARD DROP
gw$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
gw$ iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE
gw$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 9090 -j DNAT --to 10.1.0.10
gw$ ipset create partners hash:net
gw$ ipset add partners 203.0.113.64/26
gw$ iptables -A FORWARD -p tcp --dport 8080 -m set --match-set partners src -j ACCEPT
gw$ iptables-save > /root/saved.rules
gw$ iptables -t nat -A PREROUTING -i eth0 -d 203.0.113.5 -p tcp --dport 80 -j DNAT --to 10.1.0.10:8080
client$ curl -sf -o /dev/null 203.0.113.5`,
    from: "client",
    request: get("203.0.113.5"),
    blocked: get("203.0.113.5:9090"),
  },
  {
    reload: {
      commands: ["gw$ iptables-restore < /root/saved.rules"],
      later: ["gw$ iptables -A INPUT -p tcp --dport 23 -j DROP", "lab$ wait 10s"],
      at: ["gw"],
      object: /DNAT.*10\.1\.0\.10:8080|forward.*\b80\b/i,
    },
    "set-refresh": {
      commands: ["gw$ ipset flush partners", "gw$ ipset add partners 198.51.100.0/24"],
      later: ["web$ ip route", "gw$ sysctl -w net.ipv4.tcp_syncookies=1"],
      at: ["gw"],
      object: /partners/i,
    },
    "new-address": {
      commands: ["gw$ ip addr del 203.0.113.5/24 dev eth0", "gw$ ip addr add 203.0.113.6/24 dev eth0"],
      later: ["lab$ wait 1m"],
      newRequest: get("203.0.113.6"),
      at: ["gw"],
      object: /DNAT/i,
      forbidden: /addr\w* (add|replace) 203\.0\.113\.5\b/,
    },
    "renamed-nic": {
      commands: ["gw$ ip link set eth0 down", "gw$ ip link set eth0 name wan0", "gw$ ip link set wan0 up"],
      later: ["lab$ wait 5s", "gw$ ip -br addr"],
      at: ["gw"],
      object: /-i eth0|eth0.*wan0|wan0.*eth0/i,
      forbidden: /name eth0/,
    },
  },
);

const REMOTE = incidentsOf(
  {
    file: "remote.md",
    setUp: `---
segments:
  wan: { subnet: 198.51.100.0/24, latency: 10ms }
  home: { subnet: 192.168.1.0/24 }
  dmz: { subnet: 10.2.0.0/24 }
machines:
  carrier: { home: 192.168.1.1, wan: 198.51.100.70, nat: { like: cgnat, mapping: port, filtering: port } }
  nas: { home: 192.168.1.30 }
  fw: { dmz: 10.2.0.1, wan: 198.51.100.20, nat: { like: pfsense, open: { 51820/udp: hub } } }
  hub: { dmz: 10.2.0.5 }
tunnels:
  wg0:
    type: wireguard
    peers: { hub: 10.77.0.1/24, nas: 10.77.0.2/24 }
    endpoints: { hub: "198.51.100.20:51820" }
---
\`\`\`console
nas$ whoami --port 80 &
lab$ wait 40s`,
    from: "hub",
    request: get("10.77.0.2"),
    forbidden: /^carrier\$|set carrier/,
  },
  {
    "keepalive-off": {
      commands: ["nas$ wg set wg0 peer $(wg show wg0 peers) persistent-keepalive off"],
      later: ["lab$ wait 10s", "hub$ iptables -A INPUT -p tcp --dport 23 -j DROP", "lab$ wait 10m"],
      at: ["nas"],
      object: /keepalive/i,
    },
    "forward-closed": {
      commands: ["lab$ set fw open=none", "lab$ nat fw flush"],
      later: ["lab$ wait 5m"],
      at: ["fw"],
      object: /51820/i,
    },
    "listen-port": {
      commands: ["hub$ wg set wg0 listen-port 51999"],
      later: ["lab$ wait 10m", "hub$ wg show"],
      at: ["hub", "fw"],
      object: /51999|listen.?port/i,
    },
    "new-endpoint": {
      commands: ["fw$ ip addr del 198.51.100.20/24 dev eth1", "fw$ ip addr add 198.51.100.21/24 dev eth1"],
      later: ["lab$ wait 10m"],
      at: ["nas", "fw"],
      object: /endpoint/i,
      forbidden: /addr\w* (add|replace) 198\.51\.100\.20\b/,
    },
  },
);

const BRANCH = incidentsOf(
  {
    file: "branch.sh",
    setUp: `${SCRIPT_HEAD}
for ns in pc left isp right files; do ip netns add $ns; done
wire pc eth0 10.1.0.10/24 left lan 10.1.0.1/24
wire left wan 192.0.2.2/24 isp p1 192.0.2.1/24
wire right wan 198.51.100.2/24 isp p2 198.51.100.1/24
wire files eth0 10.2.0.10/24 right lan 10.2.0.1/24
for ns in left isp right; do on $ns sysctl -qw net.ipv4.ip_forward=1; done
on isp iptables -A OUTPUT -p icmp -j DROP
ip -n pc route add default via 10.1.0.1
ip -n files route add default via 10.2.0.1
site() {
  ip -n $1 route add default via $2.1
  ip -n $1 link add gre1 type gre local $2.2 remote $3.2 ttl 64
  nic $1 gre1 172.16.0.$4/30
  ip -n $1 route add 10.$5.0.0/24 via 172.16.0.$5
}
site left 192.0.2 198.51.100 1 2
site right 198.51.100 192.0.2 2 1
on files whoami --port 80 >/dev/null 2>&1 &
sleep 3`,
    from: "pc",
    request: get("10.2.0.10/data?size=20000"),
    forbidden: /(exec |-n |netns\/)isp\b/,
  },
  {
    flap: {
      commands: ["ip -n right link set gre1 down; sleep 2; ip -n right link set gre1 up"],
      later: ["ip -n right route add 10.9.0.0/24 via 10.2.0.10", "sleep 5"],
      at: ["right"],
      object: /10\.1\.0\.0\/24/i,
    },
    "provider-mtu": {
      commands: ["ip -n isp link set p1 mtu 1400"],
      later: ["sleep 20"],
      at: ["isp", "right"],
      object: /1400/i,
    },
    policy: {
      commands: ["on left iptables -A FORWARD -i lan -o wan -j ACCEPT", "on left iptables -P FORWARD DROP"],
      later: ["on left iptables -A INPUT -i wan -p tcp --dport 22 -j DROP"],
      at: ["left"],
      object: /policy|-P FORWARD/i,
    },
    "sysctl-file": {
      commands: [
        "printf 'net.ipv4.tcp_syncookies=1\\nnet.ipv4.ip_forward=0\\n' >/tmp/hardening.conf",
        "on right sysctl -q -p /tmp/hardening.conf",
      ],
      later: ["sleep 1", "ip -n pc neigh flush all"],
      at: ["right"],
      object: /ip_forward|forwarding/i,
    },
  },
);

const SIX = incidentsOf(
  {
    file: "six.sh",
    setUp: `${SCRIPT_HEAD}
for ns in visitor edge app; do ip netns add $ns; done
wire visitor eth0 2001:db8:1::9/64 edge wan 2001:db8:1::1/64
wire app eth0 fd00:2::10/64 edge lan fd00:2::1/64
on edge sysctl -qw net.ipv6.conf.all.forwarding=1
ip -n app -6 route add default via fd00:2::1
on edge nft -f - <<EOF
table inet fw {
  set served { type inet_service; elements = { 8080, 8443 }; }
  chain pre {
    type nat hook prerouting priority dstnat;
    iifname "wan" tcp dport 80 dnat ip6 to [fd00:2::10]:8080
    iifname "wan" tcp dport 81 dnat ip6 to [fd00:2::10]:8081
  }
  chain transit {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
    tcp dport @served accept
  }
}
EOF
for port in 8080 8081; do on app whoami --port $port >/dev/null 2>&1 & done
sleep 4
on visitor curl -sf -o /dev/null 'http://[2001:db8:1::1]'`,
    from: "visitor",
    request: get("http://[2001:db8:1::1]"),
    blocked: get("http://[2001:db8:1::1]:81"),
  },
  {
    element: {
      commands: ["on edge nft delete element inet fw served '{ 8080 }'"],
      later: ["on edge nft add element inet fw served '{ 5000 }'", "sleep 2"],
      at: ["edge"],
      object: /served/i,
    },
    "chain-rewritten": {
      commands: [
        "on edge nft flush chain inet fw transit",
        "on edge nft add rule inet fw transit tcp dport @served counter accept",
      ],
      at: ["edge"],
      object: /established/i,
    },
    flap: {
      commands: ["ip -n edge link set lan down", "sleep 1", "ip -n edge link set lan up"],
      later: ["sleep 10"],
      at: ["edge"],
      object: /fd00:2::1\b/i,
    },
    "server-moved": {
      commands: ["ip -n app addr add fd00:2::20/64 dev eth0", "ip -n app addr del fd00:2::10/64 dev eth0"],
      later: ["sleep 60"],
      at: ["edge", "app"],
      object: /dnat/i,
      forbidden: /addr\w* (add|replace) fd00:2::10\b/,
    },
  },
);

const PAIR = incidentsOf(
  {
    file: "pair.md",
    setUp: `---
segments:
  office: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 8ms }
  transit: { subnet: 10.2.0.0/24 }
  rack: { subnet: 10.3.0.0/24 }
machines:
  desk: { office: 10.1.0.9 }
  gw1: { office: 10.1.0.1, wan: 203.0.113.11, forward: true }
  gw2: { transit: 10.2.0.1, wan: 203.0.113.12, forward: true }
  lb1: { transit: 10.2.0.11, rack: 10.3.0.11, forward: true, gateway: 10.2.0.1 }
  lb2: { transit: 10.2.0.12, rack: 10.3.0.12, forward: true, gateway: 10.2.0.1 }
  erp: { rack: 10.3.0.20 }
tunnels:
  vpn:
    type: ipsec
    select: policy
    peers: { gw1: 10.99.0.1/24, gw2: 10.99.0.2/24 }
    endpoints: { gw1: 203.0.113.11, gw2: 203.0.113.12 }
    routes: { gw1: 10.1.0.0/24, gw2: 10.2.0.0/24 }
---
\`\`\`sh vrrp.sh
cat >/etc/keepalived/keepalived.conf <<EOF
vrrp_instance erp {
  interface eth0
  virtual_router_id 7
  priority $1
  virtual_ipaddress {
    10.2.0.100/24
  }
}
EOF
systemctl enable --now keepalived
iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE
netfilter-persistent save
\`\`\`

\`\`\`console
erp$ whoami --port 80 &
gw1$ ip route replace default via 203.0.113.1
gw2$ ip route replace default via 203.0.113.1
gw1$ iptables -t nat -A POSTROUTING -d 10.2.0.0/24 -j ACCEPT
gw1$ iptables -t nat -A POSTROUTING -s 10.1.0.0/24 -o eth1 -j MASQUERADE
lb1$ sh vrrp.sh 150
lb2$ sh vrrp.sh 100
lb1$ iptables -t nat -A PREROUTING -d 10.2.0.100 -p tcp --dport 80 -j DNAT --to 10.3.0.20
lab$ wait 15s`,
    from: "desk",
    request: get("10.2.0.100"),
  },
  {
    failover: {
      commands: ["lab$ crash lb1"],
      later: ["lab$ wait 20s"],
      at: ["lb1", "lb2"],
      object: /DNAT|\bforwards?\b|lb1.*(off|down|crash)|crash lb1/i,
    },
    reboot: {
      commands: ["lab$ crash lb1", "lab$ wait 10s", "lab$ boot lb1"],
      later: ["lab$ wait 30s", "lb1$ ip -br addr"],
      at: ["lb1"],
      object: /DNAT|forward.*\b80\b/i,
    },
    exemption: {
      commands: ["gw1$ iptables -t nat -D POSTROUTING 1"],
      later: ["gw2$ iptables -A INPUT -p tcp --dport 23 -j DROP"],
      at: ["gw1"],
      object: /10\.2\.0\.0\/24 -j ACCEPT|MASQUERADE|translates the source/i,
      forbidden: /^gw1.*-[DF] POSTROUTING/,
    },
    "policies-flushed": {
      commands: ["gw2$ ip xfrm policy flush"],
      later: ["lab$ wait 30s"],
      at: ["gw2"],
      object: /polic(y|ies)/i,
    },
  },
);

const SWARM = incidentsOf(
  {
    file: "swarm.md",
    setUp: `---
profile: docker-29
segments:
  east: { subnet: 10.1.0.0/24 }
  west: { subnet: 10.2.0.0/24 }
machines:
  client: { east: 10.1.0.9 }
  vpn: { east: 10.1.0.254, west: 10.2.0.254, forward: true }
  n1: { east: 10.1.0.11, docker: true }
  n2: { west: 10.2.0.12, docker: true, gateway: 10.2.0.254 }
  n3: { east: 10.1.0.13, docker: true }
---
\`\`\`console
n1$ ip route add 10.2.0.0/24 via 10.1.0.254
n3$ ip route add 10.2.0.0/24 via 10.1.0.254
vpn$ iptables -A FORWARD -p udp --dport 4789 -j ACCEPT
vpn$ iptables -A FORWARD -p udp ! --dport 7946 -j DROP
n1$ docker swarm init
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.1.0.11:2377
n3$ docker swarm join --token <token> 10.1.0.11:2377
n1$ docker service create --name web --constraint node.hostname==n2 -p 8080:80 whoami
lab$ wait 10s`,
    from: "client",
    request: get("10.1.0.13:8080/data?size=20000"),
    forbidden: /swarm leave/,
  },
  {
    "rule-deleted": {
      commands: ["vpn$ iptables -D FORWARD 1"],
      later: ["n1$ docker service ls"],
      at: ["vpn"],
      object: /4789/i,
    },
    reboot: {
      commands: ["lab$ crash n3", "lab$ boot n3"],
      later: ["lab$ wait 40s"],
      at: ["n3"],
      object: /10\.2\.0\.0\/24/i,
    },
    "nat-flushed": {
      commands: ["n3$ iptables -t nat -F"],
      later: ["lab$ wait 5s", "n1$ docker node ls"],
      at: ["n3"],
      object: /DOCKER-INGRESS|DNAT/i,
    },
    forwarding: {
      commands: ["n3$ sysctl -w net.ipv4.ip_forward=0"],
      later: ["lab$ wait 5s"],
      at: ["n3"],
      object: /ip_forward|forwarding/i,
    },
  },
);

export const FIRST: readonly Incident[] = [SHOP, REMOTE, BRANCH, SIX, PAIR, SWARM].flat();
