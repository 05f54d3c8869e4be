/** A switch port whose link leads out of the emulated network, such as to the TAP device of a real kernel. */
import { DROP } from "../core/drop-reason.ts";
import { applyLazyEncap } from "../core/flow-cache/lazy-encap.ts";
import type { Skb } from "../core/skb.ts";
import type { SkbPool } from "../core/skb-pool.ts";
import { type EventSink, NO_OWNER } from "../sim/sim.ts";
import { type Segment, SwitchPort } from "./segment.ts";

export class OutsidePort extends SwitchPort {
  private readonly pool: SkbPool;
  private readonly handler: EventSink;

  /** Connects a new port. `onFrame` receives a copy of each Ethernet frame that leaves the segment through it. */
  constructor(segment: Segment, pool: SkbPool, onFrame: (frame: Uint8Array) => void) {
    super(segment);
    this.pool = pool;
    this.handler = {
      onEvent: (frame) => {
        if (!this.cut) onFrame(frame as Uint8Array);
      },
    };
    segment.addPort(this);
  }

  /** Puts a copy of an Ethernet frame on the link. It must hold at least the header. */
  send(frame: Uint8Array): void {
    this.transmit(this.pool.from(frame));
  }

  /** Disconnects the port. `onFrame` is not called again. */
  close(): void {
    if (!this.cut) this.segment.removePort(this);
  }

  onEvent(arg: unknown): void {
    const skb = (arg as Skb).unshared();
    if (this.cut) {
      skb.drop(DROP.CABLE_CUT);
      return;
    }
    applyLazyEncap(skb);
    const { sim } = this.segment;
    // The handler may read counters, which are deferred during an arrival, so it gets an event of its own.
    sim.enter(NO_OWNER);
    sim.schedule(sim.now, this.handler, skb.bytes.slice(skb.data, skb.tail));
    skb.consume();
  }
}
