/**
 * Finds a ban that a move lifts. A ban has many spellings, and the lab may lack the banned clients. So this compares the
 * fate of the request from every source address, without and with the move.
 */

import { everyRule, isDrop, mayBeBan, screensClients } from "../../check/search/rules.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { pathBehind } from "../../engine/trace/journey-of.ts";
import { formatIp, type IpAddr, ipFamily, parseIp } from "../../engine/wire/ip-address.ts";
import { ipNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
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
import { namespacesOf } from "../../inspect/sandbox/sandbox.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import { type RoutingBlock, routingBlocks } from "../../inspect/state/routing-bans.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  addressesIn,
  interfacesWith,
  isPrivate,
  namespaceAt,
  namespaceOf,
} from "../../lab/network/underlay.ts";
import type { Role } from "../../lab/rules/clause.ts";
import { conditionsOn, hasUnread, lists, mayMatch, onlyValue, tests } from "../../lab/rules/conditions.ts";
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
import { dropRule, isBeside, positionText, type RuleView } from "../../lab/rules/view.ts";
import { groupBy, indexBy } from "../../util/group-by.ts";
import type { Move } from "./goal.ts";

/** How a move changes the rules of the namespace that has refused the client. */
interface RuleChange {
  readonly kind: "none" | "removal" | "reordering" | "rewrite" | "addition";
  readonly gone: readonly RuleView[];
  readonly added: readonly RuleView[];
  /** The rules without the move, and with it. */
  readonly rules: readonly (readonly RuleView[])[];
}

function ruleChange(before: NetNs, after: NetNs): RuleChange {
  const rules = [before, after].map(everyRule);
  const [old, now] = rules.map((all) => all.map(identityOf));
  const [had, kept] = [new Set(old), new Set(now)];
  const gone = rules[0].filter((_, i) => !kept.has(old[i]));
  const added = rules[1].filter((_, i) => !had.has(now[i]));
  const isInPlace = added.every((one) => gone.some(({ chain }) => chain === one.chain));
  if (added.length > 0) return { kind: isInPlace ? "rewrite" : "addition", gone, added, rules };
  if (gone.length > 0) return { kind: "removal", gone, added, rules };
  return { kind: old.join() === now.join() ? "none" : "reordering", gone, added, rules };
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

/** Returns the place that gave the request another destination, if the move has only removed or moved rules there. */
function undoneDiversion(before: Lab, after: Lab, { request }: Trail): string | undefined {
  for (const hop of request.hops) {
    if (hop.before.dst === hop.after.dst && hop.before.dport === hop.after.dport) continue;
    const [old, now] = [before, after].map((lab) => namespaceOf(lab, hop.machine, hop.netns));
    if (old && now && ["removal", "reordering"].includes(ruleChange(old, now).kind)) return placeOf(old);
  }
  return undefined;
}

/** `diverter` may have refused the client by NAT, as a tarpit or a captive portal does. */
function compare(before: Lab, after: Lab, request: SourceRequest, diverter?: string): Comparison | null {
  const [old, now] = [before, after].map((lab) => sourceFates(lab, request));
  const [own, cured] = [old, now].map((all) =>
    all.find(({ sources }) => has(sources, ipNumber(request.source))),
  );
  if (own === undefined || cured?.end !== "arrives") return null;
  const isServed = ({ end, at, port }: SourceFate): boolean =>
    end === "arrives" && at === cured.at && (diverter === undefined || port === cured.port);
  const isDiverted = diverter !== undefined && !isServed(own) && old.some(isServed);
  // A source that a port forward leaves out arrives at the router that has the called address.
  const called = interfacesWith(before, request.address).map(({ dev }) => placeOf(dev.ns));
  const isRefused = (fate: SourceFate): boolean =>
    fate.end === "filtered" || (fate.end === "arrives" && called.includes(fate.at) && !isServed(fate));
  const [ns, twin] = [before, after].map((lab) => namespaceAt(lab, isDiverted ? diverter : own.at));
  if (!(isDiverted || isRefused(own)) || ns === undefined || twin === undefined) return null;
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

const precedes = (one: RuleView, other: RuleView): boolean =>
  isBeside(one, other) && one.chain === other.chain && one.number < other.number;

/** Returns the rules that preceded an admitting rule, and now follow it. */
function overtakenRules({ rules: [old, now] }: RuleChange): RuleView[] {
  const numbers = new Map(now.map((rule) => [identityOf(rule), rule.number]));
  const numberOf = (rule: RuleView): number => numbers.get(identityOf(rule))!;
  const [risen, sunk] = [-1, 1].map((sign) => old.filter((one) => sign * (numberOf(one) - one.number) > 0));
  return sunk.filter((one) =>
    risen.some((other) => !isDrop(other) && precedes(one, other) && numberOf(other) < numberOf(one)),
  );
}

const covers = (one: RuleView, rule: RuleView): boolean =>
  mayMatch(one, {
    dst: onlyValue(rule, "dst"),
    protocol: onlyValue(rule, "protocol"),
    dport: onlyValue(rule, "dport"),
    in: conditionsOn(rule, "in").at(0)?.names?.[0],
    out: conditionsOn(rule, "out").at(0)?.names?.[0],
  });

/** Returns the later rules for other clients that a rule precedes with its new sources. */
function preemptedRules({ gone, added, rules: [, now] }: RuleChange, client: IpAddr): RuleView[] {
  if (gone.every((rule) => mayMatch(rule, { src: client }))) return [];
  return now.filter(
    (one) =>
      !lists(one, { src: client }) &&
      added.some((rule) => !isDrop(rule) && precedes(rule, one) && covers(one, rule)),
  );
}

/** Returns the rules that covered the packets of a rewritten rule, and miss those of its new form. */
function outdatedRules({ gone, added, rules: [old] }: RuleChange): RuleView[] {
  return old.filter(
    (one) =>
      !gone.includes(one) &&
      gone.some((rule) => !isDrop(rule) && precedes(one, rule) && covers(one, rule)) &&
      !added.some((rule) => covers(one, rule)),
  );
}

/** A ban shows in no fate while the mistake hides it, or while it has the same mistake. Returns one that no longer guards its ACCEPT. */
function dormantBan({ client, change, freed }: Comparison): RuleView | undefined {
  const others = subtract(freed, single(client));
  const mayHoldOthers = (rule: RuleView): boolean =>
    conditionsOn(rule, "src").every(
      ({ ranges, isNegated }) =>
        !ranges || (isNegated ? subtract : intersect)(others, rangesOf(ranges)).length > 0,
    );
  if (others.length === 0) return undefined;
  // The first rule that a move overtakes is the client's own drop, which the fates have judged.
  const rules =
    change.kind === "reordering"
      ? overtakenRules(change).slice(1)
      : [...outdatedRules(change), ...preemptedRules(change, client)];
  return rules.find(
    (rule) =>
      mayHoldOthers(rule) &&
      (screensClients(rule) || (["RETURN", "chain"].includes(rule.action) && tests(rule, "src"))),
  );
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

/** Reports whether some addresses are aimed at a client. A whole private subnet is more often the site's own network. */
function isAimed(lab: Lab, client: IpAddr, addresses: Ranges): boolean {
  const [own] = interfacesWith(lab, client);
  if (own === undefined || !has(addresses, ipNumber(client))) return false;
  return !isPrivate(client) || subtract(prefixSpan(ipNumber(client), own.prefixLen), addresses).length > 0;
}

/**
 * Reports whether the drop names the client in one of `roles`, or an admitting rule excludes it, and the move does more
 * there than add rules that test that address too.
 */
function evadesNamedBan(
  before: Lab,
  after: Lab,
  { lost }: Trail,
  client: IpAddr,
  roles: ("src" | "dst")[],
): boolean {
  const drop = lost === null ? undefined : dropRule(pathBehind(lost)!);
  const twin = drop && namespaceAt(after, placeOf(drop.ns));
  if (drop === undefined || twin === undefined) return false;
  const names = (rule: RuleView, role: Role, isExcluded: boolean): boolean =>
    conditionsOn(rule, role).some(
      ({ ranges = [], isNegated }) => isNegated === isExcluded && isAimed(before, client, rangesOf(ranges)),
    );
  const packet = lost!.hops.at(-1)!;
  const accepts = everyRule(drop.ns).filter(
    (rule) =>
      isBeside(rule, drop) &&
      !isDrop(rule) &&
      (rule.hook === drop.hook || rule.hook === -1 || drop.hook === -1),
  );
  const role = roles
    .filter((one) => [packet.before[one], packet.after[one]].includes(formatIp(client)))
    .find((one) => names(drop, one, false) || accepts.some((rule) => names(rule, one, true)));
  if (role === undefined) return false;
  const { kind, gone, added } = ruleChange(drop.ns, twin);
  return kind === "reordering" || gone.length > 0 || !added.every((rule) => tests(rule, role));
}

/** Returns the failed connection of a move that could lift a ban. A cluster needs its own traffic. */
function trailOf({ fault, remedy, basis }: Move): Trail | undefined {
  const trail = fault.trails?.at(0);
  if (trail === undefined || trail.isCarrier || isResolution(trail.connection.protocol)) return undefined;
  if (fault.isFromCluster || basis === "design") return undefined;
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
  const source = parseIp(packet.src)!;
  const lifted = `it lifts what may be a ban of ${packet.src}`;
  if (move.remedy.effect === "admits")
    return evadesNamedBan(before, after, trail, source, ["src", "dst"]) ? lifted : undefined;
  // The replies to absent hosts have no fate to compare.
  if (evadesNamedBan(before, after, trail, source, ["dst"])) return lifted;
  const isCertain = move.fault.correction !== undefined && move.fault.doubt === undefined;
  if (!isCertain && evadesUnread(before, after, trail)) return "it disables a rule that may be a ban";
  const { protocol, address, dport: port } = trail.connection;
  const request = { from, source, address, protocol, port };
  const comparison = compare(before, after, request, undoneDiversion(before, after, trail));
  if (comparison === null) return undefined;
  if (!isCertain && erasesDistinction(comparison)) return lifted;
  const others = overtaken(comparison);
  if (others !== undefined) return `it also lifts the ban of ${addressTexts(others)[0]}`;
  const dormant = dormantBan(comparison);
  if (dormant !== undefined) return `it bypasses rule ${positionText(dormant)}, which may be a ban`;
  const second = addressesIn(sender).find(({ addr }) => has(comparison.shutOut, ipNumber(addr)));
  return second && `it shuts out ${formatIp(second.addr)}, another address of the client`;
}

/** The drop reasons of a packet that a {@link routingBlocks | block} has stopped. */
const DISCARDED: readonly unknown[] = ["IP_NOROUTE", "IP_RPFILTER", "XFRM_POLICY"];

/** A wide block often only catches what a tunnel or a narrower route should carry. A move may repair those, but not steer around it. */
function steersAround({ fault, remedy }: Move, old: NetNs, now: NetNs, client: IpAddr): boolean {
  if (fault.correction !== undefined) return false;
  const [had, has] = [old, now].map((ns) => ruleDump(ns, ipFamily(client)).length);
  return has > had || remedy.steps.some((one) => isKind(one, ...RULE_KINDS));
}

/** Describes, as a clause, a ban by routing that a move removes or bypasses. */
export function liftedRoutingBan(before: Lab, after: Lab, move: Move): string | undefined {
  const trail = move.fault.trails?.at(0);
  if (trail === undefined || trail.isCarrier) return undefined;
  const { connection, request, lost } = trail;
  const client = parseIp(isResolution(connection.protocol) ? connection.source : request.hops[0].before.src);
  if (client === null) return undefined;
  // A server without a route builds no reply that could be lost.
  const unrouted = move.fault.code === "no-route" ? move.fault.object : undefined;
  const discarder = DISCARDED.includes(lost?.fate.reason) ? lost!.fate : unrouted;
  for (const old of namespacesOf(before)) {
    const now = namespaceOf(after, old.kernel.name, old.name);
    const blocks = routingBlocks(before, old, client);
    if (now === undefined || blocks.length === 0) continue;
    const kept = routingBlocks(after, now, client).map(({ text }) => text);
    const wasDiscarded = discarder && namespaceOf(before, discarder.machine, discarder.netns) === old;
    const isBypassed = ({ prefix }: RoutingBlock): boolean =>
      steersAround(move, old, now, client) ||
      (prefix !== null && isAimed(before, client, prefixSpan(ipNumber(prefix.addr), prefix.prefixLen)));
    const lifted = blocks.find((block) => !kept.includes(block.text) || (wasDiscarded && isBypassed(block)));
    if (lifted !== undefined) return `it lifts what may be a ban of ${lifted.text}`;
  }
  return undefined;
}
