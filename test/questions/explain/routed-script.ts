/** A script that puts a client and a server on either side of the namespace in which it runs. */
export const NETWORK = `attach() {
  ip netns add $1
  ip link add $1 type veth peer name eth0 netns $1
  ip addr add $2.1/24 dev $1; ip link set $1 up
  ip -n $1 addr add $2.10/24 dev eth0; ip -n $1 link set eth0 up
  ip -n $1 route add default via $2.1
}
attach client 203.0.113
attach web 10.1.0
sysctl -qw net.ipv4.ip_forward=1
ip netns exec web whoami --port 80 &
`;
