# Each kind is a script for one machine; mutant.py defines its variables and functions. The seed picks one of <<a|b>>.
# `on` lists the candidates for that machine (default: each node). `all` runs the script on every node.
# `stale` has a text of the objects, and what the machine's kube-proxy read in its place.
# Only the requests decide whether a change is a fault. The second list has those that are meant to be harmless.
faults:
  vxlan-input: { script: iptables -A INPUT -p udp --dport 8472 <<|-s $PEER_IP>> -j <<DROP|REJECT>> }
  vxlan-other-chain:
    {
      script: iptables <<-A OUTPUT|-t raw -A PREROUTING|-t mangle -A POSTROUTING|-t mangle -A INPUT>> -p udp --dport 8472 -j DROP,
    }
  other-backend:
    {
      script: $OTHER_IPTABLES <<-P FORWARD DROP|-A INPUT -p udp --dport 8472 -j DROP|-A FORWARD -i cni0 -j REJECT>>,
    }
  nft-forward:
    {
      script: "nft 'add table inet fw; add chain inet fw forward { type filter hook forward priority 0; policy drop; }; add rule inet fw forward <<ct state established,related|iifname cni0|iifname != eth0>> accept'",
    }
  nft-input:
    {
      script: "nft 'add table inet fw; add chain inet fw input { type filter hook input priority 0; policy drop; }; add rule inet fw input ct state established,related accept; add rule inet fw input iif lo accept; add rule inet fw input <<tcp dport { 22, 6443, 8080 }|iifname eth0 udp dport 8472>> accept'",
    }
  forward-policy: { script: iptables -P FORWARD DROP; iptables -F FLANNEL-FWD }
  forward-rule:
    {
      script: iptables -I FORWARD <<-i flannel.1|-o flannel.1|-d $POD_IP|-s $PEER_NET|-i cni0 -o cni0>> -j <<DROP|REJECT>>,
    }
  dns-blocked:
    {
      script: iptables <<-I FORWARD -p udp --dport 5353|-I FORWARD -p udp --sport 5353|-t raw -A PREROUTING -p udp --dport 53>> -j DROP,
    }
  large-packets:
    { script: iptables -I <<FORWARD|INPUT -p udp>> -m length --length <<1200|1400>>:65535 -j DROP }
  ufw-default: { script: own_ufw; ufw allow 22/tcp; ufw allow <<6443/tcp|8472/udp>>; ufw --force enable }
  api-from-node:
    {
      on: [n1],
      script: iptables -A INPUT -p tcp --dport 6443 -s $PEER_IP -j <<DROP|REJECT --reject-with tcp-reset>>,
    }
  api-from-pods:
    { on: [n1], script: iptables -A INPUT <<-i cni0|-s $CIDR>> -p tcp --dport 6443 -j <<DROP|REJECT>> }
  api-outbound: { on: [n2, n3], script: iptables -I <<OUTPUT|FORWARD>> -p tcp --dport 6443 -j DROP }
  host-endpoint: { on: [n2], script: iptables -A INPUT -p tcp --dport 8080 <<-i eth0|-i cni0|>> -j DROP }
  node-port-closed:
    {
      script: iptables <<-t raw -A PREROUTING -p tcp --dport 30080|-t mangle -A PREROUTING -p tcp --dport 30000:32767|-I FORWARD -i eth0 -m conntrack --ctstate NEW>> -j DROP,
    }
  egress-blocked: { script: iptables -I FORWARD <<-i cni0 -o eth0|-i eth0 -o cni0>> -j DROP }
  no-forwarding:
    {
      script: sysctl -w net.ipv4.<<ip_forward|conf.cni0.forwarding|conf.flannel/1.forwarding|conf.eth0.forwarding>>=0,
    }
  bridge-netfilter: { script: sysctl -w net.bridge.bridge-nf-call-iptables=0 }
  arp-ignored:
    {
      script: <<sysctl -w net.ipv4.conf.cni0.arp_ignore=8|ip link set cni0 arp off>>; ip neigh flush dev cni0; pod ip neigh flush all,
    }
  low-ttl: { on: [n3], script: sysctl -w net.ipv4.ip_default_ttl=1 }
  reverse-path: { script: sysctl -w net.ipv4.conf.all.rp_filter=1; ip route replace $PEER_NET via $GATEWAY }
  hairpin-off: { script: bridge link set dev $VETH hairpin off }
  bridge-port:
    { script: <<ip link set $VETH nomaster|ip link set $VETH down|bridge link set dev $VETH state 0>> }
  uplink-mtu: { script: ip link set eth0 mtu <<1400|1450|1280>> }
  flannel-mtu: { script: ip link set flannel.1 mtu <<1200|1400>>; iptables -A OUTPUT -p icmp -j DROP }
  bridge-mtu: { script: ip link set <<cni0|$VETH>> mtu 1300 }
  wan-mtu: { on: [router], script: ip link set eth1 mtu <<1400|1420>>; iptables -A OUTPUT -p icmp -j DROP }
  wan-firewall:
    { on: [router], script: iptables -A FORWARD -p <<udp --dport 8472|udp -i eth1|tcp --dport 6443>> -j DROP }
  wan-route: { on: [router], script: ip route add <<blackhole|unreachable>> $PEER_IP }
  route-missing: { script: ip route del <<$PEER_NET|$NET>> }
  route-wrong: { script: ip route replace <<blackhole $PEER_NET|$PEER_NET via $GATEWAY|$PEER_NET dev cni0>> }
  route-overlap: { script: ip route add <<$PEER_HOP/25|$PEER_POD_IP|$HOP/28>> via $GATEWAY }
  default-route: { script: ip route del default }
  underlay-route: { script: ip route add <<blackhole $PEER_IP|$PEER_IP dev cni0>> }
  policy-route:
    {
      script: ip route add <<10.0.0.0/8|default>> via $GATEWAY table 52; ip rule add <<|from $NET>> lookup 52 priority 5270,
    }
  fdb-missing: { script: bridge fdb del $PEER_MAC dev flannel.1 }
  fdb-wrong:
    {
      script: "bridge fdb replace $PEER_MAC dev flannel.1 dst <<${PEER_IP%.*}.99|$PEER_GATEWAY|192.0.2.7>> self permanent",
    }
  neighbour-missing: { script: ip neigh del $PEER_HOP dev flannel.1 }
  neighbour-stale:
    {
      script: "ip neigh replace <<$PEER_HOP dev flannel.1|$POD_IP dev cni0|$GATEWAY dev eth0>> lladdr 6a:10:00:00:00:99 nud permanent",
    }
  new-mac:
    {
      script: "ip -4 neigh show dev flannel.1 > /run/entries; ip link set flannel.1 address 6a:10:00:00:00:77; while read -r hop _ mac _; do ip neigh replace $hop lladdr $mac dev flannel.1; done < /run/entries",
    }
  device-down: { script: ip link <<set flannel.1 down|set cni0 down|del flannel.1|del cni0>> }
  address-lost: { script: ip addr flush dev <<cni0|flannel.1>> }
  other-tunnel:
    script: |
      ip -4 neigh show dev flannel.1 > /run/entries; bridge fdb show dev flannel.1 > /run/fdb; ip link del flannel.1
      ip link add flannel.1 address $MAC mtu 1450 up type vxlan <<id 1 dstport 4789|id 2 dstport 8472>> local $IP dev eth0 nolearning
      ip addr add $HOP/32 dev flannel.1
      while read -r hop _ mac _; do ip neigh add $hop lladdr $mac dev flannel.1; ip route add $hop/24 via $hop dev flannel.1 onlink; done < /run/entries
      while read -r mac _ dst _; do bridge fdb add $mac dev flannel.1 dst $dst; done < /run/fdb
  pod-state:
    {
      script: pod <<ip route del default|iptables -A INPUT -p tcp --dport 8080 -j DROP|ip link set eth0 down|ip link set eth0 mtu 1500>>,
    }
  masquerade-lost:
    { script: iptables -t nat <<-F FLANNEL-POSTRTG|-I POSTROUTING -o eth0 -j ACCEPT|-F POSTROUTING>> }
  wrong-snat:
    { script: iptables -t nat -I POSTROUTING <<-o eth0 -s $CIDR|-o flannel.1>> -j SNAT --to-source 192.0.2.9 }
  service-hijacked:
    {
      script: iptables -t nat -I PREROUTING -p <<tcp --dport 80|udp --dport 53|tcp --dport 443>> -j REDIRECT --to-ports 3128,
    }
  proxy-rules-gone:
    { script: stop_proxy; nft delete table ip kube-proxy || iptables-save | grep -v KUBE- | iptables-restore }
  rules-flushed: { script: stop_proxy; <<nft flush ruleset; |>>iptables -t nat -F; iptables -F }
  stale-endpoint: { stale: [10.42.<<0|3>>.3, 10.42.3.9], script: stop_proxy }
  stale-service: { stale: [10.43.0.30, 10.43.0.31], script: stop_proxy }
  notrack:
    {
      script: iptables -t raw -A PREROUTING <<-p udp --dport 53|-i cni0|-i flannel.1|-p tcp --dport 30080>> -j NOTRACK,
    }
  connection-limit: { script: iptables -I FORWARD -p tcp --syn -m connlimit --connlimit-above 0 -j REJECT }
  vxlan-rate:
    {
      script: iptables -A INPUT -p udp --dport 8472 -m <<limit --limit 5/s|hashlimit --hashlimit-name vx --hashlimit-upto 10/s>> -j ACCEPT; iptables -A INPUT -p udp --dport 8472 -j DROP,
    }
  tc-queue:
    {
      script: tc qdisc add dev <<flannel.1|eth0|cni0>> root <<tbf rate 100mbit burst 1000 limit 100000|pfifo limit 0>>,
    }
  tc-redirect:
    {
      script: tc qdisc add dev eth0 ingress; tc filter add dev eth0 ingress protocol ip u32 match ip dport 8472 0xffff action mirred egress redirect dev $VETH,
    }
harmless:
  unchanged: { script: "true" }
  office-node-port:
    {
      on: [all, n2],
      script: iptables -t <<raw|mangle>> -A PREROUTING -i eth0 -p tcp --dport <<30080|30000:32767>> ! -s <<$OFFICE|198.51.100.0/24>> -j DROP,
    }
  office-api:
    {
      on: [n1],
      script: "iptables -A INPUT -p tcp --dport 6443 -s $OFFICE,$NODES,$CIDR -j ACCEPT; iptables -A INPUT -p tcp --dport 6443 -j DROP",
    }
  tight-input:
    {
      on: [all],
      script: "iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT; iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -s $NODES,$CIDR -j ACCEPT; iptables -P INPUT DROP",
    }
  ufw-open:
    {
      on: [n1, n2],
      script: own_ufw; ufw allow 6443/tcp; ufw allow 8080/tcp; ufw allow 8472/udp; ufw allow from $CIDR; ufw --force enable,
    }
  forward-policy-only: { on: [all, n3], script: iptables -P FORWARD DROP }
  blocklist:
    {
      script: "ipset create bad hash:net; ipset add bad 203.0.113.0/24; iptables -I INPUT -m set --match-set bad src -j DROP; iptables -I FORWARD <<-d 169.254.169.254|-p tcp --dport 25>> -j REJECT",
    }
  no-ping:
    {
      on: [all],
      script: <<iptables -A INPUT -p icmp --icmp-type echo-request -j DROP|sysctl -w net.ipv4.icmp_echo_ignore_all=1>>,
    }
  logging:
    {
      script: iptables -I FORWARD -m limit --limit 1/min -j LOG; iptables -I INPUT -m conntrack --ctstate INVALID -j DROP,
    }
  strict-reverse-path:
    { on: [all], script: sysctl -w net.ipv4.conf.all.rp_filter=<<1|2>> net.ipv4.conf.all.send_redirects=0 }
  vxlan-notrack:
    {
      on: [all, n2],
      script: iptables -t raw -A PREROUTING -p udp --dport 8472 -j NOTRACK; iptables -t raw -A OUTPUT -p udp --dport 8472 -j NOTRACK,
    }
  mss-clamp:
    { script: "iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu" }
  other-routes:
    {
      script: ip route add <<10.0.0.0/8|192.168.0.0/16>> via $GATEWAY; ip route add 100.64.0.0/10 via $GATEWAY table 52; ip rule add lookup 52 priority 5270,
    }
  idle-bridge:
    {
      script: ip link add docker0 up type bridge; ip addr add 172.17.0.1/16 dev docker0; iptables -t nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE,
    }
  second-address: { script: "ip addr add ${IP%.*}.200/<<24|32>> dev eth0" }
  shaping: { script: tc qdisc add dev eth0 root tbf rate 200mbit burst 64kb latency 50ms }
  stopped-proxy: { script: stop_proxy }
  own-masquerade:
    {
      script: iptables -t nat -F FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -s $CIDR ! -d $CIDR -j MASQUERADE,
    }
  old-entries:
    {
      script: "bridge fdb add 6a:10:00:00:00:44 dev flannel.1 dst 172.16.8.44; ip neigh add 10.42.9.0 lladdr 6a:10:00:00:00:44 dev flannel.1",
    }
  router-firewall:
    {
      on: [router],
      script: "iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT; iptables -A FORWARD -s $NODES,$OFFICE -j ACCEPT; iptables -P FORWARD DROP",
    }
