/**
 * The loopback device (drivers/net/loopback.c). Sent packets are received again with their route, mark and
 * connection intact.
 */
import { countRx, countTx, ethTypeTrans } from "../core/dev.ts";
import { type DeviceOps, IFF_LOOPBACK, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";

const LOOPBACK_MTU = 65536;

const loopbackOps: DeviceOps = { kind: "loopback", reads: "path", xmit: loopbackXmit };

/** Creates a namespace's `lo` (ifindex 1) in the down state. */
export function loopbackInit(ns: NetNs): void {
  const dev = ns.addDevice("lo", loopbackOps, IFF_LOOPBACK, LOOPBACK_MTU);
  dev.operState = "UNKNOWN";
  dev.minMtu = 0;
  dev.maxMtu = 0;
}

function loopbackXmit(skb: Skb, dev: NetDevice): void {
  skb.sk = null;
  ethTypeTrans(skb, dev);
  countTx(dev, skb.length);
  countRx(dev, skb.length);
  dev.ns.kernel.netifRx(skb);
}
