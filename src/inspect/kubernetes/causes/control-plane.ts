/** A request fails because a node and the control plane do not hear from each other. */

import type { Hop } from "../../../engine/trace/journey.ts";
import { labName } from "../../../kube/api/kinds.ts";
import type { Pod } from "../../../kube/api/pod.ts";
import type { Cluster } from "../../../kube/cluster.ts";
import { allowsNode } from "../../../kube/control/workloads.ts";
import type { KubeNode } from "../../../kube/node/node.ts";
import { API_PORT } from "../../../kube/plane/control-plane.ts";
import {
  reachable,
  type ServicePort,
  type ServiceState,
  servicePorts,
} from "../../../kube/proxy/service-ports.ts";
import { selects } from "../../../lab/kubernetes/built.ts";
import { isWaiting, silenceText, staleReason } from "../../../lab/kubernetes/node-contact.ts";
import { cutFault, downLinkFault, stoppedMachineFault } from "../../causes/link.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { remedy, thenWait, wait } from "../../fix/remedy.ts";
import type { ClusterState } from "./cluster-state.ts";

/** The longest time until kube-proxy connects again: a dial of 30 s, and a backoff of 60 s. */
export const RECONNECT_SEC = 90;

/** Returns the port of a Service that a request entered a node for. */
function portOf(
  state: ClusterState,
  node: KubeNode,
  services: readonly ServiceState[],
  { before }: Hop,
  protocol: string,
): ServicePort | undefined {
  const isLocal = state.node(node.name)!.owns(before.daddr);
  const isCalled = ({ port, nodePort, clusterIp, externalIps, balancerIps }: ServicePort): boolean =>
    (isLocal && nodePort === before.dport) ||
    (port === before.dport && [clusterIp, ...externalIps, ...balancerIps].includes(before.dst));
  return services
    .flatMap((service) => servicePorts(service, node))
    .find((port) => port.protocol === protocol && isCalled(port));
}

/** Returns the fault that keeps a node from the control plane, or null if the capture does not show it. */
function contactFault(
  { members }: Cluster,
  failure: Failure,
  { name, nic, machine }: KubeNode,
): Fault | null {
  const { lab } = failure;
  if (machine.isFrozen) return stoppedMachineFault(lab, name);
  if (members.length === 0) return nic.isUp ? cutFault(lab, nic, nic) : downLinkFault(nic);
  const found = failure.controlFault(name);
  // The remedy for a connection that seems to start at its server would open only the client's current port.
  return found?.trails?.[0].connection.sport === API_PORT ? null : found;
}

/** Joins that fault and its effect. If none is known, asks for probes. */
function rootFault(cluster: Cluster, failure: Failure, node: KubeNode, effect: string): Fault {
  const root = contactFault(cluster, failure, node);
  if (root === null)
    return { ...fault("no-backend", objectAt(node.name, "node"), effect), needsProbes: true };
  const remedies = thenWait(root.remedies, cluster.members.length > 0 ? RECONNECT_SEC : 0);
  return { ...root, message: `${root.message}. ${effect}`, remedies };
}

/** Returns the node of a pod or, if it is pending because all nodes that fit are NotReady, the first of those. */
function homeOf(cluster: Cluster, pod: Pod): KubeNode | undefined {
  if (pod.nodeName !== null) return cluster.nodeOf(pod.nodeName);
  const labelsOf = (name: string) => cluster.store.get("Node", undefined, name)?.metadata.labels ?? {};
  const fitting = cluster.nodes.filter(({ name }) => allowsNode(pod.spec, { name, labels: labelsOf(name) }));
  return fitting.some(({ isReady }) => isReady) ? undefined : fitting[0];
}

/** Finds that a Service has no endpoints because the node of a pod does not report it. */
function silentNodeFault(cluster: Cluster, failure: Failure, port: ServicePort): Fault | null {
  for (const pod of cluster.pods) {
    const isAbsent = (pod.isLost || pod.containers.length === 0) && selects(port, pod);
    const node = isAbsent ? homeOf(cluster, pod) : undefined;
    if (node === undefined) continue;
    const isExpired = node.machine.isFrozen && !node.isReady;
    const silence = isExpired ? `${node.name} is NotReady` : silenceText(cluster, node);
    if (silence)
      return rootFault(
        cluster,
        failure,
        node,
        `${silence}. Its pod ${pod.labName} is therefore no endpoint of the Service ${labName(port.service)}`,
      );
  }
  return null;
}

export function controlPlaneFault(state: ClusterState, failure: Failure): Fault | null {
  const cluster = state.built;
  if (cluster === null) return null;
  const { protocol } = failure.connection;
  for (const { hop } of state.visits(failure.request)) {
    const node = cluster.nodeOf(hop.machine);
    const port = node && portOf(state, node, cluster.services, hop, protocol);
    if (node === undefined || port === undefined) continue;
    const [before, after] = [hop.before, hop.after].map(({ dst, dport }) => `${dst}:${dport}`);
    const endpoints = reachable(port).map(({ text }) => text);
    if (endpoints.length === 0 && before === after) return silentNodeFault(cluster, failure, port);
    const reason = staleReason(cluster, node);
    const known = portOf(state, node, node.services, hop, protocol);
    if (reason === null || known?.cache === port.cache || endpoints.includes(after)) return null;
    const service = `the Service ${labName(port.service)}`;
    const flaw =
      before === after ? `lack the endpoints of ${service}` : `still send ${service} to ${hop.after.dst}`;
    const message = `The rules of ${node.name} are out of date, because ${reason}. They ${flaw}`;
    if (!isWaiting(cluster, node)) return rootFault(cluster, failure, node, message);
    return fault("no-backend", objectAt(node.name, "node"), message, [remedy(wait(RECONNECT_SEC))]);
  }
  return null;
}
