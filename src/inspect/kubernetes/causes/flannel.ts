/** A node lacks what flannel sets up: its device, the entries for another node, or its rules. */

import { NF_INET_FORWARD } from "../../../engine/core/hooks.ts";
import { fdbDump } from "../../../engine/ctl/fdb.ts";
import { neighbourDump, neighbourHasAddress } from "../../../engine/ctl/neighbour.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatCidr, formatIp4, formatMac, parseCidr } from "../../../engine/wire/address.ts";
import { WIREGUARD_DEVICE } from "../../../kube/node/flannel-wireguard.ts";
import {
  attachmentsIn,
  contains,
  isPrivate,
  isRouter,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
  subnetText,
} from "../../../lab/network/underlay.ts";
import { tests } from "../../../lab/rules/conditions.ts";
import { dropsByChance, dropText } from "../../../lab/rules/view.ts";
import { acceptBeforeDrop } from "../../causes/firewall.ts";
import { downLinkFault } from "../../causes/link.ts";
import { VXLAN_OVERHEAD } from "../../causes/mtu.ts";
import { routeFor } from "../../causes/policy-rule.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt, routeObject, ruleObject } from "../../failure/object.ts";
import {
  ipLink,
  ipRoute,
  ipRule,
  permanentNeighbour,
  permanentRemote,
  type Remedy,
  remedy,
  restoration,
  type Step,
} from "../../fix/remedy.ts";
import type { Traffic } from "../../fix/traffic.ts";
import { isAimed } from "../../state/rule-aim.ts";
import type { ClusterState, NodeState } from "./cluster-state.ts";

/** Returns the remedies that write flannel's state by hand, or let it do so. */
function restore(node: NodeState, ...parts: Step[][]): Remedy[] {
  const persistence = `flanneld writes this state when it starts, so restarting it on ${node.name} has the same effect. If the fault returns, find the program that changes it, such as a network manager or a firewall script.`;
  return [{ ...restoration(...parts), persistence }, ...node.restart("flanneld")];
}

/** The first address of a node's subnet belongs to its tunnel device, and is the next hop for the subnet. */
const nextHopOf = ({ subnet }: NodeState): string => subnetText(subnet!).split("/")[0];

const macOf = ({ tunnel }: NodeState): string => formatMac(tunnel!.addrHi, tunnel!.addrLo);

/** The peers' entries are all that a dump says about the address that a node announces, and they are in doubt here. A public one stands. */
const vtepOf = ({ dump, address, member }: NodeState): string =>
  formatIp4(
    dump === undefined || (isPrivate(address) && !isPrivate(member.dataPath)) ? member.dataPath : address,
  );

/** Returns the nodes for which flannel writes entries on `node`. */
const tunnelPeers = ({ peers }: NodeState): NodeState[] =>
  peers.filter(({ tunnel, subnet }) => tunnel !== undefined && subnet !== undefined);

/** Returns the steps that write the entries of `node` for `peer`. */
function entriesFor(node: NodeState, peer: NodeState): Record<"route" | "neighbour" | "fdb", Step[]> {
  const dev = node.tunnel!.name;
  return {
    route: ipRoute(node.ns, "replace", subnetText(peer.subnet!), `via ${nextHopOf(peer)} dev ${dev} onlink`),
    neighbour: permanentNeighbour(node.tunnel!, nextHopOf(peer), macOf(peer)),
    fdb: permanentRemote(node.tunnel!, macOf(peer), vtepOf(peer)),
  };
}

/** Returns the steps that tell `node` the present MAC address of a peer's VXLAN device. */
export function readdressing(node: NodeState, peer: NodeState): Step[] {
  const { neighbour, fdb } = entriesFor(node, peer);
  return [...neighbour, ...fdb];
}

function deviceFault(node: NodeState): Fault | null {
  const { name, tunnel } = node;
  if (tunnel === undefined) {
    const message = `${name} has no VXLAN device of flannel; flanneld creates it when it starts (from 0.27.4 also after a deletion, which is not modelled)`;
    return fault("overlay-state", objectAt(name, "tunnel"), message, node.restart("flanneld"));
  }
  if (tunnel.isUp) return null;
  // The kernel deletes the routes and neighbours of a device that goes down.
  const entries = tunnelPeers(node)
    .map((peer) => entriesFor(node, peer))
    .flatMap(({ route, neighbour }) => [neighbour, route]);
  const remedies = restore(node, ipLink(name, tunnel.name, "up"), ...entries);
  return { ...downLinkFault(tunnel), remedies };
}

/** Finds that flannel on a node has another subnet than its bridge and pods. Its peers then route only flannel's. */
function leaseFault(node: NodeState): Fault | null {
  const { name, bridge, tunnel } = node;
  const addresses = attachmentsIn(node.ns).filter(({ dev }) => dev === tunnel);
  if (bridge === undefined || addresses.length === 0 || addresses.some(({ addr }) => contains(bridge, addr)))
    return null;
  const lease = subnetText({ addr: addresses[0].addr, prefixLen: bridge.prefixLen });
  const message = `flannel on ${name} has the subnet ${lease}, but ${bridge.dev.name} and the pods there are in ${subnetText(bridge)}, which the other nodes therefore do not route`;
  const persistence = `flannel takes its subnet from the podCIDR of the node. If that is ${lease}, a restart changes nothing: delete ${bridge.dev.name} on ${name}, and create its pods again.`;
  const restarts = [node, ...node.peers].flatMap((one) => one.restart("flanneld"));
  const remedies =
    restarts.length === 0 ? [] : [{ ...restoration(...restarts.map(({ steps }) => steps)), persistence }];
  return { ...fault("overlay-state", objectAt(name, "network"), message, remedies), isFromCluster: true };
}

function routeFault(node: NodeState, peer: NodeState, address: number): Fault | null {
  const route = matchingRoute(node.ns, address);
  const isDirect = attachmentsIn(peer.ns).some(
    ({ dev, addr }) => addr === route?.gateway && dev !== peer.tunnel && route.dev !== node.tunnel,
  );
  if (isDirect || (route?.dev === node.tunnel && formatIp4(route!.gateway) === nextHopOf(peer))) return null;
  const pods = `${subnetText(peer.subnet!)}, the pod subnet of ${peer.name}`;
  const { route: restored, neighbour } = entriesFor(node, peer);
  if (route === undefined || route.prefixLen < peer.subnet!.prefixLen) {
    const isKnown = neighbourDump(node.ns).some((entry) => formatIp4(entry.ip) === nextHopOf(peer));
    const remedies = restore(node, ...(isKnown ? [] : [neighbour]), restored);
    const message = `${node.name} lacks flannel's route to ${pods}`;
    return fault("no-route", objectAt(node.ns, "route", subnetText(peer.subnet!)), message, remedies);
  }
  const prefix = formatCidr(route.dst, route.prefixLen);
  const message = `The route of ${node.name} for ${prefix} is not flannel's route to ${pods}`;
  const repair = route.prefixLen > peer.subnet!.prefixLen ? ipRoute(node.ns, "del", prefix) : restored;
  return fault("no-route", routeObject(node.ns, route), message, restore(node, repair));
}

const staleText = (peer: NodeState, remote: number): string =>
  `a stale forwarding (FDB) entry for ${peer.name}: ${macOf(peer)} leads to ${formatIp4(remote)}, but that node is at ${vtepOf(peer)}`;

/** Returns the MAC address that `node` has for the VXLAN device of `peer`. */
export function knownMac({ ns, tunnel }: NodeState, peer: NodeState): string | undefined {
  const entry = neighbourDump(ns).find(
    (one) =>
      one.dev === tunnel && peer.subnet && formatIp4(one.ip) === nextHopOf(peer) && neighbourHasAddress(one),
  );
  return entry && formatMac(entry.haHi, entry.haLo);
}

/** Returns the VTEP to which `node` sends the frames for the VXLAN device of `peer`. */
const remoteOf = ({ ns, tunnel }: NodeState, peer: NodeState): number | null =>
  fdbDump(ns, { dev: tunnel }).find(({ macHi, macLo }) => formatMac(macHi, macLo) === macOf(peer))?.dst ??
  null;

function wrongEntries(node: NodeState, peer: NodeState, problem: string, ...parts: Step[][]): Fault {
  const message = `${node.tunnel!.name} of ${node.name} has ${problem}`;
  return fault("overlay-state", objectAt(node.name, "fdb", peer.name), message, restore(node, ...parts));
}

function entryFault(node: NodeState, peer: NodeState): Fault | null {
  const { lab } = node.cluster;
  const [mac, remote] = [knownMac(node, peer), remoteOf(node, peer)];
  // A router's address is that of a NAT gateway in front of the peer.
  const owner = remote === null ? undefined : ownerOf(lab, remote)?.machine;
  const isRight =
    remote !== null && (formatIp4(remote) === vtepOf(peer) || (owner !== undefined && isRouter(lab, owner)));
  const { neighbour, fdb } = entriesFor(node, peer);
  if (mac !== macOf(peer)) {
    const problem =
      mac === undefined
        ? `no neighbour entry for ${nextHopOf(peer)}, the next hop to the pods of ${peer.name}`
        : `a stale neighbour entry for ${nextHopOf(peer)}: the MAC address is ${mac}, but the VXLAN device of ${peer.name} has ${macOf(peer)}`;
    return wrongEntries(node, peer, problem, neighbour, isRight ? [] : fdb);
  }
  if (isRight) return null;
  const missing = `no forwarding (FDB) entry for ${macOf(peer)}, the VXLAN device of ${peer.name}`;
  return wrongEntries(node, peer, remote === null ? missing : staleText(peer, remote), fdb);
}

/** Finds the FDB entries of a dumped node that lead to another address of a peer's own subnet, which no NAT explains. */
export function misledEntryFaults(node: NodeState): Fault[] {
  if (node.dump === undefined || node.tunnel === undefined) return [];
  return tunnelPeers(node).flatMap((peer) => {
    const remote = remoteOf(node, peer);
    const link = attachmentsIn(peer.ns).find(({ addr }) => addr === peer.address);
    if (remote === null || link === undefined || !contains(link, remote) || peer.owns(remote)) return [];
    return wrongEntries(node, peer, staleText(peer, remote), entriesFor(node, peer).fdb);
  });
}

/** Finds a policy rule that takes the pods of other nodes along with a wider range, as a VPN's subnet route can. */
export function divertedPodsFault(node: NodeState): Fault | null {
  const { cluster } = node;
  const [network, ...others] = cluster.podNetworks();
  if (node.tunnel === undefined || network === undefined || others.length > 0) return null;
  for (const { subnet } of node.peers) {
    const address = subnet?.addr ?? 0;
    if (address === 0 || matchingRoute(node.ns, address)?.dev !== node.tunnel) continue;
    const taken = routeTo(node.ns, address);
    const route = taken && taken.dst.dev !== node.tunnel && matchingRoute(node.ns, address, taken.table);
    if (!route || route.prefixLen >= parseCidr(network)!.prefixLen) continue;
    const message = `A policy rule of ${node.name} selects table ${route.table}, whose route for ${formatCidr(route.dst, route.prefixLen)} takes the pod network ${network} away from ${node.tunnel.name}`;
    return fault("no-route", routeFor(cluster.lab, node.ns, address), message, [
      remedy(ipRule(node.ns, network, `to ${network} lookup main priority 1`, address)),
    ]);
  }
  return null;
}

/** Finds that a node has lost the route for all pods, as happens when its WireGuard device goes down. */
function wireguardRouteFault(node: NodeState, address: number): Fault | null {
  if ((matchingRoute(node.ns, address)?.prefixLen ?? 0) > 0) return null;
  const message = `${node.name} lacks flannel's route to the pods of other nodes, through ${WIREGUARD_DEVICE}`;
  return fault("no-route", objectAt(node.ns, "route", WIREGUARD_DEVICE), message, node.restart("flanneld"));
}

/** Finds that a node looks for a pod on its own segment, which has the same addresses. */
export function podOverlapFault(
  cluster: ClusterState,
  { lab, machine, reason, wire }: Failure,
): Fault | null {
  const [node, peer] = [cluster.node(machine), cluster.nodeWith(wire.daddr)];
  if (node === undefined || peer === undefined || !reason.startsWith("NEIGH_")) return null;
  const link = attachmentsIn(node.ns).find((own) => segmentOf(lab, own.dev) && contains(own, wire.daddr));
  // flannel's route wins over a wider subnet.
  if (link === undefined || link.prefixLen < peer.subnet!.prefixLen) return null;
  const message = `The pod subnet ${subnetText(peer.subnet!)} of ${peer.name} overlaps the network ${subnetText(link)} on ${link.dev.name} of ${machine}. Choose another range with the key \`pods\` (in k3s, --cluster-cidr)`;
  return fault("subnet-overlap", objectAt(machine, "network"), message);
}

/** Compares flannel's state on the way of a lost packet with the node that has its destination. */
export function flannelFault(cluster: ClusterState, { journey, reason }: Failure): Fault | null {
  const visits = cluster.visits(journey);
  const peerOf = ({ after }: Hop) => cluster.nodeWith(after.daddr);
  const entry = visits.findIndex(({ hop, node }) => (peerOf(hop) ?? node) !== node);
  if (entry < 0) return null;
  const { hop, node } = visits[entry];
  const { saddr: source, daddr: destination } = hop.after;
  const peer = peerOf(hop)!;
  if (node.built?.settings.flannel === "wireguard")
    return wireguardRouteFault(node, destination) ?? wireguardRouteFault(peer, node.subnet?.addr ?? source);
  // The other backends have no VXLAN device on any node.
  if ((node.tunnel ?? peer.tunnel) === undefined) return null;
  const device = deviceFault(node) ?? deviceFault(peer);
  if (device !== null) return device;
  const missingRoute = (from: NodeState, to: NodeState, address: number): Fault | null => {
    const found = routeFault(from, to, address);
    return found && (leaseFault(to) ?? found);
  };
  const hasArrived = visits.slice(entry).some((visit) => visit.node === peer) && reason !== "OTHERHOST";
  // The reverse path filter and a server's reply both need the route back.
  if (hasArrived) return cluster.nodeWith(source) === node ? missingRoute(peer, node, source) : null;
  const isTunnelled = hop.decisions.some((step) => step.kind === "route" && step.dev === node.tunnel!.name);
  return missingRoute(node, peer, destination) ?? (isTunnelled ? entryFault(node, peer) : null);
}

/** Finds that a node's firewall does not forward the traffic of pods, whatever its ports. */
export function forwardPolicyFault(cluster: ClusterState, failure: Failure): Fault | null {
  const { packet, wire, machine, ns, rule } = failure;
  const node = cluster.node(machine);
  if (node === undefined || ns !== node.ns || rule === undefined || wire.isTunnel) return null;
  if (dropsByChance(rule)) return null;
  const networks = cluster.podNetworks();
  const ends = [wire.saddr, wire.daddr];
  const pods = ends.filter((addr) => networks.some((text) => contains(parseCidr(text)!, addr)));
  const isDefault = rule.conditions.length === 0;
  const isBetweenPods =
    pods.length === 2 && !ends.some((addr) => node.owns(addr)) && !tests(rule, "state") && !isAimed(rule, 4);
  if (!isBetweenPods && !(isDefault && rule.hook === NF_INET_FORWARD && pods.length > 0)) return null;
  const accept = (...all: Traffic[]) => acceptBeforeDrop(packet.path, ...all);
  const restored = (remedies: readonly Remedy[]) => remedies.map(({ steps }) => restoration(steps));
  const wide = accept({ sources: networks }, { destinations: networks });
  // That would let any neighbour with a route reach the pods. Replies and the clients of Services are enough.
  const guarded = accept(
    { sources: networks },
    { destinations: networks, kind: "established" },
    { destinations: networks, kind: "translated" },
  ).filter(({ steps }) => steps.every(({ kind }) => kind === steps[0].kind));
  const start = `The firewall of ${machine} does not forward the packets of the pod network ${networks.join(", ")}`;
  if (isDefault) {
    const message = `${start}. No rule accepts them, so they meet its default: ${dropText(packet.path)}`;
    return fault("firewall", ruleObject(rule), message, restored([...guarded, ...wide]));
  }
  // The rule may be meant for the pods' other traffic.
  const remedies = [...restored(accept({ sources: networks, destinations: networks })), ...guarded, ...wide];
  const found = fault("firewall", ruleObject(rule), `${start}: ${dropText(packet.path)}`, remedies);
  return { ...found, drop: "traffic between pods" };
}

/** Returns the setting that fits flannel's VXLAN to a path MTU in bytes, and the remedy that applies it. */
export function fitFlannel({ nodes }: ClusterState, vni: number, pathMtu: number) {
  const tunnels = nodes.flatMap(({ tunnel }) => (tunnel && vxlanOf(tunnel)!.cfg.vni === vni ? [tunnel] : []));
  const setting = `"MTU": ${pathMtu} in the Backend of flannel's net-conf.json`;
  const steps = tunnels.flatMap(({ ns, name }) =>
    ipLink(ns.kernel.name, name, `mtu ${pathMtu - VXLAN_OVERHEAD}`),
  );
  const persistence = `Make it permanent with ${setting}, and then recreate the pods, which keep their MTU.`;
  return tunnels.length === 0 ? null : { setting, remedies: [{ steps, persistence }] };
}
