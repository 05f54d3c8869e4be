/** Prints IPv4 packets, following tcpdump 4.99 print-ip.c. */
import { formatIp4 } from "../../engine/wire/address.ts";
import { inetChecksum } from "../../engine/wire/checksum.ts";
import {
  IP_CE,
  IP_DF,
  IP_MF,
  IP_OFFSET,
  IPPROTO_AH,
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
import { bitNames, correctChecksum, type DissectContext } from "./context.ts";
import { printIpPayload, WITH_PORTS } from "./ip-demux.ts";
import type { IpPayload } from "./ip-ends.ts";
import { printIp4Options } from "./ip-options.ts";

const FLAG_NAMES = [
  [IP_MF, "+"],
  [IP_DF, "DF"],
  [IP_CE, "rsvd"],
] as const;

/** Protocol names that -v prints (ipproto.c). */
export const PROTOCOL_NAMES: ReadonlyMap<number, string> = new Map([
  [0, "Options"],
  [IPPROTO_ICMP, "ICMP"],
  [IPPROTO_IGMP, "IGMP"],
  [IPPROTO_IPIP, "IPIP"],
  [IPPROTO_TCP, "TCP"],
  [8, "EGP"],
  [9, "IGRP"],
  [IPPROTO_UDP, "UDP"],
  [33, "DCCP"],
  [41, "IPv6"],
  [43, "Routing"],
  [44, "Fragment"],
  [46, "RSVP"],
  [IPPROTO_GRE, "GRE"],
  [IPPROTO_ESP, "ESP"],
  [IPPROTO_AH, "AH"],
  [55, "Mobile IP"],
  [IPPROTO_ICMPV6, "ICMPv6"],
  [62, "Mobile IP (old)"],
  [88, "EIGRP"],
  [89, "OSPF"],
  [103, "PIM"],
  [108, "Compressed IP"],
  [112, "VRRP"],
  [113, "PGM"],
  [IPPROTO_SCTP, "SCTP"],
  [135, "Mobility"],
  [143, "Ethernet"],
]);

const ECN_NAMES = ["", ",ECT(1)", ",ECT(0)", ",CE"] as const;

export function printIp4(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "ip";
  const version = ctx.u8(off) >> 4;
  if (version !== 4) {
    ctx.put(version === 6 ? "IP6, wrong link-layer encapsulation (invalid)" : `IP${version} (invalid)`);
    return;
  }
  if (!ctx.options.link) ctx.put("IP ");
  ctx.need(off, 20);
  if (lenBytes < 20) {
    ctx.put(`truncated-ip ${lenBytes}`);
    return;
  }
  const headerLen = (ctx.u8(off) & 0x0f) * 4;
  if (headerLen < 20) {
    ctx.put(`bad-hlen ${headerLen}`);
    return;
  }
  const total = ctx.u16(off + 2);
  if (lenBytes < total) ctx.put(`truncated-ip - ${total - lenBytes} bytes missing! `);
  if (total < headerLen) {
    ctx.put(`bad-len ${total}`);
    return;
  }
  const saved = ctx.snapEnd;
  ctx.snapEnd = Math.min(saved, off + total);
  printIp4Body(ctx, off, headerLen, total);
  ctx.snapEnd = saved;
}

function printIp4Body(ctx: DissectContext, off: number, headerLen: number, total: number): void {
  const fragment = ctx.u16(off + 6);
  const protocol = ctx.u8(off + 9);
  const truncated =
    ctx.options.verbose > 0 && !printIp4Verbose(ctx, off, headerLen, total, fragment, protocol);
  const from = formatIp4(ctx.i32(off + 12));
  const to = formatIp4(ctx.i32(off + 16));
  if (truncated) {
    ctx.put(`${from} > ${to}:  [|ip]`);
    return;
  }
  if ((fragment & IP_OFFSET) !== 0) {
    ctx.put(`${from} > ${to}: ip-proto-${protocol}`);
    return;
  }
  if (!WITH_PORTS.has(protocol)) ctx.put(`${from} > ${to}: `);
  if (!ctx.has(off, headerLen)) {
    ctx.put(` [remaining caplen(${ctx.snapEnd - off}) < header length(${headerLen})] [|ip]`);
    return;
  }
  const fragmented = (fragment & IP_MF) !== 0;
  const packet: IpPayload = { ipOff: off, version: 4, ttl: ctx.u8(off + 8), fragmented };
  printIpPayload(ctx, packet, protocol, off + headerLen, total - headerLen);
}

/** Prints the header fields that -v adds. Returns false if the options are truncated. */
function printIp4Verbose(
  ctx: DissectContext,
  off: number,
  headerLen: number,
  total: number,
  fragment: number,
  protocol: number,
): boolean {
  const tos = ctx.u8(off + 1);
  const ttl = ctx.u8(off + 8);
  ctx.put(`(tos 0x${tos.toString(16)}${ECN_NAMES[tos & 3]}`);
  if (ttl >= 1) ctx.put(`, ttl ${ttl}`);
  const flags = bitNames(fragment, FLAG_NAMES, "none", ", ");
  const name = PROTOCOL_NAMES.get(protocol) ?? "unknown";
  ctx.put(`, id ${ctx.u16(off + 4)}, offset ${(fragment & IP_OFFSET) * 8}, flags [${flags}]`);
  ctx.put(`, proto ${name} (${protocol}), length ${total}`);
  const complete = headerLen === 20 || printIp4Options(ctx, off + 20, off + headerLen);
  if (ctx.options.unchecked !== true && ctx.has(off, headerLen)) {
    const sum = inetChecksum(ctx.view, off, headerLen);
    if (sum !== 0) {
      const field = ctx.u16(off + 10);
      ctx.put(`, bad cksum ${field.toString(16)} (->${correctChecksum(field, sum).toString(16)})!`);
    }
  }
  ctx.put(")\n    ");
  return complete;
}
