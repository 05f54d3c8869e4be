/** Names the firewall rules whose effect on the cluster no probe shows, because probes are few and small. */

import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";
import { shortList } from "../reach/wording.ts";
import { mayMatch, tests } from "../rules/conditions.ts";
import { positionText, type RuleView, rulesOf } from "../rules/view.ts";
import { listenersFor } from "./servers.ts";
import { counts } from "./tunnel-rate.ts";

const SSH_PORT = 22;

function subjectOf(rule: RuleView): string | undefined {
  if (counts(rule) || tests(rule, "connlimit")) return "many connections";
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

/** kube-proxy uses `statistic` too, but only to choose a chain. */
const dropsSome = (rule: RuleView): boolean =>
  ["DROP", "REJECT"].includes(rule.action) && tests(rule, "statistic");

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
    if (dropsSome(rule))
      return `rule ${positionText(rule)} on ${machines} drops a share of the packets that match it, which the few probes can miss`;
    const met = ports.filter((dport) => mayMatch(rule, { protocol: IPPROTO_TCP, dport, state: "NEW" }));
    if (met.length === 0) return [];
    const target =
      met.length === ports.length ? "the nodes' TCP ports" : shortList(met.map((port) => `${port}/tcp`));
    return `rule ${positionText(rule)} on ${machines} may stop ${subjectOf(rule)} at ${target}, which no probe tests; \`meshwire check --to\` measures one path`;
  });
}
