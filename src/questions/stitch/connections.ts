/** Groups packets into connections. A packet ties together all the endpoints that it had on its path. */
import { SEC } from "../../engine/sim/sim.ts";
import { TCP_ACK, TCP_RST, TCP_SYN } from "../../engine/wire/tcp.ts";
import { DATAGRAM, type Form, type Frames, PING, PONG, REJECTION, SEGMENT } from "./frames.ts";
import { WordTable } from "./word-table.ts";

const FIRST_UNPRIVILEGED_PORT = 1024;
/** A packet from an endpoint that nobody called can be the reply to a request that is at most this old. */
const STRAY_REPLY_NS = 2 * SEC;

/** A packet on its path. Where offloads split or merged a TCP segment, each part that travelled alone is one. */
export class Packet {
  /** Its frames in path order, without fragments after the first. */
  readonly path: readonly number[];
  readonly isReply: boolean;
  /** The parts of an offloaded segment share it. */
  id: number;
  /** Its range of TCP sequence numbers, relative and without wrap-around, and the number that it acknowledges. */
  start = 0;
  end = 0;
  ack = 0;
  /** An earlier or a later packet has some of the same sequence numbers. */
  isRepeat = false;
  isRepeated = false;
  /** The receiver's reaction proves that it arrived. */
  isConfirmed = false;
  /** The file that witnesses its loss, or -1. */
  missingAt = -1;

  constructor(id: number, path: readonly number[], isReply: boolean) {
    this.id = id;
    this.path = path;
    this.isReply = isReply;
  }

  get first(): number {
    return this.path[0];
  }

  get last(): number {
    return this.path[this.path.length - 1];
  }
}

export interface Connection {
  /** In the order in which they were first seen. */
  packets: Packet[];
  /** The client's initial sequence number, if the handshake was captured. */
  readonly isn: number | null;
  hasReply: boolean;
  /** A middlebox changes its sequence numbers, so its frames cannot be joined. */
  isRewritten: boolean;
}

/** Which connection last used a pair of endpoints, and which of the two is on the client's side. */
interface Binding {
  readonly connection: Connection;
  readonly client: number;
}

interface Match {
  readonly connection: Connection;
  readonly isReply: boolean;
}

export const isSyn = ({ flags }: Frames, frame: number): boolean =>
  (flags[frame] & (TCP_SYN | TCP_ACK)) === TCP_SYN;

/** Reports whether a frame is a RST or an ICMP error, which any box on the path can have sent. */
export const isSignal = ({ flags, kind }: Frames, frame: number): boolean =>
  kind[frame] >= REJECTION || (flags[frame] & TCP_RST) !== 0;

/** Returns the packets of one side, without RSTs and ICMP errors. */
export const sentBy = (frames: Frames, packets: readonly Packet[], isServer: boolean): Packet[] =>
  packets.filter(({ isReply, first }) => isReply === isServer && !isSignal(frames, first));

export const passesFile = (frames: Frames, { path }: Packet, file: number): boolean =>
  path.some((frame) => frames.fileOf(frame) === file);

/** `paths` are in time order. Packet IDs count from 1. */
export function connectionsOf(frames: Frames, paths: readonly (readonly number[])[]): Connection[] {
  const tracker = new Tracker(frames);
  for (let i = 0; i < paths.length; i++) tracker.add(i + 1, paths[i]);
  markRewritten(frames, tracker.connections);
  return tracker.connections;
}

class Tracker {
  readonly connections: Connection[] = [];
  private readonly frames: Frames;
  private readonly bindings = new Map<number, Binding>();
  /** The latest request from each endpoint, as long as its connection had no reply. */
  private readonly calls = new Map<number, { connection: Connection; frame: number }>();
  /** The connections that consist only of errors, by their pair of endpoints. */
  private readonly unsent = new Map<number, Connection>();

  constructor(frames: Frames) {
    this.frames = frames;
  }

  add(id: number, path: readonly number[]): void {
    const frames = this.frames;
    const isError = frames.kind[path[0]] >= REJECTION;
    const match =
      this.known(path) ??
      (isError ? this.unsentRequest(path[0]) : (this.strayReply(path) ?? this.open(path[0])));
    if (match === null) return;
    const { connection, isReply } = match;
    connection.packets.push(new Packet(id, path, isReply));
    if (isError) return;
    connection.hasReply ||= isReply;
    for (const frame of path) {
      const { pair, src, dst } = frames.formOf(frame);
      if (this.bindings.get(pair)?.connection !== connection)
        this.bindings.set(pair, { connection, client: isReply ? dst : src });
      if (!connection.hasReply) this.calls.set(src, { connection, frame });
    }
  }

  private known(path: readonly number[]): Match | null {
    const { frames } = this;
    for (const frame of path) {
      const { pair, src } = frames.formOf(frame);
      const binding = this.bindings.get(pair);
      if (binding === undefined) continue;
      const { connection } = binding;
      const isReply = src !== binding.client;
      if (isSyn(frames, frame)) {
        const isSimultaneousOpen = isReply && !connection.hasReply;
        if (connection.isn !== frames.seqOf(frame) && !isSimultaneousOpen) continue;
      } else if (!isReply && frame !== path[0] && this.isOtherClient(connection, path[0])) continue;
      return { connection, isReply };
    }
    return null;
  }

  /** If ARP fails, no capture shows the request. The client only sends itself an error that quotes it. */
  private unsentRequest(error: number): Match | null {
    const { frames } = this;
    if (frames.kind[error] !== REJECTION || !frames.isToSelf(error)) return null;
    const { pair } = frames.formOf(error);
    if (!this.unsent.has(pair)) this.unsent.set(pair, this.open(error).connection);
    return { connection: this.unsent.get(pair)!, isReply: true };
  }

  /** A NAT gives the port of an expired mapping to another client. */
  private isOtherClient({ packets: [opener] }: Connection, frame: number): boolean {
    const { frames } = this;
    if (opener.isReply || frames.kind[frame] === SEGMENT) return false;
    const { first } = opener;
    return frames.ttl[first] >= frames.ttl[frame] && frames.formOf(first).src !== frames.formOf(frame).src;
  }

  /** Finds the request for a reply from another endpoint than the called one, as a server with two addresses sends it. */
  private strayReply(path: readonly number[]): Match | null {
    const { frames } = this;
    for (const frame of path) {
      const call = this.calls.get(frames.formOf(frame).dst);
      if (call === undefined || frames.timeNs[frame] - frames.timeNs[call.frame] > STRAY_REPLY_NS) continue;
      const { connection } = call;
      if (!connection.hasReply && this.answers(frame, call.frame)) return { connection, isReply: true };
    }
    return null;
  }

  private answers(frame: number, request: number): boolean {
    const { frames } = this;
    const kind = frames.kind[frame];
    if (kind === SEGMENT) return frames.ackOf(frame) === ((frames.seqOf(request) + 1) | 0);
    if (kind !== DATAGRAM) return kind === PONG && frames.detail[frame] === frames.detail[request];
    // Peers that all use one port, as in gossip, call each other unasked.
    const { sport, dport } = frames.formOf(request);
    return sport !== dport && frames.formOf(frame).sport === dport;
  }

  private open(frame: number): Match {
    const { frames } = this;
    const hasSyn = (frames.flags[frame] & TCP_SYN) !== 0;
    const isReply = hasSyn ? !isSyn(frames, frame) : isFromServer(frames.kind[frame], frames.formOf(frame));
    const seq = isReply ? (frames.ackOf(frame) - 1) | 0 : frames.seqOf(frame);
    const connection: Connection = {
      packets: [],
      isn: hasSyn ? seq : null,
      hasReply: false,
      isRewritten: false,
    };
    this.connections.push(connection);
    return { connection, isReply };
  }
}

/** Chooses the roles in a connection whose start may precede the captures. */
function isFromServer(kind: number, { sport, dport }: Form): boolean {
  if (kind === SEGMENT) return sport < dport;
  if (kind === DATAGRAM) return sport < FIRST_UNPRIVILEGED_PORT && dport >= FIRST_UNPRIVILEGED_PORT;
  return kind !== PING;
}

/** Finds the SYNs in different files that differ in their sequence number, but not in their ID and timestamp. */
function markRewritten(frames: Frames, connections: readonly Connection[]): void {
  const keys = new WordTable(4);
  const latest: Connection[] = [];
  for (const connection of connections) {
    const { first } = connection.packets[0];
    if (!isSyn(frames, first)) continue;
    const key = keys.of(frames.id[first], frames.stampOf(first) || frames.formOf(first).pair);
    const twin = latest[key];
    latest[key] = connection;
    if (twin === undefined || passesFile(frames, twin.packets[0], frames.fileOf(first))) continue;
    twin.isRewritten = true;
    connection.isRewritten = true;
  }
}
