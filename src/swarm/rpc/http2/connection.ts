/**
 * One endpoint of an HTTP/2 connection (RFC 9113) as gRPC uses it (grpc-go internal/transport): one stream
 * per call, flow control, and BDP pings after received data. The frames that one event produces are written
 * together.
 */
import { concat, type Part, readUint, u32 } from "../../../util/bytes.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import { type Headers, HpackDecoder, HpackEncoder } from "./hpack.ts";

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const PING = 6;
const WINDOW_UPDATE = 8;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const HEADER_BYTES = 9;
const FRAME_BYTES = 16384;
const WINDOW = 65535;
const CANCEL = 8;
const MAX_FRAME_SIZE = Uint8Array.of(0, 5, 0, 0, FRAME_BYTES >> 8, 0);
const PREFACE = utf8Encode("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
/** Payload by which grpc-go recognises its bandwidth-delay product pings. */
const BDP_PING = Uint8Array.of(2, 4, 16, 16, 9, 14, 7, 7);

/** Receives the frames of a stream. */
export interface StreamListener {
  headers(fields: ReadonlyMap<string, string>, isLast: boolean): void;
  data(bytes: Uint8Array, isLast: boolean): void;
  /** Called when the peer resets the stream. */
  reset(): void;
}

export interface Http2Host {
  send(bytes: Uint8Array): void;
  /** Called when the peer opens a stream. Only a server has it. */
  opened?(stream: Http2Stream): StreamListener;
  /**
   * Schedules a flush for the end of the current event. Frames that only acknowledge the peer (`isAck`) may
   * wait for the next write.
   */
  later(fn: () => void, isAck: boolean): void;
}

interface PendingWrite {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
  /** A complete HEADERS frame that ends the stream, sent instead of data. */
  readonly trailers: Part | null;
}

const frame = (type: number, flags: number, stream: number, body: Part): Part => [
  "length24",
  type,
  flags,
  u32(stream),
  body,
];

const EMPTY = new Uint8Array(0);

export class Http2Stream {
  readonly id: number;
  listener: StreamListener | null = null;
  /** Remaining send window in bytes. */
  sendWindow = WINDOW;
  /** Bytes received since the last WINDOW_UPDATE. */
  unacked = 0;
  readonly pending: PendingWrite[] = [];
  /** True once both sides have finished. */
  isClosed = false;
  private readonly connection: Http2Connection;

  constructor(connection: Http2Connection, id: number) {
    this.connection = connection;
    this.id = id;
  }

  headers(fields: Headers, isLast = false): void {
    this.connection.sendHeaders(this, fields, isLast);
  }

  data(bytes: Uint8Array, isLast = false): void {
    this.pending.push({ bytes, isLast, trailers: null });
    this.connection.drain();
  }

  reset(): void {
    this.connection.reset(this);
  }
}

export class Http2Connection {
  private readonly host: Http2Host;
  private readonly isClient: boolean;
  private readonly encoder = new HpackEncoder();
  private readonly decoder = new HpackDecoder();
  private readonly streams = new Map<number, Http2Stream>();
  private readonly out: Part[] = [];
  private input: Uint8Array = EMPTY;
  private nextId = 1;
  private sendWindow = WINDOW;
  private unacked = 0;
  private isPinging = false;
  /** Nesting depth of batches. The flush is scheduled when it returns to 0. */
  private depth = 0;
  /** True if `out` holds more than acknowledgements, which could wait. */
  private hasUrgentFrames = false;
  /** True while a delayed flush is scheduled. The next field marks an immediate one. */
  private delayedFlushScheduled = false;
  private flushScheduled = false;
  private awaitsPreface: boolean;
  /** True once the peer's SETTINGS frame has arrived. */
  isReady = false;

  constructor(host: Http2Host) {
    this.host = host;
    this.isClient = host.opened === undefined;
    this.awaitsPreface = !this.isClient;
  }

  /** Sends the initial frames. grpc-go writes the client preface separately. */
  begin(): void {
    if (this.isClient) this.host.send(PREFACE);
    this.out.push(frame(SETTINGS, 0, 0, this.isClient ? EMPTY : MAX_FRAME_SIZE));
    this.flush();
  }

  /** Runs `fn` and sends all frames that it queues in one write. */
  batch(fn: () => void): void {
    this.depth++;
    try {
      fn();
    } finally {
      if (--this.depth === 0 && this.out.length > 0) this.scheduleFlush();
    }
  }

  /** Queues a frame that is not an acknowledgement. */
  private enqueue(one: Part): void {
    this.out.push(one);
    this.hasUrgentFrames = true;
  }

  /**
   * Schedules a flush, so that frames queued at the same time share a write, as in grpc-go
   * (internal/transport/controlbuf.go).
   */
  private scheduleFlush(): void {
    const isAck = !this.hasUrgentFrames;
    if (this.flushScheduled || (isAck && this.delayedFlushScheduled)) return;
    if (isAck) this.delayedFlushScheduled = true;
    else this.flushScheduled = true;
    this.host.later(() => this.flush(), isAck);
  }

  /** Sends the queued frames. */
  flush(): void {
    this.hasUrgentFrames = false;
    this.delayedFlushScheduled = false;
    this.flushScheduled = false;
    if (this.out.length > 0) this.host.send(concat(this.out.splice(0)));
  }

  open(listener: StreamListener): Http2Stream {
    const stream = new Http2Stream(this, this.nextId);
    this.nextId += 2;
    stream.listener = listener;
    this.streams.set(stream.id, stream);
    return stream;
  }

  sendHeaders(stream: Http2Stream, fields: Headers, isLast: boolean): void {
    const last = stream.pending.at(-1);
    const flags = END_HEADERS | (isLast ? END_STREAM : 0);
    const headers = frame(HEADERS, flags, stream.id, this.encoder.encode(fields));
    // Trailers must follow any data that is blocked by flow control.
    if (last !== undefined) stream.pending.push({ bytes: EMPTY, isLast: false, trailers: headers });
    else this.batch(() => this.enqueue(headers));
  }

  reset(stream: Http2Stream): void {
    if (!this.streams.delete(stream.id)) return;
    this.batch(() => this.enqueue(frame(RST_STREAM, 0, stream.id, u32(CANCEL))));
  }

  /** Sends as much pending data as flow control allows. */
  drain(): void {
    this.batch(() => {
      for (const stream of this.streams.values()) {
        while (stream.pending.length > 0 && this.sendData(stream, stream.pending[0]));
        if (stream.isClosed && stream.pending.length === 0) this.streams.delete(stream.id);
      }
    });
  }

  /** Sends the next frame of a stream. Returns false if the send window is exhausted. */
  private sendData(stream: Http2Stream, { bytes, isLast, trailers }: PendingWrite): boolean {
    if (trailers !== null) {
      this.enqueue(trailers);
      stream.pending.shift();
      return true;
    }
    const size = Math.min(bytes.length, FRAME_BYTES, this.sendWindow, stream.sendWindow);
    if (size === 0 && bytes.length > 0) return false;
    const isWhole = size === bytes.length;
    this.enqueue(frame(DATA, isWhole && isLast ? END_STREAM : 0, stream.id, bytes.subarray(0, size)));
    this.sendWindow -= size;
    stream.sendWindow -= size;
    if (isWhole) stream.pending.shift();
    else stream.pending[0] = { bytes: bytes.subarray(size), isLast, trailers };
    return true;
  }

  receive(bytes: Uint8Array): void {
    this.input = this.input.length === 0 ? bytes : concat([this.input, bytes]);
    this.batch(() => {
      if (this.awaitsPreface) {
        if (this.input.length < PREFACE.length) return;
        this.input = this.input.subarray(PREFACE.length);
        this.awaitsPreface = false;
      }
      while (this.input.length >= HEADER_BYTES) {
        const { input } = this;
        const end = HEADER_BYTES + readUint(input, 0, 3);
        if (input.length < end) return;
        this.input = end === input.length ? EMPTY : input.subarray(end);
        this.handleFrame(
          input[3],
          input[4],
          readUint(input, 5, 4) & 0x7fffffff,
          input.subarray(HEADER_BYTES, end),
        );
      }
    });
  }

  private handleFrame(type: number, flags: number, id: number, body: Uint8Array): void {
    const isLast = (flags & END_STREAM) !== 0;
    switch (type) {
      case DATA:
        this.handleData(id, body, isLast);
        return;
      case HEADERS: {
        const fields = this.decoder.decode(body);
        (this.streams.get(id) ?? this.accept(id))?.listener?.headers(fields, isLast);
        return;
      }
      case RST_STREAM:
        this.streams.get(id)?.listener?.reset();
        this.streams.delete(id);
        return;
      case SETTINGS:
        if ((flags & ACK) !== 0) return;
        this.out.push(frame(SETTINGS, ACK, 0, EMPTY));
        this.isReady = true;
        return;
      case PING:
        if ((flags & ACK) === 0) this.out.push(frame(PING, ACK, 0, body));
        else this.isPinging = false;
        return;
      case WINDOW_UPDATE: {
        const increment = readUint(body, 0, 4);
        const stream = this.streams.get(id);
        if (id === 0) this.sendWindow += increment;
        else if (stream !== undefined) stream.sendWindow += increment;
        this.drain();
      }
    }
  }

  private accept(id: number): Http2Stream | null {
    if (this.host.opened === undefined) return null;
    const stream = new Http2Stream(this, id);
    this.streams.set(id, stream);
    stream.listener = this.host.opened(stream);
    return stream;
  }

  private handleData(id: number, body: Uint8Array, isLast: boolean): void {
    const stream = this.streams.get(id);
    this.unacked += body.length;
    if (this.unacked >= WINDOW / 4) {
      this.out.push(frame(WINDOW_UPDATE, 0, 0, u32(this.unacked)));
      this.unacked = 0;
    }
    if (stream !== undefined) {
      stream.unacked += body.length;
      if (stream.unacked >= WINDOW / 4 && !isLast) {
        this.out.push(frame(WINDOW_UPDATE, 0, id, u32(stream.unacked)));
        stream.unacked = 0;
      }
    }
    if (!this.isPinging) {
      this.isPinging = true;
      // Some proxies treat frequent pings as abuse unless a window update accompanies them.
      if (this.unacked > 0) this.out.push(frame(WINDOW_UPDATE, 0, 0, u32(this.unacked)));
      this.unacked = 0;
      this.out.push(frame(PING, 0, 0, BDP_PING));
    }
    stream?.listener?.data(body, isLast);
  }

  /** Removes a finished stream once its pending data is sent. */
  closeStream(stream: Http2Stream): void {
    stream.isClosed = true;
    if (stream.pending.length === 0) this.streams.delete(stream.id);
  }
}
