/** Reads capture files for the commands, and decompresses those that are compressed with gzip. */
import { finished } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { CaptureError } from "../../engine/pcap/capture-error.ts";
import type { CapturedFrame } from "../../engine/pcap/frame.ts";
import { CaptureStream, GZIP_MAGIC_BYTES, isGzip } from "../../engine/pcap/read-capture.ts";
import { readChunks, STDIN } from "../io/files.ts";

/** Deflate expands by at most 1,032 times, so one step of this size yields at most 17 MB. */
const GZIP_STEP_BYTES = 16 * 1024;

/**
 * Yields the uncompressed bytes of a file, or of standard input for "-". Throws FileError, and CaptureError after the
 * intact part of a damaged gzip file.
 */
export async function* captureChunks(path: string): AsyncGenerator<Uint8Array> {
  let start: Uint8Array | null = new Uint8Array(0);
  let gzip: GzipReader | null = null;
  for await (let chunk of path === STDIN ? process.stdin : readChunks(path)) {
    if (start !== null) {
      // A pipe may deliver the magic number in parts.
      start = new Uint8Array(Buffer.concat([start, chunk]));
      if (start.length < GZIP_MAGIC_BYTES) continue;
      if (isGzip(start)) gzip = new GzipReader(path);
      chunk = start;
      start = null;
    }
    if (gzip === null) yield chunk;
    else yield* gzip.push(chunk);
  }
  if (start !== null) yield start;
  if (gzip !== null) yield* gzip.finish();
}

/** Decompresses step by step. A stream's own iterator would discard its buffered output at an error. */
class GzipReader {
  private readonly path: string;
  private readonly stream = createGunzip();
  private readonly output: Uint8Array[] = [];
  private readonly ended: Promise<void>;
  private wake = (): void => {};

  constructor(path: string) {
    this.path = path;
    this.stream.on("data", (chunk: Buffer) => this.output.push(new Uint8Array(chunk)));
    // After an error, zlib does not call the callback of the write.
    this.ended = finished(this.stream).catch(() => this.wake());
  }

  async *push(chunk: Uint8Array): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < chunk.length; at += GZIP_STEP_BYTES) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
        this.stream.write(chunk.subarray(at, at + GZIP_STEP_BYTES), () => resolve());
      });
      yield* this.drain();
    }
  }

  async *finish(): AsyncGenerator<Uint8Array> {
    this.stream.end();
    await this.ended;
    yield* this.drain();
  }

  private *drain(): Generator<Uint8Array> {
    yield* this.output.splice(0);
    const { errored, bytesWritten } = this.stream;
    if (errored === null) return;
    const isTruncated = (errored as NodeJS.ErrnoException).code === "Z_BUF_ERROR";
    const what = isTruncated
      ? "truncated: the gzip data ends early"
      : `damaged gzip data: ${errored.message}`;
    throw new CaptureError(this.path, bytesWritten, what);
  }
}

/** The declarations of a file, and the frames of its first chunk that has any. */
export interface CaptureStart extends Pick<CaptureStream, "interfaces" | "comment"> {
  readonly frames: readonly CapturedFrame[];
}

/** Reads a file up to its first frame. Throws FileError and CaptureError. */
export async function readCaptureStart(path: string): Promise<CaptureStart> {
  const stream = new CaptureStream(path);
  let frames: CapturedFrame[] = [];
  for await (const chunk of captureChunks(path)) {
    frames = stream.push(chunk);
    if (frames.length > 0) break;
  }
  if (frames.length === 0) frames = stream.finish();
  return { interfaces: stream.interfaces, comment: stream.comment, frames };
}
