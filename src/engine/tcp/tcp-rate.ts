/**
 * Measures the delivery rate over the flight of each segment (draft-cheng-iccrg-delivery-rate-estimation;
 * net/ipv4/tcp_rate.c).
 */
import { DOUBLE } from "../../util/double.ts";
import type { AckEvent } from "./tcp-ack-event.ts";
import { RATE_FIELDS } from "./tcp-queue.ts";
import type { TcpSock } from "./tcp-sock.ts";

/** What a record remembers from the time when it was sent. DELIVERED is 0 if that was before the sampler started. */
const DELIVERED = 0;
const DELIVERED_NS = 1;
const FIRST_SENT_NS = 2;
const APP_LIMITED = 3;

export class RateSampler {
  /** The last sample in segments per ns, or -1 if the last ACK gave none. */
  rate = DOUBLE;
  /** The connection's `delivered` at the start of that sample, and whether the program left the path unused in it. */
  priorDelivered = 0;
  isAppLimited = false;
  /** Samples are limited by the program until `delivered` exceeds this value. 0 means that they are not. */
  appLimitedUntil = 0;
  /** The time of the last delivery. */
  deliveredNs = DOUBLE;
  /** When the last segment that gave a sample was sent. */
  private firstSentNs = DOUBLE;

  /** Stamps the `segs` records from `index`, before they are sent. */
  onSend(sk: TcpSock, index: number, segs: number): void {
    const { queue } = sk;
    if (queue.inFlight === 0) {
      this.firstSentNs = sk.ns.kernel.sim.now;
      this.deliveredNs = this.firstSentNs;
    }
    const stamps = queue.rateStamps();
    for (let n = 0; n < segs; n++) {
      const at = ((index + n) & queue.mask) * RATE_FIELDS;
      stamps[at + DELIVERED] = sk.delivered;
      stamps[at + DELIVERED_NS] = this.deliveredNs;
      stamps[at + FIRST_SENT_NS] = this.firstSentNs;
      stamps[at + APP_LIMITED] = this.appLimitedUntil;
    }
  }

  /** Before a write, notes whether the connection has run out of data (tcp_rate_check_app_limited). */
  onWrite(sk: TcpSock): void {
    const hasData = ((sk.writeSeq - sk.sndNxt) | 0) >= sk.mssCache || sk.lostOut > sk.retransOut;
    const isQueued = sk.wmemHeld > 0 || (sk.linkQueue !== null && sk.linkQueue.queuedBytes() > 0);
    if (!hasData && !isQueued && sk.packetsInFlight() < sk.sndCwnd) this.markAppLimited(sk);
  }

  markAppLimited(sk: TcpSock): void {
    this.appLimitedUntil = sk.delivered + sk.packetsInFlight() || 1;
  }

  /** Takes the sample of an ACK (tcp_rate_gen). */
  onAck(sk: TcpSock, ack: AckEvent): void {
    const { now } = sk.ns.kernel.sim;
    if (sk.delivered > this.appLimitedUntil) this.appLimitedUntil = 0;
    if (ack.delivered > 0) this.deliveredNs = now;
    this.rate = -1;
    if (ack.newestSentNs < 0) return;
    const stamps = sk.queue.rateStamps();
    const at = ack.newestSlot * RATE_FIELDS;
    this.firstSentNs = ack.newestSentNs;
    this.priorDelivered = stamps[at + DELIVERED];
    this.isAppLimited = stamps[at + APP_LIMITED] !== 0;
    // ACKs can arrive in bursts, but data cannot be delivered faster than it was sent.
    const intervalNs = Math.max(
      ack.newestSentNs - stamps[at + FIRST_SENT_NS],
      now - stamps[at + DELIVERED_NS],
      1000,
    );
    if (this.priorDelivered > 0 && intervalNs >= sk.minRttUs * 1000)
      this.rate = (sk.delivered - this.priorDelivered) / intervalNs;
  }
}
