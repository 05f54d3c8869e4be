/** Decides whether a verdict survives the lab's lag behind the wall clock, on which real programs run their timers. */
import { MS } from "../../engine/sim/sim.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import type { Doubt } from "../../lab/verdict.ts";
import type { LoadPlan } from "../../questions/load/plan.ts";
import type { LoadResult } from "../../questions/load/types.ts";
import { lengthMs } from "../../questions/load/wording.ts";

/** A shorter lag is taken to trigger no timeout of a program or a client. */
const HARMLESS_LAG_MS = 250;

const lagDoubt = (lagMs: number): Doubt => ({
  kind: "skipped",
  what: `the lab fell ${Math.ceil(lagMs)} ms behind the real programs, which could change the result`,
  remedy: "run it again on a less busy computer",
});

/** Lag can make a command fail, whether or not the lab file expects that. */
export function runLagDoubt(results: readonly CommandResult[], lagMs: number): Doubt | null {
  const hasFailure = results.some(({ ok, result }) => ok === false || (ok === true && result.status !== 0));
  return hasFailure && lagMs > HARMLESS_LAG_MS ? lagDoubt(lagMs) : null;
}

type Limits = Pick<LoadPlan, "rate" | "timeoutNs" | "maxOutageNs" | "maxFailed"> &
  Partial<Pick<LoadPlan, "maxP95Ns" | "maxP99Ns">>;
type Figures = Pick<LoadResult, "outages" | "failed" | "p95" | "p99">;

/** Lag can move each end of an outage, and a long one can cause or hide an outage. */
export function lagCouldDecide(
  { outages, failed, p95, p99 }: Figures,
  limits: Limits,
  lagMs: number,
): boolean {
  const { rate, timeoutNs, maxOutageNs, maxFailed, maxP95Ns, maxP99Ns } = limits;
  const errorMs = 2 * lagMs;
  if (p95?.ms != null && Math.abs(p95.ms - maxP95Ns! / MS) < errorMs) return true;
  if (p99?.ms != null && Math.abs(p99.ms - maxP99Ns! / MS) < errorMs) return true;
  const count = Math.max(outages.length, errorMs * MS >= timeoutNs ? 1 : 0);
  if (count === 0) return false;
  const longestMs = Math.max(0, ...outages.map((outage) => (outage.recovered ? lengthMs(outage) : Infinity)));
  const errorRequests = Math.round((count * errorMs * rate) / 1000);
  const isViolated = (sign: number): boolean =>
    failed + sign * errorRequests > (maxFailed ?? Infinity) ||
    (longestMs + sign * errorMs) * MS > (maxOutageNs ?? Infinity);
  return isViolated(1) !== isViolated(-1);
}

export function withLag(result: LoadResult, limits: Limits, lagMs: number): LoadResult {
  if (!lagCouldDecide(result, limits, lagMs)) return result;
  return {
    ...result,
    ok: false,
    verdict: "undecided",
    violations: [],
    doubts: [...result.doubts, lagDoubt(lagMs)],
  };
}
