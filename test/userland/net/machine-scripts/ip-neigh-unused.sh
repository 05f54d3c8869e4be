# An entry with a running timer is in use.
ip link add v type veth; ip link set v up; ip addr add 10.0.0.1/24 dev v
ip neigh add 10.0.0.2 lladdr 02:00:00:00:00:01 dev v nud stale
ip neigh add 10.0.0.3 lladdr 02:00:00:00:00:01 dev v nud reachable
ip -4 neigh show dev v unused
ip neigh flush dev v unused; ip -4 neigh show dev v
