/** A cluster whose two nodes have a router between them, and short forms of its results. */

import { expect } from "vitest";
import { combine } from "../../../src/check/duties/duties.ts";
import type { CheckResult } from "../../../src/check/duties/finding.ts";
import { checkCluster } from "../../../src/check/kubernetes/check.ts";
import { inspectNode, inspectNodePorts } from "../../../src/check/kubernetes/inspection.ts";
import { checkSubnets } from "../../../src/check/kubernetes/subnets.ts";
import { ClusterState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { startCluster } from "../../support/cluster.ts";
import { findingText } from "../labs.ts";

export const start = (...commands: string[]) =>
  startCluster({
    orchestrator: "kubernetes",
    sites: 2,
    settings: { kubernetes: { "control-plane": "n1" } },
    commands,
  });

export const check = (one: Lab) => checkCluster(one, one.orchestrators.nodes());
export const matching = (patterns: readonly RegExp[]) => patterns.map((one) => expect.stringMatching(one));

export const remarks = ({ findings, doubts, warnings = [] }: Omit<CheckResult, "nodes">): string[] => [
  ...findings.map((one) => `${one.duty} ${findingText(one)}`),
  ...doubts.map(({ what }) => `doubt: ${what}`),
  ...warnings.map((one) => `warning: ${one}`),
];

export function inspection(one: Lab) {
  const cluster = new ClusterState(one, one.orchestrators.nodes());
  const node = cluster.node("n2")!;
  return combine([
    ...inspectNode(cluster, node),
    ...checkSubnets(cluster, node),
    ...inspectNodePorts(node.frontends),
  ]);
}

export const inspected = (one: Lab): string[] => remarks(inspection(one));
