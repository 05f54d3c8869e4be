/** A neighbour entry chooses the machine that receives a frame. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Attachment, forwardingName, interfacesWith, segmentOf } from "../../lab/network/underlay.ts";
import { staleNeighbourFault } from "../causes/neighbour.ts";
import { hasDecision } from "../failure/nat-rules.ts";
import { isIn } from "../failure/object.ts";
import type { Choice, ChoiceAt } from "./choice.ts";

/** Returns the devices that a frame can reach without a router. The VXLAN devices of one VNI form one link. */
function linkOf(lab: Lab, start: NetDevice): Set<NetDevice> {
  const link = new Set([start]);
  for (const dev of link) {
    const nics = segmentOf(lab, dev)?.ports.map((port) => port.dev) ?? [];
    const ports = dev.ns.devices().filter(({ master }) => master === dev);
    const vni = vxlanOf(dev)?.cfg.vni;
    const vteps = vni === undefined ? [] : lab.devices().filter((one) => vxlanOf(one)?.cfg.vni === vni);
    for (const next of [...nics, ...ports, ...vteps, ...dev.uppers, dev.lower, dev.master, vethPeer(dev)])
      if (next !== null) link.add(next);
  }
  return link;
}

/** Returns the only interface that should answer ARP for an address. Each node has the VIPs of an overlay, so its own comes first. */
function soleOwner(lab: Lab, sender: NetDevice, address: IpAddr): Attachment[] {
  const link = linkOf(lab, sender);
  const owners = interfacesWith(lab, address).flatMap((owner) => {
    // A device on the link answers for an address of the loopback device.
    const devices = owner.dev.name === "lo" ? owner.dev.ns.devices() : [owner.dev];
    return devices
      .filter((dev) => link.has(dev) && (dev === owner.dev || !dev.master))
      .map((dev) => ({ ...owner, dev }));
  });
  const local = owners.filter(({ dev }) => dev.ns.kernel === sender.ns.kernel);
  return [owners, local].find(({ length }) => length === 1) ?? [];
}

const translates = ({ before, after }: Hop): boolean => before.daddr !== after.daddr;

export const neighbourEntry: ChoiceAt = (
  { lab, packet, request, reason },
  hop,
  ns,
  later,
): Choice<Attachment | null> | null => {
  const route = hop.decisions.findLast((one) => one.kind === "route");
  const dev = route && ns.device(route.dev);
  const wasSent = later.length > 0 || reason === "OTHERHOST";
  if (route?.hopAddr === undefined || !dev?.hardHeaderLen || !wasSent) return null;
  const nextHop = route.hopAddr;
  const owners = interfacesWith(lab, nextHop);
  const wasAt = (hops: readonly Hop[], all: readonly Attachment[]): boolean =>
    hops.some((one) => all.some((owner) => isIn(one, owner.dev.ns)));
  // A bridge on the way has not received the packet.
  const receivers = later.filter((one) => hasDecision(one, "route"));
  if (wasAt(receivers, owners)) return null;
  const isGateway = nextHop !== hop.after.daddr && nextHop !== hop.tunnel?.after.daddr;
  // A former gateway that passes the packet on has done its job, unless the present one has to undo a translation.
  const isPassedOn = isGateway
    ? (receivers.length > 1 || wasAt(receivers, interfacesWith(lab, hop.after.daddr))) &&
      !(packet.isReply && wasAt(request.hops.filter(translates), owners))
    : receivers.some(translates);
  return {
    chosen: null,
    others: soleOwner(lab, dev, nextHop),
    delivers: (one) =>
      one === null
        ? isPassedOn
        : one.dev.isUp &&
          one.dev.carrier &&
          (!isGateway || one.dev.ns.sysctl.get(forwardingName(nextHop)) === "1"),
    fault: (owner) => staleNeighbourFault(dev, owner!),
  };
};

/** A frame in a VXLAN packet can reach the right machine, whose VXLAN device has another MAC address. */
export const vxlanNeighbourEntry: ChoiceAt = ({ lab, reason }, hop, ns): Choice<Attachment | null> | null => {
  const route = hop.decisions.find((one) => one.kind === "route");
  const dev = route && ns.device(route.dev);
  if (reason !== "OTHERHOST" || route?.hopAddr === undefined || !dev || vxlanOf(dev) === null) return null;
  return {
    chosen: null,
    others: soleOwner(lab, dev, route.hopAddr),
    delivers: (one) => one !== null,
    fault: (owner) => staleNeighbourFault(dev, owner!),
  };
};
