# shellcheck shell=bash
# The probes of a stack in which nothing changes.

# patient DEVICE...: keeps ARP from giving up in a broken stack, where its timeout would race with the probes.
patient() {
  local settings=()
  for dev; do settings+=("net.ipv4.neigh.$dev.mcast_solicit=1000"); done
  on a sysctl -qw "${settings[@]}"
  on b sysctl -qw "${settings[@]}"
}

# count DEVICE...: adds rules that count at each hook. Keepalives, handshakes and ARP depend on timers, and are too short to count.
count() {
  local long="-m length --length 400:65535"
  {
    echo '*mangle'
    for dev in lan spare "$@"; do
      for pol in none ipsec; do
        for chain in PREROUTING INPUT FORWARD; do echo "-A $chain -i $dev $long -m policy --dir in --pol $pol"; done
        for chain in FORWARD OUTPUT POSTROUTING; do echo "-A $chain -o $dev $long -m policy --dir out --pol $pol"; done
      done
    done
    echo COMMIT
  } >/tmp/rules
  on a iptables-restore -n </tmp/rules
  on b iptables-restore -n </tmp/rules
  {
    echo '*mangle'
    for dev in west east; do
      for protocol in 1 4 6 17 47 50; do echo "-A PREROUTING -i $dev -p $protocol $long"; done
      echo "-A PREROUTING -i $dev -d 10.0.0.0/8"
    done
    echo COMMIT
  } | on w iptables-restore -n
}

counters() {
  on "$1" iptables-save -c -t mangle | sed -n "/^.0:/d; / -j /d; s/ -m length --length 400:65535//; s/^\[/$1 [/p"
}

# datagram NAMESPACE ADDRESS BYTES
datagram() {
  : >/tmp/got
  head -c "$3" /dev/zero | on "$1" socat -u - "UDP:$2:7000" 2>/dev/null
  local status=$?
  sleep 0.7
  echo "datagram $*: status $status, $(wc -c </tmp/got) bytes"
}

# How much of a stalled transfer arrives depends on timing.
outcome() { if [ "$(wc -c <"$1")" -eq 30000 ]; then echo complete; else echo incomplete; fi; }

# sockets NAMESPACE: prints the addresses, the MSS and the path MTU of the upload.
sockets() {
  echo "$1: $(on "$1" ss -Htni state established | grep -oE '([0-9]+\.){3}[0-9]+|(adv)?mss:[0-9]+|pmtu:[0-9]+|rcvmss' | tr '\n' ' ')"
}

transfers() {
  : >/tmp/up
  {
    cat /tmp/data
    sleep 12
  } | on "$1" timeout 13 socat -u - "TCP:$2:80" 2>/dev/null &
  sleep 10
  echo "upload: $(outcome /tmp/up)"
  sockets "$1"
  sockets right
  sleep 4
  on "$1" timeout 10 socat -u "TCP:$2:81" - >/tmp/down 2>/dev/null
  echo "download: $(outcome /tmp/down)"
}

# probe CLIENT SERVER_ADDRESS
probe() {
  head -c 30000 /dev/zero >/tmp/data
  ip netns exec right socat -u UDP-RECV:7000 OPEN:/tmp/got,creat,append &
  servers+=($!)
  ip netns exec right socat -u TCP-LISTEN:80 OPEN:/tmp/up,creat,append 2>/dev/null &
  servers+=($!)
  ip netns exec right socat -u OPEN:/tmp/data TCP-LISTEN:81 2>/dev/null &
  servers+=($!)
  sleep 3
  pings "$1" -c 1 -s 400 "$2"
  datagram "$1" "$2" 500
  pings right -c 1 -s 400 10.1.0.2
  datagram "$1" "$2" 3000
  pings "$1" -c 2 -s 1472 -M dont "$2"
  pings "$1" -c 3 -s 1400 -M "do" "$2"
  for name in a w b; do counters $name; done
  for name in left a b right; do ip -n $name route flush cache; done
  transfers "$1" "$2"
  echo "path MTU: $(ip -n "$1" route get "$2" | grep -o 'mtu [0-9]*')"
  counters w | sed 's/\[.*\]/saw/'
  kill "${servers[@]}" 2>/dev/null
  echo end
}
