/** Checks the routes of nodes that no call of the outside uses: those to their own containers, and to their routers' other networks. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { EMPTY_ROUTE_QUERY, routeGet } from "../../engine/ctl/route-get.ts";
import { RT_TABLE_MAIN, RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import { SysError } from "../../util/errors.ts";
import { divertedBridgeFault } from "../diagnosis/causes/policy-rule.ts";
import { fault } from "../diagnosis/failure.ts";
import { effectiveValue } from "../diagnosis/interface-guards.ts";
import { ipRoute, remedy } from "../diagnosis/remedy.ts";
import { routeSpec } from "../diagnosis/route-edits.ts";
import {
  type Attachment,
  hopText,
  isRouter,
  matchingRoute,
  segmentOf,
  subnetText,
  underlayOf,
} from "../diagnosis/underlay.ts";
import type { Lab } from "../lab.ts";
import type { Finding } from "./finding.ts";
import { spareAddress } from "./probe-client.ts";

/** Finds a policy rule that leads the packets from an int32 `source` on `uplink` away from a container bridge. */
export function checkWayIn(bridge: Attachment, uplink: NetDevice, source: number): Finding[] {
  try {
    const query = { ...EMPTY_ROUTE_QUERY, daddr: spareAddress(bridge), saddr: source, iif: uplink };
    const { dst, table } = routeGet(uplink.ns, query);
    const cause =
      dst.dev === bridge.dev || table === RT_TABLE_MAIN ? null : divertedBridgeFault(bridge, table, dst.dev);
    return cause === null
      ? []
      : [{ where: bridge.machine, problem: "packets from the outside miss its containers", cause }];
  } catch (error) {
    // The probes show a packet that is dropped.
    if (error instanceof SysError) return [];
    throw error;
  }
}

/** Returns the finding if a node expects a network of its router on their common link. `far` is the router's interface there. */
function checkNetwork(lab: Lab, ns: NetNs, far: Attachment, all: readonly Attachment[]): Finding[] {
  const route = matchingRoute(ns, far.addr);
  const segment =
    route?.gateway === 0 && route.protocol !== RTPROT_KERNEL && route.dev
      ? segmentOf(lab, route.dev)
      : undefined;
  if (route === undefined || segment === undefined || segment === segmentOf(lab, far.dev)) return [];
  const near = all.find(({ machine, dev }) => machine === far.machine && segmentOf(lab, dev) === segment);
  // The router answers ARP for its own addresses on any link, and with proxy ARP for the others too.
  if (
    near === undefined ||
    route.prefixLen === 32 ||
    effectiveValue(near.dev.ns, near.dev.name, "proxy_arp") !== 0
  )
    return [];
  const [where, network] = [ns.kernel.name, subnetText(far)];
  const message = `${where} looks for ${network} on ${route.dev!.name}, but that network is behind ${far.machine}: its route \`${routeSpec(ns, route)}\` has no gateway`;
  const prefix = subnetText({ addr: far.addr, prefixLen: Math.max(far.prefixLen, route.prefixLen) });
  const steps = ipRoute(ns, "replace", prefix, hopText(route.dev!, near.addr));
  return [
    {
      where,
      problem: `no ARP reply comes from ${network}`,
      cause: fault("no-route", where, message, [remedy(steps)]),
    },
  ];
}

/** Checks the nodes' routes to the networks of their routers. */
export function checkRouterNetworks(lab: Lab, hosts: readonly NetNs[]): Finding[] {
  const invented = lab.spec.machines.filter(({ isInvented }) => isInvented).map(({ name }) => name);
  const all = underlayOf(lab).filter(
    ({ machine, dev }) => !invented.includes(machine) && !hosts.includes(dev.ns) && isRouter(lab, machine),
  );
  return hosts.flatMap((ns) => all.flatMap((far) => checkNetwork(lab, ns, far, all)));
}
