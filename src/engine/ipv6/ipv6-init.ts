/** Initialises IPv6 in a namespace (inet6_net_init in net/ipv6/af_inet6.c). */

import type { Ipv6Ops } from "../core/ipv6-ops.ts";
import type { NetNs } from "../core/net-ns.ts";
import { FragmentQueues } from "../inet/ip-fragment.ts";
import { IPPROTO_ICMPV6 } from "../wire/ipv4.ts";
import { IPV6_MIN_MTU } from "../wire/ipv6.ts";
import { deviceEventsInit } from "./device-events.ts";
import { icmpv6Send } from "./icmpv6.ts";
import { icmpv6Protocol } from "./icmpv6-input.ts";
import { in6DevOf } from "./inet6-device.ts";
import { ip6Rcv } from "./ip6-input.ts";
import { ip6HopLimit, ip6LocalOut, ip6MakeFlowLabel, ip6Output } from "./ip6-output.ts";
import { Ipv6Net, ipv6Of } from "./ipv6-net.ts";
import { ipv6SysctlInit } from "./ipv6-sysctl.ts";
import { NDISC_OPS } from "./ndisc-output.ts";
import { ip6FragmentExpired } from "./reassembly.ts";
import { ip6AddrType, ip6RouteOutput, ip6RouteSource } from "./route.ts";

const OPS: Ipv6Ops = {
  mibOf: (ns) => ipv6Of(ns).mib,
  rcv: ip6Rcv,
  routeOutput: ip6RouteOutput,
  routeSource: ip6RouteSource,
  addrType: ip6AddrType,
  defaultTtl: ip6HopLimit,
  deviceMtu: (dev) => in6DevOf(dev)?.conf.mtu ?? IPV6_MIN_MTU,
  flowLabel: ip6MakeFlowLabel,
  localOut: ip6LocalOut,
  output: ip6Output,
  icmpSend: icmpv6Send,
};

/** This PernetInit must run after `ipv4Init`. */
export function ipv6Init(ns: NetNs): void {
  const net = new Ipv6Net(ns, NDISC_OPS, new FragmentQueues(ns, 6, ip6FragmentExpired));
  ns.ipv6 = OPS;
  ns.ipv6Net = net;
  net.protocols[IPPROTO_ICMPV6] = icmpv6Protocol;
  ipv6SysctlInit(net);
  deviceEventsInit(ns);
}
