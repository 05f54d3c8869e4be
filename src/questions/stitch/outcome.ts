/** Decides how a connection ended, and which packet shows it. */
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN } from "../../engine/wire/tcp.ts";
import { type Connection, isSignal, isSyn, type Packet, sentBy } from "./connections.ts";
import type { Culprit } from "./culprit.ts";
import { payloadsOf } from "./dialogue.ts";
import { type Frames, PING, REJECTION, SEGMENT } from "./frames.ts";
import type { Routes } from "./routes.ts";
import { acknowledged, MIN_RTO_NS } from "./segments.ts";
import type { Symptom } from "./symptoms.ts";
import type { Outcome } from "./types.ts";

const STALL_TRANSMISSIONS = 3;

export interface Ending {
  readonly outcome: Outcome;
  /** Null without a failure. */
  readonly key: Packet | null;
  /** The first transmission of stalled TCP data. The key can be a later one. */
  readonly original?: Packet;
  /** The frame of a reply that reached the client from an endpoint that it had not called. */
  readonly strayFrame?: number | undefined;
  readonly reason?: string;
}

const ANSWERED: Ending = { outcome: "answered", key: null };
const UNKNOWN: Ending = { outcome: "unknown", key: null };

export class Exchange {
  readonly packets: readonly Packet[];
  /** The first packet from the client, if any was captured. */
  readonly request: Packet | undefined;
  ending: Ending;
  culprit: Culprit | null = null;
  suspicion: Symptom | null = null;
  /** The first packet from the server that is no RST and no error. */
  readonly reply: Packet | undefined;
  private readonly frames: Frames;
  private readonly routes: Routes;

  constructor(frames: Frames, routes: Routes, { packets, isRewritten }: Connection) {
    this.frames = frames;
    this.routes = routes;
    this.packets = packets;
    this.request = packets.find(({ isReply, first }) => !isReply && frames.kind[first] < REJECTION);
    this.reply = packets.find(({ isReply, first }) => isReply && !isSignal(frames, first));
    const ending = isRewritten ? UNKNOWN : (this.brokenTransfer() ?? this.openingEnding());
    this.ending = ending === ANSWERED ? (this.brokenHandshake() ?? this.tailEnding()) : ending;
  }

  /** Returns the last datagrams or pings of one direction that all stopped, so that nothing shows a recovery. */
  stoppedTail(): Packet[] {
    const { frames, packets } = this;
    if (frames.kind[packets[0].first] === SEGMENT) return [];
    const [requests, replies] = [false, true].map((side) => {
      const sent = sentBy(frames, packets, side);
      return sent.slice(sent.findLastIndex((packet) => !this.hasStopped(packet)) + 1);
    });
    return replies.length > requests.length ? replies : requests;
  }

  /** Reports whether a packet was seen as near to its receiver as the captures reach, or is known to have arrived. */
  hasArrived(packet: Packet): boolean {
    return packet.isConfirmed || this.arrivalOf(packet) !== undefined;
  }

  /** Reports whether a packet was lost on a link, or entered a machine on its path and did not leave it. */
  hasStopped(packet: Packet): boolean {
    if (packet.missingAt >= 0) return true;
    const isReceiverKnown = (packet.isReply ? this.request : this.reply) !== undefined;
    return isReceiverKnown && this.frames.directionOf(packet.last) === "in" && !this.hasArrived(packet);
  }

  /** Returns the frame that shows a packet where those of the opposite direction start. */
  private arrivalOf(packet: Packet): number | undefined {
    const { frames } = this;
    const home = (packet.isReply ? this.request : this.reply)?.first;
    if (home === undefined || packet.missingAt >= 0) return undefined;
    const { src, saddr, tunnel } = frames.formOf(home);
    return packet.path.findLast((frame) => {
      const form = frames.formOf(frame);
      // An error about the outer packet of a tunnel goes to the tunnel's end, and not to the client.
      if (form.dst !== src || (form.tunnel === null && form.outerDaddr !== saddr)) return false;
      if (frames.fileOf(frame) !== frames.fileOf(home))
        return frames.directionOf(home) === "in" && this.isOwn(frame);
      if (tunnel === null && form.tunnel !== null && frames.directionOf(home) === "in") return false;
      // A machine that received the request must pass the reply on, except on its loopback interface.
      const isLoopback = frames.place[packet.first] === frames.place[home] && packet.path.length === 1;
      return (
        frames.directionOf(home) !== "in" ||
        frames.directionOf(frame) === "out" ||
        (isLoopback && this.request!.path.length === 1)
      );
    });
  }

  private isOwn(frame: number): boolean {
    return this.routes.owns(this.frames.fileOf(frame), this.frames.formOf(frame).daddr);
  }

  private tailEnding(): Ending {
    const tail = this.stoppedTail();
    return tail.length >= STALL_TRANSMISSIONS ? { outcome: "stalled", key: tail[0] } : ANSWERED;
  }

  /** A server that only repeats its SYN-ACK has not accepted the connection, even if the client has. */
  private brokenHandshake(): Ending | null {
    const { frames, packets, reply } = this;
    if (!reply?.isRepeated) return null;
    const replies = sentBy(frames, packets, true);
    const isOpen = replies.some(({ first }) => (frames.flags[first] & TCP_SYN) === 0);
    if (isOpen || replies.length < STALL_TRANSMISSIONS) return null;
    const acks = sentBy(frames, packets, false).filter(({ first }) => !isSyn(frames, first));
    // A client that has given up resets the SYN-ACK that gets through.
    if (acks.length === 0)
      return packets.some(({ isReply, first }) => !isReply && isSignal(frames, first)) ? null : UNKNOWN;
    // Lost SYN-ACKs explain the repeats before the first acknowledgement.
    if (acks.length < STALL_TRANSMISSIONS) return null;
    return acks.every((ack) => this.hasStopped(ack)) ? { outcome: "stalled", key: acks[0] } : UNKNOWN;
  }

  /** Finds TCP data that stalled or was reset. Data that never arrived explains more than data whose acknowledgements did not. */
  private brokenTransfer(): Ending | null {
    const { frames, packets } = this;
    const isReset = ({ first }: Packet): boolean => (frames.flags[first] & TCP_RST) !== 0;
    if (!packets.some((packet) => packet.isRepeat || isReset(packet))) return null;
    // A client may close with a RST once it has the response, but a server's RST leaves a request without one.
    const acks = packets.filter((packet) => !(packet.isReply && isReset(packet)));
    for (const sent of this.unacknowledged(acks)) {
      const [key] = sent;
      const after = packets.slice(packets.indexOf(key));
      const reset = after.findIndex(
        (one) => one.isReply !== key.isReply && isReset(one) && !this.hasStopped(one),
      );
      const stall = after.indexOf(sent[STALL_TRANSMISSIONS - 1]);
      if (stall >= 0 && (reset < 0 || stall < reset)) return this.stallOf(sent);
      // A client that has closed resets what still arrives, such as TLS's closing alert.
      const hasClosed =
        key.isReply &&
        packets.some(({ isReply, first }) => !isReply && (frames.flags[first] & TCP_FIN) !== 0);
      if (reset >= 0 && !hasClosed) return { outcome: "reset", key };
    }
    const unheard = this.unacknowledged(acks.filter((packet) => !this.hasStopped(packet)));
    // A client that closes at once has its response, even if the server never hears of that.
    const isDone = ([reply]: Packet[]): boolean =>
      reply.isReply &&
      packets.some(
        ({ isReply, first, ack }) =>
          !isReply &&
          (frames.flags[first] & TCP_FIN) !== 0 &&
          ack >= reply.end &&
          frames.timeNs[first] - frames.timeNs[reply.last] < MIN_RTO_NS,
      );
    const sent = unheard.find((one) => one.length >= STALL_TRANSMISSIONS && !isDone(one));
    return sent === undefined ? null : this.stallOf(sent);
  }

  /** A place that a retransmission passed, as after path MTU discovery, is not where the data stalls. */
  private stallOf(sent: readonly Packet[]): Ending {
    const { place } = this.frames;
    let [key] = sent;
    for (const repeat of sent) {
      const stop = place[key.last];
      if (place[repeat.last] !== stop && repeat.path.some((frame) => place[frame] === stop)) key = repeat;
    }
    return { outcome: "stalled", key, original: sent[0] };
  }

  /** Returns the transmissions of the first byte that `acks` do not cover, for each direction that has one. The earlier is first. */
  private unacknowledged(acks: readonly Packet[]): Packet[][] {
    const { frames } = this;
    const payloads = payloadsOf(frames, this.packets);
    const directions = [false, true].map((side) => {
      const acked = acknowledged(frames, acks, side);
      const open = payloads.filter((packet) => packet.isReply === side && packet.end > acked);
      const lowest = open.reduce((least, { start }) => Math.min(least, start), Number.POSITIVE_INFINITY);
      return open.filter(({ start }) => start <= Math.max(lowest, acked));
    });
    return directions
      .filter(({ length }) => length > 0)
      .sort(([a], [b]) => frames.timeNs[a.first] - frames.timeNs[b.first]);
  }

  /** Decides whether the client got a reply. */
  private openingEnding(): Ending {
    const { frames, packets, request } = this;
    if (frames.kind[packets[0].first] === REJECTION) return { outcome: "refused", key: packets[0] };
    if (request === undefined) return packets.every(({ missingAt }) => missingAt >= 0) ? UNKNOWN : ANSWERED;
    const requests = sentBy(frames, packets, false);
    const hasHandshake = isSyn(frames, request.first);
    if (hasHandshake && requests.some(({ first }) => (frames.flags[first] & TCP_ACK) !== 0)) return ANSWERED;

    const attempts = requests.filter(({ first }) => isSyn(frames, first) || frames.kind[first] === PING);
    const replies = packets.filter(({ isReply, first }) => isReply && frames.kind[first] <= REJECTION);
    const arrivals = replies.flatMap((packet) => this.arrivalOf(packet) ?? []);
    const isFromCalled = (frame: number): boolean =>
      frames.formOf(frame).src === frames.formOf(request.first).dst;
    // A capture sees a reply before the firewall does. A client that repeats its SYN has not received it.
    const firstNs = frames.timeNs[arrivals.find(isFromCalled) ?? request.first];
    const isIgnored =
      hasHandshake && frames.timeNs[attempts.at(-1)?.first ?? request.first] > firstNs + MIN_RTO_NS;
    const heard = arrivals.filter(isFromCalled);
    const answers = heard.filter((frame) => !isSignal(frames, frame));
    if ((answers.length > 0 && !isIgnored) || replies.some(({ isConfirmed }) => isConfirmed)) return ANSWERED;
    if (heard.length > answers.length) return { outcome: "refused", key: request };

    const strayFrame = arrivals.find((frame) => !isFromCalled(frame) && frames.kind[frame] !== REJECTION);
    // An ICMP error that did not get back says less than the request that caused it.
    const reply = this.reply ?? replies.find(({ first }) => frames.kind[first] !== REJECTION);
    // Pings repeat anyway, and their replies may return on a path without a capture.
    const isRepeated = attempts.length > 1 && (hasHandshake || reply === undefined);
    const isLost =
      requests.some(({ missingAt }) => missingAt >= 0) || replies.some((packet) => this.hasStopped(packet));
    if (isRepeated || isLost || strayFrame !== undefined)
      return { outcome: "unanswered", key: reply ?? request, strayFrame };
    return UNKNOWN;
  }
}
