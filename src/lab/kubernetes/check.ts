/** The checks of `meshwire check` on nodes of Kubernetes: settings, the pod network, and then the Services. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import { combine, type Evidence } from "../check/duties.ts";
import { checkEgress } from "../check/egress.ts";
import { type CheckResult, type Finding, RECOLLECT, skipped } from "../check/finding.ts";
import { type Focus, involves } from "../check/focus.ts";
import { checkLostRules, lacksRules, type Reference } from "../check/lost-rules.ts";
import { removeClient } from "../check/probe-client.ts";
import { checkTunnelRate } from "../check/tunnel-rate.ts";
import { isMisaddressed } from "../check/unseen-gateways.ts";
import { downLinkFault } from "../diagnosis/causes/link.ts";
import { type Attachment, isPrivate } from "../diagnosis/underlay.ts";
import { gapsOf, gapText } from "../import/gaps.ts";
import type { Lab } from "../lab.ts";
import type { ClusterNode } from "../orchestrator.ts";
import type { Doubt } from "../verdict.ts";
import { builtCluster } from "./built.ts";
import { ClusterState, type NodeState } from "./causes/cluster-state.ts";
import { checkControlPlane, etcdAddressWarnings, optionalPortWarnings } from "./control-check.ts";
import { checkDumpedPaths } from "./dumped-paths.ts";
import { hostEndpointChecks } from "./host-endpoints.ts";
import { inspectNode, inspectNodePorts } from "./inspection.ts";
import { checkEndpoints, isLeftover, unprogrammedFault } from "./intent.ts";
import { Ledger, PROBED } from "./ledger.ts";
import { withNatFindings } from "./nat-check.ts";
import { Prober } from "./prober.ts";
import {
  addProbePod,
  endpointChecks,
  ingressChecks,
  nodeChecks,
  type Probed,
  serviceChecks,
} from "./probes.ts";
import { isProbed, placeOf } from "./proxy-rules.ts";
import { kubernetesReferences } from "./reference-rules.ts";
import { checkSubnets } from "./subnets.ts";

/** Returns the reason why a node cannot be probed, or null. */
function obstacleOf({ name, dump, ns }: NodeState): Doubt | null {
  const gaps = (dump === undefined ? [] : gapsOf(dump)).filter(
    ({ section }) => section !== "xfrm" && (section !== "ipvs" || ns.device("kube-ipvs0") !== undefined),
  );
  if (gaps.length === 0) return null;
  return skipped(`${name} was not checked: its dump lacks its ${gaps.map(gapText).join(", ")}`, RECOLLECT);
}

function probeableNodes(cluster: ClusterState, ledger: Ledger): NodeState[] {
  return cluster.nodes.filter((node) => {
    const obstacle = obstacleOf(node);
    if (obstacle !== null) ledger.doubt(obstacle, ...PROBED, "tables", "subnets");
    return obstacle === null && !(node.member.isTranslated && !isPrivate(node.member.dataPath));
  });
}

/** Inspects each node, and returns the pod that sends its probes. */
function prepareNodes(cluster: ClusterState, nodes: readonly NodeState[], ledger: Ledger): Probed["clients"] {
  const clients = new Map<NodeState, Attachment>();
  for (const node of nodes) {
    inspectNode(cluster, ledger, node);
    checkSubnets(cluster, node, ledger);
    if (node.bridge?.dev.isUp === false) {
      ledger.report("overlay", node.name, "no pod can send or receive", downLinkFault(node.bridge.dev));
      for (const duty of PROBED) ledger.cover(duty, false);
      continue;
    }
    const client = node.bridge === undefined ? node.pods[0] : addProbePod(node, node.bridge);
    if (client === undefined)
      ledger.skip(`${node.name} has no pod to send probes from`, "start a pod on it", ...PROBED);
    else clients.set(node, client);
  }
  return clients;
}

function checkNodes(cluster: ClusterState, nodes: readonly NodeState[], focus: Focus, ledger: Ledger): void {
  const frontends = nodes.flatMap((node) => node.frontends.filter(isProbed));
  if (frontends.length === 0)
    ledger.skip(
      "no node has rules of kube-proxy, so no Service was checked",
      "use nodes that run kube-proxy",
      "services",
      "api",
      "published-ports",
      "tables",
    );
  const names = nodes.map(({ name }) => name);
  const endpoints = checkEndpoints(cluster, names);
  const members = nodes.map(({ member }) => member);
  const referencesOf = (name: string): Reference[] => kubernetesReferences(cluster, name);
  const altered = members.filter(
    ({ name }) => involves(focus, name) && lacksRules(cluster.lab, name, referencesOf),
  );
  for (const { where, problem, cause } of checkLostRules(cluster.lab, altered, referencesOf))
    ledger.report("tables", where, problem, cause);
  const clients = prepareNodes(cluster, nodes, ledger);
  // Real clusters often keep idle Services, and a dump does not show whether a pod is due.
  if (nodes.every(({ dump }) => dump === undefined)) inspectNodePorts(frontends, ledger);
  const probed = { cluster, nodes, frontends, clients };
  const prober = new Prober(probed, focus, ledger);
  const isBroken =
    !prober.probe(nodeChecks(probed, false), false) ||
    ledger.findings.some(({ cause }) => cause.code === "link-down");
  // A frontend that few nodes have may be left over, so the others need not have it.
  const programmed = nodes.filter((node) => node.frontends.length > 0).length;
  const distinct = groupBy(frontends, placeOf)
    .filter((group) => 2 * group.length >= programmed || !isLeftover(cluster, group[0]))
    .map(([first]) => first);
  prober.probe(
    [
      ...endpointChecks(probed),
      ...hostEndpointChecks(cluster, clients),
      ...ingressChecks(cluster, ledger),
      ...nodes
        .filter((node) => involves(focus, node.name) && unprogrammedFault(cluster, node) === null)
        .flatMap((node) => serviceChecks(probed, node, distinct, altered.includes(node.member))),
    ],
    isBroken,
  );
  if (!isBroken) prober.callNodePorts(clients);
  // A full-size probe makes the nodes learn a path MTU, so those come last.
  prober.probe(nodeChecks(probed, true), isBroken);
  for (const [{ bridge }, pod] of clients) if (bridge !== undefined) removeClient(pod);
  for (const doubt of endpoints.doubts) ledger.doubt(doubt, "tables");
  ledger.cover("tables");
  ledger.cover("subnets");
  // A single node has no overlay, a cluster may have no node port, and its API server may be outside the lab.
  for (const duty of PROBED) ledger.waive(duty);
  if (endpoints.findings.length === 0) return;
  // kube-proxy may have been about to apply a change, for which the probes have left it time.
  const { findings } = checkEndpoints(new ClusterState(cluster.lab, members), names);
  for (const { where, problem, cause } of findings)
    if (endpoints.findings.some((earlier) => earlier.cause.message === cause.message))
      ledger.report("tables", where, problem, cause);
}

export function checkCluster(
  lab: Lab,
  members: readonly ClusterNode[],
  family?: IpFamily,
  focus: Focus = null,
): CheckResult {
  const built = builtCluster(lab);
  const control = built === null ? [] : checkControlPlane(lab, built);
  const cluster = new ClusterState(lab, members);
  const ledger = new Ledger(cluster, control);
  const nodes = probeableNodes(cluster, ledger);
  checkNodes(cluster, nodes, focus, ledger);
  if (built?.members.length) ledger.cover("control");
  const dumped = checkDumpedPaths(cluster);
  for (const doubt of dumped.doubts) ledger.doubt(doubt, ...PROBED);
  for (const warning of dumped.warnings) ledger.warnings.add(warning);
  if (built !== null && control.length === 0)
    for (const warning of [...etcdAddressWarnings(lab, built), ...optionalPortWarnings(lab, built)])
      ledger.warnings.add(warning);
  if (family === 6)
    ledger.doubt(skipped("pods and Services were checked over IPv4 only", "leave out --family"), ...PROBED);
  // A loss without a cause usually follows from one of the others.
  const known = ledger.findings.filter(({ cause }) => cause.code !== "unknown");
  const pods = known.length > 0 ? known : ledger.findings;
  const isIndependent = ({ link }: Finding): boolean =>
    ![link?.from, link?.to].some((name) => isMisaddressed(dumped.findings, name));
  const findings =
    built === null
      ? [...dumped.findings, ...pods.filter(isIndependent)]
      : withNatFindings(lab, built, control, pods);
  const names = members.map(({ name }) => name);
  const links = [...ledger.links, ...findings.flatMap(({ link }) => link ?? [])];
  const unprobed = names.filter(
    (name) => dumped.unprobed.includes(name) || !nodes.some((node) => node.name === name),
  );
  if (unprobed.length > 0) for (const duty of PROBED) ledger.cover(duty, false);
  const probed = nodes.filter(({ name }) => involves(focus, name));
  const bridges = probed.flatMap(({ bridge }) => bridge ?? []);
  const evidence: Evidence[] = [
    ...ledger.evidence(findings),
    { duty: "encryption", scope: "unused" },
    checkEgress(lab, bridges, (name) => kubernetesReferences(cluster, name), findings),
    links.length > 0
      ? { duty: "rate", scope: "part" }
      : checkTunnelRate(
          lab,
          nodes.map(({ member }) => member),
        ),
  ];
  return { nodes: names, ...combine(evidence), links, unprobed };
}
