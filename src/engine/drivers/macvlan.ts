/**
 * MACVLAN devices in bridge mode (drivers/net/macvlan.c). Each has its own MAC address on a lower device.
 * They can reach each other, but not the host of the lower device.
 */

import { SysError } from "../../util/errors.ts";
import { countRx, countTx, deliverSkb, devQueueXmit, ethTypeTrans, netifReceiveSkb } from "../core/dev.ts";
import { devUcAdd } from "../core/dev-rx-flags.ts";
import { DROP } from "../core/drop-reason.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { netifCarrierOff, transferOperState } from "../core/link-watch.ts";
import {
  type DeviceOps,
  IFF_BROADCAST,
  IFF_LOOPBACK,
  IFF_MULTICAST,
  type NetDevice,
} from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { PACKET_HOST, type Skb } from "../core/skb.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";
import { ETH_HLEN, ethDstHi, ethDstLo, ethSrcHi, ethSrcLo } from "../wire/ethernet.ts";

const macvlanOps: DeviceOps = {
  kind: "macvlan",
  reads: "path",
  xmit: macvlanStartXmit,
  open: (dev) => {
    devUcAdd(dev.link!, 1);
    transferOperState(dev.link!, dev);
  },
  stop: (dev) => {
    devUcAdd(dev.link!, -1);
    netifCarrierOff(dev);
  },
  uninit: ({ link }) => {
    if (!link!.uppers.some(isMacvlan)) link!.rxHandler = null;
  },
  lowerChanged: (dev, lower) => {
    if (dev.isUp) transferOperState(lower, dev);
  },
  exceedsLowerMtu: "EINVAL",
};

export const isMacvlan = (dev: NetDevice): boolean => dev.ops === macvlanOps;

/**
 * Creates a MACVLAN device on `lower` in the down state. The caller sets its address. Throws EINVAL if
 * `lower` is missing, not Ethernet or too narrow, and EBUSY if it is a bridge port.
 */
export function macvlanNewlink(
  ns: NetNs,
  name: string,
  lower: NetDevice | null,
  mtu: number,
  ifindex = 0,
): NetDevice {
  if (lower === null || (lower.flags & IFF_LOOPBACK) !== 0 || lower.hardHeaderLen === 0)
    throw new SysError("EINVAL");
  // A MACVLAN on top of another MACVLAN attaches to the same lower device.
  const real = isMacvlan(lower) ? lower.link! : lower;
  if (mtu > real.mtu) throw new SysError("EINVAL");
  if (real.rxHandler !== null && real.rxHandler !== macvlanHandleFrame)
    throw new SysError("EBUSY", real.name);
  const flags = IFF_BROADCAST | IFF_MULTICAST;
  const dev = ns.addDevice(name, macvlanOps, flags, mtu === 0 ? real.mtu : mtu, ifindex);
  dev.maxMtu = real.maxMtu;
  dev.link = real;
  dev.carrier = false;
  dev.setLower(real);
  real.rxHandler = macvlanHandleFrame;
  return dev;
}

const isGroup = (hi: number): boolean => (hi & 0x100) !== 0;

function deviceOf({ uppers }: NetDevice, hi: number, lo: number): NetDevice | null {
  for (let i = 0; i < uppers.length; i++)
    if (uppers[i].addrHi === hi && uppers[i].addrLo === lo && isMacvlan(uppers[i])) return uppers[i];
  return null;
}

/** Passes a frame to another device of the machine, with `data` at the Ethernet header (dev_forward_skb). */
function forward(skb: Skb, from: NetDevice, to: NetDevice): void {
  countRx(to, skb.length);
  skbScrubPacket(skb, from.ns !== to.ns);
  ethTypeTrans(skb, to);
  to.ns.kernel.netifRx(skb);
}

/** Sends a copy of a frame to every device except its sender. `data` is at the Ethernet header. */
function broadcast(lower: NetDevice, skb: Skb, from: NetDevice | null): void {
  for (const dev of lower.uppers)
    if (isMacvlan(dev) && dev !== from && dev.isUp) forward(skb.clone(), from ?? lower, dev);
}

/**
 * Handles a frame received on the lower device (macvlan_handle_frame). `data` is after the Ethernet header.
 */
function macvlanHandleFrame(skb: Skb, lower: NetDevice): void {
  if (rec !== null) rec.abort("macvlan");
  const hi = ethDstHi(skb.view, skb.macOff);
  if (isGroup(hi)) {
    skb.data -= ETH_HLEN;
    broadcast(lower, skb, deviceOf(lower, ethSrcHi(skb.view, skb.macOff), ethSrcLo(skb.view, skb.macOff)));
    skb.data += ETH_HLEN;
    deliverSkb(skb, lower);
    return;
  }
  const dev = deviceOf(lower, hi, ethDstLo(skb.view, skb.macOff));
  if (dev === null) {
    deliverSkb(skb, lower);
    return;
  }
  if (!dev.isUp) {
    skb.drop(DROP.DEV_DOWN);
    return;
  }
  countRx(dev, skb.length + ETH_HLEN);
  skb.dev = dev;
  skb.pktType = PACKET_HOST;
  netifReceiveSkb(skb);
}

/** Transmits a frame to a sibling device or through the lower device (macvlan_queue_xmit). */
function macvlanStartXmit(skb: Skb, dev: NetDevice): void {
  if (rec !== null) rec.abort("macvlan");
  const lower = dev.link!;
  const hi = ethDstHi(skb.view, skb.data);
  countTx(dev, skb.length);
  if (isGroup(hi)) broadcast(lower, skb, dev);
  else {
    const other = deviceOf(lower, hi, ethDstLo(skb.view, skb.data));
    if (other !== null) {
      forward(skb, dev, other);
      return;
    }
  }
  skb.dev = lower;
  devQueueXmit(skb);
}
