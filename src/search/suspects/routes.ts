/** The routing decisions on a packet's way: policy rules, routes, and a request and a reply that take different ways. */

import { IFF_NOARP } from "../../engine/core/net-device.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { RT_TABLE_DEFAULT } from "../../engine/inet/fib.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Hop, RouteDecision } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPrefix, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import { changesDestination } from "../../inspect/causes/nat.ts";
import { objectAt, policyRuleObject, routeObject } from "../../inspect/failure/object.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { ipRoute, ipRule, iptables, nft, type Step } from "../../inspect/fix/remedy.ts";
import { cacheFlush, replyTable } from "../../inspect/fix/route-edits.ts";
import {
  type Attachment,
  attachmentsLike,
  contains,
  entryOf,
  hopText,
  interfacesWith,
  isPrivate,
  matchingRoute,
  matchingRoutes,
  namespaceOf,
  overlaps,
  ownerOf,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { type RuleView, ruleAt, rulesOf } from "../../lab/rules/view.ts";
import { MAIN_PRIORITY } from "../settings/network-settings.ts";
import { packetNoun, type Suspect, suspect, type Visit } from "./visit.ts";

const FIRST_REPLY_MARK = 0x1000;
const REPLY_CHAIN = "mark_replies";

/** Returns the route of the packet itself, not that of a tunnel's packet around it. */
export function routeOf({ decisions }: Hop): RouteDecision | undefined {
  const edge = (action: string) => (decision: Hop["decisions"][number]) =>
    decision.kind === "tunnel" && decision.action === action;
  const inner = decisions.slice(decisions.findLastIndex(edge("decap")) + 1);
  // A tunnel's own messages, such as a handshake, have no inner route.
  const end = inner.findIndex((decision, i) => i > 0 && edge("encap")(decision));
  return inner.slice(0, end < 0 ? undefined : end).findLast((decision) => decision.kind === "route");
}

const ownRules = ({ ns, address }: Visit) =>
  ruleDump(ns, ipFamily(address)).filter(({ priority }) => priority > 0 && priority < MAIN_PRIORITY);

/** Marks the replies of the connections that `forward` has translated from an address. They get that source only after routing. */
function replyMark(visit: Visit, forward: RuleView, called: string): { steps: Step[]; selector: string } {
  const { ns, address } = visit;
  let bit = FIRST_REPLY_MARK;
  while (ownRules(visit).some(({ fwmark }) => (fwmark & bit) !== 0)) bit *= 2;
  const mark = `0x${bit.toString(16)}`;
  const selector = `fwmark ${mark}/${mark}`;
  if (forward.origin.tool === "iptables") {
    const rule = `-A PREROUTING -m conntrack --ctorigdst ${called} --ctdir REPLY -j MARK --set-mark ${mark}/${mark}`;
    return { steps: iptables(ns, "mangle", rule, address), selector };
  }
  const { table } = forward.origin.chain;
  const match = `ct direction reply ct original ${isIp6(address) ? "ip6" : "ip"} daddr ${called}`;
  const steps = [
    // It follows the user's own rules for marks, which have the priority -150.
    ...nft(ns, table, "add", "chain", REPLY_CHAIN, "{ type filter hook prerouting priority -140; }"),
    ...nft(ns, table, "add", "rule", REPLY_CHAIN, `${match} meta mark set meta mark | ${mark}`),
  ];
  return { steps, selector };
}

/** Suspects a policy rule that overrides the main table. */
function policyRule(visit: Visit): Suspect[] {
  const { hop, ns, isReply, address } = visit;
  const [taken, main] = [routeOf(hop), matchingRoute(ns, address)];
  if (main?.dev == null || taken?.dev === "lo") return [];
  if (taken?.dev === main.dev.name && taken.hopAddr === (main.gateway || address)) return [];
  const isDropped = hop.decisions.some(({ kind }) => kind === "drop");
  const rules = ownRules(visit).filter(({ table }) =>
    taken === undefined
      ? isDropped && table < RT_TABLE_DEFAULT
      : table !== main.table && matchingRoute(ns, address, table)?.dev?.name === taken.dev,
  );
  // Sending new connections to another default route is what such rules are for, and a bypass would leak them.
  if (rules.length === 0 || (main.prefixLen === 0 && !isReply)) return [];
  const prefix = main.prefixLen === 0 ? hop.after.dst : formatIpPrefix(main.dst, main.prefixLen);
  const rule = rules.length === 1 ? `the policy rule of priority ${rules[0].priority}` : "a policy rule";
  const effect = taken === undefined ? "finds no route" : `selects table ${rules[0].table} and ${taken.dev}`;
  const predicate = `misroutes the ${packetNoun(visit)} for ${hop.after.dst}: ${rule} ${effect}, although the main table routes it through ${main.dev.name}`;
  const exempt = (selector: string) =>
    ipRule(ns, prefix, `${selector} lookup main priority ${rules[0].priority - 1}`, address);
  // A rule for the client's address would also divert new connections to it.
  const called = visit.trail.request.hops.find(({ machine }) => machine === hop.machine)?.before.dst;
  const isBySource =
    main.prefixLen === 0 && attachmentsLike(ns, address).some(({ addr }) => formatIp(addr) === called);
  const undo = exempt(isBySource ? `from ${called}` : `to ${prefix}`);
  const forward = rulesOf(ns, "nat", ipFamily(address)).find(({ action }) => action === "DNAT");
  if (isBySource && forward !== undefined) {
    const { steps, selector } = replyMark(visit, forward, called!);
    undo.push(...steps, ...exempt(selector));
  }
  return [suspect(policyRuleObject(ns, rules[0]), "no-route", taken !== undefined, predicate, undo)];
}

/** Suspects a route that hides a less specific one. */
function specificRoute(visit: Visit): Suspect[] {
  const { hop, ns, address } = visit;
  const route = matchingRoute(ns, address);
  if (route?.dev == null || route.prefixLen === 0 || route.dev.name !== routeOf(hop)?.dev) return [];
  const subnet = { addr: route.dst, prefixLen: route.prefixLen };
  const connected = attachmentsLike(ns, address).filter((own) => overlaps(own, subnet));

  if (route.gateway === 0 && connected.some(({ dev }) => dev === route.dev)) return [];
  const text = `${subnetText(subnet)} ${hopText(route.dev, route.gateway)}`;
  const hidden = matchingRoutes(ns, address, route.table).find((one) => one.prefixLen < route.prefixLen);
  if (hidden?.dev == null) return [];
  const owner = ownerOf(visit.lab, address);
  // A route that covers more than the destination's subnet serves others, so it gets an exception.
  const undo =
    owner !== undefined && owner.prefixLen > route.prefixLen
      ? ipRoute(ns, "add", subnetText(owner), hopText(hidden.dev, hidden.gateway))
      : ipRoute(ns, "del", subnetText(subnet), hopText(route.dev, route.gateway));
  const predicate = `misroutes the ${packetNoun(visit)} for ${hop.after.dst} with the route \`${text}\``;
  return [suspect(routeObject(ns, route), "no-route", false, predicate, undo)];
}

/** Sends the replies of a server, or of a port forward, back through the neighbour from which their request came. That serves all clients. */
function policyRouting(visit: Visit, { arrival, own, previous }: WayBack): Step[] {
  const { trail, hop, address } = visit;
  // The server's address would also select its replies for the other uplink.
  const forward = hop === trail.reply!.hops[0] ? undefined : ruleAt(arrival, "DNAT");
  const { steps = [], selector = `from ${hop.before.src}` } = forward
    ? replyMark(visit, forward, arrival.before.dst)
    : {};
  return [...steps, ...replyTable(own, previous.addr, selector, address)];
}

/** Reports whether a firewall has dropped the reply before it was back on the path of its request. */
function isDroppedOnDetour({ trail: { request, reply }, hop }: Visit): boolean {
  const later = reply!.hops.slice(reply!.hops.indexOf(hop) + 1);
  const isRetraced = ({ machine, interfaces }: Hop): boolean =>
    request.hops.some((one) => one.machine === machine && one.interfaces.at(-1) === interfaces[0]);
  return reply!.fate.reason === "NETFILTER_DROP" && later.length > 0 && !later.some(isRetraced);
}

/** The neighbour from which a packet of the opposite direction has come, and the interface towards it. */
interface WayBack {
  readonly arrival: Hop;
  readonly own: Attachment;
  readonly previous: Pick<Attachment, "machine" | "addr">;
  readonly taken: RouteDecision;
}

/** Returns the way to that neighbour, if the visiting packet leaves for another one. */
function missedWayBack({ lab, trail, hop, ns, isReply, address }: Visit): WayBack | undefined {
  // The two ends of a tunnel are neighbours.
  const hops = (isReply ? trail.request : trail.reply)?.hops.filter((one) => !transitOf(one)) ?? [];
  const index = hops.findIndex(({ machine }) => machine === hop.machine);
  const taken = routeOf(hop);
  if (hop.netns !== "host" || transitOf(hop) || index < 1 || taken?.hopAddr === undefined) return undefined;
  const [{ machine }, arrival] = hops.slice(index - 1);
  const own = attachmentsLike(ns, address).find(({ dev }) => dev.name === entryOf(ns, arrival));
  if (own === undefined || taken.dev === "lo") return undefined;
  // A route into a tunnel without ARP needs no gateway.
  if ((own.dev.flags & IFF_NOARP) !== 0)
    return taken.dev === own.dev.name ? undefined : { arrival, own, previous: { machine, addr: 0 }, taken };
  const previous = underlayOf(lab, address).find((one) => one.machine === machine && contains(own, one.addr));
  const isTaken = interfacesWith(lab, taken.hopAddr).some(({ dev }) => dev === previous?.dev);
  return previous === undefined || isTaken ? undefined : { arrival, own, previous, taken };
}

/** Returns the route of the visiting packet, and the remedies that lead it along `back` instead. */
function symmetricRoute({ lab, ns, address }: Visit, taken: RouteDecision, back: string) {
  const route = matchingRoute(ns, address);
  const site = isPrivate(address) ? ownerOf(lab, address) : undefined;
  const isSpecific = route !== undefined && route.prefixLen > 0 && route.gateway === taken.hopAddr;
  // A route that covers more than the client's subnet serves others, so it gets an exception.
  const replaced = isSpecific && route.prefixLen >= (site?.prefixLen ?? 0) ? route : undefined;
  const symmetric = replaced
    ? [ipRoute(ns, "replace", formatIpPrefix(replaced.dst, replaced.prefixLen), back)]
    : site && (isSpecific || route?.prefixLen === 0)
      ? [ipRoute(ns, "add", subnetText(site), back)]
      : [];
  return { route, site, isSpecific, replaced, symmetric };
}

/** Returns the firewall that has passed a request, and then dropped its later packets because the reply went around it. */
function halfSeenAt({ reply, lost }: Trail): string | undefined {
  const firewall = lost?.fate.reason === "NETFILTER_DROP" ? lost.fate.machine : undefined;
  return reply?.fate.kind === "arrived" && !passes(reply.hops, firewall) ? firewall : undefined;
}

const passes = (hops: readonly Hop[], name: string | undefined): boolean =>
  hops.some(({ machine }) => machine === name);

/** Suspects the routes that lead a request to such a firewall. They come last, because it is safer to lead the reply through it. */
function otherWayThere({ lab, trail, hop: last }: Visit): Suspect[] {
  const firewall = last === trail.reply?.hops.at(-1) ? halfSeenAt(trail) : undefined;
  const { hops } = trail.request;
  return hops.flatMap((hop, i) => {
    const ns = passes(hops.slice(i + 1), firewall) ? namespaceOf(lab, hop.machine, hop.netns) : undefined;
    const visit = ns && { lab, trail, hop, ns, address: hop.after.daddr, isReply: false };
    const way = visit && missedWayBack(visit);
    if (visit === undefined || way === undefined) return [];
    const { own, previous, taken } = way;
    const { replaced, symmetric } = symmetricRoute(visit, taken, hopText(own.dev, previous.addr));
    const predicate = `has asymmetric routing: its route leads via ${taken.via} on ${taken.dev}, but it receives the reply from ${previous.machine} on ${own.dev.name}, so ${firewall} sees only one direction`;
    const object = replaced ? routeObject(visit.ns, replaced) : objectAt(visit.ns, "route", hop.after.dst);
    return { ...suspect(object, "no-route", true, predicate, ...symmetric), isRoutine: true };
  });
}

/** Suspects a reply that does not go back to the machine which the request came from. */
function otherWayBack(visit: Visit): Suspect[] {
  const { trail, hop, ns, isReply } = visit;
  const way = isReply ? missedWayBack(visit) : undefined;
  if (way === undefined) return [];
  const { arrival, own, previous, taken } = way;
  const back = hopText(own.dev, previous.addr);
  const isServer = hop.machine === trail.reply!.hops[0].machine;
  // Routers often use two ways, but a host's reply seldom passes on another interface.
  const isMultihomed = own.dev.name !== taken.dev && isServer;
  const predicate = `has asymmetric routing: it receives the request from ${previous.machine} on ${own.dev.name}, but its return route leads via ${taken.via} on ${taken.dev}`;
  const { route, site, isSpecific, replaced, symmetric } = symmetricRoute(visit, taken, back);
  const byPolicy = policyRouting(visit, way);
  // A client can call either address of a machine with two uplinks, so no route for that client suits both.
  const hasTwoUplinks =
    isMultihomed || (own.dev.name !== taken.dev && ruleAt(arrival, "DNAT") && !isSpecific);
  // On one interface, a policy rule would also divert the replies to the clients of the default gateway.
  const isBesideDefault = own.dev.name === taken.dev && route?.prefixLen === 0 && site !== undefined;
  const undos = hasTwoUplinks ? [byPolicy] : isBesideDefault ? symmetric : [...symmetric, byPolicy];
  const object =
    replaced && !hasTwoUplinks ? routeObject(ns, replaced) : objectAt(ns, "policy-rule", hop.before.src);
  // The diagnosis gives a server behind NAT that gateway as its default.
  const isBehindNat =
    isServer && symmetric.length === 0 && trail.request.hops.slice(-2, -1).some(changesDestination);
  const isUnusual =
    isMultihomed ||
    (isDroppedOnDetour(visit) && !isBehindNat) ||
    (symmetric.length > 0 && halfSeenAt(trail) !== undefined);
  const found = suspect(object, "no-route", isUnusual, predicate, ...undos);
  // Routing the reply by hand works around almost any fault of the way back.
  return [{ ...found, isRoutine: true }];
}

/** Suspects a gateway that an ICMP redirect has named, as a router does while its own route is gone. */
function learnedGateway(visit: Visit): Suspect[] {
  const { hop, ns, address } = visit;
  const redirect = matchingRoute(ns, address)?.exceptions?.find(address, ns.kernel.sim)?.redirect;
  if (!redirect) return [];
  const predicate = `still routes the ${packetNoun(visit)} via ${routeOf(hop)?.via}, which an ICMP redirect has named`;
  const flush = cacheFlush(ns, ipFamily(address));
  const found = suspect(objectAt(ns, "route", hop.after.dst), "no-route", true, predicate, flush);
  return [
    { ...found, isOldEntry: true, doubt: "that is the result of another fault, and can expire by itself" },
  ];
}

export const ROUTE_FINDERS = [policyRule, specificRoute, otherWayBack, otherWayThere, learnedGateway];
