/** Finds the routes of nodes that compete with the addresses of pods and Services. */

import { routeDump } from "../../engine/ctl/route.ts";
import { RT_TABLE_LOCAL } from "../../engine/inet/fib.ts";
import { formatIp4, parseCidr } from "../../engine/wire/address.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipRoute, remedy } from "../../inspect/fix/remedy.ts";
import { type NodeState, podText } from "../../inspect/kubernetes/causes/cluster-state.ts";
import { takenAddresses, takenFault, takenText } from "../../inspect/kubernetes/causes/taken-address.ts";
import { CONVENTIONS } from "../../lab/kubernetes/conventions.ts";
import { attachmentsIn, contains, matchingRoute, routeTo, subnetText } from "../../lab/network/underlay.ts";
import { type Evidence, faultOn, warningOn } from "../duties/duties.ts";

/** Returns the routes for parts of the pod network that do not lead to flannel, the pods' bridge, a pod or a node. */
function foreignRoutes({ cluster, ns, tunnel, bridge }: NodeState) {
  const networks = cluster.podNetworks().map((text) => parseCidr(text)!);
  return routeDump(ns).filter(
    ({ dst, prefixLen, table, dev, gateway }) =>
      table !== RT_TABLE_LOCAL &&
      networks.some((network) => prefixLen > network.prefixLen && contains(network, dst)) &&
      dev !== tunnel &&
      dev !== bridge?.dev &&
      (gateway === 0
        ? cluster.podWith(dst)?.machine !== ns.kernel.name
        : !cluster.nodeWith(dst)?.owns(gateway)),
  );
}

/** Probes call only some addresses of a subnet, so they can miss a route for a part of it. */
function* checkPodRoutes(node: NodeState): Generator<Evidence> {
  // Without flannel's VXLAN, the routers may carry the pods' addresses.
  if (node.tunnel === undefined) return;
  for (const route of foreignRoutes(node)) {
    const range = { addr: route.dst, prefixLen: route.prefixLen };
    const { pods = [], subnet, name } = node.cluster.nodeWith(route.dst) ?? {};
    const subject = `route of ${node.name} for ${subnetText(range)}`;
    if (subnet !== undefined && route.prefixLen <= subnet.prefixLen) continue;
    const pod = pods.find(({ addr }) => matchingRoute(node.ns, addr) === route);
    if (pod === undefined || subnet === undefined) {
      yield warningOn(
        "subnets",
        `the ${subject} overlaps the pod network, so a new pod or node may be unreachable`,
      );
      continue;
    }
    const message = `The ${subject} overrides the route to ${subnetText(subnet)}, the pod subnet of ${name}`;
    const cause = fault("no-route", objectAt(node.ns, "route", subnetText(range)), message, [
      remedy(ipRoute(node.ns, "del", subnetText(range))),
    ]);
    yield* faultOn("subnets", node.name, `no route leads to ${podText(pod)}`, cause);
  }
}

/** kube-proxy translates a node's own request only after the kernel has found a route for the cluster IP. */
function unroutedServicesFault(node: NodeState, address: number): Fault | null {
  const { nodes } = node.cluster;
  if (node.dump === undefined || matchingRoute(node.ns, address) || routeTo(node.ns, address)) return null;
  const other = nodes.find(({ ns }) => matchingRoute(ns, address)?.prefixLen === 0);
  if (other === undefined) return null;
  const message = `${node.name} has no default route, unlike ${other.name}, so it cannot call a cluster IP, and its pods cannot reach other networks`;
  const { gateway } = matchingRoute(other.ns, address)!;
  const isOnLink = attachmentsIn(node.ns).some((link) => contains(link, gateway));
  const steps = ipRoute(node.ns, "add", "default", `via ${formatIp4(gateway)}`);
  return fault("no-route", objectAt(node.ns, "route", "default"), message, isOnLink ? [remedy(steps)] : []);
}

/** The nodes may never need to reach another machine at that address, such as a load balancer at its public one. */
function* checkTakenAddresses(node: NodeState): Generator<Evidence> {
  for (const taken of takenAddresses(node)) {
    const { address } = taken.frontend;
    const isNeeded =
      node.cluster.nodes.some((peer) => peer !== node && peer.member.dataPath === address) ||
      routeDump(node.ns).some(({ gateway }) => gateway === address);
    if (isNeeded)
      yield* faultOn(
        "subnets",
        node.name,
        `${formatIp4(address)} is a local address`,
        takenFault(node.cluster, taken),
      );
    else yield warningOn("subnets", `the ${takenText(taken)}`);
  }
}

export function* checkSubnets(node: NodeState): Generator<Evidence> {
  yield* checkPodRoutes(node);
  yield* checkTakenAddresses(node);
  const addresses = node.frontends.flatMap(({ kind, address }) => (kind === "cluster-ip" ? address : []));
  if (addresses.length === 0) return;
  const problem = `no route leads to ${formatIp4(addresses[0])}`;
  yield* faultOn("services", node.name, problem, unroutedServicesFault(node, addresses[0]));
  for (const link of attachmentsIn(node.ns))
    if (!CONVENTIONS.internalDevices?.test(link.dev.name) && addresses.some((one) => contains(link, one)))
      yield warningOn(
        "subnets",
        `cluster IPs lie in the network ${subnetText(link)}, where they can hide its hosts`,
      );
}
