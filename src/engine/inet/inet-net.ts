/** The state that IPv4 and IPv6 each have, per namespace and per device. */

import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { type IpAddr, type IpFamily, isIp6 } from "../wire/ip-address.ts";
import type { FibRules } from "./fib-rules.ts";
import type { InetPeers } from "./inet-peer.ts";
import type { FragmentQueues } from "./ip-fragment.ts";
import type { NeighParms } from "./neigh-parms.ts";
import type { NeighTable } from "./neigh-table.ts";
import type { ProxyNeighbours } from "./pneigh.ts";

/** A transport protocol handler (struct net_protocol). */
export interface NetProtocol {
  /** Consumes a local packet with `data` at the transport header and `netOff` at the IP header. */
  rcv(skb: Skb): void;
  /**
   * Handles an ICMP error about a locally sent packet, with `data` at the quoted IP header. `info` is the
   * next-hop MTU for FRAG_NEEDED. The caller keeps ownership of the packet.
   */
  err(skb: Skb, type: number, code: number, info: number): void;
}

/** The common part of `Ipv4Net` and `Ipv6Net`. */
export interface InetNet {
  readonly ns: NetNs;
  readonly mibCells: Float64Array;
  readonly protocols: (NetProtocol | null)[];
  readonly rules: FibRules;
  readonly neighbours: NeighTable;
  /** All namespaces share the defaults of the initial one. */
  readonly neighDefault: NeighParms;
  readonly confAll: InetDevice["conf"];
  readonly proxies: ProxyNeighbours;
  readonly peers: InetPeers;
  readonly fragments: FragmentQueues;
  readonly sysctls: {
    readonly fwmarkReflect: number;
    readonly ipNonlocalBind: number;
    readonly ipfragHighThresh: number;
    /** IPv6 has none, because its IDs have 32 bits. */
    readonly ipfragMaxDist?: number;
    readonly ipfragTime: number;
    readonly routeMtuExpires: number;
  };
  flushRoutes(): void;
}

/** The common part of `InDevice` and `Inet6Device`. */
export interface InetDevice {
  readonly conf: { readonly ignoreRoutesWithLinkdown: number };
  readonly neighParms: NeighParms;
  /** From its first address on, a device no longer follows the sysctls under `default` (ipv4_devconf_setall). */
  readonly hadAddress: boolean;
  readonly groups: IpAddr[];
}

/** Family 6 requires `ns.ipv6`. */
export function inetOf(ns: NetNs, family: IpFamily): InetNet {
  return (family === 6 ? ns.ipv6Net : ns.ipv4) as InetNet;
}

export function inetOfAddr(ns: NetNs, addr: IpAddr): InetNet {
  return (ns.ipv6 !== null && isIp6(addr) ? ns.ipv6Net : ns.ipv4) as InetNet;
}

export function inetOfSkb(ns: NetNs, skb: Skb): InetNet {
  return (ns.ipv6 !== null && skb.protocol === ETH_P_IPV6 ? ns.ipv6Net : ns.ipv4) as InetNet;
}

export function inetDevOf(dev: NetDevice, family: IpFamily): InetDevice | null {
  return (family === 6 ? dev.in6 : dev.in4) as InetDevice | null;
}

/** Returns the device that a local packet counts as received on. Looped IPv6 keeps its zone this way (inet6_iif). */
export function inetInputDev(skb: Skb): NetDevice | null {
  const { dev, dst } = skb;
  return skb.protocol === ETH_P_IPV6 && dst !== null && dst.dev === dev ? dst.idev : dev;
}
