/**
 * Notices when the CPU time of an imitated program limits its transfer. That time bounds the cost of a run, but a reader
 * would take the resulting rate for the network's.
 */
import type { Sock } from "../engine/socket/sock.ts";
import { numberText } from "../util/number-text.ts";

/** The part of a transfer's time from which the limit gets a note. */
const NOTED_FRACTION = 0.25;
/** A transfer that is shorter than a burst gets the note if the limit held for this part of its time, and for so many bytes. */
const SHORT = { fraction: 0.6, bytes: 250_000 };

const limits = new WeakMap<Sock, ProgramLimit>();

/** Returns the limit of the latest transfer on a socket, if its program has one. */
export const programLimitOf = (sk: Sock | null): ProgramLimit | undefined =>
  sk === null ? undefined : limits.get(sk);

export class ProgramLimit {
  readonly sk: Sock;
  private readonly nsPerByte: number;
  private readonly minStreakNs: number;
  private readonly program: string;
  private readonly startNs: number;
  private lastNs: number;
  /** The time since the program last waited for the network, and the sum of the long ones among earlier such times. */
  private streakNs = 0;
  private limitedNs = 0;
  private longestNs = 0;

  /** Starts a transfer on at least one socket. Up to `burstBytes` without a pause may only fill or empty a buffer. */
  constructor(sockets: readonly Sock[], nsPerByte: number, burstBytes: number) {
    this.minStreakNs = burstBytes * nsPerByte;
    [this.sk] = sockets;
    this.nsPerByte = nsPerByte;
    this.program = this.sk.owner?.comm ?? "program";
    this.startNs = this.sk.ns.kernel.sim.now;
    this.lastNs = this.startNs;
    for (const sk of sockets) limits.set(sk, this);
  }

  /** Whether the network waits for the program now. */
  get isActive(): boolean {
    return this.streakNs > 0;
  }

  /** The limit as a noun phrase; null unless it has held for much of the transfer. */
  get text(): string | null {
    const tookNs = this.lastNs - this.startNs;
    const isThroughout = this.longestNs >= Math.max(SHORT.fraction * tookNs, SHORT.bytes * this.nsPerByte);
    if (!isThroughout && this.totalNs <= NOTED_FRACTION * tookNs) return null;
    const gbps = 8 / this.nsPerByte;
    const rate = gbps < 1 ? `${numberText(1000 * gbps)} Mbit/s` : `${numberText(gbps)} Gbit/s`;
    return `the built-in limit of meshwire's ${this.program} (${rate})`;
  }

  /** The time for which the limit has held. */
  get heldNs(): number {
    return Math.max(this.totalNs, this.longestNs);
  }

  private get totalNs(): number {
    return this.limitedNs + (this.streakNs >= this.minStreakNs ? this.streakNs : 0);
  }

  /** Accounts for the time since the last call. `isBehind` means that the network could have carried more meanwhile. */
  advance(isBehind: boolean): void {
    const { now } = this.sk.ns.kernel.sim;
    if (!isBehind) this.limitedNs = this.totalNs;
    this.streakNs = isBehind ? this.streakNs + now - this.lastNs : 0;
    this.longestNs = Math.max(this.longestNs, this.streakNs);
    this.lastNs = now;
  }

  end(): void {
    this.advance(false);
    const { text } = this;
    const { name, notes } = this.sk.ns.kernel;
    if (text !== null)
      notes.add(`${name}: a transfer reached ${text}; \`meshwire bench\` measures the network's rate`);
  }
}
