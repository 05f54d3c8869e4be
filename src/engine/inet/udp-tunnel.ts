/** The parts of VXLAN and WireGuard that depend on the IP family (net/ipv6/ip6_udp_tunnel.c). */

import { FLOW_NONE } from "../core/flow-cache/flow-id.ts";
import { applyLazyEncap } from "../core/flow-cache/lazy-encap.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { ETH_P_IP, ETH_P_IPV6 } from "../wire/ethernet.ts";
import { IP_HLEN } from "../wire/ipv4.ts";
import { IP6_HLEN } from "../wire/ipv6.ts";

/** Room for a tunnel's headers over IPv6, and for ESP or VXLAN around them. */
const OUTER_HEADROOM = 144;

/** Returns the least length of the IP header after an EtherType, or 0 if the namespace has no such IP family. */
export function innerHeaderLen(ns: NetNs, type: number): number {
  if (type === ETH_P_IP) return IP_HLEN;
  return type === ETH_P_IPV6 && ns.ipv6 !== null ? IP6_HLEN : 0;
}

/** Makes room for the headers of a UDP tunnel. It may replace the buffer. */
export function udpTunnelPrepare(skb: Skb): void {
  if (skb.data >= OUTER_HEADROOM) return;
  // Pending rewrites and flow IDs stand for offsets in the old buffer.
  applyLazyEncap(skb);
  skb.flow = FLOW_NONE;
  skb.pool.cowHead(skb, OUTER_HEADROOM);
}
