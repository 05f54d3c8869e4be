/**
 * Stores the frames of a capture with traces, in order. A frame needs no object, and those of one packet are linked to each
 * other and share its payload. A streamed capture releases the frames that it has passed on.
 */
import type { PacketType, Skb } from "../core/skb.ts";
import type { PacketTrace } from "../core/trace.ts";
import type { Sim } from "../sim/sim.ts";
import { ByteRange, type FrameData } from "./byte-range.ts";
import { copyShort, equalBytes, isShort } from "./byte-writer.ts";
import { FrameBuffers } from "./frame-buffers.ts";
import type { Sighting } from "./packet-index.ts";
import type { StoredFrames } from "./recording.ts";
import { type JoinedFrames, type SplitBytes, SplitFrame } from "./split-frame.ts";
import type { SteadyFrame } from "./steady-packet.ts";

/** The int32 fields of a frame. The first two words are its time, as a double. */
const WORDS = 16;
/** Interface * 8 + packet type. */
const TAG = 2;
const TRACE_COUNT = 3;
const TICK = 4;
const BULK_BYTES = 5;
/** Its position among the frames of its packet, and the distance to the next of them, or 0. */
const INDEX = 6;
const NEXT = 7;
const HEAD_BUFFER = 8;
const HEAD_AT = 9;
const HEAD_BYTES = 10;
const PAYLOAD_BUFFER = 11;
const PAYLOAD_AT = 12;
const PAYLOAD_BYTES = 13;
/** As in `PacketTrace`, or 0 outside a cached path. */
const PAYLOAD_TAG = 14;
/** The number of frames directly before it that have its trace. Only the first of them stores that. */
const SAME_TRACE = 15;

const FIRST_CAPACITY = 64;
/** The head of a long frame has the bytes that routers and NAT change. The rest counts as payload. */
const LONG_HEAD_BYTES = 80;
/** The headers inside a tunnel can reach this far into that payload. */
const INNER_HEADER_BYTES = 96;
/** A shorter frame is stored whole, because joining its pieces would cost more. */
const MIN_SHARED_BYTES = 640;
/** A head is at least an IPv4 header. */
const MIN_HEAD_BYTES = 20;
/** An estimate of the memory that the fields and the trace records of a frame take. */
const FIELDS_AND_TRACE_BYTES = 300;

/** The number of a frame that does not exist. */
export const NO_FRAME = -1;

export class FrameLog implements StoredFrames {
  /** The number of frames that have been added. */
  count = 0;
  /** An estimate of the memory that all of them have taken. It depends only on the frames. */
  sizeBytes = 0;
  /** The number of the oldest frame that has not been released. */
  private first = 0;
  /** The arrays are rings, whose capacity is a power of two. */
  private mask = FIRST_CAPACITY - 1;
  private words = new Int32Array(FIRST_CAPACITY * WORDS);
  private times = new Float64Array(this.words.buffer);
  private traces = new Array<PacketTrace | null>(FIRST_CAPACITY).fill(null);
  /** That of the latest frame, until it is released. */
  private lastTrace: PacketTrace | null = null;
  private readonly buffers = new FrameBuffers();

  /** Adds the frame from `off` to the tail of a traced packet. */
  add(sim: Sim, tag: number, skb: Skb, off: number, bulkBytes = 0): void {
    const trace = skb.trace!;
    const at = this.append(trace, skb.view, off, skb.tail, trace.isReplayed ? trace.payloadTag : 0);
    const { words } = this;
    this.times[at >> 1] = sim.now;
    words[at + TAG] = tag;
    words[at + TRACE_COUNT] = trace.records.length;
    words[at + TICK] = trace.tick();
    words[at + BULK_BYTES] = bulkBytes;
  }

  /** Adds a frame of another log. */
  addSighting({ timeNs, interfaceId, type, data, trace, traceCount, tick }: Sighting): void {
    const at = this.append(trace!, data.view, data.off, data.off + data.length, 0);
    const { words } = this;
    this.times[at >> 1] = timeNs;
    words[at + TAG] = interfaceId * 8 + type;
    words[at + TRACE_COUNT] = traceCount;
    words[at + TICK] = tick;
    words[at + BULK_BYTES] = 0;
  }

  /** Releases the frames before the one with this number. */
  releaseBefore(number: number): void {
    const { traces, mask } = this;
    if (number < this.count) traces[number & mask] = this.trace(number);
    for (let at = this.first; at < number; at++) traces[at & mask] = null;
    if (number === this.count) this.lastTrace = null;
    this.first = number;
    this.buffers.releaseBefore(number);
  }

  /** Keeps the bytes of a frame until the frame `last` is released. */
  keepUntil(number: number, last: number): void {
    const buffer = this.buffers.all[this.field(number, HEAD_BUFFER)];
    if (buffer.lastUse < last) buffer.lastUse = last;
  }

  timeNs(number: number): number {
    return this.times[(number & this.mask) * (WORDS / 2)];
  }

  /** Interface * 8 + packet type. */
  tag(number: number): number {
    return this.field(number, TAG);
  }

  /** The length of a frame in bytes. */
  length(number: number): number {
    return this.field(number, HEAD_BYTES) + this.field(number, PAYLOAD_BYTES);
  }

  trace(number: number): PacketTrace {
    return this.traces[Math.max(number - this.field(number, SAME_TRACE), this.first) & this.mask]!;
  }

  traceCount(number: number): number {
    return this.field(number, TRACE_COUNT);
  }

  tick(number: number): number {
    return this.field(number, TICK);
  }

  isFirstOfPacket(number: number): boolean {
    return this.field(number, INDEX) === 0;
  }

  /** Returns the number of the next frame of the same packet, or {@link NO_FRAME}. */
  nextOfPacket(number: number): number {
    const distance = this.field(number, NEXT);
    return distance === 0 ? NO_FRAME : number + distance;
  }

  /** Returns the last frame of the packet with this origin, or {@link NO_FRAME} if the log has none. */
  lastOfPacket(origin: PacketTrace): number {
    return origin.lastFrames?.find((number) => this.isLastOf(number, origin)) ?? NO_FRAME;
  }

  /** Returns the bytes of a frame, which must not be modified. */
  bytes(number: number): Uint8Array {
    return this.data(number, null).bytes;
  }

  /** The frame's bytes are valid until it is released. */
  sighting(number: number, room: JoinedFrames | null = null): Sighting {
    const { words } = this;
    const at = (number & this.mask) * WORDS;
    return {
      timeNs: this.times[at >> 1],
      interfaceId: words[at + TAG] >> 3,
      type: (words[at + TAG] & 7) as PacketType,
      data: this.data(number, room),
      trace: this.trace(number),
      traceCount: words[at + TRACE_COUNT],
      tick: words[at + TICK],
      bulkBytes: words[at + BULK_BYTES],
    };
  }

  /** Like {@link sighting}, but it fills an object. */
  read(number: number, frame: SteadyFrame): void {
    const { words } = this;
    const at = (number & this.mask) * WORDS;
    frame.time.set(this.times[at >> 1]);
    frame.number = number;
    frame.interfaceId = words[at + TAG] >> 3;
    frame.type = (words[at + TAG] & 7) as PacketType;
    frame.bulkBytes = words[at + BULK_BYTES];
    this.readPieces(at, frame);
  }

  private field(number: number, which: number): number {
    return this.words[(number & this.mask) * WORDS + which];
  }

  private data(number: number, room: JoinedFrames | null): FrameData {
    const { words } = this;
    const at = (number & this.mask) * WORDS;
    const headAt = words[at + HEAD_AT];
    const headBytes = words[at + HEAD_BYTES];
    if (
      words[at + PAYLOAD_BUFFER] === words[at + HEAD_BUFFER] &&
      words[at + PAYLOAD_AT] === headAt + headBytes
    ) {
      const { view } = this.buffers.all[words[at + HEAD_BUFFER]];
      return new ByteRange(view, headAt, headBytes + words[at + PAYLOAD_BYTES], null);
    }
    const split = new SplitFrame(room);
    this.readPieces(at, split);
    return split;
  }

  private readPieces(at: number, pieces: SplitBytes): void {
    const { words } = this;
    const { all } = this.buffers;
    const head = all[words[at + HEAD_BUFFER]];
    const rest = all[words[at + PAYLOAD_BUFFER]];
    if (pieces.head !== head) pieces.head = head;
    if (pieces.rest !== rest) pieces.rest = rest;
    pieces.headAt = words[at + HEAD_AT];
    pieces.headBytes = words[at + HEAD_BYTES];
    pieces.restAt = words[at + PAYLOAD_AT];
    pieces.length = words[at + HEAD_BYTES] + words[at + PAYLOAD_BYTES];
  }

  /** Links the frame `from[off, end)` to its packet, and stores its bytes. Returns the position of its fields. */
  private append(trace: PacketTrace, from: DataView, off: number, end: number, payloadTag: number): number {
    if (this.count - this.first > this.mask) this.grow();
    const { words, mask, buffers } = this;
    const number = this.count;
    // With one entry, no other log has a frame of the packet.
    const follows = trace === this.lastTrace && trace.origin.lastFrames!.length === 1;
    const previous = follows ? trace.origin.lastFrames![0]++ : this.replaceLast(trace.origin, number);
    const at = (number & mask) * WORDS;
    const before = (previous & mask) * WORDS;
    this.count++;
    if (!follows) this.traces[number & mask] = this.lastTrace = trace;
    words[at + SAME_TRACE] = follows ? words[before + SAME_TRACE] + 1 : 0;
    if (previous !== NO_FRAME) words[before + NEXT] = number - previous;
    words[at + INDEX] = previous === NO_FRAME ? 0 : words[before + INDEX] + 1;
    words[at + NEXT] = 0;
    words[at + PAYLOAD_TAG] = payloadTag;
    const isLong = end - off > LONG_HEAD_BYTES && !isShort(end - off);
    const mayShare = end - off >= MIN_SHARED_BYTES;
    const isShared = mayShare && previous !== NO_FRAME && this.endsLike(before, from, off, end, payloadTag);
    const storedBytes = isShared ? end - off - words[before + PAYLOAD_BYTES] : end - off;
    const headAt = buffers.reserve(storedBytes, number);
    const { current } = buffers;
    if (isShort(storedBytes)) copyShort(from, off, current.view, headAt, storedBytes);
    else current.bytes.set(new Uint8Array(from.buffer, from.byteOffset + off, storedBytes), headAt);
    this.sizeBytes += storedBytes + FIELDS_AND_TRACE_BYTES;
    const headBytes = isLong && !isShared ? LONG_HEAD_BYTES : storedBytes;
    words[at + HEAD_BUFFER] = current.id;
    words[at + HEAD_AT] = headAt;
    words[at + HEAD_BYTES] = headBytes;
    words[at + PAYLOAD_BUFFER] = isShared ? words[before + PAYLOAD_BUFFER] : current.id;
    words[at + PAYLOAD_AT] = isShared ? words[before + PAYLOAD_AT] : headAt + headBytes;
    words[at + PAYLOAD_BYTES] = end - off - headBytes;
    if (isShared) buffers.all[words[at + PAYLOAD_BUFFER]].lastUse = number;
    return at;
  }

  /** Reports whether the frame `from[off, end)` ends with the payload of the frame whose fields are at `before`. */
  private endsLike(before: number, from: DataView, off: number, end: number, payloadTag: number): boolean {
    const { words } = this;
    const payloadBytes = words[before + PAYLOAD_BYTES];
    const start = end - payloadBytes;
    if (payloadBytes === 0 || start - off < MIN_HEAD_BYTES || !isShort(start - off)) return false;
    // Cached paths rewrite only headers.
    const isUnchanged = payloadTag !== 0 && payloadTag === words[before + PAYLOAD_TAG];
    const { view } = this.buffers.all[words[before + PAYLOAD_BUFFER]];
    const lenBytes = isUnchanged ? INNER_HEADER_BYTES : payloadBytes;
    return equalBytes(from, start, view, words[before + PAYLOAD_AT], lenBytes);
  }

  /**
   * Notes the last frame of a packet, and returns the one before, or {@link NO_FRAME}. A Map could do that too, but V8 links
   * the obsolete tables of a busy Map to each other, which would keep all their traces alive until a full collection.
   */
  private replaceLast(origin: PacketTrace, number: number): number {
    const { lastFrames } = origin;
    if (lastFrames === null) {
      origin.lastFrames = [number];
      return NO_FRAME;
    }
    for (let i = 0; i < lastFrames.length; i++) {
      const last = lastFrames[i];
      if (!this.isLastOf(last, origin)) continue;
      lastFrames[i] = number;
      return last;
    }
    lastFrames.push(number);
    return NO_FRAME;
  }

  /** The number may be one of another log. */
  private isLastOf(number: number, origin: PacketTrace): boolean {
    if (number < this.first || number >= this.count) return false;
    return this.trace(number).origin === origin && this.field(number, NEXT) === 0;
  }

  /** Doubles the rings. In two copies of a full ring, each frame is at its place for the new mask. */
  private grow(): void {
    const { words, traces } = this;
    this.mask = 2 * this.mask + 1;
    this.words = new Int32Array(2 * words.length);
    this.words.set(words);
    if (this.first > 0) this.words.set(words, words.length);
    this.times = new Float64Array(this.words.buffer);
    this.traces = traces.concat(traces);
    for (let number = this.count; number <= this.first + this.mask; number++)
      this.traces[number & this.mask] = null;
  }
}
