/** Checks the invariants of a Kubernetes cluster, and lists its traffic for `meshwire check`. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { downLinkFault } from "../../inspect/causes/link.ts";
import { isKnown } from "../../inspect/failure/failure.ts";
import { causeKey, evidenceText, type LinkFault } from "../../inspect/failure/mismatch.ts";
import { ClusterState, type NodeState } from "../../inspect/kubernetes/causes/cluster-state.ts";
import { ingressPaths } from "../../inspect/kubernetes/causes/ingress.ts";
import { checkEndpoints } from "../../inspect/kubernetes/intent.ts";
import { kubernetesReferences } from "../../inspect/kubernetes/reference-rules.ts";
import { FLANNEL_VNI } from "../../kube/node/flannel.ts";
import { gapsOf, gapText } from "../../lab/import/gaps.ts";
import { builtCluster } from "../../lab/kubernetes/built.ts";
import { isProbed } from "../../lab/kubernetes/proxy-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import { isPrivate } from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { type Doubt, RECOLLECT, skipped } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";
import type { ClusterTraffic, Invariants } from "../calls/calls.ts";
import { combine, type Evidence, faultOn, leftOpen, PROBED, warningOn } from "../duties/duties.ts";
import { byCause, type Finding } from "../duties/finding.ts";
import { type Focus, involves } from "../duties/focus.ts";
import { checkDefaultRoutes } from "../invariants/default-routes.ts";
import { checkLostRules, lacksRules } from "../invariants/host-rules.ts";
import { checkTunnelRate } from "../invariants/tunnel-rate.ts";
import { checkDumpedPaths, isMisaddressed } from "../observed/unseen-gateways.ts";
import { ClusterCalls } from "./calls.ts";
import { checkControlPlane, etcdAddressWarnings, optionalPortWarnings } from "./control-check.ts";
import { innerPrefixes } from "./external.ts";
import { inspectNode, inspectNodePorts } from "./inspection.ts";
import { withNatFindings } from "./nat-check.ts";
import { checkPodNetwork } from "./pod-network.ts";
import { checkSubnets } from "./subnets.ts";

/** Returns the reason why a node cannot be probed, or null. */
function obstacleOf({ name, dump, ns }: NodeState): Doubt | null {
  const gaps = (dump === undefined ? [] : gapsOf(dump)).filter(
    ({ section }) => section !== "xfrm" && (section !== "ipvs" || ns.device("kube-ipvs0") !== undefined),
  );
  if (gaps.length === 0) return null;
  return skipped(`${name} was not checked: its dump lacks its ${gaps.map(gapText).join(", ")}`, RECOLLECT);
}

/** The most observations that are listed for one cause, besides the first of each duty. */
const MAX_EVIDENCE = 4;

/** Omits repeated findings, and losses without a cause, which usually follow from one of the others. */
function listed(cluster: ClusterState, findings: readonly Finding[]): Finding[] {
  const known = findings.filter(({ cause }) => isKnown(cause));
  return byCause(known.length > 0 ? known : findings).flatMap((group) => {
    const { code, machine } = group[0].cause;
    // An imported node runs no kube-proxy, so its restart is no remedy that a lab could try.
    const needsAdvice = code === "no-backend" && cluster.node(machine)?.dump !== undefined;
    const advice = `restart kube-proxy on ${machine} (in k3s, the k3s service); pods keep running`;
    const some = [
      ...distinct(group, evidenceText).slice(0, MAX_EVIDENCE),
      ...distinct(group, ({ duty }) => duty),
    ];
    return distinct(some).map((one) => (needsAdvice ? { ...one, advice } : one));
  });
}

function* inspectNodes(cluster: ClusterState, nodes: readonly NodeState[]): Generator<Evidence> {
  for (const node of nodes) {
    yield* inspectNode(node);
    yield* checkSubnets(node);
    if (node.bridge?.dev.isUp === false) {
      yield* faultOn("overlay", node.name, "no pod can send or receive", downLinkFault(node.bridge.dev));
      yield* leftOpen(PROBED);
    } else if (node.bridge === undefined && node.pods.length === 0)
      yield* leftOpen(PROBED, skipped(`${node.name} has no pod to send probes from`, "start a pod on it"));
  }
  for (const { ingress, servers } of ingressPaths(cluster))
    if (typeof servers === "string")
      yield warningOn("services", `Traefik skips a rule of the Ingress ${ingress}: ${servers}`);
}

/** Reads the cluster again, because pods may have started or ended during the probes. */
function workloadOf(
  lab: Lab,
  members: readonly ClusterNode[],
  probed: readonly string[],
  altered: readonly ClusterNode[],
  links: readonly LinkFault[],
  focus: Focus,
): ClusterTraffic {
  const cluster = new ClusterState(lab, members);
  const nodes = cluster.nodes.filter(({ name }) => probed.includes(name));
  const calls = new ClusterCalls(cluster, nodes, altered);
  return {
    calls: () => calls.list(links).filter(({ from, to }) => involves(focus, from.kernel.name, to)),
    publishedPorts: calls.publishedPorts().filter(({ to }) => involves(focus, to)),
    bridges: nodes.flatMap(({ name, bridge }) => (involves(focus, name) && bridge) || []),
    floatingPorts: calls.floatingPorts().filter(({ to }) => involves(focus, to)),
    prefixes: innerPrefixes(cluster),
    isComplete: nodes.length === members.length,
    referencesOf: (name) => kubernetesReferences(cluster, name),
    exemption: (loss) => calls.exemption(loss),
  };
}

/** The rules of the `altered` nodes differ from those of their daemons. */
function* checkNodes(
  cluster: ClusterState,
  nodes: readonly NodeState[],
  altered: readonly ClusterNode[],
  focus: Focus,
): Generator<Evidence> {
  const frontends = nodes.flatMap((node) => node.frontends.filter(isProbed));
  if (frontends.length === 0)
    yield* leftOpen(
      ["services", "api", "published-ports", "tables"],
      skipped("no node has rules of kube-proxy, so no Service was checked", "use nodes that run kube-proxy"),
    );
  const endpoints = checkEndpoints(nodes);
  const members = nodes.map(({ member }) => member);
  const lost = checkLostRules(cluster.lab, altered, (name) => kubernetesReferences(cluster, name));
  yield { duty: "tables", scope: "whole", findings: lost, doubts: endpoints.doubts };
  yield* inspectNodes(cluster, nodes);
  // Real clusters often keep idle Services, and a dump does not show whether a pod is due.
  if (nodes.every(({ dump }) => dump === undefined)) yield* inspectNodePorts(frontends);
  yield* checkPodNetwork(cluster, nodes, focus);
  yield { duty: "subnets", scope: "whole" };
  // A single node has no overlay, a cluster may have no node port, and its API server may be outside the lab.
  for (const duty of PROBED) yield { duty, scope: "unused" };
  if (endpoints.findings.length === 0) return;
  // kube-proxy may have been about to apply a change, for which the probes have left it time.
  const { findings } = checkEndpoints(new ClusterState(cluster.lab, members).nodes);
  const earlier = endpoints.findings.map(causeKey);
  yield {
    duty: "tables",
    scope: "whole",
    findings: findings.filter((one) => earlier.includes(causeKey(one))),
  };
}

export function checkCluster(
  lab: Lab,
  members: readonly ClusterNode[],
  family?: IpFamily,
  focus: Focus = null,
): Invariants {
  const built = builtCluster(lab);
  const control =
    built === null ? [] : checkControlPlane(lab, built).map((one): Finding => ({ duty: "control", ...one }));
  const cluster = new ClusterState(lab, members);
  const nodes = cluster.nodes.filter(
    (node) => obstacleOf(node) === null && !(node.member.isTranslated && !isPrivate(node.member.dataPath)),
  );
  const [names, probed] = [members, nodes].map((all) => all.map(({ name }) => name));
  const probedMembers = nodes.map(({ member }) => member);
  const altered = probedMembers.filter(
    ({ name }) => involves(focus, name) && lacksRules(lab, name, () => kubernetesReferences(cluster, name)),
  );
  const evidence = [
    ...cluster.nodes
      .flatMap((node) => obstacleOf(node) ?? [])
      .flatMap((one) => leftOpen([...PROBED, "tables", "subnets"], one)),
    ...checkNodes(cluster, nodes, altered, focus),
  ];
  if (built?.members.length) evidence.push({ duty: "control", scope: "whole" });
  const dumped = checkDumpedPaths(lab, members);
  evidence.push(
    ...dumped.doubts.flatMap((one) => leftOpen(PROBED, one)),
    warningOn("overlay", ...dumped.warnings),
  );
  if (built !== null && control.length === 0)
    evidence.push(
      warningOn("control", ...etcdAddressWarnings(lab, built), ...optionalPortWarnings(lab, built)),
    );
  if (family === 6)
    evidence.push(
      ...leftOpen(PROBED, skipped("pods and Services were checked over IPv4 only", "leave out --family")),
    );
  const pods = listed(cluster, combine(evidence).findings);
  const isIndependent = ({ link }: Finding): boolean =>
    ![link?.from, link?.to].some((name) => isMisaddressed(dumped.findings, name));
  const findings =
    built === null
      ? [...dumped.findings, ...pods.filter(isIndependent)]
      : withNatFindings(lab, built, control, pods);
  const links = [
    ...evidence.flatMap((one) => one.links ?? []),
    ...findings.flatMap(({ link }) => link ?? []),
  ];
  const unprobed = names.filter((name) => dumped.unprobed.includes(name) || !probed.includes(name));
  const bridges = nodes.flatMap(({ name, bridge }) => (involves(focus, name) && bridge) || []);
  const result = combine([
    ...findings.map((one): Evidence => ({ duty: one.duty ?? "overlay", scope: "part", findings: [one] })),
    ...evidence.map(
      ({ findings: own, ...rest }): Evidence => (own?.length ? { ...rest, scope: "part" } : rest),
    ),
    ...(unprobed.length > 0 ? leftOpen(PROBED) : []),
    { duty: "encryption", scope: "unused" },
    checkDefaultRoutes(lab, bridges),
    links.length > 0 ? { duty: "rate", scope: "part" } : checkTunnelRate(lab, probedMembers, FLANNEL_VNI),
  ]);
  return {
    nodes: names,
    ...result,
    links,
    unprobed,
    workload: workloadOf(lab, members, probed, altered, links, focus),
  };
}
