/** Selects the printer for a link type (tcpdump 4.99 print.c, print-raw.c, print-null.c, print-nflog.c). */
import {
  LINKTYPE_ETHERNET,
  LINKTYPE_IPV4,
  LINKTYPE_IPV6,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_LOOP,
  LINKTYPE_NFLOG,
  LINKTYPE_NULL,
  LINKTYPE_PPP,
  LINKTYPE_RAW,
} from "../../engine/pcap/link-type.ts";
import { type DissectContext, type Printer, printHexAscii, putTruncated } from "./context.ts";
import { printEther } from "./ether.ts";
import { printIp4 } from "./ip.ts";
import { printIp6 } from "./ip6.ts";
import { printPpp } from "./ppp.ts";
import { printSll, printSll2 } from "./sll.ts";

const AF_INET = 2;
const AF_INET6 = 10;

/** Prints an IPv4 or IPv6 packet that has no link-layer header. */
function printRaw(ctx: DissectContext, off: number, lenBytes: number): void {
  if (ctx.options.link) ctx.put("ip: ");
  const version = ctx.u8(off) >> 4;
  if (version === 4) printIp4(ctx, off, lenBytes);
  else if (version === 6) printIp6(ctx, off, lenBytes);
  else ctx.put(`unknown ip ${version}`);
}

/** Address families of the BSDs and macOS. The header stores them in the capturing host's byte order. */
const BSD_FAMILIES: ReadonlyMap<number, string> = new Map([
  [AF_INET, "IPv4"],
  [7, "ISO"],
  [16, "Appletalk"],
  [23, "IPX"],
  [24, "IPv6"],
  [28, "IPv6"],
  [30, "IPv6"],
]);

function printNull(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "null";
  ctx.need(off, 4);
  const little = ctx.view.getUint32(off, true);
  const family = little > 0xffff ? ctx.u32(off) : little;
  const name = BSD_FAMILIES.get(family);
  const header = `AF ${name ?? "Unknown"} (${family}), length ${lenBytes}: `;
  if (ctx.options.link) ctx.put(header);
  if (name === "IPv4") printIp4(ctx, off + 4, lenBytes - 4);
  else if (name === "IPv6") printIp6(ctx, off + 4, lenBytes - 4);
  else {
    if (!ctx.options.link) ctx.put(header);
    printHexAscii(ctx, off + 4, ctx.snapEnd);
  }
}

const NFULA_PAYLOAD = 9;
const NFLOG_HLEN = 4;

/** Prints a record of the iptables NFLOG target: a list of attributes, the last of which is the packet. */
function printNflog(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "nflog";
  ctx.need(off, NFLOG_HLEN);
  const family = ctx.u8(off);
  const name = family === AF_INET ? "IPv4" : family === AF_INET6 ? "IPv6" : "Unknown";
  const header = `version ${ctx.u8(off + 1)}, resource ID ${ctx.u16(off + 2)}, family ${name} (${family})`;
  if (ctx.options.link) ctx.put(`${header}, length ${lenBytes}: `);
  const end = off + lenBytes;
  for (let at = off + NFLOG_HLEN; at < end;) {
    ctx.need(at, 4);
    const length = ctx.view.getUint16(at, true);
    if (ctx.view.getUint16(at + 2, true) === NFULA_PAYLOAD) {
      if (family === AF_INET) printIp4(ctx, at + 4, end - at - 4);
      else if (family === AF_INET6) printIp6(ctx, at + 4, end - at - 4);
      else printHexAscii(ctx, at + 4, ctx.snapEnd);
      return;
    }
    if (length < 4) {
      putTruncated(ctx);
      return;
    }
    at += length + (-length & 3);
  }
}

export const LINK_PRINTERS: ReadonlyMap<number, Printer> = new Map([
  [LINKTYPE_ETHERNET, printEther],
  [LINKTYPE_RAW, printRaw],
  [LINKTYPE_IPV4, printRaw],
  [LINKTYPE_IPV6, printRaw],
  [LINKTYPE_NULL, printNull],
  [LINKTYPE_LOOP, printNull],
  [LINKTYPE_PPP, printPpp],
  [LINKTYPE_LINUX_SLL, printSll],
  [LINKTYPE_LINUX_SLL2, printSll2],
  [LINKTYPE_NFLOG, printNflog],
]);
