# shellcheck shell=bash disable=SC2034
# The timers of closed sockets, of keepalives, and of WireGuard.
routed segments
client=left
socket() { echo "$1: $(on left ss -Htan "dport = :$1" | cut -d ' ' -f 1)"; }
for port in 80 81 82; do sleep 1000 | on right socat -u - TCP-LISTEN:$port & done
sleep 1
on left sysctl -qw net.ipv4.tcp_wmem='4096 1000000 1000000'
# The first peer never opens its window, the second never gets the FIN, and the third gets no keepalive.
call full -u OPEN:/dev/zero,readbytes=300000 TCP:10.2.0.2:80
sleep 4 | call lost -u - TCP:10.2.0.2:81 &
sleep 1000 | call idle - TCP:10.2.0.2:82,keepalive,keepidle=10,keepintvl=5,keepcnt=3 &
sleep 2
on w iptables -A FORWARD -p tcp --dport 81:82 -j REJECT --reject-with icmp-host-unreachable
for wait in 80 60 300; do
  sleep $wait
  for port in 80 81 82; do socket $port; done
done
result idle

# tunnel NAMESPACE PEER ADDRESS
tunnel() {
  key=$(wg pubkey <"/tmp/$2.key")
  ip -n "$1" link add name t1 up type wireguard
  on "$1" wg set t1 listen-port 51820 private-key "/tmp/$1.key" peer "$key" endpoint "$3:51820" allowed-ips 0.0.0.0/0
}
tunnel b a 192.0.2.2
tunnel a b 198.51.100.2
on a wg set t1 peer "$key" persistent-keepalive 20
sleep 5
on w iptables -t mangle -A FORWARD -p udp
on a wg set t1 peer "$key" persistent-keepalive 0
sleep 30
# After 15 s without an answer, the handshake takes the source address of the present route.
ip -n a addr add 172.16.1.1/24 dev t1
ip -n a addr add 192.0.2.7/24 dev wan
ip -n a route replace default via 192.0.2.1 src 192.0.2.7
on w iptables-save -c -t mangle | grep udp
on w iptables -A FORWARD -s 192.0.2.2 -j DROP
pings a -c 1 172.16.1.2
sleep 17
on b wg show t1 endpoints | cut -f 2
