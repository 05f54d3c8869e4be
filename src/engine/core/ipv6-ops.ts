/**
 * The calls from lower layers into IPv6 (struct ipv6_stub). The entry points of IPv4 with the same names pass IPv6
 * addresses and packets on through it, so their callers serve both families.
 */

import type { IpAddr } from "../wire/ip-address.ts";
import type { Dst, RouteType } from "./dst.ts";
import type { Flowi } from "./flowi.ts";
import type { NetDevice } from "./net-device.ts";
import type { NetNs } from "./net-ns.ts";
import type { Skb } from "./skb.ts";

export interface Ipv6Ops {
  /** SNMP counters, indexed by `MIB`. */
  mibOf(ns: NetNs): Float64Array;
  rcv(skb: Skb, dev: NetDevice): void;
  routeOutput(ns: NetNs, fl: Flowi): Dst | null;
  routeSource(dst: Dst, daddr: IpAddr): IpAddr;
  addrType(ns: NetNs, dev: NetDevice | null, addr: IpAddr): RouteType;
  defaultTtl(dst: Dst, daddr: IpAddr): number;
  /** Returns net.ipv6.conf.DEV.mtu. */
  deviceMtu(dev: NetDevice): number;
  /** Returns the automatic flow label of a local packet that has its header. */
  flowLabel(ns: NetNs, skb: Skb): number;
  localOut(ns: NetNs, skb: Skb, routeHash: number): boolean;
  output(skb: Skb): boolean;
  /** Sends an ICMPv6 error about a packet without consuming it. */
  icmpSend(ns: NetNs, skb: Skb, type: number, code: number, info: number): void;
}
