/** The parameters with which a user moves the workloads of a lab on sites. */

import { stringify } from "yaml";
import { wildcardNames } from "../lab/file/expectation.ts";
import { RESULT_COLUMNS } from "../lab/file/parameters.ts";
import { freeName } from "../repair/shell/lasting.ts";
import { shortList } from "../util/list-text.ts";
import type { LabPlan, Place } from "./plan.ts";
import type { Layout } from "./sites/layout.ts";

/** The value that leaves a workload to its own constraints. */
const AUTO = "auto";

/** The wildcards that the text around a plan's own uses. */
const RESERVED = /^(?:profile|(?:\w+-)?token|server\d+)$/;

/**
 * Returns the shell function `move`, which reads a site or a node from `$to`. The first two commands prepare
 * the last for a site and for a node.
 */
export const moveFunction = ({ sites }: Layout, forSite: string, forNode: string, apply: string): string =>
  [
    `move() { case $to in ${AUTO}) return ;;`,
    `[a-${sites.at(-1)!.letter}]) ${forSite} ;;`,
    `*) ${forNode} ;;`,
    `esac; ${apply}; }`,
  ].join(" \\\n    ");

/** Returns the parameter of each workload. Its name must not occur as a wildcard, because its value would replace that. */
export function parametersOf({
  placed,
  files,
  settings,
  setup,
  requests,
  inside,
}: LabPlan): Map<string, string> {
  const taken = new Set([
    ...RESULT_COLUMNS,
    ...wildcardNames(JSON.stringify([[...files], settings, setup, requests, inside])),
  ]);
  const nameOf = (workload: string): string => {
    const own = workload.replace(/[^\w-]/g, "-").replace(/^(?![a-z])/i, "at-");
    const first = taken.has(own) || RESERVED.test(own) ? `${own}-at` : own;
    const name = freeName(first, (one) => taken.has(one));
    taken.add(name);
    return name;
  };
  return new Map([...(placed?.keys() ?? [])].map((workload) => [workload, nameOf(workload)]));
}

export const nodesText = ({ nodes }: Place, { network }: LabPlan): string =>
  nodes.length === network.addresses.size ? "any" : shortList(nodes) || "none";

/** Returns the key `parameters` of the front matter; nothing for a lab without sites. */
export function parameterLines(plan: LabPlan): string[] {
  const lines = [...parametersOf(plan)].map(([workload, name]) => {
    const place = plan.placed!.get(workload)!;
    const note = `${nodesText(place, plan)}${place.isGuess ? " (a guess)" : ""}`;
    return `  ${stringify({ [name]: AUTO }).trim()} # ${note}`;
  });
  if (lines.length === 0) return [];
  return [
    `# To move a workload, replace ${AUTO} with a site (b) or a node (b1). The comments`,
    `# have the nodes that ${AUTO} allows.`,
    "parameters:",
    ...lines,
  ];
}
