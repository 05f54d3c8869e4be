/**
 * Selects the frames of `path.pcapng`: each packet once for each leg (`legs.ts`). Wireshark takes each leg of a
 * connection for a stream of its own, so it analyses the file without any settings. Background traffic appears only if it
 * is lost (`single-frames.ts`).
 */

import { viewOf } from "../packet/decode.ts";
import { ByteRange } from "../pcap/byte-range.ts";
import { payloadBytesOf } from "../pcap/capture-limits.ts";
import { withLinkHeader } from "../pcap/link-header.ts";
import type { IndexedFrame, IndexedPacket } from "../pcap/packet-index.ts";
import type { Recorder } from "../pcap/recorder.ts";
import type { PlacedPacket } from "../pcap/recording.ts";
import type { Repeater, SteadyFrames } from "../pcap/steady-packet.ts";
import { isStray, leadsTo, pathThrough } from "./frame-path.ts";
import type { CommentedFrames } from "./hop-comments.ts";
import { arpEndpoints } from "./inner-packet.ts";
import { LegComments } from "./leg-comments.ts";
import { haveSameData, type Leg, type LegFrame, legsOf, piecesAt } from "./legs.ts";
import type { MergedWriter } from "./merge.ts";
import { type Row, SingleFrames } from "./single-frames.ts";

/** The file comment. */
export const PACKETS_BY_LEG = "Each packet appears once for each translation of its addresses and ports.";

export interface PathCapture {
  readonly recorder: Recorder;
  readonly hasAllInterfaces: boolean;
}

/** The position of a frame. `packet` is null for a steady packet, which has no fragments. */
interface Ahead {
  readonly number: number;
  readonly timeNs: number;
  readonly packet: IndexedPacket | null;
}

export class PathFrames {
  private readonly recorder: Recorder;
  private readonly singles: SingleFrames;
  private readonly merged: MergedWriter;
  private readonly comments: LegComments;
  /** A packet's frames are selected at its first frame, so some wait for a later batch. */
  private readonly waiting: Row[] = [];
  /** The latest waiting frame inside a tunnel, for each leg. */
  private readonly inTunnel = new Map<string, Ahead>();
  /** The number of the latest frame. */
  private last = -1;
  /** The number of packets without a frame that have been added. */
  private readonly added = { unseen: 0, unseenArp: 0, waiting: 0 };

  /** `merged` has commented on each batch before it comes here. */
  constructor(capture: PathCapture, merged: MergedWriter) {
    this.recorder = capture.recorder;
    this.singles = new SingleFrames(capture, merged);
    this.merged = merged;
    this.comments = new LegComments(capture, merged);
  }

  /** Returns the next frames of the file. It must get all frames of the capture, in order. */
  select(batch: readonly IndexedFrame[]): CommentedFrames {
    const { waiting, inTunnel } = this;
    for (const frame of batch) {
      const { packet } = frame.copy!;
      const { frames, dividedFrames } = packet;
      if (dividedFrames < frames.length && frames[dividedFrames] === frame) {
        this.advanceTo(frame.number - 1);
        this.addPacket(packet);
      }
    }
    const last = batch.at(-1)?.number ?? this.last;
    this.advanceTo(last);
    waiting.sort((a, b) => a.frame.number - b.frame.number);
    const rows = waiting.splice(0, waiting.findLastIndex(({ frame }) => frame.number <= last) + 1);
    for (const [key, { number }] of inTunnel) if (number <= last) inTunnel.delete(key);
    return { frames: rows.map(({ frame }) => frame), comments: rows.map(({ comment }) => comment) };
  }

  /** As in `FrameSink`. The repeater adds the frames of the file to `writer`. */
  repeaterOf(model: IndexedPacket, writer: MergedWriter): Repeater | null {
    const { frames } = model;
    const shown = legsOf(frames, this.recorder.interfaces).flatMap((leg) => this.piecesOf(leg, frames));
    if (
      this.recorder.wasUnderWay(frames[0].sighting.trace!) ||
      shown.some(({ cleartext }) => cleartext !== null)
    )
      return null;
    const comments = frames.map((frame) => {
      const piece = shown.find((one) => one.frame === frame);
      return piece === undefined ? null : this.comments.of(piece, piece.leg!.frames).options;
    });
    const tunnelled = shown
      .filter(({ form }) => form!.showsTunnel)
      .map(({ frame, leg }) => ({ index: frames.indexOf(frame), key: leg!.key }));
    return (steady) => {
      if (steady.from === 0)
        for (let i = 0; i < tunnelled.length; i++)
          this.noteInTunnel(tunnelled[i].key, steady, tunnelled[i].index);
      for (let i = steady.from; i < steady.to; i++) {
        const options = comments[i];
        if (options === null) continue;
        const frame = steady.at(i);
        this.writeRowsBefore(frame.number, writer);
        writer.repeat(frame, options);
      }
      this.last = steady.last;
    };
  }

  private noteInTunnel(key: string, first: SteadyFrames, index: number): void {
    const { log } = first;
    let { number } = first;
    for (let i = 0; i < index; i++) number = log.nextOfPacket(number);
    if ((this.inTunnel.get(key)?.number ?? -1) < number)
      this.inTunnel.set(key, { number, timeNs: log.timeNs(number), packet: null });
  }

  /** Rows that have no frame of their own can come between the frames of steady packets. */
  private writeRowsBefore(number: number, writer: MergedWriter): void {
    const count = this.waiting.length;
    this.advanceTo(number - 1);
    if (this.waiting.length === count && (count === 0 || this.waiting[0].frame.number >= number)) return;
    const { frames, comments } = this.select([]);
    writer.add(frames, comments);
  }

  /** Adds the packets without a frame up to this frame. Each has the number of the frame before it. */
  private advanceTo(last: number): void {
    const { recorder } = this;
    const added = this.added;
    this.last = last;
    added.unseen = this.addUnseen(recorder.unseen, added.unseen, false);
    added.unseenArp = this.addUnseen(recorder.unseenArp, added.unseenArp, true);
    added.waiting = this.addUnseen(recorder.waiting, added.waiting, false);
  }

  /** Adds those that are due from the index `from`, and returns the next index. */
  private addUnseen(packets: readonly PlacedPacket[], from: number, isArp: boolean): number {
    let next = from;
    while (next < packets.length && packets[next].frameCount <= this.last + 1)
      this.add(this.singles.unseen(packets[next++], isArp));
    return next;
  }

  private add(row: Row | null): void {
    if (row !== null) this.waiting.push(row);
  }

  /** A packet comes here again if a full queue has passed it on while it was under way. */
  private addPacket(packet: IndexedPacket): void {
    const [first] = packet.frames;
    const frames = packet.frames.slice(packet.dividedFrames);
    packet.dividedFrames = packet.frames.length;
    // Such a packet is first seen in the middle of its leg, after its successors.
    if (this.recorder.wasUnderWay(first.sighting.trace!)) return;
    const isBackground = first.sighting.trace!.origin.daemon !== null;
    const legs = isBackground ? [] : legsOf(frames, this.recorder.interfaces);
    if (legs.length === 0) {
      const isOwnArp = !isBackground && arpEndpoints(viewOf(first.sighting.data.bytes)) !== null;
      this.add(isOwnArp && frames[0] === first ? this.singles.whole(first) : this.singles.ifLost(frames));
      return;
    }
    const path = pathThrough(first);
    for (const leg of legs) {
      if (packet.legKeys.includes(leg.key)) continue;
      packet.legKeys.push(leg.key);
      const pieces = this.piecesOf(leg, path);
      const isCopied = path !== packet.frames;
      for (const shown of pieces) {
        const covered = isCopied ? coveredBy(shown, pieces, path) : leg.frames;
        this.waiting.push({ frame: this.inOrder(shown), comment: this.comments.of(shown, covered) });
      }
    }
  }

  /** Chooses the first place inside a tunnel, or else the first place. It precedes most losses, so the lost packet is there. */
  private piecesOf({ frames }: Leg, path: readonly IndexedFrame[]): LegFrame[] {
    const first = piecesAt(frames[0]);
    const tunnelled = frames.find(
      ({ form, encryptions, frame }) =>
        form?.showsTunnel && encryptions === 0 && this.merged.accepts(frame) && !isStray(frame, path),
    );
    if (tunnelled === undefined) return first;
    const pieces = piecesAt(tunnelled);
    return haveSameData(first, pieces) ? pieces : first;
  }

  /**
   * Returns the frame to write. A packet that is dropped before the tunnel must not overtake those that still queue for it,
   * or Wireshark would flag all of them. It gets the position and the time of the last.
   */
  private inOrder(shown: LegFrame): IndexedFrame {
    const { form, leg } = shown;
    const frame = this.readable(shown);
    const ahead = this.inTunnel.get(leg!.key);
    const isInTunnel = form!.showsTunnel || (form!.isLaterFragment && ahead?.packet === frame.copy!.packet);
    if (ahead === undefined || ahead.number < frame.number) {
      const { number, sighting, copy } = frame;
      if (isInTunnel) this.inTunnel.set(leg!.key, { number, timeNs: sighting.timeNs, packet: copy!.packet });
      return frame;
    }
    if (isInTunnel || form!.isLaterFragment) return frame;
    const data = ByteRange.of(frame.sighting.data.bytes.slice());
    return {
      ...frame,
      number: ahead.number,
      sighting: { ...frame.sighting, data, timeNs: ahead.timeNs },
    };
  }

  /** No interface sees the cleartext that IPsec encrypts in its sender, or directly after NAT. */
  private readable({ frame, cleartext }: LegFrame): IndexedFrame {
    if (cleartext === null) return frame;
    const { sighting } = frame;
    const { linkType } = this.recorder.interfaces[sighting.interfaceId];
    const data = ByteRange.of(withLinkHeader(cleartext.data.bytes, linkType, sighting.data.bytes));
    const bulkBytes = sighting.bulkBytes === 0 ? 0 : payloadBytesOf(linkType, data.view, 0, data.length);
    return { ...frame, sighting: { ...sighting, data, bulkBytes } };
  }
}

/** Returns the frames of a leg that `shown` stands for. The first piece also gets those that are related to none. */
function coveredBy(shown: LegFrame, pieces: readonly LegFrame[], path: readonly IndexedFrame[]): LegFrame[] {
  const areRelated = (a: LegFrame, b: LegFrame): boolean =>
    a === b || leadsTo(a.frame, b.frame) || leadsTo(b.frame, a.frame);
  return shown.leg!.frames.filter((other) => {
    const isCovered =
      areRelated(shown, other) || (shown === pieces[0] && !pieces.some((piece) => areRelated(piece, other)));
    return (
      isCovered &&
      (other === shown || other.frame.copy!.lastFrame !== other.frame || !isStray(other.frame, path))
    );
  });
}
