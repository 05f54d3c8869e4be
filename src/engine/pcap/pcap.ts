/** Classic pcap files (draft-ietf-opsawg-pcap, pcap-savefile(5)). The reader accepts every variant. */
import { ByteWriter, copyShort, isShort } from "./byte-writer.ts";
import { CaptureDecoder } from "./capture-decoder.ts";
import { type CaptureInterface, DEFAULT_SNAPLEN } from "./frame.ts";
import { canonicalLinkType, LINKTYPE_ETHERNET } from "./link-type.ts";

const MAGIC_US = 0xa1b2c3d4;
const MAGIC_NS = 0xa1b23c4d;
/** A patched libpcap's format, whose records also hold the interface and protocol. */
const MAGIC_KUZNETSOV = 0xa1b2cd34;
const MAGICS = [MAGIC_US, MAGIC_NS, MAGIC_KUZNETSOV];
const HEADER_BYTES = 24;
const RECORD_BYTES = 16;
/** A longer frame indicates damage (libpcap's MAXIMUM_SNAPLEN). */
const MAX_FRAME_BYTES = 262144;

/**
 * Writes a pcap file of one link type. Timestamps have nanoseconds, or microseconds with `micro`, as `tcpdump
 * -w` writes.
 */
export class PcapWriter {
  private readonly out = new ByteWriter();
  private readonly micro: boolean;

  constructor(micro = false, linkType = LINKTYPE_ETHERNET, snapLen = DEFAULT_SNAPLEN) {
    this.micro = micro;
    this.out.u32(micro ? MAGIC_US : MAGIC_NS);
    this.out.u16(2);
    this.out.u16(4);
    this.out.u32(0);
    this.out.u32(0);
    this.out.u32(snapLen);
    this.out.u32(linkType);
  }

  /**
   * Appends the frame `bytes[off, off+lenBytes)`, captured at `sec` + `nsec`; `origLen` is its length on the
   * wire. With `from`, a view of `bytes`, short frames are copied faster.
   */
  add(
    sec: number,
    nsec: number,
    bytes: Uint8Array,
    off: number,
    lenBytes: number,
    origLen = lenBytes,
    from?: DataView,
  ): void {
    const at = this.out.reserve(RECORD_BYTES + lenBytes);
    const { view } = this.out;
    view.setInt32(at, sec, true);
    view.setInt32(at + 4, this.micro ? Math.floor(nsec / 1000) : nsec, true);
    view.setInt32(at + 8, lenBytes, true);
    view.setInt32(at + 12, origLen, true);
    const start = at + RECORD_BYTES;
    if (from !== undefined && isShort(lenBytes)) copyShort(from, off, view, start, lenBytes);
    else this.out.bytes.set(lenBytes === bytes.length ? bytes : bytes.subarray(off, off + lenBytes), start);
  }

  /** The number of bytes that have not been drained. */
  get length(): number {
    return this.out.length;
  }

  /** Removes and returns the next part of the file. The bytes are valid until the next frame is added. */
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
}

/** Reports whether the bytes start with a pcap magic number. */
export function isPcap(bytes: Uint8Array): boolean {
  if (bytes.length < 4) return false;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return [false, true].some((little) => MAGICS.includes(view.getUint32(0, little)));
}

/** Reads microsecond and nanosecond files in either byte order, and Kuznetsov's variant. */
export class PcapDecoder extends CaptureDecoder {
  readonly format = "pcap";
  readonly interfaces: CaptureInterface[] = [];
  private nano = false;
  private recordBytes = RECORD_BYTES;
  private frameCount = 0;

  next(at: number, last: boolean): number {
    return this.interfaces.length === 0 ? this.header(at, last) : this.record(at, last);
  }

  private header(at: number, last: boolean): number {
    const { view } = this;
    if (at + HEADER_BYTES > view.byteLength) {
      if (last) this.fail(view.byteLength, "truncated: the file ends inside its header");
      return -1;
    }
    this.little = MAGICS.includes(view.getUint32(at, true));
    const magic = view.getUint32(at, this.little);
    this.nano = magic === MAGIC_NS;
    if (magic === MAGIC_KUZNETSOV) this.recordBytes = RECORD_BYTES + 8;
    const major = view.getUint16(at + 4, this.little);
    if (major !== 2) this.fail(at + 4, `pcap version ${major} is not known, only 2`);
    const linkType = view.getUint32(at + 20, this.little) & 0x03ffffff;
    this.interfaces.push({
      name: "",
      description: "",
      linkType: canonicalLinkType(linkType),
      snapLen: view.getUint32(at + 16, this.little),
    });
    return at + HEADER_BYTES;
  }

  private record(at: number, last: boolean): number {
    const { bytes, view } = this;
    const number = this.frameCount + 1;
    const start = at + this.recordBytes;
    if (start > bytes.length) {
      if (last) this.fail(at, `truncated: the file ends inside the header of frame ${number}`);
      return -1;
    }
    const fraction = view.getUint32(at + 4, this.little);
    const lenBytes = view.getUint32(at + 8, this.little);
    if (lenBytes > MAX_FRAME_BYTES) {
      this.fail(at + 8, `damaged: frame ${number} has an impossible length of ${lenBytes} bytes`);
    }
    const missing = start + lenBytes - bytes.length;
    if (missing > 0) {
      if (last) this.fail(start, `truncated: ${missing} bytes of frame ${number} are missing`);
      return -1;
    }
    this.frameCount++;
    this.frames.push({
      sec: view.getUint32(at, this.little),
      nsec: this.nano ? fraction : fraction * 1000,
      bytes: bytes.subarray(start, start + lenBytes),
      origLen: view.getUint32(at + 12, this.little),
      interfaceId: 0,
      comment: "",
    });
    return start + lenBytes;
  }
}
