/** Finds the tables and port ranges that would fill if the last seconds of a load went on. */
import { SEC } from "../../engine/sim/sim.ts";
import { groupBy } from "../../util/group-by.ts";
import { forecast } from "../capacity/forecast.ts";
import { type Pool, readPools } from "../capacity/pools.ts";
import { placeText } from "../diagnosis/failure.ts";
import type { Lab } from "../lab.ts";
import { type LoadPlan, startNsOf } from "./plan.ts";
import { msOf, RECOVERY_NS } from "./tally.ts";
import type { Exhaustion } from "./types.ts";

/** The period covers a recovery, and enough requests for a round robin to reach every backend. */
const PERIOD_REQUESTS = 20;
/** A shorter period shows only how the load starts. */
const MIN_PERIOD_NS = SEC / 2;

export class Outlook {
  private readonly lab: Lab;
  private readonly plan: LoadPlan;
  /** The number of requests in the period. */
  private readonly requests: number;
  private first: readonly Pool[] = [];

  constructor(lab: Lab, plan: LoadPlan) {
    this.lab = lab;
    this.plan = plan;
    const wanted = Math.max(PERIOD_REQUESTS, Math.floor((plan.rate * RECOVERY_NS) / SEC));
    this.requests = Math.min(wanted, Math.ceil(plan.requests / 2));
  }

  beforeRequest(index: number): void {
    if (index === this.plan.requests - this.requests) this.first = readPools(this.lab);
  }

  /** Call it when the last request has ended. It returns the first pool of each kind and place to fill. */
  exhaustions(isExempt: (pool: Pool) => boolean): Exhaustion[] {
    const { lab, plan, requests } = this;
    const lengthNs = startNsOf(requests, plan.rate);
    if (lengthNs < MIN_PERIOD_NS) return [];
    const pools = readPools(lab).filter((pool) => !isExempt(pool));
    const all = forecast(this.first, pools, { endNs: lab.sim.now, lengthNs, requests }).map(
      ({ pool: { kind, ns, setting, limit }, afterNs }): Exhaustion => ({
        kind,
        place: placeText({ machine: ns.kernel.name, netns: ns.name }),
        setting,
        limit,
        atMs: Math.round(msOf(plan.durationNs + afterNs)),
      }),
    );
    return groupBy(all, ({ kind, place }) => `${kind} ${place}`).map(([earliest]) => earliest);
  }
}
