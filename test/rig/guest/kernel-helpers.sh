# shellcheck shell=bash
# The functions that bash scripts can use in `lab kernel`.

# ns NAME...: creates network namespaces.
ns() {
  local name
  for name; do
    ip netns add "$name" && ip -n "$name" link set lo up
  done
}

# on NAMESPACE COMMAND...: runs a command in a namespace.
on() {
  nsenter --net="/run/netns/$1" -- "${@:2}"
}

# link NAMESPACE:DEVICE[:ADDRESS] NAMESPACE:DEVICE[:ADDRESS]: creates a veth pair without offloads.
link() {
  local a b end name device address
  IFS=: read -ra a <<<"$1"
  IFS=: read -ra b <<<"$2"
  ip link add "${a[1]}" netns "${a[0]}" type veth peer name "${b[1]}" netns "${b[0]}" || return
  for end; do
    IFS=: read -r name device address <<<"$end"
    [ -z "$address" ] || ip -n "$name" addr add "$address" dev "$device"
    ip -n "$name" link set "$device" up
    on "$name" ethtool -K "$device" rx off tx off sg off tso off gso off gro off >/dev/null 2>&1
  done
}

# serve NAMESPACE [PORT]: starts native/whoami.c, and waits until it listens.
serve() {
  local port=${2:-80}
  on "$1" whoami "$port" >/dev/null 2>&1 &
  disown
  for _ in {1..50}; do
    on "$1" ss -Hltn "sport = :$port" | grep -q . && return
    sleep .02
  done
  return 1
}

capture_pids=()

# cap NAMESPACE DEVICE [FILTER...]: starts a capture into NAMESPACE-DEVICE.pcap.
cap() {
  local log
  log=$(mktemp)
  nsenter --net="/run/netns/$1" tcpdump -p -i "$2" -n -U --immediate-mode --time-stamp-precision=nano \
    -B 4096 -Z root -w "$OUT/$1-$2.pcap" "${@:3}" 2>"$log" &
  capture_pids+=($!)
  until grep -q 'listening on' "$log"; do
    kill -0 $! 2>/dev/null || { cat "$log" >&2; return 1; }
    sleep .02
  done
}

# capstop: ends all captures.
capstop() {
  sleep .2
  kill -INT "${capture_pids[@]}" && wait "${capture_pids[@]}"
  capture_pids=()
}
