/**
 * Prints IPv6 packets and their extension headers (RFC 8200), following tcpdump 4.99 print-ip6.c,
 * print-ip6opts.c, print-frag6.c and print-rt6.c.
 */
import { formatIp6 } from "../../engine/wire/address.ts";
import { type DissectContext, hexDigits, putInvalid } from "./context.ts";
import { PROTOCOL_NAMES } from "./ip.ts";
import { printIpPayload, WITH_PORTS } from "./ip-demux.ts";
import type { IpPayload } from "./ip-ends.ts";

const IP6_HLEN = 40;
const NEXTHDR_HOP = 0;
const NEXTHDR_ROUTING = 43;
const NEXTHDR_FRAGMENT = 44;
const NEXTHDR_DEST = 60;
const FRAGMENT_HLEN = 8;

const OPT_ROUTER_ALERT = 5;
const OPT_PADN = 1;
const OPT_PAD1 = 0;

export function printIp6(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "ip6";
  ctx.need(off, IP6_HLEN);
  if (lenBytes < IP6_HLEN) {
    ctx.put(`truncated-ip6 ${lenBytes}`);
    return;
  }
  if (!ctx.options.link) ctx.put("IP6 ");
  const version = ctx.u8(off) >> 4;
  if (version !== 6) {
    ctx.put(`version error: ${version} != 6`);
    return;
  }
  const payload = ctx.u16(off + 4);
  if (lenBytes < payload + IP6_HLEN)
    ctx.put(`truncated-ip6 - ${payload + IP6_HLEN - lenBytes} bytes missing!`);
  const next = ctx.u8(off + 6);
  if (ctx.options.verbose > 0) printVerbose(ctx, off, payload, next);
  const saved = ctx.snapEnd;
  ctx.snapEnd = Math.min(saved, off + IP6_HLEN + payload);
  if (!WITH_PORTS.has(next)) ctx.put(`${formatIp6(ctx.view, off + 8)} > ${formatIp6(ctx.view, off + 24)}: `);
  printHeaders(ctx, off, payload, next);
  ctx.snapEnd = saved;
}

function printVerbose(ctx: DissectContext, off: number, payload: number, next: number): void {
  const first = ctx.u32(off);
  const trafficClass = (first >>> 20) & 0xff;
  const flow = first & 0xfffff;
  ctx.put("(");
  if (trafficClass !== 0) ctx.put(`class 0x${trafficClass.toString(16).padStart(2, "0")}, `);
  if (flow !== 0) ctx.put(`flowlabel 0x${flow.toString(16).padStart(5, "0")}, `);
  const name = PROTOCOL_NAMES.get(next) ?? "unknown";
  ctx.put(`hlim ${ctx.u8(off + 7)}, next-header ${name} (${next}) payload length: ${payload}) `);
}

/** Prints the extension headers, then the payload. */
function printHeaders(ctx: DissectContext, off: number, payload: number, first: number): void {
  const end = off + IP6_HLEN + payload;
  let fragmented = false;
  let next = first;
  for (let at = off + IP6_HLEN; ;) {
    let headerLen = 0;
    if (next === NEXTHDR_HOP || next === NEXTHDR_DEST) headerLen = printOptions(ctx, next, at);
    else if (next === NEXTHDR_ROUTING) headerLen = printRouting(ctx, at);
    else if (next === NEXTHDR_FRAGMENT) {
      headerLen = printFragment(ctx, at, end);
      fragmented = true;
    } else {
      const packet: IpPayload = { ipOff: off, version: 6, ttl: ctx.u8(off + 7), fragmented };
      printIpPayload(ctx, packet, next, at, Math.max(0, end - at));
      return;
    }
    if (headerLen < 0 || at + headerLen >= ctx.snapEnd) return;
    next = ctx.u8(at);
    at += headerLen;
    ctx.protocol = "ip6";
  }
}

/** Prints a hop-by-hop or destination options header and returns its length. */
function printOptions(ctx: DissectContext, kind: number, off: number): number {
  ctx.protocol = kind === NEXTHDR_HOP ? "hbhopt" : "dstopt";
  const length = (ctx.u8(off + 1) + 1) * 8;
  ctx.need(off, length);
  ctx.put(kind === NEXTHDR_HOP ? "HBH " : "DSTOPT ");
  if (ctx.options.verbose > 0) ctx.put(`${optionText(ctx, off + 2, off + length)} `);
  return length;
}

function optionText(ctx: DissectContext, off: number, end: number): string {
  let text = "";
  for (let at = off; at < end;) {
    const kind = ctx.u8(at);
    const length = kind === OPT_PAD1 ? 1 : 2 + ctx.u8(at + 1);
    if (kind === OPT_PAD1) text += "(pad1)";
    else if (kind === OPT_PADN) text += "(padn)";
    else if (kind === OPT_ROUTER_ALERT) text += `(rtalert: 0x${hexDigits(ctx.u16(at + 2), 4)}) `;
    else text += `(opt_type 0x${kind.toString(16).padStart(2, "0")}: len=${length - 2})`;
    at += length;
  }
  return text;
}

/** Prints a fragment header. Returns its length, or -1 for a non-first fragment. */
function printFragment(ctx: DissectContext, off: number, end: number): number {
  ctx.protocol = "frag6";
  const offset = ctx.u16(off + 2) & 0xfff8;
  const ident = ctx.options.verbose > 0 ? `0x${hexDigits(ctx.u32(off + 4), 8)}:` : "";
  ctx.put(`frag (${ident}${offset}|${end - off - FRAGMENT_HLEN})`);
  if (offset !== 0) return -1;
  ctx.put(" ");
  return FRAGMENT_HLEN;
}

const ROUTING_SOURCE = 0;
const ROUTING_MOBILE = 2;
const ROUTING_SEGMENTS = 4;

function printRouting(ctx: DissectContext, off: number): number {
  ctx.protocol = "rt6";
  const length = ctx.u8(off + 1);
  const type = ctx.u8(off + 2);
  const deprecated = type === ROUTING_SOURCE ? " [Deprecated]" : "";
  ctx.put(`RT6 (len=${length}, type=${type}${deprecated}, segleft=${ctx.u8(off + 3)}`);
  if (type === ROUTING_SEGMENTS) {
    const flags = ctx.u8(off + 5);
    ctx.put(`, last-entry=${ctx.u8(off + 4)}${flags === 0 ? "" : `, flags=0x${flags.toString(16)}`}`);
    ctx.put(`, tag=${ctx.u16(off + 6).toString(16)}`);
  } else if (type === ROUTING_SOURCE || type === ROUTING_MOBILE) {
    const reserved = ctx.u32(off + 4);
    if (reserved !== 0 || ctx.options.verbose > 0) ctx.put(`, rsv=0x${reserved.toString(16)}`);
  } else {
    ctx.put(" (unknown type)");
    putInvalid(ctx);
    return -1;
  }
  if (length % 2 === 1) {
    ctx.put(` (invalid length ${length})`);
    putInvalid(ctx);
    return -1;
  }
  for (let i = 0; i < length / 2; i++) {
    ctx.need(off + 8 + 16 * i, 16);
    ctx.put(`, [${i}]${formatIp6(ctx.view, off + 8 + 16 * i)}`);
  }
  ctx.put(") ");
  return (length + 1) * 8;
}
