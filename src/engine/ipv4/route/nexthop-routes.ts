/** Builds routes that use a nexthop object and rebuilds them when it changes (nexthop_update_fib, fi->nh). */
import { RTN_BLACKHOLE, RTN_UNICAST } from "../../core/dst.ts";
import type { NetDevice } from "../../core/net-device.ts";
import { FibAlias, type FibConfig, RT_SCOPE_NOWHERE } from "../../inet/fib.ts";
import { type InetNet, inetOf } from "../../inet/inet-net.ts";
import { type Nexthop, Nexthops } from "../../inet/nexthop.ts";
import type { Ipv4Net } from "../ipv4-net.ts";
import { fibRebalance } from "./fib-multipath.ts";
import { fibFlush } from "./fib-semantics.ts";

/** Returns `request` with the current paths of `nexthop`. */
export function nexthopConfig(net: Ipv4Net, request: FibConfig, nexthop: Nexthop): FibConfig {
  const paths = net.nexthops.pathsOf(nexthop);
  const base = { ...request, nhId: nexthop.id };
  if (paths.length === 0) return { ...base, type: RTN_BLACKHOLE, dev: null, nhScope: RT_SCOPE_NOWHERE };
  const { gateway, dev, nhScope, onlink, exceptions } = paths[0];
  // The nexthop may have been a blackhole until now.
  const type = request.type === RTN_BLACKHOLE ? RTN_UNICAST : request.type;
  const isSingle = request.family === 6 ? nexthop.kind === "hop" : paths.length === 1;
  return { ...base, type, gateway, dev, nhScope, onlink, exceptions, paths: isSingle ? [] : paths };
}

/** Both families share the nexthop objects. */
function netsOf(net: Ipv4Net): InetNet[] {
  return net.ns.ipv6 === null ? [net] : [net, inetOf(net.ns, 6)];
}

/** Checks that the routes which use a nexthop, directly or through a group, can use its replacement. */
export function nexthopCheckRoutes(net: Ipv4Net, replacement: Nexthop): void {
  const users = net.nexthops.list
    .filter((one) =>
      [one, ...(one.kind === "group" ? one.members : [])].some(({ id }) => id === replacement.id),
    )
    .map(({ id }) => id);
  for (const table of netsOf(net).flatMap(({ rules }) => rules.tablesInOrder()))
    for (const { nhId, family } of table.routes)
      if (users.includes(nhId)) net.nexthops.checkFamily(replacement, family);
}

/** Rebuilds all routes that use nexthop objects. */
export function nexthopUpdateRoutes(net: Ipv4Net): void {
  for (const table of netsOf(net).flatMap(({ rules }) => rules.tablesInOrder()))
    table.routes.forEach((route, i) => {
      const nexthop = route.nhId === 0 ? undefined : net.nexthops.find(route.nhId);
      if (nexthop === undefined) return;
      const none = { gateway: 0, dev: null, nhScope: 0, onlink: false, paths: [] };
      const rebuilt = new FibAlias(nexthopConfig(net, { ...route, ...none }, nexthop), null);
      fibRebalance(rebuilt);
      table.routes[i] = rebuilt;
    });
  for (const one of netsOf(net)) {
    one.rules.invalidate();
    one.flushRoutes();
  }
}

/** Deletes the matching nexthops and the routes that depend on them. */
export function nexthopRemove(net: Ipv4Net, matches: (nexthop: Nexthop) => boolean): void {
  const removed = net.nexthops.remove(matches);
  if (removed.length === 0) return;
  for (const one of netsOf(net)) fibFlush(one, (route) => removed.includes(route.nhId));
  nexthopUpdateRoutes(net);
}

/** Deletes the nexthops of a device that went down or lost its carrier (nexthop_flush_dev). */
export function nexthopFlushDev(net: Ipv4Net, dev: NetDevice): void {
  if (net.nexthops.list.length > 0) nexthopRemove(net, (nexthop) => Nexthops.uses(nexthop, dev));
}
