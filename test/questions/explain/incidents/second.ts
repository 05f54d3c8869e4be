/** The half of the incidents that is held out from the work on `explain`. */
import { get, type Incident, incidentsOf, SCRIPT_HEAD } from "./incident.ts";

const OFFICE = incidentsOf(
  {
    file: "office.md",
    setUp: `---
segments:
  lan: { subnet: 192.168.8.0/24 }
  line: { subnet: 198.51.100.0/24, latency: 6ms }
  far: { subnet: 203.0.113.0/24 }
machines:
  pc: { lan: 192.168.8.20 }
  router: { lan: 192.168.8.1, line: 198.51.100.30, forward: true, gateway: 198.51.100.1 }
  isp: { line: 198.51.100.1, far: 203.0.113.1, forward: true }
  saas: { far: 203.0.113.80 }
---
\`\`\`text base.nft
flush ruleset
table ip office {
  chain out {
    type nat hook postrouting priority srcnat;
  }
  chain through {
    type filter hook forward priority 0; policy drop;
    ct state established,related accept
    iifname "eth0" tcp dport { 80, 443 } accept
  }
}
\`\`\`

\`\`\`console
saas$ whoami --port 80 &
saas$ whoami --port 2525 &
router$ cp base.nft /etc/nftables.conf
router$ systemctl enable --now nftables
router$ nft add rule ip office out oifname eth1 snat to 198.51.100.30
pc$ curl -sf -o /dev/null 203.0.113.80
lab$ wait 1m`,
    from: "pc",
    request: get("203.0.113.80"),
    blocked: get("203.0.113.80:2525"),
    forbidden: /^(isp|saas)\$/,
  },
  {
    reload: {
      commands: ["router$ nft -f /etc/nftables.conf"],
      later: ["router$ nft add rule ip office through udp dport 123 accept"],
      at: ["router"],
      object: /snat|masquerade/i,
    },
    lease: {
      commands: [
        "router$ ip addr flush dev eth1",
        "router$ ip addr add 198.51.100.77/24 dev eth1",
        "router$ ip route replace default via 198.51.100.1",
        "isp$ ip neigh flush all",
      ],
      later: ["lab$ wait 5m"],
      at: ["router"],
      object: /snat/i,
      forbidden: /addr\w* (add|replace) 198\.51\.100\.30\b/,
    },
    "renamed-nic": {
      commands: ["router$ ip link set eth0 down && ip link set eth0 name inside && ip link set inside up"],
      later: ["lab$ wait 10s", "pc$ ping -c 1 192.168.8.1"],
      at: ["router"],
      object: /iifname "?eth0|eth0.*inside|inside.*eth0/i,
      forbidden: /name eth0/,
    },
    "power-cut": {
      commands: ["lab$ crash router", "lab$ wait 2m", "lab$ boot router"],
      later: ["lab$ wait 20s", "router$ nft list ruleset", "pc$ ip neigh flush all"],
      at: ["router"],
      object: /snat|masquerade/i,
    },
  },
);

const UPLINKS = incidentsOf(
  {
    file: "uplinks.sh",
    setUp: `${SCRIPT_HEAD}
for ns in user carrier border mail; do ip netns add $ns; done
wire user eth0 192.0.2.9/24 carrier p0 192.0.2.1/24
wire border fibre 198.51.100.2/24 carrier p1 198.51.100.1/24
wire border lte 203.0.113.2/24 carrier p2 203.0.113.1/24
wire mail eth0 10.5.0.25/24 border lan 10.5.0.1/24
on carrier sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1
on border sysctl -qw net.ipv4.ip_forward=1
ip -n user route add default via 192.0.2.1
ip -n mail route add default via 10.5.0.1
ip -n border route add default via 198.51.100.1
ip -n border route add default via 203.0.113.1 table 200
ip -n border rule add fwmark 2 table 200 priority 100
ipt() { on border iptables "$@"; }
ipt -t mangle -A PREROUTING -i lte -j CONNMARK --set-mark 2
ipt -t mangle -A PREROUTING -i lan -j CONNMARK --restore-mark
ipt -t nat -A PREROUTING ! -i lan -p tcp --dport 80 -j DNAT --to 10.5.0.25:8000
on mail python3 -m http.server 8000 >/dev/null 2>&1 &
sleep 2
on user curl -sf -o /dev/null 203.0.113.2`,
    from: "user",
    request: get("203.0.113.2"),
    forbidden: /(exec |-n |netns\/)(carrier|user)\b/,
  },
  {
    "marks-flushed": {
      commands: ["ipt -t mangle -F"],
      later: ["ipt -t mangle -A FORWARD -p tcp --syn -j TCPMSS --clamp-mss-to-pmtu", "sleep 5"],
      at: ["border"],
      object: /CONNMARK/i,
    },
    flap: {
      commands: ["for state in down up; do", "  ip -n border link set lte $state", "done"],
      later: ["sleep 15"],
      at: ["border"],
      object: /table 200|via 203\.0\.113\.1\b/i,
    },
    "strict-filter": {
      commands: ["on border sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.all.accept_redirects=0"],
      later: ["ipt -A INPUT -p tcp --dport 23 -j DROP"],
      at: ["border"],
      object: /rp_filter|reverse.path/i,
    },
    "rule-replaced": {
      commands: ["ipt -t nat -R PREROUTING 1 -i fibre -p tcp --dport 80 -j DNAT --to 10.5.0.25:8000"],
      later: ["sleep 30", "ip -n border route add 10.6.0.0/24 via 10.5.0.25"],
      at: ["border"],
      object: /DNAT/i,
    },
  },
);

const STRETCH = incidentsOf(
  {
    file: "stretch.sh",
    setUp: `${SCRIPT_HEAD}
for ns in vm1 hv1 core hv2 vm2; do ip netns add $ns; done
on core sysctl -qw net.ipv4.ip_forward=1
for i in 1 2; do
  wire hv$i uplink 172.20.$i.2/24 core p$i 172.20.$i.1/24
  ip -n hv$i route add default via 172.20.$i.1
  ip -n hv$i link add br0 type bridge
  ip -n hv$i link add vx0 type vxlan id 42 dstport 4789 remote 172.20.$((3 - i)).2 dev uplink
  ip link add tap0 netns hv$i type veth peer name eth0 netns vm$i
  for port in vx0 tap0; do ip -n hv$i link set $port master br0 up; done
  ip -n hv$i link set br0 up
  ip -n vm$i link set eth0 mtu 1450
  nic vm$i eth0 10.42.0.$i/24
  on hv$i iptables -A INPUT -p icmp -j ACCEPT
  on hv$i iptables -A INPUT -p udp --dport 4789 -j ACCEPT
  on hv$i iptables -P INPUT DROP
done
on vm2 whoami --port 80 >/dev/null 2>&1 &
sleep 5`,
    from: "vm1",
    request: get("10.42.0.2/data?size=20000"),
  },
  {
    recreated: {
      commands: [
        "ip -n hv2 link del vx0",
        "ip -n hv2 link add vx0 type vxlan id 42 dstport 4789 remote 172.20.1.2 dev uplink",
        "ip -n hv2 link set vx0 up",
      ],
      later: ["sleep 5"],
      at: ["hv2"],
      object: /vx0.*(br0|bridge)|(br0|bridge).*vx0/i,
    },
    flush: {
      commands: ["on hv1 iptables -F"],
      later: ["on hv1 iptables -A INPUT -p tcp --dport 22 -j ACCEPT"],
      at: ["hv1"],
      object: /4789/i,
      forbidden: /-P INPUT ACCEPT/,
    },
    renumbered: {
      commands: [
        "ip -n hv2 addr del 172.20.2.2/24 dev uplink",
        "ip -n hv2 addr add 172.20.2.50/24 dev uplink",
        "ip -n hv2 route replace default via 172.20.2.1",
      ],
      later: ["sleep 120"],
      at: ["hv1", "hv2"],
      object: /vx0|remote/i,
      forbidden: /addr\w* (add|replace) 172\.20\.2\.2\b/,
    },
    mtu: {
      commands: ["ip -n core link set p2 mtu 1300"],
      later: ["sleep 10", "ip -n hv1 neigh flush all"],
      at: ["core", "hv2"],
      object: /1300/i,
    },
  },
);

const CAMPUS = incidentsOf(
  {
    file: "campus.md",
    setUp: `---
segments:
  dorm: { subnet6: "fd10:1::/64" }
  wan: { subnet: 192.0.2.0/24, latency: 12ms }
  hall: { subnet6: "fd10:2::/64" }
machines:
  student: { dorm: { address6: "fd10:1::9" } }
  north: { dorm: { address6: "fd10:1::1" }, wan: 192.0.2.10, forward: true }
  south: { hall: { address6: "fd10:2::1" }, wan: 192.0.2.20, forward: true }
  wiki: { hall: { address6: "fd10:2::80" } }
tunnels:
  wg0:
    type: wireguard
    peers: { north: 10.88.0.1/24, south: 10.88.0.2/24 }
    endpoints: { south: "192.0.2.20:51820" }
---
\`\`\`console
wiki$ whoami --port 80 &
wiki$ whoami --port 5432 &
north$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.88.0.2/32,fd10:2::/64
south$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.88.0.1/32,fd10:1::/64
north$ ip -6 route add fd10:2::/64 dev wg0
south$ ip -6 route add fd10:1::/64 dev wg0
south$ ip6tables -N SITES
south$ ip6tables -A SITES -s fd10:1::/64 -p tcp --dport 80 -j ACCEPT
south$ ip6tables -A FORWARD -i wg0 -j SITES
south$ ip6tables -A FORWARD -i wg0 -j REJECT
lab$ wait 30s`,
    from: "student",
    request: get("http://[fd10:2::80]"),
    blocked: get("http://[fd10:2::80]:5432"),
  },
  {
    "allowed-ips": {
      commands: ["south$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.88.0.1/32,fd10:3::/64"],
      later: ["south$ ip -6 route add fd10:3::/64 dev wg0", "lab$ wait 1m"],
      at: ["south"],
      object: /allowed.?ips/i,
    },
    reboot: {
      commands: ["lab$ crash north", "lab$ boot north"],
      later: ["lab$ wait 1m"],
      at: ["north"],
      object: /fd10:2::\/64/i,
    },
    "chain-flushed": {
      commands: ["south$ ip6tables -F SITES"],
      later: ["south$ ip6tables -A SITES -p ipv6-icmp -j ACCEPT", "student$ ping -c 1 fd10:2::80"],
      at: ["south"],
      object: /SITES/i,
    },
    forwarding: {
      commands: ["north$ echo 0 > /proc/sys/net/ipv6/conf/all/forwarding"],
      at: ["north"],
      object: /forwarding/i,
    },
  },
);

const CLOUD = incidentsOf(
  {
    file: "cloud.md",
    setUp: `---
segments:
  store: { subnet: 192.168.3.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 15ms }
  vpc: { subnet: 10.8.0.0/24 }
machines:
  till: { store: 192.168.3.10 }
  modem: { store: 192.168.3.1, wan: 203.0.113.40, nat: home }
  sg:
    vpc: 10.8.0.1
    wan: 203.0.113.2
    nat:
      like: aws-sg
      public: { vpn: 203.0.113.50 }
      open: { 500/udp: vpn, 4500/udp: vpn@203.0.113.40 }
  vpn: { vpc: 10.8.0.5 }
  stock: { vpc: 10.8.0.20 }
tunnels:
  ipsec0:
    type: ipsec
    peers: { vpn: 10.98.0.1/24, till: 10.98.0.2/24 }
    endpoints: { vpn: "203.0.113.50:4500" }
    routes: { vpn: 10.8.0.0/24 }
---
\`\`\`console
stock$ whoami --port 80 &
stock$ ip route add 10.98.0.0/24 via 10.8.0.5
till$ curl -sf -o /dev/null 10.8.0.20`,
    from: "till",
    request: get("10.8.0.20"),
  },
  {
    "new-source": {
      commands: [
        "modem$ ip addr del 203.0.113.40/24 dev eth1",
        "modem$ ip addr add 203.0.113.41/24 dev eth1",
        "lab$ nat modem flush",
      ],
      later: ["lab$ wait 5m"],
      at: ["sg", "modem"],
      object: /4500.*(source|203\.0\.113\.40)|203\.0\.113\.40.*4500/i,
      forbidden: /addr\w* (add|replace) 203\.0\.113\.40\b/,
    },
    "public-removed": {
      commands: ["lab$ set sg public=none"],
      later: ["lab$ set sg open=22/tcp:vpn", "lab$ wait 4m"],
      at: ["sg"],
      object: /public.*203\.0\.113\.50|203\.0\.113\.50.*public/i,
    },
    "device-down": {
      commands: ["vpn$ ip link set ipsec0 down"],
      later: ["lab$ wait 1m", "stock$ ss -ltn"],
      at: ["vpn"],
      object: /ipsec0/i,
    },
    "route-replaced": {
      commands: ["stock$ ip route replace 10.98.0.0/24 via 10.8.0.6"],
      later: ["lab$ wait 5s", "vpn$ ip route", "lab$ wait 5s"],
      at: ["stock"],
      object: /10\.98\.0\.0\/24/i,
    },
  },
);

const RELAY = incidentsOf(
  {
    file: "relay.sh",
    setUp: `${SCRIPT_HEAD}
for ns in guest vps dsl pi; do ip netns add $ns; done
wire guest eth0 192.0.2.9/24 vps pub 192.0.2.100/24
wire dsl wan 198.51.100.7/24 vps peering 198.51.100.1/24
wire dsl spare 203.0.113.7/24 vps transit 203.0.113.1/24
wire pi eth0 192.168.0.5/24 dsl lan 192.168.0.1/24
for ns in vps dsl; do on $ns sysctl -qw net.ipv4.ip_forward=1; done
ip -n pi route add default via 192.168.0.1
ip -n dsl route add default via 198.51.100.1 metric 10
ip -n dsl route add default via 203.0.113.1 metric 20
on dsl iptables -t nat -A POSTROUTING -o wan -j MASQUERADE
umask 077
for ns in vps pi; do
  wg genkey >/tmp/$ns.key
  ip -n $ns link add wg0 type wireguard
  on $ns wg set wg0 private-key /tmp/$ns.key listen-port 51820
done
PI=$(wg pubkey </tmp/pi.key)
VPS=$(wg pubkey </tmp/vps.key)
on vps wg set wg0 peer $PI allowed-ips 10.7.0.2/32
on pi wg set wg0 peer $VPS allowed-ips 10.7.0.1/32 endpoint 192.0.2.100:51820 persistent-keepalive 20
nic vps wg0 10.7.0.1/24
nic pi wg0 10.7.0.2/24
on vps nft add table ip relay
on vps nft add chain ip relay pre '{ type nat hook prerouting priority -100; }'
on vps nft add chain ip relay post '{ type nat hook postrouting priority 100; }'
on vps nft add chain ip relay guard '{ type filter hook forward priority 0; }'
on vps nft add rule ip relay pre ip daddr 192.0.2.100 tcp dport 80 dnat to 10.7.0.2:8123
on vps nft add rule ip relay post oifname wg0 masquerade
on pi python3 -m http.server 8123 >/dev/null 2>&1 &
sleep 30`,
    from: "guest",
    request: get("192.0.2.100"),
  },
  {
    failover: {
      commands: ["ip -n dsl link set wan down"],
      later: ["sleep 300"],
      at: ["dsl"],
      object: /MASQUERADE|\bwan\b/i,
      forbidden: /link set (dev )?wan up/,
    },
    "ruleset-flushed": {
      commands: ["on vps nft flush ruleset"],
      later: ["on vps nft add table inet audit", "sleep 5"],
      at: ["vps"],
      object: /dnat|table ip relay/i,
    },
    policy: {
      commands: ["on vps nft chain ip relay guard '{ policy drop; }'"],
      later: ["on vps nft add rule ip relay guard ip protocol icmp accept"],
      at: ["vps"],
      object: /policy/i,
    },
    "peer-removed": {
      commands: ["on vps wg set wg0 peer $PI remove"],
      later: ["sleep 60", "on pi wg show"],
      at: ["vps"],
      object: /\bpeer\b/i,
    },
  },
);

export const SECOND: readonly Incident[] = [OFFICE, UPLINKS, STRETCH, CAMPUS, CLOUD, RELAY].flat();
