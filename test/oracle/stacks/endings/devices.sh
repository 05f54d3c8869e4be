# shellcheck shell=bash
# The devices above a device, and the child of a qdisc.
show() { echo "$1:" && links a && links b; }
build() {
  ip -n a link add name t1 up type veth peer name peer netns w
  ip -n w link set peer up
  ip -n a link add name t2 up link t1 type vlan id 2
  ip -n a link add name t3 up link t1 type macvlan mode bridge
  ip -n a link add name t4 up type vxlan id 4 dev t1 dstport 4789
  ip -n a link add name t5 link t2 type macvlan mode bridge
  ip -n a link set t5 netns b up
  sleep 2
}
for name in a w b; do ip netns add $name; done
build
ip -n a link add name t6 type gre remote 192.0.2.9 dev t1
ip -n a link add name t7 type xfrm dev t1 if_id 7
ip -n a link set t1 mtu 1400
show narrowed
for dev in t2 t3 t4; do ip -n a link set $dev mtu 1401; done
ip -n a link add name t8 link t1 mtu 1401 type macvlan mode bridge
ip -n a link set t1 mtu 1500
ip -n w link set peer down
sleep 2
show "widened, without carrier"
ip -n w link del peer
show deleted
build
ip -n a link set t1 netns b up
sleep 2
show moved
ip -n a link add name t4 type vxlan id 4 dstport 4789
ip -n a link set t4 netns b
ip -n a link set t7 netns b
ip netns del a
sleep 2
echo "without the underlay:" && links b

ip -n b link add name old type dummy
for label in old old:web old; do ip -n b addr add "10.0.$((++n)).1/24" dev old label $label; done
ip -n b link set old name new
ip -n b -4 addr show new | grep -o 'global .*'

ip -n b addr add 10.9.0.1/24 dev t1
ip -n w addr add 10.9.0.2/24 dev peer
on b tc qdisc add dev t1 root handle 1: tbf rate 1mbit burst 4k limit 30k
on b tc qdisc add dev t1 parent 1:1 handle 10: pfifo limit 50
on b tc qdisc change dev t1 root handle 1: tbf rate 1mbit burst 4k limit 20k
on b tc qdisc show dev t1 | grep pfifo
pings b -c 1 10.9.0.2
on b tc qdisc del dev t1 parent 1:1 handle 10:
pings b -c 1 10.9.0.2
on b tc qdisc change dev t1 root handle 1: tbf rate 1mbit burst 4k limit 30k
pings b -c 1 10.9.0.2
