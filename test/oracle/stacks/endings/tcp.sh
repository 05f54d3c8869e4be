# shellcheck shell=bash
# When and how TCP gives up, and what it retransmits.
routed none
on right socat TCP-LISTEN:80,fork PIPE 2>/dev/null &
sleep 1
# outage SECONDS START END [OPTIONS]: a client writes three lines just after START.
outage() {
  { echo 1; sleep 2; for n in 2 3 4; do echo $n; sleep 0.02; done; sleep $(($1 + 40)); } |
    call tcp - "TCP:10.2.0.2:80,nodelay$4" &
  sleep 1
  eval "$2"
  sleep "$1"
  eval "$3"
  wait $!
  echo "$1 s of $2" && result tcp
}
# shellcheck disable=SC2034
client=left
outage 30 'on w iptables -A FORWARD -j REJECT --reject-with icmp-host-unreachable' 'on w iptables -F'
on left sysctl -qw net.ipv4.tcp_retries2=5
for target in DROP REJECT 'REJECT --reject-with icmp-net-unreachable'; do
  outage 40 "on w iptables -A FORWARD -j $target" 'on w iptables -F'
done
restore='on w iptables -F; ip -n left route add default via 10.1.0.1'
outage 4 'ip -n left route del default' "$restore"
outage 40 'ip -n left route del default' "$restore"
outage 40 'on w iptables -A FORWARD -j DROP; sleep 3; ip -n left route del default' "$restore"

for collapses in 1 0; do
  on left sysctl -qw net.ipv4.tcp_retrans_collapse=$collapses
  on b iptables -A FORWARD -p tcp --dport 80 -m length --length 58
  outage 4 'on w iptables -A FORWARD -j DROP' 'on w iptables -F'
  on b iptables-save -c -t filter | grep length
  on b iptables -F
done

on w iptables -A FORWARD -j DROP
for retries in 1 2 3; do
  on left sysctl -qw net.ipv4.tcp_syn_retries=$retries
  call tcp -u /dev/null TCP:10.2.0.2:80
  on w iptables-save -c -t filter | grep DROP
done
on w iptables -F

# A closed socket stays in FIN-WAIT-2 for twice the part of tcp_fin_timeout that exceeds 60 s.
on left sysctl -qw net.ipv4.tcp_fin_timeout=80
sleep 100 | on right socat -u - TCP-LISTEN:81 &
sleep 1
call tcp -u /dev/null TCP:10.2.0.2:81
for wait in 10 20 20; do
  sleep $wait
  echo "state: $(on left ss -Htan 'dport = :81' | cut -d ' ' -f 1)"
done
