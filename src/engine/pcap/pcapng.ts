/** Writes pcapng files with one section and nanosecond timestamps. */

import { utf8Encode } from "../../util/utf8.ts";
import { ip6Word, isIp6 } from "../wire/ip-address.ts";
import type { FrameBytes } from "./byte-range.ts";
import { ByteWriter } from "./byte-writer.ts";
import { DEFAULT_SNAPLEN } from "./frame.ts";
import { LINKTYPE_ETHERNET } from "./link-type.ts";
import {
  APPLICATION,
  BLOCK_DSB,
  BLOCK_EPB,
  BLOCK_IDB,
  BLOCK_NRB,
  BLOCK_SHB,
  BYTE_ORDER_MAGIC,
  EPB_INBOUND,
  EPB_OUTBOUND,
  MAX_OPTION_BYTES,
  NRB_RECORD_IPV4,
  NRB_RECORD_IPV6,
  OPT_COMMENT,
  OPT_END,
  OPT_EPB_FLAGS,
  OPT_EPB_PACKETID,
  OPT_IF_DESCRIPTION,
  OPT_IF_NAME,
  OPT_IF_TSRESOL,
  OPT_PADDING,
  OPT_SHB_USERAPPL,
  OPTION_HEADER_BYTES,
  padded,
} from "./pcapng-format.ts";
import type { SteadyFrame } from "./steady-packet.ts";

/** Secrets types `TLSK` and `WGKL`: the key log formats of NSS and WireGuard. */
export const TLS_KEY_LOG = 0x544c534b;
export const WIREGUARD_KEY_LOG = 0x57474b4c;
const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;
const NS_PER_SEC = 1_000_000_000;
/** The length of an enhanced packet block before the frame. */
export const EPB_FIXED_BYTES = 28;
/** The end of the options, and the repeated length of the block. */
export const TRAILER_BYTES = 8;
const NO_COMMENTS = new Uint8Array(0);

/** The optional fields of a frame. */
export interface FrameOptions {
  /** The length on the wire, if the frame is truncated. */
  readonly origLen?: number;
  /** The number of bytes to write, if not all. */
  readonly keptBytes?: number;
  readonly outgoing?: boolean;
  /** The result of a `CommentEncoder`. */
  readonly comments?: Uint8Array;
  /** Identifies the frames that show the same packet on different interfaces. */
  readonly packetId?: number | bigint;
}

export class PcapngWriter {
  private readonly out = new ByteWriter();
  private interfaces = 0;
  /** The time of the latest frame, and its 64 bits of nanoseconds. */
  private sec = 0;
  private nsec = 0;
  private timeHigh = 0;
  private timeLow = 0;

  /**
   * `comment` applies to the whole file; "" writes none. With `roomBytes`, the header has the same length for every
   * comment, so that it can be replaced later; a longer comment is truncated.
   */
  constructor(comment = "", roomBytes = 0) {
    const start = this.open(BLOCK_SHB);
    this.out.u32(BYTE_ORDER_MAGIC);
    this.out.u16(1);
    this.out.u16(0);
    this.out.u32(0xffffffff);
    this.out.u32(0xffffffff);
    const roomEnd = this.out.length + OPTION_HEADER_BYTES + roomBytes;
    if (comment !== "") this.option(OPT_COMMENT, utf8Encode(comment).subarray(0, roomBytes || undefined));
    if (roomBytes > 0) this.option(OPT_PADDING, new Uint8Array(roomEnd - this.out.length));
    this.option(OPT_SHB_USERAPPL, utf8Encode(APPLICATION));
    this.close(start);
  }

  /** Declares an interface and returns its 0-based number. */
  addInterface(
    name: string,
    description: string,
    linkType = LINKTYPE_ETHERNET,
    snapLen = DEFAULT_SNAPLEN,
  ): number {
    const start = this.open(BLOCK_IDB);
    this.out.u16(linkType);
    this.out.u16(0);
    this.out.u32(snapLen);
    this.option(OPT_IF_NAME, utf8Encode(name));
    if (description !== "") this.option(OPT_IF_DESCRIPTION, utf8Encode(description));
    this.option(OPT_IF_TSRESOL, Uint8Array.of(9));
    this.close(start);
    return this.interfaces++;
  }

  /** Adds secrets that decrypt the frames after them; `type` is the format of `keyLog`. */
  addSecrets(type: number, keyLog: string | Uint8Array): void {
    const bytes = typeof keyLog === "string" ? utf8Encode(keyLog) : keyLog;
    const start = this.open(BLOCK_DSB);
    this.out.u32(type);
    this.out.u32(bytes.length);
    this.out.copy(bytes, 0, bytes.length);
    this.out.pad4();
    this.close(start);
  }

  /** Adds a name resolution block with the name of each address. */
  addHostNames(names: Iterable<readonly [addr: number, name: string]>): void {
    const start = this.open(BLOCK_NRB);
    for (const [addr, name] of names) {
      const words = isIp6(addr) ? [0, 1, 2, 3].map((i) => ip6Word(addr, i)) : [addr];
      const bytes = words.flatMap((word) => [word >> 24, word >> 16, word >> 8, word]);
      this.option(
        isIp6(addr) ? NRB_RECORD_IPV6 : NRB_RECORD_IPV4,
        Uint8Array.of(...bytes, ...utf8Encode(name), 0),
      );
    }
    // The end of the records.
    this.out.u32(0);
    this.close(start);
  }

  /** Appends a frame that was captured at `sec` + `nsec`. */
  addFrame(
    interfaceId: number,
    sec: number,
    nsec: number,
    bytes: FrameBytes,
    options: FrameOptions = {},
  ): void {
    const {
      origLen = bytes.length,
      keptBytes = bytes.length,
      outgoing,
      comments = NO_COMMENTS,
      packetId,
    } = options;
    const optionBytes =
      comments.length +
      (outgoing === undefined ? 0 : OPTION_HEADER_BYTES + 4) +
      (packetId === undefined ? 0 : OPTION_HEADER_BYTES + 8);
    const lenBytes = EPB_FIXED_BYTES + padded(keptBytes) + optionBytes + TRAILER_BYTES;
    // Every captured frame passes here, so the block is reserved once and filled in place. `setInt32` writes the same
    // bytes as `setUint32`, which V8's mid-tier compiler does not inline.
    const start = this.out.reserve(lenBytes);
    const { view, bytes: to } = this.out;
    view.setInt32(start, BLOCK_EPB, true);
    view.setInt32(start + 4, lenBytes, true);
    view.setInt32(start + 8, interfaceId, true);
    this.writeTime(start, sec, nsec);
    view.setInt32(start + 20, keptBytes, true);
    view.setInt32(start + 24, origLen, true);
    let at = start + EPB_FIXED_BYTES + padded(keptBytes);
    // The frame overwrites all of its last word except the padding.
    if (keptBytes > 0) view.setInt32(at - 4, 0);
    bytes.copyTo(this.out, start + EPB_FIXED_BYTES, keptBytes);
    if (comments.length > 0) to.set(comments, at);
    at += comments.length;
    if (outgoing !== undefined) {
      view.setInt32(at, optionHeader(OPT_EPB_FLAGS, 4), true);
      view.setInt32(at + 4, outgoing ? EPB_OUTBOUND : EPB_INBOUND, true);
      at += 8;
    }
    if (packetId !== undefined) {
      view.setInt32(at, optionHeader(OPT_EPB_PACKETID, 8), true);
      if (typeof packetId === "bigint") view.setBigUint64(at + 4, packetId, true);
      else setInt64(view, at + 4, packetId);
      at += 12;
    }
    view.setInt32(at, OPT_END, true);
    view.setInt32(at + 4, lenBytes, true);
  }

  /** The position of the next block. Positions are valid until the writer is drained. */
  get position(): number {
    return this.out.length;
  }

  /** Returns a copy of the blocks from this position on. */
  blocksFrom(position: number): Uint8Array {
    return this.out.bytes.slice(position, this.out.length);
  }

  removeFrom(position: number): void {
    this.out.length = position;
  }

  /** Appends a result of {@link blocksFrom}, and returns its position. */
  addBlocks(blocks: Uint8Array): number {
    this.out.copy(blocks, 0, blocks.length);
    return this.out.length - blocks.length;
  }

  /**
   * Puts a frame into the block at `position`, which has a packet ID. Returns the position of the next block, or -1 if the
   * lengths differ.
   */
  replaceFrame(position: number, frame: SteadyFrame, keptBytes: number): number {
    const { view } = this.out;
    if (
      view.getInt32(position + 20, true) !== keptBytes ||
      view.getInt32(position + 24, true) !== frame.length
    )
      return -1;
    const end = position + view.getInt32(position + 4, true);
    this.writeTime(position, frame.time.sec, frame.time.nsec);
    frame.copyTo(this.out, position + EPB_FIXED_BYTES, keptBytes);
    setInt64(view, end - TRAILER_BYTES - 8, frame.packetId);
    return end;
  }

  /** Removes and returns the next part of the file. The bytes are valid until the next block is added. */
  drain(): Uint8Array {
    return this.out.drain();
  }

  /** As in `ByteWriter`. */
  drainPieces(pieceBytes: number, write: (pieces: Uint8Array) => void): void {
    this.out.drainPieces(pieceBytes, write);
  }

  /** Returns the file written so far. */
  finish(): Uint8Array {
    return this.out.finish();
  }

  private writeTime(block: number, sec: number, nsec: number): void {
    if (nsec !== this.nsec || sec !== this.sec) this.setTime(sec, nsec);
    this.out.view.setInt32(block + 12, this.timeHigh, true);
    this.out.view.setInt32(block + 16, this.timeLow, true);
  }

  /** It multiplies in two halves, which are exact in a double. */
  private setTime(sec: number, nsec: number): void {
    const upper = (sec >>> 16) * NS_PER_SEC;
    const carry = Math.floor(upper / TWO_16);
    const lower = (upper - carry * TWO_16) * TWO_16 + (sec & 0xffff) * NS_PER_SEC + nsec;
    this.sec = sec;
    this.nsec = nsec;
    this.timeHigh = (carry + Math.floor(lower / TWO_32)) | 0;
    this.timeLow = lower | 0;
  }

  private open(type: number): number {
    const start = this.out.length;
    this.out.u32(type);
    this.out.u32(0);
    return start;
  }

  private close(start: number): void {
    this.out.u16(OPT_END);
    this.out.u16(0);
    const lenBytes = this.out.length - start + 4;
    this.out.u32(lenBytes);
    this.out.patch32(start + 4, lenBytes);
  }

  private option(code: number, value: Uint8Array): void {
    const lenBytes = Math.min(value.length, MAX_OPTION_BYTES);
    this.out.u32(optionHeader(code, lenBytes));
    this.out.copy(value, 0, lenBytes);
    this.out.pad4();
  }
}

function setInt64(view: DataView, at: number, value: number): void {
  view.setInt32(at, value, true);
  view.setInt32(at + 4, (value / TWO_32) | 0, true);
}

const optionHeader = (code: number, lenBytes: number): number => code | (lenBytes << 16);
