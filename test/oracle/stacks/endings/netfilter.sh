# shellcheck shell=bash
# The timeouts of nftables elements, hashlimit buckets and conntrack entries.
routed none
modprobe ip_vs
on w nft -f - <<'END'
table ip t {
  map verdicts { type ipv4_addr : verdict; flags timeout; }
  map servers { type ipv4_addr : ipv4_addr; flags timeout; }
  set seen { type ipv4_addr; flags dynamic, timeout; elements = { 10.1.0.2 }; }
  set banned { type ipv4_addr; timeout 20s; }
  chain rewrite { type nat hook prerouting priority 0; dnat to ip daddr map @servers; }
  chain screen { type filter hook forward priority 0; ip daddr vmap @verdicts; }
}
END
elements() { on w nft list set t "$1" | grep -oE '10\.[0-9.]+( timeout \w+)?' | sort; }
on w nft add element t verdicts '{ 10.2.0.2 timeout 2500ms : drop }'
pings left -c 7 10.2.0.2
on w nft add element t servers '{ 10.9.0.1 timeout 5s : 10.2.0.2 }'
pings left -c 1 10.9.0.1
sleep 6
pings left -c 1 10.9.0.1
for verb in get delete; do
  on w nft $verb element t servers '{ 10.9.0.1 }' >/dev/null 2>&1
  echo "$verb: $?"
done

on w nft add rule t screen update @seen '{ ip saddr timeout 5s }'
pings left -c 1 10.2.0.2
on w nft add element t banned '{ 10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4 timeout 1h, 10.0.0.5 timeout 20s }'
elements banned
sleep 15
elements seen
on w nft add element t banned '{ 10.0.0.1, 10.0.0.2 timeout 1m, 10.0.0.3 expires 18s, 10.0.0.4 }'
for wait in 10 15; do
  sleep $wait
  elements banned
done

on w nft add rule t screen add @banned '{ ip saddr }'
pings left -c 1 10.2.0.2
elements banned

on b iptables -A FORWARD -m hashlimit --hashlimit-name h --hashlimit 1/s --hashlimit-mode srcip --hashlimit-htable-expire 9000
pings left -c 1 10.2.0.2
for wait in 3 10; do
  sleep $wait
  # shellcheck disable=SC2016
  on b awk '{ print $2, ($3 == $4 ? "full" : "used") }' /proc/net/ipt_hashlimit/h | sort
done

# The inverted rule updates an old address, which it must not reap first.
on b iptables -A INPUT -m recent ! --update --seconds 2 --reap
on b sh -c 'echo +10.1.0.2 >/proc/net/xt_recent/DEFAULT'
sleep 4
pings left -c 1 10.2.0.1
on b grep -c src /proc/net/xt_recent/DEFAULT

# The router misses the client's data, so the RST is in the window, but not at its edge.
on a iptables -A FORWARD -p tcp --dport 80 --tcp-flags PSH PSH -j DROP
on b iptables -A FORWARD -p tcp --tcp-flags RST RST -j DROP
{ echo unread; sleep 1000; } | on right socat -u - TCP-LISTEN:80 &
sleep 1
({ sleep 2; echo lost; sleep 4; } | on left timeout -s KILL 4 socat -u - TCP:10.2.0.2:80,sourceport=2001) 2>/dev/null
for wait in 280 30; do
  sleep $wait
  echo "after the RST: $(entries w TCP)"
done

# MASQUERADE looks for the peer of a deleted address.
on a iptables -t nat -A POSTROUTING -o spare -j MASQUERADE
for peer in 172.16.0.1 172.16.0.2; do
  ip -n a addr add 172.16.0.1 peer $peer dev spare
  ip -n a route add 10.8.0.0/24 dev spare
  echo request | on left socat -u - UDP:10.8.0.1:7000,sourceport=2002
  ip -n a addr flush dev spare
  sleep 1
  echo "$peer: $(entries a)"
done
