/** What the dumps of Kubernetes nodes show of the paths between them, beyond what probes can. */

import { checkDuplicateAddresses } from "../check/duplicate-addresses.ts";
import type { CheckResult } from "../check/finding.ts";
import { checkGateways, pingCommand } from "../check/unseen-gateways.ts";
import type { ClusterNode } from "../orchestrator.ts";
import type { ClusterState } from "./causes/cluster-state.ts";

export function checkDumpedPaths(
  cluster: ClusterState,
): Required<Pick<CheckResult, "findings" | "doubts" | "warnings" | "unprobed">> {
  const { lab } = cluster;
  const members = cluster.nodes.map(({ member }) => member);
  // A node reaches the bridge of another through flannel's tunnel, whatever its backend.
  const test = ({ name }: ClusterNode, peers: readonly ClusterNode[]): string | null => {
    const { tunnel, bridge } = cluster.node(name)!;
    const device = tunnel ?? bridge?.dev;
    const targets = peers.flatMap((peer) => cluster.node(peer.name)!.subnet?.addr ?? []);
    return device && targets.length > 0 ? pingCommand("", device.mtu, targets) : null;
  };
  const duplicates = checkDuplicateAddresses(lab, members, () => false);
  const { findings, doubts, unproven } = checkGateways(lab, members, { hasGossip: false, test });
  return {
    findings: [...duplicates.findings, ...findings],
    doubts,
    warnings: duplicates.warnings,
    unprobed: unproven,
  };
}
