/** Finds what real probes have left untested between the nodes. */

import { type Comparison, type Observed, pairOf } from "./compare.ts";
import type { Untested } from "./types.ts";

type Gap = Omit<Untested, "nodes">;

function gapsOf(own: readonly Comparison[], skipped: Observed["skipped"], probers: number): Gap[] {
  if (probers === 0) return [{ traffic: "all traffic", reason: "no probes" }];
  const decided = own.filter(({ outcome }) => outcome === "both-work" || outcome === "only-real-fails");
  const has = (role: string, protocol: string): boolean =>
    decided.some(({ observation }) => observation.role === role && observation.protocol === protocol);
  const gap = (traffic: Gap["traffic"], skip: Observed["skipped"][number] | undefined): Gap =>
    skip === undefined || skip.reason === "limit"
      ? { traffic, reason: skip ? "limit" : "no result" }
      : { traffic, reason: "tool", tool: skip.reason };
  const inOverlay = skipped.filter(({ role }) => role === "overlay" || role === "full-size");
  const gaps: Gap[] = [];
  if (!has("overlay", "tcp"))
    gaps.push(
      gap(
        "TCP",
        inOverlay.find(({ reason }) => reason !== "ping"),
      ),
    );
  if (!has("full-size", "icmp"))
    gaps.push(gap("full-size packets", inOverlay.find(({ reason }) => reason === "ping") ?? inOverlay[0]));
  const [network, control, gossip] = [
    gaps.length === 0 ? inOverlay.find(({ reason }) => reason === "limit") : undefined,
    skipped.find(({ role }) => role === "control" || role === "api"),
    skipped.find(({ role }) => role === "gossip"),
  ];
  if (network) gaps.push(gap("some networks", network));
  if (probers === 1) gaps.push({ traffic: "control ports", reason: "no probes" });
  else if (control) gaps.push(gap("control ports", control));
  if (gossip) gaps.push(gap("UDP gossip", gossip));
  return gaps;
}

/** A pair is tested if both nodes have probed, and TCP and a full-size ping have crossed its overlay. */
export function untestedBetween(
  { runs, comparisons, skipped }: Observed,
  names: readonly string[],
): Untested[] {
  const [compared, left] = [Map.groupBy(comparisons, pairOf), Map.groupBy(skipped, pairOf)];
  return names.flatMap((from, i) =>
    names.slice(i + 1).flatMap((to) => {
      const [pair, nodes] = [pairOf({ from, to }), [from, to] as const];
      const probers = nodes.filter((name) => runs.has(name)).length;
      return gapsOf(compared.get(pair) ?? [], left.get(pair) ?? [], probers).map((gap) => ({
        nodes,
        ...gap,
      }));
    }),
  );
}

/** Returns the nodes whose paths to all others the probes have decided, as far as the script's limit allows. */
export function decidedNodes(observed: Observed, names: readonly string[]): string[] {
  if (observed.runs.size === 0) return [];
  const broken = new Set(
    observed.comparisons.filter(({ outcome }) => outcome === "only-real-fails").map(pairOf),
  );
  const open = untestedBetween(observed, names).filter(
    ({ nodes: [from, to], traffic, reason }) =>
      reason !== "limit" && traffic !== "UDP gossip" && !broken.has(pairOf({ from, to })),
  );
  return names.filter((name) => !open.some(({ nodes }) => nodes.includes(name)));
}
