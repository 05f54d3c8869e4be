/** Two nodes behind one NAT announce the same WireGuard endpoint, so neither can call the other. */

import { wgOf } from "../../../engine/drivers/wireguard/device.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { WIREGUARD_DEVICE, WIREGUARD_PORT } from "../../../kube/node/flannel-wireguard.ts";
import { lacksSession } from "../../causes/wireguard.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import type { ClusterState } from "./cluster-state.ts";

export function sharedEndpointFault({ built }: ClusterState, failure: Failure): Fault | null {
  const { machine, ns, packet } = failure;
  const dev = ns?.device(WIREGUARD_DEVICE);
  if (!lacksSession(failure) || built === null || dev === undefined) return null;
  const { at, outgoing, ends } = packet.path.stops.at(-1)!;
  if (!outgoing || at.name !== WIREGUARD_DEVICE) return null;
  const endpoint = wgOf(dev)?.allowedIps.find(ends.daddr)?.endpoint;
  if (endpoint?.port !== WIREGUARD_PORT) return null;
  const nodes = built.nodes.filter(({ lease }) => lease.publicIp === endpoint.addr);
  const names = nodes.map(({ name }) => name);
  if (names.length < 2 || !names.includes(machine)) return null;
  const address = `${formatIp4(nodes[0].lease.publicIp)}:${WIREGUARD_PORT}`;
  const message = `The nodes ${names.join(", ")} announce the same WireGuard endpoint ${address}, so they call their own NAT instead of each other. If the other sites can be called, let these nodes announce their private addresses. Otherwise give each its own public address`;
  return fault("nat-no-mapping", objectAt(names[0], "node-address"), message);
}
