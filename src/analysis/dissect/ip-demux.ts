/** Dispatches an IPv4 or IPv6 payload to its printer by protocol number (tcpdump 4.99 print-ip-demux.c). */
import {
  IPPROTO_AH,
  IPPROTO_DCCP,
  IPPROTO_ESP,
  IPPROTO_GRE,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_IGMP,
  IPPROTO_IPIP,
  IPPROTO_SCTP,
  IPPROTO_TCP,
  IPPROTO_UDP,
} from "../../engine/wire/ipv4.ts";
import { type DissectContext, hexDigits } from "./context.ts";
import { printDccp } from "./dccp.ts";
import { printGre } from "./gre.ts";
import { printIcmp } from "./icmp.ts";
import { printIcmp6 } from "./icmp6.ts";
import { printIgmp } from "./igmp.ts";
import type { IpPayload } from "./ip-ends.ts";
import { printEigrp, printOspf, printPim, printVrrp } from "./routing.ts";
import { printSctp } from "./sctp.ts";
import { printEsp } from "./services.ts";
import { printTcp } from "./tcp.ts";
import { printUdp } from "./udp.ts";

const IPPROTO_IPV6 = 41;
const IPPROTO_NONE = 59;
const IPPROTO_EIGRP = 88;
const IPPROTO_OSPF = 89;
const IPPROTO_PIM = 103;
const IPPROTO_IPCOMP = 108;
const IPPROTO_VRRP = 112;

/** Protocols whose printers print the addresses themselves, together with the ports. */
export const WITH_PORTS: ReadonlySet<number> = new Set([
  IPPROTO_TCP,
  IPPROTO_UDP,
  IPPROTO_SCTP,
  IPPROTO_DCCP,
]);

type PayloadPrinter = (ctx: DissectContext, off: number, lenBytes: number, packet: IpPayload) => void;

/** Restricts the printer of the protocol `name` to one version of IP. */
function onlyOver(version: 4 | 6, name: string, print: PayloadPrinter): PayloadPrinter {
  return (ctx, off, lenBytes, packet) => {
    if (packet.version === version) print(ctx, off, lenBytes, packet);
    else ctx.put(`[${name} requires IPv${version}] (invalid)`);
  };
}

const PRINTERS = new Map<number, PayloadPrinter>([
  [IPPROTO_TCP, printTcp],
  [IPPROTO_UDP, printUdp],
  [IPPROTO_ICMP, onlyOver(4, "ICMP", printIcmp)],
  [IPPROTO_ICMPV6, onlyOver(6, "ICMPv6", printIcmp6)],
  [IPPROTO_IGMP, onlyOver(4, "IGMP", printIgmp)],
  [IPPROTO_IPIP, (ctx, off, lenBytes) => ctx.print.ip4(ctx, off, lenBytes)],
  [IPPROTO_IPV6, (ctx, off, lenBytes) => ctx.print.ip6(ctx, off, lenBytes)],
  [IPPROTO_AH, printAh],
  [IPPROTO_ESP, printEsp],
  [IPPROTO_IPCOMP, printIpComp],
  [IPPROTO_SCTP, printSctp],
  [IPPROTO_DCCP, printDccp],
  [IPPROTO_GRE, printGre],
  [IPPROTO_EIGRP, printEigrp],
  [IPPROTO_OSPF, printOspf],
  [IPPROTO_PIM, printPim],
  [IPPROTO_VRRP, printVrrp],
  [IPPROTO_NONE, (ctx) => ctx.put("no next header")],
]);

/** Prints the payload at `off` as the IP protocol `protocol`. */
export function printIpPayload(
  ctx: DissectContext,
  packet: IpPayload,
  protocol: number,
  off: number,
  lenBytes: number,
): void {
  const print = PRINTERS.get(protocol);
  if (print === undefined) ctx.put(` ip-proto-${protocol} ${lenBytes}`);
  else print(ctx, off, lenBytes, packet);
}

function printIpComp(ctx: DissectContext, off: number): void {
  ctx.protocol = "ipcomp";
  ctx.put(`IPComp(cpi=0x${hexDigits(ctx.u16(off + 2), 4)})`);
}

/** Prints an Authentication Header (RFC 4302) and the payload after it. */
function printAh(ctx: DissectContext, off: number, lenBytes: number, packet: IpPayload): void {
  const next = ctx.u8(off);
  ctx.protocol = "ah";
  ctx.put("AH(");
  const headerLen = (ctx.u8(off + 1) + 2) * 4;
  const reserved = ctx.u16(off + 2);
  if (reserved !== 0) ctx.put(`reserved=0x${reserved.toString(16)}[MustBeZero],`);
  ctx.put(`spi=0x${hexDigits(ctx.u32(off + 4), 8)},seq=0x${ctx.u32(off + 8).toString(16)},`);
  ctx.need(off, headerLen);
  ctx.put(`icv=0x${ctx.bytes.subarray(off + 12, off + headerLen).toHex()}): `);
  printIpPayload(ctx, packet, next, off + headerLen, lenBytes - headerLen);
}
