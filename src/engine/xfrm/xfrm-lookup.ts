/** Attaches IPsec states to routes (xfrm_lookup and xfrm_bundle_create in net/xfrm/xfrm_policy.c). */

import { DROP } from "../core/drop-reason.ts";
import { Dst, type XfrmBundle, type XfrmRefusal } from "../core/dst.ts";
import type { Flowi } from "../core/flowi.ts";
import type { Skb } from "../core/skb.ts";
import { MIB } from "../core/snmp.ts";
import { inDevOf } from "../ipv4/in-device.ts";
import { ipv4Of, type XfrmRouting } from "../ipv4/ipv4-net.ts";
import { ipRouteOutputKey, routeSource } from "../ipv4/route/route.ts";
import { dstMtu } from "../ipv4/route/route-exception.ts";
import { type IpAddr, ipFamily } from "../wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { espMtu } from "./esp4.ts";
import { type XfrmNet, xfrmOf } from "./xfrm-net.ts";
import { xfrmOutput } from "./xfrm-output.ts";
import { usePolicy, XFRM_POLICY_OUT } from "./xfrm-policy.ts";
import { decodeSession } from "./xfrm-selector.ts";
import { XfrmState } from "./xfrm-state.ts";

const BLOCKED: XfrmRefusal = { reason: DROP.XFRM_POLICY, counter: MIB.XfrmOutPolBlock, errno: "EPERM" };
const NO_STATE: XfrmRefusal = { reason: DROP.XFRM_STATE, counter: MIB.XfrmOutNoStates, errno: null };
const NO_PATH: XfrmRefusal = {
  reason: DROP.IP_NOROUTE,
  counter: MIB.XfrmOutBundleGenError,
  errno: "ENETUNREACH",
};

class Bundle implements XfrmBundle {
  readonly route: Dst;
  readonly path: Dst;
  readonly refusal: XfrmRefusal | null;
  readonly state: XfrmState | null;

  constructor(route: Dst, path: Dst, result: XfrmState | XfrmRefusal) {
    this.route = route;
    this.path = path;
    this.state = result instanceof XfrmState ? result : null;
    this.refusal = result instanceof XfrmState ? null : result;
  }

  pathDaddr(daddr: IpAddr): IpAddr {
    return this.state === null ? daddr : this.state.spec.daddr;
  }

  mtu(daddr: IpAddr): number {
    const { route, path, state } = this;
    const mtu = dstMtu(route.dev.ns, route, daddr);
    return state === null ? mtu : Math.min(mtu, espMtu(state, dstMtu(path.dev.ns, path, state.spec.daddr)));
  }

  output(skb: Skb): void {
    xfrmOutput(skb, this.state!);
  }
}

/**
 * Applies the outbound policies to the flow in `net.flow`. Returns `route` for cleartext, and otherwise a route whose
 * `xfrm` is set. `ifId` is that of an xfrm interface, or 0.
 */
export function xfrmLookup(net: XfrmNet, route: Dst, ifId: number): Dst {
  if (ifId === 0 && net.flow.family === 4 && isExempt(route)) return route;
  const policy = net.lookupPolicy(XFRM_POLICY_OUT, ifId);
  if (policy === null) return route;
  const { action, tmpl, mark } = policy.spec;
  const x = tmpl === null ? null : net.findState(tmpl, mark.value & mark.mask, ifId);
  if (x === null && action === "allow" && tmpl?.optional === false)
    return bundleOf(net, route, route, NO_STATE);
  usePolicy(policy, net.ns.kernel.sim.now);
  if (action === "block") return bundleOf(net, route, route, BLOCKED);
  if (x === null) return route;
  const path = x.isTunnel ? tunnelRoute(net, x) : route;
  return path === null ? bundleOf(net, route, route, NO_PATH) : bundleOf(net, route, path, x);
}

/** Reports whether disable_xfrm applies to an IPv4 route, as it does on loopback (DST_NOXFRM). */
function isExempt({ dev }: Dst): boolean {
  const inDev = inDevOf(dev);
  return inDev === null || (inDev.conf.disableXfrm | ipv4Of(dev.ns).confAll.disableXfrm) !== 0;
}

/** Returns the route to the far end of a tunnel, or null (xfrm_dst_lookup). */
function tunnelRoute({ ns, flow }: XfrmNet, { spec, encap }: XfrmState): Dst | null {
  const net = ipv4Of(ns);
  const fl = net.fl4.initOutput(spec.daddr, spec.saddr, 0, 0, flow.tos);
  if (encap === null) fl.setTransport(IPPROTO_ESP, 0, 0);
  else fl.setTransport(IPPROTO_UDP, encap.sport, encap.dport);
  return ipRouteOutputKey(net, fl);
}

/** Linux builds a bundle for each lookup. These are kept until a route changes, so that packets allocate nothing. */
function bundleOf(net: XfrmNet, route: Dst, path: Dst, result: XfrmState | XfrmRefusal): Dst {
  const { bundles } = net;
  const { routeGeneration } = ipv4Of(net.ns);
  if (net.bundleGeneration !== routeGeneration) bundles.clear();
  net.bundleGeneration = routeGeneration;
  const byRoute = bundles.get(result) ?? new Map<Dst, Dst>();
  const known = byRoute.get(route);
  if (known?.xfrm?.path === path) return known;
  const dst = new Dst(route.type, path.dev, route.gateway, route.prefSrc, route.metrics);
  dst.idev = path.idev;
  dst.xfrm = new Bundle(route, path, result);
  bundles.set(result, byRoute.set(route, dst));
  return dst;
}

/** Installed as `Ipv4Net.xfrm`. */
export const XFRM_ROUTING: XfrmRouting = {
  routeFlow(route: Dst, fl: Flowi): Dst {
    const net = xfrmOf(route.dev.ns);
    const { flow } = net;
    flow.family = ipFamily(fl.daddr);
    flow.saddr = fl.saddr || routeSource(route, fl.daddr);
    flow.daddr = fl.daddr;
    flow.proto = fl.proto;
    flow.sport = fl.sport;
    flow.dport = fl.dport;
    flow.tos = fl.tos;
    flow.mark = fl.mark;
    flow.oif = route.dev.ifindex;
    return xfrmLookup(net, route, 0);
  },

  routePacket(route: Dst, skb: Skb): Dst {
    const net = xfrmOf(route.dev.ns);
    decodeSession(net.flow, skb, skb.mark, route.dev.ifindex);
    return xfrmLookup(net, route, 0);
  },
};
