/** What the dumps of Kubernetes nodes show of the paths between them, beyond what probes can. */

import { checkDuplicateAddresses } from "../check/duplicate-addresses.ts";
import type { CheckResult } from "../check/finding.ts";
import { checkGateways } from "../check/unseen-gateways.ts";
import type { ClusterState } from "./causes/cluster-state.ts";

export function checkDumpedPaths(
  cluster: ClusterState,
): Required<Pick<CheckResult, "findings" | "doubts" | "warnings" | "unprobed">> {
  const { lab } = cluster;
  const members = cluster.nodes.map(({ member }) => member);
  const duplicates = checkDuplicateAddresses(lab, members, () => false);
  const { findings, doubts, unproven } = checkGateways(lab, members, false);
  return {
    findings: [...duplicates.findings, ...findings],
    doubts,
    warnings: duplicates.warnings,
    unprobed: unproven,
  };
}
