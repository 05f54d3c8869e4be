#!/bin/sh
# Records one mode of kube-proxy. Everything runs in new namespaces without an uplink, and ends with them.
# record-in-uml.sh sets COLLECT, IPTABLES, REPLAY and SLOW.
set -eu
case $#:${1:-} in
2:iptables | 2:nftables | 2:ipvs) ;;
*)
  echo "usage: $0 iptables|nftables|ipvs OUTPUT_DIRECTORY" >&2
  exit 2
  ;;
esac
programs=$(realpath -e "${KUBE_BIN:?set it to the directory with etcd, kube-apiserver, kube-proxy and kubectl}")
here=$(dirname "$0")
if [ -z "${COLLECT:-}" ]; then
  mkdir -p "$2"
  COLLECT=$2/collect.sh
  node "$here/../../../src/cli/bin.js" collect >"$COLLECT"
fi
exec env -i PATH="$programs:/usr/sbin:/usr/bin:/sbin:/bin" CNI_PATH="${CNI_PATH:-/usr/lib/cni}" \
  COLLECT="$COLLECT" IPTABLES="${IPTABLES:-nft}" REPLAY="${REPLAY:-}" SLOW="${SLOW:-1}" \
  unshare --net --mount --uts --pid --fork --kill-child --mount-proc /usr/bin/python3 -Bu "$here/main.py" "$@"
