/** The lines of the collect script that ask dockerd about its swarm. */
import { GOSSIP_PORT } from "../../swarm/gossip/packets.ts";
import { HOST_NETNS } from "../import/dump.ts";
import { DISCARD_PORT } from "../network/wire-packet.ts";

/** The most overlay networks that are probed towards one node. */
const MAX_NETWORKS = 4;

/** A request to Docker's socket would make systemd start a daemon that was stopped. */
export const IS_STOPPED =
  "systemctl is-active docker.socket > /dev/null 2>&1 && ! systemctl is-active docker > /dev/null 2>&1";

/** Sets `docker_netns` to the directory of Docker's namespaces. A daemon inside a container does not count. */
export const FIND_NAMESPACES = `# Snap and --exec-root move Docker's namespaces, and their mounts may be visible only to dockerd.
docker_netns=/var/run/docker/netns
for comm in $(grep -lx dockerd /proc/[0-9]*/comm 2> /dev/null); do
  daemon=\${comm%/comm}
  [ "$(stat -L -c %i "$daemon/ns/net")" = "$(stat -L -c %i ${HOST_NETNS})" ] || continue
  dir=$(sed -nE 's,^[^ ]+ (/[^ ]+/netns)/(ingress_sbox|[0-9a-f]{12}) (nsfs|proc) .*,\\1,p' "$daemon/mounts" |
    grep -vxE '(/var)?/run/netns' | head -n 1)
  [ -n "$dir" ] || continue
  grep -qF " $dir/" /proc/self/mounts || dir=$daemon/root$dir
  [ "$dir" = /run/docker/netns ] || docker_netns=$dir
done 2> /dev/null`;

/** Prints the membership of a node whose daemon does not answer. Only a member has this file. */
export const unansweredMembership = (state: "stopped" | "silent"): string =>
  `[ ! -f /var/lib/docker/swarm/docker-state.json ] || printf '@section membership\\nswarm ${state}\\n'`;

/** Prints the section that `import/membership.ts` parses. */
export const MEMBERSHIP = `  state=$(briefly docker info --format '{{.Swarm.LocalNodeState}} {{.Swarm.Error}}' | head -n 1)
  set --
  case $state in
    inactive*) ;;
    [a-z]*)
      printf '@section membership\\nswarm %s\\n' "$state"
      set -- $(briefly docker info --format '{{.Swarm.NodeID}} {{.Swarm.NodeAddr}} {{.Swarm.ControlAvailable}}') ;;
    *) ${unansweredMembership("silent")} ;;
  esac
  if [ $# = 3 ]; then
    echo "self $1 $2"
    briefly docker network inspect --format '{{if .Ingress}}peers{{range .Peers}} {{.IP}}{{end}}{{end}}' \\
      $(briefly docker network ls -q --filter driver=overlay) | grep .
    if [ "$3" = true ] && nodes=$(briefly docker node ls -q); then
      briefly docker node inspect --format \\
        'node {{.ID}} {{.Status.State}} {{.Spec.Availability}} {{.Status.Addr}} {{.Description.Hostname}}' $nodes
    fi
  fi`;

export const PROBE_TARGETS = `  if has docker && ! { ${IS_STOPPED}; }; then
    set -- $(briefly docker info --format '{{.Swarm.NodeAddr}}{{range .Swarm.RemoteManagers}} {{.Addr}}{{end}}' | tr -d '[]')
  fi
  if [ $# -gt 1 ]; then
    self=$1 dir=$docker_netns ids=; shift
    for manager; do
      [ "\${manager%:*}" = "$self" ] ||
        printf 'control ${HOST_NETNS} %s %s\\n' "\${manager%:*}" "\${manager##*:}" "\${manager%:*}" ${GOSSIP_PORT}
    done
    for file in "$dir"/*-*; do ids="$ids \${file##*-}"; done
    format='{{.Ingress}} {{printf "%.10s" .ID}} ,{{range $name, $service := .Services}}{{if $name}}'
    format=$format'{{range .Tasks}}{{.EndpointIP}},{{end}}{{end}}{{end}}{{range .Peers}} {{.IP}}{{end}}'
    briefly docker network inspect --verbose --format "$format" $ids | sort -r | while read -r ingress id tasks peers; do
      for peer in $peers; do
        [ "$peer" = "$self" ] || printf '%s ${HOST_NETNS} %s ${GOSSIP_PORT}\\n' control "$peer" gossip "$peer"
      done
      if [ "$ingress" = true ]; then balancer=$dir/ingress_sbox; else balancer=$dir/lb_\${id%?}; fi
      [ -e "$balancer" ] || continue
      # An endpoint that is no task is normally the peer's load balancer, which stays and has no firewall.
      for ns in "$dir"/*-"$id"; do inside ip -o link; inside ip -4 neigh; inside bridge fdb; done |
        awk -v tasks="$tasks" -v from="$balancer" '$2 ~ /^vxlan/ { mtu = $5 }
          /PERMANENT/ { address[$5] = $1 }
          $4 == "dst" && ($1 in address) && (!($5 in best) || index(tasks, "," best[$5] ",")) { best[$5] = address[$1] }
          END { for (peer in best) print "overlay", from, best[peer], ${DISCARD_PORT}, peer, mtu }'
    done |
      # Each MTU comes first, because that of an encrypted network differs. Other networks differ only in their VNI.
      awk '{ print ($1 == "overlay" ? alike[$5 " " $6]++ : 0), $0 }' | sort -n |
      awk '{ print $2, $3, $4, $5, ($2 == "overlay" && ++count[$6] > ${MAX_NETWORKS} ? "limit" : "") }'
  fi`;
