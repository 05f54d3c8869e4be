/** A service publishes a port that the nodes need for each other, so the rule for its clients takes their packets too. */

import { protocolOf } from "../../lab/network/wire-packet.ts";
import { ruleAt } from "../../lab/rules/view.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";

export function publishedClusterPortFault({
  lab,
  nodes,
  connection,
  wire,
  request,
  journey,
}: Failure): Fault | null {
  const isNode = (machine: string): boolean => nodes.some(({ name }) => name === machine);
  const isDirect =
    connection.at.netns === "host" &&
    isNode(connection.at.machine) &&
    nodes.some(({ address, dataPath }) => [address, dataPath].includes(connection.address));
  const calls = [
    ...(isDirect ? [{ port: connection.dport, protocol: connection.protocol, hops: request.hops }] : []),
    ...(wire.isTunnel ? [{ port: wire.dport, protocol: protocolOf(wire), hops: journey.hops }] : []),
  ];
  const taken = calls.find(
    ({ port, protocol, hops }) =>
      nodes.some(({ controlPorts, dataPort }) =>
        [...controlPorts, `${dataPort}/udp`].includes(`${port}/${protocol}`),
      ) &&
      hops.some((hop) => hop.netns === "host" && isNode(hop.machine) && ruleAt(hop, "DNAT") !== undefined),
  );
  if (taken === undefined) return null;
  const { port, protocol } = taken;
  const label = `${port}/${protocol}`;
  const service = lab.orchestrators
    .collect((orchestrator) => orchestrator.services())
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
