/** `--stream`: sends the frames of all interfaces to a file or a pipe as pcapng while the lab runs. */

import type { EmulatedNetwork } from "../../engine/network.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import type { FrameSink } from "../../engine/pcap/frame-feed.ts";
import type { IndexedFrame, IndexedPacket } from "../../engine/pcap/packet-index.ts";
import type { RecordedInterface } from "../../engine/pcap/recorder.ts";
import type { Repeater } from "../../engine/pcap/steady-packet.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { MergedWriter } from "../../engine/trace/merge.ts";
import { FileError, systemErrorText } from "../../util/file-error.ts";
import { plural } from "../../util/plural.ts";
import { wrap } from "../../util/wrap.ts";
import type { Terminal } from "../io/terminal.ts";
import { overdueNotes } from "./overdue-notes.ts";
import type { StreamOutput } from "./stream-output.ts";

const FLUSH_INTERVAL_MS = 100;
/** A frame waits at most this long for the fate of its packet. The slowest is a reassembly timeout, after 30 s. */
const MAX_WAIT_NS = 35 * SEC;

/**
 * Runs `action` and, unless `output` is null, streams the network's frames meanwhile. It reports dropped frames at the
 * end, and throws FileError if a write has failed.
 */
export async function whileStreaming<T>(
  network: EmulatedNetwork,
  output: StreamOutput | null,
  terminal: Terminal,
  action: () => T | Promise<T>,
): Promise<T> {
  const capture = output === null ? null : new LiveCapture(network, output);
  try {
    return await action();
  } finally {
    capture?.stop();
    capture?.report(await output!.close(capture.writer), terminal);
  }
}

type FrameDestination = Pick<StreamOutput, "isFull" | "write" | "send">;

export class LiveCapture implements FrameSink {
  private readonly network: EmulatedNetwork;
  private readonly output: FrameDestination;
  private readonly capture: NetworkCapture;
  readonly writer: MergedWriter;
  private readonly timer = setInterval(() => this.flush(), FLUSH_INTERVAL_MS).unref();
  private droppedFrames = 0;
  /** The writer's frames that have gone to the output. */
  private sentFrames = 0;
  private hasSent = false;
  /** The error of the first write that failed. */
  private failure: unknown = null;

  constructor(network: EmulatedNetwork, output: FrameDestination) {
    this.network = network;
    this.output = output;
    this.capture = new NetworkCapture(network, "stream", { promiscuous: false, traces: true });
    this.capture.markEvents();
    this.capture.stream([this]);
    this.writer = this.capture.mergedWriter();
    this.write([]);
    this.endBatch();
  }

  write(frames: readonly IndexedFrame[]): void {
    if (this.failure !== null) return;
    // Interfaces and secrets are written even when frames are dropped, because later frames need them.
    const accepted = this.output.isFull ? [] : frames;
    this.droppedFrames += frames.length - accepted.length;
    try {
      this.writer.add(accepted);
    } catch (error) {
      this.failure = error;
    }
  }

  repeaterOf(model: IndexedPacket): Repeater | null {
    const repeat = this.writer.repeaterOf(model);
    if (repeat === null) return null;
    return (frames) => {
      if (this.failure !== null) return;
      if (this.output.isFull) this.droppedFrames += frames.count;
      else repeat(frames);
    };
  }

  endBatch(): void {
    if (this.failure !== null) return;
    const { writer } = this;
    try {
      this.output.write(writer.drain(), writer.frameCount - this.sentFrames);
      this.sentFrames = writer.frameCount;
    } catch (error) {
      this.failure = error;
    }
  }

  end(writeRest: () => void): void {
    writeRest();
  }

  get interfaces(): readonly RecordedInterface[] {
    return this.capture.recorder.interfaces;
  }

  /** Passes the remaining frames to the output. */
  stop(): void {
    clearInterval(this.timer);
    this.capture.stop();
  }

  /** Reports the frames that were dropped here, and the `unsent` ones of the output. Throws FileError if a write has failed. */
  report(unsent: number, terminal: Terminal): void {
    const dropped = this.droppedFrames + unsent;
    if (dropped > 0)
      terminal.err(`The reader of the stream was too slow: ${plural(dropped, "frame")} dropped.\n`);
    for (const note of overdueNotes(this.capture)) terminal.err(`${wrap(`note: ${note}`)}\n`);
    if (this.failure === null) return;
    const reason = systemErrorText(this.failure);
    throw reason === null ? this.failure : new FileError(`the stream is incomplete: ${reason}`);
  }

  private flush(): void {
    this.capture.queue!.flush(this.network.sim.now - MAX_WAIT_NS);
    // A viewer reads its keys and ports once, when the first frames are sent.
    if (!this.hasSent) this.writer.tunnels.noteConfigured(this.network.devices());
    this.hasSent = true;
    this.output.send(this.writer);
  }
}
