/** Finds the UDP flows that conntrack or IPVS holds on a backend that is gone. */

import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { COMM as PROXY } from "../../../swarm/network/docker-proxy.ts";
import { udpSockets } from "../../../userland/net/socket-table.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { CheckResult, Finding } from "../../check/finding.ts";
import { listenersFor } from "../../check/servers.ts";
import { conntrackFlows, ipvsFlows, type UdpFlow, unknownFlowWarnings } from "../../check/udp-flows.ts";
import { oldEntryFault } from "../../diagnosis/causes/conntrack.ts";
import { EXPIRE_CONNECTIONS } from "../../diagnosis/causes/real-server.ts";
import { attachmentsIn } from "../../diagnosis/underlay.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { namespacesOf } from "../../reach/sandbox.ts";
import { lists, mayMatch } from "../../rules/conditions.ts";
import { type RuleView, rulesOf } from "../../rules/view.ts";
import { tiedFlowFault } from "../causes/backend.ts";
import type { Balancer } from "../intent/balancer.ts";

const FIRST_EPHEMERAL_PORT = 32_768;

/** The entry of a client that has closed its random port only waits for its timeout. */
const mayContinue = (lab: Lab, { client }: UdpFlow): boolean =>
  client === undefined ||
  client.port < FIRST_EPHEMERAL_PORT ||
  namespacesOf(lab).some((ns) => udpSockets(ns).some(({ sport }) => sport === client.port));

const flowText = ({ address, port, server }: UdpFlow): string =>
  `a UDP flow for ${formatIpPort(address, port)} still leads to ${formatIp(server)}`;

function checkBalancer(lab: Lab, { endpoint: { ns, node }, services }: Balancer): Finding[] {
  if (services.length === 0 || ns.sysctl.get(EXPIRE_CONNECTIONS) !== "0") return [];
  const servers = new Set(services.flatMap(({ dests }) => dests.map(({ addr }) => addr)));
  const stale = ipvsFlows(lab, ns).find((flow) => !servers.has(flow.server) && mayContinue(lab, flow));
  return stale === undefined
    ? []
    : [{ where: node.name, problem: flowText(stale), cause: tiedFlowFault(ns) }];
}

function checkHost(
  lab: Lab,
  { name, machine: { hostNs } }: ClusterNode,
  rules: readonly RuleView[],
): Finding[] {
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
    const cause = oldEntryFault(hostNs, port, formatIp(targets[0]), formatIp(server));
    return { where: name, problem: flowText(flow), cause };
  });
  return groupBy(findings, ({ problem }) => problem).map(([first]) => first);
}

export function checkFlows(
  lab: Lab,
  nodes: readonly ClusterNode[],
  balancers: readonly Balancer[],
): Required<Pick<CheckResult, "findings" | "warnings">> {
  const isPublishing = (rule: RuleView): boolean =>
    rule.action === "DNAT" && rule.nat !== null && lists(rule, { protocol: IPPROTO_UDP });
  const hosts = nodes
    .map((node) => ({ node, rules: rulesOf(node.machine.hostNs, "nat").filter(isPublishing) }))
    .filter(({ rules }) => rules.length > 0);
  return {
    findings: [
      ...hosts.flatMap(({ node, rules }) => checkHost(lab, node, rules)),
      ...balancers.flatMap((one) => checkBalancer(lab, one)),
    ],
    warnings: [...new Set(hosts.flatMap(({ node }) => unknownFlowWarnings(lab, node.machine.hostNs)))],
  };
}
