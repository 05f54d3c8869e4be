/**
 * The hierarchical token bucket qdisc (sch_htb.c). Each class has its own rate, and can borrow from its
 * ancestors up to a ceiling.
 */
import type { Skb } from "../core/skb.ts";
import { Fifo } from "./fifo.ts";
import { FilterList } from "./filter.ts";
import { DROPPED, type Enqueued, majorOf, minorOf, PacketList, Qdisc, QUEUED } from "./qdisc.ts";

/** The maximum token debt in ns (cl->mbuffer). */
const MAX_DEBT_NS = 60e9;

export interface HtbOptions {
  /** Bytes per second. */
  readonly rate: number;
  readonly ceil: number;
  /** The bucket sizes, as the time to send them at their rates in ns. */
  readonly bufferNs: number;
  readonly ceilBufferNs: number;
  readonly priority: number;
  /** The bytes that a class sends per round-robin turn. */
  readonly quantum: number;
}

export class HtbClass {
  readonly id: number;
  readonly parent: HtbClass | null;
  options: HtbOptions;
  queue: Qdisc | null;
  tokensNs: number;
  ceilTokensNs: number;
  sinceNs: number;
  bytes = 0;
  packets = 0;
  dropped = 0;
  overlimits = 0;
  lended = 0;
  borrowed = 0;
  /** The remaining quantum, for each level that the class borrows from. */
  readonly deficits: number[] = [];

  constructor(id: number, parent: HtbClass | null, options: HtbOptions, queue: Qdisc, nowNs: number) {
    this.id = id;
    this.parent = parent;
    this.options = options;
    this.queue = queue;
    this.tokensNs = options.bufferNs;
    this.ceilTokensNs = options.ceilBufferNs;
    this.sinceNs = nowNs;
  }

  /**
   * Charges a packet to the ceiling bucket, and to the rate bucket if `isPayer` is set (the lender and its
   * ancestors).
   */
  charge(lenBytes: number, nowNs: number, isPayer: boolean): void {
    const elapsed = Math.min(nowNs - this.sinceNs, MAX_DEBT_NS);
    const { rate, ceil, bufferNs, ceilBufferNs } = this.options;
    const paid = (tokens: number, buffer: number, speed: number) =>
      Math.max(Math.min(tokens + elapsed, buffer) - Math.floor((lenBytes * 1e9) / speed), 1 - MAX_DEBT_NS);
    this.tokensNs = isPayer ? paid(this.tokensNs, bufferNs, rate) : this.tokensNs + elapsed;
    this.ceilTokensNs = paid(this.ceilTokensNs, ceilBufferNs, ceil);
    this.sinceNs = nowNs;
  }

  /** Returns the time until the class can send without borrowing. */
  waitNs(nowNs: number): number {
    return this.sinceNs - this.tokensNs - nowNs;
  }

  ceilWaitNs(nowNs: number): number {
    return this.sinceNs - this.ceilTokensNs - nowNs;
  }
}

export class Htb extends Qdisc {
  readonly kind = "htb";
  readonly filters = new FilterList();
  readonly classes = new Map<number, HtbClass>();
  /** The minor number of the class for unclassified packets. */
  defaultClass: number;
  readonly quantumRatio: number;
  readonly directLimit: number;
  directPackets = 0;
  private readonly direct = new PacketList();
  /** The current leaf of the round-robin for each level and priority. */
  private readonly roundRobin = new Map<number, HtbClass>();
  private nextNs = Number.POSITIVE_INFINITY;

  constructor(defaultClass: number, quantumRatio: number, directLimit: number) {
    super();
    this.defaultClass = defaultClass;
    this.quantumRatio = quantumRatio;
    this.directLimit = directLimit;
  }

  addClass(id: number, parentId: number, options: HtbOptions, nowNs: number): void {
    const parent = this.classes.get(parentId) ?? null;
    if (parent !== null) {
      parent.queue?.reset();
      parent.queue = null;
    }
    this.classes.set(id, new HtbClass(id, parent, options, new Fifo("pfifo", this.directLimit), nowNs));
  }

  hasChildren(htbClass: HtbClass): boolean {
    for (const { parent } of this.classes.values()) if (parent === htbClass) return true;
    return false;
  }

  removeClass(htbClass: HtbClass): void {
    if (htbClass.queue !== null) {
      this.backlogBytes -= htbClass.queue.backlogBytes;
      this.backlogPackets -= htbClass.queue.backlogPackets;
      htbClass.queue.reset();
    }
    this.classes.delete(htbClass.id);
    this.roundRobin.clear();
    const { parent } = htbClass;
    if (parent !== null && !this.hasChildren(parent)) parent.queue = new Fifo("pfifo", this.directLimit);
  }

  /** Returns the packet's leaf class, or null for the direct queue. */
  private classOf(skb: Skb): HtbClass | null {
    const { handle, classes } = this;
    const named = majorOf(skb.priority) === majorOf(handle) ? classes.get(skb.priority) : undefined;
    if (skb.priority === handle) return null;
    const found = named ?? classes.get(this.filters.classify(skb));
    if (found?.queue) return found;
    const other = classes.get(handle | this.defaultClass);
    return other?.queue ? other : null;
  }

  enqueue(skb: Skb): Enqueued {
    const length = skb.wireLength;
    const htbClass = this.classOf(skb);
    if (htbClass === null) {
      if (this.direct.length >= this.directLimit) return this.drop(skb);
      this.direct.push(skb);
      this.directPackets++;
      this.countEnqueue(length);
      return QUEUED;
    }
    const result = htbClass.queue!.enqueue(skb);
    if (result === QUEUED) this.countEnqueue(length);
    else if (result === DROPPED) {
      this.dropped++;
      htbClass.dropped++;
    }
    return result;
  }

  protected dequeueNext(nowNs: number): Skb | null {
    const direct = this.direct.shift();
    if (direct !== null) {
      this.countDequeue(direct);
      return direct;
    }
    this.nextNs = Number.POSITIVE_INFINITY;
    const tried = new Set<HtbClass>();
    for (
      let selectLeaf = this.selectLeaf(nowNs, tried);
      selectLeaf !== null;
      selectLeaf = this.selectLeaf(nowNs, tried)
    ) {
      const skb = selectLeaf.leaf.queue!.dequeue(nowNs);
      if (skb !== null) {
        this.sent(selectLeaf.leaf, selectLeaf.level, skb, nowNs);
        this.countDequeue(skb);
        return skb;
      }
      tried.add(selectLeaf.leaf);
      this.nextNs = Math.min(this.nextNs, selectLeaf.leaf.queue!.readyNs(nowNs));
    }
    if (this.backlogPackets > 0) this.overlimits++;
    return null;
  }

  /**
   * Selects the next leaf to send. Leaves within their own rate come first, then those with the nearest
   * lender. Ties are broken by priority, then round-robin.
   */
  private selectLeaf(nowNs: number, tried: ReadonlySet<HtbClass>): { leaf: HtbClass; level: number } | null {
    let rank = Number.POSITIVE_INFINITY;
    let equals: HtbClass[] = [];
    for (const leaf of this.classes.values()) {
      if (leaf.queue === null || leaf.queue.backlogPackets === 0 || tried.has(leaf)) continue;
      const level = this.lenderOf(leaf, nowNs);
      if (level < 0) continue;
      const own = level * 16 + leaf.options.priority;
      if (own < rank) equals = [];
      if (own <= rank) equals.push(leaf);
      rank = Math.min(rank, own);
    }
    if (equals.length === 0) return null;
    const last = this.roundRobin.get(rank);
    const inTurn = last === undefined ? undefined : equals.find((leaf) => leaf === last || leaf.id > last.id);
    const leaf = inTurn ?? equals[0];
    this.roundRobin.set(rank, leaf);
    return { leaf, level: Math.floor(rank / 16) };
  }

  /**
   * Returns how many levels above the leaf the lending class is. If none can lend yet, returns -1 and updates
   * {@link nextNs}.
   */
  private lenderOf(leaf: HtbClass, nowNs: number): number {
    let level = 0;
    let blockedNs = 0;
    let soonestNs = Number.POSITIVE_INFINITY;
    for (let htbClass: HtbClass | null = leaf; htbClass !== null; htbClass = htbClass.parent, level++) {
      blockedNs = Math.max(blockedNs, htbClass.ceilWaitNs(nowNs));
      const ownNs = Math.max(blockedNs, htbClass.waitNs(nowNs));
      if (ownNs <= 0) return level;
      soonestNs = Math.min(soonestNs, ownNs);
    }
    this.nextNs = Math.min(this.nextNs, nowNs + soonestNs);
    return -1;
  }

  private sent(leaf: HtbClass, level: number, { wireLength: lenBytes, gsoSegs }: Skb, nowNs: number): void {
    let at = 0;
    for (let htbClass: HtbClass | null = leaf; htbClass !== null; htbClass = htbClass.parent, at++) {
      if (at === level) htbClass.lended++;
      else if (at < level) htbClass.borrowed++;
      htbClass.charge(lenBytes, nowNs, at >= level);
      htbClass.bytes += lenBytes;
      htbClass.packets += gsoSegs;
    }
    const left = (leaf.deficits[level] ?? 0) - lenBytes;
    leaf.deficits[level] = left < 0 ? left + leaf.options.quantum : left;
    if (left < 0) this.advanceRoundRobin(leaf, level);
  }

  /** Advances the round-robin of the leaf's rank to the next leaf. */
  private advanceRoundRobin(leaf: HtbClass, level: number): void {
    const later = [...this.classes.values()].filter(({ id, queue }) => queue !== null && id > leaf.id);
    const rank = level * 16 + leaf.options.priority;
    if (later.length === 0) this.roundRobin.delete(rank);
    else
      this.roundRobin.set(
        rank,
        later.reduce((least, htbClass) => (htbClass.id < least.id ? htbClass : least)),
      );
  }

  readyNs(): number {
    return this.nextNs;
  }

  override children(): readonly Qdisc[] {
    return [...this.classes.values()].flatMap(({ queue }) => queue ?? []);
  }

  override graft(minor: number, child: Qdisc): boolean {
    const htbClass = this.classes.get(this.handle | minor);
    if (htbClass === undefined || htbClass.queue === null || minorOf(htbClass.id) === 0) return false;
    htbClass.queue.detach(this);
    htbClass.queue = child;
    return true;
  }

  purge(): void {
    this.direct.clear();
    for (const { queue } of this.classes.values()) queue?.reset();
  }
}
