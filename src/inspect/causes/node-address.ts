/** A node advertises an address that the others cannot reach, or its VXLAN packets come from another one. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { RT_TABLE_MAIN, RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPrefix, ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../engine/wire/ipv4.ts";
import { dumpedNetns } from "../../lab/dumped-netns.ts";
import { unansweredOf } from "../../lab/import/shared-links.ts";
import type { Lab } from "../../lab/lab.ts";
import { pathFrom } from "../../lab/network/paths.ts";
import { gatewayBefore } from "../../lab/network/translation.ts";
import {
  applianceOn,
  hopText,
  isPrivate,
  isTunnelDevice,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
} from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { lists } from "../../lab/rules/conditions.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import {
  advertises,
  type DiagnosisContext,
  type Failure,
  type Fault,
  fault,
  isNode,
} from "../failure/failure.ts";
import { hasDecision, outerHops } from "../failure/nat-rules.ts";
import { objectAt } from "../failure/object.ts";
import { type NatRule, newNatRule } from "../fix/new-nat-rule.ts";
import { ipRoute, type Remedy, remedy, step } from "../fix/remedy.ts";
import { policiesTo, translatedFault } from "./ipsec.ts";

/** The drops of a packet that found no way to its destination. */
const UNREACHABLE =
  /^(IP_NOROUTE|IP(V6)?_NOT_FORWARDING|TTL_EXPIRED|NEIGH_.*|OTHERHOST|NAT_NO_MAPPING|NAT_FILTERED)$/;

/** Dumps do not show what lies behind a next hop that has failed to answer. */
function hasSilentGateway(lab: Lab, machine: string, address: number): boolean {
  const ns = lab.machine(machine).hostNs;
  const dump = dumpedNetns(lab, ns);
  return dump !== undefined && unansweredOf(dump).includes(routeTo(ns, address)?.dst.gateway ?? 0);
}

/** Reports whether a namespace has an IPsec policy or a route into a tunnel for the subnet of an address. */
function sendsIntoVpn(ns: NetNs, address: number): boolean {
  const route = matchingRoute(ns, address, routeTo(ns, address)?.table);
  if (route?.dev && route.prefixLen > 0 && isTunnelDevice(route.dev)) return true;
  return policiesTo(ns, address).length > 0;
}

/** Reports whether a VPN between routers is meant to join a machine with an address. One of its ends may be broken. */
export function isJoinedByVpn(lab: Lab, machine: string, address: number): boolean {
  const owner = ownerOf(lab, address);
  const path = owner === undefined ? [] : pathFrom(lab, machine, owner);
  return path
    .slice(1)
    .some(({ from }) => [address, path[0].from.addr].some((end) => sendsIntoVpn(from.dev.ns, end)));
}

/** Finds that `peer` cannot reach an address that a node advertises, whatever its routes. */
export function advertisedAddressFault(
  context: DiagnosisContext,
  peer: string,
  address: number,
): Fault | null {
  const { lab, nodes } = context;
  const node = nodes.find((one) => one.name !== peer && advertises(one, address));
  if (node === undefined || hasSilentGateway(lab, peer, address) || isJoinedByVpn(lab, peer, address))
    return null;
  const owner = ownerOf(lab, address);
  const gateway = owner && gatewayBefore(lab, peer, owner);
  let problem = "which no machine has";
  if (gateway !== undefined) problem = `a private address behind the NAT gateway ${gateway.machine}`;
  else if (owner !== undefined && pathFrom(lab, peer, owner).length === 0)
    problem = `on a network that ${peer} has no path to`;
  else if (owner !== undefined) return null;
  const message = `${node.name} advertises ${formatIp(address)}, ${problem}`;
  return fault("node-address", objectAt(node.name, "node-address"), message);
}

/** Returns the remedy that makes a machine's NAT leave a node's packets for a peer with their advertised source. */
function sourceRemedies(
  lab: Lab,
  { machine, before, after, interfaces }: Hop,
  node: ClusterNode,
  peer: ClusterNode,
): Remedy[] {
  const holder = ownerOf(lab, node.dataPath)?.machine;
  const isNeedless = before.saddr === node.dataPath && isPrivate(node.dataPath) === isPrivate(peer.dataPath);
  const isLost = holder === machine && machine !== node.name && applianceOn(lab, machine) === null;
  if (!isNeedless && !isLost) return [];
  const sources = [before.src];
  // ESP and the firewalls that list the nodes need the advertised source too, so the rule has no port.
  const rule: NatRule = isLost
    ? { traffic: { sources, output: interfaces.at(-1)! }, action: "snat", to: formatIp(node.dataPath) }
    : { traffic: { sources, destinations: [after.dst] }, action: "accept" };
  // Gossip and ESP keep their conntrack entries alive, and with them the translation. conntrack fails if it finds none.
  const forget = `conntrack -D --orig-src ${before.src} --orig-dst ${before.dst} || true`;
  return [remedy(newNatRule(lab, machine, rule, node.dataPath), step("entry", machine, "conntrack", forget))];
}

/** Finds that a VXLAN packet reached a node, or was on its way to `receiver`, from another address than its sender advertises. */
export function wrongSourceFault(context: Failure, receiver: string = context.machine): Fault | null {
  const { lab, nodes, journey } = context;
  const outer = outerHops(journey);
  const hops = outer.length > 0 ? outer : journey.hops;
  const peer = nodes.find(({ name }) => name === receiver);
  const passed = journey.hops.flatMap((hop) => nodes.filter(({ name }) => name === hop.machine));
  const node = passed.findLast((one) => one !== peer);
  const source = hops.at(-1)!.after.saddr;
  if (node === undefined || peer === undefined || source === node.dataPath) return null;
  // The ends of a VPN change the outer source too.
  const translation = hops.findLast(
    (hop) => hop.before.src !== hop.after.src && (hasDecision(hop, "nat") || !hasDecision(hop, "tunnel")),
  );
  const [actual, expected, target] = [source, node.dataPath, peer.dataPath].map((one) => formatIp(one));
  // Providers drop private source addresses, so a private address is the wrong one to advertise to a public peer.
  const isSameScope = isPrivate(node.dataPath) === isPrivate(peer.dataPath);
  const effect = `so ${peer.name} drops its VXLAN packets`;
  const holder = ownerOf(lab, node.dataPath);
  const gateway = hops.find(({ machine }) => machine !== node.name && machine === holder?.machine);
  const natFault = (hop: Hop, message: string): Fault =>
    fault("node-address", objectAt(hop.machine, "source-nat"), message, sourceRemedies(lab, hop, node, peer));
  if (translation === undefined && gateway !== undefined) {
    const message = `${node.name} advertises ${expected}, but ${gateway.machine} does not translate its source address ${actual}, ${effect}`;
    return natFault(gateway, message);
  }
  if (translation === undefined) {
    const dst = routeTo(node.machine.hostNs, peer.dataPath)?.dst;
    const hop = dst && hopText(dst.dev, dst.gateway);
    const route = ipRoute(node.name, "replace", formatIpPrefix(peer.dataPath), `${hop} src ${expected}`);
    const isOwn = holder?.machine === node.name;
    const message = `${node.name} advertises ${expected}, but its route to ${target} has its address ${actual} as the source, ${effect}`;
    // A further address on the same link has brought its own route.
    const isAlias =
      ownerOf(lab, source)?.dev === holder?.dev &&
      matchingRoute(node.machine.hostNs, peer.dataPath, RT_TABLE_MAIN)?.protocol === RTPROT_KERNEL;
    return fault(
      "node-address",
      isAlias ? objectAt(node.name, "address", actual) : objectAt(node.name, "route", target),
      message,
      isOwn && hop && isSameScope ? [remedy(route)] : [],
    );
  }
  // Inside its VPN, a private address is the right one to advertise.
  const unencrypted = translatedFault(context);
  if (unencrypted !== null) return unencrypted;
  const message = `${node.name} advertises ${expected}, but ${translation.machine} translates its source address to ${actual}, ${effect}`;
  // A private address is the wrong one to advertise across a public network. Elsewhere, the NAT is what is wrong.
  const isWrongAddress = isPrivate(node.dataPath) && !isPrivate(source);
  return isWrongAddress
    ? fault("node-address", objectAt(node.name, "node-address"), message)
    : natFault(translation, message);
}

/** Finds that a firewall admits the advertised address of a node, whose packets NAT has given another one by mistake. */
function unlistedSourceFault(failure: Failure): Fault | null {
  const { lab, nodes, packet, wire, connection, machine } = failure;
  const drop = packet.isReply ? undefined : failure.rule;
  const sender = nodes.find(({ name }) => name === connection.at.machine);
  if (drop === undefined || sender === undefined || ownerOf(lab, wire.saddr)?.machine === sender.name)
    return null;
  const isListed = rulesOf(drop.ns, drop.stage, ipFamily(wire.saddr)).some(
    (rule) => rule.action === "ACCEPT" && lists(rule, { src: sender.dataPath }),
  );
  const receiver = nodes.find((one) => advertises(one, connection.address));
  const found = isListed ? wrongSourceFault(failure, receiver?.name ?? machine) : null;
  return found?.remedies.length ? found : null;
}

/** Reports whether a packet was dropped on the segment of its destination, so that its address was good enough. */
function hasReachedLink({ lab, ns, wire }: Failure): boolean {
  const devices = [ns && routeTo(ns, wire.daddr)?.dst.dev, ownerOf(lab, wire.daddr)?.dev];
  const [near, far] = devices.map((dev) => dev && segmentOf(lab, dev));
  return near !== undefined && near === far;
}

export function nodeAddressFault(failure: Failure): Fault | null {
  const { lab, reason, wire, journey, connection, nodes, machine } = failure;
  if (reason === "VXLAN_WRONG_VTEP") return wrongSourceFault(failure);
  if (reason.startsWith("NEIGH_") && hasReachedLink(failure)) return null;
  const isBetweenNodes =
    wire.isTunnel ||
    lab.orchestrators.isControlPort(connection.dport) ||
    connection.dport === (nodes[0]?.wireguardPort ?? nodes[0]?.dataPort);
  const unlisted = isBetweenNodes || wire.proto === IPPROTO_ESP ? unlistedSourceFault(failure) : null;
  if (unlisted !== null) return unlisted;
  const isStopped = UNREACHABLE.test(reason) || (reason === "NETFILTER_DROP" && !isNode(nodes, machine));
  const sender = journey.hops.findLast((hop) => isNode(nodes, hop.machine));
  return isBetweenNodes && isStopped && sender !== undefined
    ? advertisedAddressFault(failure, sender.machine, wire.daddr)
    : null;
}
