/** A service publishes a port that the nodes need for each other, so the rule for its clients takes their packets too. */

import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import type { Lab } from "../../lab/lab.ts";
import { protocolOf } from "../../lab/network/wire-packet.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { matchedRules } from "../../lab/rules/view.ts";
import { type Failure, type Fault, fault, isNode } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";

/** Names the service that publishes a port, if the nodes need that port. */
export function takenPortFault(
  lab: Lab,
  nodes: readonly ClusterNode[],
  { port, protocol }: { readonly port: number; readonly protocol: string },
): Fault | null {
  const label = `${port}/${protocol}`;
  if (!nodes.some(({ controlPorts, dataPort }) => [...controlPorts, `${dataPort}/udp`].includes(label)))
    return null;
  const service = lab.orchestrators
    .services()
    .find(({ ports, hostPorts }) =>
      [...ports, ...hostPorts].some((one) => one.replace(/->\d+/, "") === label),
    );
  if (service === undefined) return null;
  const use =
    port === nodes[0].dataPort
      ? "VXLAN"
      : lab.orchestrators.controlPorts.find((one) => one.port === port)?.use;
  const message = `The service ${service.name} publishes ${label}, which the nodes need for ${use ?? "each other"}. Its DNAT rule sends their packets to the service, so publish it on another port`;
  return {
    ...fault("firewall", objectAt(nodes[0].name, "service", service.name), message),
    isFromCluster: true,
  };
}

export function publishedClusterPortFault(failure: Failure): Fault | null {
  const { lab, nodes, connection, wire, packets, packet } = failure;
  const faultOf = (path: PacketPath, port: number, protocol: string): Fault | null =>
    matchedRules(path).some(({ action, ns }) => action === "DNAT" && isNode(nodes, ns.kernel.name))
      ? takenPortFault(lab, nodes, { port, protocol })
      : null;
  const isDirect = connection.at.netns === "host" && isNode(nodes, connection.at.machine);
  const direct = isDirect ? faultOf(packets[0].path, connection.dport, connection.protocol) : null;
  return direct ?? (wire.isTunnel ? faultOf(packet.path, wire.dport, protocolOf(wire)) : null);
}
