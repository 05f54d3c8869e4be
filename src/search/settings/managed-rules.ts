/** Recognizes the rules that an orchestrator has written, which are not the operator's settings. */

import type { Lab } from "../../lab/lab.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { lists, tests } from "../../lab/rules/conditions.ts";
import type { RuleView } from "../../lab/rules/view.ts";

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
