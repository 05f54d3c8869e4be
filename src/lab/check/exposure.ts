/** `meshwire check` on dumped hosts that form no cluster: which ports they expose. */

import { OUTSIDE } from "../import/outside.ts";
import type { Lab } from "../lab.ts";
import { reach } from "../reach/reach.ts";
import type { ReachQuery, ReachResult } from "../reach/types.ts";
import { reachesSocket } from "../reach/wording.ts";

/** Lists the exposed ports of a lab with `outside`. The verdict is undecided if the list may be incomplete. */
export function checkExposure(lab: Lab, family: ReachQuery["family"]): ReachResult {
  const listing = reach(lab, { from: OUTSIDE, family });
  const listed = listing.rows
    .filter(({ outcomes }) => outcomes.some((outcome) => reachesSocket(outcome) || outcome.translated))
    .flatMap(({ ports, protocol }) => ports.map((range) => `${range}/${protocol}`));
  const { ok, verdict, doubts } = reach(lab, { from: OUTSIDE, family, onlyOpen: listed.join() || "none" });
  return {
    ...listing,
    ok,
    verdict,
    doubts: doubts.map((doubt) => ({ ...doubt, what: doubt.what.replace("--only-open: ", "") })),
  };
}
