/** The lines of the collect script that find the other nodes of a Kubernetes cluster. */

import { KUBECONFIG } from "../../kube/cluster.ts";
import { HOST_NETNS } from "../import/dump.ts";
import { DISCARD_PORT } from "../network/wire-packet.ts";

/** This empty section shows that the script has looked for a list of nodes. The dumps of older scripts lack it. */
export const LIST_SOUGHT = "kubeconfig-search";

/** Prints the section that `import/membership.ts` parses. Only a node of the control plane has these files. */
export const MEMBERSHIP = `echo "@section ${LIST_SOUGHT}"
for file in ${KUBECONFIG} /etc/kubernetes/admin.conf \${KUBECONFIG:-}; do
  [ -r $file ] && has kubectl || continue
  query="env KUBECONFIG=$file KUBECACHEDIR=/dev/null kubectl get nodes -o wide --no-headers"
  echo "@section membership"
  if ! out=$(briefly $query); then
    out=$(briefly sh -c "$query 2>&1" | tail -n 1)
    printf 'api-error %s\\n' "\${out:-no answer}"
    break
  fi
  printf '%s\\n' "$out" | while read -r name state _ _ _ address _; do
    case $state in *,SchedulingDisabled) use=drain ;; *) use=active ;; esac
    echo "node $name \${state%%,*} $use $address $name"
  done
  break
done`;

export const PROBE_TARGETS = `  ns=${HOST_NETNS}
  if [ -e /run/flannel/subnet.env ] || { inside ip -o link; inside iptables-save -t nat; } | grep -qi flannel; then
    # A tunnel of flannel has the first address of its node's subnet. Without a tunnel, the bridge has the second.
    { inside ip -4 -o addr show cni0; inside ip -4 route; inside wg show flannel-wg allowed-ips; } | awk '
      $3 == "inet" { split($4, own, "[./]"); next }
      $2 == "via" && $5 ~ /^flannel/ { print $3; next }
      $1 ~ /=$/ && $2 ~ /^[0-9.]*.[0-9]+$/ { split($2, part, "/"); print part[1] }
      $2 == "via" && split($1, part, "[./]") == 5 && part[1] == own[1] && part[2] == own[2] && part[5] == own[5] {
        print part[1] "." part[2] "." part[3] "." (part[4] + 1)
      }' | while read -r peer; do echo "overlay $ns $peer ${DISCARD_PORT}"; done
    # The endpoints of the Service "kubernetes", in each mode of kube-proxy.
    { inside iptables-save -t nat; inside nft list table ip kube-proxy; inside ipvsadm -Sn; } | awk '
      /"default.kubernetes:https"/ && /--to-destination/ { print $NF }
      $1 == "chain" && sub(/.*-default.kubernetes.tcp.https__/, "", $2) { print $2 }
      $1 == "-a" && $3 ~ /[.]0[.]1:443$/ { print $5 }' | tr ':/' '  ' | while read -r peer; do echo "api $ns $peer"; done
  fi`;
