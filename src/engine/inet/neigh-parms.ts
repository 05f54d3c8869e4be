/** The parameters under `net.ipv4.neigh` and `net.ipv6.neigh` (net/core/neighbour.c). */

import type { Prng } from "../../util/prng.ts";
import { sysctlFields } from "../core/sysctl.ts";
import { MS, SEC } from "../sim/sim.ts";

/** The parameters that are sysctls. */
class NeighSettings {
  anycastDelay = 100;
  appSolicit = 0;
  baseReachableTimeMs = 30000;
  delayFirstProbeTime = 5;
  gcStaleTime = 60;
  intervalProbeTimeMs = 5000;
  locktime = 100;
  mcastResolicit = 0;
  mcastSolicit = 3;
  proxyDelay = 80;
  proxyQlen = 64;
  retransTimeMs = 1000;
  ucastSolicit = 3;
  unresQlen = 101;
  unresQlenBytes = 212992;
}

/** Neighbour timers and limits of one device (struct neigh_parms). */
export class NeighParms extends NeighSettings {
  /** The fields that were set for this device. Writes to `default` skip them. */
  overridden: readonly string[] = [];
  /** Current reachable time: a random 0.5 to 1.5 times the base value, recomputed every 300 s. */
  private reachableTimeNs = 0;
  private randomisedAtNs = -1;

  copy(): NeighParms {
    return Object.assign(new NeighParms(), this, { overridden: [], randomisedAtNs: -1 });
  }

  /** Returns the randomised reachable time (neigh_rand_reach_time), refreshed as in neigh_periodic_work. */
  reachableNs(nowNs: number, prng: Prng): number {
    if (this.randomisedAtNs < 0 || nowNs - this.randomisedAtNs > 300 * SEC) {
      const baseNs = this.baseReachableTimeMs * MS;
      this.reachableTimeNs = Math.floor(baseNs / 2 + prng.fraction() * baseNs);
      this.randomisedAtNs = nowNs;
    }
    return this.reachableTimeNs;
  }

  /** Discards the randomised reachable time after the base value changed. */
  resetReachableTime(): void {
    this.randomisedAtNs = -1;
  }
}

export type NeighField = keyof NeighSettings;

export const NEIGH_FIELDS = sysctlFields(Object.keys(new NeighSettings()) as NeighField[]);
