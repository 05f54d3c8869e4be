/** Prints TCP, following tcpdump 4.99 print-tcp.c. */
import { inetChecksum } from "../../engine/wire/checksum.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import {
  TCP_ACK,
  TCP_CWR,
  TCP_ECE,
  TCP_FIN,
  TCP_HLEN,
  TCP_PSH,
  TCP_RST,
  TCP_SYN,
  TCP_URG,
} from "../../engine/wire/tcp.ts";
import {
  TCPOPT_EOL,
  TCPOPT_MSS,
  TCPOPT_NOP,
  TCPOPT_SACK,
  TCPOPT_SACK_PERM,
  TCPOPT_TIMESTAMP,
  TCPOPT_WINDOW,
} from "../../engine/wire/tcp-options.ts";
import { bitNames, correctChecksum, type DissectContext, hex4, type Printer } from "./context.ts";
import { printDomain } from "./dns.ts";
import { type IpPayload, ipEnds, portsText, pseudoSumOf } from "./ip-ends.ts";
import { printResp, printTelnet } from "./telnet-redis.ts";
import {
  printBgp,
  printFtp,
  printHttp,
  printRtsp,
  printSmtp,
  printSsh,
  printWhois,
} from "./text-protocols.ts";

const FLAG_NAMES = [
  [TCP_FIN, "F"],
  [TCP_SYN, "S"],
  [TCP_RST, "R"],
  [TCP_PSH, "P"],
  [TCP_ACK, "."],
  [TCP_URG, "U"],
  [TCP_ECE, "E"],
  [TCP_CWR, "W"],
] as const;

const TCPOPT_MD5SIG = 19;
const MD5_BYTES = 16;
const TCPOPT_FASTOPEN = 34;

const OPTION_NAMES: ReadonlyMap<number, string> = new Map([
  [TCPOPT_EOL, "eol"],
  [TCPOPT_NOP, "nop"],
  [TCPOPT_MSS, "mss"],
  [TCPOPT_WINDOW, "wscale"],
  [TCPOPT_SACK_PERM, "sackOK"],
  [TCPOPT_SACK, "sack"],
  [6, "echo"],
  [7, "echoreply"],
  [TCPOPT_TIMESTAMP, "TS"],
  [11, "cc"],
  [12, "ccnew"],
  [13, "ccecho"],
  [TCPOPT_MD5SIG, "md5"],
  [20, "scps"],
  [28, "uto"],
  [29, "tcp-ao"],
  [30, "mptcp"],
  [TCPOPT_FASTOPEN, "tfo"],
  [254, "exp"],
]);

/** How the options of nearly every segment start. They are printed in one piece. */
const NOP_NOP_TIMESTAMP = 0x0101080a;
const MAX_RESET_TEXT = 30;

/** Prints the TCP segment at `off`. */
export function printTcp(ctx: DissectContext, off: number, lenBytes: number, packet: IpPayload): void {
  const { ipOff, fragmented } = packet;
  ctx.protocol = "tcp";
  const { from, to } = ipEnds(ctx, ipOff);
  if (!ctx.has(off, 4)) {
    ctx.put(`${from} > ${to}: [|tcp]`);
    return;
  }
  const sport = ctx.u16(off);
  const dport = ctx.u16(off + 2);
  ctx.put(portsText(ctx, ipOff, IPPROTO_TCP, sport, dport));
  ctx.need(off, TCP_HLEN);
  const headerLen = (ctx.u8(off + 12) >> 4) * 4;
  if (headerLen < TCP_HLEN) {
    ctx.put(` tcp ${lenBytes - headerLen} [bad hdr length ${headerLen} - too short, < ${TCP_HLEN}]`);
    return;
  }
  if (ctx.options.quiet) {
    ctx.put(`tcp ${(lenBytes - headerLen) >>> 0}`);
    if (headerLen > lenBytes) ctx.put(` [bad hdr length ${headerLen} - too long, > ${lenBytes}]`);
    return;
  }
  const flags = ctx.u8(off + 13);
  ctx.put(`Flags [${bitNames(flags, FLAG_NAMES, "none", "")}]`);
  const seen = trackConversation(ctx, from, to, sport, dport, off, flags);
  if (headerLen > lenBytes) {
    ctx.put(` [bad hdr length ${headerLen} - too long, > ${lenBytes}]`);
    return;
  }
  if (ctx.options.verbose > 0 && ctx.options.unchecked !== true && !fragmented)
    printChecksum(ctx, ipOff, off, lenBytes);
  printNumbers(ctx, off, lenBytes - headerLen, flags, seen);
  if (headerLen > TCP_HLEN && !printOptions(ctx, off + TCP_HLEN, off + headerLen, off + lenBytes)) return;
  ctx.put(`, length ${lenBytes - headerLen}`);
  if (lenBytes > headerLen) printPayload(ctx, off + headerLen, lenBytes - headerLen, flags, sport, dport);
}

/** Looks up the segment's connection and reports whether to print relative sequence numbers. */
function trackConversation(
  ctx: DissectContext,
  from: string,
  to: string,
  sport: number,
  dport: number,
  off: number,
  flags: number,
): boolean {
  ctx.conversations = from.includes(":") ? ctx.conversations6 : ctx.conversations4;
  const table = ctx.conversations;
  if (ctx.options.absoluteSeq || (flags & TCP_ACK) === 0) {
    table.useAbsolute();
    return false;
  }
  return table.track(from, to, sport, dport, ctx.i32(off + 4), ctx.i32(off + 8), (flags & TCP_SYN) !== 0);
}

function printNumbers(
  ctx: DissectContext,
  off: number,
  payload: number,
  flags: number,
  relative: boolean,
): void {
  const table = ctx.conversations;
  const seq = relative ? table.relativeSeq(ctx.i32(off + 4)) : ctx.u32(off + 4);
  const ack = relative ? table.relativeAck(ctx.i32(off + 8)) : ctx.u32(off + 8);
  if (ctx.options.verbose > 1 || payload > 0 || (flags & (TCP_SYN | TCP_FIN | TCP_RST)) !== 0) {
    ctx.put(`, seq ${seq}`);
    if (payload > 0) ctx.put(`:${(seq + payload) >>> 0}`);
  }
  if ((flags & TCP_ACK) !== 0) ctx.put(`, ack ${ack}`);
  ctx.put(`, win ${ctx.u16(off + 14)}`);
  if ((flags & TCP_URG) !== 0) ctx.put(`, urg ${ctx.u16(off + 18)}`);
}

function printChecksum(ctx: DissectContext, ipOff: number, off: number, lenBytes: number): void {
  if (!ctx.has(off, lenBytes)) return;
  const field = ctx.u16(off + 16);
  const pseudo = pseudoSumOf(ctx, ipOff, IPPROTO_TCP, lenBytes);
  const sum = inetChecksum(ctx.view, off, lenBytes, pseudo);
  ctx.put(`, cksum 0x${hex4(field)}`);
  ctx.put(sum === 0 ? " (correct)" : ` (incorrect -> 0x${hex4(correctChecksum(field, sum))})`);
}

/** Prints the options. Returns false if they are malformed, which ends the line. */
function printOptions(ctx: DissectContext, from: number, end: number, dataEnd: number): boolean {
  if (end === from + 12 && ctx.has(from, 12) && ctx.u32(from) === NOP_NOP_TIMESTAMP) {
    ctx.put(`, options [nop,nop,TS val ${ctx.u32(from + 4)} ecr ${ctx.u32(from + 8)}]`);
    return true;
  }
  ctx.put(", options [");
  for (let at = from; at < end;) {
    if (at > from) ctx.put(",");
    const kind = ctx.u8(at);
    const single = kind === TCPOPT_EOL || kind === TCPOPT_NOP;
    const length = single ? 1 : ctx.u8(at + 1);
    if (!single && (length < 2 || at + length > end)) {
      ctx.put(at > from ? "[bad opt]]" : "[bad opt]");
      return false;
    }
    ctx.put(OPTION_NAMES.get(kind) ?? `unknown-${kind}`);
    if (kind === TCPOPT_MD5SIG && at + length <= end) {
      ctx.need(at + 2, MD5_BYTES);
      ctx.put(dataEnd > ctx.snapEnd ? " snaplen too short," : " shared secret not supplied with -M,");
    }
    // tcpdump closes a truncated list with ">", unless the first option is the truncated one.
    ctx.listEnd = at > from ? ">" : "";
    const used = printOption(ctx, kind, at + 2, length - 2, end);
    ctx.listEnd = "";
    if (used < 0) {
      ctx.put(at > from ? "[bad opt]]" : "[bad opt]");
      return false;
    }
    if (!single && used + 2 !== length) ctx.put(`[len ${length}]`);
    at += single ? 1 : used + 2;
    if (kind === TCPOPT_EOL) break;
  }
  ctx.put("]");
  return true;
}

/** Returns the required length of an option's value, or -1 if it is variable. */
function fixedLength(kind: number): number {
  if (kind === TCPOPT_MSS) return 2;
  if (kind === TCPOPT_WINDOW) return 1;
  if (kind === TCPOPT_MD5SIG) return MD5_BYTES;
  return kind === TCPOPT_TIMESTAMP ? 8 : -1;
}

/** Prints an option's value. Returns the number of bytes consumed, or -1 if the header ends too early. */
function printOption(ctx: DissectContext, kind: number, off: number, lenBytes: number, end: number): number {
  if (off + fixedLength(kind) > end) return -1;
  switch (kind) {
    case TCPOPT_MSS:
      ctx.put(` ${ctx.u16(off)}`);
      return 2;
    case TCPOPT_WINDOW:
      ctx.put(` ${ctx.u8(off)}`);
      return 1;
    case TCPOPT_TIMESTAMP:
      ctx.put(` val ${ctx.u32(off)} ecr ${ctx.u32(off + 4)}`);
      return 8;
    case TCPOPT_SACK:
      printSacks(ctx, off, lenBytes);
      return lenBytes;
    case TCPOPT_EOL:
    case TCPOPT_NOP:
    case TCPOPT_SACK_PERM:
      return 0;
    case TCPOPT_FASTOPEN:
      ctx.put(lenBytes === 0 ? "  cookiereq" : `  cookie ${ctx.bytes.subarray(off, off + lenBytes).toHex()}`);
      return lenBytes;
    case TCPOPT_MD5SIG:
      ctx.put(` can't check - ${ctx.bytes.subarray(off, off + MD5_BYTES).toHex()}`);
      return MD5_BYTES;
    default:
      if (lenBytes > 0) ctx.put(` 0x${ctx.bytes.subarray(off, off + lenBytes).toHex()}`);
      return lenBytes;
  }
}

function printSacks(ctx: DissectContext, off: number, lenBytes: number): void {
  if (lenBytes % 8 !== 0) {
    ctx.put(" invalid sack");
    return;
  }
  const table = ctx.conversations;
  ctx.put(` ${lenBytes / 8} `);
  for (let at = off; at < off + lenBytes; at += 8) {
    ctx.put(`{${table.relativeAck(ctx.i32(at))}:${table.relativeAck(ctx.i32(at + 4))}}`);
  }
}

/** Application printers by port. The first match on either port wins (print-tcp.c). */
const APPLICATIONS: readonly (readonly [number, Printer])[] = [
  [23, printTelnet],
  [25, printSmtp],
  [43, printWhois],
  [179, printBgp],
  [6379, printResp],
  [22, printSsh],
  [21, printFtp],
  [80, printHttp],
  [8080, printHttp],
  [554, printRtsp],
  [8554, printRtsp],
  [53, printDomainOverTcp],
];

function printPayload(
  ctx: DissectContext,
  off: number,
  lenBytes: number,
  flags: number,
  sport: number,
  dport: number,
): void {
  if ((flags & TCP_RST) !== 0 && ctx.options.verbose > 0) {
    printResetText(ctx, off, lenBytes);
    return;
  }
  const application = APPLICATIONS.find((entry) => entry[0] === sport || entry[0] === dport);
  application?.[1](ctx, off, lenBytes);
}

/** Prints the diagnostic text that a RST may carry (RFC 1122 4.2.2.12). */
function printResetText(ctx: DissectContext, off: number, lenBytes: number): void {
  const shown = Math.min(lenBytes, MAX_RESET_TEXT);
  ctx.put(` [RST${lenBytes > shown ? "+" : ""} `);
  for (let i = 0; i < shown && ctx.has(off + i, 1); i++) {
    const c = ctx.bytes[off + i];
    ctx.put(c >= 0x20 && c < 0x7f ? String.fromCharCode(c) : ".");
  }
  ctx.put("]");
}

function printDomainOverTcp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.put(" ");
  if (lenBytes < 2) {
    ctx.put(`[DNS over TCP: length ${lenBytes} < 2] (invalid)`);
    return;
  }
  const prefix = ctx.u16(off);
  if (prefix !== lenBytes - 2) {
    ctx.put(`[prefix length(${prefix}) != length(${lenBytes - 2})] (invalid)`);
    return;
  }
  printDomain(ctx, off + 2, lenBytes - 2, false);
}
