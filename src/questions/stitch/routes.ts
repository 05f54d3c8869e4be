/** Learns from the joined packets which file should see a packet next, and whether its capture could show it. */
import { MS } from "../../engine/sim/sim.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { type Connection, isSignal, type Packet, passesFile } from "./connections.ts";
import { type Form, type Frames, IGNORED } from "./frames.ts";
import { WordTable } from "./word-table.ts";

const NO_FILES: readonly number[] = [];
const INITIAL_TTLS = [64, 128, 255];
/** A packet is overdue after this multiple of the link's latest delay, plus the slack. */
const OVERDUE_FACTOR = 1.5;
const OVERDUE_SLACK_NS = MS;
/** The kinds of keys in `Routes.next`. */
const [BY_FORM, BY_DESTINATION, BY_OWNER, BY_MAPPING, BY_SERVICE] = [0, 1, 2, 3, 4];

/** A file that should have seen a packet next. */
export interface Expectation {
  readonly file: number;
  /** Why it is no witness: it may not have been capturing then, or a filter may hide the packet. */
  readonly obstacle: "time" | "filter" | null;
}

export const hasInitialTtl = (frames: Frames, frame: number): boolean =>
  INITIAL_TTLS.includes(frames.outerTtl[frame]);

/** Returns the port that a capture filter for this packet would name, or 0. */
export function servicePort(form: Form, isReply: boolean): number {
  if (form.tunnel !== null) return form.tunnelPort;
  if (form.outerProto !== IPPROTO_TCP && form.outerProto !== IPPROTO_UDP) return 0;
  return isReply ? form.sport : form.dport;
}

const serviceKey = (form: Form, isReply: boolean): number =>
  (form.outerProto << 16) | servicePort(form, isReply);

export class Routes {
  private readonly frames: Frames;
  private readonly isUnfiltered: boolean;
  private readonly keys = new WordTable(4);
  private readonly next = new Map<number, number[]>();
  /** The latest packet of each link, by its two frames. */
  private readonly latest = new Map<number, { from: number; to: number }>();
  /** For each file: the protocols and ports that it shows, and the sorted times of its frames. */
  private readonly services: Set<number>[];
  private readonly times: Float64Array[];

  constructor(frames: Frames, connections: readonly Connection[], isUnfiltered: boolean) {
    this.frames = frames;
    this.isUnfiltered = isUnfiltered;
    this.times = frames.files.map(({ first, count }) => frames.timeNs.slice(first, first + count).sort());
    this.services = frames.files.map(() => new Set());
    const latestPlace = new Int32Array(frames.forms.length).fill(-1);
    for (let frame = 0; frame < frames.count; frame++) {
      if (frames.kind[frame] === IGNORED || latestPlace[frames.form[frame]] === frames.place[frame]) continue;
      latestPlace[frames.form[frame]] = frames.place[frame];
      const form = frames.formOf(frame);
      this.services[frames.fileOf(frame)].add(serviceKey(form, false)).add(serviceKey(form, true));
    }
    for (const { packets } of connections)
      for (const { path, isReply } of packets)
        for (let i = 1; i < path.length; i++)
          if (frames.fileOf(path[i - 1]) !== frames.fileOf(path[i])) this.learn(path, i, isReply);
  }

  /** Returns the best witness for a packet after its last frame, or null if no file lies ahead of it. */
  expectation(packet: Packet): Expectation | null {
    const { frames } = this;
    const { last } = packet;
    if (frames.directionOf(last) === "in") return null;
    const from = frames.fileOf(last);
    const form = frames.formOf(last);
    const learned = this.filesAt(BY_FORM, from, frames.form[last]);
    const carriers =
      learned.length > 0 || !packet.isReply ? learned : this.filesAt(BY_MAPPING, from, form.dst);
    // The machine that has the address passes on only some ports, such as a published one or that of a tunnel.
    const hasArrived = this.owns(from, form.outerDaddr);
    const others = hasArrived
      ? this.filesAt(BY_SERVICE, from, form.outerDaddr, serviceKey(form, packet.isReply))
      : this.filesAt(BY_DESTINATION, from, form.outerDaddr);
    const owners = hasArrived ? [] : this.filesAt(BY_OWNER, 0, form.outerDaddr);
    if (carriers.length + others.length + owners.length === 0) return null;
    // A load balancer sends other connections to the same address elsewhere.
    const files = (carriers.length > 0 ? carriers : others)
      .concat(owners)
      .filter((file) => !passesFile(frames, packet, file));
    if (files.length === 0) return null;
    files.sort((a, b) => this.delayNs(from, a) - this.delayNs(from, b));
    const expectations = files.map((file) => ({
      file,
      obstacle: this.obstacleAt(file, packet, carriers.includes(file)),
    }));
    return expectations.find(({ obstacle }) => obstacle === null) ?? expectations[0];
  }

  /** Returns why `file` could lack a packet that reached its machine. `passesFilter` rules out a capture filter. */
  obstacleAt(file: number, { last, isReply }: Packet, passesFilter: boolean): Expectation["obstacle"] {
    const isShown = passesFilter || this.services[file].has(serviceKey(this.frames.formOf(last), isReply));
    if (!isShown && !this.isUnfiltered) return "filter";
    return this.wasCapturing(file, last) ? null : "time";
  }

  /** Reports whether packets get this source address at the file's machine. */
  owns(file: number, address: number): boolean {
    return this.filesAt(BY_OWNER, 0, address).includes(file);
  }

  hasLink(from: number, to: number): boolean {
    return this.latest.has(this.linkKey(from, to));
  }

  /** Reports whether `file` has frames from before `frame`, and from after that packet was due there. */
  wasCapturing(file: number, frame: number): boolean {
    const timeNs = this.frames.timeNs[frame];
    const dueNs = timeNs + OVERDUE_FACTOR * this.delayNs(this.frames.fileOf(frame), file) + OVERDUE_SLACK_NS;
    return this.times[file][0] <= timeNs && dueNs <= this.times[file].at(-1)!;
  }

  /** Returns a number for the pause between two frames of `file` in which the packet of `frame` passed, earlier (-1) or later (1). */
  pauseOf(file: number, frame: number, sign: number): number {
    const timeNs = this.frames.timeNs[frame] + sign * this.delayNs(this.frames.fileOf(frame), file);
    const times = this.times[file];
    let [low, high] = [0, times.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (times[middle] < timeNs) low = middle + 1;
      else high = middle;
    }
    return this.frames.files[file].first + low;
  }

  /** Returns the latest delay between two files. If they are not neighbours, it is the longest of any link. */
  private delayNs(a: number, b: number): number {
    const { timeNs } = this.frames;
    const link = this.latest.get(this.linkKey(a, b)) ?? this.latest.get(this.linkKey(b, a));
    let longest = 0;
    for (const { from, to } of link === undefined ? this.latest.values() : [link])
      longest = Math.max(longest, timeNs[to] - timeNs[from]);
    return longest;
  }

  private linkKey(from: number, to: number): number {
    return from * this.frames.files.length + to;
  }

  private filesAt(kind: number, file: number, value: number, service = 0): readonly number[] {
    return this.next.get(this.keys.of(kind, file, value, service)) ?? NO_FILES;
  }

  private remember(kind: number, file: number, value: number, next: number, service = 0): void {
    const files = this.filesAt(kind, file, value, service);
    if (!files.includes(next)) this.next.set(this.keys.of(kind, file, value, service), files.concat(next));
  }

  /** Learns from a packet that reached another file with `path[i]`. */
  private learn(path: readonly number[], i: number, isReply: boolean): void {
    const { frames } = this;
    const from = path[i - 1];
    const to = path[i];
    const file = frames.fileOf(from);
    const link = this.linkKey(file, frames.fileOf(to));
    if (to > (this.latest.get(link)?.to ?? -1)) this.latest.set(link, { from, to });
    if (this.filesAt(BY_FORM, file, frames.form[from]).includes(frames.fileOf(to))) return;
    const { outerSaddr, outerDaddr } = frames.formOf(from);
    this.remember(BY_FORM, file, frames.form[from], frames.fileOf(to));
    this.remember(BY_DESTINATION, file, outerDaddr, frames.fileOf(to));
    this.remember(BY_SERVICE, file, outerDaddr, frames.fileOf(to), serviceKey(frames.formOf(from), isReply));
    // Replies return through a NAT that lies between two files.
    const arrived = frames.formOf(to);
    if (arrived.tunnel === null && arrived.saddr !== frames.formOf(from).saddr)
      this.remember(BY_MAPPING, frames.fileOf(to), arrived.src, file);

    // A firewall that rejects a connection uses the server's address.
    if (isSignal(frames, from)) return;
    const origin = path.find((frame) => frames.formOf(frame).outerSaddr === outerSaddr)!;
    if (frames.fileOf(origin) !== file || frames.directionOf(origin) === "in") return;
    if (frames.directionOf(origin) === "out" || origin !== path[0] || hasInitialTtl(frames, origin))
      this.remember(BY_OWNER, 0, outerSaddr, file);
  }
}
