/**
 * Virtual Ethernet pairs (drivers/net/veth.c). A frame sent on one end is scrubbed and received on the other.
 */

import { countRx, countTx, ethTypeTrans, isSkbForwardable } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { linkwatchInitDev, netifCarrierOff, netifCarrierOn } from "../core/link-watch.ts";
import { type DeviceOps, IFF_BROADCAST, IFF_MULTICAST, IFF_UP, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";

const vethOps: DeviceOps = {
  kind: "veth",
  reads: "path",
  vlanTx: true,
  xmit: vethXmit,
  open: vethOpen,
  stop: vethStop,
  uninit: vethUninit,
};

/**
 * Creates a pair in the down state: `name` in `ns` and `peerName` in `peerNs`. The peer is registered first,
 * so by default it has the lower ifindex. `onPeerCreated` runs before the second device exists. The caller
 * sets the addresses. Throws EEXIST if a name is in use.
 */
export function vethNewlink(
  ns: NetNs,
  name: string,
  peerNs: NetNs,
  peerName: string,
  ifindex = 0,
  peerIfindex = 0,
  onPeerCreated: (peer: NetDevice) => void = () => {},
): NetDevice {
  const flags = IFF_BROADCAST | IFF_MULTICAST;
  const peer = peerNs.addDevice(peerName, vethOps, flags, 1500, peerIfindex);
  onPeerCreated(peer);
  const dev = ns.addDevice(name, vethOps, flags, 1500, ifindex);
  dev.link = peer;
  peer.link = dev;
  linkwatchInitDev(dev);
  linkwatchInitDev(peer);
  return dev;
}

/** Returns the other end, or null if the device is not a veth or the pair is being deleted. */
export function vethPeer(dev: NetDevice): NetDevice | null {
  return dev.ops.open === vethOpen ? dev.link : null;
}

function vethOpen(dev: NetDevice): void {
  const peer = dev.link;
  if (peer === null || !peer.isUp) return;
  netifCarrierOn(dev);
  netifCarrierOn(peer);
}

function vethStop(dev: NetDevice): void {
  netifCarrierOff(dev);
  if (dev.link !== null) netifCarrierOff(dev.link);
}

function vethUninit(dev: NetDevice): void {
  const peer = dev.link;
  if (peer === null) return;
  dev.link = null;
  peer.link = null;
  peer.ns.removeDevice(peer);
}

function vethXmit(skb: Skb, dev: NetDevice): void {
  const peer = dev.link;
  if (peer === null) {
    dev.txDropped++;
    skb.drop(DROP.DEV_DOWN);
    return;
  }
  const length = skb.length;
  if ((peer.flags & IFF_UP) === 0 || !isSkbForwardable(peer, skb)) {
    peer.rxDropped++;
    dev.txDropped++;
    // Only a local sender sees the error (NET_XMIT_DROP). A forwarded packet has no socket.
    if (skb.sk !== null) dev.ns.kernel.xmitError = "ENOBUFS";
    const isDown = (peer.flags & IFF_UP) === 0;
    if (isDown) skb.dev = peer;
    skb.drop(isDown ? DROP.DEV_DOWN : DROP.MTU);
    return;
  }
  countTx(dev, length);
  countRx(peer, length);
  skbScrubPacket(skb, dev.ns !== peer.ns);
  ethTypeTrans(skb, peer);
  peer.ns.kernel.netifRx(skb);
}
