/**
 * State shared by the dissectors (tcpdump's netdissect.h): the options, the captured bytes and the output so
 * far. Reading past the captured bytes throws, where tcpdump calls longjmp.
 */
import { TcpConversations } from "./tcp-conversations.ts";
import type { StampStyle } from "./time-stamp.ts";

/** tcpdump's output options. */
export interface DissectOptions {
  /** -e: print the link-level header. */
  readonly link: boolean;
  /** Number of -v flags. */
  readonly verbose: number;
  /** -q: print less protocol information. */
  readonly quiet: boolean;
  /** -S: absolute TCP sequence numbers. */
  readonly absoluteSeq: boolean;
  readonly stamp: StampStyle;
  /** -K: do not verify IPv4, TCP and UDP checksums. */
  readonly unchecked?: boolean;
  /** -x or -X: every frame is hex-dumped, so unknown protocols need no dump of their own. */
  readonly dumped?: boolean;
}

/** Unwinds the dissectors at the end of the captured bytes. `Dissector` always catches it. */
export class TruncatedFrame extends Error {}

/** Prints the `lenBytes` bytes of a packet that start at `off`. */
export type Printer = (ctx: DissectContext, off: number, lenBytes: number) => void;

/** Printers that tunnels and ICMP call recursively. They are injected to avoid an import cycle. */
export interface Printers {
  readonly ether: Printer;
  readonly ip4: Printer;
  readonly ip6: Printer;
  /** Prints the payload of an EtherType. Returns false if the type has no printer. */
  readonly ethertype: (ctx: DissectContext, type: number, off: number, lenBytes: number) => boolean;
}

export class DissectContext {
  readonly options: DissectOptions;
  /** TCP connections over IPv4 and IPv6. tcpdump keeps a separate table for each. */
  readonly conversations4 = new TcpConversations();
  readonly conversations6 = new TcpConversations();
  /** The table for the current packet. */
  conversations = this.conversations4;
  /** Initiator and responder addresses of IKE exchanges, by initiator cookie. */
  readonly keyExchanges = new Map<string, string>();
  readonly print: Printers;
  bytes: Uint8Array;
  view: DataView;
  /** End of the readable bytes: the end of the capture or of the enclosing packet, whichever is first. */
  snapEnd = 0;
  /** Text that closes an open list after the truncation marker. */
  listEnd = "";
  /** Protocol name for the truncation marker. */
  protocol = "";
  text = "";

  constructor(options: DissectOptions, print: Printers) {
    this.options = options;
    this.print = print;
    this.bytes = new Uint8Array(0);
    this.view = new DataView(this.bytes.buffer);
  }

  load(bytes: Uint8Array): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.snapEnd = bytes.length;
    this.text = "";
    this.listEnd = "";
    this.protocol = "ether";
  }

  put(text: string): void {
    this.text += text;
  }

  /** Reports whether `count` bytes at `off` were captured. */
  has(off: number, count: number): boolean {
    return off >= 0 && off + count <= this.snapEnd;
  }

  /** Throws TruncatedFrame unless `count` bytes at `off` were captured. */
  need(off: number, count: number): void {
    if (!this.has(off, count)) throw new TruncatedFrame();
  }

  u8(off: number): number {
    this.need(off, 1);
    return this.bytes[off];
  }

  u16(off: number): number {
    this.need(off, 2);
    return this.view.getUint16(off);
  }

  u24(off: number): number {
    this.need(off, 3);
    return (this.view.getUint16(off) << 8) | this.bytes[off + 2];
  }

  /** Reads an unsigned 32-bit integer. */
  u32(off: number): number {
    this.need(off, 4);
    return this.view.getUint32(off);
  }

  /** Reads a signed 32-bit integer, the representation of IPv4 addresses. */
  i32(off: number): number {
    this.need(off, 4);
    return this.view.getInt32(off);
  }
}

/** Prints ` (invalid)`, the marker of a malformed packet (nd_print_invalid). */
export function putInvalid(ctx: DissectContext): void {
  ctx.put(" (invalid)");
}

/** Prints `[|name]`, the marker of a truncated header (nd_print_trunc). */
export function putTruncated(ctx: DissectContext): void {
  ctx.put(` [|${ctx.protocol}]${ctx.listEnd}`);
}

export const hexDigits = (value: number, count: number): string => value.toString(16).padStart(count, "0");

export const hex4 = (value: number): string => hexDigits(value, 4);

/** Joins the names of the bits set in `value`, or returns `none` if no bit is set (bittok2str). */
export function bitNames(
  value: number,
  names: readonly (readonly [number, string])[],
  none: string,
  separator: string,
): string {
  let text = "";
  for (const entry of names)
    if ((value & entry[0]) !== 0) text += text === "" ? entry[1] : separator + entry[1];
  return text === "" ? none : text;
}

/** Formats a byte, with a non-printable one written as `^M` or `M-a` (fn_print_char). */
export function charText(byte: number): string {
  const low = byte & 0x7f;
  const text = low < 0x20 || low === 0x7f ? `^${String.fromCharCode(low ^ 0x40)}` : String.fromCharCode(low);
  return byte >= 0x80 ? `M-${text}` : text;
}

/**
 * Returns the correct checksum, given the checksum field and the sum that includes it (in_cksum_shouldbe).
 */
export function correctChecksum(field: number, sum: number): number {
  const total = field + sum;
  return ((total & 0xffff) + (total >>> 16)) & 0xffff;
}

/** Formats bytes as hexadecimal in groups of two bytes. */
function hexWords(bytes: Uint8Array): string {
  const words: string[] = [];
  for (let i = 0; i < bytes.length; i += 2) words.push(bytes.subarray(i, i + 2).toHex());
  return words.join(" ");
}

/** Prints a hex dump of `[off, end)`, 16 bytes per line, with `lead` before each line (hex_print). */
export function printHex(ctx: DissectContext, lead: string, off: number, end: number): void {
  for (let line = off; line < end; line += 16) {
    const bytes = ctx.bytes.subarray(line, Math.min(line + 16, end));
    ctx.put(`${lead}0x${hex4(line - off)}:  ${hexWords(bytes)}`);
  }
}

/** Prints a hex and ASCII dump of `[off, end)`, 16 bytes per line (hex_and_ascii_print). */
export function printHexAscii(ctx: DissectContext, off: number, end: number): void {
  for (let line = off; line < end; line += 16) {
    const bytes = ctx.bytes.subarray(line, Math.min(line + 16, end));
    let ascii = "";
    for (const byte of bytes) ascii += byte > 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".";
    ctx.put(`\n\t0x${hex4(line - off)}:  ${hexWords(bytes).padEnd(39)}  ${ascii}`);
  }
}
