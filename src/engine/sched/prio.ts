/** Strict-priority bands (sch_prio.c). pfifo_fast is the three-band variant (sch_generic.c). */
import type { Skb } from "../core/skb.ts";
import { Fifo } from "./fifo.ts";
import { FilterList, priorityOf } from "./filter.ts";
import { DROPPED, type Enqueued, majorOf, minorOf, Qdisc, QUEUED } from "./qdisc.ts";

export const PRIOMAP: readonly number[] = [1, 2, 2, 2, 1, 2, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1];

export class Prio extends Qdisc {
  readonly kind: "prio" | "pfifo_fast";
  readonly filters = new FilterList();
  priomap: readonly number[];
  readonly bands: Qdisc[];

  constructor(kind: "prio" | "pfifo_fast", bands: number, priomap: readonly number[], limit: number) {
    super();
    this.kind = kind;
    this.priomap = priomap;
    this.bands = Array.from({ length: bands }, () => new Fifo("pfifo", limit));
  }

  private bandOf(skb: Skb): Qdisc {
    const { handle, bands, priomap } = this;
    const priority = priorityOf(skb);
    const classId =
      majorOf(priority) === majorOf(handle) && handle !== 0 ? priority : this.filters.classify(skb);
    const band = classId === 0 ? priomap[priority & 15] : minorOf(classId) - 1;
    return bands[band] ?? bands[priomap[0]];
  }

  enqueue(skb: Skb): Enqueued {
    const length = skb.wireLength;
    const result = this.bandOf(skb).enqueue(skb);
    if (result === QUEUED) this.countEnqueue(length);
    else if (result === DROPPED) this.dropped++;
    return result;
  }

  protected dequeueNext(nowNs: number): Skb | null {
    for (const band of this.bands) {
      const skb = band.dequeue(nowNs);
      if (skb === null) continue;
      this.countDequeue(skb);
      return skb;
    }
    return null;
  }

  readyNs(nowNs: number): number {
    let next = Number.POSITIVE_INFINITY;
    for (const band of this.bands) next = Math.min(next, band.readyNs(nowNs));
    return next;
  }

  override children(): readonly Qdisc[] {
    return this.bands;
  }

  override graft(minor: number, child: Qdisc): boolean {
    if (minor < 1 || minor > this.bands.length) return false;
    this.bands[minor - 1].detach(this);
    this.bands[minor - 1] = child;
    return true;
  }

  purge(): void {
    for (const band of this.bands) band.reset();
  }
}
