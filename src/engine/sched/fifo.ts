/** A FIFO qdisc with a limit in packets or bytes (sch_fifo.c). */
import type { Skb } from "../core/skb.ts";
import { type Enqueued, PacketList, Qdisc, QUEUED } from "./qdisc.ts";

export class Fifo extends Qdisc {
  readonly kind: "pfifo" | "bfifo";
  limit: number;
  private readonly list = new PacketList();

  constructor(kind: "pfifo" | "bfifo", limit: number) {
    super();
    this.kind = kind;
    this.limit = limit;
  }

  enqueue(skb: Skb): Enqueued {
    const length = skb.wireLength;
    const fits =
      this.kind === "pfifo" ? this.backlogPackets < this.limit : this.backlogBytes + length <= this.limit;
    if (!fits) return this.drop(skb);
    this.countEnqueue(length);
    this.list.push(skb);
    return QUEUED;
  }

  protected dequeueNext(): Skb | null {
    const skb = this.list.shift();
    if (skb !== null) this.countDequeue(skb);
    return skb;
  }

  /** The packet keeps its room in the queue. */
  override peek(): Skb | null {
    return this.list.head;
  }

  readyNs(): number {
    return Number.POSITIVE_INFINITY;
  }

  purge(): void {
    this.list.clear();
  }
}
