/** What the dumps of a swarm show of the paths between its nodes, beyond what probes can. */

import { checkDuplicateAddresses } from "../../check/duplicate-addresses.ts";
import type { CheckResult, Finding } from "../../check/finding.ts";
import { checkGateways } from "../../check/unseen-gateways.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";

/** `tables` are the findings about the nodes' tables. */
export function checkDumpedPaths(
  lab: Lab,
  nodes: readonly ClusterNode[],
  tables: readonly Finding[],
): Required<Pick<CheckResult, "findings" | "doubts" | "warnings" | "unprobed">> {
  const stale = tables.filter(({ isStaleState }) => isStaleState);
  const isCut = (name: string): boolean => stale.some(({ link }) => link?.to === name);
  const duplicates = checkDuplicateAddresses(lab, nodes, isCut);
  const { findings, doubts, unproven } = checkGateways(lab, nodes, stale.length === 0);
  return {
    findings: [...duplicates.findings, ...findings],
    doubts,
    warnings: duplicates.warnings,
    unprobed: unproven,
  };
}
