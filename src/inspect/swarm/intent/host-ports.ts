/** Tells where the ports that a node publishes must lead, and finds the DNAT rule that leads elsewhere. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { protoName } from "../../../engine/trace/comment.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { Machine } from "../../../host/machine.ts";
import { dumpOf } from "../../../lab/dumped-netns.ts";
import type { Lab } from "../../../lab/lab.ts";
import { attachmentsIn, contains, placeOf } from "../../../lab/network/underlay.ts";
import { onlyValue } from "../../../lab/rules/conditions.ts";
import { positionText, type RuleView, ruleAt, rulesOf } from "../../../lab/rules/view.ts";
import { dumpedHostPorts } from "../../../lab/swarm/dumps.ts";
import { type Fault, fault } from "../../failure/failure.ts";
import { ruleObject } from "../../failure/object.ts";
import { restoration } from "../../fix/remedy.ts";
import { deletion, natReplacement } from "../../fix/rule-edits.ts";
import { ingressSandboxOf } from "../mesh-rules.ts";
import { containersOn } from "../state.ts";
import { meshPortOf } from "./balancer.ts";

export interface HostPort {
  readonly protocol: string;
  readonly port: number;
  /** The only int32 address of the host that has the port; 0 for all. */
  readonly address: number;
  /** The container or the ingress sandbox, and its port. */
  readonly ns: NetNs;
  readonly target: number;
}

const holderOf = ({ kernel }: Machine, address: number): NetNs | undefined =>
  kernel.namespaces.find((ns) => attachmentsIn(ns).some(({ addr }) => addr === address));

const portOfRule = (rule: RuleView, ns: NetNs, address: number): HostPort[] =>
  meshPortOf(rule).map(({ proto, port }) => ({
    protocol: protoName(proto),
    port,
    address,
    ns,
    target: rule.nat?.minPort || port,
  }));

/** Docker appends the rule of a new container, so the last rule for a port is the newest. */
function portsOfRules(machine: Machine): HostPort[] {
  return rulesOf(machine.hostNs, "nat")
    .toReversed()
    .flatMap((rule) => {
      const ns =
        rule.chain === "DOCKER" && rule.nat !== null ? holderOf(machine, rule.nat.minAddr) : undefined;
      return ns === undefined ? [] : portOfRule(rule, ns, onlyValue(rule, "dst") ?? 0);
    });
}

/** Returns the IPv4 ports of a node's containers. If several match a request, the first counts. */
export function containerPortsOf(lab: Lab, machine: Machine): HostPort[] {
  const dump = dumpOf(lab, machine.name);
  if (dump === undefined)
    return containersOn(lab, machine.name).flatMap(({ ns, state, mappedPorts }) =>
      ns === null || state !== "running"
        ? []
        : mappedPorts.map(({ protocol, publishedPort: port, targetPort: target, hostIp: address = 0 }) => ({
            protocol,
            port,
            address,
            ns,
            target,
          })),
    );
  const dumped = dumpedHostPorts(dump)?.flatMap(({ path, ...port }) => {
    const ns = machine.kernel.namespaces.find((one) => one.path === path);
    return ns === undefined ? [] : { ...port, ns };
  });
  return dumped ?? portsOfRules(machine);
}

export function hostPortsOf(lab: Lab, machine: Machine): HostPort[] {
  const ns = ingressSandboxOf(machine.hostNs);
  const marks = ns === null ? [] : rulesOf(ns, "mangle").filter(({ action }) => action === "MARK");
  return [...containerPortsOf(lab, machine), ...marks.flatMap((rule) => portOfRule(rule, rule.ns, 0))];
}

/** An int32 address and a port. */
export type Destination = readonly [address: number, port: number];

const isAt = ({ ns, target }: HostPort, [address, port]: Destination): boolean =>
  port === target && attachmentsIn(ns).some(({ addr }) => addr === address);

/** Returns the port that a request has called, if the host translated it to something else than its target. */
function missedPort(
  ports: readonly HostPort[],
  protocol: string,
  called: Destination,
  actual: Destination,
): HostPort | undefined {
  const [address, port] = called;
  const intended = ports.find(
    (one) => one.protocol === protocol && one.port === port && [0, address].includes(one.address),
  );
  if (intended === undefined || actual[0] === address || isAt(intended, actual)) return undefined;
  return attachmentsIn(intended.ns.kernel.initNs).some(({ addr }) => addr === address) ? intended : undefined;
}

/** Examines the hop of a request in a node's host namespace. */
export function wrongDnatFault(lab: Lab, hop: Hop, protocol: string): Fault | null {
  const rule = hop.netns === "host" ? ruleAt(hop, "DNAT") : undefined;
  if (rule?.nat == null) return null;
  const machine = lab.machine(hop.machine);
  const [called, actual] = [hop.before, hop.after].map(({ daddr, dport = 0 }): Destination => [daddr, dport]);
  const intended = missedPort(hostPortsOf(lab, machine), protocol, called, actual);
  const bridges = attachmentsIn(machine.hostNs).filter(({ dev }) => lab.orchestrators.isContainerBridge(dev));
  const link =
    intended && attachmentsIn(intended.ns).find(({ addr }) => bridges.some((one) => contains(one, addr)));
  if (intended === undefined || link === undefined) return null;
  const isRight = (other: RuleView): boolean =>
    other.nat !== null &&
    meshPortOf(other).some(({ proto, port }) => port === intended.port && protoName(proto) === protocol) &&
    isAt(intended, [other.nat.minAddr, other.nat.minPort || intended.port]);
  const { target } = intended;
  const edit = rulesOf(machine.hostNs, "nat").some(isRight)
    ? deletion(rule)
    : natReplacement(rule, { minAddr: link.addr, maxAddr: link.addr, minPort: target, maxPort: target });
  const message = `Rule ${positionText(rule)} on ${machine.name} sends the published port ${intended.port}/${protocol} to ${formatIpPort(...actual)}, but it belongs to ${placeOf(intended.ns)}, at ${formatIpPort(link.addr, target)}`;
  return fault("firewall", ruleObject(rule), message, [restoration(edit)]);
}
