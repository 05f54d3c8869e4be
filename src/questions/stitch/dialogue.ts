/** Reads a TCP connection as its client saw it: what it asked last, what it received, and who closed first. */
import { TCP_ACK, TCP_FIN, TCP_RST } from "../../engine/wire/tcp.ts";
import { isSyn, type Packet } from "./connections.ts";
import { type Frames, SEGMENT } from "./frames.ts";
import { type Completeness, httpCompleteness, tlsCompleteness } from "./framing.ts";
import {
  DNS_PORT,
  HTTP_HEAD,
  HTTP_REQUEST,
  isHttpStatus,
  REDIS_COMMAND,
  TLS_CIPHER_CHANGE,
  TLS_CLOSE,
  TLS_DATA,
  TLS_HELLO,
  TLS_RECORD_PAIR,
} from "./messages.ts";
import type { Exchange } from "./outcome.ts";
import { acknowledged, MIN_RTO_NS } from "./segments.ts";

/** The statuses whose Content-Length announces no body. */
const BODILESS = [204, 304];
const CONTINUE = 100;
const DEMANDS = [HTTP_REQUEST, HTTP_HEAD, TLS_HELLO, REDIS_COMMAND];
/** TLS 1.3's Finished with its cipher change, and the settings of an HTTP/2 server, are at most this long. */
export const TLS_CONTROL_BYTES = 80;
const MAX_TICKET_BYTES = 600;
/** HTTP/2's SETTINGS acknowledgement, WINDOW_UPDATE, PING and GOAWAY, in a record of TLS 1.3 and of TLS 1.2. */
const SETTINGS_ACK_BYTES = [31, 38];
const HTTP2_CONTROL_BYTES = SETTINGS_ACK_BYTES.flatMap((empty) => [0, 4, 8, 17].map((body) => empty + body));
/** A client can also acknowledge data with a WINDOW_UPDATE and a PING in one record, as gRPC does. */
const HTTP2_UPKEEP_BYTES = [...HTTP2_CONTROL_BYTES, ...SETTINGS_ACK_BYTES.map((empty) => empty + 21)];

export const bytesOf = ({ detail }: Frames, { first, start, end }: Packet): number =>
  Math.min(detail[first], end - start);

/** Returns the segments with data for the peer's program, without TLS's closing alerts and HTTP/2's bookkeeping. */
export function payloadsOf(frames: Frames, packets: readonly Packet[]): Packet[] {
  const { message, timeNs } = frames;
  const control = new Set<number>();
  let replyNs = Number.NEGATIVE_INFINITY;
  return packets.filter((packet) => {
    const { first, isReply, start } = packet;
    if (bytesOf(frames, packet) <= 0 || isSyn(frames, first) || message[first] === TLS_CLOSE) return false;
    if (isReply) replyNs = timeNs[first];
    else if (message[first] === TLS_DATA && HTTP2_CONTROL_BYTES.includes(frames.detail[first]))
      if (timeNs[first] - replyNs < MIN_RTO_NS && !packet.isRepeat) control.add(start);
    return isReply || !control.has(start);
  });
}

export class Dialogue {
  readonly segments: readonly Packet[];
  readonly hasHandshake: boolean;
  readonly isTls: boolean;
  /** The first transmissions of the client's data, without the end of a TLS handshake. */
  readonly requests: readonly Packet[];
  /** The server's data that the client acknowledged, without TLS's session tickets, and the data that it did not. */
  readonly received: readonly Packet[];
  readonly unreceived: readonly Packet[];
  /** The requests that follow the last data that the client received. */
  readonly pending: readonly Packet[];
  /** The client's first FIN, RST or TLS close alert, or the server's if that reached the client before. */
  readonly close: Packet | undefined;
  private readonly isHttp2: boolean;
  /** The sequence number up to which the client acknowledged the server's data. */
  private readonly acked: number;
  private readonly frames: Frames;

  constructor(frames: Frames, exchange: Exchange) {
    const { flags, message, kind } = frames;
    this.frames = frames;
    this.segments = exchange.packets.filter(({ first }) => kind[first] === SEGMENT);
    this.hasHandshake = this.segments.length > 0 && isSyn(frames, this.segments[0].first);
    this.acked = acknowledged(frames, this.segments, true);
    const closes = this.segments.filter(({ first }) => (flags[first] & (TCP_FIN | TCP_RST)) !== 0);
    // A FIN that overtook lost data has not closed the connection for the client.
    const hasReached = (one: Packet): boolean =>
      !exchange.hasStopped(one) &&
      ((flags[one.first] & TCP_RST) !== 0 || one.start <= this.acked || !one.isRepeated) &&
      !this.segments.some(
        (data) => data.isReply && data.isRepeated && data.end > this.acked && data.start < one.start,
      );

    const payloads = payloadsOf(frames, this.segments);
    const sent = payloads.filter(({ isReply, isRepeat }) => !isReply && !isRepeat);
    this.isTls = sent.length > 0 && message[sent[0].first] === TLS_HELLO;
    this.isHttp2 =
      this.isTls && this.segments.some((one) => !one.isReply && this.hasLength(one, SETTINGS_ACK_BYTES));
    const finished = this.isTls ? sent.find(({ first }) => message[first] === TLS_CIPHER_CHANGE) : undefined;
    this.requests = sent.filter((one) => one !== finished || bytesOf(frames, one) > TLS_CONTROL_BYTES);
    const replies = payloads.filter(({ isReply, isRepeat }) => isReply && !isRepeat);
    const tickets =
      finished === undefined ? [] : this.ticketsOf(replies.filter(({ ack }) => ack > finished.start));
    const responses = this.withoutHttp2Control(
      replies.filter((one) => !tickets.includes(one)),
      sent[0],
    );
    // Without a later segment from the client, as at the end of a capture, nothing says that data was not received.
    const isReceived = (one: Packet): boolean =>
      one.start < this.acked || (!closes.some(({ isReply }) => !isReply) && !exchange.hasStopped(one));
    this.received = responses.filter(isReceived);
    this.unreceived = replies.filter((one) => !isReceived(one));
    const answered =
      this.received.findLast(({ first }) => message[first] !== CONTINUE)?.ack ?? Number.NEGATIVE_INFINITY;
    // The client acknowledges a response that the captures missed. A SYN and a FIN each take one sequence number.
    const shown = this.segments.reduce((most, { isReply, end }) => (isReply ? Math.max(most, end) : most), 0);
    this.pending = this.acked > shown + 1 ? [] : this.requests.filter(({ start }) => start >= answered);

    // The peer often answers a close alert with its FIN before the alert's sender gets to send its own.
    const alert = this.isTls ? this.closeAlert(payloads) : undefined;
    this.close = this.segments.find(
      (one) =>
        (one === alert || (flags[one.first] & (TCP_FIN | TCP_RST)) !== 0) &&
        (!one.isReply || hasReached(one)),
    );
  }

  /** The client's last request. In HTTP/2, a client that gives up first cancels its stream or says goodbye. */
  get lastRequest(): Packet | undefined {
    const isRequest = (one: Packet): boolean => !(this.isHttp2 && this.hasLength(one, HTTP2_UPKEEP_BYTES));
    return this.pending.findLast(isRequest) ?? this.requests.at(-1);
  }

  /** Inside TLS, the client's last turn is about as long as an earlier request to which the server responded. */
  get repeatsRequest(): boolean {
    const { frames, pending, requests, firstTlsRequest } = this;
    const [request] = pending;
    if (request === undefined || firstTlsRequest === undefined) return false;
    if (this.isHttp2 && this.hasLength(request, HTTP2_UPKEEP_BYTES)) return false;
    const bytes = bytesOf(frames, request);
    return requests
      .slice(requests.indexOf(firstTlsRequest), -pending.length)
      .some((one) => bytesOf(frames, one) <= 2 * bytes && bytes <= 2 * bytesOf(frames, one));
  }

  /** Other protocols than HTTP/2 use short messages as acknowledgements, and expect no response to them. */
  get repeatsHttpRequest(): boolean {
    return this.repeatsRequest && (this.isHttp2 || bytesOf(this.frames, this.pending[0]) > TLS_CONTROL_BYTES);
  }

  /** The client's last turn starts with a message to which every server responds, or is a part of a TLS handshake. */
  get isResponseOwed(): boolean {
    const [request] = this.pending;
    if (request === undefined) return false;
    if (this.isTls && this.firstTlsRequest === undefined) return true;
    const { message } = this.frames;
    return DEMANDS.includes(message[request.first]) || this.frames.formOf(request.first).dport === DNS_PORT;
  }

  /** The client's first request inside TLS, if it has sent one. */
  get firstTlsRequest(): Packet | undefined {
    const { message } = this.frames;
    if (!this.isTls) return undefined;
    return this.requests.find(
      ({ first }) => message[first] >= TLS_CIPHER_CHANGE && message[first] <= TLS_RECORD_PAIR,
    );
  }

  get isHttp(): boolean {
    return this.requests.some(({ first }) => this.frames.message[first] === HTTP_REQUEST);
  }

  /** Judges the last response by the bytes before the sequence number `end`. Returns null in an unknown protocol. */
  completenessAt(end = this.acked): Completeness | null {
    const { frames, received } = this;
    const { message } = frames;
    if (this.isTls) return tlsCompleteness(frames, received, end);
    const head = received.findLast(({ first }) => isHttpStatus(message[first]))?.first;
    if (head === undefined) return null;
    if (BODILESS.includes(message[head])) return "whole";
    const parts = received.slice(received.findIndex(({ first }) => first === head));
    const request = this.requests.findLast(
      ({ first, start }) => message[first] !== 0 && start < parts[0].ack,
    );
    if (request === undefined || message[request.first] !== HTTP_REQUEST) return null;
    return httpCompleteness(frames, parts, end);
  }

  /** Reports whether the client answered the SYN-ACK with anything but a bare RST. */
  get isEstablished(): boolean {
    return this.segments.some(({ isReply, first }) => !isReply && (this.frames.flags[first] & TCP_ACK) !== 0);
  }

  /** Returns the first alert that ends its sender's data. Two bytes of data look the same in TLS 1.3. */
  private closeAlert(payloads: readonly Packet[]): Packet | undefined {
    const { frames } = this;
    const ends = [false, true].map(
      (side) => payloads.findLast(({ isReply, isRepeat }) => isReply === side && !isRepeat)?.start ?? 0,
    );
    const request = this.pending.at(-1);
    // A client that closes right behind a real request may still read the response.
    const isHalfClose = ({ first }: Packet): boolean =>
      request !== undefined &&
      bytesOf(frames, request) > TLS_CONTROL_BYTES &&
      frames.timeNs[first] - frames.timeNs[request.first] < MIN_RTO_NS;
    return this.segments.find(
      (one) =>
        frames.message[one.first] === TLS_CLOSE &&
        one.start > ends[Number(one.isReply)] &&
        (one.isReply ? one.start <= this.acked : !isHalfClose(one)),
    );
  }

  private hasLength({ first }: Packet, lengths: readonly number[]): boolean {
    return this.frames.message[first] === TLS_DATA && lengths.includes(this.frames.detail[first]);
  }

  /** An HTTP/2 server sends its settings whether it responds or not. The client's acknowledgement gives them away. */
  private withoutHttp2Control(replies: Packet[], hello: Packet): Packet[] {
    const { message, detail } = this.frames;
    if (!this.isHttp2) return replies;
    const settings = replies.find(({ first, ack }) => message[first] === TLS_DATA && ack > hello.end);
    return replies.filter((one) =>
      one === settings ? detail[one.first] > TLS_CONTROL_BYTES : !this.hasLength(one, HTTP2_CONTROL_BYTES),
    );
  }

  /** After the handshake of TLS 1.3, OpenSSL sends two session tickets of equal length. They look like a response. */
  private ticketsOf([one, other]: readonly Packet[]): Packet[] {
    const { message, detail } = this.frames;
    if (one === undefined) return [];
    if (message[one.first] === TLS_RECORD_PAIR) return detail[one.first] <= 2 * MAX_TICKET_BYTES ? [one] : [];
    const isPair = other !== undefined && detail[one.first] === detail[other.first];
    return isPair && detail[one.first] <= MAX_TICKET_BYTES ? [one, other] : [];
  }
}
