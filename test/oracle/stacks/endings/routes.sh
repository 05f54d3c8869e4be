# shellcheck shell=bash
# Which changes of routes keep a path MTU.
routed none
ip -n b link set lan mtu 1400
ip -n left route add 10.7.0.0/16 via 10.1.0.1 proto static
ip -n left nexthop add id 1 via 10.1.0.1 dev eth0
route() { ip -n left route "$1" 10.2.0.0/16 "${@:2}"; }
# after COMMANDS: prints the path MTU that they leave.
after() {
  pings left -c 1 -s 1400 -M "do" 10.2.0.2 >/dev/null
  eval "$1"
  echo "$1: $(ip -n left route get 10.2.0.2 | grep -o 'mtu [lock 0-9]*[0-9]')"
}
after 'route add via 10.1.0.1'
after 'route replace via 10.1.0.1'
after 'route replace via 10.1.0.1 mtu 1450'
after 'route del'
after 'route add via 10.1.0.1 proto static'
after 'route del; route add via 10.1.0.1 proto static'
after 'route replace via 10.1.0.1 proto dhcp'
after 'route del; route add via 10.1.0.1 proto dhcp'
after 'route replace nhid 1'
after 'route del; route add nhid 1'
after 'ip -n left nexthop replace id 1 via 10.1.0.1 dev eth0'
after 'route del; route add via 10.1.0.1 mtu lock 1480'
after 'sleep 1'
after 'ip -n left link set eth0 down; ip -n left link set eth0 up; sleep 2; route add via 10.1.0.1'
after 'ip -n left link set eth0 mtu 1350; ip -n left link set eth0 mtu 1500'
after 'sleep 580'
after 'sleep 40'
