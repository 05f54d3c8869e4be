/** The link headers of the captures that Linux hosts write. */
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6, setEthType } from "../wire/ethernet.ts";
import { isIp6Header } from "../wire/inet.ts";
import { SLL_HLEN, SLL2_HLEN } from "./cooked-frame.ts";
import {
  LINKTYPE_ETHERNET,
  LINKTYPE_IPV4,
  LINKTYPE_IPV6,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_RAW,
} from "./link-type.ts";

/** The length of a link header, and the offsets of the fields that it has. */
export interface LinkHeader {
  readonly length: number;
  readonly etherType?: number;
  readonly packetType?: number;
  readonly ifindex?: number;
  readonly sender?: number;
}

const LINK_HEADERS: ReadonlyMap<number, LinkHeader> = new Map([
  [LINKTYPE_ETHERNET, { length: ETH_HLEN, etherType: 12 }],
  [LINKTYPE_LINUX_SLL, { length: SLL_HLEN, etherType: 14, packetType: 1, sender: 6 }],
  [LINKTYPE_LINUX_SLL2, { length: SLL2_HLEN, etherType: 0, packetType: 10, ifindex: 4, sender: 12 }],
  [LINKTYPE_RAW, { length: 0 }],
  [LINKTYPE_IPV4, { length: 0 }],
  [LINKTYPE_IPV6, { length: 0 }],
]);

export const linkHeaderOf = (linkType: number): LinkHeader | undefined => LINK_HEADERS.get(linkType);

/** Returns the frame for an IP packet on one of the lab's interfaces. `model` starts with its two MAC addresses. */
export function withLinkHeader(packet: Uint8Array, linkType: number, model: Uint8Array): Uint8Array {
  if (linkType === LINKTYPE_RAW) return packet;
  const frame = new Uint8Array(ETH_HLEN + packet.length);
  const view = new DataView(frame.buffer);
  frame.set(model.subarray(0, ETH_HLEN));
  frame.set(packet, ETH_HLEN);
  setEthType(view, 0, isIp6Header(view, ETH_HLEN) ? ETH_P_IPV6 : ETH_P_IP);
  return frame;
}

export function etherTypeOf({ etherType }: LinkHeader, view: DataView, off: number): number {
  if (etherType !== undefined) return view.getUint16(off + etherType);
  return isIp6Header(view, off) ? ETH_P_IPV6 : ETH_P_IP;
}
