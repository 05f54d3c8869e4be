/**
 * Prints PPP and PPPoE (RFC 1661, RFC 2516) without -v details, following tcpdump 4.99 print-ppp.c and
 * print-pppoe.c.
 */
import { type DissectContext, hex4, hexDigits, printHex, putInvalid, putTruncated } from "./context.ts";
import { printMpls } from "./mpls.ts";

const PPP_IP = 0x0021;
const PPP_VJ_UNCOMPRESSED = 0x002f;
const PPP_IPV6 = 0x0057;
const PPP_COMPRESSED = 0x00fd;
const PPP_MPLS = 0x0281;
const PPP_MPLS_MULTICAST = 0x0283;
const PPP_PAP = 0xc023;
const PPP_CHAP = 0xc223;

const PROTOCOLS: ReadonlyMap<number, string> = new Map([
  [PPP_IP, "IP"],
  [0x0023, "OSI"],
  [0x0025, "NS"],
  [0x0027, "DECNET"],
  [0x0029, "APPLE"],
  [0x002b, "IPX"],
  [0x002d, "VJC IP"],
  [PPP_VJ_UNCOMPRESSED, "VJNC IP"],
  [0x003d, "MLPPP"],
  [PPP_IPV6, "IP6"],
  [PPP_COMPRESSED, "Compressed"],
  [PPP_MPLS, "MPLS"],
  [PPP_MPLS_MULTICAST, "MPLS"],
  [0x8021, "IPCP"],
  [0x8023, "OSICP"],
  [0x8057, "IP6CP"],
  [0x80fd, "CCP"],
  [0x8281, "MPLSCP"],
  [0xc021, "LCP"],
  [PPP_PAP, "PAP"],
  [0xc025, "LQM"],
  [PPP_CHAP, "CHAP"],
  [0xc227, "EAP"],
  [0xc02b, "BACP"],
  [0xc02d, "BAP"],
]);
/** Control protocols, which share LCP's codes. */
const CONTROL: ReadonlySet<number> = new Set([0x8021, 0x8023, 0x8057, 0x80fd, 0x8281, 0xc021, 0xc02b]);

const CODES = [
  "Vendor-Extension",
  "Conf-Request",
  "Conf-Ack",
  "Conf-Nack",
  "Conf-Reject",
  "Term-Request",
  "Term-Ack",
  "Code-Reject",
  "Prot-Reject",
  "Echo-Request",
  "Echo-Reply",
  "Disc-Req",
  "Ident",
  "Time-Rem",
  "Reset-Req",
  "Reset-Ack",
] as const;

/** Prints a PPP frame that starts at its address field or its protocol field. */
export function printPpp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "ppp";
  const end = off + lenBytes;
  if (lenBytes < 2) {
    putTruncated(ctx);
    return;
  }
  const first = ctx.u16(off);
  const { link } = ctx.options;
  if (link && first === 0x0003) ctx.put("In ");
  if (link && first === 0x0103) ctx.put("Out ");
  let at = first === 0x0003 || first === 0x0103 || first === 0xff03 ? off + 2 : off;
  if (end - at < 2) {
    putTruncated(ctx);
    return;
  }
  const short = (ctx.u8(at) & 1) === 1;
  const protocol = short ? ctx.u8(at) : ctx.u16(at);
  at += short ? 1 : 2;
  const name = PROTOCOLS.get(protocol);
  if (link) {
    ctx.put(`${name ?? "unknown"} (0x${hex4(protocol)}), length ${lenBytes}`);
    if (name === undefined) return;
    ctx.put(": ");
  }
  printPayload(ctx, protocol, name, at, end - at);
}

function printPayload(
  ctx: DissectContext,
  protocol: number,
  name: string | undefined,
  off: number,
  lenBytes: number,
): void {
  if (protocol === PPP_IP || protocol === PPP_VJ_UNCOMPRESSED) ctx.print.ip4(ctx, off, lenBytes);
  else if (protocol === PPP_IPV6) ctx.print.ip6(ctx, off, lenBytes);
  else if (protocol === PPP_MPLS || protocol === PPP_MPLS_MULTICAST) printMpls(ctx, off, lenBytes);
  else if (protocol === PPP_COMPRESSED) ctx.put("compressed PPP data");
  else if (CONTROL.has(protocol)) printControl(ctx, name!, off, lenBytes);
  else {
    ctx.put(`${name ?? `unknown PPP protocol (0x${hex4(protocol)})`} `);
    printHex(ctx, "\n\t", off, Math.min(off + lenBytes, ctx.snapEnd));
  }
}

function printControl(ctx: DissectContext, name: string, off: number, lenBytes: number): void {
  ctx.put(`${name}, `);
  if (lenBytes < 4) {
    putTruncated(ctx);
    return;
  }
  const code = ctx.u8(off);
  const codeText = `${CODES[code] ?? "Unknown Opcode"} (0x${hexDigits(code, 2)})`;
  ctx.put(`${codeText}, id ${ctx.u8(off + 1)}, length ${lenBytes + 2}`);
}

const PPPOE_HLEN = 6;
const PPPOE_CODES: ReadonlyMap<number, string> = new Map([
  [0x00, ""],
  [0x07, "PADO"],
  [0x09, "PADI"],
  [0x19, "PADR"],
  [0x65, "PADS"],
  [0xa7, "PADT"],
]);
const PPPOE_TAGS: ReadonlyMap<number, string> = new Map([
  [0x0000, "EOL"],
  [0x0101, "Service-Name"],
  [0x0102, "AC-Name"],
  [0x0103, "Host-Uniq"],
  [0x0104, "AC-Cookie"],
  [0x0105, "Vendor-Specific"],
  [0x0110, "Relay-Session-ID"],
  [0x0120, "PPP-Max-Payload"],
  [0x0201, "Service-Name-Error"],
  [0x0202, "AC-System-Error"],
  [0x0203, "Generic-Error"],
]);
const MAX_TAG_TEXT = 79;

export function printPppoe(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "pppoe";
  if (lenBytes < PPPOE_HLEN) {
    ctx.put(` (length ${lenBytes} < ${PPPOE_HLEN})`);
    putInvalid(ctx);
    return;
  }
  ctx.need(off, PPPOE_HLEN);
  const versionType = ctx.u8(off);
  const code = ctx.u8(off + 1);
  const sessionId = ctx.u16(off + 2);
  const stated = ctx.u16(off + 4);
  const left = lenBytes - PPPOE_HLEN;
  if (versionType >> 4 !== 1) ctx.put(` [ver ${versionType >> 4}]`);
  if ((versionType & 15) !== 1) ctx.put(` [type ${versionType & 15}]`);
  ctx.put(`PPPoE ${PPPOE_CODES.get(code) ?? `PAD-${code.toString(16)}`}`);
  if (stated > left) ctx.put(` [len ${stated} > ${left}!]`);
  if (sessionId !== 0) ctx.put(` [ses 0x${sessionId.toString(16)}]`);
  const payload = Math.min(stated, left);
  if (code !== 0) printTags(ctx, off + PPPOE_HLEN, off + PPPOE_HLEN + payload);
  else {
    ctx.put(" ");
    printPpp(ctx, off + PPPOE_HLEN, payload);
  }
}

function printTags(ctx: DissectContext, off: number, end: number): void {
  for (let at = off; at < end;) {
    const type = ctx.u16(at);
    const length = ctx.u16(at + 2);
    at += 4;
    ctx.need(at, length);
    const name = PPPOE_TAGS.get(type) ?? `TAG-0x${type.toString(16)}`;
    const value = ctx.bytes.subarray(at, at + length);
    const shown = Array.from(value.subarray(0, MAX_TAG_TEXT));
    const readable = shown.filter((byte) => byte >= 0x20 && byte < 0x7f).length;
    if (length === 0) ctx.put(` [${name}]`);
    else if (readable > shown.length - readable) {
      const text = shown.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : "."));
      ctx.put(` [${name} "${text.join("")}"]`);
    } else ctx.put(` [${name} 0x${value.toHex().toUpperCase()}]`);
    if (type === 0) return;
    at += length;
  }
}
