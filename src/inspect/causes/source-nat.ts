/** A request leaves with a source address that only its own network knows, so no reply finds the way back. */

import { NF_INET_POST_ROUTING } from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { conntrackCount } from "../../engine/ctl/conntrack.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Headers, Hop } from "../../engine/trace/journey.ts";
import { formatIp, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { actsAsHost, actsAsRouter, hostWith } from "../../lab/network/named-hosts.ts";
import { pathFrom } from "../../lab/network/paths.ts";
import {
  applianceOn,
  attachmentsLike,
  contains,
  hostSideOf,
  isNatGateway,
  isPrivate,
  isRouter,
  ownerOf,
  routeTo,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { letsPass } from "../../lab/rules/action.ts";
import { lists, tests } from "../../lab/rules/conditions.ts";
import { isSourceNat, type RuleView, ruleAt, rulesAt, rulesOf, specText } from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { deleteEntryCommand, usesOldEntry } from "../failure/nat-rules.ts";
import { objectAt, ruleObject, withNamespaces } from "../failure/object.ts";
import { newNatRule } from "../fix/new-nat-rule.ts";
import { iptables, remedy, type Step, step, wait } from "../fix/remedy.ts";
import { natReplacement } from "../fix/rule-edits.ts";
import { lostAddressFault } from "./link.ts";
import { routingFault } from "./routing.ts";

/** The drops of a reply that has no way to its destination. */
const UNROUTABLE = /^(IP_NOROUTE|IP(V6)?_NOT_FORWARDING|TTL_EXPIRED|NEIGH_.*|NAT_NO_MAPPING)$/;

/** Reports whether the connection failed for want of a route to the request's source address. */
function lacksWayBack({ packet, reason, ns, wire }: Failure): boolean {
  if (wire.isTunnel) return false;
  if (packet.isReply) return UNROUTABLE.test(reason);
  return (reason === "" || reason === "IP_RPFILTER") && ns !== undefined && routeTo(ns, wire.saddr) === null;
}

/** A UDP flow keeps its conntrack entry, and so would not meet a new rule. */
export const entryRemoval = (ns: NetNs, datagram: Partial<Headers>, protocol: string): Step[] =>
  protocol === "udp" && conntrackCount(ns) > 0
    ? step("entry", ns, "conntrack", deleteEntryCommand(datagram))
    : [];

export const masquerading = (lab: Lab, ns: NetNs, subnet: string, output: string, like: number): Step[] =>
  newNatRule(lab, ns, { traffic: { sources: [subnet], output }, action: "masquerade", isLast: true }, like);

/** Reports whether the reply was lost where no route to a private network belongs: on a public host, or across the internet. */
function isUnroutable(failure: Failure): boolean {
  const { lab, machine, reason, journey } = failure;
  const missing = routingFault(failure);
  if (missing?.code === "no-route") return !isRouter(lab, machine) || missing.remedies.length === 0;
  // The default gateway of a public segment may be outside the lab.
  const nextHop = journey.fate.hopAddr;
  const isOutside =
    nextHop !== undefined && ownerOf(lab, nextHop) === undefined && !lostAddressFault(lab, nextHop);
  return reason.startsWith("NEIGH_") && !isRouter(lab, machine) && isOutside;
}

function hopFault(failure: Failure, hop: Hop, ns: NetNs): Fault | null {
  const { lab } = failure;
  const { protocol } = failure.connection;
  const { machine, after } = hop;
  const source = after.saddr;
  // A global IPv6 prefix is meant to be routed.
  if (isIp6(source) && !isPrivate(source)) return null;
  const own = attachmentsLike(ns, source);
  const outside = own.find(({ dev }) => dev.name === hop.interfaces.at(-1));
  if (outside === undefined || lab.orchestrators.isContainerBridge(outside.dev)) return null;
  // Inside VXLAN, the packet stays in the containers' own network.
  if (hop.decisions.some((step) => step.kind === "tunnel" && step.type === "vxlan")) return null;
  const destination = after.daddr;
  // Namespaces that someone built by hand may be meant to be routed, but not across the internet.
  const inner = hostSideOf(lab, source);
  if (inner !== undefined && hostSideOf(lab, destination) !== undefined) return null;
  const bridge = own.find(
    (host) =>
      (lab.orchestrators.isContainerBridge(host.dev) ||
        (host.dev === inner?.dev && !isPrivate(destination))) &&
      contains(host, source),
  );
  const isExempt = rulesAt(hop).some(({ hook, action }) => hook === NF_INET_POST_ROUTING && letsPass(action));
  const isForSubnet = (rule: RuleView) =>
    tests(rule, "src") && !tests(rule, "dst", "protocol") && lists(rule, { out: outside.dev.name });
  const servesOthers =
    !isExempt && rulesOf(ns, "nat", ipFamily(source)).filter(isSourceNat).some(isForSubnet);
  const isEdge =
    actsAsRouter(lab, ns) &&
    applianceOn(lab, machine) === null &&
    isPrivate(source) &&
    (servesOthers || ![outside.addr, destination].some(isPrivate));
  const inside = bridge ?? (isEdge ? hostWith(lab, source) : undefined);
  if (inside === undefined) return null;
  const subnet = subnetText(inside);
  const effect = `so they leave ${outside.dev.name} with the source ${after.src}, which replies cannot reach`;
  const forget = entryRemoval(ns, hop.before, protocol);
  const isOld = forget.length > 0 && usesOldEntry(hop);
  const message = `${placeText(hop)} does not masquerade the packets of ${subnet}, ${effect}${isOld ? ". They follow an existing conntrack entry, which no later rule changes" : ""}`;
  const rule = bridge
    ? iptables(ns, "nat", `-A POSTROUTING -s ${subnet} ! -o ${bridge.dev.name} -j MASQUERADE`, source)
    : masquerading(lab, ns, subnet, outside.dev.name, source);
  const remedies = [...(isOld ? [remedy(forget)] : []), remedy(rule, forget)];
  if (bridge) return fault("firewall", objectAt(machine, "source-nat", subnet), message, remedies);
  const found = fault("nat-no-mapping", objectAt(ns, "source-nat", subnet), message, remedies);
  if ([0, source].some((like) => isNatGateway(lab, machine, like)) && !isPrivate(destination)) return found;
  // Nothing shows that the router is meant to translate. Still, a public host cannot be given routes to private networks.
  if (!servesOthers && !isUnroutable(failure)) return null;
  return {
    ...found,
    doubt: `the fault may instead be that ${placeText(failure.journey.fate)} has no route to ${subnet}`,
  };
}

/** Finds an SNAT rule whose address no machine has, such as a public address that has since changed. */
function foreignSourceFault({ lab, request }: Failure): Fault | null {
  const { src: source, saddr: address } = request.hops.at(-1)!.before;
  const hop = request.hops.findLast(({ before, after }) => before.src !== source && after.src === source);
  const rule = ruleAt(hop, "SNAT");
  if (hop === undefined || rule === undefined || ownerOf(lab, address) !== undefined) return null;
  const outside = underlayOf(lab, address).find(
    ({ machine, dev }) => machine === hop.machine && dev.name === hop.interfaces.at(-1),
  );
  // An address of another subnet may be routed to the gateway, and then the route is what is missing.
  if (outside === undefined || !contains(outside, address) || lostAddressFault(lab, address) !== null)
    return null;
  const message = `${hop.machine} translates the source to ${source}, but does not have that address, so it answers no ${isIp6(address) ? "neighbour solicitation" : "ARP request"} for it. The rule is \`${specText(rule)}\``;
  return fault(
    "no-neighbour",
    ruleObject(rule),
    message,
    rule.nat ? [remedy(natReplacement(rule, { minAddr: outside.addr, maxAddr: outside.addr }))] : [],
  );
}

/** The time until a WireGuard peer has called again, with the usual keepalive, in seconds. */
export const RECALL_S = 30;

/** Finds that WireGuard has learned a peer's private address, because the router of that peer does not translate it. */
function privateEndpointFault(failure: Failure): Fault | null {
  const { lab, reason, wire } = failure;
  if (reason !== "IP_NOROUTE" || !isPrivate(wire.daddr) || isPrivate(wire.saddr)) return null;
  const [caller, callee] = [wire.daddr, wire.saddr].map((address) => ownerOf(lab, address));
  const calls = (dev: NetDevice) =>
    wgOf(dev)?.port === wire.dport && wgOf(dev)!.peers.some(({ endpoint }) => endpoint.addr === wire.saddr);
  if (caller === undefined || callee === undefined || !caller.dev.ns.devices().some(calls)) return null;
  const outside = pathFrom(lab, caller.machine, callee).find(({ from }) => !isPrivate(from.addr))?.from;
  if (outside === undefined || outside.machine === caller.machine) return null;
  const { machine, dev } = outside;
  if (isNatGateway(lab, machine, wire.daddr) || routingFault(failure)?.remedies.length) return null;
  const subnet = subnetText(caller);
  const rule = masquerading(lab, dev.ns, subnet, dev.name, wire.daddr);
  const forget = entryRemoval(dev.ns, { src: formatIp(wire.daddr), dport: wire.sport }, "udp");
  const message = `${machine} does not masquerade the packets of ${subnet}, so WireGuard on ${callee.machine} replies to ${formatIp(wire.daddr)}, which it cannot reach`;
  return fault("nat-no-mapping", objectAt(machine, "source-nat", subnet), message, [
    remedy(rule, forget, wait(RECALL_S)),
  ]);
}

export function sourceNatFault(failure: Failure): Fault | null {
  const { lab, request } = failure;
  if (!lacksWayBack(failure)) return privateEndpointFault(failure);
  const { src } = request.hops.at(-1)!.before;
  for (const [hop, ns] of withNamespaces(lab, request.hops.slice(1, -1))) {
    if (!actsAsHost(lab, ns) || transitOf(hop) !== undefined || hop.before.src !== src) continue;
    const found = hopFault(failure, hop, ns);
    if (found !== null) return found;
  }
  return foreignSourceFault(failure);
}
