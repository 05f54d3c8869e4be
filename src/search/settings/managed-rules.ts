/** Recognizes the rules that are not the operator's settings, such as those that an orchestrator has written. */

import type { Lab } from "../../lab/lab.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { lists, tests } from "../../lab/rules/conditions.ts";
import { isInRefusal, type RuleView } from "../../lab/rules/view.ts";

/** Reports whether a rule is where an orchestrator writes its own. */
export function isManaged(lab: Lab, { ns, table, chain }: RuleView): boolean {
  const { orchestrators } = lab;
  const isPublishers = orchestrators.conventions.some(
    ({ publishing }) =>
      publishing !== undefined && chain.startsWith(publishing.natChain) && chain !== publishing.userChain,
  );
  return (
    !actsAsHost(lab, ns) ||
    isPublishers ||
    orchestrators.managesRules(table) ||
    orchestrators.managesRules(chain)
  );
}

/** Docker writes its rules for encrypted overlays into the built-in chains. */
export const enforcesEncryption = (lab: Lab, rule: RuleView): boolean =>
  tests(rule, "u32", "bpf") &&
  lab.orchestrators.nodes().some(({ dataPort }) => lists(rule, { dport: dataPort }));

/** Reports whether a change of a rule can be a repair. The lab has only a placeholder for an opaque rule, which no command could name. */
export const isChangeable = (rule: RuleView): boolean =>
  rule.action !== "OPAQUE" && rule.action !== "LOG" && !tests(rule, "opaque") && !isInRefusal(rule);
