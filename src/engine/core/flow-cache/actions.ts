/**
 * The recorded actions of a flow: what its packets do to the machine that they cross. Flows that take the
 * same path share one {@link FlowActions}. A replay only updates its pending counters; {@link
 * FlowActions.flushCounters} applies them later.
 */

import { DOUBLE } from "../../../util/double.ts";
import type { Kernel } from "../kernel.ts";
import type { BatchTap, NetDevice, Tap } from "../net-device.ts";
import type { PacketType, Skb } from "../skb.ts";
import type { StoredNote } from "./capture-template.ts";
import { EndState } from "./end-state.ts";
import { FrameShape } from "./headers.ts";
import type { FlowOwner, OwnerTable } from "./table.ts";

/** Totals of the packets that were replayed since the last flush. */
export class PendingCounters {
  packets = 0;
  /** Bytes, measured at the layer that reported the effect. */
  bytes = DOUBLE;
  /** The segments of GSO packets beyond the first of each. Only the totals of a path count them. */
  extraSegs = 0;
  lastNs = DOUBLE;

  constructor() {
    this.bytes = 0;
    this.lastNs = 0;
  }

  clear(): void {
    this.packets = 0;
    this.bytes = 0;
    this.extraSegs = 0;
  }
}

/**
 * Applies the totals of replayed packets to `target`. `arg` is the value that was reported with the effect.
 */
export interface Effect<T> {
  (target: T, pending: PendingCounters, arg: number): void;
  /** Whether it only adds to counters whose getter calls `FlowCache.flushUnread`. */
  isFlushedOnRead?: boolean;
  /** Whether trace records show the counter, so that a traced packet cannot defer the effect. */
  isInTrace?: boolean;
}

/** Reported effects in order, as parallel arrays. */
export class EffectList {
  readonly effects: Effect<unknown>[] = [];
  readonly targets: unknown[] = [];
  /** Packet length at each effect minus its length at the lookup point, in bytes. */
  readonly lengthDeltas: number[] = [];
  readonly args: number[] = [];

  add(effect: Effect<unknown>, target: unknown, lengthDelta: number, arg: number): void {
    this.effects.push(effect);
    this.targets.push(target);
    this.lengthDeltas.push(lengthDelta);
    this.args.push(arg);
  }

  clear(): void {
    this.effects.length = 0;
    this.targets.length = 0;
    this.lengthDeltas.length = 0;
    this.args.length = 0;
  }

  equals({ effects, targets, lengthDeltas, args }: EffectList): boolean {
    if (this.effects.length !== effects.length) return false;
    for (let i = effects.length - 1; i >= 0; i--)
      if (
        this.targets[i] !== targets[i] ||
        this.args[i] !== args[i] ||
        this.lengthDeltas[i] !== lengthDeltas[i] ||
        this.effects[i] !== effects[i]
      )
        return false;
    return true;
  }

  /** Omits the effects whose entries in `isOmitted` are true. */
  copy(isOmitted: readonly boolean[] = []): EffectList {
    const copy = new EffectList();
    for (let i = 0; i < this.effects.length; i++)
      if (!isOmitted[i]) copy.add(this.effects[i], this.targets[i], this.lengthDeltas[i], this.args[i]);
    return copy;
  }
}

/** The totals of a path for the counters of devices, rules and SNMP. They are most of its effects, and are seldom read. */
export class UnreadCounters {
  static readonly unsaved = ["effects"];
  private readonly effects: EffectList;
  private readonly pending = new PendingCounters();

  /** Takes those of `all` that are flushed on read, except the omitted ones. */
  constructor(all: EffectList, isOmitted: readonly boolean[] = []) {
    this.effects = all.copy(all.effects.map((one, i) => one.isFlushedOnRead !== true || isOmitted[i]));
  }

  add({ packets, bytes, extraSegs }: PendingCounters, { flowCache }: Kernel): void {
    const { pending } = this;
    if (pending.packets === 0) flowCache.unread.push(this);
    pending.packets += packets;
    pending.bytes += bytes;
    pending.extraSegs += extraSegs;
  }

  flush(): void {
    applyEffects(this.effects, this.effects.targets, this.pending);
    this.pending.clear();
  }
}

/**
 * NUD_PERMANENT, NOARP, REACHABLE, PROBE and DELAY (include/uapi/linux/neighbour.h). In these states a packet
 * only updates the neighbour's time of last use.
 */
const NUD_USABLE = 0xda;

/** A neighbour entry on the path. */
export interface Hop {
  /** One of the NUD_* states. */
  readonly nudState: number;
}

/** Reports whether all these neighbours can be used without ARP. */
export function areUsable(hops: readonly Hop[]): boolean {
  for (let i = 0; i < hops.length; i++) if ((hops[i].nudState & NUD_USABLE) === 0) return false;
  return true;
}

/**
 * A counter that is sampled periodically, such as the IPVS rate estimator. Pending counters must be flushed
 * before each period starts.
 */
export interface Periodic {
  /** Starts a new period if one is due, and returns the start time of the next one in ns. */
  nextPeriodNs(): number;
}

/** A generator of IP IDs for outer tunnel headers. */
export interface IdentSource {
  take(bucket: number, kernel: Kernel, count: number): number;
}

/**
 * The function that takes the packet at the end of the path: a link's port, a qdisc, a socket queue, TCP or
 * encryption. Unlike the effects, it runs for every packet.
 */
export type FlowEnd<T> = (skb: Skb, target: T) => void;

/** A point on the path where a capture sees the frame. */
export interface TapPoint {
  readonly dev: NetDevice;
  readonly tap: Tap;
  readonly outgoing: boolean;
  readonly pktType: PacketType;
  readonly shape: FrameShape;
  /** The leg of the path that contains this tap. */
  readonly leg: number;
}

/**
 * Per-segment connection state, such as conntrack's TCP window, which cannot be updated in batches. `context`
 * is the value reported with the connection, and `dir` is the segment's direction in it.
 */
export interface SegmentTracker {
  /**
   * Parses the TCP header at `off` for the calls that follow. Returns false if the segment needs the slow
   * path.
   */
  read(skb: Skb, off: number): boolean;
  /** Reports whether the segment is within the window, so that the slow path would certainly accept it. */
  expects(context: unknown, conn: FlowOwner, dir: number): boolean;
  follow(context: unknown, conn: FlowOwner, dir: number): void;
}

/** A tracker on the path. `owner` is the index of its connection among the flow's connections. */
export interface TrackedConn {
  readonly tracker: SegmentTracker;
  readonly context: unknown;
  readonly owner: number;
  readonly dir: number;
}

/** The state of a rate limit, which every replayed packet consults. */
export interface TokenBucket {
  /** Whether the cost of a packet depends on its length. */
  readonly countsBytes: boolean;
  /** Adds the tokens that are due, and reports whether they suffice for a packet. */
  conforms(nowNs: number, lenBytes: number): boolean;
  /** Takes the tokens for a packet that conforms. */
  take(lenBytes: number): void;
}

/** A rate limit on the path, and its recorded result. `off` is the buffer offset of the IP header at its rule. */
interface PathLimit {
  readonly bucket: TokenBucket;
  readonly off: number;
  readonly conforms: boolean;
}

/** Everything that a replay does, apart from the per-flow values in the flow table. */
export class FlowActions {
  /** These never change in a stored copy, and a recorder clears its own before each use. */
  static readonly unsaved = [
    "effects",
    "perFlowEffects",
    "owners",
    "hops",
    "trackers",
    "limits",
    "taps",
    "shape",
    "state",
    "nextImmediate",
    "deferredEffects",
    "effectsBeforeWait",
    "tapsBeforeWait",
    "latestNotes",
  ];
  /** Effects on objects that all flows of the path share: devices, rules and tables. */
  effects = new EffectList();
  /** A traced packet applies some of them at once. For each index up to their number, it has that of the next such one. */
  nextImmediate: readonly number[] = [];
  /** The others wait for {@link flushCounters}, and some of them until they are read. */
  deferredEffects = this.effects;
  private unread: UnreadCounters | null = null;
  /** Effects on the flow's own connections. Each target is an index into {@link owners}. */
  perFlowEffects = new EffectList();
  /** The table that holds each of the flow's connections. */
  owners: OwnerTable[] = [];
  hops: Hop[] = [];
  trackers: TrackedConn[] = [];
  limits: PathLimit[] = [];
  taps: TapPoint[] = [];
  shape = new FrameShape();
  state = new EndState();
  end: FlowEnd<unknown> | null = null;
  target: unknown = null;
  /** Whether the path ends at a link. */
  endsAtLink = false;
  /**
   * Whether the path starts at a link or a socket, so that the packet has no metadata from an earlier path.
   */
  startsClean = false;
  /**
   * The connection that the packet carries to the next lookup point: an index into {@link owners}, or the
   * connection itself if it is shared.
   */
  ct: number | FlowOwner | null = null;
  ident: IdentSource | null = null;
  /** The leg in which the packet takes its IP ID. */
  identLeg = 0;
  /** The number of times that the packet waits in the backlog. Each wait starts a new leg of the path. */
  backlogWaits = 0;
  /** The number of effects before each wait. */
  effectsBeforeWait: number[] = [];
  /** The number of taps before each wait. */
  tapsBeforeWait: number[] = [];
  /** Whether the packets carry a trace. */
  isTraced = false;
  /** The trace notes of the newest flow, which the next one can share. */
  latestNotes: readonly StoredNote[] = [];
  /** What the path adds to `PacketTrace.rulesEvaluated`. */
  rulesEvaluated = 0;
  /** Whether the packets are captured or traced. If so, each flow has a `CaptureTemplate`. */
  isObserved = false;
  /** The receiver for all taps of the path, or null if each tap must be called separately. */
  batchTap: BatchTap | null = null;
  /** Whether the path has a {@link SegmentTracker} or a {@link TokenBucket}. */
  isTracked = false;
  /** The number of flows that share these actions. */
  flowCount = 0;
  /** Replays since the last flush. {@link isDirty} is true if there are any. */
  readonly pending = new PendingCounters();
  isDirty = false;

  /**
   * The last neighbour, or else the final target. Equal actions have the same destination, so it serves as
   * their hash key.
   */
  get destination(): unknown {
    return this.hops.length > 0 ? this.hops[this.hops.length - 1] : this.target;
  }

  equals(other: FlowActions): boolean {
    return (
      this.end === other.end &&
      this.target === other.target &&
      this.ct === other.ct &&
      this.startsClean === other.startsClean &&
      this.ident === other.ident &&
      this.identLeg === other.identLeg &&
      this.backlogWaits === other.backlogWaits &&
      this.isTraced === other.isTraced &&
      this.rulesEvaluated === other.rulesEvaluated &&
      this.state.equals(other.state) &&
      this.shape.equals(other.shape) &&
      this.effects.equals(other.effects) &&
      this.perFlowEffects.equals(other.perFlowEffects) &&
      sameItems(this.effectsBeforeWait, other.effectsBeforeWait, (a, b) => a === b) &&
      sameItems(this.owners, other.owners, (a, b) => a === b) &&
      sameItems(this.hops, other.hops, (a, b) => a === b) &&
      sameItems(this.trackers, other.trackers, sameTracked) &&
      sameItems(this.limits, other.limits, sameLimit) &&
      sameItems(this.taps, other.taps, sameTap)
    );
  }

  copy(): FlowActions {
    const copy = new FlowActions();
    copy.effects = this.effects.copy();
    const { effects } = this.effects;
    const isImmediate = effects.map(({ isInTrace }) => this.isTraced && isInTrace === true);
    copy.deferredEffects = this.effects.copy(effects.map((one, i) => one.isFlushedOnRead ?? isImmediate[i]));
    copy.unread = new UnreadCounters(this.effects, isImmediate);
    if (this.isTraced) copy.nextImmediate = nextIndexes(isImmediate);
    copy.perFlowEffects = this.perFlowEffects.copy();
    copy.owners = this.owners.slice();
    copy.hops = this.hops.slice();
    copy.trackers = this.trackers.slice();
    copy.limits = this.limits.slice();
    copy.taps = this.taps.slice();
    copy.shape = this.shape.copy();
    copy.state.copyFrom(this.state);
    copy.end = this.end;
    copy.target = this.target;
    copy.endsAtLink = this.endsAtLink;
    copy.startsClean = this.startsClean;
    copy.ct = this.ct;
    copy.ident = this.ident;
    copy.identLeg = this.identLeg;
    copy.backlogWaits = this.backlogWaits;
    copy.effectsBeforeWait = this.effectsBeforeWait.slice();
    copy.tapsBeforeWait = this.tapsBeforeWait.slice();
    copy.isTraced = this.isTraced;
    copy.rulesEvaluated = this.rulesEvaluated;
    copy.isObserved = this.taps.length > 0 || this.isTraced;
    copy.batchTap = this.isTraced ? null : commonBatchTap(this.taps);
    copy.isTracked = this.trackers.length > 0 || this.limits.length > 0;
    return copy;
  }

  clear(): void {
    this.effects.clear();
    this.perFlowEffects.clear();
    this.owners.length = 0;
    this.hops.length = 0;
    this.trackers.length = 0;
    this.limits.length = 0;
    this.taps.length = 0;
    this.end = null;
    this.target = null;
    this.endsAtLink = false;
    this.startsClean = false;
    this.ct = null;
    this.ident = null;
    this.identLeg = 0;
    this.backlogWaits = 0;
    this.effectsBeforeWait.length = 0;
    this.tapsBeforeWait.length = 0;
  }

  /** Returns the index of the first effect in a leg, or the number of effects if the leg is past the end. */
  firstEffect(leg: number): number {
    if (leg === 0) return 0;
    return leg > this.backlogWaits ? this.effects.effects.length : this.effectsBeforeWait[leg - 1];
  }

  /** Returns the index of the first tap in a leg, or the number of taps if the leg is past the end. */
  firstTap(leg: number): number {
    if (leg === 0) return 0;
    return leg > this.backlogWaits ? this.taps.length : this.tapsBeforeWait[leg - 1];
  }

  /** Applies the immediate effects from `from` up to `to`, for one packet. */
  applyNow(from: number, to: number, { tail, data }: Skb): void {
    const { effects, targets, lengthDeltas, args } = this.effects;
    const { nextImmediate } = this;
    for (let i = nextImmediate[from]; i < to; i = nextImmediate[i + 1]) {
      onePacket.bytes = tail - data + lengthDeltas[i];
      effects[i](targets[i], onePacket, args[i]);
    }
  }

  /** Applies the pending counters to the shared objects and resets them. */
  flushCounters(kernel: Kernel): void {
    const { pending, deferredEffects } = this;
    applyEffects(deferredEffects, deferredEffects.targets, pending);
    this.unread!.add(pending, kernel);
    pending.clear();
    this.isDirty = false;
  }
}

const scratch = new PendingCounters();
/** The counters in a trace count only packets and bytes. */
const onePacket = new PendingCounters();
onePacket.packets = 1;

/** Returns, for each index up to the length, the first index from there whose flag is set, or else the length. */
function nextIndexes(flags: readonly boolean[]): number[] {
  const next = new Array<number>(flags.length + 1).fill(flags.length);
  for (let i = flags.length - 1; i >= 0; i--) next[i] = flags[i] ? i : next[i + 1];
  return next;
}

/** Calls each effect of the list on `targets[i]` with the given totals. */
export function applyEffects(
  { effects, lengthDeltas, args }: EffectList,
  targets: readonly unknown[],
  { packets, bytes, extraSegs, lastNs }: PendingCounters,
): void {
  scratch.packets = packets;
  scratch.extraSegs = extraSegs;
  scratch.lastNs = lastNs;
  for (let i = 0; i < effects.length; i++) {
    scratch.bytes = bytes + packets * lengthDeltas[i];
    effects[i](targets[i], scratch, args[i]);
  }
}

function sameItems<T>(a: readonly T[], b: readonly T[], same: (a: T, b: T) => boolean): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (!same(a[i], b[i])) return false;
  return true;
}

function commonBatchTap(taps: readonly TapPoint[]): BatchTap | null {
  const batchTap = taps.length === 0 ? undefined : taps[0].tap.batchTap;
  return batchTap !== undefined && taps.every(({ tap }) => tap.batchTap === batchTap) ? batchTap : null;
}

function sameTracked(a: TrackedConn, b: TrackedConn): boolean {
  return a.tracker === b.tracker && a.context === b.context && a.owner === b.owner && a.dir === b.dir;
}

function sameLimit(a: PathLimit, b: PathLimit): boolean {
  return a.bucket === b.bucket && a.off === b.off && a.conforms === b.conforms;
}

function sameTap(a: TapPoint, b: TapPoint): boolean {
  return (
    a.tap === b.tap &&
    a.dev === b.dev &&
    a.outgoing === b.outgoing &&
    a.pktType === b.pktType &&
    a.leg === b.leg &&
    a.shape.equals(b.shape)
  );
}
