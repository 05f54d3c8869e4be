/** Finds the outages whose limits depend on the rate or the duration of the load, and not on the lab. */
import type { LoadResult, Outage } from "./types.ts";
import { lengthMs } from "./wording.ts";

/** This long without a failure ends an outage. */
export const RECOVERY_MS = 5000;
/** A series of successes that is less probable than this shows that the fault has ended. */
const IMPROBABLE = 1e-4;

/** Reports whether all requests from the end of an outage to `untilMs` may have missed a fault that lasted. */
export function mayLastUntil(outage: Outage, untilMs: number): boolean {
  // One added success keeps a few failures in a row from proving that every request fails.
  const successRate = (outage.sent - outage.failed + 1) / (outage.sent + 1);
  const successes = ((untilMs - outage.endMs) * outage.sent) / lengthMs(outage);
  return successRate ** successes > IMPROBABLE;
}

/** Reports whether the last outage may lack its recovery only because the load ended. */
export function endsTooSoon({ outages, timeline }: Pick<LoadResult, "outages" | "timeline">): boolean {
  const last = outages.at(-1);
  if (last === undefined || last.recovered) return false;
  const isBriefRelapse = outages.length > 1 && lengthMs(last) < RECOVERY_MS;
  return isBriefRelapse || !mayLastUntil(last, timeline.at(-1)!.endMs);
}
