# shellcheck shell=bash
# The limits of IPsec states, and the choice between two states.
routed none
ends=(src 192.0.2.2 dst 198.51.100.2)
# sa NAMESPACE add|update SPI OPTION...
sa() {
  ip -n "$1" xfrm state "$2" "${ends[@]}" proto esp spi "$3" \
    aead 'rfc4106(gcm(aes))' 0x0102030405060708090a0b0c0d0e0f1011121314 128 "${@:4}"
}
# try TITLE COUNT: sends pings, and prints the states and errors. XfrmOutNoStates also counts lookups in Linux.
try() {
  echo "$1"
  on a ping -n -i 0.7 -W 1 -c "$2" 198.51.100.2 2>&1 | grep -oE '[0-9]+ received|sendmsg.*'
  for name in a b; do
    ip -n $name xfrm state | grep -oE 'spi \w+|oseq \w+|if_id.*|lastused|proto udp' | tr '\n' ,
    echo
    on $name grep -vE 'OutNoStates|\s0$' /proc/net/xfrm_stat
  done
}
ip -n a xfrm policy add "${ends[@]}" dir out tmpl proto esp
try "no state" 1
ip -n a -s xfrm policy | grep -c 'use -'
sa a add 1 limit packet-hard 5
sa b add 1 limit byte-hard 100
try "hard limits" 7

for spi in 1 2; do
  sa b add $spi
  sa a add $spi limit packet-soft $((5 - spi))
  sleep 2
done
try "soft limits" 11
sa a update 1 sel proto udp
try "an update without limits" 2
sa a update 1 limit packet-hard 1
try "an update to a limit that is used up" 1
sa a update 2 if_id 7
try "an update of the interface" 1

on a iptables -t mangle -A OUTPUT -j MARK --set-mark 1
sa a add 1 mark 1
try "a mark that the policy lacks" 1

ip -n a xfrm state flush
sa a add 1 limit packet-hard 0
echo request | on a socat -u - UDP:198.51.100.2:7000 2>&1 | grep -o 'Invalid argument'

# A redirect for ESP.
on a sysctl -qw net.ipv4.ip_forward=0
sa a add 1
ip -n w link add name second link west up type macvlan mode bridge
ip netns add detour
ip -n w link set second netns detour
up detour second 192.0.2.9/24
pings a -c 1 192.0.2.9
ip -n w route add 198.51.100.2 via 192.0.2.9
pings a -c 1 198.51.100.2
ip -n a route get 198.51.100.2 | grep -o 'via [^ ]*'
