/** Divides a group of equal frames into packets. A second pass of one spot is a new packet. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import type { Clocks } from "./clocks.ts";
import { DATAGRAM, type Frames } from "./frames.ts";
import { WordTable } from "./word-table.ts";

/** No packet travels longer. It can wait 3 s for ARP. */
export const MAX_TRANSIT_NS = 5 * SEC;
/** The copies of a frame on a bridge and on its ports are at most this far apart. */
const COPY_NS = 20 * MS;
/** Equal packets pair in order, unless that is off by more than the jitter, and another pairing is this much closer. */
const JITTER_NS = 20 * MS;
const MUCH_CLOSER = 4;
/** Up to this size, comparing all frames of a group is faster than indexing them. */
const SMALL_GROUP = 32;

/** The frames of one packet at one spot. There are several only where a file shows all interfaces as one. */
type Pass = number[];

export class Joiner {
  private readonly frames: Frames;
  private readonly keys = new WordTable(4);
  /** How often a file without interfaces shows each packet between two addresses. */
  private readonly copies: number[] = [];

  constructor(frames: Frames, groups: readonly number[][]) {
    this.frames = frames;
    if (!frames.places.some(({ isMerged }) => isMerged)) return;
    for (const group of groups)
      for (const pass of this.seriesOf(group, false).flat()) {
        const key = this.copyKey(pass[0]);
        this.copies[key] = Math.min(this.copies[key] ?? pass.length, pass.length);
      }
  }

  /** Reports whether the group is a single packet, as far as that shows without clocks. */
  isUnique(group: readonly number[]): boolean {
    const { frames } = this;
    if (this.mayCoincide(group)) return false;
    for (let i = 1; i < group.length; i++) {
      const isSameFile = frames.fileOf(group[i]) === frames.fileOf(group[i - 1]);
      if (isSameFile && frames.timeNs[group[i]] - frames.timeNs[group[i - 1]] > MAX_TRANSIT_NS) return false;
    }
    return !this.mayRepeat(group) || this.seriesOf(group, true).every(({ length }) => length === 1);
  }

  /** Returns the frames of each packet. The clocks must be corrected. */
  packetsOf(group: number[], clocks: Clocks): number[][] {
    const { timeNs } = this.frames;
    const isNear = (frame: number): boolean => Math.abs(timeNs[frame] - timeNs[group[0]]) < MAX_TRANSIT_NS;
    if (!this.mayRepeat(group) && group.every(isNear)) return [group];
    const series = this.seriesOf(group, true).sort((a, b) => b.length - a.length);
    return series.reduce((packets, passes) => this.align(packets, passes, clocks));
  }

  /** Unrelated datagrams can have the same key, so those without a common endpoint must not set the clocks. */
  private mayCoincide(group: readonly number[]): boolean {
    const { frames } = this;
    if (frames.kind[group[0]] !== DATAGRAM || frames.id[group[0]] !== 0) return false;
    const { src, dst } = frames.formOf(group[0]);
    return group.some((frame) => frames.formOf(frame).src !== src && frames.formOf(frame).dst !== dst);
  }

  private mayRepeat(group: readonly number[]): boolean {
    if (group.length > SMALL_GROUP) return true;
    const { frames } = this;
    for (let j = 1; j < group.length; j++)
      for (let i = 0; i < j; i++) if (frames.spotOf(group[i]) === frames.spotOf(group[j])) return true;
    return false;
  }

  private copyKey(frame: number): number {
    const { saddr, daddr } = this.frames.formOf(frame);
    return this.keys.of(this.frames.place[frame], this.frames.ttl[frame], saddr, daddr);
  }

  /** Returns the passes of each spot, in time order. */
  private seriesOf(group: readonly number[], limitsCopies: boolean): Pass[][] {
    const { frames } = this;
    const hasId = frames.id[group[0]] !== 0 && !isIp6(frames.formOf(group[0]).saddr);
    const isCopy = (pass: Pass, frame: number): boolean =>
      frames.placeOf(frame).isMerged &&
      frames.timeNs[frame] - frames.timeNs[pass[0]] < COPY_NS &&
      (hasId || !limitsCopies || pass.length < this.copies[this.copyKey(pass[0])]);
    return [...Map.groupBy(group, (frame) => frames.spotOf(frame)).values()].map((atSpot) => {
      const passes: Pass[] = [];
      for (const frame of atSpot) {
        const pass = passes.at(-1);
        if (pass !== undefined && isCopy(pass, frame)) pass.push(frame);
        else passes.push([frame]);
      }
      return passes;
    });
  }

  /** Adds the passes of one more spot to the packets. Where one side has fewer, the times choose which are missing. */
  private align(packets: number[][], passes: readonly Pass[], clocks: Clocks): number[][] {
    const { frames } = this;
    const lateNs = (packet: number, pass: number): number => {
      if (packet >= packets.length || pass >= passes.length) return Number.POSITIVE_INFINITY;
      const [a, b] = [packets[packet][0], passes[pass][0]];
      const sign = Math.sign(frames.ttl[a] - frames.ttl[b] || frames.outerTtl[a] - frames.outerTtl[b]);
      return frames.timeNs[b] - frames.timeNs[a] - sign * clocks.delayNs(frames.fileOf(a), frames.fileOf(b));
    };
    const aligned: number[][] = [];
    let [i, j] = [0, 0];
    while (i < packets.length && j < passes.length) {
      const late = lateNs(i, j);
      const error = Math.abs(late);
      const spare = packets.length - i - (passes.length - j);
      const isBetter = (other: number, hasSpare: boolean): boolean =>
        hasSpare ? Math.abs(other) < error : error > JITTER_NS && MUCH_CLOSER * Math.abs(other) < error;
      if (late > MAX_TRANSIT_NS || isBetter(lateNs(i + 1, j), spare > 0)) aligned.push(packets[i++]);
      else if (late < -MAX_TRANSIT_NS || isBetter(lateNs(i, j + 1), spare < 0)) aligned.push(passes[j++]);
      else aligned.push(packets[i++].concat(passes[j++]));
    }
    return aligned.concat(packets.slice(i), passes.slice(j));
  }
}
