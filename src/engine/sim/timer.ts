/**
 * A timer that is cheap to postpone (mod_timer in kernel/time/timer.c). Postponing only writes a field, and
 * the existing queue entry reschedules itself when it is due. A timer can therefore be refreshed by every
 * packet without a queue operation.
 */
import type { EventSink, Sim } from "./sim.ts";

const nothing = (): void => {};

export class Timer implements EventSink {
  /** The expiry time in ns, or -1 if the timer is not armed. */
  expiresNs = -1;
  private queuedNs = -1;
  private readonly sim: Sim;
  private fire: () => void;

  constructor(sim: Sim, fire: () => void) {
    this.sim = sim;
    this.fire = fire;
  }

  get armed(): boolean {
    return this.expiresNs >= 0;
  }

  /** Sets the timer to expire at an absolute time. */
  armAt(atNs: number): void {
    this.expiresNs = atNs;
    if (this.queuedNs < 0 || this.queuedNs > atNs) {
      this.queuedNs = atNs;
      this.sim.schedule(atNs, this, atNs);
    }
  }

  /** Sets the timer to expire `delayNs` from now. */
  armIn(delayNs: number): void {
    this.armAt(this.sim.now + delayNs);
  }

  cancel(): void {
    this.expiresNs = -1;
  }

  /**
   * Disables the timer permanently (timer_shutdown), and drops the callback so that the queue entry does not
   * retain it.
   */
  shutdown(): void {
    this.expiresNs = -1;
    this.fire = nothing;
  }

  /** Cancels a timer whose queue entry was discarded, so that it can be set again. */
  forget(): void {
    this.expiresNs = -1;
    this.queuedNs = -1;
  }

  onEvent(arg: unknown): void {
    if (arg !== this.queuedNs) return;
    this.queuedNs = -1;
    if (this.expiresNs < 0) return;
    if (this.expiresNs > this.sim.now) {
      this.queuedNs = this.expiresNs;
      this.sim.schedule(this.expiresNs, this, this.expiresNs);
      return;
    }
    this.expiresNs = -1;
    this.fire();
  }
}
