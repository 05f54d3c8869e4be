# shellcheck shell=bash
# The sites of every stack:  left -- a -- w -- b -- right

# nsenter starts faster than ip, which matters in QEMU.
on() { nsenter --net="/run/netns/$1" "${@:2}"; }

# up NAMESPACE DEVICE [ADDRESS]
up() {
  [ -z "$3" ] || ip -n "$1" addr add "$3" dev "$2"
  on "$1" ethtool -K "$2" tx "$checksums" tso "$segments" gso "$segments" gro off >/dev/null 2>&1
  ip -n "$1" link set "$2" up
}

# wire NAMESPACE DEVICE ADDRESS NAMESPACE DEVICE ADDRESS
wire() {
  ip link add name "$2" netns "$1" type veth peer name "$5" netns "$4"
  up "$1" "$2" "$3"
  up "$4" "$5" "$6"
}

# site HOST GATEWAY NUMBER plain|vlan|bridge
site() {
  case $4 in
    plain) ip link add name eth0 netns "$1" type veth peer name lan netns "$2" ;;
    vlan)
      wire "$1" port "" "$2" port ""
      ip -n "$1" link add name eth0 link port type vlan id 9
      ip -n "$2" link add name lan link port type vlan id 9
      ;;
    bridge)
      wire "$1" eth0 "" "$2" port ""
      ip -n "$2" link add name lan type bridge
      ip -n "$2" link set port master lan
      ;;
  esac
  up "$1" eth0 "10.$3.0.2/24"
  up "$2" lan "10.$3.0.1/24"
  ip -n "$1" addr add "192.168.$3.2/24" dev eth0
  ip -n "$2" addr add "192.168.$3.1/24" dev lan
  ip -n "$1" route add default via "10.$3.0.1"
  ip -n "$2" link add name spare up type dummy
  wg genkey >"/tmp/$2.key" 2>/dev/null
}

# sites none|checksums|segments plain|vlan|bridge
sites() {
  checksums=on segments=off
  [ "$1" != none ] || checksums=off
  [ "$1" != segments ] || segments=on
  for name in left a w b right; do
    ip netns add $name
    ip -n $name link set lo up
    on $name sysctl -qw net.ipv4.ip_forward=1 net.ipv4.icmp_ratemask=0
  done
  site left a 1 "$2"
  site right b 2 "$2"
  wire a wan 192.0.2.2/24 w west 192.0.2.1/24
  wire b wan 198.51.100.2/24 w east 198.51.100.1/24
  ip -n a route add default via 192.0.2.1
  ip -n b route add default via 198.51.100.1
}

# espinudp NAMESPACE PORT: opens the socket of an IKE daemon.
espinudp() {
  ip netns exec "$1" socat -u "UDP-RECV:$2,setsockopt-listen=17:100:2" /dev/null &
  servers+=($!)
}

# pings NAMESPACE ARGUMENT...
pings() {
  echo "ping $*: $(on "$1" ping -n -i 0.7 -W 1 "${@:2}" 2>&1 | grep -oE '[0-9]+ received|mtu ?= ?[0-9]+|Unreachable|not permitted' | tr '\n' ,)"
}
