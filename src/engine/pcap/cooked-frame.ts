/**
 * Linux cooked frames, as `tcpdump -i any` writes them (LINKTYPE_LINUX_SLL2). Their header is the same for
 * all devices: protocol, ifindex, device type, packet type and source hardware address.
 */
import { ARPHRD_IPGRE, deviceType } from "../core/device-type.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { PacketType } from "../core/skb.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6 } from "../wire/ethernet.ts";
import { LINKTYPE_RAW } from "./link-type.ts";

/** Length of the older header, used for devices whose link header libpcap does not know. */
export const SLL_HLEN = 16;
export const SLL2_HLEN = 20;
const MAC_BYTES = 6;

/** Returns the EtherType of an IP packet without a link header, from the version in its first byte. */
export const rawEtherType = (firstByte: number): number => (firstByte >> 4 === 6 ? ETH_P_IPV6 : ETH_P_IP);

/** Converts a frame of `linkType` that `dev` captured. */
export function cookedFrame(
  bytes: Uint8Array,
  linkType: number,
  dev: NetDevice,
  type: PacketType,
): Uint8Array {
  const isRaw = linkType === LINKTYPE_RAW;
  const packet = isRaw ? bytes : bytes.subarray(ETH_HLEN);
  const cooked = new Uint8Array(SLL2_HLEN + packet.length);
  const view = new DataView(cooked.buffer);
  view.setUint16(0, isRaw ? rawEtherType(packet[0]) : (bytes[12] << 8) | bytes[13]);
  view.setUint32(4, dev.ifindex);
  view.setUint16(8, deviceType(dev));
  cooked[10] = type;
  if (!isRaw) {
    cooked[11] = MAC_BYTES;
    cooked.set(bytes.subarray(MAC_BYTES, 2 * MAC_BYTES), 12);
  }
  cooked.set(packet, SLL2_HLEN);
  return cooked;
}

/** Wraps a packet of a GRE device as LINKTYPE_LINUX_SLL, without a hardware address. */
export function cookedGrePacket(packet: Uint8Array, type: PacketType): Uint8Array {
  const cooked = new Uint8Array(SLL_HLEN + packet.length);
  const view = new DataView(cooked.buffer);
  view.setUint16(0, type);
  view.setUint16(2, ARPHRD_IPGRE);
  view.setUint16(SLL_HLEN - 2, rawEtherType(packet[0]));
  cooked.set(packet, SLL_HLEN);
  return cooked;
}
