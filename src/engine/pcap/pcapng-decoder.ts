/** Reads the pcapng blocks and options that libpcap reads (sf-pcapng.c), and names, comments and secrets. */

import { utf8Decode } from "../../util/utf8.ts";
import { CaptureDecoder } from "./capture-decoder.ts";
import type { CapturedFrame, CaptureInterface } from "./frame.ts";
import { canonicalLinkType } from "./link-type.ts";
import {
  BLOCK_DSB,
  BLOCK_EPB,
  BLOCK_IDB,
  BLOCK_PB,
  BLOCK_SHB,
  BLOCK_SPB,
  BYTE_ORDER_MAGIC,
  EPB_DIRECTION_MASK,
  EPB_INBOUND,
  EPB_OUTBOUND,
  OPT_COMMENT,
  OPT_END,
  OPT_EPB_FLAGS,
  OPT_EPB_PACKETID,
  OPT_IF_DESCRIPTION,
  OPT_IF_NAME,
  OPT_IF_TSOFFSET,
  OPT_IF_TSRESOL,
  SHB_FIXED_BYTES,
} from "./pcapng-format.ts";

/** A longer block indicates damage; libpcap has the same limit. */
export const MAX_BLOCK_BYTES = 16 * 1024 * 1024;

/** Reports whether the bytes start with a pcapng section header. */
export function isPcapng(bytes: Uint8Array): boolean {
  return bytes[0] === 0x0a && bytes[1] === 0x0d && bytes[2] === 0x0d && bytes[3] === 0x0a;
}

/** An interface with the resolution of its timestamps, and the seconds to add to them. */
interface ReadInterface extends CaptureInterface {
  readonly unitsPerSec: bigint;
  readonly offsetSec: bigint;
}

/** Reads blocks of either byte order. */
export class PcapngDecoder extends CaptureDecoder {
  readonly format = "pcapng";
  readonly interfaces: ReadInterface[] = [];
  /** Index of the current section's first interface; interface numbers in blocks are relative to it. */
  private sectionBase = 0;

  next(at: number, last: boolean): number {
    if (at + 12 > this.bytes.length) {
      if (last) this.fail(at, "truncated: the file ends inside a block");
      return -1;
    }
    if (this.view.getUint32(at) === BLOCK_SHB) this.byteOrder(at);
    const type = this.view.getUint32(at, this.little);
    const lenBytes = this.view.getUint32(at + 4, this.little);
    if (lenBytes < 12 || lenBytes % 4 !== 0 || lenBytes > MAX_BLOCK_BYTES) {
      const limit = lenBytes > MAX_BLOCK_BYTES ? ` (the limit is ${MAX_BLOCK_BYTES >> 20} MiB)` : "";
      this.fail(at + 4, `damaged: a block has an impossible length of ${lenBytes} bytes${limit}`);
    }
    const end = at + lenBytes;
    if (end > this.bytes.length) {
      if (last) this.fail(at, `truncated: ${end - this.bytes.length} bytes of a block are missing`);
      return -1;
    }
    if (this.view.getUint32(end - 4, this.little) !== lenBytes) {
      this.fail(end - 4, "damaged: the two lengths of a block differ");
    }
    if (type === BLOCK_SHB) this.section(at, end);
    else if (type === BLOCK_IDB) this.interfaceBlock(at + 8, end - 4);
    else if (type === BLOCK_EPB || type === BLOCK_PB) this.packet(type, at + 8, end - 4);
    else if (type === BLOCK_SPB) this.simplePacket(at + 8, end - 4);
    else if (type === BLOCK_DSB) this.secretsBlock(at + 8, end - 4);
    return end;
  }

  private byteOrder(at: number): void {
    const magic = this.view.getUint32(at + 8, true);
    if (magic !== BYTE_ORDER_MAGIC && this.view.getUint32(at + 8) !== BYTE_ORDER_MAGIC) {
      this.fail(at + 8, "damaged: unknown byte-order magic");
    }
    this.little = magic === BYTE_ORDER_MAGIC;
  }

  private section(at: number, end: number): void {
    this.sectionBase = this.interfaces.length;
    if (at + 16 > end) this.fail(at, "damaged: a section header is too short");
    const major = this.view.getUint16(at + 12, this.little);
    if (major !== 1) this.fail(at + 12, `pcapng version ${major} is not known, only 1`);
    this.options(at + SHB_FIXED_BYTES, end - 4, (code, from, to) => {
      if (code === OPT_COMMENT) this.comment += `${utf8Decode(this.bytes.subarray(from, to))}\n`;
    });
  }

  private interfaceBlock(at: number, end: number): void {
    if (at + 8 > end) this.fail(at, "damaged: an interface block is too short");
    let name = "";
    let description = "";
    let unitsPerSec = 1_000_000n;
    let offsetSec = 0n;
    this.options(at + 8, end, (code, from, to) => {
      if (code === OPT_IF_NAME) name = utf8Decode(this.bytes.subarray(from, to));
      else if (code === OPT_IF_DESCRIPTION) description = utf8Decode(this.bytes.subarray(from, to));
      else if (code === OPT_IF_TSRESOL && to > from) {
        const resolution = this.bytes[from];
        unitsPerSec = (resolution & 0x80) === 0 ? 10n ** BigInt(resolution) : 2n ** BigInt(resolution & 0x7f);
      } else if (code === OPT_IF_TSOFFSET) {
        if (to - from !== 8) this.fail(from, "damaged: the time offset of an interface is not 8 bytes long");
        offsetSec = this.view.getBigInt64(from, this.little);
      }
    });
    this.interfaces.push({
      name,
      description,
      linkType: canonicalLinkType(this.view.getUint16(at, this.little)),
      snapLen: this.view.getUint32(at + 4, this.little),
      unitsPerSec,
      offsetSec,
    });
  }

  /** Reads an enhanced or obsolete packet block. They differ only in the width of the interface number. */
  private packet(type: number, at: number, end: number): void {
    if (at + 20 > end) this.fail(at, "damaged: a packet block is too short");
    const number =
      type === BLOCK_PB ? this.view.getUint16(at, this.little) : this.view.getUint32(at, this.little);
    const interfaceId = this.sectionBase + number;
    const source = this.interfaces[interfaceId];
    if (source === undefined) this.fail(at, "damaged: a packet names an interface that is not there");
    const high = this.view.getUint32(at + 4, this.little);
    const stamp = (BigInt(high) << 32n) + BigInt(this.view.getUint32(at + 8, this.little));
    const lenBytes = this.view.getUint32(at + 12, this.little);
    const start = at + 20;
    if (start + lenBytes > end) this.fail(at + 12, "damaged: a packet is longer than its block");
    const rest = stamp % source.unitsPerSec;
    const frame: { -readonly [K in keyof CapturedFrame]: CapturedFrame[K] } = {
      sec: Number(stamp / source.unitsPerSec + source.offsetSec),
      nsec: Number((rest * 1_000_000_000n) / source.unitsPerSec),
      bytes: this.bytes.subarray(start, start + lenBytes),
      origLen: this.view.getUint32(at + 16, this.little),
      interfaceId,
      comment: "",
    };
    this.options(start + lenBytes + (-lenBytes & 3), end, (code, from, to) => {
      if (code === OPT_COMMENT) {
        if (frame.comment !== "") frame.comment += "\n";
        frame.comment += utf8Decode(this.bytes.subarray(from, to));
      } else if (code === OPT_EPB_PACKETID && to - from === 8) {
        frame.packetId = this.view.getBigUint64(from, this.little);
      } else if (code === OPT_EPB_FLAGS && to - from === 4) {
        const direction = this.view.getUint32(from, this.little) & EPB_DIRECTION_MASK;
        if (direction === EPB_INBOUND) frame.outgoing = false;
        else if (direction === EPB_OUTBOUND) frame.outgoing = true;
      }
    });
    this.frames.push(frame);
  }

  private secretsBlock(at: number, end: number): void {
    const start = at + 8;
    if (start > end) this.fail(at, "damaged: a secrets block is too short");
    const lenBytes = this.view.getUint32(at + 4, this.little);
    if (start + lenBytes > end) this.fail(at + 4, "damaged: the secrets are longer than their block");
    // A view would keep the whole chunk in memory.
    const bytes = new Uint8Array(this.bytes.subarray(start, start + lenBytes));
    this.secrets.push({ type: this.view.getUint32(at, this.little), bytes });
  }

  private simplePacket(at: number, end: number): void {
    if (at + 4 > end) this.fail(at, "damaged: a packet block is too short");
    const source = this.interfaces[this.sectionBase];
    if (source === undefined) this.fail(at, "damaged: a packet without an interface");
    const origLen = this.view.getUint32(at, this.little);
    const snapLen = source.snapLen === 0 ? origLen : source.snapLen;
    const lenBytes = Math.min(origLen, snapLen);
    if (at + 4 + lenBytes > end) this.fail(at, "damaged: a packet is longer than its block");
    const bytes = this.bytes.subarray(at + 4, at + 4 + lenBytes);
    const sec = Number(source.offsetSec);
    this.frames.push({ sec, nsec: 0, bytes, origLen, interfaceId: this.sectionBase, comment: "" });
  }

  private options(at: number, end: number, use: (code: number, from: number, to: number) => void): void {
    for (let p = at; p + 4 <= end;) {
      const code = this.view.getUint16(p, this.little);
      const lenBytes = this.view.getUint16(p + 2, this.little);
      if (code === OPT_END) return;
      if (p + 4 + lenBytes > end) this.fail(p, "damaged: an option is longer than its block");
      use(code, p + 4, p + 4 + lenBytes);
      p += 4 + lenBytes + (-lenBytes & 3);
    }
  }
}
