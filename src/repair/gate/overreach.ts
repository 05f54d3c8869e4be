/** Compares the tables of the kernels without and with a fix, so it does not depend on how a command is written. */

import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { neighbourDump, neighbourHasAddress } from "../../engine/ctl/neighbour.ts";
import type { FibAlias } from "../../engine/inet/fib.ts";
import { hopsOf } from "../../engine/ipv6/fib6.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { type IpAddr, ipFamily } from "../../engine/wire/ip-address.ts";
import { absentNicOn } from "../../inspect/causes/absent-nic.ts";
import { leaksPrivate } from "../../inspect/failure/internet.ts";
import { thirdPartyAdvice, thirdPartyOf } from "../../inspect/failure/machine-owner.ts";
import { isIn } from "../../inspect/failure/object.ts";
import { hopsThereAndBack } from "../../inspect/failure/trail.ts";
import {
  effectiveValue,
  GUARDS,
  guardedInterfaces,
  ownValue,
  setOnlyOn,
} from "../../inspect/fix/interface-guards.ts";
import { isKind, RULE_KINDS, runsIn, type Step, type StepKind } from "../../inspect/fix/remedy.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  interfacesWith,
  isPrivate,
  isTunnelDevice,
  matchingRoute,
  namespaceOf,
  placeOf,
  routesOf,
  routeTo,
} from "../../lab/network/underlay.ts";
import { onlyValue } from "../../lab/rules/conditions.ts";
import { everyRule, positionText, type RuleView } from "../../lab/rules/view.ts";
import { isDrop, mayBeBan } from "../../search/listers/rules.ts";
import { failedTrails, type Move, stepsOf, withSteps } from "../trial/goal.ts";
import { isDumped } from "../trial/trial.ts";
import type { Candidate } from "./gate.ts";
import { type Changed, changedIn, ruleOf } from "./rule-change.ts";
import { widerOpening } from "./scope.ts";

/** One parameter of a namespace that the fix has weakened on interfaces which the request does not need. */
interface Weakening extends Changed {
  readonly key: string;
  readonly needed: readonly string[];
  readonly others: readonly string[];
}

/** Returns the namespaces in which steps of some kinds change the user's own settings. */
function changedBy({ before, after, moves }: Candidate, ...kinds: StepKind[]): Changed[] {
  const steps = stepsOf(moves).filter((one) => isKind(one, ...kinds) && one.owner === "user");
  return changedIn(before, after, steps);
}

const changedRules = (candidate: Candidate): Changed[] => changedBy(candidate, ...RULE_KINDS);

function routeKey(route: FibAlias): string {
  const hops = hopsOf(route).map(({ gateway, dev }) => [gateway, dev.name]);
  return [route.table, route.dst, route.prefixLen, route.metric, hops].join();
}

function routesOnlyIn(ns: NetNs, other: NetNs): FibAlias[] {
  const known = new Set(routesOf(other).map(routeKey));
  return routesOf(ns).filter((route) => !known.has(routeKey(route)));
}

/** Proxy ARP or a permanent entry can supply a gateway that no interface has, and a link without ARP needs none. */
function isPresent(lab: Lab, gateway: IpAddr, dev: NetDevice): boolean {
  if (gateway === 0 || isTunnelDevice(dev) || interfacesWith(lab, gateway).length > 0) return true;
  return neighbourDump(dev.ns, ipFamily(gateway)).some(
    (one) => one.ip === gateway && neighbourHasAddress(one),
  );
}

function usesAbsentGateway({ after }: Candidate, { old, now }: Changed): boolean {
  // The gateways of a real node exist, even if they have no dump.
  const real = isDumped(after, now.kernel.name) ? routesOf(old).flatMap(hopsOf) : [];
  return routesOnlyIn(now, old)
    .flatMap(hopsOf)
    .filter(({ gateway, dev }) => !isPresent(after, gateway, dev))
    .some(({ gateway }) => !real.some((hop) => hop.gateway === gateway));
}

/** A deleted route counts too, because its packets then take a less specific one. */
function leaksPrivateRange({ before }: Candidate, { old, now }: Changed): boolean {
  const isLeaked = ({ dst, table }: FibAlias): boolean => {
    const taken = matchingRoute(now, dst, table);
    return (taken === undefined ? [] : hopsOf(taken)).some(({ dev, gateway }) => {
      const link = old.device(dev.name);
      return link !== undefined && leaksPrivate(before, dst, link, gateway);
    });
  };
  return [...routesOnlyIn(now, old), ...routesOnlyIn(old, now)].some(
    (route) => isPrivate(route.dst) && isLeaked(route),
  );
}

/** Reports whether a request for another host works only because its sender now has the address, or a correction leads back there. */
export function answersItself({ before, after, moves, trails }: Candidate): boolean {
  const [failed] = failedTrails(moves);
  if (failed === undefined) return false;
  const { at, address } = failed.connection;
  const isSender = ({ machine, netns }: Pick<Hop, "machine" | "netns">): boolean =>
    machine === at.machine && netns === at.netns;
  const isOwnIn = (lab: Lab, one: IpAddr): boolean => {
    const ns = namespaceOf(lab, at.machine, at.netns);
    return ns !== undefined && routeTo(ns, one)?.dst.type === RTN_LOCAL;
  };
  const translated = failed.request.hops.at(-1)!.after.daddr;
  if ([address, translated].some((one) => isOwnIn(before, one))) return false;
  const isTaken = isOwnIn(after, address);
  if (!isTaken && !moves.some(({ fault }) => fault.correction?.present)) return false;
  const own = trails().filter(({ connection }) => isSender(connection.at));
  return own.length === 0 ? isTaken : own.every(({ request }) => isSender(request.fate));
}

/** Reports whether a fix can work on a real network. If not, its success in the lab proves nothing about the cause. */
export function isPossible(candidate: Candidate): boolean {
  return !changedBy(candidate, "route").some(
    (changed) => usesAbsentGateway(candidate, changed) || leaksPrivateRange(candidate, changed),
  );
}

/** Returns the interfaces on which the request may need another value of a parameter. */
function neededInterfaces(candidate: Candidate, ns: NetNs, key: string): string[] {
  const failed = failedTrails(candidate.moves);
  const filtered = failed
    .flatMap(({ lost }) => lost?.fate ?? [])
    .filter((fate) => isIn(fate, ns) && fate.reason === "IP_RPFILTER")
    .flatMap((fate) => fate.interface ?? []);
  if (key === "rp_filter" && filtered.length > 0) return filtered;
  return [...failed, ...candidate.trails()]
    .flatMap(hopsThereAndBack)
    .filter((hop) => isIn(hop, ns))
    .flatMap(({ interfaces }) => interfaces)
    .map((name) => ns.device(name)?.master?.name ?? name);
}

function weakenedInterfaces({ old, now }: Changed, key: string): string[] {
  const strength = GUARDS[key];
  const remaining = guardedInterfaces(now);
  const devices = guardedInterfaces(old).filter((dev) => remaining.includes(dev));
  if (ownValue(old, "default", key) !== ownValue(now, "default", key)) devices.push("default");
  return devices.filter(
    (dev) => strength(effectiveValue(now, dev, key)) < strength(effectiveValue(old, dev, key)),
  );
}

function weakeningsOf(candidate: Candidate): Weakening[] {
  return changedBy(candidate, "sysctl").flatMap((changed) =>
    Object.keys(GUARDS).flatMap((key) => {
      const weakened = weakenedInterfaces(changed, key);
      if (weakened.length === 0) return [];
      const used = neededInterfaces(candidate, changed.now, key);
      const needed = weakened.filter((dev) => used.includes(dev));
      const others = weakened.filter((dev) => !used.includes(dev));
      return others.length === 0 ? [] : { ...changed, key, needed, others };
    }),
  );
}

/** Replaces the last step that sets a parameter with steps for the needed interfaces, and removes the earlier ones. */
function confine(moves: readonly Move[], { old, now, key, needed }: Weakening): Move[] {
  const isWide = (one: Step): boolean =>
    one.kind === "sysctl" && runsIn(one, now) && one.object.endsWith(`.${key}`);
  const last = stepsOf(moves).findLast(isWide);
  const narrow = needed.length === 0 ? [] : setOnlyOn(old, needed, key, effectiveValue(now, needed[0], key));
  const confined = (steps: readonly Step[]): Step[] =>
    steps.filter((one) => one === last || !isWide(one)).flatMap((one) => (one === last ? narrow : one));
  return moves.map((move) => withSteps(move, confined));
}

/** Returns the same fix for only the interfaces of the request; empty if it weakens no others. */
export function narrowed(candidate: Candidate): Move[] {
  const weakenings = weakeningsOf(candidate);
  if (weakenings.length === 0) return [];
  const moves = weakenings.reduce<readonly Move[]>(confine, candidate.moves);
  return moves.filter(({ remedy }) => remedy.steps.length > 0);
}

/** The lab may lack the clients that a rule keeps out, so no measurement would miss it. A correction leaves as many rules. */
function deletedBans({ before, after }: Candidate, { old, now }: Changed): RuleView[] {
  const bans = everyRule(old).filter((rule) => mayBeBan(before, rule));
  const kept = bans.length === 0 ? [] : everyRule(now).filter((rule) => mayBeBan(after, rule));
  if (kept.length >= bans.length) return [];
  const texts = new Set(kept.map(identityOf));
  return bans.filter((rule) => !texts.has(identityOf(rule)));
}

/** Returns a DROP rule that a move deletes for a client, although an exception would pass it and it closes more than one port. */
function openedDrop({ before, after }: Candidate, { fault, remedy }: Move): RuleView | undefined {
  const isPassable = fault.drop !== undefined && fault.remedies.some(({ effect }) => effect === "admits");
  if (!isPassable || remedy.effect !== undefined || fault.trails?.some(({ isCarrier }) => isCarrier))
    return undefined;
  const rule = ruleOf(before, fault.object);
  if (rule === undefined || onlyValue(rule, "dport") !== undefined) return undefined;
  return ruleOf(after, fault.object) === undefined && isDrop(rule) ? rule : undefined;
}

/** Returns, as a clause, what the new rules for a request admit besides its service. The checks of a cluster judge a plan. */
export function excessOpening(candidate: Candidate): string | undefined {
  const { before, moves } = candidate;
  const changed = changedRules(candidate);
  if (changed.length === 0 || moves.some(({ changes }) => changes !== undefined)) return undefined;
  // A service of a cluster has servers at changing addresses.
  const nodes = before.orchestrators.nodes().map(({ name }) => name);
  const hops = [...failedTrails(moves), ...candidate.trails()]
    .flatMap(({ request }) => request.hops)
    .filter(({ machine }) => !nodes.includes(machine));
  const isRestored = moves.every(({ remedy }) => remedy.isRestoration);
  return isRestored ? undefined : changed.map(({ old, now }) => widerOpening(old, now, hops)).find(Boolean);
}

/** The real machine may have the rule already, under the real name of its NIC. */
export function ruleBesideAbsentNic(candidate: Candidate): string | undefined {
  const [doubt] = changedRules(candidate)
    .filter(({ old, now }) => everyRule(now).length > everyRule(old).length)
    .flatMap(({ now }) =>
      candidate.moves.flatMap(({ fault }) => absentNicOn(candidate.before, fault, now.kernel.name) ?? []),
    );
  return doubt && `${doubt.what}; ${doubt.remedy}`;
}

export function foreignMachine({ before, moves }: Candidate): string | undefined {
  const foreign = thirdPartyOf(before, stepsOf(moves));
  return (
    foreign && `it changes ${foreign}, which seems to belong to a third party; ${thirdPartyAdvice(foreign)}`
  );
}

export function deletedBan(candidate: Candidate): string | undefined {
  const [ban] = changedRules(candidate).flatMap((one) => deletedBans(candidate, one));
  return ban && `it deletes rule ${positionText(ban)} on ${placeOf(ban.ns)}, which may be a ban`;
}

export function deletedDrop(candidate: Candidate): string | undefined {
  const [drop] = candidate.moves.flatMap((move) => openedDrop(candidate, move) ?? []);
  return drop && `it opens all that rule ${positionText(drop)} on ${placeOf(drop.ns)} drops`;
}

export function weakenedGuard(candidate: Candidate): string | undefined {
  const [weakening] = weakeningsOf(candidate);
  if (weakening === undefined) return undefined;
  const { key, others, now } = weakening;
  return `it also weakens ${key} on ${others[0] === "default" ? "new interfaces" : others[0]} of ${now.kernel.name}`;
}
