/** A device is back after a restart, but not the routes into or below a tunnel, or the devices above it, which Linux has deleted. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { citationOf } from "../../engine/core/provenance.ts";
import { RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import { type LostRoute, lostRoutesOf } from "../../engine/inet/lost-routes.ts";
import { type IpAddr, ipFamily, ipInPrefix, parseIp } from "../../engine/wire/ip-address.ts";
import { isTunnelDevice, namespaceOf, routeTo } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt, routeObject } from "../failure/object.ts";
import { remedy } from "../fix/remedy.ts";
import { routeEdit, routeSpec } from "../fix/route-edits.ts";

/** Reports whether a lost route would be the best one, and nothing that the user has added stands in for it. */
function isMissed(ns: NetNs, address: IpAddr, { route, cause }: LostRoute): boolean {
  if (route.family !== ipFamily(address) || !ipInPrefix(address, route.dst, route.prefixLen)) return false;
  if (cause.ns.device(cause.name)?.isUp !== true) return false;
  const present = routeTo(ns, address)?.dst;
  return present === undefined || (present.prefixLen < route.prefixLen && !isTunnelDevice(present.dev));
}

/** `isToPeer` says that the route led to the other end of a tunnel. */
function faultOf(ns: NetNs, lost: LostRoute, isToPeer: boolean): Fault | null {
  const { route, cause, event } = lost;
  const { name, ops } = route.dev!;
  const place = placeText({ machine: ns.kernel.name, netns: ns.name });
  const when = `when ${cause.name} ${event === "down" ? "went down" : "was deleted"}${citationOf(lost)}`;
  const dev = ns.device(name);
  if (dev === undefined && route.dev !== cause) {
    const message = `${place} lost its ${ops.kind} device ${name} ${when}. Create it again, with its addresses and routes, after each restart of ${cause.name}`;
    return fault("link-down", objectAt(ns, "interface", name), message);
  }
  if (!dev?.isUp || !(isToPeer || isTunnelDevice(dev)) || route.protocol === RTPROT_KERNEL) return null;
  const message = `${place} lost the route \`${routeSpec(ns, route)}\` ${when}`;
  return fault("no-route", routeObject(ns, route), message, [
    { ...remedy(routeEdit(ns, "add", route)), effect: "completes" },
  ]);
}

/** Leaves the nodes of a cluster to their orchestrator's detectors. */
export function restartedDeviceFault(failure: Failure): Fault | null {
  const { lab, nodes, request, journey, connection, wire } = failure;
  const lookups = [...request.hops, ...journey.hops].map(({ machine, netns, after }) => ({
    ns: namespaceOf(lab, machine, netns),
    address: parseIp(after.dst),
  }));
  const peer = wire.isTunnel ? wire.daddr : null;
  const last = [connection.address, peer].map((address) => ({ ns: failure.ns, address }));
  for (const { ns, address } of [...lookups, ...last]) {
    if (ns === undefined || address === null || nodes.some(({ name }) => name === ns.kernel.name)) continue;
    const lost = lostRoutesOf(ns).find((one) => isMissed(ns, address, one));
    const found = lost && faultOf(ns, lost, address === peer);
    if (found) return { ...found, lostRoute: { netns: ns.name, address, dev: lost.route.dev!.name } };
  }
  return null;
}
