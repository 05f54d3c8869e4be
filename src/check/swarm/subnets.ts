/** Checks for overlapping subnets and for overlay networks that are running out of addresses. */

import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { RESERVED_ADDRESSES } from "../../inspect/swarm/causes/address-pool.ts";
import {
  OVERLAY_ADVICE,
  type OverlaySubnet,
  overlapOf,
  routedNetworks,
  routedOverlapOf,
} from "../../inspect/swarm/causes/overlap.ts";
import type { Overlay } from "../../inspect/swarm/intent/overlays.ts";
import { onlyNetworks } from "../../inspect/swarm/state.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  overlaps,
  segmentOf,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { distinct } from "../../util/group-by.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";
import type { SwarmCheck, UsableNetwork } from "./networks.ts";

interface Named {
  readonly name: string;
}

/** A network is reported when at most this fraction of its addresses is free. */
const MIN_FREE_FRACTION = 0.1;

const overlayName = (vni: number): string => `the overlay network with VNI ${vni}`;

function subnetsOf(networks: readonly UsableNetwork[]): (OverlaySubnet & Named)[] {
  return networks.flatMap(({ vni, subnet, nodes: [node] }) =>
    subnet && node ? { ...subnet, vni, machine: node.name, name: overlayName(vni) } : [],
  );
}

/** Returns the subnets of Docker's bridges on a node, such as docker0 and docker_gwbridge. */
function bridgesOf(lab: Lab, { name, machine }: ClusterNode): (Attachment & Named)[] {
  return attachmentsIn(machine.hostNs)
    .filter(({ dev }) => lab.orchestrators.isContainerBridge(dev))
    .map((bridge) => ({ ...bridge, name: `${bridge.dev.name} on ${name}` }));
}

/** Returns one address of each segment, and of each tunnel or other interface of a node. */
function underlayNetworks(lab: Lab, nodes: readonly ClusterNode[]): Attachment[] {
  const hosts = underlayOf(lab).filter(
    ({ dev, machine }) => segmentOf(lab, dev) !== undefined || nodes.some(({ name }) => name === machine),
  );
  return distinct(hosts, subnetText);
}

/** Returns a finding about a subnet, which concerns only its overlay if it has a VNI. */
const subnetFinding = (
  lab: Lab,
  subnet: Attachment | OverlaySubnet,
  problem: string,
  cause: Fault,
): Finding => ({
  ...localFinding(problem, cause),
  label: subnetText(subnet),
  ...onlyNetworks(lab, "vni" in subnet ? [subnet] : []),
});

function checkExhaustion(lab: Lab, { vni, endpoints }: Overlay): Finding[] {
  const [first] = endpoints;
  if (first === undefined) return [];
  const subnet = { vni, machine: first.node.name, addr: first.ip, prefixLen: first.prefixLen };
  const used = new Set(
    endpoints
      .flatMap(({ ns }) => attachmentsIn(ns).map(({ addr }) => addr))
      .filter((addr) => contains(subnet, addr)),
  );
  const capacity = 2 ** (32 - subnet.prefixLen) - RESERVED_ADDRESSES;
  const left = Math.max(0, capacity - used.size);
  if (left > capacity * MIN_FREE_FRACTION) return [];
  const problem = `${overlayName(vni)} has ${left} of ${capacity} addresses left`;
  const message = "New tasks cannot start once the addresses of their network run out";
  const cause = fault("no-backend", objectAt(subnet.machine, "network", vni), message);
  return [
    { ...subnetFinding(lab, subnet, problem, cause), advice: "recreate the network with a larger --subnet" },
  ];
}

/**
 * Compares the overlays with the networks behind the nodes' routers. A route within an overlay's subnet names hosts that
 * cannot be served. A wider one may have none there.
 */
export function checkRoutedNetworks({
  lab,
  nodes,
  networks,
}: SwarmCheck): CheckLists<"findings" | "warnings"> {
  const routes = nodes.flatMap(({ name, machine }) =>
    routedNetworks(machine.hostNs).map((route) => ({ ...route, name })),
  );
  const attached = underlayOf(lab);
  const findings: Finding[] = [];
  const warnings: string[] = [];
  for (const subnet of subnetsOf(networks)) {
    // `checkSubnets` reports the networks that the lab has.
    if (attached.some((host) => overlaps(subnet, host))) continue;
    const clashes = routes.filter((route) => overlaps(subnet, route));
    for (const route of distinct(clashes, subnetText)) {
      const problem = `${subnet.name} (${subnetText(subnet)}) overlaps the route of ${route.name} to ${subnetText(route)}`;
      if (route.prefixLen >= subnet.prefixLen) {
        const cause = routedOverlapOf(lab, subnet, route.name, subnetText(route));
        findings.push({ ...subnetFinding(lab, subnet, problem, cause), advice: OVERLAY_ADVICE });
      } else warnings.push(`${problem}; hosts there with an address in the overlay's subnet get no replies`);
    }
  }
  return { findings, warnings };
}

export function checkSubnets({ lab, nodes, overlays, networks }: SwarmCheck): Finding[] {
  const own = [...subnetsOf(networks), ...nodes.flatMap((node) => bridgesOf(lab, node))];
  const underlay = underlayNetworks(lab, nodes);
  const found = own.flatMap((subnet) =>
    underlay
      .filter((host) => overlaps(subnet, host))
      .map((host): Finding => {
        const name = segmentOf(lab, host.dev)?.name ?? `${host.dev.name} on ${host.machine}`;
        const cause = overlapOf(lab, subnet, host);
        const problem = `${subnet.name} overlaps the underlay network ${name} (${subnetText(host)}): replies to hosts on it are misrouted`;
        // A route to one host is enough for one request, but not for the whole network.
        const remedies = cause.remedies.filter(({ disruption }) => disruption !== undefined);
        return { ...subnetFinding(lab, subnet, problem, { ...cause, remedies }), advice: cause.advice! };
      }),
  );
  return [...found, ...overlays.flatMap((one) => checkExhaustion(lab, one))];
}
