/** Finds the UDP flows that conntrack or IPVS holds on a backend that is gone. */

import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { oldEntryFault } from "../../inspect/causes/conntrack.ts";
import { takenPortFault } from "../../inspect/causes/published-port.ts";
import { EXPIRE_CONNECTIONS } from "../../inspect/causes/real-server.ts";
import { evidenceText } from "../../inspect/failure/mismatch.ts";
import { tiedFlowFault } from "../../inspect/swarm/causes/backend.ts";
import type { Balancer } from "../../inspect/swarm/intent/balancer.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsIn } from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { lists, mayMatch } from "../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { skipped } from "../../lab/verdict.ts";
import { COMM as PROXY } from "../../swarm/network/docker-proxy.ts";
import { distinct } from "../../util/group-by.ts";
import { type Combined, combine } from "../duties/duties.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";
import { listenersFor } from "../invariants/servers.ts";
import {
  conntrackFlows,
  ipvsFlows,
  mayContinue,
  type UdpFlow,
  unknownFlowWarnings,
} from "../invariants/udp-flows.ts";

const flowText = ({ address, port, server }: UdpFlow): string =>
  `a UDP flow for ${formatIpPort(address, port)} still leads to ${formatIp(server)}`;

type Flows = Partial<CheckLists<"findings" | "doubts" | "warnings">>;

/** Every update of a UDP service leaves such entries for five minutes. They matter only if their clients still send. */
function checkBalancer(lab: Lab, { endpoint: { ns, node }, services }: Balancer): Flows {
  if (services.length === 0 || ns.sysctl.get(EXPIRE_CONNECTIONS) !== "0") return {};
  const servers = new Set(services.flatMap(({ dests }) => dests.map(({ addr }) => addr)));
  const stale = ipvsFlows(lab, ns).filter((flow) => !servers.has(flow.server) && mayContinue(lab, flow));
  if (stale.length === 0) return {};
  const active = stale.find(({ activity = "active" }) => activity === "active");
  if (active !== undefined)
    return { findings: [{ ends: [node.name], problem: flowText(active), cause: tiedFlowFault(ns) }] };
  const what = `IPVS on ${node.name} holds UDP flows on a removed task`;
  if (stale.every(({ activity }) => activity === "idle"))
    return { warnings: [`${what}; they are idle, and expire within 5 minutes`] };
  const remedy = "install conntrack, or wait 5 minutes, and collect the dump again";
  return {
    doubts: [skipped(`${what}, and its dump does not show whether their clients still send`, remedy)],
  };
}

const isPublishing = (rule: RuleView): boolean =>
  rule.action === "DNAT" && rule.nat !== null && lists(rule, { protocol: IPPROTO_UDP });

function checkHost(lab: Lab, { name, machine: { hostNs } }: ClusterNode): Flows {
  const rules = rulesOf(hostNs, "nat").filter(isPublishing);
  if (rules.length === 0) return {};
  const own = attachmentsIn(hostNs).map(({ addr }) => addr);
  const relayed = listenersFor(lab, hostNs, 4).filter(
    ({ protocol, program }) => protocol === "udp" && program === PROXY,
  );
  const findings = conntrackFlows(lab, hostNs).flatMap((flow): Finding | [] => {
    const { address, port, server } = flow;
    const targets = rules
      .filter(
        (rule) => own.includes(address) && lists(rule, { dport: port }) && mayMatch(rule, { dst: address }),
      )
      .map(({ nat }) => nat!.minAddr);
    const isRelayed = server === address && relayed.some((one) => one.port === port);
    if (targets.length === 0 || targets.includes(server) || isRelayed || !mayContinue(lab, flow)) return [];
    // Only such entries keep gossip alive if a service publishes its port, so they must stay.
    const cause =
      takenPortFault(lab, lab.orchestrators.nodes(), { port, protocol: "udp" }) ??
      oldEntryFault(hostNs, port, formatIp(targets[0]), formatIp(server));
    return { ends: [name], problem: flowText(flow), cause };
  });
  return { findings: distinct(findings, evidenceText), warnings: unknownFlowWarnings(lab, hostNs) };
}

export function checkFlows(
  lab: Lab,
  nodes: readonly ClusterNode[],
  balancers: readonly Balancer[],
): Combined {
  const parts = [
    ...nodes.map((one) => checkHost(lab, one)),
    ...balancers.map((one) => checkBalancer(lab, one)),
  ];
  return combine(parts.map((one) => ({ duty: "tables", scope: "whole", ...one })));
}
