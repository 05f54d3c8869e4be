/**
 * VLAN tags (include/linux/if_vlan.h, skb_vlan_untag in net/core/skbuff.c, net/8021q/vlan_core.c). A received
 * tag is moved from the frame into the packet's metadata, and is reinserted for devices without VLAN offload.
 * Captures show the tag in the frame.
 */
import { ETH_HLEN, ETH_P_8021AD, ETH_P_8021Q, ethDstHi, ethDstLo, setEthType } from "../wire/ethernet.ts";
import { setVlanTci, vlanInnerType, vlanTci } from "../wire/vlan.ts";
import { DROP } from "./drop-reason.ts";
import { rec } from "./flow-cache/recorder.ts";
import { IFF_UP, type NetDevice, type Tap } from "./net-device.ts";
import { PACKET_HOST, PACKET_MULTICAST, type Skb } from "./skb.ts";

export const VLAN_HLEN = 4;
export const VLAN_VID_MASK = 0x0fff;
export const VLAN_VID_MAX = 4094;
/** The length of the two MAC addresses that precede a tag. */
const MAC_BYTES = 12;

export function isVlanProtocol(protocol: number): boolean {
  return protocol === ETH_P_8021Q || protocol === ETH_P_8021AD;
}

/** The `priv` of a VLAN device (struct vlan_dev_priv). */
export interface VlanDev {
  readonly realDev: NetDevice;
  /** 0x8100 or 0x88a8. */
  readonly protocol: number;
  readonly id: number;
}

/** Returns the key of a VLAN in `NetDevice.vlans` (vlan_group_get_device). */
export function vlanKey(protocol: number, id: number): number {
  return (protocol << 16) | id;
}

/** Returns the VLAN device on `dev`, whether up or down, or null (vlan_find_dev). */
export function vlanFindDev(dev: NetDevice, protocol: number, id: number): NetDevice | null {
  return dev.vlans?.get(vlanKey(protocol, id)) ?? null;
}

/**
 * Moves the tag at `data`, after the Ethernet header, into the metadata (skb_vlan_untag). Does nothing if the
 * metadata already has a tag. Drops a truncated frame and returns false.
 */
export function skbVlanUntag(skb: Skb): boolean {
  if (skb.vlanProto !== 0) return true;
  if (skb.length < VLAN_HLEN + 2) {
    skb.drop(DROP.PKT_TOO_SMALL);
    return false;
  }
  const { view, data, macOff } = skb;
  skb.vlanProto = skb.protocol;
  skb.vlanTci = vlanTci(view, data);
  skb.bytes.copyWithin(macOff + VLAN_HLEN, macOff, macOff + MAC_BYTES);
  skb.macOff = macOff + VLAN_HLEN;
  skb.data = data + VLAN_HLEN;
  skb.netOff = skb.data;
  skb.protocol = vlanInnerType(view, data);
  return true;
}

/**
 * Moves the tag from the metadata into the frame. `data` is at the Ethernet header
 * (__vlan_hwaccel_push_inside).
 */
export function vlanPushInside(skb: Skb): void {
  skb.protocol = skb.vlanProto;
  insertTag(skb, skb.data);
  skb.push(VLAN_HLEN);
  skb.vlanProto = 0;
}

function insertTag(skb: Skb, frameOff: number): void {
  const start = frameOff - VLAN_HLEN;
  skb.bytes.copyWithin(start, frameOff, frameOff + MAC_BYTES);
  setEthType(skb.view, start, skb.vlanProto);
  setVlanTci(skb.view, start + ETH_HLEN, skb.vlanTci);
}

/** Passes a frame to a tap with its VLAN tag temporarily reinserted. */
export function tapTagged(tap: Tap, dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
  if (rec !== null) rec.abort("VLAN tag");
  insertTag(skb, frameOff);
  tap.frame(dev, skb, frameOff - VLAN_HLEN, outgoing);
  skb.bytes.copyWithin(frameOff, frameOff - VLAN_HLEN, frameOff - VLAN_HLEN + MAC_BYTES);
}

/**
 * Moves a tagged packet to its VLAN device and removes the tag (vlan_do_receive). Returns 1 on success, 0 if
 * there is no such device, and -1 if the device is down and the packet was dropped.
 */
export function vlanDoReceive(skb: Skb): -1 | 0 | 1 {
  if (rec !== null) rec.abort("VLAN tag");
  const dev = vlanFindDev(skb.dev!, skb.vlanProto, skb.vlanTci & VLAN_VID_MASK);
  if (dev === null) return 0;
  if ((dev.flags & IFF_UP) === 0) {
    skb.drop(DROP.DEV_DOWN);
    return -1;
  }
  skb.dev = dev;
  // The lower device may have set PACKET_OTHERHOST, because a VLAN device can have its own address.
  const { view, macOff } = skb;
  if (ethDstHi(view, macOff) === dev.addrHi && ethDstLo(view, macOff) === dev.addrLo)
    skb.pktType = PACKET_HOST;
  skb.priority = 0;
  skb.vlanProto = 0;
  dev.rxPacketCell++;
  dev.rxByteCell += skb.length;
  if (skb.pktType === PACKET_MULTICAST) dev.rxMulticast++;
  return 1;
}
