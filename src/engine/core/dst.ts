/**
 * The route attached to a packet (include/net/dst.h, struct rtable). One object is shared by all packets that
 * use the route, so the per-packet next hop is in `Skb.nextHop`.
 */
import type { IpAddr } from "../wire/ip-address.ts";
import type { DropReason } from "./drop-reason.ts";
import type { NetDevice } from "./net-device.ts";
import type { RouteExceptions } from "./route-exceptions.ts";
import type { Skb } from "./skb.ts";

/** Route types (rtable->rt_type, from rtnetlink.h). */
export const RTN_UNSPEC = 0;
export const RTN_UNICAST = 1;
export const RTN_LOCAL = 2;
export const RTN_BROADCAST = 3;
export const RTN_ANYCAST = 4;
export const RTN_MULTICAST = 5;
export const RTN_BLACKHOLE = 6;
export const RTN_UNREACHABLE = 7;
export const RTN_PROHIBIT = 8;
export type RouteType = 0 | 1 | 2 | 3 | 5 | 6 | 7 | 8;

/** The metrics of a route (struct dst_metrics). */
export interface RouteMetrics {
  /** The MTU in bytes, or 0 to use the device's MTU. */
  readonly mtu: number;
  /** Whether the MTU is locked: path MTU discovery leaves it unchanged, and packets are sent without DF. */
  readonly mtuLocked: boolean;
  /** The MSS that TCP advertises in bytes, or 0 to derive it from the MTU. */
  readonly advmss: number;
  /** This lock only appears in listings. */
  readonly advmssLocked: boolean;
  /** TCP's initial congestion window, and a limit for its initial receive window, in segments, or 0. */
  readonly initcwnd: number;
  readonly initrwnd: number;
  /** These locks only appear in listings. */
  readonly initcwndLocked: boolean;
  readonly initrwndLocked: boolean;
  /** TCP's minimum RTO in ms. It applies if it is locked. */
  readonly rtoMin: number;
  readonly rtoMinLocked: boolean;
  /** TCP's congestion control algorithm, or "". If it is locked, a program cannot select another. */
  readonly congctl: string;
  readonly congctlLocked: boolean;
  /** The hop limit that an IPv6 router advertised. */
  readonly hopLimit?: number;
}

export const NO_METRICS: RouteMetrics = {
  mtu: 0,
  mtuLocked: false,
  advmss: 0,
  advmssLocked: false,
  initcwnd: 0,
  initrwnd: 0,
  initcwndLocked: false,
  initrwndLocked: false,
  rtoMin: 0,
  rtoMinLocked: false,
  congctl: "",
  congctlLocked: false,
};

/** The reason why an IPsec policy lets no packet take a route. */
export interface XfrmRefusal {
  readonly reason: DropReason;
  /** The MIB counter. */
  readonly counter: number;
  /** The error of the lookup. Without one, a sender gets a route that discards its packets (make_blackhole). */
  readonly errno: "EPERM" | "ENETUNREACH" | null;
}

/** The IPsec part of a route (struct xfrm_dst). Each `daddr` is the destination of the cleartext. */
export interface XfrmBundle {
  /** The route of the cleartext. */
  readonly route: Dst;
  /** The route of the ESP packets. */
  readonly path: Dst;
  readonly refusal: XfrmRefusal | null;
  /** The `XfrmState` that encrypts; null with a refusal. */
  readonly state: unknown;
  /** Returns the destination of the ESP packets. */
  pathDaddr(daddr: IpAddr): IpAddr;
  /** Returns the longest cleartext, in bytes, that fits both routes (xfrm_init_pmtu). */
  mtu(daddr: IpAddr): number;
  /** Encrypts, sends and consumes a packet that has passed POST_ROUTING. `refusal` must be null. */
  output(skb: Skb): void;
}

export class Dst {
  readonly type: RouteType;
  /** The output device, which is lo for local routes. */
  readonly dev: NetDevice;
  /** The device that has the address of a local route, and otherwise `dev` (rt6i_idev). */
  idev: NetDevice;
  /** Whether this local route is for an anycast address, on which TCP does not answer (RTF_ANYCAST). */
  isAnycast = false;
  /** The host's own address that the route names as its gateway, or 0. It only selects the source address. */
  localGateway = 0;
  /** The gateway as int32, or 0 if the destination is on-link. */
  readonly gateway: number;
  /** The preferred source address as int32, or 0. */
  readonly prefSrc: number;
  readonly metrics: RouteMetrics;
  /** The length of the route's prefix, which scales the rate limit of ICMPv6. */
  prefixLen = 0;
  /** All next hops of a multipath route, including this one, or null for a single next hop. */
  siblings: readonly Dst[] | null = null;
  /** Those of the next hop. A route that comes from no table has none, and learns nothing. */
  exceptions: RouteExceptions | null = null;
  /** The neighbour used by the last packet, cached by `inet/neighbour.ts` to avoid repeated lookups. */
  neigh: unknown = null;
  /** Set if an IPsec policy applies. `dev` is then the device of the ESP packets. */
  xfrm: XfrmBundle | null = null;

  constructor(type: RouteType, dev: NetDevice, gateway: number, prefSrc: number, metrics = NO_METRICS) {
    this.type = type;
    this.dev = dev;
    this.idev = dev;
    this.gateway = gateway;
    this.prefSrc = prefSrc;
    this.metrics = metrics;
  }

  /** This route as the routing tables gave it, without IPsec. */
  get plain(): Dst {
    return this.xfrm === null ? this : this.xfrm.route;
  }
}
