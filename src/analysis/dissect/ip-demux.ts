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

/** Properties of the enclosing IP packet that payload printers need. */
export interface IpPayload {
  /** Offset of the IPv4 or IPv6 header. */
  readonly ipOff: number;
  readonly version: 4 | 6;
  /** TTL or hop limit. */
  readonly ttl: number;
  readonly fragmented: boolean;
}

/** Prints the payload at `off` as the IP protocol `protocol`. */
export function printIpPayload(
  ctx: DissectContext,
  packet: IpPayload,
  protocol: number,
  off: number,
  lenBytes: number,
): void {
  const { ipOff, version, fragmented } = packet;
  switch (protocol) {
    case IPPROTO_TCP:
      printTcp(ctx, ipOff, off, lenBytes, fragmented);
      return;
    case IPPROTO_UDP:
      printUdp(ctx, ipOff, off, lenBytes, fragmented);
      return;
    case IPPROTO_ICMP:
      if (version === 4) printIcmp(ctx, off, lenBytes, fragmented);
      else ctx.put("[ICMP requires IPv4] (invalid)");
      return;
    case IPPROTO_ICMPV6:
      if (version === 6) printIcmp6(ctx, ipOff, off, lenBytes, fragmented);
      else ctx.put("[ICMPv6 requires IPv6] (invalid)");
      return;
    case IPPROTO_IGMP:
      if (version === 4) printIgmp(ctx, off, lenBytes);
      else ctx.put("[IGMP requires IPv4] (invalid)");
      return;
    case IPPROTO_IPIP:
      ctx.print.ip4(ctx, off, lenBytes);
      return;
    case IPPROTO_IPV6:
      ctx.print.ip6(ctx, off, lenBytes);
      return;
    case IPPROTO_AH: {
      const next = ctx.u8(off);
      const headerLen = printAh(ctx, off);
      printIpPayload(ctx, packet, next, off + headerLen, lenBytes - headerLen);
      return;
    }
    default:
      printOther(ctx, packet, protocol, off, lenBytes);
  }
}

function printOther(
  ctx: DissectContext,
  { ipOff, version, ttl }: IpPayload,
  protocol: number,
  off: number,
  lenBytes: number,
): void {
  switch (protocol) {
    case IPPROTO_ESP:
      printEsp(ctx, off, lenBytes);
      return;
    case IPPROTO_IPCOMP:
      ctx.protocol = "ipcomp";
      ctx.put(`IPComp(cpi=0x${hexDigits(ctx.u16(off + 2), 4)})`);
      return;
    case IPPROTO_SCTP:
      printSctp(ctx, ipOff, off, lenBytes);
      return;
    case IPPROTO_DCCP:
      printDccp(ctx, ipOff, off, lenBytes);
      return;
    case IPPROTO_GRE:
      printGre(ctx, off, lenBytes);
      return;
    case IPPROTO_EIGRP:
      printEigrp(ctx, off, lenBytes);
      return;
    case IPPROTO_OSPF:
      printOspf(ctx, off, lenBytes, version);
      return;
    case IPPROTO_PIM:
      printPim(ctx, off, lenBytes);
      return;
    case IPPROTO_VRRP:
      printVrrp(ctx, off, lenBytes, ttl);
      return;
    case IPPROTO_NONE:
      ctx.put("no next header");
      return;
    default:
      ctx.put(` ip-proto-${protocol} ${lenBytes}`);
  }
}

/** Prints an Authentication Header (RFC 4302) and returns its length. */
function printAh(ctx: DissectContext, off: number): number {
  ctx.protocol = "ah";
  ctx.put("AH(");
  const headerLen = (ctx.u8(off + 1) + 2) * 4;
  const reserved = ctx.u16(off + 2);
  if (reserved !== 0) ctx.put(`reserved=0x${reserved.toString(16)}[MustBeZero],`);
  ctx.put(`spi=0x${hexDigits(ctx.u32(off + 4), 8)},seq=0x${ctx.u32(off + 8).toString(16)},`);
  ctx.need(off, headerLen);
  ctx.put(`icv=0x${ctx.bytes.subarray(off + 12, off + headerLen).toHex()}): `);
  return headerLen;
}
