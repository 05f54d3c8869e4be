/** Decides which of two files saw a packet first, without trusting their clocks. */
import { SEC, US } from "../../engine/sim/sim.ts";
import type { Frames } from "./frames.ts";
import { WordTable } from "./word-table.ts";

/** The first and the last of the frames that show a packet in one file with one TTL. */
export interface Visit {
  readonly file: number;
  readonly first: number;
  last: number;
}

/** What the round trips between two addresses say about two files. */
interface Poll {
  /** Positive if the packets from the lower address pass the lower file first. */
  score: number;
  /** The latest packet: 1 if it came from the lower address, and otherwise -1. */
  side: number;
  timeNs: number;
  shiftNs: number;
}

/** `packet` has its frames in the order of the files. */
export function visitsOf(frames: Frames, packet: readonly number[]): Visit[] {
  const visits: Visit[] = [];
  for (const frame of packet) {
    const file = frames.fileOf(frame);
    const visit = visits.at(-1);
    if (visit?.file === file && frames.ttl[visit.last] === frames.ttl[frame]) visit.last = frame;
    else visits.push({ file, first: frame, last: frame });
  }
  return visits;
}

/** Calls `action` for each two visits of different files, with the lower file first. */
export function eachVisitPair(
  frames: Frames,
  packet: readonly number[],
  action: (a: Visit, b: Visit) => void,
): void {
  const visits = visitsOf(frames, packet);
  for (let j = 1; j < visits.length; j++)
    for (let i = 0; visits[i].file < visits[j].file; i++) action(visits[i], visits[j]);
}

export class HopOrder {
  private readonly frames: Frames;
  private readonly keys = new WordTable(4);
  private readonly polls: Poll[] = [];
  /** The time of each file's first frame before the clocks were corrected. */
  private readonly firstNs: readonly number[];

  /** `packets` must each be a single packet. */
  constructor(frames: Frames, packets: readonly (readonly number[])[]) {
    this.frames = frames;
    this.firstNs = frames.files.map(({ first }) => frames.timeNs[first]);
    const vote = this.vote.bind(this);
    for (const packet of packets) eachVisitPair(frames, packet, vote);
  }

  /** Returns the number of routers from `a` to `b`, which is negative if `b` came first. */
  routers(a: Visit, b: Visit): number {
    return this.frames.ttl[a.first] - this.frames.ttl[b.first] || this.tunnelTtl(a) - this.tunnelTtl(b) || 0;
  }

  /** Returns a negative number if `a` came first, a positive one if `b` did, and 0 if only the clocks can tell. */
  compare(a: Visit, b: Visit): number {
    if (a.file === b.file) return a.first - b.first;
    if (a.file > b.file) return -this.compare(b, a);
    return (
      -this.routers(a, b) ||
      -this.pollOf(a, b).score * this.sideOf(a) ||
      this.inwardness(a) - this.inwardness(b)
    );
  }

  /** Sorts the frames of a packet along its path, in place. The clocks must be corrected. */
  sort(packet: number[]): number[] {
    const { timeNs } = this.frames;
    // Most packets have few frames, for which the built-in sort is slow.
    if (packet.length === 1) return packet;
    const isByFile = packet.every((frame, i) => i === 0 || packet[i - 1] < frame);
    const byFile = isByFile ? packet.slice() : packet.toSorted((a, b) => a - b);
    const visits = visitsOf(this.frames, byFile);
    const along = (a: Visit, b: Visit): number =>
      this.compare(a, b) ||
      timeNs[a.first] - timeNs[b.first] ||
      this.leadNs(a, b) ||
      this.tunnelOrder(a, b, byFile);
    if (visits.length !== 2) visits.sort(along);
    else if (along(visits[0], visits[1]) > 0) visits.reverse();
    let to = 0;
    for (const { first, last } of visits)
      for (let i = byFile.indexOf(first); i < byFile.length && byFile[i] <= last; i++)
        packet[to++] = byFile[i];
    return packet;
  }

  /** Returns how much later `a` was than `b`, if each file's own clock is right. */
  leadNs(a: Visit, b: Visit): number {
    const { files, timeNs } = this.frames;
    const ownNs = ({ file, first }: Visit): number =>
      this.firstNs[file] + timeNs[first] - timeNs[files[file].first];
    return (files[a.file].baseSec - files[b.file].baseSec) * SEC + ownNs(a) - ownNs(b);
  }

  /**
   * Orders two visits with one timestamp, as in the files of a lab's machine. The packet enters a tunnel there, unless
   * it was in one before.
   */
  private tunnelOrder(a: Visit, b: Visit, packet: readonly number[]): number {
    const isTunnelled = ({ first }: Visit): boolean => this.frames.formOf(first).tunnel !== null;
    const entering = Number(isTunnelled(a)) - Number(isTunnelled(b));
    if (entering === 0) return 0;
    const isLeaving = visitsOf(this.frames, packet).some(
      (other) => isTunnelled(other) && this.routers(other, a) === 0 && this.leadNs(other, a) < 0,
    );
    return isLeaving ? -entering : entering;
  }

  /** Returns NaN outside a tunnel. */
  private tunnelTtl({ first, last }: Visit): number {
    const { frames } = this;
    if (frames.formOf(first).tunnel !== null) return frames.outerTtl[first];
    return frames.formOf(last).tunnel === null ? Number.NaN : frames.outerTtl[last];
  }

  /** A sender only transmits, a bridge does both, and a receiver only receives. */
  private inwardness({ first, last }: Visit): number {
    return Number(this.frames.directionOf(last) === "in") - Number(this.frames.directionOf(first) === "out");
  }

  /** The file that is nearer to the sender measures the longer round trip, whatever its clock's offset is. */
  private vote(a: Visit, b: Visit): void {
    if (this.routers(a, b) !== 0) return;
    const poll = this.pollOf(a, b);
    const side = this.sideOf(a);
    const timeNs = this.frames.timeNs[a.first];
    const shiftNs = this.frames.timeNs[b.first] - timeNs;
    // Drift distorts the comparison of packets that are far apart.
    if (side === -poll.side)
      poll.score += (side * Math.sign(shiftNs - poll.shiftNs)) / (US + Math.abs(timeNs - poll.timeNs));
    poll.side = side;
    poll.timeNs = timeNs;
    poll.shiftNs = shiftNs;
  }

  private sideOf({ first }: Visit): number {
    const { saddr, daddr } = this.frames.formOf(first);
    return saddr < daddr ? 1 : -1;
  }

  private pollOf(a: Visit, b: Visit): Poll {
    const { saddr, daddr } = this.frames.formOf(a.first);
    const key = this.keys.of(a.file, b.file, Math.min(saddr, daddr), Math.max(saddr, daddr));
    this.polls[key] ??= { score: 0, side: 0, timeNs: 0, shiftNs: 0 };
    return this.polls[key];
  }
}
