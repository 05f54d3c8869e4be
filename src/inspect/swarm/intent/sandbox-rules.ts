/** Compares the rules of a container or a load balancer with those that dockerd writes there. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { TCP_LISTEN } from "../../../engine/socket/sock.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import type { Lab } from "../../../lab/lab.ts";
import { realListenersOf } from "../../../lab/listeners.ts";
import { placeOf } from "../../../lab/network/underlay.ts";
import { specText } from "../../../lab/rules/view.ts";
import { CONVENTIONS } from "../../../lab/swarm/conventions.ts";
import type { PortConfig } from "../../../swarm/api/objects.ts";
import { addRedirectRules, programFwMark, setupResolverRules } from "../../../swarm/network/sandbox-rules.ts";
import { tcpSockets, udpSockets } from "../../../userland/net/socket-table.ts";
import { type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { distinctSteps, restoration } from "../../fix/remedy.ts";
import { copy, newChain } from "../../fix/rule-edits.ts";
import { chainText, missingRules, placementOf, writtenAfresh } from "../../state/missing-rules.ts";
import type { CauseCode } from "../../types.ts";
import { dockerRestart } from "../state.ts";
import type { Endpoint } from "./overlays.ts";

/** Returns the fault if `ns` lacks rules of `write`. Those that only drop or mark are not compared. */
function lostRulesFault(lab: Lab, ns: NetNs, code: CauseCode, write: (fresh: NetNs) => void): Fault | null {
  const missing = missingRules(ns, writtenAfresh(write), 4).filter(
    ({ rule: { action } }) => action !== "DROP" && action !== "MARK",
  );
  const lost = missing.map(({ rule }) => rule);
  if (lost.length === 0) return null;
  const [first] = lost;
  const machine = ns.kernel.name;
  const creations = missing
    .map(placementOf)
    .flatMap(({ rule, newChains }) => newChains.flatMap((name) => newChain(rule, name)));
  const edits = [
    distinctSteps(creations),
    // The first position overrides a rule that was changed.
    ...lost.map((rule) => copy(rule, 0)),
  ];
  const what =
    lost.length === 1
      ? `a rule that Docker writes in ${chainText(first)}: ${specText(first)}`
      : `${lost.length} rules that Docker writes in ${[...new Set(lost.map(chainText))].join(", ")}`;
  return fault(code, objectAt(ns, "lost-rules"), `${placeOf(ns)} lacks ${what}`, [
    restoration(...edits),
    ...dockerRestart(lab, machine),
  ]);
}

/** Without its SNAT rule, the replies of tasks bypass a load balancer. */
export const balancerRulesFault = (lab: Lab, { ns, ip, prefixLen }: Endpoint): Fault | null =>
  lostRulesFault(lab, ns, "firewall", (fresh) =>
    programFwMark(fresh, { vip: ip, mark: 1, ports: [], addr: ip, prefixLen, direct: false }, true),
  );

/** A task on the ingress network redirects a published port to its own, and accepts only that. */
export const taskRulesFault = (lab: Lab, { ns, ip }: Endpoint, port: PortConfig): Fault | null =>
  lostRulesFault(lab, ns, "firewall", (fresh) => addRedirectRules(fresh, ip, [port]));

/** Returns the random ports of the embedded DNS server in a namespace, or null if it has none. */
export function resolverPorts(lab: Lab, ns: NetNs): Record<"udp" | "tcp", number> | null {
  const address = CONVENTIONS.embeddedDns;
  const dumped = realListenersOf(lab, ns).filter(({ addr }) => addr === address);
  const sockets = { udp: udpSockets(ns), tcp: tcpSockets(ns).filter(({ state }) => state === TCP_LISTEN) };
  const [udp, tcp] = (["udp", "tcp"] as const).map(
    (protocol) =>
      dumped.find((one) => one.protocol === protocol)?.port ??
      sockets[protocol].find(({ rcvSaddr }) => rcvSaddr === address)?.sport,
  );
  return udp === undefined || tcp === undefined ? null : { udp, tcp };
}

/** Finds that a query, which ended at `hop`, missed the embedded DNS server for lack of its NAT rules. */
export function resolverRulesFault(lab: Lab, ns: NetNs, { after }: Hop): Fault | null {
  const ports = resolverPorts(lab, ns);
  if (ports === null) return null;
  const hasArrived = after.daddr === CONVENTIONS.embeddedDns && [ports.udp, ports.tcp].includes(after.dport!);
  const found = hasArrived
    ? null
    : lostRulesFault(lab, ns, "dns", (fresh) => setupResolverRules(fresh, ports.udp, ports.tcp));
  return found && { ...found, message: `Queries miss Docker's DNS server, because ${found.message}` };
}
