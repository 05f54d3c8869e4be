/** Finds the failures that another frame than the key packet explains: ARP in a tunnel, a later fragment, or a damaged copy. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { Packet } from "./connections.ts";
import { type ArpMessage, DATAGRAM, type Frames, PONG, REJECTION, SEGMENT, withFragments } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import type { Routes } from "./routes.ts";
import type { Loss } from "./types.ts";

/** Linux repeats an ARP request after this time, and gives up after three. */
const ARP_INTERVAL_NS = SEC;
const ARP_PROBES = 3;
/** An ARP request that follows a packet this closely was sent for it. */
const TRIGGER_NS = 5 * MS;

export interface Culprit {
  readonly loss: Loss;
  /** Its sightings. Those of a damaged packet end with the last intact one. */
  readonly packet: Packet;
}

/** Sets the `culprit` of the exchanges. Datagrams fail here if none of one direction arrived whole and intact. */
export function findCulprits(
  frames: Frames,
  routes: Routes,
  exchanges: readonly Exchange[],
  isUnfiltered: boolean,
): void {
  const withLaterFragments = new Set([...frames.fragmentStarts.keys()].map((frame) => frames.fileOf(frame)));
  const ownCulprit = (packet: Packet): Culprit | null =>
    badChecksum(frames, packet) ??
    // A port filter hides the later fragments.
    (isUnfiltered || withLaterFragments.size === frames.files.length
      ? lostFragment(frames, packet, isUnfiltered)
      : null);
  const arp = new ArpReader(frames, routes);
  for (const exchange of exchanges) {
    const { ending, packets, request } = exchange;
    if (ending.key !== null) {
      if (ending.outcome === "aborted") continue;
      const isOpening = ending.outcome === "refused" || ending.outcome === "unanswered";
      exchange.culprit = ownCulprit(ending.key) ?? (isOpening ? arp.culpritOf(exchange, ending.key) : null);
      continue;
    }
    if (request === undefined || (frames.kind[request.first] === SEGMENT && ending.outcome !== "unknown"))
      continue;
    const replies = packets.filter(
      ({ isReply, first }) => isReply && [DATAGRAM, PONG].includes(frames.kind[first]),
    );
    const decisive = replies.length > 0 ? replies : packets.filter(({ isReply }) => !isReply);
    // A sender with checksum offload can leave anything in the field.
    const isSpoilt = (one: Packet): boolean =>
      !frames.badChecksums.has(one.first) && ownCulprit(one) !== null;
    const [key] = decisive;
    if (key === undefined) continue;
    const culprit = decisive.every(isSpoilt)
      ? ownCulprit(key)
      : ending.outcome === "unknown"
        ? arp.culpritOf(exchange, key)
        : null;
    if (culprit === null) continue;
    exchange.ending = { outcome: "unanswered", key };
    exchange.culprit = culprit;
  }
}

function badChecksum(frames: Frames, { id, path, last, isReply }: Packet): Culprit | null {
  if (!frames.badChecksums.has(last)) return null;
  const at = path.findLastIndex((frame) => !frames.badChecksums.has(frame)) + 1;
  // Only the sender's own capture shows the packet, before its NIC fills in the checksum.
  if (at === 0 && frames.directionOf(last) !== "in" && frames.fileOf(last) === frames.fileOf(path[0]))
    return null;
  const packet = new Packet(id, path.slice(0, Math.max(1, at)), isReply);
  const file = frames.fileOf(path[at]);
  if (file !== frames.fileOf(packet.last)) packet.missingAt = file;
  return {
    packet,
    loss: { kind: "checksum", file: frames.fileName(file), frame: frames.numberOf(path[at]) },
  };
}

function lostFragment(frames: Frames, key: Packet, isUnfiltered: boolean): Culprit | null {
  if (!frames.incomplete.has(key.last) || key.missingAt >= 0) return null;
  const files = [...new Set(key.path.map((frame) => frames.fileOf(frame)))];
  const rank = (frame: number): number => files.indexOf(frames.fileOf(frame));
  const later = withFragments(frames, key.path).filter(
    (frame) => frames.fragmentStarts.has(frame) && rank(frame) >= 0,
  );
  later.sort((a, b) => rank(a) - rank(b) || a - b);
  // A router may have fragmented the packet again, so the fragment that got farthest is the one that is missing.
  const path = [...Map.groupBy(later, (frame) => frames.fragmentStarts.get(frame)!).values()]
    .filter((sightings) => rank(sightings.at(-1)!) < files.length - 1)
    .sort((a, b) => rank(b.at(-1)!) - rank(a.at(-1)!))[0];
  if (path === undefined) return null;
  const packet = new Packet(key.id, path, key.isReply);
  if (frames.directionOf(packet.last) !== "in") {
    if (!isUnfiltered) return null;
    packet.missingAt = files[rank(packet.last) + 1];
  }
  return { packet, loss: { kind: "fragment", offsetBytes: frames.fragmentStarts.get(packet.last)! } };
}

class ArpReader {
  private readonly frames: Frames;
  private readonly routes: Routes;
  /** In time order. */
  private readonly messages: readonly ArpMessage[];

  constructor(frames: Frames, routes: Routes) {
    this.frames = frames;
    this.routes = routes;
    this.messages = frames.tunnelledArp.toSorted((a, b) => frames.timeNs[a.frame] - frames.timeNs[b.frame]);
  }

  /** Finds the unanswered ARP request for which `key` waited in the machine where it was last seen. */
  culpritOf({ packets }: Exchange, key: Packet): Culprit | null {
    const { frames } = this;
    if (key.missingAt >= 0 || this.messages.length === 0) return null;
    const { last } = key;
    const form = frames.formOf(last);
    if (form.tunnel !== null && frames.directionOf(last) === "out") return null;
    const file = frames.fileOf(last);
    // The machine reports the failure to the client. An error that it sends to itself stands for the request.
    const isUnsent = frames.kind[last] === REJECTION;
    const isReported = packets.some(
      ({ first }) => frames.fileOf(first) === file && isHostUnreachable(frames, first),
    );
    const startNs = frames.timeNs[last] - (isUnsent ? ARP_PROBES * ARP_INTERVAL_NS : 0);
    const near = this.between(startNs, startNs + (ARP_PROBES + 1) * ARP_INTERVAL_NS);
    const here = near.filter(({ frame }) => frames.fileOf(frame) === file);
    const open = here.filter(
      ({ frame, isReply, target }) =>
        !isReply &&
        frames.directionOf(frame) !== "in" &&
        frames.timeNs[frame] - startNs < 1.5 * ARP_INTERVAL_NS &&
        !this.isResolved(here, target),
    );
    const request =
      open.find(({ target }) => target === form.daddr || target === form.saddr) ??
      open.find(({ frame }) => isReported || frames.timeNs[frame] - startNs < TRIGGER_NS);
    if (request === undefined) return null;
    const round = near.filter(
      ({ frame, asker, target }) =>
        asker === request.asker &&
        target === request.target &&
        Math.abs(frames.timeNs[frame] - frames.timeNs[request.frame]) < ARP_INTERVAL_NS / 2,
    );
    const isReply = round.some((one) => one.isReply);
    const path = round.filter((one) => one.isReply === isReply).map(({ frame }) => frame);
    const inwardness = (frame: number): number => Number(frames.directionOf(frame) === "in");
    path.sort((a, b) => frames.outerTtl[b] - frames.outerTtl[a] || inwardness(a) - inwardness(b));
    const packet = new Packet(key.id, path, isReply !== (key.isReply && !isUnsent));
    const expected = this.routes.expectation(packet);
    if (expected?.obstacle === null) packet.missingAt = expected.file;
    return { packet, loss: { kind: "arp", target: formatIp(request.target), reply: isReply } };
  }

  /** A capture shows a reply before the firewall does. The machine has received it if it stops asking. */
  private isResolved(messages: readonly ArpMessage[], target: number): boolean {
    const own = messages.filter((one) => one.target === target);
    const reply = own.find(({ isReply }) => isReply);
    const { timeNs } = this.frames;
    return (
      reply !== undefined &&
      !own.some(({ isReply, frame }) => !isReply && timeNs[frame] > timeNs[reply.frame] + ARP_INTERVAL_NS / 2)
    );
  }

  private between(startNs: number, endNs: number): readonly ArpMessage[] {
    const { timeNs } = this.frames;
    return this.messages.filter(({ frame }) => startNs <= timeNs[frame] && timeNs[frame] <= endNs);
  }
}

const HOST_UNREACHABLE = 0x0301;
const isHostUnreachable = ({ kind, detail }: Frames, frame: number): boolean =>
  kind[frame] === REJECTION && detail[frame] === HOST_UNREACHABLE;
