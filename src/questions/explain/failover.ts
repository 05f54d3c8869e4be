/** Tests a fix after a failover, because the request has only met the present master of a floating address. */

import type { Fault } from "../../inspect/failure/failure.ts";
import { isIn } from "../../inspect/failure/object.ts";
import { isKind, RULE_KINDS, run, wait } from "../../inspect/fix/remedy.ts";
import { contendersFor, contendersIn, takeoverS } from "../../lab/network/floating.ts";
import { settledTrial } from "../../repair/gate/baseline.ts";
import type { Search, Tried } from "../../repair/search.ts";
import { hasDesign, remarks, stepsOf } from "../../repair/trial/goal.ts";
import { type Attempt, attempt } from "./attempt.ts";
import { withoutRace } from "./two-masters.ts";
import type { Request } from "./types.ts";

/** Stops keepalived on the master that the repaired request passes, in a fresh run. Returns the fault that follows. */
function afterFailover(
  search: Search<Attempt>,
  request: Request,
  { moves, found }: Tried<Attempt>,
): [string, Fault] | null {
  const trial = settledTrial(search.gate.failing.loaded);
  if (trial.apply(stepsOf(moves)) !== null) return null;
  const hops = found.ownTrails().flatMap((one) => one.request.hops);
  const master = contendersIn(trial.lab).find(
    ({ state, netns, dev }) =>
      state === "MASTER" && netns === "host" && hops.some((hop) => isIn(hop, dev.ns)),
  );
  const backups = contendersFor(trial.lab, master?.address ?? 0).filter(({ state }) => state !== "MASTER");
  if (master === undefined || backups.length === 0) return null;
  const stop = run("daemon", master.machine, "keepalived", "pkill", "keepalived");
  if (trial.apply([...stop, ...wait(Math.max(...backups.map(takeoverS)))]) !== null) return null;
  const [fault] = withoutRace(trial.lab, attempt(trial, request)).faults;
  return fault === undefined ? null : [master.machine, fault];
}

/** Adds the rules that the backups need to the search's fix, or else a note that says why a failover fails. */
export function coverFailover(search: Search<Attempt>, request: Request): void {
  const { fix } = search;
  if (fix === undefined || hasDesign(fix.moves) || contendersIn(search.gate.failing.lab).length === 0) return;
  const failed = afterFailover(search, request, fix);
  if (failed === null) return;
  const [master, fault] = failed;
  const remedy = fault.remedies.find(({ effect }) => effect === "admits");
  const steps = remedy?.steps.filter((one) => isKind(one, ...RULE_KINDS));
  const wider =
    steps && search.tryOut([...fix.moves, { fault, remedy: { steps, effect: "admits" }, basis: "check" }]);
  const isCovered =
    wider?.verified && wider.harm === undefined && afterFailover(search, request, wider) === null;
  const warning = `After a failover from ${master}, the request fails again. ${fault.message}.`;
  // The smaller repairs would be preferred.
  for (const one of search.outcomes) if (one.verified && one.harm === undefined) search.outcomes.delete(one);
  search.outcomes.add(isCovered ? wider : { ...fix, notes: [...fix.notes, ...remarks([warning])] });
}
