/**
 * Prints link-layer control protocols (LLDP, CDP, DTP, UDLD, LACP, EAPOL) without -v details, following
 * tcpdump 4.99 print-lldp.c, print-cdp.c, print-slow.c and print-eap.c.
 */
import { bitNames, charText, type DissectContext, printHex, putInvalid } from "./context.ts";

const LLDP_SYSTEM_NAME = 5;

/** Formats bytes as text, with non-printable ones written as `^M` or `M-a` (fn_print_char). */
function safeText(ctx: DissectContext, off: number, lenBytes: number): string {
  ctx.need(off, lenBytes);
  return Array.from(ctx.bytes.subarray(off, off + lenBytes), charText).join("");
}

/** Formats a NUL-padded string, escaping non-printable bytes (nd_printjnp). */
export function paddedText(ctx: DissectContext, off: number, lenBytes: number): string {
  const zero = ctx.bytes.subarray(off, off + lenBytes).indexOf(0);
  return safeText(ctx, off, zero < 0 ? lenBytes : zero);
}

export function printLldp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "lldp";
  ctx.put(`LLDP, length ${lenBytes}`);
  const end = off + lenBytes;
  for (let at = off; end - at >= 2;) {
    const header = ctx.u16(at);
    const type = header >> 9;
    const length = header & 0x1ff;
    at += 2;
    if (type === 0 || length === 0) return;
    ctx.need(at, length);
    if (type === LLDP_SYSTEM_NAME) ctx.put(`: ${paddedText(ctx, at, length)}`);
    at += length;
  }
}

const CDP_DEVICE_ID = 1;

export function printCdp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "cdp";
  if (lenBytes < 4) {
    ctx.put(` (packet length ${lenBytes} < 4) (invalid)`);
    return;
  }
  ctx.put(`CDPv${ctx.u8(off)}, ttl: ${ctx.u8(off + 1)}s`);
  const end = off + lenBytes;
  for (let at = off + 4; at < end;) {
    const left = end - at;
    if (left < 4) ctx.put(` (remaining packet length ${left} < 4)`);
    const length = left < 4 ? 0 : ctx.u16(at + 2);
    if (length > left) ctx.put(` (TLV length ${length} > ${left})`);
    if (length < 4 || length > left) {
      putInvalid(ctx);
      return;
    }
    ctx.need(at, length);
    if (ctx.u16(at) === CDP_DEVICE_ID) ctx.put(`, Device-ID '${safeText(ctx, at + 4, length - 4)}'`);
    else printHex(ctx, "\n\t  ", at + 4, at + length);
    at += length;
  }
  ctx.put(`, length ${lenBytes}`);
}

/** Prints Cisco's Dynamic Trunking Protocol (print-dtp.c). */
export function printDtp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "dtp";
  ctx.put(`DTPv${ctx.u8(off)}, length ${lenBytes}`);
}

const UDLD_CODES = ["Reserved", "Probe message", "Echo message", "Flush message"] as const;
const UDLD_FLAGS = ["RT", "RSY", "MBZ-2", "MBZ-3", "MBZ-4", "MBZ-5", "MBZ-6", "MBZ-7"].map(
  (name, bit) => [1 << bit, name] as const,
);

/** Prints Unidirectional Link Detection (RFC 5171; print-udld.c). */
export function printUdld(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "udld";
  const first = ctx.u8(off);
  const flags = ctx.u8(off + 1);
  const code = first & 0x1f;
  ctx.put(`UDLDv${first >> 5}, Code ${UDLD_CODES[code] ?? "Reserved"} (${code.toString(16)})`);
  const digits = flags.toString(16).padStart(2, "0");
  ctx.put(`, Flags [${bitNames(flags, UDLD_FLAGS, "none", ", ")}] (0x${digits}), length ${lenBytes}`);
}

const SLOW_NAMES = ["", "LACP", "MARKER", "OAM"] as const;
const SLOW_OAM = 3;

/** Prints the Slow Protocols: link aggregation and OAM (IEEE 802.3 annex 57A). */
export function printSlow(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "slow";
  const subtype = ctx.u8(off);
  if (subtype === 0 || subtype > SLOW_OAM) {
    ctx.put(`unknown (${subtype}), length ${lenBytes}`);
    printHex(ctx, "\n\t", off, Math.min(off + lenBytes, ctx.snapEnd));
    return;
  }
  const version = subtype === SLOW_OAM ? "" : `v${ctx.u8(off + 1)}`;
  if (version !== "" && version !== "v1")
    ctx.put(`${SLOW_NAMES[subtype]} version ${version.slice(1)} packet not supported`);
  else ctx.put(`${SLOW_NAMES[subtype]}${version}, length ${lenBytes}`);
}

const EAPOL_NAMES = [
  "EAP packet",
  "EAPOL start",
  "EAPOL logoff",
  "EAPOL key",
  "Encapsulated ASF alert",
] as const;

export function printEapol(ctx: DissectContext, off: number): void {
  ctx.protocol = "eap";
  ctx.need(off, 4);
  const type = ctx.u8(off + 1);
  ctx.put(`${EAPOL_NAMES[type] ?? "unknown"} (${type}) v${ctx.u8(off)}, len ${ctx.u16(off + 2)}`);
}
