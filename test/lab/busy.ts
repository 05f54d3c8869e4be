/** Background work for the limits that count events. */
import { type EventSink, SEC, type Sim } from "../../src/engine/sim/sim.ts";

/** Schedules empty events, which cost far less than the packets of a background job. */
export function keepBusy(sim: Sim, perSecond: number, seconds = Infinity): void {
  const endNs = sim.now + seconds * SEC;
  const sink: EventSink = {
    onEvent() {
      if (sim.now < endNs) sim.schedule(sim.now + SEC / perSecond, sink);
    },
  };
  sim.schedule(sim.now, sink);
}
