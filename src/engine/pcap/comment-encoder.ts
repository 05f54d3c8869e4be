/**
 * Encodes the comments of a frame as pcapng options. Many frames have the same comments, and then copy them in one
 * piece. The results share buffers, because allocating a buffer costs more than encoding a line.
 */
import { asciiInto, utf8Encode } from "../../util/utf8.ts";
import { ByteWriter } from "./byte-writer.ts";
import { MAX_OPTION_BYTES, OPT_COMMENT, OPTION_HEADER_BYTES, padded } from "./pcapng-format.ts";

const BUFFER_BYTES = 16_384;
const ZEROS = ["", "\0", "\0\0", "\0\0\0", "\0\0\0\0"];

export class CommentEncoder {
  private buffer = new ArrayBuffer(0);
  private view = new DataView(this.buffer);
  private usedBytes = 0;

  /** Returns an option for each text that is not empty. It truncates a text to 65,535 bytes. */
  encode(texts: readonly string[]): Uint8Array {
    // One call of the platform's codec writes all texts, with zeros in the place of their headers.
    let all = "";
    for (const text of texts)
      if (text !== "") all += ZEROS[OPTION_HEADER_BYTES] + text + ZEROS[-text.length & 3];
    if (all.length > MAX_OPTION_BYTES) return encodeEach(texts);
    const options = this.allocate(all.length);
    if (!asciiInto(all, options)) return encodeEach(texts);
    let at = this.usedBytes - all.length;
    for (const { length } of texts) {
      if (length === 0) continue;
      this.view.setUint16(at, OPT_COMMENT, true);
      this.view.setUint16(at + 2, length, true);
      at += OPTION_HEADER_BYTES + padded(length);
    }
    return options;
  }

  /** Concatenates results of {@link encode}. */
  join(parts: readonly Uint8Array[]): Uint8Array {
    const options = this.allocate(parts.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const part of parts) {
      options.set(part, at);
      at += part.length;
    }
    return options;
  }

  private allocate(lenBytes: number): Uint8Array {
    if (this.usedBytes + lenBytes > this.buffer.byteLength) {
      this.buffer = new ArrayBuffer(Math.max(BUFFER_BYTES, lenBytes));
      this.view = new DataView(this.buffer);
      this.usedBytes = 0;
    }
    this.usedBytes += lenBytes;
    return new Uint8Array(this.buffer, this.usedBytes - lenBytes, lenBytes);
  }
}

/** Encodes texts of any length and characters. */
function encodeEach(texts: readonly string[]): Uint8Array {
  const out = new ByteWriter();
  for (const bytes of texts.filter((text) => text !== "").map(utf8Encode)) {
    const lenBytes = Math.min(bytes.length, MAX_OPTION_BYTES);
    out.u16(OPT_COMMENT);
    out.u16(lenBytes);
    out.copy(bytes, 0, lenBytes);
    out.pad4();
  }
  return out.finish();
}
