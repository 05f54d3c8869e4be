/** The endpoints that are nodes: the API server, and pods with `hostNetwork`. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Duty } from "../check/duty-list.ts";
import type { ProbeLoss } from "../check/probe.ts";
import { listenersFor } from "../check/servers.ts";
import { type Attachment, attachmentsIn } from "../diagnosis/underlay.ts";
import { builtCluster } from "./built.ts";
import { type ClusterState, type NodeState, serviceText } from "./causes/cluster-state.ts";
import type { Check } from "./probes.ts";
import { type Frontend, isProbed, placeOf } from "./proxy-rules.ts";

/** A node calls this many endpoints of one Service, which covers the largest usual control plane. */
const MAX_CALLED = 5;
/** The ports of kubelet and of kube-proxy's health check, which no built node opens. */
const DAEMON_PORTS = [10250, 10256];

/** IPVS does not show the name of a Service. */
export const isApi = ({ service, port }: Partial<Pick<Frontend, "service" | "port">>): boolean =>
  service === "default/kubernetes" || (service === "" && port === 443);

/** Without the key `control-plane`, a built cluster has its API server outside the lab, and needs no path to it. */
export const hasApiServer = ({ lab }: ClusterState): boolean => builtCluster(lab)?.members.length !== 0;

/** Reports whether the nodes' sockets show if the API server runs. The dumps of a built cluster may never have had one. */
export const showsDaemons = ({ lab, nodes }: ClusterState): boolean =>
  nodes.some(
    ({ dump, ns }) =>
      dump !== undefined && listenersFor(lab, ns, 4).some(({ port }) => DAEMON_PORTS.includes(port)),
  );

/** Reports whether a node's own state stops a request, whatever lies beyond it. A built lab may omit routes. */
export function isStoppedByNode(cluster: ClusterState, { place, cause, isReply }: ProbeLoss): boolean {
  const node = place === null || isReply ? undefined : cluster.node(place.machine);
  return node !== undefined && (cause === "NETFILTER_DROP" || (cause === "IP_NOROUTE" && !!node.dump));
}

/** Calls those endpoints directly from each node and its pod in `clients`, because a Service picks one at random. */
export function hostEndpointChecks(
  cluster: ClusterState,
  clients: ReadonlyMap<NodeState, Attachment>,
): Check[] {
  const owners = new Map(
    cluster.nodes.flatMap((node) => attachmentsIn(node.ns).map(({ addr }) => [addr, node] as const)),
  );
  return [...clients].flatMap(([node, pod], position) => {
    const calls = node.frontends
      .filter((one) => one.kind === "cluster-ip" && isProbed(one) && (!isApi(one) || hasApiServer(cluster)))
      .flatMap((frontend) => {
        const hosted = frontend.endpoints.filter(({ address }) => owners.has(address));
        const start = position % hosted.length;
        const called = [...hosted.slice(start), ...hosted.slice(0, start)].slice(0, MAX_CALLED);
        return called.map((endpoint) => ({ ...endpoint, protocol: frontend.protocol, frontend }));
      });
    return groupBy(calls, placeOf).flatMap(([{ address, port, protocol, frontend }]): Check[] => {
      const target = `the ${isApi(frontend) ? "API server" : serviceText(frontend)} at ${formatIpPort(address, port)}`;
      const check = { to: owners.get(address)!.name, proto: protocol, address, port };
      const [podDuty, nodeDuty]: Duty[] = isApi(frontend) ? ["api", "control"] : ["services", "services"];
      const fromPod = { ...check, duty: podDuty, from: pod.dev.ns, what: `pod to ${target}` };
      // `checkControlPlane` has probed the path of a built node.
      return isApi(frontend) && node.dump === undefined
        ? [fromPod]
        : [fromPod, { ...check, duty: nodeDuty, from: node.ns, what: `node to ${target}` }];
    });
  });
}
