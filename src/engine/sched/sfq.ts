/** Stochastic fairness queueing (sch_sfq.c). A new flow waits for the turns of all others. */
import type { Skb } from "../core/skb.ts";
import { Flow, FlowQueues } from "./flow-queues.ts";
import { type Enqueued, QUEUED } from "./qdisc.ts";

export const SFQ_LIMIT = 127;
export const SFQ_DIVISOR = 1024;

export interface SfqOptions {
  readonly quantum: number;
  /** The hash perturbation interval. It is stored, but colliding flows are never rehashed. */
  readonly perturbSec: number;
}

export class Sfq extends FlowQueues<Flow> {
  readonly kind = "sfq";
  readonly options: SfqOptions;

  constructor(options: SfqOptions, key: number, clock: { readonly now: number }) {
    super(key, clock);
    this.options = options;
  }

  protected newFlow(): Flow {
    return new Flow();
  }

  enqueue(skb: Skb): Enqueued {
    const flow = this.flowOf(skb, SFQ_DIVISOR);
    if (!flow.isActive) flow.deficit = this.options.quantum;
    this.append(flow, skb, this.oldFlows);
    if (this.backlogPackets > SFQ_LIMIT) this.dropQueued(this.fattest().shift()!);
    return QUEUED;
  }

  protected take(flow: Flow): Skb | null {
    return flow.shift();
  }
}
