/** Reports the nodes that lack a kernel module, in place of the findings that follow from that. */

import type { UnfitNode } from "../../inspect/causes/kernel-module.ts";
import { endsKey, type LinkFault, localFinding } from "../../inspect/failure/mismatch.ts";
import type { CauseCode } from "../../inspect/types.ts";
import type { Finding } from "../duties/finding.ts";
import { orderedPairs } from "../duties/focus.ts";

/** The causes that describe state which a daemon could not set up. */
const CONSEQUENCES: readonly CauseCode[] = ["kernel-module", "overlay-state", "no-backend", "unknown"];

/** The duties whose traffic needs that state. */
const CALLED: readonly Finding["duty"][] = ["egress", "services", "published-ports", "api"];

function follows({ cause, ends, isStaleState, blocksControl, duty }: Finding, machine: string): boolean {
  if (blocksControl || (cause.machine !== machine && endsKey({ ends }) !== machine)) return false;
  // The restart that the module needs also restores what the orchestrator maintains.
  const isRestored = cause.remedies[0]?.steps.every(({ owner }) => owner === "orchestrator") === true;
  return (
    isStaleState === true ||
    isRestored ||
    (cause.drop === undefined && CALLED.includes(duty)) ||
    CONSEQUENCES.includes(cause.code)
  );
}

/** The ports of a node without VXLAN may be open, but it exchanges no overlay traffic with the others of its cluster. */
export function linksWithoutVxlan(unfit: readonly UnfitNode[], nodes: readonly string[]): LinkFault[] {
  const isolated = unfit.filter(({ modules }) => modules.includes("vxlan")).map(({ cause }) => cause.machine);
  return orderedPairs(nodes)
    .filter(([from, to]) => isolated.includes(from) || isolated.includes(to))
    .map(([from, to]): LinkFault => ({ from, to, state: "fails" }));
}

export function withKernelFeatures(unfit: readonly UnfitNode[], findings: readonly Finding[]): Finding[] {
  const own = unfit.map(({ modules, cause }) =>
    localFinding(`its kernel lacks ${modules.join(", ")}`, cause),
  );
  return [
    ...own.map((one): Finding => ({ ...one, duty: "kernel" })),
    ...findings.filter((finding) => !unfit.some(({ cause }) => follows(finding, cause.machine))),
  ];
}
