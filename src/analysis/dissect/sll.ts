/** Prints Linux cooked captures, which `tcpdump -i any` writes, following tcpdump 4.99 print-sll.c. */
import { SLL_HLEN, SLL2_HLEN } from "../../engine/pcap/cooked-frame.ts";
import { macAt } from "./arp.ts";
import { type DissectContext, printHexAscii, putTruncated } from "./context.ts";
import { ethertypeText, MAX_ETHERNET_LENGTH, tagText } from "./ether.ts";
import { ETHERTYPES, printEthertype } from "./ethertype.ts";
import { printLlc } from "./llc.ts";

const MAC_BYTES = 6;
const ETHERTYPE_VLAN = 0x8100;
/** The kernel's protocol values for 802.3 frames without and with an LLC header. They are not EtherTypes. */
const P_802_3 = 1;
const P_802_2 = 4;

/** The names of the packet types. */
export const DIRECTIONS: readonly string[] = ["In", "B", "M", "P", "Out"];

function typeText(ctx: DissectContext, type: number): string {
  if (type === P_802_3) return "802.3";
  return type === P_802_2 ? "802.2" : ethertypeText(ctx, type);
}

export function printSll(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "sll";
  ctx.need(off, SLL_HLEN);
  const type = ctx.u16(off + 14);
  const sender = ctx.u16(off + 4) === MAC_BYTES ? `${macAt(ctx, off + 6)} ` : "";
  const direction = (DIRECTIONS[ctx.u16(off)] ?? "?").padStart(3);
  const header = `${direction} ${sender}${typeText(ctx, type)}, length ${lenBytes}: `;
  if (ctx.options.link) ctx.put(header);
  printPayload(ctx, off + SLL_HLEN, lenBytes - SLL_HLEN, type, header);
}

/** Prints an SLL2 frame. The interface name is printed as `?` because the header has only the ifindex. */
export function printSll2(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "sll2";
  ctx.need(off, SLL2_HLEN);
  const type = ctx.u16(off);
  const sender = ctx.u8(off + 11) === MAC_BYTES ? `${macAt(ctx, off + 12)} ` : "";
  ctx.put(`${"?".padEnd(5)} ${(DIRECTIONS[ctx.u8(off + 10)] ?? "?").padEnd(3)} `);
  const header = `ifindex ${ctx.u32(off + 4)} ${sender}${typeText(ctx, type)}, length ${lenBytes}: `;
  if (ctx.options.link) ctx.put(header);
  printPayload(ctx, off + SLL2_HLEN, lenBytes - SLL2_HLEN, type, header);
}

function printPayload(
  ctx: DissectContext,
  off: number,
  lenBytes: number,
  first: number,
  header: string,
): void {
  let type = first;
  let at = off;
  for (; type === ETHERTYPE_VLAN; at += 4) {
    if (!ctx.has(at, 4)) {
      ctx.protocol = "vlan";
      putTruncated(ctx);
      return;
    }
    if (ctx.options.link) ctx.put(`${tagText(ctx.u16(at))}, `);
    type = ctx.u16(at + 2);
    if (type <= MAX_ETHERNET_LENGTH) type = P_802_2;
    ctx.put(`ethertype ${ETHERTYPES.get(type) ?? "Unknown"}, `);
  }
  const left = lenBytes - (at - off);
  if (type === P_802_2 ? printLlc(ctx, at, left, "") : printEthertype(ctx, type, at, left)) return;
  if (!ctx.options.link && type > MAX_ETHERNET_LENGTH) ctx.put(header);
  printHexAscii(ctx, at, ctx.snapEnd);
}
