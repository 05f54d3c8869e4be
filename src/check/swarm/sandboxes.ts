/** Finds the members of a swarm that lack a network namespace or a VXLAN device which they need. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { dumpedLinks } from "../../inspect/reach/hosts/dumps.ts";
import { heldVniFault, ingressErrorFault } from "../../inspect/swarm/causes/daemon.ts";
import { overlayNamespacesOf } from "../../inspect/swarm/intent/overlay-devices.ts";
import { restartEffect } from "../../inspect/swarm/state.ts";
import { dumpedNetns, dumpOf } from "../../lab/dumped-netns.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import { dumpedSandboxes } from "../../lab/swarm/dumps.ts";
import { isMember, isNodeWithoutVxlan } from "../../lab/swarm/nodes.ts";
import { RECOLLECT, skipped } from "../../lab/verdict.ts";
import type { Doubt } from "../../util/doubt.ts";
import type { Finding } from "../duties/finding.ts";

const INGRESS_SANDBOX = "ingress_sbox";

const named = ({ machine }: ClusterNode, name: string): NetNs | undefined =>
  machine.kernel.namespaces.find((ns) => ns.name === name);

const vniIn = (ns: NetNs | undefined): number | undefined =>
  ns?.devices().flatMap((dev) => vxlanOf(dev)?.cfg.vni ?? [])[0];

const lack = ({ name }: ClusterNode, netns: string, problem: string, reason = ""): Finding => ({
  ends: [name],
  problem,
  cause: fault("overlay-state", objectAt(name, "network", netns), `On ${name}, ${problem}${reason}`),
  advice: `read the log of dockerd on ${name}, and restart it, which ${restartEffect(name)}`,
});

/** A kernel has each VNI only once, so an overlay of a former swarm can keep a new one from starting. */
function lackingTunnel(lab: Lab, node: ClusterNode, ns: NetNs, nodes: readonly ClusterNode[]): Finding {
  const problem = `the overlay namespace ${ns.name} has no VXLAN device`;
  const [vni] = nodes.flatMap((peer) => vniIn(named(peer, ns.name)) ?? []);
  const holder = node.machine.kernel.namespaces.find((other) => vni !== undefined && vniIn(other) === vni);
  if (holder === undefined) return lack(node, ns.name, problem);
  const kind = overlayNamespacesOf(lab, node).includes(holder) ? "network" : "VXLAN device";
  return {
    ...lack(node, ns.name, problem, `, and the namespace ${holder.name} holds its VNI ${vni}`),
    advice: `remove the old ${kind} of ${holder.name} on ${node.name}, and restart dockerd, which ${restartEffect(node.name)}`,
  };
}

/** `vnis` are in use on some node. The namespace of an overlay that has failed does not show its VNI. */
function blockedOverlay(lab: Lab, node: ClusterNode, vnis: readonly number[]): Finding | undefined {
  const hasFailed = overlayNamespacesOf(lab, node).some((ns) => vniIn(ns) === undefined);
  const cause =
    heldVniFault(lab, node.name, (vni) => hasFailed || vnis.includes(vni)) ??
    ingressErrorFault(lab, node.name);
  return cause === null ? undefined : localFinding("it cannot create an overlay network", cause);
}

/** Every node serves the ports that one of them publishes. */
const publishes = ({ machine }: ClusterNode): boolean =>
  rulesOf(machine.hostNs, "nat").some(({ chain, action }) => chain === "DOCKER-INGRESS" && action === "DNAT");

function firstLack(
  lab: Lab,
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  hasIngress: boolean,
): Finding | undefined {
  const empty = overlayNamespacesOf(lab, node).find((ns) => {
    const links = dumpedLinks(dumpedNetns(lab, ns)!);
    return links.length > 0 && !links.some(({ linkinfo }) => linkinfo?.info_kind === "vxlan");
  });
  if (empty !== undefined) return lackingTunnel(lab, node, empty, nodes);
  const balanced = node.machine.kernel.namespaces.filter(({ name }) => name.startsWith("lb-"));
  const inUse = overlayNamespacesOf(lab, node).filter(({ name }) =>
    nodes.some((peer) => named(peer, name.replace("ovl-", "lb-")) !== undefined),
  );
  const ingress = nodes
    .flatMap((peer) => named(peer, INGRESS_SANDBOX)?.devices() ?? [])
    .flatMap((dev) => vethPeer(dev)?.ns.name ?? []);
  const needed = [
    ...(hasIngress ? [INGRESS_SANDBOX, ...ingress.filter((name) => name.startsWith("ovl-"))] : []),
    ...balanced.map(({ name }) => name.replace("lb-", "ovl-")),
    ...inUse
      .filter((ns) => ns.devices().some((dev) => vethPeer(dev) !== null))
      .map(({ name }) => name.replace("ovl-", "lb-")),
  ];
  const absent = needed.find((name) => named(node, name) === undefined);
  // A node that cannot reach a manager never learns of the network.
  return absent === undefined
    ? undefined
    : { ...lack(node, absent, `Docker's namespace ${absent} is missing`), isStaleState: true };
}

/** Returns at most one finding for each node. */
export function checkSandboxes(
  lab: Lab,
  nodes: readonly ClusterNode[],
): { findings: Finding[]; doubts: Doubt[] } {
  const members = nodes.filter(({ name }) => {
    const dump = dumpOf(lab, name);
    return dump !== undefined && isMember(dump) && !isNodeWithoutVxlan(dump);
  });
  // A running task has a namespace, so a dump without any was taken where Docker's are not visible.
  const hidden = members.filter(({ name, machine }) => {
    const tasks = dumpedSandboxes(dumpOf(lab, name)!);
    return (
      tasks.length > 0 &&
      !machine.kernel.namespaces.some(({ path }) => path.startsWith(tasks[0].replace(/[^/]*$/, "")))
    );
  });
  const vnis = nodes.flatMap((node) => overlayNamespacesOf(lab, node).flatMap((ns) => vniIn(ns) ?? []));
  const hasIngress = members.some(publishes);
  return {
    findings: nodes.flatMap(
      (node) =>
        blockedOverlay(lab, node, vnis) ??
        (members.includes(node) && !hidden.includes(node)
          ? firstLack(lab, node, members, hasIngress)
          : undefined) ??
        [],
    ),
    doubts: hidden.map(({ name }) => skipped(`the dump of ${name} lacks Docker's namespaces`, RECOLLECT)),
  };
}
