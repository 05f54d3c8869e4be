/** BBR's estimators: the peak rate, the rate of a policer, and the bursts of ACKs. Rates are in segments per ns. */
import { DOUBLE } from "../../util/double.ts";
import { MS, SEC } from "../sim/sim.ts";
import type { RateSampler } from "./tcp-rate.ts";
import type { TcpSock } from "./tcp-sock.ts";

/** The peak rate covers the current round trip and ten earlier ones. */
const PEAK_ROUNDS = 11;

export class PeakRate {
  rate = 0;
  private readonly byRound = new Float64Array(PEAK_ROUNDS);
  private round = 0;

  /** Adds the current sample. One that the program limited can only raise the peak, and lets no older one expire. */
  update({ rate, isAppLimited }: RateSampler, round: number): void {
    if (isAppLimited && rate < this.rate) return;
    const byRound = this.byRound;
    if (round !== this.round) {
      for (let n = Math.max(this.round, round - PEAK_ROUNDS) + 1; n <= round; n++)
        byRound[n % PEAK_ROUNDS] = 0;
      this.round = round;
      this.rate = 0;
      for (let i = 0; i < PEAK_ROUNDS; i++) this.rate = Math.max(this.rate, byRound[i]);
    }
    byRound[round % PEAK_ROUNDS] = Math.max(byRound[round % PEAK_ROUNDS], rate);
    this.rate = Math.max(this.rate, rate);
  }
}

/** An interval starts and ends with a loss, and lasts this many round trips. */
const MIN_INTERVAL_ROUNDS = 4;
const MAX_INTERVAL_ROUNDS = 16;
/** The losses for each delivered segment that suggest a policer. */
const POLICED_LOSS = 50 / 256;
/** Two rates are equal within this fraction, or within these bytes per second. */
const EQUAL_FRACTION = 1 / 8;
const EQUAL_BYTES = 500;

/** Suspects a token bucket if two intervals in a row have heavy loss and the same delivery rate. */
export class Policer {
  isDetected = false;
  /** The policed rate, or else that of the last interval, or 0. */
  rate = 0;
  /** The round trips since the interval started, or since the detection. */
  rounds = 0;
  private isSampling = false;
  private startNs = DOUBLE;
  private startDelivered = 0;
  private startLost = 0;

  reset(): void {
    this.isDetected = false;
    this.isSampling = false;
    this.rate = 0;
  }

  update(sk: TcpSock, sampler: RateSampler, hasLoss: boolean, isRoundStart: boolean): void {
    if (!this.isSampling) {
      if (!hasLoss) return;
      this.startInterval(sk, sampler);
    }
    if (isRoundStart) this.rounds++;
    if (sampler.isAppLimited || this.rounds > MAX_INTERVAL_ROUNDS) this.reset();
    else if (hasLoss && this.rounds >= MIN_INTERVAL_ROUNDS) this.endInterval(sk, sampler);
  }

  private startInterval(sk: TcpSock, sampler: RateSampler): void {
    this.isSampling = true;
    this.rounds = 0;
    this.startNs = sampler.deliveredNs;
    this.startDelivered = sk.delivered;
    this.startLost = sk.lost;
  }

  private endInterval(sk: TcpSock, sampler: RateSampler): void {
    const delivered = sk.delivered - this.startDelivered;
    const elapsedNs = sampler.deliveredNs - this.startNs;
    if (delivered === 0 || sk.lost - this.startLost < POLICED_LOSS * delivered || elapsedNs < MS) return;
    const rate = delivered / elapsedNs;
    const tolerance = Math.max(EQUAL_FRACTION * this.rate, EQUAL_BYTES / sk.mssCache / SEC);
    this.isDetected = this.rate > 0 && Math.abs(rate - this.rate) <= tolerance;
    this.rate = this.isDetected ? (rate + this.rate) / 2 : rate;
    this.startInterval(sk, sampler);
  }
}

/** The largest excess is kept for one to two periods of this many round trips. */
const EXCESS_ROUNDS = 5;
const MAX_EPOCH_SEGMENTS = 1 << 20;

/** Measures how far ACKs run ahead of the estimated rate. The window needs that many more segments for the pauses. */
export class AckAggregation {
  private current = 0;
  private previous = 0;
  private rounds = 0;
  private epochNs = DOUBLE;
  private epochAcked = 0;

  get segments(): number {
    return Math.max(this.current, this.previous);
  }

  restart(sk: TcpSock): void {
    this.epochNs = sk.ns.kernel.sim.now;
    this.epochAcked = 0;
  }

  update(sk: TcpSock, estimate: PeakRate | Policer, acked: number, isRoundStart: boolean): void {
    if (isRoundStart && ++this.rounds === EXCESS_ROUNDS) {
      this.rounds = 0;
      this.previous = this.current;
      this.current = 0;
    }
    let expected = Math.floor(estimate.rate * (sk.ns.kernel.sim.now - this.epochNs));
    if (this.epochAcked <= expected || this.epochAcked + acked >= MAX_EPOCH_SEGMENTS) {
      this.restart(sk);
      expected = 0;
    }
    this.epochAcked += acked;
    this.current = Math.max(this.current, Math.min(this.epochAcked - expected, sk.sndCwnd));
  }
}
