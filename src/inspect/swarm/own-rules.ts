/** Tells Docker's rules from the user's by their form, which dumps show too. The detectors, the search and the gate all ask here. */

import { IPPROTO_SCTP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import { lists, tests } from "../../lab/rules/conditions.ts";
import { isSourceNat, type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { CONVENTIONS } from "../../lab/swarm/conventions.ts";
import { chainsOf } from "../state/missing-rules.ts";

/** The chain of one of Docker's jumps, and its target. */
const JUMP = /^(FORWARD|DOCKER(?!-USER)\S*) DOCKER(-|$)/;
const NAT_JUMP = /^(PREROUTING|OUTPUT) DOCKER(-INGRESS)?$/;

/** Why Docker has written a rule. `unpublished` protects the ports that a container does not publish, and `jump` leads to its chains. */
export type Purpose =
  "encryption" | "ingress" | "isolation" | "internal" | "icc" | "unpublished" | "masquerade" | "jump";

const fieldsOf = ({ conditions }: RuleView): string =>
  conditions
    .map(({ roles, isNegated }) => `${isNegated ? "!" : ""}${roles}`)
    .sort()
    .join(" ");

/** Reports whether a rule names one bridge of Docker. Its own chains show the bridges that an option has named. */
function isForBridge({ ns, conditions }: RuleView): boolean {
  const [out, ...others] = conditions.flatMap(({ names = [] }) => names);
  if (out === undefined || others.some((one) => one !== out)) return false;
  const hasIt = (other: RuleView): boolean => /^DOCKER(?!-USER)/.test(other.chain) && lists(other, { out });
  return CONVENTIONS.bridges.test(out) || rulesOf(ns, "filter").some(hasIt);
}

/** Returns why Docker has written a rule that stops or changes packets, or a jump to such rules, or null for any other rule. */
export function purposeOf(lab: Lab, rule: RuleView): Purpose | null {
  const { ns, table, chain, action, origin } = rule;
  const isOfVxlan = () => lab.orchestrators.nodes().some(({ dataPort }) => lists(rule, { dport: dataPort }));
  if (tests(rule, "u32", "bpf") && isOfVxlan()) return "encryption";
  if (origin.tool !== "iptables") return null;
  if (action === "chain" && table === "filter") return JUMP.test(chainsOf(rule).join(" ")) ? "jump" : null;
  // Without that condition, a jump takes the traffic for every address, and is the user's.
  if (action === "chain" && tests(rule, "dst-type"))
    return NAT_JUMP.test(chainsOf(rule).join(" ")) ? "jump" : null;
  if (action !== "DROP" && !isSourceNat(rule)) return null;
  const fields = fieldsOf(rule);
  // Docker isolates the ingress address of a task for SCTP too, which tells its rules from a user's.
  if (ns.name !== "host")
    return /^(dst protocol|protocol src)$/.test(fields) &&
      rulesOf(ns, "filter").some((other) => lists(other, { protocol: IPPROTO_SCTP }))
      ? "ingress"
      : null;
  if (!isForBridge(rule)) return null;
  if (isSourceNat(rule)) return fields === "!out src" ? "masquerade" : null;
  if (/^DOCKER-(ISOLATION|INTERNAL)/.test(chain)) return tests(rule, "src", "dst") ? "internal" : "isolation";
  if (fields === "in out" && /^(DOCKER-)?FORWARD$/.test(chain)) return "icc";
  return fields === (table === "raw" ? "!in dst" : chain === "DOCKER" && "!in out") ? "unpublished" : null;
}
