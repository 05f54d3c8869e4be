/** Recognizes the routing mesh by what a node's rules do, because Docker's releases put them in different chains. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { addressesIn } from "../../lab/network/underlay.ts";
import { onlyValue } from "../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import type { PortConfig } from "../../swarm/api/objects.ts";

/** Returns the published port for which Docker would write a rule; none unless the rule selects one of TCP or UDP. */
export function portOfRule(rule: RuleView): PortConfig[] {
  const [protocol, port] = [protoName(onlyValue(rule, "protocol") ?? 0), onlyValue(rule, "dport")];
  if (port === undefined || (protocol !== "tcp" && protocol !== "udp")) return [];
  const targetPort = rule.nat?.minPort || port;
  return [{ protocol, publishedPort: port, targetPort, mode: "host", hostIp: onlyValue(rule, "dst") ?? 0 }];
}

/** Returns the namespace that balances the mesh ports of a host, if it has one. */
export const ingressSandboxOf = (host: NetNs): NetNs | null => host.kernel.findNs("ingress_sbox") ?? null;

/**
 * Returns a test for the DNAT rules of a host that belong to the routing mesh. They keep the port, and lead to
 * the ingress sandbox. If the sandbox has lost its address, the ports that it marks for IPVS still show them.
 */
export function meshRuleTest(host: NetNs): (rule: RuleView) => boolean {
  const sandbox = ingressSandboxOf(host);
  if (sandbox === null) return () => false;
  const addresses = addressesIn(sandbox).map(({ addr }) => addr);
  const marked = rulesOf(sandbox, "mangle");
  return (rule) => {
    const [protocol, port] = [onlyValue(rule, "protocol"), onlyValue(rule, "dport")];
    if (rule.action !== "DNAT" || rule.nat === null || (rule.nat.minPort || port) !== port) return false;
    const isMarked = (mark: RuleView): boolean =>
      onlyValue(mark, "protocol") === protocol && onlyValue(mark, "dport") === port;
    return port !== undefined && (addresses.includes(rule.nat.minAddr) || marked.some(isMarked));
  };
}
