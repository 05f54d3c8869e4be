/**
 * Prints a device's frame as `tcpdump -i any` shows it, with link type LINUX_SLL2 (tcpdump 4.99 print-sll.c).
 */
import type { PacketType } from "../../engine/core/skb.ts";
import { rawEtherType, SLL2_HLEN } from "../../engine/pcap/cooked-frame.ts";
import type { CapturedFrame } from "../../engine/pcap/frame.ts";
import { LINKTYPE_RAW } from "../../engine/pcap/link-type.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { ETH_HLEN, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import type { Dissector } from "./dissect.ts";
import { DIRECTIONS } from "./sll.ts";

/**
 * Returns the line for a frame captured on the interface `name`. The interface and direction follow the
 * timestamp, and -e shows only the source MAC address. `link` must match the dissector's -e option.
 */
export function cookedText(
  dissector: Dissector,
  frame: CapturedFrame,
  name: string,
  ifindex: number,
  type: PacketType,
  link: boolean,
  linkType: number,
): string {
  const stamp = dissector.stampOf(frame);
  const where = `${name.padEnd(5)} ${(DIRECTIONS[type] ?? "In").padEnd(3)} `;
  const text = dissector.frameText(frame.bytes, frame.origLen, linkType);
  if (link && linkType === LINKTYPE_RAW) {
    const length = frame.origLen + SLL2_HLEN;
    const kind = rawEtherType(frame.bytes[0]) === ETH_P_IPV6 ? "IPv6 (0x86dd)" : "IPv4 (0x0800)";
    return `${stamp}${where}ifindex ${ifindex} ethertype ${kind}, length ${length}: ${text.replace("ip: ", "")}`;
  }
  if (!link || frame.bytes.length < ETH_HLEN) return stamp + where + text;
  const view = new DataView(frame.bytes.buffer, frame.bytes.byteOffset, frame.bytes.length);
  const source = formatMac(view.getUint16(6), view.getInt32(8));
  const cooked = text.replace(/^.*?, (ethertype .*?), length ([0-9]+): /, (_all, kind, length) => {
    return `${source} ${kind}, length ${Number(length) - ETH_HLEN + SLL2_HLEN}: `;
  });
  return `${stamp}${where}ifindex ${ifindex} ${cooked}`;
}
