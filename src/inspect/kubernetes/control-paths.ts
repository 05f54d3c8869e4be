/** The connections from the nodes of a built cluster to its control plane. */

import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import type { Cluster } from "../../kube/cluster.ts";
import type { KubeNode } from "../../kube/node/node.ts";
import { API_PORT, PEER_PORT } from "../../kube/plane/control-plane.ts";
import type { ControlPath } from "../failure/orchestrator.ts";

export interface NodePath extends ControlPath {
  readonly node: KubeNode;
  readonly peer: KubeNode;
}

export function nodePath(
  node: KubeNode,
  peer: KubeNode,
  port: number,
  address: number = port === PEER_PORT ? peer.peerAddress : peer.publicAddress,
): NodePath {
  const [from, to] = [node.machine.hostNs, peer.machine.hostNs];
  return { node, peer, from, to, address, proto: IPPROTO_TCP, port };
}

/** Returns the path from each running node to each port that it needs on a running member. */
export function controlPaths(cluster: Cluster | null): NodePath[] {
  const { nodes = [], members = [] } = cluster ?? {};
  return nodes.flatMap((node) => {
    const ports = members.includes(node) ? [API_PORT, PEER_PORT] : [API_PORT];
    const peers = members.filter((peer) => peer !== node && peer.isRunning && node.isRunning);
    return peers.flatMap((peer) => ports.map((port) => nodePath(node, peer, port)));
  });
}
