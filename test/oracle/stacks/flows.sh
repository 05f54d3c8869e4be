# shellcheck shell=bash
# Keeps flows open while a stack changes. The clients use the ports 20xx.

# at SECOND [TENTHS]: waits for a time of the schedule. `read` starts no program, and ends a long wait up to 0.1 s late.
at() {
  local early left
  for early in 200000 0; do
    left=$((start + $1 * 1000000 + ${2:-0} * 100000 - early - ${EPOCHREALTIME/./}))
    [ $left -gt 0 ] || continue
    printf -v left %d.%06d $((left / 1000000)) $((left % 1000000))
    read -r -t "$left" -u 9
  done
}

# feed TENTHS WIDTH: writes the time of each round.
feed() {
  for round in "${rounds[@]}"; do
    at "$round" "$1"
    printf "%-$2s\n" "$round"
  done 2>/dev/null
  read -r -u 9
}

# call NAME ARGUMENT...: runs a client.
call() {
  on "$client" socat "${@:2}" >"/tmp/$1" 2>"/tmp/$1.end"
  echo ended >>"/tmp/$1.end"
}

# flows CLIENT SERVER_ADDRESS ROUND...: starts the schedule. In each round, the server sends first.
flows() {
  client=$1 server=$2 host=$2 rounds=("${@:3}") start=${EPOCHREALTIME/./}
  [[ $server != *:* ]] || host="[$server]"
  exec 9< <(sleep 100000)
  on right socat TCP-LISTEN:80,fork PIPE 2>/dev/null &
  feed 0 1 | on right socat -u - TCP-LISTEN:81 2>/dev/null &
  on right socat -t 0.1 UDP-RECVFROM:7000,bind=10.2.0.2,fork PIPE 2>/dev/null &
  on right socat -t 0.1 UDP-RECVFROM:7000,bind=192.168.2.2,fork PIPE 2>/dev/null &
  at 5
  call push -u "TCP:$host:81,sourceport=2001" - &
  at 6
  feed 2 1 | call udp - "UDP:$host:7000,sourceport=2002" &
  feed 4 1 | call short - "TCP:$host:80,sourceport=2003,nodelay" &
  feed 6 3000 | call long - "TCP:$host:80,sourceport=2004" &
}

# result NAME: prints the rounds that arrived, and the client's error. The real socat ends silently after a reset.
result() {
  local got end
  got=$(<"/tmp/$1")
  read -r end <"/tmp/$1.end"
  end=${end##*: }
  # shellcheck disable=SC2086
  echo "$1:" $got "(${end/Connection reset by peer/ended})"
}

# fresh TCP|UDP SERVER_PORT CLIENT_PORT[,OPTION]: tries a new flow.
fresh() {
  call "new-$1" - "$1:$host:$2,reuseaddr,sourceport=$3" <<<reply
  result "new-$1"
}

results() {
  for name in push udp short long; do result $name; done
}

# entries NAMESPACE [TCP]: prints the flows in conntrack and IPVS, without their timers and random ports.
entries() {
  # shellcheck disable=SC2016
  on "$1" conntrack -L 2>/dev/null | on "$1" awk -v ns="$1" -v protocols="UDP|${2:-UDP}" '
    toupper($0) !~ protocols { next }
    /dport=(8[01]|7000|20..) / {
      line = ns " " $1
      for (i = 4; i <= NF && $i !~ /^mark/; i++) line = line " " ($i ~ /port=/ && $i !~ /=(8[01]|7000|20..)$/ ? "port" : $i)
      print line
    }
    /^(TCP|UDP) / && $3 ~ /^07/ { print ns, "IPVS", $1, $3, $6, $8 }
  ' - /proc/net/ip_vs_conn | sort
}

# links NAMESPACE: prints the layers' devices.
links() {
  ip -n "$1" -o link | sed -nE "s/^[0-9]+: (t[0-9])[^ ]* (<.*> mtu [0-9]+).*/$1 \1 \2/p"
}

# path: prints the client's next hop and path MTU.
path() {
  local route
  route=$(ip -n "$client" -o route get "$server" 2>&1)
  for pattern in 'via [^ ]+' redirected 'mtu [0-9]+'; do
    [[ ! $route =~ $pattern ]] || echo "path: ${BASH_REMATCH[0]}"
  done
}

# state: prints what the events have left.
state() {
  for name in a b; do entries $name TCP; done
  for name in "$client" right; do
    on "$name" ss -Htn | sed -nE "s/^([^ ]+) .*:(20..)( .*|$)/$name \2 \1/p" | sort
  done
}
