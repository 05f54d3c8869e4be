/** Pasted rules name the NICs of a real machine. If the lab has other names, those rules match nothing, and may still be right. */

import {
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
} from "../../engine/core/hooks.ts";
import type { Hop, Journey } from "../../engine/trace/journey.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { absentNics, isSlipFor, namingRemedy, unnamedNics } from "../../lab/absent-interfaces.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { discards, letsPass } from "../../lab/rules/action.ts";
import { valuesWith } from "../../lab/rules/clause.ts";
import { conditionsOn, mayMatch } from "../../lab/rules/conditions.ts";
import { isBeside, isSourceNat, type RuleView, rulesAt, rulesOf } from "../../lab/rules/view.ts";
import { type Doubt, guessed } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";
import type { Fault } from "../failure/failure.ts";
import type { Trail } from "../failure/trail.ts";
import { shortList } from "../reach/wording.ts";

const PROTOCOLS: Readonly<Record<string, number>> = {
  tcp: IPPROTO_TCP,
  udp: IPPROTO_UDP,
  icmp: IPPROTO_ICMP,
  icmpv6: IPPROTO_ICMPV6,
};

/** A rule whose result would change if a NIC that a packet has passed had a name which the machine lacks. */
interface Meeting {
  readonly rule: RuleView;
  readonly name: string;
  /** The name of that NIC in the lab. */
  readonly nic: string;
  readonly isNegated: boolean;
  /** The firewall of this machine has dropped the packet. */
  readonly isDropped: boolean;
}

const jumpsTo = (caller: RuleView, rule: RuleView): boolean =>
  isBeside(caller, rule) && caller.clauses.some((one) => valuesWith(one, "chain").includes(rule.chain));

function hooksAt(input: string, output: string): number[] {
  if (input === "") return [NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING];
  return [
    NF_INET_PRE_ROUTING,
    ...(output === "" ? [NF_INET_LOCAL_IN] : [NF_INET_FORWARD, NF_INET_POST_ROUTING]),
  ];
}

function meetingsAt(lab: Lab, journey: Journey, hop: Hop, isReply: boolean): Meeting[] {
  const absent = hop.netns === "host" ? absentNics(lab, hop.machine) : [];
  if (absent.length === 0) return [];
  const ns = namespaceOf(lab, hop.machine, hop.netns)!;
  const exit = hop.decisions.findLast((one) => one.kind === "route")?.dev ?? "";
  const nics = { in: hop === journey.hops[0] ? "" : hop.interfaces[0], out: exit === "lo" ? "" : exit };
  const unnamed = unnamedNics(lab, hop.machine);
  const openClauses = (rule: RuleView) =>
    (["in", "out"] as const)
      .filter((role) => unnamed.includes(nics[role]))
      .flatMap((role) =>
        conditionsOn(rule, role).flatMap((clause) => {
          const name = (clause.names ?? valuesWith(clause, role)).find((one) => absent.includes(one));
          return name === undefined ? [] : { clause, name, nic: nics[role] };
        }),
      );
  const packets = [hop.before, hop.after].flatMap(({ daddr: dst, dport }) =>
    (isReply ? ["ESTABLISHED"] : ["NEW", "DNAT"]).map((state) => {
      const { saddr: src, sport } = hop.before;
      return { ...nics, src, sport, dst, dport, state, protocol: PROTOCOLS[journey.packet.protocol] };
    }),
  );
  // Only the first packet of a connection passes the NAT rules.
  const stages = isReply ? (["mangle", "filter"] as const) : (["nat", "mangle", "filter"] as const);
  const rules = stages.flatMap((stage) => rulesOf(ns, stage, ipFamily(hop.before.daddr)));
  const verdicts = rulesAt(hop).filter(({ action }) => letsPass(action) || discards(action));
  const meets = (rule: RuleView, callees: readonly RuleView[] = []): boolean => {
    const open = openClauses(rule).map(({ clause }) => clause);
    const conditions = rule.conditions.filter((one) => !open.includes(one));
    const isEarlier = (one: RuleView): boolean =>
      isBeside(one, rule) && one.chain === rule.chain && one.number > 0 && one.number < rule.number;
    if (verdicts.some(isEarlier) || !packets.some((packet) => mayMatch({ conditions }, packet))) return false;
    if (rule.hook !== -1) return hooksAt(nics.in, nics.out).includes(rule.hook);
    return rules
      .filter((one) => jumpsTo(one, rule) && !callees.includes(one))
      .some((caller) => meets(caller, [...callees, rule]));
  };
  const isDropped = hop === journey.hops.at(-1) && journey.fate.reason === "NETFILTER_DROP";
  return rules
    .filter((rule) => rule.action !== "LOG" && openClauses(rule).length > 0 && meets(rule))
    .flatMap((rule) =>
      openClauses(rule).map(({ clause: { isNegated }, name, nic }) => ({
        rule,
        name,
        nic,
        isNegated,
        isDropped,
      })),
    );
}

const meetingsOf = (lab: Lab, trails: readonly Pick<Trail, "request" | "reply">[]): Meeting[] =>
  trails.flatMap(({ request, reply }) =>
    [request, reply ?? []]
      .flat()
      .flatMap((journey) => journey.hops.flatMap((hop) => meetingsAt(lab, journey, hop, journey === reply))),
  );

function doubtAbout(lab: Lab, meetings: readonly Meeting[]): Doubt | null {
  if (meetings.length === 0) return null;
  const machine = meetings[0].rule.ns.kernel.name;
  const names = distinct(meetings.flatMap(({ rule, name }) => (rule.ns.kernel.name === machine ? name : [])));
  return guessed(
    `the request meets rules for ${shortList(names)}, but ${machine} has no such NIC`,
    namingRemedy(lab, machine),
  );
}

/** A filter explains only a drop on its own machine, and source NAT no closed port. */
const meetingsBehind = (lab: Lab, { code, trails = [] }: Fault): Meeting[] =>
  meetingsOf(lab, trails).filter(({ rule, isDropped }) =>
    rule.stage === "filter" ? isDropped : !(isSourceNat(rule) && code === "no-listener"),
  );

/** Returns a doubt if such a rule may have caused a fault. A name that may be a slip is left to the corrections. */
export const absentNicDoubt = (lab: Lab, found: Fault): Doubt | null =>
  doubtAbout(
    lab,
    meetingsBehind(lab, found).filter(({ name, nic }) => !isSlipFor(name, nic)),
  );

/** Returns such a doubt for the rules of one machine, whatever the name. */
export const absentNicOn = (lab: Lab, found: Fault, machine: string): Doubt | null =>
  doubtAbout(
    lab,
    meetingsBehind(lab, found).filter(({ rule }) => rule.ns.kernel.name === machine),
  );

/** Returns a doubt if such a rule could stop or divert connections that work. */
export function absentNicDoubts(
  lab: Lab,
  trails: () => readonly Pick<Trail, "request" | "reply">[],
): Doubt[] {
  if (lab.spec.machines.every(({ name }) => absentNics(lab, name).length === 0)) return [];
  const mayStop = ({ rule, isNegated }: Meeting): boolean =>
    isNegated
      ? letsPass(rule.action)
      : !letsPass(rule.action) && !isSourceNat(rule) && rule.action !== "TCPMSS";
  return [doubtAbout(lab, meetingsOf(lab, trails()).filter(mayStop)) ?? []].flat();
}
