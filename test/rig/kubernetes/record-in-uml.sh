#!/bin/sh
# Records IPVS mode in the rig's kernel, for hosts without IPVS. The API server is too slow in that kernel,
# so kube-proxy gets the objects of an earlier recording.
set -eu
if [ $# -ne 2 ]; then
  echo "usage: $0 EARLIER_RECORDING OUTPUT_DIRECTORY" >&2
  exit 2
fi
: "${KUBE_BIN:?set it to the directory with kube-proxy}"
here=$(dirname "$0")

# That kernel has its own /tmp and /run, so the inputs go into the directory that it shares.
inputs=$2/inputs
mkdir -p "$2"
mkdir "$inputs"
trap 'rm -r "$inputs"' EXIT
cp -R "$here"/* "$KUBE_BIN/kube-proxy" "$1/manifests.yaml" "$1/objects.yaml" "$inputs"
node "$here/../../../src/cli/bin.js" collect >"$inputs/collect.sh"

"$here/../lab" kernel --memory 1536 --timeout 2000 --out "$2" - <<'SCRIPT'
modprobe -a br_netfilter vxlan veth dummy ip_vs ip_vs_rr nf_conntrack nf_conntrack_netlink \
  iptable_nat iptable_filter
KUBE_BIN=inputs COLLECT=inputs/collect.sh REPLAY=inputs IPTABLES=legacy SLOW=4 inputs/record.sh ipvs .
SCRIPT
