# shellcheck shell=bash
# Rules, sockets and tunnels whose device is renamed, moved, deleted or created again.
export checksums=on segments=off
for name in a b w; do ip netns add $name; done
connect() { wire a t1 10.0.0.1/24 b eth0 10.0.0.2/24; }
show() {
  echo "$1:"
  sleep 2
  pings b -c 1 10.0.0.1
  on a nft list ruleset | grep -E 'ingress|devices|counter'
  ip -n a rule | grep t1
}
hooks() {
  on a nft 'table netdev n { chain one { type filter hook ingress device t1 priority 0; }; }'
  on a nft -f - <<RULES
table netdev n {
  chain two { type filter hook ingress devices = { t1, t2 } priority 0; }
}
table inet i {
  flowtable f { hook ingress priority 0; devices = { t1, t2 }; }
  chain early { type filter hook ingress device t1 priority -1; }
}
RULES
}
connect
ip -n a link add name t2 type dummy
ip -n a rule add iif t1 lookup 7
on a nft 'add table netdev n; add chain netdev n c { type filter hook ingress device absent priority 0; }' 2>&1 | grep Error
hooks
on a nft -f - <<RULES
add rule netdev n one ip protocol icmp counter drop
add rule netdev n two ip protocol icmp counter
add rule inet i early ip protocol icmp counter
add chain inet i in { type filter hook input priority 0; }
add rule inet i in ip protocol icmp iif t1 counter
add rule inet i in ip protocol icmp iifname t1 counter
RULES
ip -n a link set t1 down
ip -n a link set t1 up
show flapped
ip -n a link set t1 name t3
on a nft 'add table netdev n { flags dormant; }'
on a nft 'add table netdev n'
show renamed
ip -n a link set t3 netns w
up w t3 10.0.0.1/24
show moved
ip -n w link del t3
connect
show "created again"
hooks
show "declared again"
for dev in t1 t2; do ip -n a link del $dev; done
show deleted
on a nft flush ruleset

connect
ip -n a link set lo up
on a iptables -t mangle -A OUTPUT -o lo -p icmp --icmp-type 8 -j TEE --gateway 10.0.0.2 --oif t1
on a nft 'table ip d { chain c { type filter hook output priority 0; }; }'
for dev in absent t1; do on a nft add rule d c oif lo icmp type echo-reply dup to 10.0.0.2 device $dev; done
for type in 0 8; do on b iptables -t raw -A PREROUTING -p icmp --icmp-type $type -d 10.0.0.1; done
on a socat TCP-LISTEN:80,fork,so-bindtodevice=t1 PIPE &
on b socat TCP-LISTEN:81,fork PIPE &
ip -n a addr add 10.9.0.1/32 dev lo
on a ipvsadm -A -t 10.9.0.1:81 -s rr
on a ipvsadm -a -t 10.9.0.1:81 -r 10.0.0.2 -m
ip -n a link add name t4 type gre local 10.0.0.1 remote 10.0.0.2 dev t1
ip -n b link add name t4 type gre local 10.0.0.2 remote 10.0.0.1
ip -n a link add name t5 type vxlan id 5 dstport 4789 nolearning
ip -n b link add name t5 type vxlan id 5 dstport 4789
bridge -n a fdb add 00:00:00:00:00:00 dev t5 dst 10.0.0.2 via t1
for n in 4 5; do up a t$n 10.$n.0.1/24 && up b t$n 10.$n.0.2/24; done
try() {
  echo "$1:"
  ip -n b route replace default via 10.0.0.1
  ip -n a neigh flush dev t5
  sleep 2
  for n in 0.0.1 4.0.2 5.0.2; do pings a -c 1 10.$n; done
  on b iptables -t raw -vS PREROUTING | grep icmp
  on b nc -z -w 1 10.0.0.1 80 && echo "the bound socket accepts"
  on a nc -z -w 1 10.9.0.1 81 && echo "the real server accepts"
  { on a ss -Hltn && bridge -n a fdb show dev t5 && ip -n a link show t4; } | grep -oE '(%|via |@)[a-zA-Z]+'
}
try first
ip -n a link set t1 name other
try renamed
ip -n a link del other
connect
try "created again"
