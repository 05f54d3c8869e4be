# shellcheck shell=bash
# A tunnel over IPv6 from h1 to h2. Other packets of these hosts get an automatic flow label.
for i in 1 2; do
  on h$i sysctl -qw net.ipv6.conf.all.disable_ipv6=0 net.ipv6.auto_flowlabels=1
  on h$i ip address add fd00::$i/64 dev eth0 nodad
done
sleep 3

# vtep HOST PEER OPTION...
vtep() {
  on "h$1" ip link del vx 2>/dev/null
  on "h$1" ip link add vx address "02:00:00:00:01:0$1" up type vxlan id 7 dstport 4789 local "fd00::$1" remote "fd00::$2" "${@:3}"
  on "h$1" ip address add "10.7.0.$1/24" dev vx
}
for tx in {no,}udp6zerocsumtx; do
  for rx in {no,}udp6zerocsumrx; do
    vtep 1 2 "$tx"
    vtep 2 1 "$rx"
    try "$tx to $rx" h1 10.7.0.2
    # A valid inner checksum does not make up for a missing outer one.
    on h1 ip neigh replace 10.7.0.2 lladdr 02:00:00:00:01:02 dev vx
    on h1 bash -c "echo >/dev/udp/10.7.0.2/9"
    sleep 1
    on h2 cat /proc/net/snmp | awk '/^Udp: [0-9]/ { print "datagrams so far:", $3 }'
  done
done

# header OPTION... prints the outer header of a ping with a TOS and a TTL.
header() {
  vtep 1 2 "$@"
  on h2 timeout 9 tcpdump -tnvli eth0 -c1 'src fd00::1 and udp and greater 500' 2>/dev/null |
    grep -oE 'class 0x[0-9a-f]+|flowlabel|hlim [0-9]+' | xargs echo "$*:" &
  sleep 5
  on h1 ping -c1 -W1 -s 500 -Q 0x28 -t 9 10.7.0.2 >/dev/null
  wait
}
header ttl auto
header tos 0x10 ttl 7
header tos inherit ttl inherit
