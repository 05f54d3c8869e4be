/** Finds the overlay networks of the nodes, and the actual location of each endpoint. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { addressesOf } from "../../../engine/ctl/address.ts";
import { vethPeer } from "../../../engine/drivers/veth.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { formatIp, formatIpPrefix, ipInPrefix } from "../../../engine/wire/ip-address.ts";
import { placeOf } from "../../../lab/network/underlay.ts";
import type { ClusterNode } from "../../../lab/orchestrator.ts";
import { tunnelsOf } from "../../../lab/swarm/nodes.ts";
import { DOCKER_MAC_HI } from "../../../swarm/network/types.ts";
import { fault } from "../../failure/failure.ts";
import { localFinding, type Mismatch } from "../../failure/mismatch.ts";
import { objectAt } from "../../failure/object.ts";
import { ipAddr, restoration } from "../../fix/remedy.ts";

/** An address in an overlay network. */
export interface Endpoint {
  readonly node: ClusterNode;
  /** The namespace and device that own the address. */
  readonly ns: NetNs;
  readonly dev: NetDevice;
  readonly ip: number;
  readonly prefixLen: number;
}

/** An overlay network's namespace and VXLAN device on one node. */
export interface OverlayNode {
  readonly node: ClusterNode;
  readonly ns: NetNs;
  readonly tunnel: NetDevice;
}

export interface Overlay {
  readonly vni: number;
  readonly parts: readonly OverlayNode[];
  readonly endpoints: readonly Endpoint[];
}

function overlayNodesOf(node: ClusterNode): (OverlayNode & { vni: number })[] {
  return tunnelsOf(node.machine).flatMap(({ ns, dev: tunnel, config: { vni } }) =>
    tunnel.master === null ? [] : { node, ns, tunnel, vni },
  );
}

/** Docker derives an endpoint's MAC address from its IP address, which is in the subnet of the bridge. */
function lostAddressOf(dev: NetDevice, bridge: NetDevice): { local: number; prefixLen: number } | undefined {
  if (!dev.isUp || dev.addrHi !== DOCKER_MAC_HI) return undefined;
  const subnet = addressesOf(bridge).find(({ local, prefixLen }) => ipInPrefix(dev.addrLo, local, prefixLen));
  return subnet && { local: dev.addrLo, prefixLen: subnet.prefixLen };
}

/** Returns the endpoints of the network's bridge. One that has left the bridge still belongs to its task. */
function endpointsOf({ node, ns, tunnel }: OverlayNode): Endpoint[] {
  return ns.devices().flatMap((port) => {
    const dev =
      port.master === tunnel.master || (port.master === null && ns.id !== 0) ? vethPeer(port) : null;
    if (dev === null) return [];
    // A load balancer's secondary addresses are service VIPs.
    const own = addressesOf(dev).at(0) ?? lostAddressOf(dev, tunnel.master!);
    return own === undefined ? [] : { node, ns: dev.ns, dev, ip: own.local, prefixLen: own.prefixLen };
  });
}

export function overlaysOf(nodes: readonly ClusterNode[]): Overlay[] {
  const all = nodes.flatMap(overlayNodesOf).sort((a, b) => a.vni - b.vni);
  const groups = [...Map.groupBy(all, ({ vni }) => vni)];
  return groups.map(([vni, parts]) => ({ vni, parts, endpoints: parts.flatMap(endpointsOf) }));
}

export const endpointText = ({ ip, ns }: Endpoint): string => `${formatIp(ip)} (${placeOf(ns)})`;

export function checkDuplicates({ vni, endpoints }: Overlay): Mismatch[] {
  return endpoints.flatMap((one, i): Mismatch | Mismatch[] => {
    const other = endpoints.slice(0, i).find(({ ip }) => ip === one.ip);
    if (other === undefined) return [];
    const message = `${other.node.name} and ${one.node.name} use the same address in one overlay network`;
    return {
      ends: [one.node.name],
      label: `${other.node.name}, ${one.node.name}`,
      problem: `duplicate address ${formatIp(one.ip)} in VNI ${vni} (${other.ns.name}, ${one.ns.name})`,
      cause: fault("overlay-state", objectAt(one.node.name, "network", vni), message),
      advice: `make ${one.node.name} leave and rejoin the swarm`,
    };
  });
}

export const checkAddresses = ({ endpoints }: Overlay): Mismatch[] =>
  endpoints
    .filter(({ dev }) => addressesOf(dev).length === 0)
    .map(({ node, ns, dev, ip, prefixLen }) => {
      const cidr = formatIpPrefix(ip, prefixLen);
      const problem = `${dev.name} of ${ns.name} has lost its address ${cidr}`;
      const remedies = [restoration(ipAddr(ns, "add", cidr, dev.name))];
      const object = objectAt(ns, "address", formatIp4(ip));
      return localFinding(problem, fault("overlay-state", object, `On ${node.name}, ${problem}`, remedies));
    });
