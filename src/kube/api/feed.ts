/** Numbered snapshots of a part of the cluster's state. A connection carries only their numbers. */

import type { Sim } from "../../engine/sim/sim.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";

/** A receiver that is further behind skips snapshots, because a later number follows on its connection. */
const MAX_IN_FLIGHT = 32;

export interface Snapshot<T> {
  readonly number: number;
  readonly timeNs: number;
  readonly value: T;
}

export class Feed<T> {
  /** Null until the first publication. */
  latest: Snapshot<T> | null = null;
  readonly changed = new WaitQueue();
  private readonly sim: Sim;
  private readonly isSame: (a: T, b: T) => boolean;
  private readonly sent: Snapshot<T>[] = [];

  constructor(sim: Sim, isSame: (a: T, b: T) => boolean) {
    this.sim = sim;
    this.isSame = isSame;
  }

  /** The number of the latest snapshot, or 0. */
  get number(): number {
    return this.latest?.number ?? 0;
  }

  /** An equal value keeps the number of the last one. */
  publish(value: T): void {
    if (this.latest !== null && this.isSame(this.latest.value, value)) {
      this.latest = { ...this.latest, value };
      return;
    }
    this.latest = { number: this.number + 1, timeNs: this.sim.now, value };
    this.changed.wake();
  }

  /** Keeps the latest snapshot for its receivers, and returns its number. */
  send(): number {
    if (this.latest !== null && this.sent.at(-1)?.number !== this.number) this.sent.push(this.latest);
    if (this.sent.length > MAX_IN_FLIGHT) this.sent.shift();
    return this.number;
  }

  receive(number: number): Snapshot<T> | undefined {
    return this.sent.find((snapshot) => snapshot.number === number);
  }
}
