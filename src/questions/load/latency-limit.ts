/** Judges the percentiles of a load by `maxP95` and `maxP99`. A failed request is slower than any limit. */

import { MS } from "../../engine/sim/sim.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { countInterval } from "../../util/count-interval.ts";
import { numberText } from "../../util/number-text.ts";
import { plural } from "../../util/plural.ts";
import { isRandom } from "../conditions/links.ts";
import type { LinkCondition } from "../conditions/types.ts";
import type { LoadPlan } from "./plan.ts";
import type { Figures } from "./tally.ts";

/** Reports whether another seed could put a percentile on the other side of the limit. `allowed` requests may be slow. */
function chanceCouldDecide(
  slow: number,
  sent: number,
  allowed: number,
  plan: LoadPlan,
  links: readonly LinkCondition[],
): boolean {
  // A loss costs a timeout, so one can exceed the limit even if every request so far was fast.
  const meetsChance =
    slow === 0 ? links.some(({ loss }) => loss > 0) : links.some(isRandom) || plan.commands.length === 0;
  const [low, high] = countInterval(slow);
  return meetsChance && slow < sent && low <= allowed && allowed < high;
}

/** `unproven` is the number of failed requests that a real system might have answered. */
export function judgePercentile(
  rank: 95 | 99,
  plan: LoadPlan,
  { sent, failed, [`p${rank}` as const]: measured }: Figures,
  unproven: number,
  links: readonly LinkCondition[],
): { violations: string[]; doubts: Doubt[] } {
  if (measured === undefined) return { violations: [], doubts: [] };
  const limit = `${numberText(plan[`maxP${rank}Ns`]! / MS)} ms`;
  const slow = measured.slowRequests - unproven;
  const allowed = (sent * (100 - rank)) / 100;
  if (chanceCouldDecide(slow, sent, allowed, plan, links)) {
    const what = `${slow} of ${plural(sent, "request")} failed or took over ${limit}, so chance could put p${rank} on either side of that limit`;
    return {
      violations: [],
      doubts: [skipped(what, "send more requests, with a higher rate or a longer duration")],
    };
  }
  if (slow <= allowed) return { violations: [], doubts: [] };
  const figure = measured.ms === null ? "is a failed request" : `is ${numberText(measured.ms)} ms`;
  const counted = failed === 0 ? "" : ` (${failed} of ${sent} failed)`;
  return { violations: [`p${rank} ${figure}${counted}, and the limit is ${limit}`], doubts: [] };
}
