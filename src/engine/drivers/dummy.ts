/** The dummy device (drivers/net/dummy.c), which discards every packet. */
import { countTx } from "../core/dev.ts";
import { type DeviceOps, IFF_BROADCAST, IFF_NOARP, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";

const dummyOps: DeviceOps = { kind: "dummy", reads: "path", xmit: dummyXmit };

/**
 * Creates a dummy device in the down state. The caller sets its address. Throws EEXIST if the name is in use.
 */
export function dummyNewlink(ns: NetNs, name: string, ifindex = 0): NetDevice {
  const dev = ns.addDevice(name, dummyOps, IFF_BROADCAST | IFF_NOARP, 1500, ifindex);
  dev.minMtu = 0;
  dev.maxMtu = 0;
  dev.operState = "UNKNOWN";
  return dev;
}

function dummyXmit(skb: Skb, dev: NetDevice): void {
  countTx(dev, skb.length);
  skb.consume();
}
