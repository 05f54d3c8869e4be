/**
 * Per-device routes that have no FIB entry (rt_dst_alloc in net/ipv4/route.c). They are created lazily and
 * cached.
 */
import { Dst, RTN_BROADCAST, RTN_MULTICAST, RTN_UNICAST } from "../../core/dst.ts";
import type { NetDevice } from "../../core/net-device.ts";
import { type InDevice, inDevOf } from "../in-device.ts";
import type { Ipv4Net } from "../ipv4-net.ts";

/** Returns the input route for broadcasts. */
export function broadcastDst(net: Ipv4Net, inDev: InDevice): Dst {
  inDev.broadcastDst ??= new Dst(RTN_BROADCAST, net.loopback(inDev.dev), 0, 0);
  return inDev.broadcastDst;
}

/** Returns the input route for multicasts. */
export function multicastDst(net: Ipv4Net, inDev: InDevice): Dst {
  inDev.multicastDst ??= new Dst(RTN_MULTICAST, net.loopback(inDev.dev), 0, 0);
  return inDev.multicastDst;
}

/** Returns the gateway-less broadcast, multicast or unicast output route of a device. */
export function linkDst(dev: NetDevice, daddr: number): Dst | null {
  const inDev = inDevOf(dev);
  if (inDev === null) return null;
  if (daddr === -1) {
    inDev.broadcastOutDst ??= new Dst(RTN_BROADCAST, dev, 0, 0);
    return inDev.broadcastOutDst;
  }
  if (daddr >>> 28 === 0xe) {
    inDev.multicastOutDst ??= new Dst(RTN_MULTICAST, dev, 0, 0);
    return inDev.multicastOutDst;
  }
  inDev.onlinkDst ??= new Dst(RTN_UNICAST, dev, 0, 0);
  return inDev.onlinkDst;
}
