/** A neighbour entry chooses the machine that receives a frame. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Attachment, forwardingName, interfacesWith, segmentOf } from "../../lab/network/underlay.ts";
import { staleNeighbourFault } from "../causes/neighbour.ts";
import { hasDecision } from "../failure/nat-rules.ts";
import { isIn } from "../failure/object.ts";
import type { Choice, ChoiceAt } from "./choice.ts";

/** Returns the devices that a frame can reach without a router or a tunnel. */
function linkOf(lab: Lab, start: NetDevice): Set<NetDevice> {
  const link = new Set([start]);
  for (const dev of link) {
    const nics = segmentOf(lab, dev)?.ports.map((port) => port.dev) ?? [];
    const ports = dev.ns.devices().filter(({ master }) => master === dev);
    for (const next of [...nics, ...ports, ...dev.uppers, dev.lower, dev.master, vethPeer(dev)])
      if (next !== null) link.add(next);
  }
  return link;
}

const translates = ({ before, after }: Hop): boolean => before.daddr !== after.daddr;

export const neighbourEntry: ChoiceAt = (
  { lab, packet, request },
  hop,
  ns,
  later,
): Choice<Attachment | null> | null => {
  const route = hop.decisions.findLast((one) => one.kind === "route");
  const dev = route && ns.device(route.dev);
  if (route?.hopAddr === undefined || !dev?.hardHeaderLen || later.length === 0) return null;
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
  const link = linkOf(lab, dev);
  const others = owners.filter((one) => link.has(one.dev));
  return {
    chosen: null,
    others: others.length === 1 ? others : [],
    delivers: (one) =>
      one === null
        ? isPassedOn
        : one.dev.isUp &&
          one.dev.carrier &&
          (!isGateway || one.dev.ns.sysctl.get(forwardingName(nextHop)) === "1"),
    fault: (owner) => staleNeighbourFault(dev, owner!),
  };
};
