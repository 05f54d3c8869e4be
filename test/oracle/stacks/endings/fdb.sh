# shellcheck shell=bash
# The lifetime of FDB entries. Linux removes an expired one a few seconds late.
mac=02:00:00:00:00
fdb() { echo "$1:" && bridge -n a fdb show dev "$2" | grep "00:00:00:00:" | grep -v vlan | sort; }
learn() { bridge -n a fdb replace "$mac:$1" dev p1 master "${@:2}"; }
export checksums=on segments=off
for name in a b w; do ip netns add $name; done
wire a p1 "" b eth0 10.0.0.2/24
wire a p2 "" w eth0 10.0.0.3/24
ip -n a link add name br0 address 02:01:01:01:01:01 type bridge ageing_time 3000
for port in p1 p2; do ip -n a link set $port master br0; done
up a br0 10.0.0.1/24
sleep 2
learn 01 static
learn 02 extern_learn
learn 03 dynamic
learn 04 dynamic
sleep 20
learn 03 dynamic
learn 04 dynamic sticky
sleep 20
fdb "only a change refreshes" p1
ip -n a link set br0 type bridge ageing_time 1000
sleep 1
ip -n a link set br0 type bridge ageing_time 30000
fdb "a shorter ageing time" p1
for backup in "backup_port p2" nobackup_port; do
  learn 03 dynamic
  # shellcheck disable=SC2086
  bridge -n a link set dev p1 $backup
  ip -n b link set eth0 down
  sleep 2
  fdb "no carrier, $backup" p1
  ip -n b link set eth0 up
  sleep 2
done
for dev in br0 p1; do
  learn 03 dynamic
  bridge -n a link set dev p1 state 0
  learn 04 dynamic
  ip -n a link set $dev down
  fdb "disabled, $dev down" p1
  ip -n a link set $dev up
  sleep 2
done
ip -n a link set p1 nomaster
ip -n a link set p1 master br0
fdb "removed" p1

ip -n a link add name vx address $mac:0a type vxlan id 1 dstport 4789 ageing 30
ip -n b link add name vx address $mac:0b type vxlan id 1 dstport 4789 remote 10.0.0.1
up a vx 10.1.0.1/24
up b vx 10.1.0.2/24
remote() { bridge -n a fdb append "$1" dev vx dst 10.0.0.2 "${@:2}"; }
remote $mac:01 static
remote $mac:02 dynamic extern_learn
remote $mac:03 dynamic
ip -n b neigh add 10.1.0.9 lladdr $mac:09 dev vx
pings b -c 3 -i 10 10.1.0.9
fdb learned vx
sleep 20
fdb "received 20 s ago" vx
remote 00:00:00:00:00:00 dynamic
ip -n a link set vx down
remote $mac:03 dynamic
sleep 40
fdb down vx
ip -n a link set vx up
sleep 5
fdb "before the first scan" vx
sleep 10
fdb "after it" vx
for state in dynamic static; do
  remote $mac:0b via br0 $state
  pings b -c 1 10.1.0.1
done
