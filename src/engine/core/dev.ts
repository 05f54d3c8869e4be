/**
 * The generic receive and transmit paths of devices (net/core/dev.c). These are the two places that feed
 * capture taps.
 */

import { ETH_HLEN, ETH_P_ARP, ETH_P_IP, ETH_P_IPV6, ethDstHi, ethDstLo, ethType } from "../wire/ethernet.ts";
import { IP_HLEN } from "../wire/ipv4.ts";
import { DROP } from "./drop-reason.ts";
import type { PendingCounters } from "./flow-cache/actions.ts";
import { rec } from "./flow-cache/recorder.ts";
import { acceptsOffloads, frameIpOffset, skbFinishOffloads, skbSegment } from "./gso.ts";
import { IFF_UP, type NetDevice, type Tap } from "./net-device.ts";
import { NETIF_F_HW_CSUM, passesOffloads } from "./netdev-features.ts";
import {
  PACKET_BROADCAST,
  PACKET_HOST,
  PACKET_LOOPBACK,
  PACKET_MULTICAST,
  PACKET_OTHERHOST,
  type Skb,
} from "./skb.ts";
import { skbChecksumRefresh } from "./skb-checksum.ts";
import {
  isVlanProtocol,
  skbVlanUntag,
  tapTagged,
  VLAN_HLEN,
  VLAN_VID_MASK,
  vlanDoReceive,
  vlanPushInside,
} from "./vlan.ts";

/** The maximum nesting of transmissions through stacked devices, such as a bridge on a tunnel. */
const XMIT_RECURSION_LIMIT = 8;
/** Smaller values in the EtherType field are lengths (IEEE 802.3). */
const ETH_P_802_3_MIN = 0x0600;

/**
 * Parses and pulls the Ethernet header at `data`, and sets `dev`, `protocol` and `pktType` (eth_type_trans).
 * The frame must have at least 14 bytes.
 */
export function ethTypeTrans(skb: Skb, dev: NetDevice): void {
  const off = skb.data;
  const view = skb.view;
  skb.dev = dev;
  skb.macOff = off;
  skb.protocol = ethType(view, off);
  const hi = ethDstHi(view, off);
  const lo = ethDstLo(view, off);
  if (hi === dev.addrHi && lo === dev.addrLo) skb.pktType = PACKET_HOST;
  else if ((hi & 0x100) !== 0) {
    skb.pktType = hi === 0xffff && lo === -1 ? PACKET_BROADCAST : PACKET_MULTICAST;
    dev.rxFlooded++;
  } else skb.pktType = PACKET_OTHERHOST;
  skb.data = off + ETH_HLEN;
}

/**
 * Processes a packet received on `skb.dev` (__netif_receive_skb_core): passes it to the tap, then to the
 * receive handler or the protocol. `data` is after the Ethernet header. Consumes the packet.
 */
export function netifReceiveSkb(skb: Skb): void {
  const dev = skb.dev!;
  if ((dev.flags & IFF_UP) === 0) {
    dev.rxDropped++;
    skb.drop(DROP.DEV_DOWN);
    return;
  }
  skb.iif = dev.ifindex;
  skb.macLen = dev.hardHeaderLen;
  skb.netOff = skb.data;
  if (isVlanProtocol(skb.protocol) && !skbVlanUntag(skb)) return;
  skb.pool.beforeFrame?.(dev);
  if (dev.tap !== null && skb.pktType !== PACKET_LOOPBACK) tapFrame(dev.tap, dev, skb, skb.macOff, false);
  if (dev.ingressHook !== null && !dev.ingressHook.passes(skb, 0)) return;
  if (skb.vlanProto !== 0) {
    const vlan = vlanDoReceive(skb);
    if (vlan > 0) netifReceiveSkb(skb);
    if (vlan !== 0) return;
  }
  const handler = dev.rxHandler;
  if (handler !== null && skb.pktType !== PACKET_LOOPBACK) {
    handler(skb, dev);
    return;
  }
  deliverSkb(skb, dev);
}

function tapFrame(tap: Tap, dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
  if (skb.vlanProto !== 0) tapTagged(tap, dev, skb, frameOff, outgoing);
  else if (rec !== null) rec.tapFrame(tap, dev, skb, frameOff, outgoing);
  else tap.frame(dev, skb, frameOff, outgoing);
}

/**
 * Strips a VLAN tag that no device claimed. A non-zero VLAN makes the packet PACKET_OTHERHOST. A priority tag
 * (VLAN 0) is ignored, and may be followed by another tag. Returns false if the packet was consumed.
 */
function dropVlanTag(skb: Skb): boolean {
  while ((skb.vlanTci & VLAN_VID_MASK) === 0 && isVlanProtocol(skb.protocol)) {
    skb.vlanProto = 0;
    if (!skbVlanUntag(skb)) return false;
    const vlan = vlanDoReceive(skb);
    if (vlan > 0) netifReceiveSkb(skb);
    if (vlan !== 0) return false;
  }
  if ((skb.vlanTci & VLAN_VID_MASK) !== 0) skb.pktType = PACKET_OTHERHOST;
  skb.vlanProto = 0;
  return true;
}

/**
 * Passes a received packet to the handler for its EtherType. An unhandled packet counts as rx_dropped, with
 * two exceptions. A capture counts as a handler, unless it already saw the packet on a bridge port or with a
 * tag. 802.3 frames go to LLC, which is loaded with the bridge module.
 */
export function deliverSkb(skb: Skb, dev: NetDevice): void {
  const ns = dev.ns;
  const tagged = skb.vlanProto !== 0;
  if (tagged && !dropVlanTag(skb)) return;
  if (skb.protocol === ETH_P_IP && ns.ipPacket !== null) ns.ipPacket(skb, dev);
  else if (skb.protocol === ETH_P_ARP && ns.arpPacket !== null) ns.arpPacket(skb, dev);
  else if (skb.protocol === ETH_P_IPV6 && ns.ipv6 !== null) ns.ipv6.rcv(skb, dev);
  else {
    const unwanted = dev.tap === null || dev.rxHandler !== null || tagged;
    if (unwanted && skb.protocol >= ETH_P_802_3_MIN) dev.rxDropped++;
    skb.drop(DROP.UNHANDLED_PROTO);
  }
}

/** Sends a frame on `skb.dev`, with `data` at the Ethernet header (dev_queue_xmit). Consumes the packet. */
export function devQueueXmit(skb: Skb): void {
  const dev = skb.dev!;
  const kernel = dev.ns.kernel;
  if ((dev.flags & IFF_UP) === 0) {
    dev.txDropped++;
    skb.drop(DROP.DEV_DOWN);
    return;
  }
  if (dev.egressHook !== null && !dev.egressHook.passes(skb, dev.hardHeaderLen)) return;
  if (!dev.carrier && dev.qdisc !== "noqueue") {
    // Without carrier the qdisc is noop_qdisc, which drops everything. Queueless devices skip this check.
    skb.drop(DROP.DEV_NO_CARRIER);
    return;
  }
  if (kernel.xmitRecursion > XMIT_RECURSION_LIMIT) {
    kernel.printk(`Dead loop on virtual device ${dev.name}, fix it urgently!`);
    dev.txDropped++;
    skb.drop(DROP.LOOP);
    return;
  }
  if (dev.egress !== null) dev.egress.enqueue(skb);
  else devHardStartXmit(skb);
}

/** Passes a frame to the device's driver, bypassing the qdisc. Consumes the packet. */
export function devHardStartXmit(skb: Skb): void {
  const dev = skb.dev!;
  const { kernel } = dev.ns;
  if (skb.vlanProto !== 0 && dev.ops.vlanTx !== true) vlanPushInside(skb);
  if (skb.csumStart !== 0) {
    if (!acceptsOffloads(dev, skb)) {
      offloadInSoftware(skb, dev);
      return;
    }
    // Targets such as TCPMSS update every checksum as if it were finished.
    skbChecksumRefresh(skb, skb.csumStart - IP_HLEN);
  }
  skb.macOff = skb.data;
  skb.pool.beforeFrame?.(dev);
  if (dev.tap !== null) tapFrame(dev.tap, dev, skb, skb.data, true);
  kernel.enter();
  kernel.xmitRecursion++;
  if (skb.csumStart === 0 || passesOffloads(dev)) dev.ops.xmit(skb, dev);
  else skbFinishOffloads(skb, frameIpOffset(skb, dev.hardHeaderLen), dev, dev.ops.xmit);
  kernel.xmitRecursion--;
  kernel.leave();
}

/** Does the work that a device cannot do for an offloaded frame, and sends the result (validate_xmit_skb). */
function offloadInSoftware(skb: Skb, dev: NetDevice): void {
  if (rec !== null) rec.abort(`an offload that ${dev.name} lacks`);
  const ip = frameIpOffset(skb, dev.hardHeaderLen);
  if ((dev.features & NETIF_F_HW_CSUM) === 0) skbFinishOffloads(skb, ip, null, devHardStartXmit);
  else skbSegment(skb, ip, false, null, devHardStartXmit);
}

/**
 * Reports whether the frame at `data` fits a veth or a bridge port (is_skb_forwardable). A GSO packet always
 * does, whatever the size of its segments.
 */
export function isSkbForwardable(dev: NetDevice, skb: Skb): boolean {
  if (skb.gsoSize !== 0) return true;
  const room = dev.mtu + ETH_HLEN + VLAN_HLEN - skb.length;
  if (rec !== null) rec.limitLength(room);
  return room >= 0;
}

/** Counts a received frame. `lenBytes` includes the Ethernet header. */
export function countRx(dev: NetDevice, lenBytes: number): void {
  dev.rxPacketCell++;
  dev.rxByteCell += lenBytes;
  if (rec !== null) rec.countShared(addRxCounters, dev, lenBytes);
}

export function countTx(dev: NetDevice, lenBytes: number): void {
  dev.txPacketCell++;
  dev.txByteCell += lenBytes;
  if (rec !== null) rec.countShared(addTxCounters, dev, lenBytes);
}

export function addRxCounters(dev: NetDevice, { packets, bytes }: PendingCounters): void {
  dev.rxPacketCell += packets;
  dev.rxByteCell += bytes;
}
addRxCounters.isFlushedOnRead = true;

function addTxCounters(dev: NetDevice, { packets, bytes }: PendingCounters): void {
  dev.txPacketCell += packets;
  dev.txByteCell += bytes;
}
addTxCounters.isFlushedOnRead = true;
