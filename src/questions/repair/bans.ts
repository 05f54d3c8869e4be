/**
 * Finds a ban that a move lifts. A ban has many spellings, and the lab may lack the banned clients. So this compares the
 * fate of the request from every source address, without and with the move.
 */

import { everyRule, mayBeBan } from "../../check/search/rules.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { pathBehind } from "../../engine/trace/journey-of.ts";
import { formatIp, type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import { ipNumber } from "../../engine/wire/ip-number.ts";
import { isResolution } from "../../inspect/failure/connections.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { isKind, RULE_KINDS } from "../../inspect/fix/remedy.ts";
import {
  isSingledOut,
  type SourceFate,
  type SourceRequest,
  sourceFates,
  sourcesWith,
} from "../../inspect/reach/source-fates.ts";
import { placeOf } from "../../inspect/reach/traced-rules.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import { routingBans } from "../../inspect/state/routing-bans.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, interfacesWith, namespaceAt, namespaceOf } from "../../lab/network/underlay.ts";
import { conditionsOn, hasUnread } from "../../lab/rules/conditions.ts";
import {
  addressTexts,
  has,
  intersect,
  pairsOf,
  type Ranges,
  rangesOf,
  single,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import { dropRule, type RuleView } from "../../lab/rules/view.ts";
import { groupBy, indexBy } from "../../util/group-by.ts";
import type { Move } from "./goal.ts";

/** How a move changes the rules of the namespace that has refused the client. */
interface RuleChange {
  readonly kind: "none" | "removal" | "reordering" | "rewrite" | "addition";
  readonly gone: readonly RuleView[];
  readonly added: readonly RuleView[];
}

function ruleChange(before: NetNs, after: NetNs): RuleChange {
  const rules = [before, after].map(everyRule);
  const [old, now] = rules.map((all) => all.map(identityOf));
  const [had, kept] = [new Set(old), new Set(now)];
  const gone = rules[0].filter((_, i) => !kept.has(old[i]));
  const added = rules[1].filter((_, i) => !had.has(now[i]));
  const isInPlace = added.every((one) => gone.some(({ chain }) => chain === one.chain));
  if (added.length > 0) return { kind: isInPlace ? "rewrite" : "addition", gone, added };
  if (gone.length > 0) return { kind: "removal", gone, added };
  return { kind: old.join() === now.join() ? "none" : "reordering", gone, added };
}

/** The request of a client that only the move lets through. */
interface Comparison {
  readonly client: IpAddr;
  readonly change: RuleChange;
  /** The fates without the move, and the client's among them. */
  readonly fates: readonly SourceFate[];
  readonly own: SourceFate;
  /** The sources that a rule kept from the server, and that now reach it. */
  readonly freed: Ranges;
  /** The sources that reached the server, unless unchanged rules of their own still accept them. */
  readonly peers: Ranges;
  /** The sources that reached the server, and are now refused. */
  readonly shutOut: Ranges;
}

function compare(before: Lab, after: Lab, request: SourceRequest): Comparison | null {
  const [old, now] = [before, after].map((lab) => sourceFates(lab, request));
  const [own, cured] = [old, now].map((all) =>
    all.find(({ sources }) => has(sources, ipNumber(request.source))),
  );
  if (own === undefined || cured?.end !== "arrives") return null;
  const isServed = ({ end, at }: SourceFate): boolean => end === "arrives" && at === cured.at;
  // A source that a port forward leaves out arrives at the router that has the called address.
  const called = interfacesWith(before, request.address).map(({ dev }) => placeOf(dev.ns));
  const isRefused = (fate: SourceFate): boolean =>
    fate.end === "filtered" || (fate.end === "arrives" && called.includes(fate.at) && !isServed(fate));
  const [ns, twin] = [before, after].map((lab) => namespaceAt(lab, own.at));
  if (!isRefused(own) || ns === undefined || twin === undefined) return null;
  const [served, refused] = [isServed, isRefused].map((test) => sourcesWith(old, test));
  const accepted = indexBy(now.filter(isServed), ({ rules }) => rules);
  const apart = old
    .filter(({ rules }) => rules !== cured.rules)
    .flatMap(
      ({ sources, rules }) => accepted.get(rules)?.map((one) => intersect(sources, one.sources)) ?? [],
    );
  return {
    client: request.source,
    change: ruleChange(ns, twin),
    fates: old,
    own,
    freed: intersect(refused, sourcesWith(now, isServed)),
    peers: subtract(served, union(apart)),
    shutOut: intersect(served, sourcesWith(now, isRefused)),
  };
}

/** Returns the sources that end as the client did. */
const fellowsOf = ({ fates, own }: Comparison): Ranges =>
  sourcesWith(fates, ({ end, at, rules }) => end === own.end && at === own.at && rules === own.rules);

/** A mistyped address misses the client. One that holds the client was written for it, so it must stay as it is. */
function forgetsClient({ client, change }: Comparison): boolean {
  const [old, now] = [change.gone, change.added].map((rules) =>
    rules
      .flatMap((rule) => conditionsOn(rule, "src"))
      .filter(({ ranges = [] }) => has(rangesOf(ranges), ipNumber(client)))
      .map(({ isNegated }) => isNegated),
  );
  return old.some((sign) => !now.includes(sign));
}

/** Reports whether the rules told the client from other sources on purpose, and no longer do. */
function erasesDistinction(comparison: Comparison): boolean {
  const { client, change, fates, freed, peers } = comparison;
  const isException = isSingledOut(client, peers);
  // A route or a translation elsewhere may have led only this client into the firewall.
  if (change.kind === "none") return isException && subtract(freed, single(client)).length > 0;
  if (change.added.length > 0) return isException || (peers.length > 0 && forgetsClient(comparison));
  if (peers.length > 0) return true;
  // A later rule may drop all other sources, so that none shows a better fate.
  const judged = sourcesWith(fates, ({ end }) => end !== "lost");
  const fellows = fellowsOf(comparison);
  // A moved rule that frees only the client, or a part of its range, is an exception, which belongs before its ban.
  const range = pairsOf(fellows).find((one) => has(one, ipNumber(client)))!;
  const freesAll = change.kind === "removal" || (sizeOf(range) > 1 && subtract(range, freed).length === 0);
  return freesAll && 2 * sizeOf(fellows) < sizeOf(judged);
}

/** Returns the freed sources of a narrower drop than the client's. A filter rule in a new position has overtaken that drop. */
function overtaken(comparison: Comparison): Ranges | undefined {
  const { change, fates, own, freed } = comparison;
  const isPlaced =
    change.kind === "reordering" ||
    (change.kind === "addition" && change.added.every(({ stage }) => stage === "filter"));
  if (!isPlaced) return undefined;
  const drops = fates.filter(({ end, at }) => end === "filtered" && at === own.at);
  const width = sizeOf(fellowsOf(comparison));
  return groupBy(drops, ({ rules }) => rules)
    .map((group) => sourcesWith(group, () => true))
    .filter((sources) => sizeOf(sources) < width)
    .map((sources) => intersect(sources, freed))
    .find((sources) => sources.length > 0);
}

/** No source address shows whom an unread condition selects. So no rule may go or move to get a packet past it. */
function evadesUnread(before: Lab, after: Lab, { lost }: Trail): boolean {
  const drop = lost === null ? undefined : dropRule(pathBehind(lost)!);
  const twin = drop && namespaceAt(after, placeOf(drop.ns));
  if (drop === undefined || twin === undefined) return false;
  const { kind, gone } = ruleChange(drop.ns, twin);
  const isMoved = kind === "reordering" || (kind === "addition" && gone.length > 0);
  if (kind !== "removal") return isMoved && mayBeBan(before, drop);
  return mayBeBan(before, drop) || gone.some((rule) => rule.stage === "filter" && hasUnread(rule));
}

/** Returns the failed connection of a move that could lift a ban. An exception leaves the ban in place, and a cluster needs its own traffic. */
function trailOf({ fault, remedy, basis }: Move): Trail | undefined {
  const trail = fault.trails?.at(0);
  if (trail === undefined || trail.isCarrier || isResolution(trail.connection.protocol)) return undefined;
  if (remedy.effect === "admits" || fault.isFromCluster || basis === "design") return undefined;
  const editsRules = remedy.steps.some((one) => one.owner === "user" && isKind(one, ...RULE_KINDS));
  return editsRules || trail.lost?.fate.reason === "NETFILTER_DROP" ? trail : undefined;
}

/** Describes, as a clause, a ban that a move lifts. `without` returns the lab as it is without that move. */
export function liftedBan(without: () => Lab, after: Lab, move: Move): string | undefined {
  const trail = trailOf(move);
  if (trail === undefined) return undefined;
  const [{ machine, netns, before: packet }] = trail.request.hops;
  const sender = namespaceOf(after, machine, netns);
  if (sender === undefined) return undefined;
  const [before, from] = [without(), placeOf(sender)];
  if (namespaceAt(before, from) === undefined) return undefined;
  const isCertain = move.fault.correction !== undefined && move.fault.doubt === undefined;
  if (!isCertain && evadesUnread(before, after, trail)) return "it disables a rule that may be a ban";
  const { protocol, address, dport: port } = trail.connection;
  const comparison = compare(before, after, { from, source: parseIp(packet.src)!, address, protocol, port });
  if (comparison === null) return undefined;
  if (!isCertain && erasesDistinction(comparison)) return `it lifts what may be a ban of ${packet.src}`;
  const others = overtaken(comparison);
  if (others !== undefined) return `it also lifts the ban of ${addressTexts(others)[0]}`;
  const second = addressesIn(sender).find(({ addr }) => has(comparison.shutOut, ipNumber(addr)));
  return second && `it shuts out ${formatIp(second.addr)}, another address of the client`;
}

/** Describes, as a clause, a ban by routing that no longer stops the request of a move. */
export function liftedRoutingBan(before: Lab, after: Lab, { fault }: Move): string | undefined {
  const trail = fault.trails?.at(0);
  const client = parseIp(trail?.request.hops[0].before.src ?? "");
  if (trail === undefined || client === null || trail.isCarrier) return undefined;
  for (const { machine, netns } of [...trail.request.hops, ...(trail.reply?.hops ?? [])]) {
    const [old, now] = [before, after].map((lab) => {
      const ns = namespaceOf(lab, machine, netns);
      return ns === undefined ? [] : routingBans(before, ns, client);
    });
    // Another route or policy rule can lead the packet past a ban that remains.
    const fate = trail.lost?.fate;
    const wasDiscarded = fate?.reason === "IP_NOROUTE" && fate.machine === machine && fate.netns === netns;
    const lifted = old.find((prefix) => wasDiscarded || !now.includes(prefix));
    if (lifted !== undefined) return `it lifts what may be a ban of ${lifted}`;
  }
  return undefined;
}
