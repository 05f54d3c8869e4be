/** The checks of `meshwire check` on the paths to the control plane, and on what the nodes have learnt from it. */

import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { pathFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { controlPaths, type NodePath, nodePath } from "../../inspect/kubernetes/control-paths.ts";
import { type Probe, type ProbeLoss, runProbes, unanswered } from "../../inspect/probe/probe.ts";
import type { Cluster } from "../../kube/cluster.ts";
import type { KubeNode } from "../../kube/node/node.ts";
import { PEER_PORT } from "../../kube/plane/control-plane.ts";
import { silenceText, staleReason, staleText } from "../../lab/kubernetes/node-contact.ts";
import type { Lab } from "../../lab/lab.ts";
import { placeText } from "../../util/place-text.ts";
import { type Finding, quorumAt } from "../duties/finding.ts";
import { orderedPairs } from "../duties/focus.ts";

export function nodeProbe(...ends: Parameters<typeof nodePath>): NodePath & Probe {
  const path = nodePath(...ends);
  return { ...path, expect: (observed) => unanswered(path, observed) };
}

/** Returns the paths whose probes are lost. Virtual time passes. */
export const lostPaths = (
  lab: Lab,
  probes: readonly (NodePath & Probe)[],
): (NodePath & { loss: ProbeLoss })[] =>
  runProbes(lab, probes).flatMap((loss, i) => (loss === null ? [] : { ...probes[i], loss }));

/** The ports that the lab does not use, and that only some real clusters need. */
const OPTIONAL_PORTS = [
  { port: 2379, on: "members", use: "members need it to join and manage an embedded etcd" },
  { port: 10250, on: "nodes", use: "metrics-server needs it, and outside k3s so do kubectl logs and exec" },
] as const;

/** Returns a warning about the first blocked path to each optional port. Virtual time passes. */
export function optionalPortWarnings(lab: Lab, cluster: Cluster): string[] {
  return OPTIONAL_PORTS.flatMap(({ port, on, use }) => {
    const probes = cluster.members
      .flatMap((member) => cluster[on].map((peer) => nodeProbe(member, peer, port)))
      .filter(({ node, peer }) => node !== peer && node.isRunning && peer.isRunning);
    const [lost] = lostPaths(lab, probes);
    if (lost === undefined) return [];
    const { node, peer, loss } = lost;
    return `${node.name} cannot reach ${port}/tcp of ${peer.name} (${loss.place === null ? "" : `at ${placeText(loss.place)}: `}${loss.reason}); ${use}`;
  });
}

/** Returns a warning if members reach each other only at their public addresses. Virtual time passes. */
export function etcdAddressWarnings(lab: Lab, { members }: Cluster): string[] {
  const probes = orderedPairs(members.filter(({ isRunning }) => isRunning))
    .filter(([, peer]) => peer.address !== peer.peerAddress)
    .map(([member, peer]) => nodeProbe(member, peer, PEER_PORT, peer.address));
  const [lost] = lostPaths(lab, probes);
  if (lost === undefined) return [];
  const { node, peer } = lost;
  return [
    `${node.name} reaches ${PEER_PORT}/tcp of ${peer.name} only at its public address, which the embedded etcd of k3s does not use; keep k3s servers in one site, or connect them with a VPN`,
  ];
}

/** Virtual time passes, if the control plane is in the lab. */
export function checkControlPlane(lab: Lab, cluster: Cluster): Finding[] {
  const findings: Finding[] = [];
  const roots = new Map<KubeNode, Fault>();
  const probes = controlPaths(cluster).map(({ node, peer, port }) => nodeProbe(node, peer, port));
  for (const { node, peer, port, loss } of lostPaths(lab, probes)) {
    const cause = loss.fault;
    roots.set(node, cause);
    const finding = pathFinding(node.name, peer.name, `${port}/tcp: ${loss.reason}`, cause);
    findings.push({ ...finding, blocksControl: true });
  }
  const { outage } = cluster.plane;
  if (outage !== null) {
    const { name } = cluster.members.find(({ isRunning }) => !isRunning) ?? cluster.members[0];
    const cause = fault("overlay-state", quorumAt(name), `No node gets updates, because ${outage}`);
    const advice = "Start and connect a majority of its members, and wait 15 s.";
    return [...findings, { ends: [name], problem: outage, cause, advice }];
  }
  for (const node of cluster.nodes) {
    const reason = staleReason(cluster, node);
    const problem = reason === null ? silenceText(cluster, node) : staleText(node, reason);
    // Without members, the probes of the pod network find the uplink that is down.
    if (problem === null || (reason === null && cluster.members.length === 0)) continue;
    const cause =
      roots.get(node) ??
      fault("overlay-state", objectAt(node.name, "node"), `${node.name} gets no updates from the API server`);
    const advice = "Once the path to the API server works, the node connects again within 90 s.";
    findings.push({
      ends: [node.name],
      problem,
      cause,
      ...(roots.has(node) ? {} : { advice, isStaleState: true }),
    });
  }
  return findings;
}
