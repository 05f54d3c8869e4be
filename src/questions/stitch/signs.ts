/** Recognizes MTU black holes, idle timeouts, changed NAT mappings, wrong MAC addresses and replies from the wrong source. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { isSignal, type Packet } from "./connections.ts";
import { type Form, type Frames, srcText, TOO_BIG } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import type { Signs } from "./types.ts";
import { WordTable } from "./word-table.ts";

const MIN_IDLE_NS = 2 * SEC;
/** A shorter pause is a round trip or a delayed acknowledgement. */
const MIN_SILENCE_NS = 400 * MS;
/** Every IPv4 path carries packets of the first size, and nearly every path those of the second. */
const MIN_MTU = 576;
const USUAL_MIN_MTU = 1280;

interface Remapping {
  readonly packet: Packet;
  readonly from: Form;
  readonly to: Form;
}

export class SignReader {
  private readonly frames: Frames;
  private readonly routeKeys = new WordTable(4);
  /** For each route on which data stalled: when a packet of each size last passed. */
  private readonly passed = new Map<number, Map<number, number>>();
  /** For each protocol and path: the longest silences that a request and a reply ended. */
  private readonly survived = new Map<string, number[]>();
  /** The places that pass on frames for other hosts, as the ports of a bridge do. */
  private readonly bridgePorts = new Set<number>();

  constructor(frames: Frames, exchanges: readonly Exchange[]) {
    this.frames = frames;
    for (const exchange of exchanges) {
      const { outcome, key } = exchange.ending;
      if (outcome === "stalled") this.passed.set(this.routeOf(key!.last), new Map());
      if (this.idleNs(exchange) >= MIN_IDLE_NS) this.survived.set(this.pathOf(exchange), [0, 0]);
    }
    for (const exchange of exchanges) {
      if (frames.forOtherHosts.size > 0) this.addBridgePorts(exchange);
      if (this.passed.size > 0) this.addSizes(exchange);
      if (this.survived.size > 0) this.addSilences(exchange);
    }
  }

  signsOf(exchange: Exchange): Signs {
    const { outcome, key, strayFrame } = exchange.ending;
    const mtu = outcome === "stalled" && exchange.culprit === null ? this.mtuSign(exchange, key!) : undefined;
    const idle = this.idleSign(exchange);
    const [change] = this.remappings(exchange);
    const wrongMac = this.macSign(exchange);
    return {
      ...(wrongMac && { wrongMac }),
      ...(mtu && { mtu }),
      ...(idle && { idle }),
      ...(change && { remapped: { from: srcText(change.from), to: srcText(change.to) } }),
      ...(strayFrame !== undefined && { wrongSource: { from: srcText(this.frames.formOf(strayFrame)) } }),
    };
  }

  private addBridgePorts({ packets, ending }: Exchange): void {
    const { forOtherHosts, place } = this.frames;
    for (const packet of packets)
      for (const frame of packet.path)
        if (forOtherHosts.has(frame) && (hasPassed(packet, frame) || ending.outcome === "answered"))
          this.bridgePorts.add(place[frame]);
  }

  private macSign({ ending: { key }, culprit }: Exchange): Signs["wrongMac"] {
    const { frames } = this;
    if (key === null || culprit !== null || key.missingAt >= 0 || key.path.length < 2) return undefined;
    const [before, last] = key.path.slice(-2);
    if (!frames.forOtherHosts.has(last) || this.bridgePorts.has(frames.place[last])) return undefined;
    if (frames.fileOf(before) === frames.fileOf(last)) return undefined;
    const isSender = frames.outerTtl[before] === frames.outerTtl[last];
    return { after: frames.fileName(frames.fileOf(before)), isSender };
  }

  private routeOf(frame: number): number {
    return this.routeKeys.of(this.frames.place[frame], this.frames.formOf(frame).outerDaddr);
  }

  private pathOf({ request, packets }: Exchange): string {
    const { path, first } = request ?? packets[0];
    const files = new Set(path.map((frame) => this.frames.fileOf(frame)));
    return `${this.frames.formOf(first).proto} ${[...files].sort()}`;
  }

  private addSizes({ packets }: Exchange): void {
    const { outerBytes, timeNs } = this.frames;
    for (const packet of packets)
      for (const frame of packet.path) {
        const sizes = this.passed.get(this.routeOf(frame));
        if (sizes === undefined || !hasPassed(packet, frame)) continue;
        const size = outerBytes[frame] - this.otherPartsBytes(packet, frame);
        sizes.set(size, Math.max(sizes.get(size) ?? timeNs[frame], timeNs[frame]));
      }
  }

  /** Returns the bytes of an offloaded frame that travelled on in other packets. */
  private otherPartsBytes({ start, end }: Packet, frame: number): number {
    return end > start ? Math.max(0, this.frames.detail[frame] - (end - start)) : 0;
  }

  private mtuSign(exchange: Exchange, key: Packet): Signs["mtu"] {
    const { frames } = this;
    const route = this.routeOf(key.last);
    const later = exchange.packets.slice(exchange.packets.indexOf(key)).flatMap((packet) => {
      const frame = packet.path.findLast((one) => this.routeOf(one) === route);
      if (frame === undefined) return [];
      const size = frames.outerBytes[frame] - this.otherPartsBytes(packet, frame);
      return [{ packet, size, isPassed: hasPassed(packet, frame) }];
    });
    // The first transmission may be an offloaded segment. Its repeats have the size on the wire.
    const repeats = later.filter(({ packet }) => packet.start === key.start && packet.end > packet.start);
    const lostBytes = repeats.reduce((least, { size }) => Math.min(least, size), frames.outerBytes[key.last]);
    const sizes = [...this.passed.get(route)!];
    const smaller = sizes.filter(([size]) => size < lostBytes);
    if (lostBytes <= MIN_MTU || smaller.length === 0) return undefined;
    if (later.some(({ size, isPassed }) => isPassed && size >= lostBytes)) return undefined;
    const passedBytes = smaller.reduce((most, [size]) => Math.max(most, size), 0);
    const isReported = exchange.packets.some(({ first }) => frames.kind[first] === TOO_BIG);
    if (isReported || later.some(({ isPassed }) => isPassed)) return { passedBytes, lostBytes };

    // The connection sent nothing small that passed, so only the other traffic on the route can tell.
    const hasOtherCause =
      this.idleNs(exchange) >= MIN_IDLE_NS ||
      smaller.length < sizes.length ||
      later.some(({ size }) => size <= passedBytes);
    const stillPasses = smaller.some(([, timeNs]) => timeNs > frames.timeNs[key.last]);
    return stillPasses && !hasOtherCause && lostBytes > USUAL_MIN_MTU
      ? { passedBytes, lostBytes }
      : undefined;
  }

  private silenceBefore(packets: readonly Packet[], i: number): number {
    return i < 1 ? 0 : this.frames.timeNs[packets[i].first] - this.frames.timeNs[packets[i - 1].first];
  }

  private idleNs({ packets, ending: { key, original, outcome } }: Exchange): number {
    return key === null || outcome === "abandoned" || outcome === "aborted"
      ? 0
      : this.silenceBefore(packets, packets.indexOf(original ?? key));
  }

  private addSilences(exchange: Exchange): void {
    const longest = this.survived.get(this.pathOf(exchange));
    if (longest === undefined) return;
    const remapped = new Set(this.remappings(exchange).map(({ packet }) => packet));
    for (const [i, packet] of exchange.packets.entries()) {
      if (packet === exchange.ending.key) break;
      const silenceNs = this.silenceBefore(exchange.packets, i);
      if (
        silenceNs < MIN_SILENCE_NS ||
        packet.isRepeat ||
        remapped.has(packet) ||
        !exchange.hasArrived(packet)
      )
        continue;
      const side = Number(packet.isReply);
      longest[side] = Math.max(longest[side], silenceNs);
    }
  }

  private idleSign(exchange: Exchange): Signs["idle"] {
    const idleNs = this.idleNs(exchange);
    if (idleNs < MIN_IDLE_NS) return undefined;
    const [requestNs, replyNs] = this.survived.get(this.pathOf(exchange))!;
    // A request can renew an expired mapping unnoticed, so replies are the better evidence for a reply.
    const prefersReplies = exchange.ending.key!.isReply && (replyNs > 0 || requestNs >= idleNs);
    return { idleNs, survivedNs: (prefersReplies ? replyNs : Math.max(requestNs, replyNs)) || null };
  }

  /** Returns the requests that have another source than the previous one had at the same spot. */
  private remappings({ packets }: Exchange): Remapping[] {
    const { frames } = this;
    const previous = new Map<number, Form>();
    const changes: Remapping[] = [];
    for (const packet of packets) {
      if (packet.isReply || isSignal(frames, packet.first)) continue;
      for (const frame of packet.path) {
        const spot = frames.spotOf(frame);
        const from = previous.get(spot);
        const to = frames.formOf(frame);
        if (from === to) continue;
        previous.set(spot, to);
        if (from !== undefined && !packet.path.some((one) => frames.formOf(one).src === from.src))
          changes.push({ packet, from, to });
      }
    }
    return changes;
  }
}

const hasPassed = (packet: Packet, frame: number): boolean => frame !== packet.last || packet.isConfirmed;
