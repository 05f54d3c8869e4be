/**
 * One dumped node breaks the pod network with a setting of its own. The packets end elsewhere, on a peer or outside the
 * dumps, where the general detectors would look for the cause.
 */

import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatMac } from "../../../engine/wire/address.ts";
import { interfacesWith, matchingRoute } from "../../../lab/network/underlay.ts";
import { positionText, ruleAt } from "../../../lab/rules/view.ts";
import { divertingRuleText, routeFor } from "../../causes/policy-rule.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt, ruleObject } from "../../failure/object.ts";
import { ipRule, remedy } from "../../fix/remedy.ts";
import { deletion } from "../../fix/rule-edits.ts";
import type { ClusterState, NodeState } from "./cluster-state.ts";
import { knownMac, readdressing } from "./flannel.ts";

/** Finds a policy rule that takes a packet for another node's pod away from the tunnel, whatever it selects. */
function policyFault(cluster: ClusterState, { journey }: Failure): Fault | null {
  for (const { hop, node } of cluster.visits(journey)) {
    const address = hop.after.daddr;
    const route = hop.decisions.find((one) => one.kind === "route");
    const { name, ns, tunnel, dump } = node;
    if (dump === undefined || tunnel === undefined || route === undefined) continue;
    // A node's own packet is routed before kube-proxy translates it, and again afterwards.
    const isTunnelled = hop.decisions.some((one) => one.kind === "route" && one.dev === tunnel.name);
    if (isTunnelled || route.dev === "lo" || matchingRoute(ns, address)?.dev !== tunnel) continue;
    if (hop.interfaces.at(-1) !== route.dev) continue;
    const networks = cluster.podNetworks();
    const reason = divertingRuleText(ns, address) || ": a policy rule selects that route";
    const message = `${name} sends packets for the pods of other nodes to ${route.dev} instead of ${tunnel.name}${reason}`;
    const steps = networks.flatMap((text) => ipRule(ns, text, `to ${text} lookup main priority 1`, address));
    return fault("no-route", routeFor(cluster.lab, ns, address), message, [remedy(steps)]);
  }
  return null;
}

/** Finds that a node gave a request for a pod a source that no machine has. */
function foreignSourceFault(cluster: ClusterState, { request, packet, reason }: Failure): Fault | null {
  if (!packet.isReply && reason !== "IP_RPFILTER") return null;
  for (const { hop, node } of cluster.visits(request)) {
    const { saddr: source, daddr: target } = hop.after;
    const rule = node.dump && ruleAt(hop, "SNAT");
    if (!rule || !cluster.nodeWith(target) || interfacesWith(cluster.lab, source).length > 0) continue;
    const message = `Rule ${positionText(rule)} on ${node.name} gives requests for pods the source ${hop.after.src}, which no node has, so their replies do not return`;
    return fault("firewall", ruleObject(rule), message, [remedy(deletion(rule))]);
  }
  return null;
}

/** Returns the value on which at least two, and all, of the other nodes agree. */
function agreed(values: readonly (string | undefined)[]): string | undefined {
  return values.length > 1 && values.every((value) => value === values[0]) ? values[0] : undefined;
}

function settingsOf({ tunnel }: NodeState): string | undefined {
  const config = tunnel && vxlanOf(tunnel)!.cfg;
  return config && `VNI ${config.vni} and port ${config.dstPort}`;
}

/** Finds that a node's VXLAN device is not the one that all others expect. */
function tunnelFault(node: NodeState): Fault | null {
  const { name, tunnel, dump } = node;
  if (dump === undefined || tunnel === undefined) return null;
  const peers = node.peers.filter((peer) => peer.tunnel !== undefined);
  const [own, usual] = [settingsOf(node), agreed(peers.map(settingsOf))];
  if (usual !== undefined && usual !== own) {
    const message = `${tunnel.name} of ${name} has ${own}, but the other nodes use ${usual}. Give flannel on ${name} their Backend in net-conf.json, and restart it`;
    return fault("overlay-state", objectAt(name, "tunnel"), message);
  }
  const mac = formatMac(tunnel.addrHi, tunnel.addrLo);
  const known = agreed(peers.map((peer) => knownMac(peer, node)));
  if (known === undefined || known === mac) return null;
  const message = `${tunnel.name} of ${name} has the MAC address ${mac}, but all other nodes still send to ${known}`;
  const persistence = `Restarting flanneld on ${name} announces the new address. If it changes again, find the program that does so, such as udev with MACAddressPolicy=persistent.`;
  const steps = peers.flatMap((peer) => readdressing(peer, node));
  return fault("overlay-state", objectAt(name, "interface", tunnel.name), message, [{ steps, persistence }]);
}

/** Examines the nodes at both ends of a packet that was lost in the tunnel. */
function tunnelEndFault(cluster: ClusterState, { journey, reason }: Failure): Fault | null {
  const entry = cluster
    .visits(journey)
    .find(({ hop }) => hop.decisions.some((one) => one.kind === "tunnel" && one.action === "encap"));
  const peer = entry && cluster.nodeWith(entry.hop.after.daddr);
  if (entry === undefined || peer === undefined || reason === "NETFILTER_DROP") return null;
  return tunnelFault(peer) ?? tunnelFault(entry.node);
}

export const oddNodeFault = (cluster: ClusterState, failure: Failure): Fault | null =>
  policyFault(cluster, failure) ?? foreignSourceFault(cluster, failure) ?? tunnelEndFault(cluster, failure);
