/**
 * Per-namespace IPv4 state, stored in `ns.ipv4` (struct netns_ipv4, include/net/netns/ipv4.h). Lower layers
 * call higher ones through its function fields, like the kernel's ops tables; ipv4-init.ts sets them.
 */
import { Dst, RTN_BLACKHOLE, RTN_PROHIBIT, RTN_UNREACHABLE } from "../core/dst.ts";
import { Flowi } from "../core/flowi.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { FibRules } from "../inet/fib-rules.ts";
import type { InetNet, NetProtocol } from "../inet/inet-net.ts";
import { InetPeers } from "../inet/inet-peer.ts";
import type { FragmentQueues } from "../inet/ip-fragment.ts";
import { NeighParms } from "../inet/neigh-parms.ts";
import type { NeighTable } from "../inet/neigh-table.ts";
import { Nexthops } from "../inet/nexthop.ts";
import { ProxyNeighbours } from "../inet/pneigh.ts";
import { RouteCache } from "../inet/route-cache.ts";
import type { IcmpGlobal } from "./icmp.ts";
import type { IdentCounters } from "./ip-ident.ts";
import { Ipv4Devconf } from "./ipv4-conf.ts";

/** The integer net.ipv4.* parameters that are not per device. */
class Ipv4Sysctls {
  fwmarkReflect = 0;
  fibMultipathHashFields = 7;
  fibMultipathHashPolicy = 0;
  fibMultipathUseNeigh = 0;
  icmpEchoIgnoreAll = 0;
  icmpEchoIgnoreBroadcasts = 1;
  icmpErrorsUseInboundIfaddr = 0;
  icmpIgnoreBogusErrorResponses = 1;
  icmpMsgsBurst = 50;
  icmpMsgsPerSec = 1000;
  icmpRatelimit = 1000;
  icmpRatemask = 6168;
  ipAutobindReuse = 0;
  ipDynaddr = 0;
  ipEarlyDemux = 1;
  tcpEarlyDemux = 1;
  ipForwardUpdatePriority = 1;
  ipForwardUsePmtu = 0;
  ipNoPmtuDisc = 0;
  ipNonlocalBind = 0;
  ipUnprivilegedPortStart = 1024;
  ipfragHighThresh = 4194304;
  ipfragLowThresh = 3145728;
  ipfragMaxDist = 64;
  ipfragTime = 30;
  routeMinAdvMss = 256;
  routeMinPmtu = 552;
  routeMtuExpires = 600;
}

/** Sends an ICMP error about a packet without consuming it (icmp_send). */
export type IcmpSend = (ns: NetNs, skb: Skb, type: number, code: number, info: number) => void;

/** What `ipv4Init` supplies, because its code imports this module. */
interface Ipv4Parts {
  readonly neighbours: NeighTable;
  readonly fragments: FragmentQueues;
  readonly icmpGlobal: IcmpGlobal;
  readonly ident: IdentCounters;
  readonly icmpSend: IcmpSend;
}

export class Ipv4Net implements InetNet {
  readonly ns: NetNs;
  readonly mibCells: Float64Array;
  /** Transport handlers, indexed by IP protocol number. */
  readonly protocols: (NetProtocol | null)[] = new Array<NetProtocol | null>(256).fill(null);
  /** Reusable flow keys: `fl4` for the current route lookup and the next one for the reverse path check. */
  readonly fl4 = new Flowi();
  readonly reverseFl4 = new Flowi();
  readonly nexthops = new Nexthops();
  readonly proxies = new ProxyNeighbours();
  /** Incremented when routes, addresses, rules or parameters change. Holders of a cached Dst compare it. */
  routeGeneration = 1;
  /** NF_ARP_OUT hook, called with `netOff` at the ARP header. Returning false drops the packet. */
  arpOut: ((skb: Skb, dev: NetDevice) => boolean) | null = null;
  /** Delivers copies to raw sockets (raw_local_deliver). Returns true if any socket matched. */
  rawDeliver: ((skb: Skb, protocol: number) => boolean) | null = null;
  /** Reports an ICMP error to raw sockets (raw_icmp_error), with `data` at the quoted IP header. */
  rawErr: ((skb: Skb, type: number, code: number, info: number) => void) | null = null;
  /** The outbound IPsec policies of both families, or null if there are none. */
  xfrm: XfrmRouting | null = null;
  /**
   * Reports whether a received packet satisfies the input (0) or forward (2) policies. Null if there are
   * none.
   */
  xfrmPolicyCheck: ((ns: NetNs, dir: 0 | 2, skb: Skb) => boolean) | null = null;
  /** Per-namespace state of the socket layer and transports. */
  sock: unknown = null;
  tcp: unknown = null;
  udp: unknown = null;
  raw: unknown = null;
  /** The last ICMP echo identifier. Only the initial namespace's is used (see ping.ts). */
  pingPortRover = 0;
  /** net.ipv4.ip_default_ttl */
  defaultTtl = 64;
  /** net.ipv4.ip_local_port_range, inclusive. */
  localPortRange: readonly [number, number] = [32768, 60999];
  /** net.ipv4.ip_local_reserved_ports as written, or "". */
  localReservedPorts = "";
  /** `localReservedPorts` parsed into inclusive ranges. */
  reservedRanges: readonly (readonly [number, number])[] = [];
  readonly sysctls = new Ipv4Sysctls();
  /** The fields of `confDefault` that were ever set. A new device counts them as set for itself. */
  readonly writtenDefaults: Set<string>;
  /** net.ipv4.conf.all and conf.default. */
  readonly confAll: Ipv4Devconf;
  readonly confDefault: Ipv4Devconf;
  readonly neighDefault: NeighParms;
  readonly rules = new FibRules(4);
  readonly routeCache = new RouteCache();
  readonly neighbours: NeighTable;
  readonly peers: InetPeers;
  readonly fragments: FragmentQueues;
  readonly icmpGlobal: IcmpGlobal;
  /** IP ID counters, shared by all namespaces of a kernel. */
  readonly ident: IdentCounters;
  readonly icmpSend: IcmpSend;
  /** Reference count of each local address. */
  readonly localAddrs = new Map<number, number>();
  /**
   * Error routes (rtable with dst.error): network unreachable, host unreachable, prohibited and blackhole.
   */
  noRouteDst: Dst | null = null;
  hostUnreachDst: Dst | null = null;
  prohibitDst: Dst | null = null;
  blackholeDst: Dst | null = null;

  /** `first` is the state of the initial namespace, or null for that one. */
  constructor(ns: NetNs, first: Ipv4Net | null, parts: Ipv4Parts) {
    this.ns = ns;
    this.mibCells = ns.mibCells;
    this.confAll = first?.confAll.copy() ?? new Ipv4Devconf();
    this.confDefault = first?.confDefault.copy() ?? new Ipv4Devconf();
    if (first === null) this.confDefault.acceptSourceRoute = 1;
    this.writtenDefaults = new Set(first?.writtenDefaults);
    this.neighDefault = first?.neighDefault ?? new NeighParms();
    this.neighbours = parts.neighbours;
    this.peers = new InetPeers(ns.kernel);
    this.fragments = parts.fragments;
    this.icmpGlobal = parts.icmpGlobal;
    this.ident = parts.ident;
    this.icmpSend = parts.icmpSend;
  }

  /** Invalidates everything cached from routes, addresses or parameters (rt_cache_flush). */
  flushRoutes(): void {
    this.ns.kernel.invalidateFlows();
    this.routeGeneration++;
  }

  /** Reports whether a port is excluded from automatic assignment (inet_is_local_reserved_port). */
  isReservedPort(port: number): boolean {
    const ranges = this.reservedRanges;
    for (let i = 0; i < ranges.length; i++) if (port >= ranges[i][0] && port <= ranges[i][1]) return true;
    return false;
  }

  /** Returns the namespace's loopback device, or `fallback` if it has none. */
  loopback(fallback: NetDevice): NetDevice {
    return this.ns.deviceByIndex(1) ?? fallback;
  }

  /** Creates the error routes once there is a device to attach them to. */
  ensureErrorDsts(dev: NetDevice): void {
    if (this.noRouteDst !== null) return;
    const lo = this.loopback(dev);
    this.noRouteDst = new Dst(RTN_UNREACHABLE, lo, 0, 0);
    this.hostUnreachDst = new Dst(RTN_UNREACHABLE, lo, 0, 0);
    this.prohibitDst = new Dst(RTN_PROHIBIT, lo, 0, 0);
    this.blackholeDst = new Dst(RTN_BLACKHOLE, lo, 0, 0);
  }
}

export function ipv4Of(ns: NetNs): Ipv4Net {
  return ns.ipv4 as Ipv4Net;
}

/** The two keys of `xfrmLookup`. Each returns `route` itself if the traffic stays in cleartext. */
export interface XfrmRouting {
  /** For a packet that is not built yet. With ICMP, the ports of `fl` are the type and the code. */
  routeFlow(route: Dst, fl: Flowi): Dst;
  /** For the packet at `netOff`. */
  routePacket(route: Dst, skb: Skb): Dst;
}
