# shellcheck shell=bash
# Reassembly with and without conntrack, which has its own timeout and no counters in IPv6.
routed none
on right sysctl -qw net.ipv4.ipfrag_time=5
on w iptables -A FORWARD -m length --length 500:700 -j DROP
for round in plain tracked; do
  pings left -c 1 -s 2500 10.2.0.2
  pings left -c 1 -s 2000 10.2.0.2
  for wait in 10 60; do
    sleep $wait
    echo "$round: $(on right nstat -as | grep -oE '\w*(Reasm|TimeExcd)\w* +[0-9]+' | tr -s ' \n' ' ')"
  done
  on right iptables -A INPUT -m conntrack --ctstate NEW
done
