/** Judges the connections that the network answered by what their clients experienced. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { TCP_FIN, TCP_RST } from "../../engine/wire/tcp.ts";
import { isSignal, type Packet, sentBy } from "./connections.ts";
import { bytesOf, Dialogue, TLS_CONTROL_BYTES } from "./dialogue.ts";
import { forgeryOf } from "./forgery.ts";
import { DATAGRAM, type Frames, REJECTION, SEGMENT } from "./frames.ts";
import { alertText, isHttpStatus, LAST_CHUNK, TLS_ALERT, TLS_CLOSE } from "./messages.ts";
import type { Ending, Exchange } from "./outcome.ts";
import type { Routes } from "./routes.ts";
import type { Symptom } from "./symptoms.ts";

/** A client that closes sooner has cancelled its request, as a benchmark does at its end, or has not waited at all. */
const MIN_TIMEOUT_NS = 400 * MS;
/** Where no response may be due, a shorter silence means nothing. A window that is closed for less is flow control. */
const MIN_WAIT_NS = SEC;

/** Changes the `ending` of the answered connections that failed for their client, and sets `suspicion` if that is unclear. */
export function judgeExperience(frames: Frames, routes: Routes, exchanges: readonly Exchange[]): void {
  const serverOf = ({ request }: Exchange): number => frames.formOf(request!.first).dst;
  const answered = exchanges.filter(({ ending, request }) => ending.outcome === "answered" && request);
  const responders = new Set(
    answered
      .filter(({ packets }) => packets.some((one) => one.isReply && bytesOf(frames, one) > 0))
      .map(serverOf),
  );
  for (const exchange of answered) {
    const kind = frames.kind[exchange.request!.first];
    if (kind === DATAGRAM) exchange.ending = lateDatagram(frames, exchange) ?? exchange.ending;
    if (kind !== SEGMENT) continue;
    const client = new Client(frames, exchange, responders.has(serverOf(exchange)));
    const failure = client.forgedReset(routes) ?? client.tlsFailure() ?? client.gaveUp() ?? client.cutOff();
    if (failure === null) exchange.suspicion = client.suspicion();
    else exchange.ending = failure;
  }
}

/** A client that has closed its socket rejects the reply with an ICMP error. */
function lateDatagram(frames: Frames, { packets, request }: Exchange): Ending | null {
  const replies = packets.filter(({ isReply, first }) => isReply && frames.kind[first] === DATAGRAM);
  const errors = packets.filter(({ isReply, first }) => !isReply && frames.kind[first] === REJECTION);
  if (replies.length === 0 || errors.length < replies.length) return null;
  const isLate = frames.timeNs[replies[0].last] - frames.timeNs[request!.first] >= MIN_TIMEOUT_NS;
  return isLate ? abandoned(request!, "the response came after the client had closed its socket") : null;
}

const abandoned = (key: Packet, reason: string): Ending => ({ outcome: "abandoned", key, reason });

class Client {
  private readonly frames: Frames;
  private readonly exchange: Exchange;
  private readonly dialogue: Dialogue;
  /** The server sent data in this connection or in another. */
  private readonly hasResponder: boolean;

  constructor(frames: Frames, exchange: Exchange, hasResponder: boolean) {
    this.frames = frames;
    this.exchange = exchange;
    this.dialogue = new Dialogue(frames, exchange);
    this.hasResponder = hasResponder;
  }

  /** Finds a RST from the path that ended the connection while both ends had it open. */
  forgedReset(routes: Routes): Ending | null {
    const { frames, exchange } = this;
    const { segments } = this.dialogue;
    let forged: Packet | undefined;
    for (const [i, one] of segments.entries()) {
      if ((frames.flags[one.first] & (TCP_FIN | TCP_RST)) === 0) continue;
      if (!isSignal(frames, one.first) || forgeryOf(frames, routes, exchange, one) === null) break;
      // An end that ignores the RST goes on to acknowledge what follows it.
      const isIgnored = segments.some(
        (later, j) => j > i && later.isReply === one.isReply && later.isConfirmed && !later.isRepeat,
      );
      if (isIgnored || exchange.hasStopped(one)) continue;
      if (forged === undefined || (one.isReply && !forged.isReply)) forged = one;
    }
    return forged === undefined ? null : { outcome: "reset", key: forged };
  }

  tlsFailure(): Ending | null {
    const { message } = this.frames;
    if (!this.dialogue.isTls) return null;
    for (const key of this.dialogue.segments) {
      const { first, isReply } = key;
      if (isReply && isHttpStatus(message[first]))
        return { outcome: "aborted", key, reason: "the server answered TLS with plain HTTP" };
      if (message[first] < TLS_ALERT) continue;
      const reason = `the ${isReply ? "server" : "client"} sent ${alertText(message[first])}`;
      return { outcome: "aborted", key, reason };
    }
    return null;
  }

  /** Finds a client that waited, and closed without its response. What arrives after that does not help it. */
  gaveUp(): Ending | null {
    const { frames, dialogue } = this;
    const { close, pending, requests, unreceived, segments, isTls } = dialogue;
    if (close === undefined || close.isReply) return null;
    const hasWaited = (since: Packet | undefined): boolean =>
      since !== undefined && this.nsBetween(since, close) >= MIN_TIMEOUT_NS;
    if (dialogue.hasHandshake && !dialogue.isEstablished) {
      if (!hasWaited(segments[0])) return null;
      const key = segments.find((one) => this.exchange.hasStopped(one)) ?? segments[0];
      return abandoned(key, "the SYN-ACK came after the client had given up");
    }

    const missed = unreceived.filter((one) => !isTls || bytesOf(frames, one) > TLS_CONTROL_BYTES);
    const lost = missed.find((one) => this.exchange.hasStopped(one) && hasWaited(one));
    if (lost !== undefined)
      return { outcome: "stalled", key: lost, reason: "the client gave up before the lost data got through" };
    // The timeout of the first request includes the handshakes.
    const isFirst = isTls
      ? dialogue.firstTlsRequest === undefined || pending[0] === dialogue.firstTlsRequest
      : pending[0] === requests[0] && dialogue.isResponseOwed;
    if (!hasWaited(isFirst && pending.length > 0 ? segments[0] : dialogue.lastRequest)) return null;
    if (pending.length > 0 && (this.isOwed() || missed.length > 0)) {
      const key = pending.find((one) => one.isRepeated && this.exchange.hasStopped(one));
      if (key !== undefined && this.wasHeldUp(key))
        return { outcome: "stalled", key, reason: "the client gave up before the lost data got through" };
      const what = missed.length > 0 ? "before the response came" : "without a response";
      return abandoned(pending[0], `the client closed the connection ${what}${isTls ? ", inside TLS" : ""}`);
    }
    // A client may leave a stream of unknown length at any time, so only a silence shows that it waited for more.
    const isStream = isTls || this.hasUnknownLength();
    const isCutShort =
      (dialogue.completenessAt() === "cut" && (!isStream || hasWaited(dialogue.received.at(-1)))) ||
      (missed.length > 0 && (isTls || dialogue.isHttp));
    if (!isCutShort) return null;
    const key = missed.find((one) => this.exchange.hasStopped(one)) ?? dialogue.received.at(-1) ?? missed[0];
    return abandoned(key, "the client closed the connection before the end of the response");
  }

  /** Finds a server that closed while it owed a response, or the rest of one. */
  cutOff(): Ending | null {
    const { frames, dialogue } = this;
    const { close, pending, segments } = dialogue;
    if (!close?.isReply) return null;
    const isReset = isSignal(frames, close.first);
    const isTruncated = dialogue.completenessAt(this.endOfResponses(close)) === "cut";
    // A server that closes an unused connection later only enforces its idle timeout.
    const isTurnedAway =
      dialogue.hasHandshake &&
      dialogue.requests.length + dialogue.received.length === 0 &&
      this.nsBetween(segments[0], close) < MIN_WAIT_NS;
    if (!isTruncated && !((isTurnedAway || this.isOwed()) && dialogue.unreceived.length === 0)) return null;
    const where = dialogue.isTls ? "in the middle of a TLS record" : "before the end of its HTTP response";
    const what = isTruncated ? where : "without a response";
    return {
      outcome: isReset ? "reset" : "aborted",
      key: isTruncated ? dialogue.received.at(-1)! : (pending[0] ?? segments[0]),
      reason: `${isReset ? "a RST from the server's side ended" : "the server closed"} the connection ${what}`,
    };
  }

  /** Returns what looks like a failure, although healthy programs can do the same. */
  suspicion(): Symptom | null {
    const { frames, dialogue } = this;
    const { close, pending, received, segments } = dialogue;
    const window = this.closedWindow();
    if (window !== undefined)
      return {
        text: "the receiver stopped reading, and its TCP window stayed at 0",
        label: "a closed TCP window",
        frame: window.first,
        isDoubt: true,
      };
    if (close?.isReply) {
      // A client that ignores the RST goes on, and closes in the normal way.
      const hasFin = segments.some(({ first }) => (frames.flags[first] & TCP_FIN) !== 0);
      const hasAlert = segments.some(({ first }) => frames.message[first] === TLS_CLOSE);
      const frame = close.first;
      if (!hasFin && !hasAlert)
        return {
          text: "a RST from the server's side ended the connection",
          label: "a RST from the server",
          frame,
          // TLS hides whether the response was complete. After a silence, the RST only ends an idle connection.
          isDoubt: dialogue.isTls && this.nsBetween(received.at(-1) ?? close, close) < MIN_WAIT_NS,
        };
      if (received.length > 0) return this.unprovenEnd(close, hasAlert);
      if (pending.length === 0 || !dialogue.hasHandshake) return null;
      return {
        text: "the server closed the connection without a response",
        label: "no response",
        frame,
        isDoubt: false,
      };
    }
    const request = pending.at(-1);
    if (request === undefined || (dialogue.isTls && bytesOf(frames, request) <= TLS_CONTROL_BYTES))
      return dialogue.isTls ? this.silenceInTls() : this.silenceInHttp();
    // In a dialogue, the client may have the last word. It is only suspicious if the client then waits and gives up.
    const isOwed = this.isOwed();
    if (!isOwed && (!dialogue.hasHandshake || (received.length > 0 && close === undefined))) return null;
    const { first, count } = frames.files[frames.fileOf(request.first)];
    const waitNs = frames.timeNs[close?.first ?? first + count - 1] - frames.timeNs[request.first];
    if (waitNs < (dialogue.isTls && close !== undefined ? MIN_TIMEOUT_NS : MIN_WAIT_NS)) return null;
    const isDoubt = isOwed || (received.length > 0 && pending.length === 1 && this.wasEachAnswered());
    return {
      text: "the client sent data, and no response followed",
      label: "no response",
      frame: request.last,
      isDoubt,
    };
  }

  /** Returns the sequence number at which the server's data stops, if the server closed first. */
  private endOfResponses(close: Packet): number {
    if (this.frames.message[close.first] === TLS_CLOSE) return close.start;
    if (!isSignal(this.frames, close.first)) return close.end - 1;
    return this.dialogue.segments.reduce(
      (most, { isReply, end }) => (isReply ? Math.max(most, end) : most),
      0,
    );
  }

  /** Names a server that closed first, after a response whose end the capture does not show. */
  private unprovenEnd(close: Packet, hasAlert: boolean): Symptom | null {
    const { dialogue } = this;
    const isClean = dialogue.isTls && hasAlert && this.frames.message[close.first] === TLS_CLOSE;
    if (isClean || dialogue.completenessAt(this.endOfResponses(close)) !== "hidden") return null;
    const [how, label] = dialogue.isTls
      ? [" with no visible close alert, and TLS hides", "a server that closed without a TLS alert"]
      : [", and the snap length hides", "a response whose end was not captured"];
    const text = `the server closed first${how} whether its response was complete`;
    return { text, label, frame: close.first, isDoubt: false };
  }

  private hasUnknownLength(): boolean {
    const { message, unknownLengths } = this.frames;
    const response = this.dialogue.received.findLast(({ first }) => isHttpStatus(message[first]));
    return response !== undefined && unknownLengths.has(response.first);
  }

  /** A response without a Content-Length shows its end only if its last chunk was captured. */
  private silenceInHttp(): Symptom | null {
    const { close, received } = this.dialogue;
    if (close === undefined || !this.hasUnknownLength()) return null;
    if (this.dialogue.completenessAt() === "cut")
      return {
        text: "the client closed before the last chunk, which is a timeout or the end of its interest in a stream",
        label: "an unfinished response",
        frame: close.first,
        isDoubt: false,
      };
    const last = received.at(-1)!;
    if (this.frames.tail[last.first] === LAST_CHUNK || this.nsBetween(last, close) < MIN_WAIT_NS) return null;
    const text =
      "the client closed after a silence, and the capture does not show whether its response was complete";
    return {
      text,
      label: "a silence after a response of unknown length",
      frame: close.first,
      isDoubt: false,
    };
  }

  /** TLS hides whether a client that closes after a silence had its whole response, and only kept the connection. */
  private silenceInTls(): Symptom | null {
    const { frames, dialogue } = this;
    const { close, received, requests, firstTlsRequest: request } = dialogue;
    const last = received.at(-1);
    if (request === undefined || close === undefined || last === undefined) return null;
    if (this.nsBetween(last, close) < MIN_TIMEOUT_NS) return null;
    const isShort = (one: Packet): boolean => bytesOf(frames, one) <= TLS_CONTROL_BYTES;
    const isDoubt =
      (!isShort(requests.at(-1)!) && received.every((one) => one.ack <= request.start || isShort(one))) ||
      (dialogue.pending.length === 1 &&
        dialogue.repeatsRequest &&
        this.nsBetween(dialogue.pending[0], close) >= MIN_TIMEOUT_NS);
    const text = "the client closed after a silence inside TLS, which is a hang or an idle connection";
    return { text, label: "a silence inside TLS", frame: close.first, isDoubt };
  }

  /** A response is due by the protocol, after the first request inside TLS or one like it, or from a server that responds to others. */
  private isOwed(): boolean {
    const { pending, received, isResponseOwed, firstTlsRequest, hasHandshake } = this.dialogue;
    if (isResponseOwed || pending.length === 0) return isResponseOwed;
    // A stream of messages in one direction, such as syslog, is no request.
    if (
      this.nsBetween(pending[0], this.dialogue.lastRequest!) >= MIN_WAIT_NS &&
      !pending.some(({ isRepeated }) => isRepeated)
    )
      return false;
    return (
      pending[0] === firstTlsRequest ||
      this.dialogue.repeatsHttpRequest ||
      (hasHandshake && this.hasResponder && received.length === 0 && pending.length === 1)
    );
  }

  private wasEachAnswered(): boolean {
    const { requests, received } = this.dialogue;
    const acks = new Set(received.map(({ ack }) => ack));
    return (
      requests.length > 1 && (this.dialogue.isTls || requests.slice(0, -1).every(({ end }) => acks.has(end)))
    );
  }

  /** Reports whether the loss of a request took most of the time that the client waited. */
  private wasHeldUp(request: Packet): boolean {
    const { segments, close } = this.dialogue;
    const ack = segments.find(({ isReply, ack }) => isReply && ack >= request.end);
    return ack === undefined || 2 * this.nsBetween(request, ack) > this.nsBetween(request, close!);
  }

  private closedWindow(): Packet | undefined {
    const { frames } = this;
    if (frames.zeroWindows.size === 0) return undefined;
    for (const side of [false, true]) {
      const sent = sentBy(frames, this.dialogue.segments, side);
      const closed = sent[sent.findLastIndex(({ first }) => !frames.zeroWindows.has(first)) + 1];
      if (closed !== undefined && this.nsBetween(closed, sent.at(-1)!) >= MIN_WAIT_NS) return closed;
    }
    return undefined;
  }

  private nsBetween(earlier: Packet, later: Packet): number {
    return this.frames.timeNs[later.first] - this.frames.timeNs[earlier.first];
  }
}
