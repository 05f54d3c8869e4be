/**
 * Chooses the frames of a streamed capture that stay in memory, for the connection summary and the report. The start of
 * each conversation stays, and the packets that open or close a connection, are retransmitted or are dropped. A packet
 * stays with all its frames or with none.
 */
import { type PacketTrace, TRACE_RETRANSMIT, type TraceRecord } from "../core/trace.ts";
import { viewOf } from "../packet/decode.ts";
import { FRAME_OVERHEAD_BYTES, type FrameSink } from "../pcap/frame-feed.ts";
import type { IndexedFrame, IndexedPacket, Sighting } from "../pcap/packet-index.ts";
import type { Recorder } from "../pcap/recorder.ts";
import { JoinedFrames } from "../pcap/split-frame.ts";
import { IGNORE, type Repeater } from "../pcap/steady-packet.ts";
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from "../wire/tcp.ts";
import { isHarmless } from "./drop-text.ts";
import { eventOf } from "./events.ts";
import { tcpFlagsAt } from "./frame-fate.ts";
import { conversationKey, endpointsAt, innermostIp } from "./inner-packet.ts";

/** Up to this much memory, the start of a conversation is longer. */
const SMALL_BYTES = 16 << 20;
/** Up to this much, new conversations are admitted. It is enough for about 2000 HTTP requests. */
const ADMIT_BYTES = 112 << 20;
/** Beyond this much, nothing stays. */
const MAX_BYTES = 128 << 20;
/** The number of packets that stay from the start of a conversation. */
const HEAD_PACKETS = 64;
const HEAD_PACKETS_IF_SMALL = 200;

interface Conversation {
  packets: number;
}

/** The conversation of a frame at its interface, and its TCP flags (0 for other protocols). */
interface FrameHeaders {
  readonly key: string;
  readonly flags: number;
}

export class FrameSelection implements FrameSink {
  /** The time from which conversations are missing, or null if there is still room. */
  fullNs: number | null = null;
  /** The IDs of the selected packets that the files have, by the origin of their traces. */
  readonly packetIds = new Map<PacketTrace, number>();
  private readonly recorder: Recorder;
  private readonly isWritten: (frame: IndexedFrame) => boolean;
  private readonly joined = new JoinedFrames();
  private heldBytes = 0;
  /** The admitted conversations, under the endpoints that they have before and after each NAT. */
  private readonly conversations = new Map<string, Conversation>();

  /** The selected frames go to `recorder`, which must have traces. `isWritten` reports whether the files have a frame. */
  constructor(recorder: Recorder, isWritten: (frame: IndexedFrame) => boolean) {
    this.recorder = recorder;
    this.isWritten = isWritten;
  }

  write(frames: readonly IndexedFrame[]): void {
    for (const frame of frames) {
      const { packet } = frame.copy!;
      if (packet.frames[0] === frame && this.selects(packet)) {
        packet.isSelected = true;
        if (packet.frames.some(this.isWritten)) this.packetIds.set(frame.sighting.trace!.origin, packet.id);
      }
      if (packet.isSelected) this.hold(frame.sighting);
    }
  }

  /** After one uneventful packet of a conversation was not selected, no later one is. */
  repeaterOf({ isSelected, frames }: IndexedPacket): Repeater | null {
    if (!isSelected) return IGNORE;
    const key = this.headersOf(frames[0])?.key;
    if (key === undefined) return null;
    let firstOmitted = Number.POSITIVE_INFINITY;
    return ({ from, count, log, number, packetId }) => {
      if (packetId >= firstOmitted) return;
      if (from === 0) {
        const conversation = this.conversations.get(key);
        if (this.heldBytes > MAX_BYTES || conversation === undefined || !this.countsToHead(conversation)) {
          firstOmitted = packetId;
          return;
        }
        this.packetIds.set(log.trace(number).origin, packetId);
      }
      this.joined.startBatch();
      for (let i = 0; i < count; i++) this.hold(log.sighting(number + i, this.joined));
    };
  }

  end(writeRest: () => void): void {
    writeRest();
  }

  private hold(sighting: Sighting): void {
    this.recorder.log!.addSighting(sighting);
    this.heldBytes += sighting.data.length + FRAME_OVERHEAD_BYTES;
    if (this.heldBytes > ADMIT_BYTES) this.fullNs ??= sighting.timeNs;
  }

  /** Counts a packet, and reports whether it belongs to the start of its conversation. */
  private countsToHead(conversation: Conversation): boolean {
    return ++conversation.packets <= (this.heldBytes <= SMALL_BYTES ? HEAD_PACKETS_IF_SMALL : HEAD_PACKETS);
  }

  private selects(packet: IndexedPacket): boolean {
    if (this.heldBytes > MAX_BYTES) return false;
    const headers = this.headersOf(packet.frames[0]);
    if (headers === null) return this.fullNs === null;
    const isSyn = (headers.flags & (TCP_SYN | TCP_ACK)) === TCP_SYN;
    const conversation = isSyn ? undefined : this.conversations.get(headers.key);
    if (conversation === undefined) return this.admit(packet);
    return (
      this.countsToHead(conversation) ||
      (headers.flags & (TCP_SYN | TCP_FIN | TCP_RST)) !== 0 ||
      hasLoss(packet)
    );
  }

  /** Starts a conversation with this packet, if there is room. */
  private admit({ frames }: IndexedPacket): boolean {
    const isAdmitted = this.fullNs === null;
    const conversation = { packets: 1 };
    for (const frame of frames) {
      const key = this.headersOf(frame)?.key;
      if (key === undefined) continue;
      if (isAdmitted) this.conversations.set(key, conversation);
      else this.conversations.delete(key);
    }
    return isAdmitted;
  }

  /** Returns null for a frame without IPv4. */
  private headersOf({ sighting: { data, interfaceId } }: IndexedFrame): FrameHeaders | null {
    const view = viewOf(data.bytes);
    const ip = innermostIp(view, this.recorder.interfaces[interfaceId].linkType);
    return ip < 0 ? null : { key: conversationKey(endpointsAt(view, ip)), flags: tcpFlagsAt(view, ip) };
  }
}

/** Reports whether any copy of a packet shows a loss. */
function hasLoss({ frames }: IndexedPacket): boolean {
  let previous: IndexedFrame["copy"] = null;
  for (const { copy } of frames) {
    if (copy !== previous && showsLoss(copy!.records)) return true;
    previous = copy;
  }
  return false;
}

/** Reports whether a packet was dropped or is a retransmission. */
function showsLoss(records: readonly TraceRecord[]): boolean {
  const drop = eventOf(records.at(-1), "drop");
  return drop === undefined
    ? records.some((record) => record.kind === TRACE_RETRANSMIT)
    : !isHarmless(drop.reason);
}
