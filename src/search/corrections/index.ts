/** Lists the corrections of the operator's own objects that may cure a fault, and chooses among those that do. */

import { ipFamily } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import { evadedPolicy } from "../../inspect/causes/ipsec.ts";
import { type Fault, isSameCause } from "../../inspect/failure/failure.ts";
import { isIn, isSameObject, objectId, ruleObject } from "../../inspect/failure/object.ts";
import { defeatsFailover } from "../../inspect/fix/floating.ts";
import { stepsKey } from "../../inspect/fix/remedy.ts";
import { isAimed } from "../../inspect/state/rule-aim.ts";
import type { Lab } from "../../lab/lab.ts";
import { isRouter, namespaceOf } from "../../lab/network/underlay.ts";
import { hasUnread, maySelectClients, tests } from "../../lab/rules/conditions.ts";
import { baseChainsBeside, everyRule, type RuleView } from "../../lab/rules/view.ts";
import { hasInventedAddress, inventedNic } from "../../lab/uplink.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { editDistance } from "../../util/suggestion.ts";
import { type Edit, withRemedyFields } from "../listers/edit.ts";
import { flowRenewal } from "../listers/old-entries.ts";
import { isDefaultDeny, isInterception } from "../listers/rules.ts";
import { Configuration } from "../settings/configuration.ts";
import { isManaged } from "../settings/managed-rules.ts";
import { confusions, icmpOfIpv4 } from "./confusions.ts";
import { copies, withCopies } from "./copies.ts";
import { isTypo, type Scene } from "./correction.ts";
import { lostOptions } from "./lost-options.ts";
import { misplaced, misplacedDenials } from "./misplaced.ts";
import { closestRules, nearMisses } from "./near-misses.ts";
import { omittedLinks } from "./omitted-links.ts";
import { omittedRoutes } from "./omitted-routes.ts";
import { omittedRules } from "./omitted-rules.ts";
import { overwrittenMarks } from "./overwritten-marks.ts";
import { isRead, packetsOf } from "./packets.ts";
import { wrongValues } from "./wrong-values.ts";

/** In a larger lab, only the routers and the machines on the packets' path are read. */
const SMALL_LAB_MACHINES = 24;

function sceneOf(lab: Lab, found: Fault): Scene | null {
  // No typo explains a full table, or what an orchestrator forbids.
  if (found.state !== undefined || found.undecided !== undefined || (found.isFromCluster && found.drop))
    return null;
  const packets = packetsOf(lab, found);
  if (found.isFromCluster && packets.some(({ drop }) => drop && isManaged(lab, drop))) return null;
  const isExamined = ({ name, isOn }: Machine): boolean =>
    lab.machines.size <= SMALL_LAB_MACHINES ||
    (isOn && isRouter(lab, name)) ||
    packets.some(({ ns }) => ns.kernel.name === name);
  const machines = [...lab.machines.values()].filter(isExamined).map(({ name }) => name);
  return packets.length === 0 ? null : { config: new Configuration(lab, machines), packets };
}

const withDoubt = (found: Fault, doubt: string): Fault => ({
  ...found,
  doubt: found.doubt === undefined ? doubt : `${found.doubt}; ${doubt}`,
});

/** Of two equal rules, either can be the mistyped one. */
function hasTwin(lab: Lab, { object, correction }: Fault): boolean {
  const ns = correction && namespaceOf(lab, object.machine, object.netns);
  return ns !== undefined && everyRule(ns).filter((one) => isSameObject(ruleObject(one), object)).length > 1;
}

/** A cure proves where a firewall drops a request, but not that its author wants that request. So this doubts such a cause. */
export function withClosestRule(lab: Lab, found: Fault): Fault {
  if (hasTwin(lab, found)) return withDoubt(found, "an equal rule may be the mistyped one");
  const scene = found.drop === undefined ? null : sceneOf(lab, found);
  if (scene === null) return found;
  // Neighbour discovery is dropped on a machine that no packet of the connection has reached.
  const policies = scene.config.settings.flatMap(({ rule }) =>
    rule?.stage === "filter" ? baseChainsBeside(rule) : [],
  );
  const drop = [...scene.packets.flatMap((one) => one.drop ?? []), ...policies].find((one) =>
    isSameObject(ruleObject(one), found.object),
  );
  if (drop === undefined || isManaged(lab, drop)) return found;
  if (isDefaultDeny(drop))
    return withDoubt(
      found,
      closestRules(scene)[0] ?? "the block may be intended, or the mistake may be in another rule",
    );
  // A cluster states which traffic it needs, but not which clients it serves.
  const isCluster = lab.orchestrators.nodes().length > 0;
  const selects = (one: RuleView): boolean =>
    maySelectClients(one) || (!isCluster && tests(one, "dst", "sport", "dport", "in", "out"));
  const isNeeded = isCluster && found.trails?.some(({ isCarrier }) => isCarrier);
  return isNeeded || !isAimed(drop, ipFamily(found.trails![0].connection.address), selects)
    ? found
    : withDoubt(found, "the rule selects this request, so the block may be intended");
}

/** Returns the drop of a fault if a rule has singled the request out, and not the firewall's default. */
export function banOf(lab: Lab, found: Fault): RuleView | undefined {
  const drops = found.drop === undefined ? [] : packetsOf(lab, found).flatMap(({ drop }) => drop ?? []);
  return drops.find(
    (one) =>
      isSameObject(ruleObject(one), found.object) &&
      (tests(one, "src", "dst", "dport") || hasUnread(one)) &&
      !isDefaultDeny(one),
  );
}

/** A rule may have a purpose that only its unread condition shows. */
function unreadDoubt({ config, packets }: Scene, { object }: Fault): string | undefined {
  const setting = config.settings.find((one) => one.rule !== undefined && isSameObject(one.object, object));
  const own = packets.filter(({ ns }) => ns === setting?.ns);
  return own.length === 0 || own.some((packet) => isRead(setting!, packet))
    ? undefined
    : "the rule has a condition that was not evaluated";
}

/** Small packets have passed an MTU black hole, so its path is right. A guess that changes the path only avoids the loss. */
function avoidsLoss({ config }: Scene, found: Fault, { fault: { doubt, object } }: Edit): boolean {
  if (found.code !== "mtu" || doubt === undefined) return false;
  const action = config.settings.find((one) => isSameObject(one.object, object))?.rule?.action;
  return action !== "ACCEPT" && action !== "TCPMSS";
}

/** Reports whether a correction for a script would name the uplink that only the lab has. */
function namesUplink(lab: Lab, { correction, object }: Fault): boolean {
  const { present, working } = correction!;
  const nic = object.netns === "host" ? inventedNic(lab) : undefined;
  const hasNic = (text: string | null): boolean => text?.split(/[ "]/).some((word) => word === nic) === true;
  return hasInventedAddress(lab, `${present} ${working}`) || (hasNic(working) && !hasNic(present));
}

/** Once NAT has taken a packet out of its IPsec policy, a change in another place only helps the cleartext on its way. */
function carriesCleartext({ packets }: Scene, { fault: { object } }: Edit): boolean {
  const leak = packets.find(
    ({ ns, before: { saddr, daddr }, after }) =>
      saddr && daddr && after.saddr && evadedPolicy(ns, { saddr, daddr }, { saddr: after.saddr, daddr }),
  );
  return leak !== undefined && !isIn(object, leak.ns);
}

/** WireGuard keeps its conntrack entry alive, so it meets a corrected NAT rule only after the removal of that entry. */
function withEntryRemoval({ packets }: Scene, edit: Edit): Edit[] {
  const { code, object } = edit.fault;
  const packet = packets.find(({ ns, isWireguard }) => isWireguard && isIn(object, ns));
  if (code !== "nat-no-mapping" || packet === undefined) return [];
  const removal = flowRenewal(packet.ns, [packet.before]);
  const steps = [...edit.steps, ...removal];
  const control = edit.control && { control: [...edit.control, ...removal] };
  return [{ ...withRemedyFields(edit, { steps }), steps, ...control }];
}

/** The most objects of one kind that are given the same value, unless theirs is a typo of it. */
const MAX_CROWD = 8;

/** Each of 400 other services would match with the request's address. So of such a crowd, only the most alike are kept. */
function withoutCrowds(sorted: readonly Edit[]): Edit[] {
  const changes = sorted.map((edit) => {
    const { object, correction } = edit.fault;
    const [present, working] = [correction!.present ?? "", correction!.working].map((text) =>
      text.split(" "),
    );
    // An addition keeps the old object, whose key has its address.
    const old =
      correction!.present === null ? object.key : present.filter((word) => !working.includes(word)).join(" ");
    const now = working.filter((word) => !present.includes(word)).join(" ");
    const key = `${object.machine} ${object.kind} ${now}`;
    return { edit, key, distance: isTypo(old, now) ? 0 : editDistance(old, now) };
  });
  const crowds = groupBy(changes, ({ key }) => key).filter(({ length }) => length > MAX_CROWD);
  const ranks = new Map(
    crowds.flatMap((crowd) =>
      crowd
        .sort((a, b) => a.edit.cost! - b.edit.cost! || a.distance - b.distance)
        .map(({ edit }, i) => [edit, i]),
    ),
  );
  return changes.flatMap(({ edit, distance }) => {
    if (distance === 0 || !ranks.has(edit)) return edit;
    return ranks.get(edit)! < MAX_CROWD ? { ...edit, isOneOfMany: true } : [];
  });
}

/** Returns the corrections for a fault, the likeliest first. The lab must be as it was at the failure. */
export function correctionsOf(lab: Lab, found: Fault): Edit[] {
  const scene = sceneOf(lab, found);
  if (scene === null) return [];
  const intended = scene.packets.flatMap(({ met }) => met).filter((rule) => isInterception(rule, found));
  const all = [
    withCopies(nearMisses),
    wrongValues,
    overwrittenMarks,
    icmpOfIpv4,
    confusions,
    lostOptions,
    misplaced,
    misplacedDenials,
    omittedRoutes,
    omittedRules,
    omittedLinks,
    copies,
  ]
    .flatMap((find) => find(scene))
    .filter((one) => !avoidsLoss(scene, found, one) && !carriesCleartext(scene, one))
    .filter(
      ({ steps, fault }) =>
        steps.length > 0 &&
        !namesUplink(lab, fault) &&
        !defeatsFailover(lab, { steps }, fault.correction) &&
        !intended.some((rule) => isSameObject(ruleObject(rule), fault.object)),
    );
  // An address that nobody answers for has this code, whichever object names it.
  const codeOf = ({ code, machine }: Fault): Fault["code"] =>
    machine === found.machine && found.code === "no-neighbour" ? found.code : code;
  const sorted = withoutCrowds(
    distinct(
      all.sort((a, b) => a.cost! - b.cost!),
      ({ steps }) => stepsKey(...steps),
    ),
  );
  return [...sorted, ...sorted.flatMap((one) => withEntryRemoval(scene, one))].map((one) => ({
    ...one,
    fault: {
      ...one.fault,
      code: codeOf(one.fault),
      trails: found.trails,
      doubt: one.fault.doubt ?? unreadDoubt(scene, one.fault),
    },
  }));
}

/** A correction of another object is a rival, unless it is this much less likely. */
const RIVAL_MARGIN = 1.5;

/** Returns the likeliest of the sorted `candidates` that works, with its rivals. */
export function bestCorrection(
  candidates: readonly Edit[],
  cures: (edit: Edit) => boolean,
): Edit | undefined {
  const works = (one: Edit): boolean => cures(one) && !(one.control && cures({ ...one, steps: one.control }));
  const best = candidates.find(works);
  if (best === undefined) return undefined;
  // A missing object can stand in for any wrong one, so that is no rival.
  const isPresent = ({ fault }: Edit): boolean => fault.correction!.present !== null;
  const others = candidates
    .slice(candidates.indexOf(best))
    .filter(
      (one) =>
        one.cost! < best.cost! + RIVAL_MARGIN &&
        (isPresent(one) || !isPresent(best)) &&
        !isSameCause(one.fault, best.fault) &&
        works(one),
    );
  const rivals = distinct(
    others.map((one) => one.fault),
    ({ object }) => objectId(object),
  );
  return rivals.length === 0 ? best : { ...best, fault: { ...best.fault, rivals } };
}
