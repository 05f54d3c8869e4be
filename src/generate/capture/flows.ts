/** Reduces a capture to the times and lengths of the data on each TCP connection. */
import { MS } from "../../engine/sim/sim.ts";
import type { Connection, Packet } from "../../questions/stitch/connections.ts";
import { bytesOf, payloadsOf, TLS_CONTROL_BYTES } from "../../questions/stitch/dialogue.ts";
import { type Frames, SEGMENT } from "../../questions/stitch/frames.ts";
import { TLS_CIPHER_CHANGE } from "../../questions/stitch/messages.ts";
import { trackConnections } from "../../questions/stitch/stitch.ts";
import { distinct } from "../../util/group-by.ts";

/** A program seldom computes this long between two calls of one request. */
export const PAUSE_NS = 400 * MS;

export interface Period {
  readonly startNs: number;
  readonly endNs: number;
}

/** The first transmission of some data. `start` and `ack` are relative sequence numbers. */
interface Data {
  readonly timeNs: number;
  readonly isReply: boolean;
  readonly bytes: number;
  readonly start: number;
  readonly ack: number;
  /** It ends a TLS handshake. The server then sends session tickets, for which no client waits. */
  readonly endsHandshake: boolean;
}

/** A TCP connection, however often the capture shows its packets. */
export interface Flow {
  /** The addresses before and after all translations. */
  readonly client: number;
  readonly server: number;
  /** The server's ports, starting with the one that the client called. */
  readonly ports: readonly number[];
  /** Null if it was open before the capture. */
  readonly openedNs: number | null;
  /** The capture shows the client's packets before any router or tunnel, and so also its other connections. */
  readonly isClientNear: boolean;
  readonly data: readonly Data[];
}

/** The client's data, with the server's data that follows. A server's greeting has none of the client's. */
export interface Turn extends Period {
  readonly flow: Flow;
  endNs: number;
  sent: number;
  received: number;
}

export const encloses = (outer: Period, inner: Period): boolean =>
  outer.startNs <= inner.startNs && inner.endNs <= outer.endNs;

const INITIAL_TTLS = [64, 128, 255];

/** A capture in the server's namespace only receives the packet. */
const startsHere = (frames: Frames, { first, path }: Packet): boolean =>
  frames.formOf(first).tunnel === null &&
  INITIAL_TTLS.includes(frames.ttl[first]) &&
  (frames.isToSelf(first) || path.some((frame) => frames.directionOf(frame) !== "in"));

function flowOf(frames: Frames, { packets, isn }: Connection, ports: ReadonlySet<number>): Flow {
  const segments = packets.filter(({ first }) => frames.kind[first] === SEGMENT);
  const longest = segments.reduce((a, b) => (b.path.length > a.path.length ? b : a));
  const { sport, dport } = frames.formOf(longest.first);
  // Without a handshake, the lower port counts as the server's, which is wrong for one such as 50051.
  const isBackward =
    isn === null && ports.has(sport) !== ports.has(dport) ? ports.has(sport) : longest.isReply;
  const isSwapped = isBackward !== longest.isReply;
  const forms = longest.path.map((frame) => frames.formOf(frame));
  const hops = isBackward
    ? forms.map((form) => ({ client: form.daddr, server: form.saddr, port: form.sport })).reverse()
    : forms.map((form) => ({ client: form.saddr, server: form.daddr, port: form.dport }));
  const payloads = new Set(payloadsOf(frames, segments));
  // The highest sequence number counts a retransmission once, and includes what tcpdump has dropped.
  const highest = new Map<boolean, number>();
  const data = segments.flatMap((packet): Data | [] => {
    const { first, isReply, start, ack } = packet;
    const length = bytesOf(frames, packet);
    const bytes = start + length - (highest.get(isReply) ?? start);
    if (length <= 0 || bytes <= 0) return [];
    highest.set(isReply, start + length);
    if (!payloads.has(packet)) return [];
    const endsHandshake = frames.message[first] === TLS_CIPHER_CHANGE && length <= TLS_CONTROL_BYTES;
    return { timeNs: frames.timeNs[first], isReply: isReply !== isSwapped, bytes, start, ack, endsHandshake };
  });
  return {
    client: hops[0].client,
    server: hops.at(-1)!.server,
    ports: distinct(hops.map(({ port }) => port)),
    openedNs: isn === null ? null : frames.timeNs[segments[0].first],
    isClientNear: segments.some((one) => one.isReply === isSwapped && startsHere(frames, one)),
    data,
  };
}

/** Returns the connections that carry data. `ports` are those on which servers are expected. */
export const flowsOf = (frames: Frames, ports: ReadonlySet<number>): Flow[] =>
  trackConnections(frames)
    .tracked.filter(({ packets }) => frames.kind[packets[0].first] === SEGMENT)
    .map((connection) => flowOf(frames, connection, ports))
    .filter(({ data }) => data.length > 0);

/** A period that starts with the first data of a connection also has its handshake. */
export const opensAfter = ({ openedNs, data }: Flow, startNs: number): boolean =>
  openedNs !== null && data[0].timeNs >= startNs && openedNs >= startNs - PAUSE_NS;

const ALWAYS: Period = { startNs: -Infinity, endNs: Infinity };

/** Returns the turns of the data in a period. A message that the server pushes on an old connection is none. */
export function turnsOf(flow: Flow, { startNs, endNs }: Period = ALWAYS): Turn[] {
  const turns: Turn[] = [];
  let replyStart = Infinity;
  let isAwaited = true;
  for (const { timeNs, isReply, bytes, start, ack, endsHandshake } of flow.data) {
    if (timeNs < startNs || timeNs > endNs) continue;
    let turn = turns.at(-1);
    // A client that has not yet received the reply cannot have waited for it.
    const isNew = isReply
      ? turn === undefined && opensAfter(flow, startNs)
      : turn === undefined || (isAwaited && ack > replyStart) || timeNs - turn.endNs > PAUSE_NS;
    if (isNew) {
      turn = { flow, startNs: timeNs, endNs: timeNs, sent: 0, received: 0 };
      turns.push(turn);
      replyStart = Infinity;
    }
    if (turn === undefined) continue;
    turn.endNs = timeNs;
    turn[isReply ? "received" : "sent"] += bytes;
    if (isReply) replyStart = Math.min(replyStart, start);
    else if (isAwaited === endsHandshake) [isAwaited, replyStart] = [!endsHandshake, Infinity];
  }
  return turns;
}

/** Groups periods that overlap, or that are at most `gapNs` apart. */
export function clustersOf<T extends Period>(periods: readonly T[], gapNs = 0): (Period & { items: T[] })[] {
  const clusters: { startNs: number; endNs: number; items: T[] }[] = [];
  for (const period of periods.toSorted((a, b) => a.startNs - b.startNs)) {
    const { startNs, endNs } = period;
    const last = clusters.at(-1);
    if (last === undefined || startNs - last.endNs >= gapNs)
      clusters.push({ startNs, endNs, items: [period] });
    else {
      last.items.push(period);
      last.endNs = Math.max(last.endNs, endNs);
    }
  }
  return clusters;
}
