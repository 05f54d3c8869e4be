/** The netfilter rules that translated, marked or exempted a packet. `firewallFault` handles those that drop it. */

import { NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import { formatIp, type IpAddr } from "../../engine/wire/ip-address.ts";
import { dnatTargets } from "../../inspect/failure/nat-rules.ts";
import { ruleObject } from "../../inspect/failure/object.ts";
import { deletion, insertion } from "../../inspect/fix/rule-edits.ts";
import {
  entryOf,
  hostSideOf,
  interfacesWith,
  isPrivate,
  ownerOf,
  subnetText,
} from "../../lab/network/underlay.ts";
import { type RuleAction, translates } from "../../lab/rules/action.ts";
import { tests } from "../../lab/rules/conditions.ts";
import { isSourceNat, positionText, type RuleView, rulesAt, specText } from "../../lab/rules/view.ts";
import { packetNoun, type Suspect, suspect, type Visit } from "./visit.ts";

const OTHER_CHANGES: readonly RuleAction[] = [
  "MARK",
  "CONNMARK",
  "CT",
  "NOTRACK",
  "TTL",
  "TCPMSS",
  "TOS",
  "DSCP",
];

/** Returns the subnet of the machine that has an address, or the address if there is none. */
function subnetOf({ lab }: Visit, address: IpAddr): string {
  const owner = ownerOf(lab, address) ?? hostSideOf(lab, address);
  return owner === undefined ? formatIp(address) : subnetText(owner);
}

/** Reports whether the request was addressed to another machine. Otherwise, without its translation, another program would answer. */
function isIntercepted({ lab, hop }: Visit): boolean {
  const owner = ownerOf(lab, hop.before.daddr);
  return owner !== undefined && owner.machine !== hop.machine;
}

/** Source NAT between private addresses is rarely intended, unless it serves containers or a port forward. */
function isInternalSourceNat({ lab, hop: { before, after } }: Visit): boolean {
  if (before.src.startsWith("127.")) return before.dst === after.dst;
  const [source, destination] = [before.saddr, after.daddr];
  const isRouted = ownerOf(lab, source) !== undefined || hostSideOf(lab, destination) !== undefined;
  return before.dst === after.dst && isRouted && isPrivate(destination);
}

function ruleSuspect(visit: Visit, rule: RuleView): Suspect[] {
  const { hop } = visit;
  const { action } = rule;
  const removal = deletion(rule);
  const exemption = (to: IpAddr) => insertion(rule, { destinations: [subnetOf(visit, to)] }, "RETURN");
  const by = `rule ${positionText(rule)}: ${specText(rule)}`;
  if (isSourceNat(rule)) {
    // Containers have no other way out, and a route to them is seldom wanted.
    const isContainer = ownerOf(visit.lab, hop.before.saddr) === undefined;
    if (isContainer && hop.before.dst === hop.after.dst && !isInternalSourceNat(visit)) return [];
    const isUnusual = isInternalSourceNat(visit) && !tests(rule, "dst", "out");
    const predicate = `translates the source ${hop.before.src} of the ${packetNoun(visit)} for ${hop.after.dst} to ${hop.after.src}, by ${by}`;
    const found = suspect(ruleObject(rule), "firewall", isUnusual, predicate, exemption(hop.after.daddr));
    return [{ ...found, isRoutine: !isInternalSourceNat(visit) }];
  }
  if (translates(action, "destination")) {
    const isStale = interfacesWith(visit.lab, hop.after.daddr).length === 0;
    if (isStale && dnatTargets(visit.ns, hop, visit.trail.connection.protocol).length > 1) {
      const stale = `sends the request to ${hop.after.dst}, which no interface has, before another DNAT rule for the port sees it, by ${by}`;
      return [suspect(ruleObject(rule), "firewall", true, stale, removal)];
    }
    const predicate = `redirects the request for ${hop.before.dst} to ${hop.after.dst}, by ${by}`;
    // A rule for every interface and destination is meant for the host's own addresses.
    const isCatchAll = rule.hook === NF_INET_PRE_ROUTING && !tests(rule, "in", "dst");
    const entry = visit.ns.device(entryOf(visit.ns, hop));
    const undo =
      isCatchAll && entry
        ? insertion(rule, { input: (entry.master ?? entry).name, kind: "routed" }, "RETURN")
        : exemption(hop.before.daddr);
    return isIntercepted(visit) ? [suspect(ruleObject(rule), "firewall", false, predicate, undo)] : [];
  }
  const isExemption = rule.stage !== "filter" && action === "ACCEPT";
  if (!isExemption && !OTHER_CHANGES.includes(action)) return [];
  const verb = isExemption
    ? `exempts the ${packetNoun(visit)} from later rules`
    : `changes the ${packetNoun(visit)}`;
  return [suspect(ruleObject(rule), "firewall", false, `${verb}, by ${by}`, removal)];
}

/** The rules of load balancers and overlays are an orchestrator's, and no user's fault. */
export function ruleSuspects(visit: Visit): Suspect[] {
  const { lab, hop } = visit;
  if (!["host", "container"].includes(lab.orchestrators.roleOf(hop.netns))) return [];
  const own = rulesAt(hop).filter(
    ({ table, chain }) => ![table, chain].some((name) => lab.orchestrators.managesRules(name)),
  );
  return own.flatMap((rule) => ruleSuspect(visit, rule));
}
