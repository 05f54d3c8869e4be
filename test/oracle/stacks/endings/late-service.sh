# shellcheck shell=bash disable=SC2034
# An IPVS service appears for a UDP flow that conntrack knows already.
routed none
client=left host=10.2.0.1
on b iptables -t nat -A POSTROUTING -o spare -j MASQUERADE
on right socat UDP-RECVFROM:7000,fork PIPE &
sleep 1
fresh UDP 7000 2010
on b ipvsadm -A -u $host:7000 -s rr
on b ipvsadm -a -u $host:7000 -r 10.2.0.2 -m
for conntrack in 0 1; do
  on b sysctl -qw net.ipv4.vs.conntrack=$conntrack
  fresh UDP 7000 2010
  entries b
done
sleep 400
on b ipvsadm -C
fresh UDP 7000 2010
on b ipvsadm -A -u $host:7000 -s rr
on b ipvsadm -a -u $host:7000 -r 10.2.0.2 -m
fresh UDP 7000 2010
entries b
