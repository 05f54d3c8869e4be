/** The checks and the advice of `meshwire check` for nodes that announce a private address behind NAT. */

import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { pathFinding } from "../../inspect/failure/mismatch.ts";
import { nodePath } from "../../inspect/kubernetes/control-paths.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { WIREGUARD_PORT } from "../../kube/node/flannel-wireguard.ts";
import type { KubeNode } from "../../kube/node/node.ts";
import type { Lab } from "../../lab/lab.ts";
import { hidingGateway } from "../../lab/network/translation.ts";
import { gatewayOn } from "../../lab/network/underlay.ts";
import type { Finding } from "../duties/finding.ts";
import { orderedPairs } from "../duties/focus.ts";
import { lostPaths } from "./control-check.ts";

/**
 * Finds the pairs of nodes of which neither can start a handshake. An established tunnel can outlive its open port, so
 * probes between pods do not show this. Pairs without a hidden node are left out: their keepalives can open both firewalls.
 */
function blockedTunnels(lab: Lab, { nodes, settings }: Cluster): Finding[] {
  if (settings.flannel !== "wireguard") return [];
  const running = nodes.filter(({ isRunning }) => isRunning);
  const call = (node: KubeNode, peer: KubeNode) => ({
    ...nodePath(node, peer, WIREGUARD_PORT, peer.lease.publicIp),
    proto: IPPROTO_UDP,
    sport: WIREGUARD_PORT,
    tunnel: "wireguard" as const,
  });
  const inward = orderedPairs(running)
    .map(([node, peer]) => call(node, peer))
    .filter(({ node, address }) => hidingGateway(lab, node.name, address));
  const outward = lostPaths(lab, inward).flatMap(({ node, peer, loss }) =>
    loss.fault.code === "node-address" ? call(peer, node) : [],
  );
  return lostPaths(lab, outward).flatMap(({ node, peer, loss }) => {
    // WireGuard discards a probe that arrives.
    if (loss.cause.startsWith("WIREGUARD_")) return [];
    const problem = `a new WireGuard handshake (${WIREGUARD_PORT}/udp): ${loss.reason}`;
    return pathFinding(node.name, peer.name, problem, loss.fault);
  });
}

/** Returns the advice for a hidden node that a port forward and flannel's annotation cannot expose, or null. */
function adviceFor(lab: Lab, { nodes, members, settings }: Cluster, node: KubeNode): string | null {
  const outsider = nodes.find(({ name }) => hidingGateway(lab, name, node.publicAddress));
  if (outsider === undefined) return null;
  if (members.includes(node))
    return `Give ${node.name} \`kubernetes: { public-ip: ADDRESS }\` in the lab file (in k3s, --node-external-ip and --flannel-external-ip).`;
  const gateway = hidingGateway(lab, outsider.name, node.publicAddress)!;
  const oneToOne = gatewayOn(lab, gateway)?.settings.public.map(({ insideAddr }) => insideAddr) ?? [];
  const sharing = nodes.filter(
    ({ address }) => !oneToOne.includes(address) && hidingGateway(lab, outsider.name, address) === gateway,
  );
  if (sharing.length < 2 || !sharing.includes(node)) return null;
  const change =
    settings.flannel === "wireguard"
      ? "Give the nodes of the other sites public addresses"
      : "Set `flannel: wireguard`";
  return `The gateway ${gateway} can forward flannel's port to only one of its ${sharing.length} nodes. ${change}, or run the cluster in a VPN.`;
}

/** Joins the findings about the control plane and the pods with those about NAT. Virtual time passes. */
export function withNatFindings(
  lab: Lab,
  cluster: Cluster,
  control: readonly Finding[],
  pods: readonly Finding[],
): Finding[] {
  const tunnels = blockedTunnels(lab, cluster);
  const explained = new Set(tunnels.map(({ ends }) => ends.toSorted().join()));

  return [...control, ...tunnels, ...pods.filter(({ ends }) => !explained.has(ends.toSorted().join()))].map(
    (finding) => {
      const { cause } = finding;
      const node = cause.code === "node-address" ? cluster.nodeOf(cause.machine) : undefined;
      const advice = node && adviceFor(lab, cluster, node);
      return advice ? { ...finding, cause: { ...cause, remedies: [] }, advice } : finding;
    },
  );
}
