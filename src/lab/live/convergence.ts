/** The console command `wait until converged`. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../lab.ts";
import { limitedWait } from "../limits.ts";

/** A node repairs a missed update from one random peer every 30 s, so it can need several rounds. */
const LIMIT_SEC = 300;

/** Waits until the nodes of each network have the same endpoints. At the limit, it adds a note and returns. */
export function awaitConvergence(lab: Lab): void {
  const differs = (): boolean => lab.orchestrators.all.some((one) => one.isConverging?.());
  for (let waited = 0; waited < LIMIT_SEC && differs(); waited++) limitedWait(lab, SEC);
  if (differs()) lab.notes.add(`the nodes still have different endpoints after a wait of ${LIMIT_SEC} s`);
}
