/** Per-namespace IPv6 state (struct netns_ipv6). Sockets and the route generation are shared with IPv4. */

import type { Prng } from "../../util/prng.ts";
import { Flowi } from "../core/flowi.ts";
import type { NetNs } from "../core/net-ns.ts";
import { MIB_COUNT } from "../core/snmp.ts";
import { FibRules } from "../inet/fib-rules.ts";
import type { InetNet, NetProtocol } from "../inet/inet-net.ts";
import { InetPeers } from "../inet/inet-peer.ts";
import type { FragmentQueues } from "../inet/ip-fragment.ts";
import { NeighParms } from "../inet/neigh-parms.ts";
import { type NeighOps, NeighTable } from "../inet/neigh-table.ts";
import { ProxyNeighbours } from "../inet/pneigh.ts";
import { type Ipv4Net, ipv4Of } from "../ipv4/ipv4-net.ts";
import { ICMPV6_ECHO_REQUEST, ICMPV6_PKT_TOOBIG, ICMPV6_TIME_EXCEED } from "../wire/icmpv6.ts";
import { type Inet6Device, Ipv6Devconf } from "./inet6-device.ts";

/** The integer net.ipv6.* parameters that are not per device. Those that IPv4 also has use its field names. */
class Ipv6Sysctls {
  autoFlowlabels = 1;
  bindv6only = 0;
  fibMultipathHashPolicy = 0;
  fwmarkReflect = 0;
  icmpEchoIgnoreAll = 0;
  icmpEchoIgnoreMulticast = 0;
  icmpRatelimit = 1000;
  ipNonlocalBind = 0;
  ipfragHighThresh = 4194304;
  ipfragTime = 60;
  routeMinAdvMss = 1220;
  routeMtuExpires = 600;
}

export class Ipv6Net implements InetNet {
  readonly ns: NetNs;
  readonly prng: Prng;
  /** The array of {@link mib}, for adding to it. */
  readonly mibCells = new Float64Array(MIB_COUNT);
  /** Transport handlers, indexed by next header. Their `err` receives ICMPv6 types and codes. */
  readonly protocols = new Array<NetProtocol | null>(256).fill(null);
  readonly sysctls = new Ipv6Sysctls();
  /** net.ipv6.icmp.ratemask: 1 for each type that is rate limited. */
  readonly icmpRatemask = new Uint8Array(256)
    .fill(1, 0, ICMPV6_PKT_TOOBIG)
    .fill(1, ICMPV6_TIME_EXCEED, ICMPV6_ECHO_REQUEST);
  readonly devices: Inet6Device[] = [];
  readonly confAll = new Ipv6Devconf();
  readonly confDefault = new Ipv6Devconf();
  readonly neighDefault: NeighParms;
  /** The reusable key of route lookups. */
  readonly fl = new Flowi();
  readonly rules = new FibRules(6);
  readonly proxies = new ProxyNeighbours();
  readonly neighbours: NeighTable;
  readonly peers: InetPeers;
  readonly fragments: FragmentQueues;
  /** The IPsec slots, as in `Ipv4Net`. */
  xfrmPolicyCheck: Ipv4Net["xfrmPolicyCheck"] = null;

  constructor(ns: NetNs, neighOps: NeighOps, fragments: FragmentQueues) {
    this.ns = ns;
    this.prng = ns.kernel.prng.stream(`ipv6/${ns.id}`);
    const first = ns.id === 0 ? null : ipv6Of(ns.kernel.initNs);
    this.neighDefault = first?.neighDefault ?? Object.assign(new NeighParms(), { locktime: 0 });
    this.neighbours = new NeighTable(ns, neighOps, this.prng.stream("neigh"), first?.neighbours ?? null);
    this.peers = new InetPeers(ns.kernel);
    this.fragments = fragments;
  }

  /** The counters of /proc/net/snmp6, indexed by `MIB`. */
  get mib(): Float64Array {
    this.ns.kernel.flowCache.flushUnread();
    return this.mibCells;
  }

  /** Invalidates everything cached from routes, addresses or parameters. */
  flushRoutes(): void {
    ipv4Of(this.ns).flushRoutes();
  }
}

/** Requires `ns.ipv6`. */
export function ipv6Of(ns: NetNs): Ipv6Net {
  return ns.ipv6Net as Ipv6Net;
}
