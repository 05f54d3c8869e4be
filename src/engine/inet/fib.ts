/** FIB entries and routing constants (include/net/ip_fib.h, include/uapi/linux/rtnetlink.h). */

import {
  Dst,
  NO_METRICS,
  type RouteMetrics,
  type RouteType,
  RTN_ANYCAST,
  RTN_BLACKHOLE,
  RTN_BROADCAST,
  RTN_LOCAL,
  RTN_MULTICAST,
  RTN_PROHIBIT,
  RTN_UNICAST,
} from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import { noteMade } from "../core/provenance.ts";
import { RouteExceptions } from "../core/route-exceptions.ts";
import { prefixToMask } from "../wire/address.ts";
import type { IpFamily } from "../wire/ip-address.ts";

export const RT_TABLE_DEFAULT = 253;
export const RT_TABLE_MAIN = 254;
export const RT_TABLE_LOCAL = 255;

export const RT_SCOPE_UNIVERSE = 0;
export const RT_SCOPE_LINK = 253;
export const RT_SCOPE_HOST = 254;
export const RT_SCOPE_NOWHERE = 255;

export const RTPROT_KERNEL = 2;
export const RTPROT_BOOT = 3;

/** Route type that ends the lookup in the current table. The other types are in core/dst.ts. */
export const RTN_THROW = 9;

const METRIC_NAMES = Object.keys(NO_METRICS) as (keyof RouteMetrics)[];

/** One next hop of a multipath route (struct fib_nh). */
export interface FibPath {
  readonly gateway: number;
  readonly dev: NetDevice;
  readonly nhScope: number;
  readonly onlink: boolean;
  readonly weight: number;
  /** Those of a next hop that exists already: in a nexthop object, or in an IPv6 route that is being modified. */
  readonly exceptions?: RouteExceptions | undefined;
}

/** The preferences of IPv6 routers, in ascending order (RFC 4191). */
export const ROUTE_PREFS = ["low", "medium", "high"] as const;
export type RoutePref = (typeof ROUTE_PREFS)[number];

/** A complete route description, validated and filled in by engine/ctl. */
export interface FibConfig extends Pick<FibPath, "exceptions"> {
  /** The default is 4. */
  readonly family?: IpFamily;
  readonly table: number;
  /** Prefix without host bits. */
  readonly dst: number;
  readonly prefixLen: number;
  readonly tos: number;
  readonly type: number;
  readonly metric: number;
  readonly protocol: number;
  readonly scope: number;
  readonly prefSrc: number;
  readonly gateway: number;
  /** Null for blackhole, unreachable, prohibit and throw routes. */
  readonly dev: NetDevice | null;
  /** Scope of the next hop: NOWHERE for local routes, HOST for on-link routes and LINK for gateway routes. */
  readonly nhScope: number;
  readonly metrics?: RouteMetrics;
  readonly onlink: boolean;
  /** ID of the nexthop object that the route uses; 0 or absent for none. */
  readonly nhId?: number;
  /** Next hops of a multipath route. `gateway`, `dev` and `nhScope` are then those of the first. */
  readonly paths?: readonly FibPath[];
  /** IPv6 only: the preference, and the time at which the route ends (0 for never). */
  readonly pref?: RoutePref;
  readonly expiresNs?: number;
}

/** One route (struct fib_alias with its fib_info), with the Dst objects that packets carry. */
export class FibAlias {
  readonly family: IpFamily;
  readonly table: number;
  readonly dst: number;
  readonly prefixLen: number;
  /** IPv4 only. */
  readonly mask: number;
  readonly tos: number;
  readonly type: number;
  readonly metric: number;
  readonly protocol: number;
  readonly scope: number;
  readonly prefSrc: number;
  readonly gateway: number;
  readonly dev: NetDevice | null;
  readonly nhScope: number;
  readonly metrics: RouteMetrics;
  readonly onlink: boolean;
  readonly nhId: number;
  readonly pref: RoutePref;
  readonly expiresNs: number;
  /** One alias per next hop of a multipath route, otherwise empty. A lookup returns one of these. */
  readonly paths: readonly FibAlias[];
  exceptions: RouteExceptions;
  /** The multipath route that this next hop belongs to, or null. */
  owner: FibAlias | null = null;
  weight = 1;
  /** On the first of several default routes, the index of the one selected last, or -1. */
  lastDefault = -1;
  /** Upper end of this next hop's hash range, or -1 if the range is empty. */
  upperBound = -1;
  /** True if the next hop's device is down (RTNH_F_DEAD). */
  dead = false;
  /**
   * The Dst for received packets; `outDst` is the one for local packets. Null for routes without a device.
   */
  readonly inDst: Dst | null;
  readonly outDst: Dst | null;
  /** Next route with the same prefix in a `FibIndex`. */
  next: FibAlias | null = null;

  /** @param loopback the device for local routes */
  constructor(config: FibConfig, loopback: NetDevice | null) {
    noteMade(this);
    this.family = config.family ?? 4;
    this.table = config.table;
    this.dst = config.dst;
    this.prefixLen = config.prefixLen;
    this.mask = prefixToMask(config.prefixLen);
    this.tos = config.tos;
    this.type = config.type;
    this.metric = config.metric;
    this.protocol = config.protocol;
    this.scope = config.scope;
    this.prefSrc = config.prefSrc;
    this.gateway = config.gateway;
    this.dev = config.dev;
    this.nhScope = config.nhScope;
    this.metrics = config.metrics ?? NO_METRICS;
    this.onlink = config.onlink;
    this.nhId = config.nhId ?? 0;
    this.pref = config.pref ?? "medium";
    this.expiresNs = config.expiresNs ?? 0;
    this.exceptions = config.exceptions ?? new RouteExceptions();
    this.paths = (config.paths ?? []).map((path) => this.makePath(config, path));
    const siblings = this.paths.flatMap(({ outDst }) => (outDst === null ? [] : [outDst]));
    for (const dst of siblings) dst.siblings = siblings;
    this.outDst = this.makeDst(false, loopback);
    this.inDst = this.type === RTN_LOCAL ? this.outDst : this.makeDst(true, loopback);
  }

  /**
   * True if the device has no carrier (RTNH_F_LINKDOWN). Affects lookups only with
   * ignore_routes_with_linkdown.
   */
  get linkDown(): boolean {
    return this.dev !== null && this.nhScope !== RT_SCOPE_NOWHERE && !this.dev.carrier;
  }

  /** The next hops, whether there is one or several. */
  get hops(): readonly FibAlias[] {
    return this.paths.length === 0 ? [this] : this.paths;
  }

  /** Returns a key that is equal for the routes of a table that differ only in their prefix and TOS (fib_find_info). */
  infoKey(): string {
    const hops = this.hops.map(
      (hop) => `${hop.dev?.ifindex} ${hop.gateway} ${hop.nhScope} ${hop.onlink} ${hop.weight}`,
    );
    const metrics = this.sameMetrics() ? "" : METRIC_NAMES.map((name) => this.metrics[name]);
    return `${this.type} ${this.scope} ${this.protocol} ${this.prefSrc} ${this.metric} ${metrics} ${hops}`;
  }

  /** Takes the exceptions of a route with the same {@link infoKey}. */
  shareExceptions(other: FibAlias): void {
    this.exceptions = other.exceptions;
    for (const dst of [this.inDst, this.outDst]) if (dst !== null) dst.exceptions = other.exceptions;
    for (const [i, path] of this.paths.entries()) path.shareExceptions(other.paths[i]);
  }

  /** Reports whether `other` is a duplicate in all the fields that the kernel compares. */
  sameRoute(other: FibConfig): boolean {
    return (
      this.type === other.type &&
      this.scope === other.scope &&
      this.protocol === other.protocol &&
      this.prefSrc === other.prefSrc &&
      this.gateway === other.gateway &&
      this.dev === other.dev &&
      this.sameMetrics(other.metrics) &&
      this.onlink === other.onlink &&
      this.nhId === (other.nhId ?? 0) &&
      this.samePaths(other.paths ?? [])
    );
  }

  sameMetrics(other = NO_METRICS): boolean {
    return this.metrics === other || METRIC_NAMES.every((name) => this.metrics[name] === other[name]);
  }

  /** Compares the next hops (nh_comp). */
  private samePaths(others: readonly FibPath[]): boolean {
    if (this.paths.length !== others.length) return false;
    return this.paths.every((path, i) => {
      const { gateway, dev, nhScope, onlink, weight } = others[i];
      const same = path.gateway === gateway && path.dev === dev && path.nhScope === nhScope;
      return same && path.onlink === onlink && path.weight === weight;
    });
  }

  /** Reports whether any next hop uses `dev` (fib_info_nh_uses_dev). */
  uses(dev: NetDevice): boolean {
    const { paths } = this.owner ?? this;
    for (let i = 0; i < paths.length; i++) if (paths[i].dev === dev) return true;
    return this.dev === dev;
  }

  private makePath(config: FibConfig, path: FibPath): FibAlias {
    const alias = new FibAlias({ ...config, ...path, exceptions: path.exceptions, paths: [] }, null);
    alias.owner = this;
    alias.weight = path.weight;
    return alias;
  }

  private makeDst(input: boolean, loopback: NetDevice | null): Dst | null {
    if (this.dev === null) return null;
    const type = this.type === RTN_ANYCAST ? RTN_LOCAL : this.type;
    const local = type === RTN_LOCAL || (input && this.type === RTN_BROADCAST);
    const known =
      local || this.type === RTN_UNICAST || this.type === RTN_BROADCAST || this.type === RTN_MULTICAST;
    if (!known) return null;
    const dev = local && loopback !== null ? loopback : this.dev;
    // A route via the host's own address reaches its destinations directly (rt_set_nexthop).
    const isDirect = this.family === 4 && this.nhScope === RT_SCOPE_HOST;
    const dst = new Dst(type as RouteType, dev, isDirect ? 0 : this.gateway, this.prefSrc, this.metrics);
    if (isDirect) dst.localGateway = this.gateway;
    dst.idev = this.dev;
    dst.isAnycast = this.type === RTN_ANYCAST;
    dst.exceptions = this.exceptions;
    dst.prefixLen = this.prefixLen;
    return dst;
  }
}

/** Returns the errno of a blackhole, prohibit or unreachable route. */
export function errnoOf(type: number): "EINVAL" | "EACCES" | "EHOSTUNREACH" {
  if (type === RTN_BLACKHOLE) return "EINVAL";
  return type === RTN_PROHIBIT ? "EACCES" : "EHOSTUNREACH";
}
