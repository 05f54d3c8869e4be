/** Prints ICMPv6 (RFC 4443, RFC 4861, RFC 3810), following tcpdump 4.99 print-icmp6.c. */
import { formatIp6, formatMac } from "../../engine/wire/address.ts";
import { inetChecksum } from "../../engine/wire/checksum.ts";
import { IPPROTO_ICMPV6, IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { bitNames, correctChecksum, type DissectContext, hex4, printHex, putTruncated } from "./context.ts";
import { RECORD_TYPES } from "./igmp.ts";
import { type IpPayload, pseudoSumOf } from "./ip-ends.ts";

const UNREACHABLE = 1;
const TOO_BIG = 2;
const TIME_EXCEEDED = 3;
const PARAMETER_PROBLEM = 4;
const ECHO_REQUEST = 128;
const ECHO_REPLY = 129;
const LISTENER_QUERY = 130;
const LISTENER_REPORT = 131;
const LISTENER_DONE = 132;
const ND_ROUTER_SOLICIT = 133;
const ND_ROUTER_ADVERT = 134;
const ND_NEIGHBOR_SOLICIT = 135;
const ND_NEIGHBOR_ADVERT = 136;
const ND_REDIRECT = 137;
const MLD2_REPORT = 143;

const NAMES: ReadonlyMap<number, string> = new Map([
  [UNREACHABLE, "destination unreachable"],
  [TOO_BIG, "packet too big"],
  [TIME_EXCEEDED, "time exceeded in-transit"],
  [PARAMETER_PROBLEM, "parameter problem"],
  [ECHO_REQUEST, "echo request"],
  [ECHO_REPLY, "echo reply"],
  [LISTENER_QUERY, "multicast listener query"],
  [LISTENER_REPORT, "multicast listener report"],
  [LISTENER_DONE, "multicast listener done"],
  [ND_ROUTER_SOLICIT, "router solicitation"],
  [ND_ROUTER_ADVERT, "router advertisement"],
  [ND_NEIGHBOR_SOLICIT, "neighbor solicitation"],
  [ND_NEIGHBOR_ADVERT, "neighbor advertisement"],
  [ND_REDIRECT, "redirect"],
  [138, "router renumbering"],
  [139, "node information query"],
  [140, "node information reply"],
  [141, "inverse neighbor solicitation"],
  [142, "inverse neighbor advertisement"],
  [MLD2_REPORT, "multicast listener report v2"],
  [144, "ha discovery request"],
  [145, "ha discovery reply"],
  [146, "mobile router solicitation"],
  [147, "mobile router advertisement"],
  [155, "RPL"],
]);

/** Destination unreachable reasons by code. The irregular spacing matches tcpdump. */
const REASONS = [
  "unreachable route",
  " unreachable prohibited",
  "beyond scope",
  "unreachable address",
  "unreachable port",
] as const;
const CODE_BEYOND_SCOPE = 2;
const CODE_PORT = 4;

const PROBLEMS = ["erroneous", "next header", "option", "incomplete header chain"] as const;

const ADVERT_FLAGS = [
  [0x80, "router"],
  [0x40, "solicited"],
  [0x20, "override"],
] as const;

/** Prints the ICMPv6 message at `off`. */
export function printIcmp6(ctx: DissectContext, off: number, lenBytes: number, packet: IpPayload): void {
  const { ipOff, fragmented } = packet;
  ctx.protocol = "icmp6";
  if (lenBytes === 0) {
    ctx.put("ICMP6, length 0 (invalid)");
    return;
  }
  const verbose = ctx.options.verbose > 0;
  if (verbose && !fragmented && ctx.has(off, lenBytes)) printChecksum(ctx, ipOff, off, lenBytes);
  const type = ctx.u8(off);
  ctx.put(`ICMP6, ${NAMES.get(type) ?? `unknown icmp6 type (${type})`}`);
  if (verbose && type >= ND_ROUTER_SOLICIT && type <= ND_REDIRECT) ctx.put(`, length ${lenBytes}`);
  if (type < ECHO_REQUEST) {
    if (!printError(ctx, off, lenBytes, type)) return;
  } else printQuery(ctx, off, lenBytes, type);
  if (!verbose) {
    ctx.put(`, length ${lenBytes}`);
    return;
  }
  if (type === ND_NEIGHBOR_ADVERT) {
    ctx.put(`, Flags [${bitNames(ctx.u8(off + 4), ADVERT_FLAGS, "none", ", ")}]`);
  }
  if (type === ND_ROUTER_SOLICIT) printLinkOptions(ctx, off + 8, off + lenBytes);
  else if (type === ND_NEIGHBOR_SOLICIT || type === ND_NEIGHBOR_ADVERT) {
    printLinkOptions(ctx, off + 24, off + lenBytes);
  }
}

/** Prints the details of an error message. Returns false if nothing more should be printed. */
function printError(ctx: DissectContext, off: number, lenBytes: number, type: number): boolean {
  const code = ctx.u8(off + 1);
  if (type === UNREACHABLE) return printUnreachable(ctx, off, lenBytes, code);
  if (type === TOO_BIG) ctx.put(`, mtu ${ctx.u32(off + 4)}`);
  else if (type === TIME_EXCEEDED) {
    if (code === 0) ctx.put(` for ${addressAt(ctx, off + 32)}`);
    else ctx.put(code === 1 ? " (reassembly)" : `, unknown code (${code})`);
  } else if (type === PARAMETER_PROBLEM) {
    ctx.need(off + 32, 16);
    const what = PROBLEMS[code];
    ctx.put(what === undefined ? `, code-#${code}` : `, ${what} - octet ${ctx.u32(off + 4)}`);
  }
  return true;
}

function printUnreachable(ctx: DissectContext, off: number, lenBytes: number, code: number): boolean {
  ctx.put(`, ${REASONS[code] ?? `unknown unreach code (${code})`}`);
  if (code === CODE_PORT) return printClosedPort(ctx, off + 8);
  if (REASONS[code] === undefined) {
    printHex(ctx, "\n\t", off, Math.min(off + lenBytes, ctx.snapEnd));
    return false;
  }
  ctx.put(` ${addressAt(ctx, off + 32)}`);
  if (code === CODE_BEYOND_SCOPE) ctx.put(`, source address ${addressAt(ctx, off + 16)}`);
  return true;
}

/**
 * Prints the destination port of the packet quoted at `off`, skipping its extension headers (get_upperlayer).
 */
function printClosedPort(ctx: DissectContext, off: number): boolean {
  let next = ctx.has(off, 40) ? ctx.bytes[off + 6] : -1;
  let at = off + 40;
  while ((next === 0 || next === 43 || next === 44 || next === 60) && ctx.has(at, 8)) {
    const length = next === 44 ? 8 : (ctx.bytes[at + 1] + 1) * 8;
    next = ctx.bytes[at];
    at += length;
  }
  if ((next !== IPPROTO_TCP && next !== IPPROTO_UDP) || !ctx.has(at, 4)) {
    putTruncated(ctx);
    return false;
  }
  ctx.put(`, ${addressAt(ctx, off + 24)} ${next === IPPROTO_TCP ? "tcp" : "udp"} port ${ctx.u16(at + 2)}`);
  return true;
}

function printQuery(ctx: DissectContext, off: number, lenBytes: number, type: number): void {
  if (type === MLD2_REPORT) printListenerReport(ctx, off);
  else if (type === ECHO_REQUEST || type === ECHO_REPLY) {
    ctx.put(`, id ${ctx.u16(off + 4)}, seq ${ctx.u16(off + 6)}`);
  } else if (type === ND_NEIGHBOR_SOLICIT) ctx.put(`, who has ${addressAt(ctx, off + 8)}`);
  else if (type === ND_NEIGHBOR_ADVERT) ctx.put(`, tgt is ${addressAt(ctx, off + 8)}`);
  else if (type === ND_REDIRECT) ctx.put(`, ${addressAt(ctx, off + 24)} to ${addressAt(ctx, off + 8)}`);
  else if (type === LISTENER_QUERY && lenBytes >= 28) {
    const sources = ctx.u16(off + 26);
    ctx.put(` v2 [gaddr ${addressAt(ctx, off + 8)}${sources > 0 ? `, ${sources} source(s)` : ""}]`);
  } else if (type >= LISTENER_QUERY && type <= LISTENER_DONE) {
    ctx.put(`max resp delay: ${ctx.u16(off + 4)} addr: ${addressAt(ctx, off + 8)}`);
  }
}

function addressAt(ctx: DissectContext, off: number): string {
  ctx.need(off, 16);
  return formatIp6(ctx.view, off);
}

function printChecksum(ctx: DissectContext, ipOff: number, off: number, lenBytes: number): void {
  const sum = inetChecksum(ctx.view, off, lenBytes, pseudoSumOf(ctx, ipOff, IPPROTO_ICMPV6, lenBytes));
  const field = ctx.u16(off + 2);
  if (sum === 0) ctx.put("[icmp6 sum ok] ");
  else ctx.put(`[bad icmp6 cksum 0x${hex4(field)} -> 0x${hex4(correctChecksum(field, sum))}!] `);
}

/** Prints Neighbor Discovery options (RFC 4861 4.6). */
function printLinkOptions(ctx: DissectContext, off: number, end: number): void {
  for (let at = off; at + 8 <= end;) {
    const kind = ctx.u8(at);
    const lenBytes = ctx.u8(at + 1) * 8;
    if (lenBytes === 0) return;
    ctx.need(at, lenBytes);
    const name = kind === 1 ? "source link-address" : kind === 2 ? "destination link-address" : "unknown";
    ctx.put(`\n\t  ${name} option (${kind}), length ${lenBytes} (${lenBytes / 8}): `);
    if (kind === 1 || kind === 2) ctx.put(formatMac(ctx.u16(at + 2), ctx.i32(at + 4)));
    if (ctx.options.verbose > 1) printHex(ctx, "\n\t    ", at + 2, at + lenBytes);
    else if (kind !== 1 && kind !== 2) printHex(ctx, "\n\t  ", at + 2, at + lenBytes);
    at += lenBytes;
  }
}

function printListenerReport(ctx: DissectContext, off: number): void {
  const groups = ctx.u16(off + 6);
  ctx.put(`, ${groups} group record(s)`);
  let at = off + 8;
  for (let i = 0; ctx.options.verbose > 0 && i < groups; i++) {
    const sources = ctx.u16(at + 2);
    ctx.put(` [gaddr ${addressAt(ctx, at + 4)} ${RECORD_TYPES[ctx.u8(at)] ?? "unknown"}`);
    at += 20;
    if (ctx.options.verbose === 1) ctx.put(`, ${sources} source(s)]`);
    else ctx.put(` {${sourceList(ctx, at, sources)} }]`);
    at += 16 * sources;
  }
}

function sourceList(ctx: DissectContext, off: number, count: number): string {
  let text = "";
  for (let i = 0; i < count; i++) text += ` ${addressAt(ctx, off + 16 * i)}`;
  return text;
}
