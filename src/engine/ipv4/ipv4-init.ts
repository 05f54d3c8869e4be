/**
 * Initialises IPv4 in a namespace (inet_init in net/ipv4/af_inet.c, devinet_init_net, ip_rt_init,
 * icmp_sk_init).
 */

import type { NetNs } from "../core/net-ns.ts";
import { FragmentQueues } from "../inet/ip-fragment.ts";
import { type NeighOps, NeighTable } from "../inet/neigh-table.ts";
import { IPPROTO_ICMP } from "../wire/ipv4.ts";
import { arpConstructor, arpErrorReport, arpRcv, arpSolicit } from "./arp.ts";
import { deviceListener } from "./devinet.ts";
import { IcmpGlobal, icmpSend } from "./icmp.ts";
import { icmpProtocol } from "./icmp-input.ts";
import { IdentCounters } from "./ip-ident.ts";
import { ipFragmentExpired, ipRcv } from "./ip-input.ts";
import { Ipv4Net, ipv4Of } from "./ipv4-net.ts";
import { ipv4SysctlInit } from "./ipv4-sysctl.ts";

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
  const prng = ns.kernel.prng.stream(`ipv4/${ns.id}`);
  const net = new Ipv4Net(ns, first, {
    neighbours: new NeighTable(ns, arpOps, prng.stream("neigh"), first?.neighbours ?? null),
    fragments: new FragmentQueues(ns, 4, ipFragmentExpired),
    icmpGlobal: first?.icmpGlobal ?? new IcmpGlobal(prng.stream("icmp")),
    ident: first?.ident ?? new IdentCounters(prng.stream("ident")),
    icmpSend,
  });
  ns.ipv4 = net;
  ns.ipPacket = ipRcv;
  ns.arpPacket = arpRcv;
  net.protocols[IPPROTO_ICMP] = icmpProtocol;
  ns.listeners.push(deviceListener);
  for (const dev of ns.devices()) deviceListener.registered!(dev);
  ipv4SysctlInit(ns, net);
}
