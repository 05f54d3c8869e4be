/** In IPVS mode, every node takes the external addresses of Services, even one that belongs to another machine. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { IPVS_DEVICE } from "../../../kube/proxy/ipvs/proxier.ts";
import type { Frontend } from "../../../lab/kubernetes/proxy-rules.ts";
import { ownerOf } from "../../../lab/network/underlay.ts";
import { firstResult } from "../../../util/first-result.ts";
import { distinct } from "../../../util/group-by.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { type ClusterState, type NodeState, serviceText } from "./cluster-state.ts";
import { frontendOf, manifestOf } from "./services.ts";

export interface TakenAddress {
  readonly frontend: Frontend;
  /** The machine that the address belongs to. */
  readonly owner: string;
}

/** Returns the addresses of other machines that a node has on kube-ipvs0. */
export function takenAddresses(node: NodeState): TakenAddress[] {
  const { lab } = node.cluster;
  const dev = node.ns.device(IPVS_DEVICE);
  if (dev === undefined) return [];
  const external = node.frontends.filter(({ kind }) => kind === "external");
  return distinct(external, ({ address }) => address).flatMap((frontend) => {
    const owner = ownerOf(lab, frontend.address)?.machine ?? node.name;
    const isBound = addressesOf(dev).some(({ local }) => local === frontend.address);
    return isBound && owner !== node.name ? { frontend, owner } : [];
  });
}

export const takenText = ({ frontend, owner }: TakenAddress): string =>
  `${serviceText(frontend)} has the external address ${formatIp4(frontend.address)}, which belongs to ${owner}. In IPVS mode, the nodes add it to ${IPVS_DEVICE}, so they cannot exchange packets with ${owner} at that address`;

export function takenFault(cluster: ClusterState, taken: TakenAddress): Fault {
  const { frontend, owner } = taken;
  // All nodes have this fault, and it is one cause.
  const node = cluster.node(owner) ?? cluster.nodes[0];
  const operator = cluster.nodes.find(({ member }) => member.isManager) ?? node;
  return fault(
    "subnet-overlap",
    objectAt(node.name, "service", frontend.service || frontend.port),
    `The ${takenText(taken)}. Give the Service an unused address, or use a node port`,
    manifestOf(operator, frontend)?.withdraw(formatIp4(frontend.address)),
  );
}

/** Returns the address that a node needed for its tunnel to the pods of another. */
function takenTunnelEnd(cluster: ClusterState, { journey }: Failure): TakenAddress | null {
  return firstResult(cluster.visits(journey), ({ hop, node }) => {
    const peer = cluster.nodeWith(hop.after.daddr);
    return takenAddresses(node).find(({ frontend }) => frontend.address === peer?.member.dataPath);
  });
}

/** A node ignores the ARP requests that come from one of its addresses. */
function takenArpSender(
  cluster: ClusterState,
  { journey, reason, machine }: Failure,
): TakenAddress | undefined {
  const nextHop = reason.startsWith("NEIGH_") ? journey.fate.hopAddr : undefined;
  if (nextHop === undefined) return undefined;
  const node = cluster.nodes.find(
    (one) => one.owns(nextHop) || one.frontends.some(({ address }) => address === nextHop),
  );
  return node && takenAddresses(node).find(({ owner }) => owner === machine);
}

/** Returns the source or destination of a packet that ended at a node which takes that address for its own. */
function takenEnd(
  cluster: ClusterState,
  { journey: { hops }, connection, wire, machine }: Failure,
): TakenAddress | undefined {
  const node = cluster.node(machine);
  if (node === undefined || hops.length === 0) return undefined;
  const isServed = !wire.isTunnel && frontendOf(node, hops.at(-1)!, connection.protocol) !== undefined;
  return takenAddresses(node).find(
    ({ frontend: { address } }) =>
      (address === wire.saddr && hops[0].machine !== machine) || (address === wire.daddr && !isServed),
  );
}

export function takenAddressFault(cluster: ClusterState, failure: Failure): Fault | null {
  const taken =
    takenTunnelEnd(cluster, failure) ?? takenArpSender(cluster, failure) ?? takenEnd(cluster, failure);
  return taken === undefined ? null : takenFault(cluster, taken);
}
