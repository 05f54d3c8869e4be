/**
 * Sends a streamed capture to a reader that may be slow. What the reader has not taken yet waits in a temporary file,
 * so the lab never waits and its memory stays flat.
 */

import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import type { MergedWriter } from "../../engine/trace/merge.ts";
import { withFileErrors } from "../../util/file-error.ts";
import type { StreamOutput } from "./stream-output.ts";

/** When the temporary file has this size, frames are dropped until the reader has caught up. */
const MAX_BACKLOG_BYTES = 256 << 20;
/** The capacity of a pipe on Linux. */
const PIECE_BYTES = 64 << 10;
/** How long a stalled write may keep the program from exiting. */
const EXIT_GRACE_MS = 500;

export interface PipeOptions {
  /** At the end, a reader that accepts nothing for this long loses the rest. Default: no limit. */
  readonly patienceMs?: number;
  readonly maxBacklogBytes?: number;
  readonly isStdout?: boolean;
}

export class PipeOutput implements StreamOutput {
  readonly isStdout: boolean;
  private readonly abandonment = Promise.withResolvers<void>();
  readonly abandoned: Promise<void> = this.abandonment.promise;
  private isAbandoned = false;
  private readonly connect: (writer: MergedWriter) => Writable;
  private readonly patienceMs: number;
  private readonly maxBacklogBytes: number;
  private pipe: Writable | null = null;
  private readonly backlog = openUnnamedFile();
  private sentBytes = 0;
  private writtenBytes = 0;
  /** The batches that have not been sent completely, with the offsets of their ends. */
  private readonly batches: { readonly end: number; readonly frameCount: number }[] = [];
  private sending: Promise<void> | null = null;
  private lastProgressMs = 0;

  /** `connect` is called once, when sending starts. */
  constructor(connect: (writer: MergedWriter) => Writable, options: PipeOptions = {}) {
    this.connect = connect;
    this.patienceMs = options.patienceMs ?? Number.POSITIVE_INFINITY;
    this.maxBacklogBytes = options.maxBacklogBytes ?? MAX_BACKLOG_BYTES;
    this.isStdout = options.isStdout ?? false;
  }

  private readonly abandon = (): void => {
    this.isAbandoned = true;
    this.abandonment.resolve();
  };

  get isFull(): boolean {
    return !this.isAbandoned && this.writtenBytes >= this.maxBacklogBytes;
  }

  write(bytes: Uint8Array, frameCount: number): void {
    if (this.isAbandoned || bytes.length === 0) return;
    for (let at = 0; at < bytes.length;)
      at += writeSync(this.backlog, bytes, at, bytes.length - at, this.writtenBytes + at);
    this.writtenBytes += bytes.length;
    this.batches.push({ end: this.writtenBytes, frameCount });
  }

  send(writer: MergedWriter): void {
    this.pipe ??= this.connect(writer).on("error", this.abandon).on("close", this.abandon);
    this.sending ??= this.sendBacklog(this.pipe).then(() => {
      this.sending = null;
    });
  }

  async close(writer: MergedWriter): Promise<number> {
    this.lastProgressMs = performance.now();
    let isStalled = false;
    do {
      this.send(writer);
      await Promise.race([
        this.sending,
        this.abandoned,
        new Promise((resolve) => setTimeout(resolve, 100).unref()),
      ]);
      isStalled = performance.now() - this.lastProgressMs > this.patienceMs;
    } while (this.batches.length > 0 && !this.isAbandoned && !isStalled);
    const lost = this.isAbandoned ? 0 : this.batches.reduce((sum, { frameCount }) => sum + frameCount, 0);
    this.abandon();
    closeSync(this.backlog);
    this.pipe!.destroy();
    // Node.js cannot cancel a write to standard output.
    if (isStalled && this.isStdout) setTimeout(() => process.exit(), EXIT_GRACE_MS).unref();
    return lost;
  }

  private async sendBacklog(pipe: Writable): Promise<void> {
    const buffer = Buffer.allocUnsafe(PIECE_BYTES);
    while (this.sentBytes < this.writtenBytes && !this.isAbandoned) {
      const lenBytes = Math.min(PIECE_BYTES, this.writtenBytes - this.sentBytes);
      const piece = buffer.subarray(0, readSync(this.backlog, buffer, 0, lenBytes, this.sentBytes));
      if (await new Promise((resolve) => pipe.write(piece, resolve))) this.abandon();
      this.sentBytes += piece.length;
      this.lastProgressMs = performance.now();
      while (this.batches.length > 0 && this.batches[0].end <= this.sentBytes) this.batches.shift();
    }
    this.sentBytes = 0;
    this.writtenBytes = 0;
  }
}

/** Opens a temporary file that disappears when it is closed. Throws FileError. */
function openUnnamedFile(): number {
  const path = join(tmpdir(), `meshwire-${randomUUID()}`);
  return withFileErrors(path, () => {
    const fd = openSync(path, "wx+", 0o600);
    rmSync(path);
    return fd;
  });
}
