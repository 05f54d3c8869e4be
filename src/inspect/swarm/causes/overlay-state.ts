/** A node drops the packets of an overlay network, although no entry for a running endpoint is wrong. */

import { lastVni } from "../../../lab/network/wire-packet.ts";
import { distinct } from "../../../util/group-by.ts";
import { natOfEspFault } from "../../causes/checksum.ts";
import { lacksIpsecState } from "../../causes/ipsec.ts";
import { stoppedMachineFault } from "../../causes/link.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { CONVERGE_S, remedy, wait } from "../../fix/remedy.ts";
import { overlaysOf } from "../intent/overlays.ts";
import { recreateOverlay } from "../recreate-overlay.ts";
import { dockerRestart } from "../state.ts";
import { staleNodeFault } from "./backend.ts";

/** Finds that two nodes use the address that a packet came from. */
function duplicateFault(failure: Failure): Fault | null {
  const { lab, nodes, journey, packet } = failure;
  const { src, saddr } = journey.hops.at(-1)!.after;
  const vni = lastVni(packet.path);
  const endpoints = overlaysOf(nodes).find((one) => one.vni === vni)?.endpoints ?? [];
  const owners = distinct(endpoints.flatMap(({ ip, node }) => (ip === saddr ? node.name : [])));
  if (owners.length < 2 || vni === undefined) return null;
  const message = `${owners.join(" and ")} both use the address ${src} in one overlay network`;
  return fault("overlay-state", objectAt(owners[1], "network", vni), message, recreateOverlay(lab, vni, {}));
}

export function overlayStateFault(failure: Failure): Fault | null {
  const { lab, reason, machine, journey, wire, nodes } = failure;
  if (!nodes.some(({ name }) => name === machine) && !wire.isTunnel) return null;
  const stale = (node: string, message: string) =>
    stoppedMachineFault(lab, node) ??
    staleNodeFault(
      failure,
      node,
      fault("overlay-state", objectAt(node, "fdb"), message, [
        remedy(wait(2 * CONVERGE_S)),
        ...dockerRestart(lab, node),
      ]),
    );
  const target = journey.hops.at(-1)!.after.dst;
  if (reason === "VXLAN_WRONG_VTEP")
    return (
      duplicateFault(failure) ?? stale(machine, `${machine} expects the sender's MAC address at another node`)
    );
  if (reason === "VXLAN_NO_REMOTE")
    return stale(machine, `${machine} has no forwarding (FDB) entry for ${target}`);
  // Each node derives the SPI from the addresses that it sees, so behind NAT no state can match.
  if (lacksIpsecState(failure))
    return (
      natOfEspFault(failure) ?? stale(machine, `${machine} lacks an IPsec state (SA) of an encrypted overlay`)
    );
  if (
    reason === "VXLAN_UNKNOWN_VNI" ||
    (reason === "NO_SOCKET" && wire.isTunnel && wire.dport === nodes[0]?.dataPort)
  )
    return stale(
      machine,
      `Other nodes send packets for ${target} to ${machine}, which does not have that overlay network`,
    );
  return null;
}
