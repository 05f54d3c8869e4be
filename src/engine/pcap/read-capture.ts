/** Reads a pcap or pcapng file, whole or in chunks. */
import { someBytes } from "../../util/arguments.ts";
import type { CaptureDecoder } from "./capture-decoder.ts";
import { CaptureError } from "./capture-error.ts";
import type { CapturedFrame, CaptureFile, CaptureInterface, CaptureSecrets } from "./frame.ts";
import { isPcap, PcapDecoder } from "./pcap.ts";
import { isPcapng, PcapngDecoder } from "./pcapng-decoder.ts";

const LONGEST_MAGIC = 4;
const GZIP_MAGIC = 0x1f8b;
export const GZIP_MAGIC_BYTES = 2;

/** Reports whether the bytes are the start of a gzip file. */
export const isGzip = (bytes: Uint8Array): boolean => ((bytes[0] << 8) | bytes[1]) === GZIP_MAGIC;

/** Reads a capture in chunks. It holds only the current chunk and the incomplete end of the previous one. */
export class CaptureStream {
  private readonly file: string;
  private decoder: CaptureDecoder | null = null;
  private rest: Uint8Array = new Uint8Array(0);
  private base = 0;

  /** `file` names the capture in error messages. */
  constructor(file = "capture") {
    this.file = file;
  }

  get interfaces(): readonly CaptureInterface[] {
    return this.decoder?.interfaces ?? [];
  }

  /** The file's comments that have been read so far, or "". */
  get comment(): string {
    return this.decoder?.comment ?? "";
  }

  /** The decryption secrets that have been read so far. */
  get secrets(): readonly CaptureSecrets[] {
    return this.decoder?.secrets ?? [];
  }

  get format(): "pcap" | "pcapng" {
    return this.decoder?.format ?? "pcap";
  }

  /**
   * Returns the frames that `bytes` complete, as views of `bytes` where possible. Throws CaptureError for a damaged
   * file. The error's `before` has the frames before the damage.
   */
  push(bytes: Uint8Array): CapturedFrame[] {
    return this.read(joined(this.rest, someBytes(bytes, "push: bytes")), false);
  }

  /** Returns the remaining frames. Throws CaptureError if the file ends inside a record. */
  finish(): CapturedFrame[] {
    return this.read(this.rest, true);
  }

  private read(bytes: Uint8Array, last: boolean): CapturedFrame[] {
    const frames: CapturedFrame[] = [];
    let at = 0;
    if (this.decoder === null && (last || bytes.length >= LONGEST_MAGIC)) this.decoder = this.open(bytes);
    this.decoder?.load(bytes, this.base, frames);
    try {
      while (this.decoder !== null && at < bytes.length) {
        const next = this.decoder.next(at, last);
        if (next < 0) break;
        at = next;
      }
    } catch (error) {
      if (error instanceof CaptureError) error.before = frames;
      throw error;
    }
    this.rest = bytes.subarray(at);
    this.base += at;
    return frames;
  }

  private open(bytes: Uint8Array): CaptureDecoder {
    if (isPcapng(bytes)) return new PcapngDecoder(this.file);
    if (isPcap(bytes)) return new PcapDecoder(this.file);
    throw new CaptureError(this.file, 0, notACapture(bytes));
  }
}

function notACapture(bytes: Uint8Array): string {
  if (bytes.length === 0) return "the file is empty";
  if (isGzip(bytes)) return "the file is compressed with gzip: unpack it first (gunzip)";
  return "neither a pcap nor a pcapng file";
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  if (first.length === 0) return second;
  const whole = new Uint8Array(first.length + second.length);
  whole.set(first);
  whole.set(second, first.length);
  return whole;
}

/**
 * Reads a whole pcap or pcapng file; `file` names it in error messages. Throws CaptureError for a damaged
 * file.
 */
export function readCapture(bytes: Uint8Array, file = "capture"): CaptureFile {
  someBytes(bytes, "readCapture: bytes");
  const stream = new CaptureStream(file);
  const frames = stream.push(bytes);
  frames.push(...stream.finish());
  const interfaces = stream.interfaces.map(({ name, description, linkType, snapLen }) => ({
    name,
    description,
    linkType,
    snapLen,
  }));
  const { format, secrets, comment } = stream;
  return {
    format,
    interfaces,
    frames,
    ...(secrets.length > 0 && { secrets }),
    // The stream ends each comment with a newline.
    ...(comment !== "" && { comment: comment.slice(0, -1) }),
  };
}
