# shellcheck shell=bash disable=SC2034
# A redirect leads to a gateway that then leaves. The connection recovers once the redirect has expired.
routed none
client=left server=10.2.0.2
on left sysctl -qw net.ipv4.conf.all.accept_redirects=1
wire a side "" b side 10.1.0.3/32
ip -n a link set side master lan
ip -n a route add 10.2.0.0/16 via 10.1.0.3
on right socat TCP-LISTEN:80 PIPE &
sleep 2
pings left -c 3 $server
path
{ echo 1; sleep 20; echo 2; sleep 500; } | call tcp - TCP:$server:80 &
sleep 10
ip -n a route del 10.2.0.0/16
on b iptables -A FORWARD -i side -j DROP
for wait in 260 200; do
  sleep $wait
  result tcp
  path
done
