/** Calls published ports from the lab's own clients. Their routes and sources differ from those of the nodes. */

import { isIp6 } from "../../../engine/wire/ip-address.ts";
import { groupBy } from "../../../util/group-by.ts";
import { admittedClients, asAdmitted, unadmittedDoubt } from "../../check/admitted-clients.ts";
import type { Finding } from "../../check/finding.ts";
import type { ProbeLoss } from "../../check/probe.ts";
import {
  attachmentsIn,
  contains,
  isRouter,
  routeTo,
  subnetText,
  underlayOf,
} from "../../diagnosis/underlay.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { shortList } from "../../reach/wording.ts";
import type { Doubt } from "../../verdict.ts";
import { probeNodes } from "./probes.ts";
import { findingOf, type PortCheck } from "./reach.ts";

const MAX_CLIENTS = 3;

export const portKey = ({ probe, port }: PortCheck): string => `${probe.to.name} ${port}`;

/** Returns a host of each segment that is neither a node nor a router, nor a stand-in. */
function clientsOf(lab: Lab, nodes: readonly ClusterNode[]): string[] {
  const hosts = lab.spec.machines.filter(
    ({ name, isInvented, orchestrator }) =>
      !isInvented &&
      orchestrator === undefined &&
      lab.machine(name).isOn &&
      !isRouter(lab, name) &&
      !nodes.some((node) => node.name === name),
  );
  return groupBy(hosts, ({ nics }) => nics[0]?.segment ?? "")
    .map(([{ name }]) => name)
    .slice(0, MAX_CLIENTS);
}

/** Returns the same check from a machine that need not be a node. */
export const sentBy = (lab: Lab, check: PortCheck, name: string): PortCheck => ({
  ...check,
  probe: { ...check.probe, from: { ...check.probe.to, name, machine: lab.machine(name) } },
});

/** Returns another machine on the link of the called address, or undefined. */
export const neighbourOf = (lab: Lab, { probe: { to, address } }: PortCheck): string | undefined =>
  underlayOf(lab, address).find((one) => one.machine !== to.name && contains(one, address))?.machine;

/** Reports whether the firewall of a router has stopped a probe before it reached the called node. */
export const isStoppedOnTheWay = (nodes: readonly ClusterNode[], loss: ProbeLoss | null): boolean =>
  loss?.cause === "NETFILTER_DROP" &&
  !loss.isReply &&
  !nodes.some(({ name }) => name === loss.place?.machine) &&
  !loss.packets[0].path.stops.some(({ tunnel }) => tunnel !== null);

export interface ClientCalls {
  /** The requests that reach a node, and that its reverse path filter drops. */
  readonly findings: Finding[];
  /** The labels of the ports that clients have tried, and that a router's firewall closes for all of them. */
  readonly shut: ReadonlySet<string>;
}

/** Repeats one check for each port of each node. Virtual time passes. */
export function callFromClients(
  lab: Lab,
  nodes: readonly ClusterNode[],
  checks: readonly PortCheck[],
): ClientCalls {
  const ports = groupBy(
    checks.filter(({ probe }) => probe.from !== probe.to && !isIp6(probe.address)),
    portKey,
  ).map(([first]) => first);
  const calls = clientsOf(lab, nodes).flatMap((name) =>
    ports
      .filter(({ probe }) => routeTo(lab.machine(name).hostNs, probe.address))
      .map((one) => sentBy(lab, one, name)),
  );
  const losses = probeNodes(
    lab,
    calls.map(({ probe }) => ({ ...probe, isRepeat: true })),
  );
  const findings = calls.flatMap((call, i) =>
    losses[i]?.cause === "IP_RPFILTER" && losses[i].place?.machine === call.probe.to.name
      ? findingOf(call, losses[i])
      : [],
  );
  const shut = groupBy([...calls.keys()], (i) => calls[i].port)
    .filter((group) => group.every((i) => isStoppedOnTheWay(nodes, losses[i])))
    .map(([i]) => calls[i].port);
  return { findings, shut: new Set(shut) };
}

const isStoppedByNode = ({ probe }: PortCheck, loss: ProbeLoss | null): boolean =>
  loss?.cause === "NETFILTER_DROP" &&
  !loss.isReply &&
  loss.place?.machine === probe.to.name &&
  loss.place.netns === "host" &&
  !isIp6(probe.address);

/**
 * A node's firewall may admit only some clients, such as an office. Such checks are repeated as one of them, in place.
 * Returns a warning for each, by `portKey`.
 */
export function repeatAsAdmitted(
  lab: Lab,
  nodes: readonly ClusterNode[],
  checks: PortCheck[],
  losses: (ProbeLoss | null)[],
  doubts: Doubt[],
): Map<string, string> {
  const stopped = [...checks.keys()].filter((i) => isStoppedByNode(checks[i], losses[i]));
  const warnings = new Map<string, string>();
  for (const group of groupBy(stopped, (i) => portKey(checks[i]))) {
    const { probe, port } = checks[group[0]];
    const bridges = nodes
      .flatMap(({ machine }) => attachmentsIn(machine.hostNs))
      .filter(({ dev }) => lab.orchestrators.isInternalDevice(dev));
    const clients = admittedClients(
      lab,
      { ...probe, from: probe.from.machine.hostNs },
      bridges.map(subnetText),
    );
    if (clients === null) continue;
    const repeated = asAdmitted(lab, probe.address, clients, ({ name }, source) => {
      for (const i of group) checks[i] = sentBy(lab, checks[i], name);
      return probeNodes(
        lab,
        group.map((i) => ({ ...checks[i].probe, source })),
        doubts,
      );
    });
    if (repeated === undefined) doubts.push(unadmittedDoubt(probe.to.name, port));
    for (const [n, i] of group.entries()) losses[i] = repeated?.[n] ?? null;
    warnings.set(
      portKey(checks[group[0]]),
      `the firewall of ${probe.to.name} admits only some clients to ${port}: ${shortList(clients)}`,
    );
  }
  return warnings;
}
