/** Timers that belong to no machine. Others stop while the machine that happened to set them is frozen. */

import { NO_OWNER, type Sim } from "../../engine/sim/sim.ts";
import { after, type Pending } from "../../host/timers.ts";

export function clusterTimer(sim: Sim, delayNs: number, fn: () => void): Pending {
  const { owner } = sim;
  sim.owner = NO_OWNER;
  const pending = after(sim, delayNs, fn);
  sim.owner = owner;
  return pending;
}
