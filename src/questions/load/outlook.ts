/** Finds the tables, port ranges and firewall limits that would run out if the last seconds of a load went on. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { type RuleAllowance, readAllowances, usedUpAfterNs } from "../../inspect/state/allowances.ts";
import { forecast } from "../../inspect/state/forecast.ts";
import { ipvsPools, type Pool, readPools, realNamespaces } from "../../inspect/state/pools.ts";
import type { Lab } from "../../lab/lab.ts";
import { positionText } from "../../lab/rules/view.ts";
import { groupBy } from "../../util/group-by.ts";
import { placeText } from "../../util/place-text.ts";
import { sum } from "../../util/sum.ts";
import type { CallRow } from "./calls.ts";
import { jsonNameOf } from "./json-name.ts";
import { type LoadPlan, startNsOf } from "./plan.ts";
import { msOf, RECOVERY_NS } from "./tally.ts";
import type { Exhaustion } from "./types.ts";

function placeKeys({ kernel, name }: NetNs): Pick<Exhaustion, "at" | "place"> {
  const at = placeText({ machine: kernel.name, netns: name });
  return { at, place: jsonNameOf(at) };
}

/** The period covers a recovery, and enough requests for a round robin to reach every backend. */
const PERIOD_REQUESTS = 20;
/** A shorter period shows only how the load starts. */
const MIN_PERIOD_NS = SEC / 2;
const MAX_QUEUED_SHARE = 0.1;

export const poolsOf = (lab: Lab): Pool[] => [...readPools(lab), ...realNamespaces(lab).flatMap(ipvsPools)];

const hasRefused = ({ ns, kind, gatewayKey }: Pool, sinceNs: number): boolean =>
  ns.history
    .events(sinceNs)
    .some(
      (event) =>
        event.kind === "refused" && (gatewayKey ? event.setting === gatewayKey : event.table === kind),
    );

export class Outlook {
  private readonly lab: Lab;
  private readonly plan: LoadPlan;
  /** The number of requests in the period. */
  private readonly requests: number;
  private readonly calls: readonly CallRow[];
  /** Null if the period started before the first response, while clients and proxies were still opening connections. */
  private first: readonly Pool[] | null = null;
  private pooledBefore = 0;
  /** The requests under way at the start of the period, and at its end. */
  private readonly underWay = [0, 0];
  /** Both readings precede a request, so that a bucket has had the same time to refill. */
  private middleAllowances: readonly RuleAllowance[] = [];
  private lastAllowances: readonly RuleAllowance[] = [];

  constructor(lab: Lab, plan: LoadPlan, calls: readonly CallRow[]) {
    this.lab = lab;
    this.calls = calls;
    this.plan = plan;
    const wanted = Math.max(PERIOD_REQUESTS, Math.floor((plan.rate * RECOVERY_NS) / SEC));
    this.requests = Math.min(wanted, Math.ceil(plan.requests / 2));
  }

  /** Counts the connections that calls have opened for a `pool`, which stops growing at its size. */
  private pooled(): number {
    return sum(this.calls, ({ call, counts }) => (call.pool === undefined ? 0 : counts.connections));
  }

  beforeRequest(index: number, hasOneEnded: boolean, underWay: () => number): void {
    if (index === this.plan.requests - this.requests && hasOneEnded) {
      this.first = poolsOf(this.lab);
      this.pooledBefore = this.pooled();
      this.underWay[0] = underWay();
    }
    if (index === Math.floor(this.plan.requests / 2)) this.middleAllowances = readAllowances(this.lab);
    if (index !== this.plan.requests - 1) return;
    this.lastAllowances = readAllowances(this.lab);
    this.underWay[1] = underWay();
  }

  private ruleExhaustions(): Exhaustion[] {
    const { requests, rate } = this.plan;
    return this.lastAllowances.flatMap((last): Exhaustion | [] => {
      const afterNs = usedUpAfterNs(last, this.middleAllowances);
      const { rule, unit, size } = last;
      if (afterNs === null || unit === "connections") return [];
      return {
        kind: `rule-${unit}`,
        ...placeKeys(rule.ns),
        setting: `rule ${positionText(rule)}`,
        limit: Math.round(size),
        atMs: Math.round(msOf(startNsOf(requests - 1, rate) + afterNs)),
      };
    });
  }

  /** Call it when the last request has ended. It returns the first pool of each kind and place to fill. */
  exhaustions(sinceNs: number, isExempt: (pool: Pool) => boolean): Exhaustion[] {
    const { lab, plan, requests, first } = this;
    const lengthNs = startNsOf(requests, plan.rate);
    if (lengthNs < MIN_PERIOD_NS) return [];
    // The connections of a growing queue of requests are no leak, because timeouts end them.
    const isQueueing = this.underWay[1] - this.underWay[0] > Math.max(1, MAX_QUEUED_SHARE * requests);
    const pools = poolsOf(lab).filter(
      (pool) => !isExempt(pool) && (!isQueueing || hasRefused(pool, sinceNs)),
    );
    const period = { endNs: lab.sim.now, lengthNs, requests, pooled: this.pooled() - this.pooledBefore };
    const all = (first === null ? [] : forecast(first, pools, period)).map(
      ({ pool, afterNs }): Exhaustion => ({
        kind: pool.kind,
        ...placeKeys(pool.ns),
        setting: pool.setting,
        limit: pool.limit,
        atMs: Math.round(msOf(plan.durationNs + afterNs)),
        ...(hasRefused(pool, sinceNs) ? { isRepeated: true } : {}),
      }),
    );
    all.push(...this.ruleExhaustions());
    all.sort((a, b) => a.atMs - b.atMs);
    return groupBy(all, ({ kind, place }) => `${kind} ${place}`).map(([earliest]) => earliest);
  }
}
