/**
 * The admission policy of the flow cache: decides which packets are worth recording.
 *
 * - The first packet of a flow is skipped, because many flows have no second one.
 * - A flow whose recordings are aborted or never replayed is retried with exponential backoff.
 * - Tunnel packets are skipped unless their sender replays the flow.
 * - If most flows end before their recording pays off, only long flows are recorded.
 */
import { type FlowKey, KEY_BY_ID, KEY_TCP } from "./key.ts";

/** The counter table grows with the number of flows to keep collisions rare. Most machines have few flows. */
const MIN_SLOTS = 1 << 14;
const MAX_SLOTS = 1 << 18;
/** The counters are reset after this many packets per slot. */
const PACKETS_PER_SLOT = 4;
/** The first packet of a flow to be recorded, counting from 1. */
const FIRST_UDP = 2;
/** TCP starts later: the first packets of a connection all differ, and most connections are short. */
export const FIRST_TCP = 8;
const FIRST_BY_ID = 1;
/** Every packet up to this one is tried. After it, only powers of two are. */
const LAST_CONSECUTIVE = 5;
/** The first packet to be recorded while recording does not pay off. */
const FIRST_LONG = 32;
const FIRST_LONG_BY_ID = 8;
/** The cost of one recording, measured in replays. */
const COST = 8;
/**
 * The initial and maximum balance, in replays. Recording counts as unprofitable once this credit is used up.
 */
const CREDIT = 16 * COST;

export class AdmissionPolicy {
  /** Slow-path packets, counted by flow hash. */
  private counts = new Uint8Array(MIN_SLOTS);
  /** The number of non-zero slots. */
  private filled = 0;
  private total = 0;
  /** The UDP port of the last opaque tunnel, and the `Kernel.configGeneration` for which that holds. */
  private tunnelPort = -1;
  private configGeneration = 0;
  /** Replays of evicted flows minus the cost of recording them. */
  private balance = CREDIT;

  /** Whether recording has paid off so far. Initially true. */
  get isProfitable(): boolean {
    return this.balance > 0;
  }

  /** Counts a packet and reports whether to record it. */
  admit({ hash, ports, kind }: FlowKey, configGeneration: number): boolean {
    const hasFlowId = (kind & KEY_BY_ID) !== 0;
    const isTcp = (kind & KEY_TCP) !== 0;
    if (
      !hasFlowId &&
      !isTcp &&
      (ports & 0xffff) === this.tunnelPort &&
      configGeneration === this.configGeneration
    )
      return false;
    const { length } = this.counts;
    if (this.filled * 4 > length && length < MAX_SLOTS) this.reset(length * 4);
    else if (++this.total === length * PACKETS_PER_SLOT) this.reset(length);
    const { counts } = this;
    const slot = this.slotOf(hash);
    const count = counts[slot] + 1;
    if (count === 1) this.filled++;
    counts[slot] = count === 256 ? 128 : count;
    const first = hasFlowId ? FIRST_BY_ID : isTcp ? FIRST_TCP : FIRST_UDP;
    const firstLong = hasFlowId ? FIRST_LONG_BY_ID : FIRST_LONG;
    return (
      count >= (this.isProfitable ? first : firstLong) &&
      (count <= LAST_CONSECUTIVE || (count & (count - 1)) === 0)
    );
  }

  /**
   * Notes that a packet came through a tunnel with unknown inner headers, so that its port is skipped from
   * now on.
   */
  skipTunnel({ ports }: FlowKey, configGeneration: number): void {
    this.tunnelPort = ports & 0xffff;
    this.configGeneration = configGeneration;
  }

  /** Updates the balance for an evicted flow that was replayed `replays` times. */
  onEvicted(hash: number, replays: number): void {
    this.balance = Math.min(Math.max(this.balance + replays - COST, 0), CREDIT);
    if (replays > 0) this.counts[this.slotOf(hash)] = 1;
  }

  private reset(slots: number): void {
    this.counts = new Uint8Array(slots);
    this.filled = 0;
    this.total = 0;
  }

  /** Ignores the lowest bit, which is always 0 in a header hash. */
  private slotOf(hash: number): number {
    return (hash >>> 1) & (this.counts.length - 1);
  }
}
