/**
 * Prints UDP services without -v details: DHCP, DHCPv6, NTP, TFTP, RADIUS, syslog, IKE and L2TP. Follows
 * tcpdump 4.99 print-bootp.c, print-dhcp6.c, print-ntp.c, print-tftp.c, print-radius.c, print-syslog.c,
 * print-isakmp.c and print-l2tp.c.
 */
import { macAt } from "./arp.ts";
import { bitNames, type DissectContext, hexDigits, putInvalid, putTruncated } from "./context.ts";
import { ipEnds } from "./ip-ends.ts";
import { paddedText } from "./neighbours.ts";
import { printPpp } from "./ppp.ts";

const BOOT_REQUEST = 1;
const BOOT_REPLY = 2;

export function printDhcp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "bootp";
  const op = ctx.u8(off);
  const name = op === BOOT_REQUEST ? "Request" : op === BOOT_REPLY ? "Reply" : null;
  ctx.put(`BOOTP/DHCP, ${name ?? `unknown (0x${hexDigits(op, 2)})`}`);
  if (ctx.u8(off + 1) === 1 && ctx.u8(off + 2) === 6 && op === BOOT_REQUEST)
    ctx.put(` from ${macAt(ctx, off + 28)}`);
  ctx.put(`, length ${lenBytes}`);
}

const DHCP6_TYPES = (
  "solicit advertise request confirm renew rebind reply release decline reconfigure inf-req relay-fwd relay-reply " +
  "leasequery leasequery-reply"
).split(" ");

export function printDhcp6(ctx: DissectContext, off: number): void {
  ctx.protocol = "dhcp6";
  ctx.put("dhcp6");
  ctx.need(off, 4);
  const type = ctx.u8(off);
  ctx.put(` ${DHCP6_TYPES[type - 1] ?? `msgtype-${type}`}`);
}

const NTP_MODES = [
  "unspecified",
  "symmetric active",
  "symmetric passive",
  "Client",
  "Server",
  "Broadcast",
  "Control Message",
  "Reserved",
] as const;

export function printNtp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "ntp";
  const status = ctx.u8(off);
  ctx.put(`NTPv${(status >> 3) & 7}, ${NTP_MODES[status & 7]}, length ${lenBytes}`);
}

const TFTP_OPERATIONS = ["", "RRQ", "WRQ", "DATA", "ACK", "ERROR", "OACK"] as const;
const TFTP_ERRORS = "EUNDEF ENOTFOUND EACCESS ENOSPACE EBADOP EBADID EEXISTS ENOUSER".split(" ");

export function printTftp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "tftp";
  ctx.put(`TFTP, length ${lenBytes}`);
  if (lenBytes < 2) {
    putTruncated(ctx);
    return;
  }
  const op = ctx.u16(off);
  const name = op === 0 ? undefined : TFTP_OPERATIONS[op];
  ctx.put(`, ${name ?? `tftp-#${op}`}`);
  const end = off + lenBytes;
  if (name === "DATA" || name === "ACK") ctx.put(` block ${ctx.u16(off + 2)}`);
  else if (name === "ERROR") {
    const code = ctx.u16(off + 2);
    ctx.put(` ${TFTP_ERRORS[code] ?? `tftp-err-#${code} "`} "${paddedText(ctx, off + 4, end - off - 4)}"`);
  } else if (name !== undefined) printTftpNames(ctx, off + 2, end, name !== "OACK");
}

/** Prints the strings of a request: the quoted file name, the mode, and the options with their values. */
function printTftpNames(ctx: DissectContext, off: number, end: number, quoted: boolean): void {
  for (let at = off, first = quoted; at < end; first = false) {
    const word = paddedText(ctx, at, end - at);
    ctx.put(first ? ` "${word}"` : ` ${word}`);
    at = ctx.bytes.indexOf(0, at) + 1;
    if (at === 0) return;
  }
}

const RADIUS_HLEN = 20;
const RADIUS_CODES: ReadonlyMap<number, string> = new Map([
  [1, "Access-Request"],
  [2, "Access-Accept"],
  [3, "Access-Reject"],
  [4, "Accounting-Request"],
  [5, "Accounting-Response"],
  [11, "Access-Challenge"],
  [12, "Status-Server"],
  [13, "Status-Client"],
  [40, "Disconnect-Request"],
  [41, "Disconnect-ACK"],
  [42, "Disconnect-NAK"],
  [43, "CoA-Request"],
  [44, "CoA-ACK"],
  [45, "CoA-NAK"],
  [255, "Reserved"],
]);

export function printRadius(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "radius";
  ctx.need(off, RADIUS_HLEN);
  const stated = ctx.u16(off + 2);
  if (stated < RADIUS_HLEN) {
    putTruncated(ctx);
    return;
  }
  const code = ctx.u8(off);
  const id = hexDigits(ctx.u8(off + 1), 2);
  ctx.put(`RADIUS, ${RADIUS_CODES.get(code) ?? "Unknown Command"} (${code}), id: 0x${id}`);
  ctx.put(` length: ${Math.min(stated, lenBytes)}`);
}

const SEVERITIES = "emergency alert critical error warning notice info debug".split(" ");
const FACILITIES = (
  "kernel user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp security console cron " +
  "local0 local1 local2 local3 local4 local5 local6 local7"
).split(" ");

export function printSyslog(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "syslog";
  const lead = Array.from({ length: 5 }, (_none, i) => (ctx.has(off + i, 1) ? ctx.bytes[off + i] : 0));
  const priority = /^<([0-9]{0,3})>/.exec(String.fromCharCode(...lead));
  if (priority === null) {
    putInvalid(ctx);
    return;
  }
  const value = Number(priority[1]);
  const facility = (value & 0x3f8) >> 3;
  ctx.put(
    `SYSLOG ${FACILITIES[facility] ?? `unknown (${facility})`}.${SEVERITIES[value & 7]}, length: ${lenBytes}`,
  );
}

const IKE_HLEN = 28;
const IKE_EXCHANGES: ReadonlyMap<number, string> = new Map([
  [0, "none"],
  [1, "base"],
  [2, "ident"],
  [3, "auth"],
  [4, "agg"],
  [5, "inf"],
  [32, "oakley-quick"],
  [33, "oakley-newgroup"],
  [34, "ikev2_init"],
  [35, "ikev2_auth"],
  [36, "child_sa"],
  [37, "inf2"],
]);
/** Maximum number of IKE exchanges tracked. */
const MAX_EXCHANGES = 20;

export function printIke(ctx: DissectContext, off: number, ipOff: number): void {
  ctx.protocol = "isakmp";
  ctx.need(off, IKE_HLEN);
  const major = ctx.u8(off + 17) >> 4;
  const type = ctx.u8(off + 18);
  const flags = ctx.u8(off + 19);
  const first = ctx.u32(off + 20) === 0;
  const name = IKE_EXCHANGES.get(type) ?? `#${type}`;
  const marks = (set: readonly (readonly [number, string])[]): string =>
    flags === 0 ? "" : `[${set.map(([bit, mark]) => ((flags & bit) === 0 ? "" : mark)).join("")}]`;
  ctx.put("isakmp:");
  if (major === 1) {
    const phase = first ? "1" : "2/others";
    ctx.put(` phase ${phase} ${ikeSide(ctx, off, ipOff)} ${name}`);
    ctx.put(
      marks([
        [1, "E"],
        [2, "C"],
      ]),
    );
  } else if (major === 2) {
    ctx.put(` ${first ? "parent_sa" : "child_sa "} ${name}`);
    ctx.put(
      marks([
        [0x08, "I"],
        [0x10, "V"],
        [0x20, "R"],
      ]),
    );
  }
}

/**
 * Returns "I" for the initiator, "R" for the responder, or "?" if the start of the exchange was not captured.
 */
function ikeSide(ctx: DissectContext, off: number, ipOff: number): string {
  const cookie = ctx.bytes.subarray(off, off + 8).toHex();
  const { from, to } = ipEnds(ctx, ipOff);
  const known = ctx.keyExchanges.get(cookie);
  if (known !== undefined) {
    if (known === `${from} ${to}`) return "I";
    return known === `${to} ${from}` ? "R" : "?";
  }
  if (ctx.bytes.subarray(off + 8, off + 16).some((byte) => byte !== 0)) return "?";
  ctx.keyExchanges.set(cookie, `${from} ${to}`);
  if (ctx.keyExchanges.size > MAX_EXCHANGES) ctx.keyExchanges.delete(ctx.keyExchanges.keys().next().value!);
  return "I";
}

/** Prints IPsec NAT traversal (RFC 3948): keepalives, IKE and ESP. */
export function printNatTraversal(ctx: DissectContext, off: number, lenBytes: number, ipOff: number): void {
  ctx.protocol = "isakmp_rfc3948";
  if (lenBytes === 1 && ctx.u8(off) === 0xff) ctx.put("isakmp-nat-keep-alive");
  else if (lenBytes < 4) putTruncated(ctx);
  else if (ctx.u32(off) === 0) {
    ctx.put("NONESP-encap: ");
    printIke(ctx, off + 4, ipOff);
  } else {
    ctx.put("UDP-encap: ");
    printEsp(ctx, off, lenBytes);
  }
}

/** Prints the cleartext fields of an ESP packet (RFC 4303; print-esp.c). */
export function printEsp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "esp";
  const spi = ctx.u32(off).toString(16).padStart(8, "0");
  ctx.put(`ESP(spi=0x${spi},seq=0x${ctx.u32(off + 4).toString(16)}), length ${lenBytes}`);
}

const L2TP_FLAGS = [
  [0x8000, "T"],
  [0x4000, "L"],
  [0x0800, "S"],
  [0x0200, "O"],
  [0x0100, "P"],
] as const;

export function printL2tp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "l2tp";
  const flags = ctx.u16(off);
  if ((flags & 7) !== 2) {
    ctx.put((flags & 7) === 0 ? " l2f:" : " Unknown Version, neither L2F(1) nor L2TP(2)");
    return;
  }
  ctx.put(` l2tp:[${bitNames(flags, L2TP_FLAGS, "", "")}]`);
  let at = off + ((flags & 0x4000) === 0 ? 2 : 4);
  ctx.put(`(${ctx.u16(at)}/${ctx.u16(at + 2)})`);
  at += 4;
  if ((flags & 0x0800) !== 0) {
    ctx.put(`Ns=${ctx.u16(at)},Nr=${ctx.u16(at + 2)}`);
    at += 4;
  }
  if ((flags & 0x0200) !== 0) at += 2 + ctx.u16(at);
  const left = off + lenBytes - at;
  if ((flags & 0x8000) !== 0) ctx.put(left <= 0 ? " ZLB" : " [control message not decoded]");
  else {
    ctx.put(" {");
    printPpp(ctx, at, left);
    ctx.put("}");
  }
}
