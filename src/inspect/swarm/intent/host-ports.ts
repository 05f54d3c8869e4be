/** Tells where the ports that a node publishes must lead, and finds the DNAT rule that leads elsewhere. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { Machine } from "../../../host/machine.ts";
import { dumpOf } from "../../../lab/dumped-netns.ts";
import type { Lab } from "../../../lab/lab.ts";
import { attachmentsIn, contains, placeOf } from "../../../lab/network/underlay.ts";
import { positionText, type RuleView, ruleAt, rulesOf } from "../../../lab/rules/view.ts";
import { dumpedHostPorts } from "../../../lab/swarm/dumps.ts";
import type { PortConfig, Protocol } from "../../../swarm/api/objects.ts";
import { type Fault, fault } from "../../failure/failure.ts";
import { ruleObject } from "../../failure/object.ts";
import { restoration } from "../../fix/remedy.ts";
import { deletion, natReplacement } from "../../fix/rule-edits.ts";
import { ingressSandboxOf, portOfRule } from "../mesh-rules.ts";
import { containersOn } from "../state.ts";

export interface HostPort extends PortConfig {
  /** The container or the ingress sandbox that has the target port. */
  readonly ns: NetNs;
}

const holderOf = ({ kernel }: Machine, address: number): NetNs | undefined =>
  kernel.namespaces.find((ns) => attachmentsIn(ns).some(({ addr }) => addr === address));

/** Docker appends the rule of a new container, so the last rule for a port is the newest. */
function portsOfRules(machine: Machine): HostPort[] {
  return rulesOf(machine.hostNs, "nat")
    .toReversed()
    .flatMap((rule) => {
      const ns =
        rule.chain === "DOCKER" && rule.nat !== null ? holderOf(machine, rule.nat.minAddr) : undefined;
      return ns === undefined ? [] : portOfRule(rule).map((port) => ({ ...port, ns }));
    });
}

/** Returns the IPv4 ports of a node's containers. If several match a request, the first counts. */
export function containerPortsOf(lab: Lab, machine: Machine): HostPort[] {
  const dump = dumpOf(lab, machine.name);
  if (dump === undefined)
    return containersOn(lab, machine.name).flatMap(({ ns, state, mappedPorts }) =>
      ns === null || state !== "running" ? [] : mappedPorts.map((port) => ({ ...port, ns })),
    );
  const dumped = dumpedHostPorts(dump)?.flatMap(
    ({ path, protocol, address, port, target }): HostPort | [] => {
      const ns = machine.kernel.namespaces.find((one) => one.path === path);
      const published = { protocol: protocol as Protocol, hostIp: address, publishedPort: port };
      return ns === undefined ? [] : { ...published, targetPort: target, mode: "host", ns };
    },
  );
  return dumped ?? portsOfRules(machine);
}

export function hostPortsOf(lab: Lab, machine: Machine): HostPort[] {
  const ns = ingressSandboxOf(machine.hostNs);
  const marks = ns === null ? [] : rulesOf(ns, "mangle").filter(({ action }) => action === "MARK");
  const mesh = marks.flatMap((rule) => portOfRule(rule).map((port) => ({ ...port, hostIp: 0, ns: rule.ns })));
  return [...containerPortsOf(lab, machine), ...mesh];
}

const isAt = ({ ns, targetPort }: HostPort, address: number, port: number | undefined): boolean =>
  port === targetPort && attachmentsIn(ns).some(({ addr }) => addr === address);

/** Returns the port that a request has called, if the host translated it to something else than its target. */
function missedPort(lab: Lab, { machine, before, after }: Hop, protocol: string): HostPort | undefined {
  const { daddr: address, dport } = before;
  const intended = hostPortsOf(lab, lab.machine(machine)).find(
    (one) =>
      one.protocol === protocol && one.publishedPort === dport && [0, address].includes(one.hostIp ?? 0),
  );
  if (intended === undefined || after.daddr === address || isAt(intended, after.daddr, after.dport))
    return undefined;
  return attachmentsIn(intended.ns.kernel.initNs).some(({ addr }) => addr === address) ? intended : undefined;
}

/** Examines the hop of a request in a node's host namespace. */
export function wrongDnatFault(lab: Lab, hop: Hop, protocol: string): Fault | null {
  const rule = hop.netns === "host" ? ruleAt(hop, "DNAT") : undefined;
  if (rule?.nat == null) return null;
  const machine = lab.machine(hop.machine);
  const intended = missedPort(lab, hop, protocol);
  const bridges = attachmentsIn(machine.hostNs).filter(({ dev }) => lab.orchestrators.isContainerBridge(dev));
  const link =
    intended && attachmentsIn(intended.ns).find(({ addr }) => bridges.some((one) => contains(one, addr)));
  if (intended === undefined || link === undefined) return null;
  const { publishedPort, targetPort: target } = intended;
  const isRight = (other: RuleView): boolean =>
    other.nat !== null &&
    portOfRule(other).some((one) => one.publishedPort === publishedPort && one.protocol === protocol) &&
    isAt(intended, other.nat.minAddr, other.nat.minPort || publishedPort);
  const edit = rulesOf(machine.hostNs, "nat").some(isRight)
    ? deletion(rule)
    : natReplacement(rule, { minAddr: link.addr, maxAddr: link.addr, minPort: target, maxPort: target });
  const message = `Rule ${positionText(rule)} on ${machine.name} sends the published port ${publishedPort}/${protocol} to ${formatIpPort(hop.after.daddr, hop.after.dport ?? 0)}, but it belongs to ${placeOf(intended.ns)}, at ${formatIpPort(link.addr, target)}`;
  return fault("firewall", ruleObject(rule), message, [restoration(edit)]);
}
