/**
 * Initialises IPv4 in a namespace (inet_init in net/ipv4/af_inet.c, devinet_init_net, ip_rt_init,
 * icmp_sk_init).
 */
import type { NetNs } from "../core/net-ns.ts";
import { FibRules } from "../inet/fib-rules.ts";
import { InetPeers } from "../inet/inet-peer.ts";
import { FragmentQueues } from "../inet/ip-fragment.ts";
import { NeighParms } from "../inet/neigh-parms.ts";
import { type NeighOps, NeighTable } from "../inet/neigh-table.ts";
import { RouteCache } from "../inet/route-cache.ts";
import { arpConstructor, arpErrorReport, arpRcv, arpSolicit } from "./arp.ts";
import { deviceListener } from "./devinet.ts";
import { icmpInit, icmpSend } from "./icmp.ts";
import { icmpProtocol } from "./icmp-input.ts";
import { IdentCounters } from "./ip-ident.ts";
import { ipFragmentExpired, ipRcv } from "./ip-input.ts";
import { Ipv4Devconf } from "./ipv4-conf.ts";
import { Ipv4Net, type Ipv4Parts, ipv4Of } from "./ipv4-net.ts";
import { ipv4SysctlInit } from "./ipv4-sysctl.ts";

const IPPROTO_ICMP = 1;
const arpOps: NeighOps = {
  family: 4,
  name: "arp_cache",
  construct: arpConstructor,
  solicit: arpSolicit,
  errorReport: arpErrorReport,
};

/**
 * Sets up the tables, packet handlers, device listener, sysctls and ICMP of a namespace. This PernetInit must
 * run after the one for loopback. A new namespace copies its device parameters from the initial namespace,
 * and shares its ICMP rate limit, IP ID counters and neighbour table limits.
 */
export function ipv4Init(ns: NetNs): void {
  const first = ns.id === 0 ? null : ipv4Of(ns.kernel.initNs);
  const net = new Ipv4Net(ns, makeParts(ns, first));
  ns.ipv4 = net;
  ns.ipPacket = ipRcv;
  ns.arpPacket = arpRcv;
  net.protocols[IPPROTO_ICMP] = icmpProtocol;
  ns.listeners.push(deviceListener);
  for (const dev of ns.devices()) deviceListener.registered!(dev);
  ipv4SysctlInit(ns, net);
}

function makeParts(ns: NetNs, first: Ipv4Net | null): Ipv4Parts {
  const prng = ns.kernel.prng.stream(`ipv4/${ns.id}`);
  const confDefault = first === null ? new Ipv4Devconf() : first.confDefault.copy();
  if (first === null) confDefault.acceptSourceRoute = 1;
  return {
    confAll: first === null ? new Ipv4Devconf() : first.confAll.copy(),
    confDefault,
    writtenDefaults: new Set(first?.writtenDefaults),
    neighDefault: first === null ? new NeighParms() : first.neighDefault,
    rules: new FibRules(4),
    routeCache: new RouteCache(),
    neighbours: new NeighTable(ns, arpOps, prng.stream("neigh"), first === null ? null : first.neighbours),
    peers: new InetPeers(ns.kernel),
    fragments: new FragmentQueues(ns, 4, ipFragmentExpired),
    icmp: icmpInit(prng.stream("icmp"), first === null ? null : first.icmp),
    ident: first === null ? new IdentCounters(prng.stream("ident")) : first.ident,
    icmpSend,
  };
}
