/** Docker's own iptables rules drop a packet. */

import { xfrmPolicyDump } from "../../../engine/ctl/xfrm.ts";
import { splitArgs } from "../../../engine/iptables-cli/restore.ts";
import type { RuleSpec } from "../../../engine/netfilter/rule-spec.ts";
import { saveRule } from "../../../engine/netfilter/xt/save-rule.ts";
import { ipFamily } from "../../../engine/wire/ip-address.ts";
import { ENCRYPTION_MARK } from "../../../swarm/profile/firewall-rules.ts";
import { wrongSourceFault } from "../../diagnosis/causes/node-address.ts";
import { type Failure, type Fault, fault } from "../../diagnosis/failure.ts";
import { iptables, remedy, restoration } from "../../diagnosis/remedy.ts";
import { insertion } from "../../diagnosis/rule-edits.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { tests } from "../../rules/conditions.ts";
import { dropRule, positionText, type RuleView, rulesAt, rulesOf } from "../../rules/view.ts";
import { dockerRestart } from "../state.ts";

/** Returns the matches that select the VXLAN packets of one network. Docker's rules to mark and to drop them share those. */
const selectorOf = ({ ip, matches }: RuleSpec): string =>
  saveRule({ ip, matches: matches.filter(({ name }) => name !== "policy"), target: null });

/** Returns the specification of a rule that marks packets for IPsec, as Docker's do. */
function markingSpec({ origin }: RuleView): RuleSpec | undefined {
  const spec = origin.tool === "iptables" ? origin.rule?.spec : undefined;
  return spec?.target?.name === "MARK" && spec.target.mark === ENCRYPTION_MARK ? spec : undefined;
}

const markRules = ({ machine, dataPath }: ClusterNode): RuleSpec[] =>
  rulesOf(machine.hostNs, "mangle", ipFamily(dataPath)).flatMap(
    (rule) => (rule.chain === "OUTPUT" && markingSpec(rule)) || [],
  );

const hasMarkRule = (node: ClusterNode, selector: string): boolean =>
  markRules(node).some((spec) => selectorOf(spec) === selector);

/** Reports whether a node marks the packets of a network for IPsec. u32 compares the VNI in place, and BPF shifts it first. */
export const encryptsVni = (node: ClusterNode, vni: number): boolean =>
  markRules(node).some(({ matches }) =>
    matches.some((match) =>
      match.name === "bpf"
        ? match.program.includes(vni)
        : match.name === "u32" && match.tests.some(({ values }) => values.some(([min]) => min === vni << 8)),
    ),
  );

/**
 * Finds a drop by the rule that protects an encrypted overlay. The fault is the sender's: accepting the packet would turn
 * encryption off.
 */
export function cleartextFault(failure: Failure): Fault | null {
  const { lab, nodes, reason, wire, packet, journey, machine } = failure;
  const rule = reason === "NETFILTER_DROP" ? dropRule(packet.path) : undefined;
  if (rule?.origin.tool !== "iptables" || !tests(rule, "policy") || !tests(rule, "u32", "bpf")) return null;
  const sender = nodes.find(({ dataPath }) => dataPath === wire.saddr);
  // The IPsec policy selects only packets from the advertised address.
  if (sender === undefined)
    return (
      wrongSourceFault(failure) ??
      fault("firewall", machine, `${machine} drops cleartext VXLAN of an encrypted overlay`)
    );
  const {
    name,
    machine: { hostNs },
  } = sender;
  const symptom = `${name} sends the VXLAN of an encrypted overlay in cleartext, which the other nodes drop`;
  const restart = dockerRestart(lab, name);
  const selector = selectorOf(rule.origin.rule!.spec);
  if (!hasMarkRule(sender, selector)) {
    const append = ["-A", "OUTPUT", ...splitArgs(selector), "-j", "MARK", "--set-mark", ENCRYPTION_MARK];
    const message = `${symptom}: it lacks the rule in mangle OUTPUT with which Docker marks it for IPsec`;
    return fault("firewall", name, message, [
      restoration(iptables(hostNs, "mangle", append, wire.saddr)),
      ...restart,
    ]);
  }
  const ports = xfrmPolicyDump(hostNs).flatMap(({ spec: { sel } }) =>
    sel.daddr === wire.daddr ? sel.dport : [],
  );
  if (ports.length === 0)
    return fault("overlay-state", name, `${symptom}: it lacks Docker's IPsec policy`, restart);
  if (!ports.includes(wire.dport)) {
    const message = `${symptom}: Docker before 23.0.6 encrypts only with data path port 4789, so upgrade it or create the swarm with that port`;
    return fault("firewall", name, message);
  }
  const last = journey.hops
    .filter((hop) => hop.machine === name && hop.netns === "host")
    .flatMap(rulesAt)
    .findLast(({ action }) => action === "MARK");
  if (last === undefined)
    return fault(
      "firewall",
      name,
      `${symptom}: an earlier rule in mangle OUTPUT keeps it from Docker's MARK rule`,
    );
  if (markingSpec(last) !== undefined) return fault("overlay-state", name, symptom, restart);
  const exemption = insertion(last, { protocol: "udp", port: ["dport", wire.dport] }, "ACCEPT");
  const message = `${symptom}: rule ${positionText(last)} replaces the mark that selects it for IPsec`;
  return fault("firewall", name, message, [remedy(exemption)]);
}
