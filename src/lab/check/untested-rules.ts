/** Names the firewall rules and queues whose effect on the cluster no probe shows, because probes are few and small. */

import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { CT_STATE_NAMES } from "../../engine/netfilter/xt/ct-states.ts";
import { XT_CONNTRACK_STATE } from "../../engine/netfilter/xt/match/conntrack.ts";
import { INV_FLAGS } from "../../engine/netfilter/xt/match/tcp.ts";
import type { MatchSpec } from "../../engine/netfilter/xt/matches.ts";
import { Netem } from "../../engine/sched/netem.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { TCP_ACK, TCP_PSH } from "../../engine/wire/tcp.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";
import { shortList } from "../reach/wording.ts";
import { lists, mayMatch, tests } from "../rules/conditions.ts";
import { dropsByChance, isBeside, positionText, type RuleView, rulesOf } from "../rules/view.ts";
import { listenersFor } from "./servers.ts";
import { counts } from "./tunnel-rate.ts";

const SSH_PORT = 22;

/** Reports whether a match selects a segment with data, and not the SYN of a probe. */
function selectsData(match: MatchSpec): boolean {
  if (match.name === "conntrack")
    return (
      (match.flags & ~match.invert & XT_CONNTRACK_STATE) !== 0 &&
      (match.states & CT_STATE_NAMES.get("ESTABLISHED")!) !== 0
    );
  if (match.name !== "tcp" || match.flagMask === 0) return match.name === "string";
  return (((TCP_ACK | TCP_PSH) & match.flagMask) === match.flagCmp) !== ((match.invert & INV_FLAGS) !== 0);
}

/** Reports whether a rule may drop the segments that follow a handshake. A probe ends with the reply to its SYN. */
function dropsData(rule: RuleView): boolean {
  const { origin, action } = rule;
  const state = "ESTABLISHED";
  if ((action !== "DROP" && action !== "REJECT") || !mayMatch(rule, { state })) return false;
  const isSelective =
    lists(rule, { state }) || (origin.tool === "iptables" && origin.rule?.spec.matches.some(selectsData));
  // Most firewalls accept such segments first. The last rule of kube-proxy's chain comes too late for that.
  const acceptsFirst = (other: RuleView): boolean =>
    isBeside(other, rule) &&
    (other.chain === rule.chain ? other.number < rule.number : !other.chain.startsWith("KUBE-")) &&
    other.action === "ACCEPT" &&
    other.conditions.length === 1 &&
    lists(other, { state });
  return isSelective === true && !rulesOf(rule.ns, rule.stage).some(acceptsFirst);
}

function subjectOf(rule: RuleView): string | undefined {
  if (counts(rule) || tests(rule, "connlimit")) return "many connections";
  if (dropsData(rule)) return "the data of connections";
  return tests(rule, "length") ? "large packets" : undefined;
}

/** A rule that accepts up to a limit leaves the rest to a later one. A limit on a jump usually leads to logging. */
const decides = ({ action }: RuleView): boolean => ["ACCEPT", "DROP", "REJECT", "RETURN"].includes(action);

const limitsSenders = (rule: RuleView): boolean =>
  rule.action === "chain" && tests(rule, "recent", "connlimit");

/** Returns the ports that the nodes publish or listen on. A limit on logins is usual, and none of the cluster's concern. */
function clusterPorts(lab: Lab): number[] {
  const ports = lab.orchestrators
    .clusters()
    .flatMap(([one, nodes]) =>
      nodes.flatMap(({ machine }) => [
        ...(one.publishedPorts?.(machine) ?? []),
        ...listenersFor(lab, machine.hostNs, 4),
      ]),
    );
  return [
    ...new Set(ports.flatMap(({ protocol, port }) => (protocol === "tcp" && port !== SSH_PORT ? port : []))),
  ];
}

/** Returns a warning for each such rule. Equal rules on several machines get one. */
export function untestedRuleWarnings(lab: Lab): string[] {
  const rules = [...lab.machines.values()]
    .flatMap(({ isOn, hostNs }) => (isOn ? [...rulesOf(hostNs, "mangle"), ...rulesOf(hostNs, "filter")] : []))
    .filter((rule) => (decides(rule) || limitsSenders(rule)) && subjectOf(rule) !== undefined);
  const ports = rules.length === 0 ? [] : clusterPorts(lab);
  return groupBy(
    rules,
    ({ origin, chain }) => `${chain} ${origin.tool === "nft" ? origin.rule!.text() : origin.rule!.text}`,
  ).flatMap((group) => {
    const [rule] = group;
    const machines = shortList([...new Set(group.map(({ ns }) => ns.kernel.name))]);
    if (dropsByChance(rule))
      return `rule ${positionText(rule)} on ${machines} drops a share of the packets that match it, which the probes can miss`;
    const state = dropsData(rule) ? "ESTABLISHED" : "NEW";
    const met = ports.filter((dport) => mayMatch(rule, { protocol: IPPROTO_TCP, dport, state }));
    if (met.length === 0) return [];
    const target =
      met.length === ports.length ? "the nodes' TCP ports" : shortList(met.map((port) => `${port}/tcp`));
    return `rule ${positionText(rule)} on ${machines} may stop ${subjectOf(rule)} at ${target}, which no probe tests; \`meshwire check --to\` measures one path`;
  });
}

/** Returns a warning for each interface whose netem loses packets. In dumps, such an interface is not modelled. */
export const lossyQueueWarnings = (lab: Lab): string[] =>
  [...lab.machines.values()].flatMap(({ name, isOn, hostNs }) =>
    (isOn ? hostNs.devices() : [])
      .filter((dev) => qdiscsOf(dev).some((qdisc) => qdisc instanceof Netem && qdisc.loss > 0))
      .map(
        (dev) => `netem on ${dev.name} of ${name} drops a share of the packets, which the probes can miss`,
      ),
  );
