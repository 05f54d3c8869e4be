/** The kernel modules that a swarm node needs, and the requests that fail without them. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { calledServices, waitsForNode } from "../diagnosis/causes/kernel-module.ts";
import type { Failure } from "../diagnosis/failure.ts";
import { CONVERGE_S, disruptive, step, wait } from "../diagnosis/remedy.ts";
import { rows } from "../import/names.ts";
import type { Lab } from "../lab.ts";
import type { ClusterNode, ModuleNeed } from "../orchestrator.ts";
import { dumpOf } from "./nodes.ts";

const isBalancer = (netns: string): boolean => /^(?:ingress_sbox$|lb[-_])/.test(netns);

/** dockerd adds a VIP to a load balancer just before it programs IPVS. */
const hasVip = (ns: NetNs): boolean =>
  ns.devices().some((dev) => addressesOf(dev).some(({ prefixLen }) => prefixLen === 32));

/** Dumps have no list of services, but the nodes that work mark the packets for each published port. */
function isPublished(failure: Failure): boolean {
  const { lab, nodes, connection, request } = failure;
  const port = request.hops.at(-1)!.before.dport;
  const rule = new RegExp(`-p ${connection.protocol} .*--dport ${port} -j MARK`);
  return (
    calledServices(failure).length > 0 ||
    nodes
      .flatMap(({ name }) => dumpOf(lab, name)?.namespaces ?? [])
      .some(
        ({ path, sections }) =>
          path.endsWith("/ingress_sbox") && rule.test(sections.get("iptables")?.text ?? ""),
      )
  );
}

export function swarmModuleNeeds(
  lab: Lab,
  { name, machine }: ClusterNode,
  nodes: readonly ClusterNode[],
): ModuleNeed[] {
  const restart = disruptive(
    `restarts all containers on ${name}`,
    step("daemon", name, "docker", "systemctl restart docker"),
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
    wasRequested: nodes.some((node) =>
      rows(dumpOf(lab, node.name)?.runtime.get("networks")).some(([, network]) => network === "ingress"),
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
    wasRequested: machine.kernel.namespaces.some((ns) => isBalancer(ns.name) && hasVip(ns)),
    explains: ({ request: { fate } }) => fate.machine === name && isBalancer(fate.netns),
  };
  return [vxlan, ipvs];
}
