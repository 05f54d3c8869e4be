/** The kernel modules that a swarm node needs, and the requests that fail without them. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { dumpOf } from "../../lab/dumped-netns.ts";
import { dumpedModuleState } from "../../lab/import/import-modules.ts";
import { rows } from "../../lab/import/names.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { calledServices, waitsForNode } from "../causes/kernel-module.ts";
import type { Failure } from "../failure/failure.ts";
import type { ModuleNeed } from "../failure/orchestrator.ts";
import { CONVERGE_S, disruptive, wait } from "../fix/remedy.ts";
import { restartEffect, restartStep } from "./state.ts";

const isBalancer = (netns: string): boolean => /^(?:ingress_sbox$|lb[-_])/.test(netns);

const vipsOf = (ns: NetNs): number[] =>
  ns
    .devices()
    .flatMap((dev) => addressesOf(dev).flatMap(({ local, prefixLen }) => (prefixLen === 32 ? local : [])));

/** dockerd adds a VIP to a load balancer after it has found ip_vs, and before it uses the other modules. */
const hasVip = (ns: NetNs): boolean => vipsOf(ns).length > 0;

/** Matches the rule that marks a published port in the ingress sandbox, or redirects it in a task. */
const PUBLISHED =
  /-A PREROUTING (?:-p (\w+) .*--dport (\d+) -j MARK|-d \S+\/32 -p (\w+) .*--dport (\d+) -j REDIRECT)/g;

/** Dumps have no list of services. Returns ports such as `tcp8080`. */
const dumpedPorts = (lab: Lab, nodes: readonly ClusterNode[]): string[] =>
  nodes
    .flatMap(({ name }) => dumpOf(lab, name)?.namespaces.slice(1) ?? [])
    .flatMap(({ sections }) => [...(sections.get("iptables")?.text ?? "").matchAll(PUBLISHED)])
    .map((match) => match.slice(1).join(""));

function isPublished(failure: Failure): boolean {
  const { lab, nodes, connection, request } = failure;
  const port = `${connection.protocol}${request.hops.at(-1)!.before.dport}`;
  return calledServices(failure).length > 0 || dumpedPorts(lab, nodes).includes(port);
}

const balancersOf = ({ machine }: ClusterNode): NetNs[] =>
  machine.kernel.namespaces.filter(({ name }) => isBalancer(name));

function hasRequestedIpvs(lab: Lab, node: ClusterNode, nodes: readonly ClusterNode[]): boolean {
  const dump = dumpOf(lab, node.name);
  const own = balancersOf(node);
  if (dump === undefined || dumpedModuleState(dump, "ip_vs") !== "unloaded") return own.some(hasVip);
  // Without ip_vs itself, dockerd leaves no trace of a service in its load balancers.
  const used = nodes
    .flatMap(balancersOf)
    .filter(hasVip)
    .map(({ name }) => name);
  if (dumpedPorts(lab, nodes).length > 0) used.push("ingress_sbox");
  return own.some(({ name }) => used.includes(name));
}

/** Nothing answers ARP for a VIP that the client's own load balancer lacks. */
function callsVipFrom(failure: Failure, name: string): boolean {
  const {
    nodes,
    connection,
    request: { fate },
  } = failure;
  if (fate.machine !== name || fate.netns === "host" || fate.hopAddr !== connection.address) return false;
  return (
    calledServices(failure).length > 0 ||
    nodes.flatMap(balancersOf).flatMap(vipsOf).includes(connection.address)
  );
}

export function swarmModuleNeeds(lab: Lab, node: ClusterNode, nodes: readonly ClusterNode[]): ModuleNeed[] {
  const { name } = node;
  const restart = disruptive(
    restartEffect(name),
    restartStep(lab, name),
    dumpOf(lab, name) === undefined ? wait(2 * CONVERGE_S) : [],
  );
  const isClosed = ({ request: { fate } }: Failure): boolean =>
    fate.machine === name && fate.netns === "host" && fate.reason === "NO_SOCKET";
  const vxlan: ModuleNeed = {
    modules: ["vxlan"],
    effect: "it joins no overlay network",
    daemon: "dockerd",
    restart,
    // Every node joins the ingress network, if the swarm has one.
    wasRequested: nodes.some((peer) =>
      rows(dumpOf(lab, peer.name)?.runtime.get("networks")).some(([, network]) => network === "ingress"),
    ),
    explains: (failure) =>
      (isClosed(failure) && (failure.wire.isTunnel || isPublished(failure))) ||
      (failure.reason === "NO_SOCKET" &&
        calledServices(failure).some((service) => waitsForNode(service, name))),
  };
  const ipvs: ModuleNeed = {
    modules: ["ip_vs", "xt_ipvs", "ip_vs_rr"],
    effect: "its published ports and service VIPs reach no task",
    daemon: "dockerd",
    restart,
    wasRequested: hasRequestedIpvs(lab, node, nodes),
    explains: (failure) =>
      (failure.request.fate.machine === name && isBalancer(failure.request.fate.netns)) ||
      (isClosed(failure) && isPublished(failure)) ||
      callsVipFrom(failure, name),
  };
  return [vxlan, ipvs];
}
