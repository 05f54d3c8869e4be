/** The read-only shell script that dumps the network state of a real node. */

import { formatIp, type IpAddr } from "../../engine/wire/ip-address.ts";
import { DUMP_VERSION, HOST_NETNS } from "./dump.ts";
import { probeFunctions } from "./probe-script.ts";
import { KERNEL_MESSAGES } from "./state/past-drops.ts";

/** What an orchestrator adds to the script. */
export interface CollectPart {
  /** The lines that set the variables of its other parts. */
  readonly variables?: string;
  /** A shell pattern for the files of its network namespaces, if they are not in /var/run/netns. */
  readonly netnsFiles?: string;
  /** The lines of the collect script that print its sections. */
  readonly script: string;
  /** The lines that print `ROLE NAMESPACE ADDRESS PORT [limit]` for each address to probe. `probes.ts` has the roles. */
  readonly probeTargets?: string;
}

const PROBE_NOTICE = `
# It then sends pings, TCP handshakes and single datagrams to the other nodes of its cluster, for at most 40 s.`;

/** Returns the part that also probes a TCP port from the host namespace. */
export const serverProbe = (address: IpAddr, port: number): CollectPart => ({
  script: "",
  probeTargets: `# It also opens one TCP connection, without data, to the server of --to.
echo "server ${HOST_NETNS} ${formatIp(address)} ${port}"`,
});

/** Returns a POSIX shell script. It must run as root and writes the dump to standard output. */
export const collectScript = (parts: readonly CollectPart[], withProbes = false): string => `#!/bin/sh
# Prints this node's network state for import into a meshwire lab: namespaces, interfaces, addresses, routes,
# policy rules, neighbours, FDB entries, iptables, nftables, ebtables, arptables, IP sets, IPVS, WireGuard peers, tc filters,
# attached BPF programs, sockets, sysctls, the names of containers and pods, the fill of kernel tables,
# drop counters, the kernel's messages about them, the backends of UDP flows, the state of the IPVS and VXLAN modules,
# the drivers and offloads of NICs, and the addresses and states of the cluster's nodes.
# It changes no setting, but tools such as nft and ss may load their kernel modules.
# It copies no connections, secret keys, tokens or environment variables.${withProbes ? PROBE_NOTICE : ""}
#   sudo sh collect.sh > node1.dump
set -u
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin:/usr/local/bin"
[ "$(id -u)" = 0 ] || { echo "collect: must be run as root" >&2; exit 1; }
for tool in ip nsenter; do
  command -v "$tool" > /dev/null || { echo "collect: $tool not found; install iproute2 and util-linux" >&2; exit 1; }
done
case $(ip -V 2>&1) in
  *BusyBox*) echo "collect: the ip of BusyBox prints no JSON; install iproute2" >&2; exit 1 ;;
esac

# missing NAME REASON: records that a section could not be collected, and says so once.
said=
missing() {
  echo "@missing $1 $2"
  case $said in *" $1 "*) return 0 ;; esac
  said="$said $1 "
  echo "collect: the dump lacks the section $1: $2" >&2
}

has() { command -v "$1" > /dev/null; }
inside() { nsenter --net="$ns" "$@" 2> /dev/null; }
# A control plane without a quorum lets its clients wait.
briefly() { if has timeout; then timeout 10 "$@"; else "$@"; fi 2> /dev/null; }

# section NAME COMMAND...: runs COMMAND in the namespace $ns and prints its output as a section.
section() {
  name=$1; shift
  if ! has "$1"; then missing "$name" "$1 is not installed"
  elif out=$(inside "$@"); then printf '@section %s\\n%s\\n' "$name" "$out"
  else missing "$name" "$1 failed"
  fi
}

# optional NAME COMMAND...: the same for state that not every kernel has. It fails without a message.
optional() {
  name=$1; shift
  out=$(inside "$@") && printf '@section %s\\n%s\\n' "$name" "$out"
}

# firewall iptables|ip6tables TABLES: the rules can be in either backend, and iptables-save lists only one.
# TABLES is the file in which the kernel names the tables of the legacy backend.
firewall() {
  case $("$1-save" -V 2> /dev/null) in
    *nf_tables*) other=$1-legacy-save ;;
    *) other=$1-nft-save ;;
  esac
  legacy=$(inside cat "/proc/net/$2")
  if has_rules "$other"; then
    if has_rules "$1-save"; then section "$1" "$1-save" -c; section "$1-other" "$other" -c
    else section "$1" "$other" -c
    fi
    [ -z "$out" ] || echo "# Listed with $other"
  elif has "$1-save" || [ -n "$legacy" ]; then section "$1" "$1-save" -c
  else echo "@section $1"
  fi
  if [ -n "$legacy" ] && [ "$other" = "$1-legacy-save" ] && ! has "$other"
  then missing "$1-other" "$other is not installed"
  fi
}

has_rules() { inside "$1" | grep -qE '^(-A|:[^ ]* DROP)'; }

# A kernel that has not loaded nf_tables has no such rules.
nftables() {
  if has nft; then section nft nft list tables; section nft-ruleset nft list ruleset
  elif grep -q ' ip_rcv$' /proc/kallsyms 2> /dev/null && ! grep -q nft_do_chain /proc/kallsyms; then echo "@section nft"
  else missing nft "nft is not installed"
  fi
}

# legacy_filter ebtables|arptables SYMBOL TABLE...: nft does not list these. A kernel without the symbol has none.
legacy_filter() {
  name=$1 tool=$1-legacy symbol=$2; shift 2
  has "$tool" || tool=$name
  if ! has "$tool" || "$tool" -V 2>&1 | grep -q nf_tables; then
    # A container can have loaded rules with its own tool.
    if grep -qs "^\${name%s}_" /proc/modules; then missing "$name" "its module is loaded, but $name-legacy is not installed"; fi
    return 0
  fi
  if grep -q ' ip_rcv$' /proc/kallsyms 2> /dev/null && ! grep -q "$symbol" /proc/kallsyms; then return 0; fi
  echo "@section $name"
  for table; do
    if [ "$name" = ebtables ]; then inside "$tool" -t "$table" -L; else inside "$tool" -n -L; fi
  done
}

# Each line has a device, a direction and its filters. Devices with a default qdisc have none.
filters() {
  if ! has tc; then missing tc-filter "tc is not installed"; return; fi
  section qdisc tc -j qdisc
  if ! qdiscs=$(inside tc qdisc); then missing tc-filter "tc failed"; return; fi
  echo "@section tc-filter"
  printf '%s\\n' "$qdiscs" | while read -r _ kind handle _ device place _; do
    case "$kind $handle $place" in
      clsact*) directions="ingress egress" ;;
      ingress*) directions=ingress ;;
      *" 0: "*) continue ;;
      *" root") directions=root ;;
      *) continue ;;
    esac
    for direction in $directions; do
      if [ $direction = root ]; then place="parent $handle"; else place=$direction; fi
      out=$(inside tc -j filter show dev "$device" $place) || out=failed
      printf '%s %s %s\\n' "$device" $direction "$(printf %s "$out" | tr '\\n' ' ')"
    done
  done
}

# Only bpftool lists the programs that are attached with tcx or to netfilter. A process or a file holds their links.
programs() {
  if out=$(inside bpftool -j net show); then printf '@section bpf\\n%s\\n' "$out"
  elif [ "$ns" = ${HOST_NETNS} ] && {
    find /sys/fs/bpf -type f -path '*link*'
    find /proc/[0-9]*/fd -lname '*bpf?link' | while read -r fd; do
      grep -E '^link_type:.(tcx|netkit|netfilter)' "\${fd%/fd/*}/fdinfo/\${fd##*/}"
    done
  } 2> /dev/null | grep -q .
  then missing bpf "bpftool is not installed, or failed"
  fi
}

# What iptables rules refer to. Counters that the dump lacks start at zero.
objects() {
  if has nfacct; then section nfacct nfacct list; fi
  if has ipset || inside iptables-save | grep -qE -e '--(match|add|del|map)-set '; then section ipset ipset save; fi
  if out=$(inside grep -r . /proc/net/xt_recent); then printf '@section recent\\n%s\\n' "$out"; fi
}

# Only these fields are read, because the full listings of wg include private and preshared keys.
wireguard() {
  if ! has wg; then
    if inside ip -d link | grep -q '^ *wireguard'; then missing wireguard "wg is not installed"; fi
  elif devices=$(inside wg show interfaces); then
    echo "@section wireguard"
    for device in $devices; do
      for field in public-key listen-port fwmark allowed-ips endpoints persistent-keepalive; do
        inside wg show "$device" $field | while read -r row; do printf '%s %s %s\\n' "$device" $field "$row"; done
      done
    done
  else missing wireguard "wg failed"
  fi
}

# The listing of IPsec states includes their keys, so only the addresses and the SPI of each are printed.
ipsec_spis() {
  has awk && states=$(inside ip xfrm state) || return 0
  echo "@section xfrm-spi"
  printf '%s\\n' "$states" | awk '$1 == "src" { ends = $2 " " $4 } $1 == "proto" && $3 == "spi" { print ends, $4 }'
}

table_names() {
  echo "@section rt_tables"
  for dir in /usr/lib /usr/share /etc; do
    grep -hE '^[[:space:]]*[0-9]' $dir/iproute2/rt_tables $dir/iproute2/rt_tables.d/*.conf 2> /dev/null
  done
}

ipvs() {
  if [ ! -e /proc/net/ip_vs ]; then echo "@section ipvs"
  elif has ipvsadm; then
    section ipvs ipvsadm -Sn
    section ipvs-order ipvsadm -Ln --nosort
    optional ipvs-timeouts ipvsadm -L --timeout
  elif out=$(inside cat /proc/net/ip_vs); then printf '@section ipvs-proc\\n%s\\n' "$out"
  else missing ipvs "ipvsadm is not installed, and /proc/net/ip_vs cannot be read"
  fi
}

# The key for TCP Fast Open cookies, IPv6's stable_secret and the multipath seed are secrets.
parameters() {
  if ! has sysctl; then missing sysctl "sysctl is not installed"
  elif out=$(inside sysctl -a | grep -E '^net\\.(ipv4|ipv6|bridge|netfilter)\\.' | grep -vE '^[^ ]*(_key|secret|_seed) ')
  then printf '@section sysctl\\n%s\\n' "$out"
  else missing sysctl "sysctl failed"
  fi
}

counters() {
  if ! optional conntrack-stat cat /proc/net/stat/nf_conntrack && [ -e /proc/sys/net/netfilter/nf_conntrack_count ]
  then optional conntrack-counters conntrack -S
  fi
  optional snmp cat /proc/net/snmp /proc/net/netstat
}

# Prints only two numbers: the most TCP connections to one destination, with and without those in TIME-WAIT.
ports() {
  has ss && has awk || return 0
  echo "@section ports"
  inside ss -tan | awk 'NR > 1 && $1 != "LISTEN" && $5 !~ /^(127[.]|.::1.:)/ {
    sub(/:[0-9]+$/, "", $4)
    pair = $4 " " $5
    if (++all[pair] > most) most = all[pair]
    if ($1 != "TIME-WAIT" && ++live[pair] > most_live) most_live = live[pair]
  } END { print most + 0, most_live + 0 }'
}

# Prints the backends of UDP flows without their clients: the called address and port, and where the datagrams go.
# An entry of IPVS outlives its flow by minutes, so it is "active" only if conntrack still has the client's port.
# Of conntrack's flows, it takes only those that are translated or that end on this node.
udp_backends() {
  has awk || return 0
  entries=$(inside awk '$1 == "UDP"' /proc/net/ip_vs_conn)
  [ "$ns" = ${HOST_NETNS} ] || [ -n "$entries" ] || return 0
  idle=unknown flows=
  if [ -e /proc/sys/net/netfilter/nf_conntrack_count ]; then
    flows=$(inside conntrack -L -p udp || inside cat /proc/net/nf_conntrack) && idle=idle
  fi
  if [ -n "$entries" ]; then
    echo "@section udp-ipvs"
    printf '%s\\n' "$flows" "$entries" | awk -v idle="$idle" '
      $1 != "UDP" { for (i = 1; i <= NF; i++) if ($i ~ /^sport=/) { ports[sprintf("%04X", substr($i, 7))] = 1; break } }
      $1 == "UDP" { row = $4 " " $5 " " $6 " " (($3 in ports) ? "active" : idle); if (!seen[row]++) print row }'
  fi
  [ "$ns" = ${HOST_NETNS} ] && [ "$idle" = idle ] || return 0
  echo "@section udp-conntrack"
  { inside ip -4 -o addr; printf '%s\\n' "$flows"; } | awk '
    $3 == "inet" { split($4, part, "/"); own[part[1]] = 1 }
    $1 == "udp" || ($1 == "ipv4" && $3 == "udp") {
      n = 0
      for (i = 1; i <= NF; i++) if ($i ~ /^(src|dst|dport)=/) value[++n] = substr($i, index($i, "=") + 1)
      row = value[2] " " value[3] " " value[4]
      if ((value[2] != value[4] || (value[2] in own)) && !seen[row]++) print row
    }'
}

# The state that all namespaces share. Of the kernel log, it copies only fixed phrases, each with its last time.
kernel_state() {
  optional arp-stat cat /proc/net/stat/arp_cache
  optional ndisc-stat cat /proc/net/stat/ndisc_cache
  optional softnet-stat cat /proc/net/softnet_stat
  optional uptime cat /proc/uptime
  has awk || return 0
  echo "@section kernel-log"
  inside dmesg | awk 'match($0, /${KERNEL_MESSAGES.join("|")}/) {
    text = substr($0, RSTART, RLENGTH)
    last[text] = match($0, /^. *[0-9]+[.]/) ? substr($0, 2, RLENGTH - 2) : "-"
  } END { for (text in last) print last[text], text }'
}

# module_state NAME SYMBOL DIRECTIVES: loads nothing. SYMBOL is a function of the module, which shows a built-in one.
# DIRECTIVES are those of modprobe.d that can block it. A blacklist only affects a module that is requested by an alias.
module_state() {
  if [ -d "/sys/module/$1" ] || grep -qw "$2" /proc/kallsyms; then echo loaded; return; fi
  plan=$(modprobe --dry-run --verbose "$1" 2>&1) && [ -z "$plan" ] && { echo loaded; return; }
  conf=$(grep -lE "^[[:space:]]*($3)[[:space:]]+$(echo "$1" | tr _ .)([[:space:]]+(/[a-z/]*/)?(false|true))?[[:space:]]*$" \\
    /etc/modprobe.d/*.conf /run/modprobe.d/*.conf /usr/lib/modprobe.d/*.conf /lib/modprobe.d/*.conf)
  case $plan in
    insmod*|install*)
      if [ -n "$conf" ]; then echo blocked $conf
      elif grep -q 1 /proc/sys/kernel/modules_disabled; then echo unloaded
      else echo loadable
      fi
      return ;;
    *"Module $1 not found"*) [ -s "/lib/modules/$(uname -r)/modules.builtin.bin" ] && { echo missing; return; } ;;
  esac
  # A container does not see the modules that its host could load.
  if grep -q ' ip_rcv$' /proc/kallsyms || { [ "$1" = ip_vs ] && [ ! -e /proc/net/ip_vs ]; }; then echo unloaded
  else echo unknown
  fi
}

modules() {
  echo "@section modules"
  echo "vxlan $(module_state vxlan vxlan_xmit 'install|blacklist')"
  echo "ip_vs $(module_state ip_vs ip_vs_conn_new install)"
  echo "ip_vs_rr $(module_state ip_vs_rr ip_vs_rr_schedule install)"
  echo "xt_ipvs $(module_state xt_ipvs ipvs_mt 'install|blacklist')"
}

# Prints each NIC with its driver, and the checksum and tunnel offloads that are on. Without ethtool, those are "unknown".
nics() {
  echo "@section nics"
  inside ip -o link | while read -r _ device _; do
    device=\${device%:}; device=\${device%@*}
    case $device in lo|veth*|cali*|br-*|docker*) continue ;; esac
    if has ethtool; then
      echo "$device" $({ inside ethtool -i "$device"; inside ethtool -k "$device"; } |
        sed -nE 's/^driver: //p; s/^[[:space:]]*([a-z_-]*(checksum|segmentation|receive-offload)[a-z0-9-]*): on.*/\\1/p')
    elif driver=$(readlink "/sys/class/net/$device/device/driver"); then echo "$device \${driver##*/} unknown"
    fi
  done
}

netns() {
  ns=$1
  echo "@netns $ns"
  section addr ip -j -d addr
  section route ip -4 -j -d route show table all
  section rule ip -4 -j -d rule
  section neigh ip -4 -j neigh
  section fdb bridge -j fdb
  section link ip -j link
  section bridge-vlan bridge -j vlan
  firewall iptables ip_tables_names
  if [ -e /proc/net/if_inet6 ]; then
    section route6 ip -6 -j -d route show table all
    section rule6 ip -6 -j -d rule
    section neigh6 ip -6 -j neigh
    firewall ip6tables ip6_tables_names
  fi
  objects
  nftables
  legacy_filter ebtables ebt_do_table filter nat broute
  legacy_filter arptables arpt_do_table filter
  filters
  programs
  ipvs
  wireguard
  section xfrm ip xfrm policy
  section sockets ss -nltup
  parameters
  counters
  ports
  udp_backends
}

${parts.flatMap(({ variables }) => variables ?? []).join("\n")}
${withProbes ? probeFunctions(parts.flatMap(({ probeTargets }) => probeTargets ?? [])) : ""}
has ipvsadm || echo "collect: ipvsadm is not installed; reading /proc/net/ip_vs instead" >&2
echo "@meshwire-dump ${DUMP_VERSION}"
echo "@machine $(uname -n)"
echo "@kernel $(uname -r)"
netns ${HOST_NETNS}
table_names
ipsec_spis
kernel_state
nics
modules 2> /dev/null
seen=" $(stat -L -c %i ${HOST_NETNS}) "
for file in ${parts.flatMap(({ netnsFiles }) => netnsFiles ?? []).join(" ")} /var/run/netns/*; do
  [ -e "$file" ] || continue
  inode=$(stat -L -c %i "$file")
  case $seen in *" $inode "*) continue ;; esac
  seen="$seen$inode "
  netns "$file"
done
# LXC, Podman and systemd-nspawn have namespaces without a file. Those of sandboxes have only a loopback device.
stat -L -c '%i %n' /proc/[0-9]*/ns/net 2> /dev/null | while read -r inode ns; do
  case $seen in *" $inode "*) continue ;; esac
  seen="$seen$inode "
  if inside ip -o link show up | grep -qv LOOPBACK; then netns "$ns" < /dev/null; fi
done
echo "@docker"
${parts.map(({ script }) => script).join("\n")}
${withProbes ? "probes 2> /dev/null < /dev/null\n" : ""}echo "@end"
`;
