/** Validates, adds and deletes routes (fib_create_info and fib_check_nh in net/ipv4/fib_semantics.c). */

import { SysError } from "../../../util/errors.ts";
import { RTN_BLACKHOLE, RTN_BROADCAST, RTN_LOCAL, RTN_UNICAST } from "../../core/dst.ts";
import { FLOWI_FLAG_IGNORE_LINKSTATE } from "../../core/flowi.ts";
import type { NetDevice } from "../../core/net-device.ts";
import { rtnlNotify } from "../../core/rtnl-notify.ts";
import {
  FibAlias,
  type FibConfig,
  type FibPath,
  RT_SCOPE_HOST,
  RT_SCOPE_LINK,
  RT_SCOPE_NOWHERE,
  RT_SCOPE_UNIVERSE,
  RT_TABLE_MAIN,
} from "../../inet/fib.ts";
import type { FibInsertMode } from "../../inet/fib-table.ts";
import type { InetNet } from "../../inet/inet-net.ts";
import { inDevOf } from "../in-device.ts";
import type { Ipv4Net } from "../ipv4-net.ts";
import { fibRebalance } from "./fib-multipath.ts";
import { inetAddrType } from "./route.ts";

/** One requested next hop of a multipath route. */
export interface FibPathRequest {
  readonly gateway: number;
  readonly dev: NetDevice | null;
  readonly onlink: boolean;
  readonly weight: number;
}

/** A requested route. `dev` is null if only the gateway was given. */
export type FibRequest = Omit<FibConfig, "nhScope" | "paths"> & {
  readonly paths?: readonly FibPathRequest[];
  /** Whether a real host had the route, perhaps before the rules that now hide its gateway. */
  readonly isRestored?: boolean;
};

/** Returns the widest scope allowed for a route type (fib_props). */
function typeScope(type: number): number {
  if (type === RTN_LOCAL) return RT_SCOPE_HOST;
  return type === RTN_BROADCAST ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
}

/**
 * Validates a route and resolves the device and scope of its next hops. Throws EINVAL (invalid scope, gateway
 * or source), ENETUNREACH (gateway not on-link), ENODEV or ENETDOWN. The error detail is the kernel's extack
 * message as `ip` prints it.
 */
export function fibCheck(net: Ipv4Net, request: FibRequest): FibConfig {
  const { paths = [], ...rest } = request;
  if (paths.length === 0) return checkHop(net, rest);
  checkPaths(request, paths);
  const checked = paths.map((path) => ({ ...checkHop(net, { ...rest, ...path }), weight: path.weight }));
  if (checked.length === 1) return checked[0];
  // `checkHop` has rejected next hops without a device.
  return { ...checked[0], paths: checked as unknown as readonly FibPath[] };
}

/** Validates a multipath request (fib_get_nhs, fib_create_info). */
function checkPaths({ type, scope, gateway, dev }: FibRequest, paths: readonly FibPathRequest[]): void {
  if (type >= RTN_BLACKHOLE) return;
  if (dev !== null && paths[0].dev !== dev)
    throw new SysError("EINVAL", "Error: Nexthop device index does not match RTA_OIF.");
  if (gateway !== 0 && paths[0].gateway !== gateway)
    throw new SysError("EINVAL", "Error: Nexthop gateway does not match RTA_GATEWAY or RTA_VIA.");
  if (scope === RT_SCOPE_HOST && paths.length > 1)
    throw new SysError("EINVAL", "Error: Route with host scope can not have multiple nexthops.");
}

function checkHop(net: Ipv4Net, request: Omit<FibRequest, "paths">): FibConfig {
  if (typeScope(request.type) > request.scope) throw new SysError("EINVAL", "Error: Invalid scope.");
  if (request.type >= RTN_BLACKHOLE) {
    if (request.gateway !== 0 || request.dev !== null)
      throw new SysError(
        "EINVAL",
        "Error: Gateway, device and multipath can not be specified for this route type.",
      );
    return { ...request, nhScope: RT_SCOPE_NOWHERE };
  }
  checkPrefSrc(net, request);
  if (request.scope === RT_SCOPE_HOST) {
    if (request.gateway !== 0)
      throw new SysError("EINVAL", "Error: Route with host scope can not have a gateway.");
    if (request.dev === null) throw new SysError("ENODEV");
    return { ...request, nhScope: RT_SCOPE_NOWHERE };
  }
  if (request.scope > RT_SCOPE_HOST) throw new SysError("EINVAL", "Error: Invalid scope.");
  if (request.gateway !== 0) return checkGateway(net, request);
  if (request.onlink)
    throw new SysError("EINVAL", "Error: Invalid flags for nexthop - PERVASIVE and ONLINK can not be set.");
  if (request.dev === null || inDevOf(request.dev) === null) throw new SysError("ENODEV");
  if (!request.dev.isUp) throw new SysError("ENETDOWN", "Error: Device for nexthop is not up.");
  return { ...request, nhScope: RT_SCOPE_HOST };
}

/** Checks that the preferred source is a local address (fib_valid_prefsrc). */
function checkPrefSrc(net: Ipv4Net, request: Omit<FibRequest, "paths">): void {
  const source = request.prefSrc;
  if (source === 0 || (request.type === RTN_LOCAL && request.dst === source)) return;
  if (inetAddrType(net.ns, source) !== RTN_LOCAL)
    throw new SysError("EINVAL", "Error: Invalid prefsrc address.");
}

/** Validates a gateway and resolves its device (fib_check_nh_v4_gw). */
function checkGateway(net: Ipv4Net, request: Omit<FibRequest, "paths">): FibConfig {
  const { gateway } = request;
  if (request.onlink) {
    if (request.scope >= RT_SCOPE_LINK) throw new SysError("EINVAL", "Error: Nexthop has invalid scope.");
    if (inetAddrType(net.ns, gateway) !== RTN_UNICAST)
      throw new SysError("EINVAL", "Error: Nexthop has invalid gateway.");
    if (request.dev === null) throw new SysError("ENODEV", "Error: Nexthop device required for onlink.");
    if (!request.dev.isUp) throw new SysError("ENETDOWN", "Error: Nexthop device is not up.");
    return { ...request, nhScope: RT_SCOPE_LINK };
  }
  const found = gatewayRoute(net, request);
  if (found === null) throw new SysError("ENETUNREACH", "Error: Nexthop has invalid gateway.");
  if (found.type !== RTN_UNICAST && found.type !== RTN_LOCAL)
    throw new SysError("EINVAL", "Error: Nexthop has invalid gateway.");
  if (found.dev === null) throw new SysError("ENODEV");
  if (!found.dev.isUp) throw new SysError("ENETDOWN", "Error: Nexthop device is not up.");
  return { ...request, dev: found.dev, nhScope: found.scope };
}

/** Finds the on-link route to a gateway, first in the new route's own table unless that is main, and then through the rules. */
function gatewayRoute(net: Ipv4Net, request: Omit<FibRequest, "paths">): FibAlias | null {
  const scope = Math.max(request.scope + 1, RT_SCOPE_LINK);
  const oif = request.dev === null ? 0 : request.dev.ifindex;
  const own = net.rules
    .index(request.table)
    .lookup(request.gateway, 0, oif, scope, FLOWI_FLAG_IGNORE_LINKSTATE);
  const ignoresRules = request.isRestored && inetAddrType(net.ns, request.gateway) !== RTN_LOCAL;
  if (own !== null && (request.table !== RT_TABLE_MAIN || ignoresRules)) return own;
  const fl4 = net.fl4.initOutput(request.gateway, 0, oif, 0, 0);
  fl4.flags = FLOWI_FLAG_IGNORE_LINKSTATE;
  if (net.rules.custom) return net.rules.lookupRules(net.ns, fl4, scope);
  return net.rules.lookupDefault(request.gateway, 0, oif, scope, fl4.flags);
}

/** Adds a validated route to its table. Throws EEXIST or ENOENT depending on `mode`. */
export function fibInsert(net: Ipv4Net, config: FibConfig, mode: FibInsertMode): void {
  const dev = config.dev;
  const alias = new FibAlias(config, dev === null ? null : net.loopback(dev));
  fibRebalance(alias);
  net.rules.table(config.table).insert(alias, config, mode);
  rtnlNotify(net.ns, "route", false, alias);
  if (config.tos !== 0) net.rules.usesTos = true;
  net.rules.inserted(alias);
  net.flushRoutes();
}

/**
 * Deletes one route and sends a netlink notification (fib_table_delete). Routes flushed with their device get
 * none.
 */
export function fibDelete(net: InetNet, alias: FibAlias): void {
  fibFlush(net, (other) => other === alias);
  // Unlike IPv4, an IPv6 route also takes along what its nexthop object has learned (rt6_flush_exceptions).
  if (alias.family === 6) for (const hop of alias.hops) hop.exceptions.clear();
  rtnlNotify(net.ns, "route", true, alias);
}

/** Removes the matching routes from all tables (fib_flush). */
export function fibFlush(net: InetNet, matches: (alias: FibAlias) => boolean): void {
  let count = 0;
  for (const table of net.rules.tables.values()) count += table.flush(matches).length;
  if (count === 0) return;
  net.rules.invalidate();
  net.flushRoutes();
}
