/** What the dumps of a swarm show of the paths between its nodes, beyond what probes can. */

import { checkDuplicateAddresses } from "../../check/duplicate-addresses.ts";
import type { CheckResult, Finding } from "../../check/finding.ts";
import { checkGateways, pingCommand } from "../../check/unseen-gateways.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import type { Overlay } from "../intent/overlays.ts";
import { hasIpsec } from "./reach.ts";

/** The namespaces of the load balancers have no firewall, and their files have names that a shell takes as they are. */
const BALANCER = /^[\w/.-]+\/(?:ingress_sbox|lb_\w+)$/;

/** Returns pings between the load balancers of the overlay with the most nodes. With IPsec, any overlay may be the encrypted one. */
function overlayPings(
  overlays: readonly Overlay[],
  node: ClusterNode,
  peers: readonly ClusterNode[],
): string | null {
  const commands = overlays
    .toSorted((a, b) => b.parts.length - a.parts.length)
    .flatMap(({ endpoints }) => {
      const balancers = endpoints.filter(({ ns }) => BALANCER.test(ns.path));
      const own = balancers.find((one) => one.node === node);
      const targets = balancers.filter((one) => peers.includes(one.node)).map(({ ip }) => ip);
      return own && targets.length > 0
        ? pingCommand(`nsenter --net=${own.ns.path} `, own.dev.mtu, targets)
        : [];
    });
  return (hasIpsec(node) ? commands : commands.slice(0, 1)).join(" && ") || null;
}

/** `tables` are the findings about the nodes' tables. */
export function checkDumpedPaths(
  lab: Lab,
  nodes: readonly ClusterNode[],
  overlays: readonly Overlay[],
  tables: readonly Finding[],
): Required<Pick<CheckResult, "findings" | "doubts" | "warnings" | "unprobed">> {
  const stale = tables.filter(({ isStaleState }) => isStaleState);
  const isCut = (name: string): boolean => stale.some(({ link }) => link?.to === name);
  const duplicates = checkDuplicateAddresses(lab, nodes, isCut);
  const { findings, doubts, unproven } = checkGateways(lab, nodes, {
    hasGossip: stale.length === 0,
    test: (node, peers) => overlayPings(overlays, node, peers),
  });
  return {
    findings: [...duplicates.findings, ...findings],
    doubts,
    warnings: duplicates.warnings,
    unprobed: unproven,
  };
}
