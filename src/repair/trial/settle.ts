/** Brings a lab whose commands have run into the state that questions and trials examine. */

import { awaitWorkloads } from "../../check/verdict/check-lab.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { experimentWait, WaitBudget } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";

/** The time in which a server that the last command put in the background opens its socket. */
export const LISTEN_NS = 100 * MS;
/** The time in which all nodes learn of a task that has just started. */
const SPREAD_NS = 2 * SEC;

/** The options of a run that records nothing. */
export const UNRECORDED = { traces: false, recordRun: false } as const;

/** Suspends or resumes the daemons' periodic repair of their rules. */
export function holdUpkeep(lab: Lab, isHeld: boolean): void {
  for (const one of lab.orchestrators.all) one.holdUpkeep?.(isHeld);
}

/**
 * Waits for the servers and tasks that the last commands have started. It also suspends the upkeep, because a repair in
 * the middle of the probes would hide a fault, or pass for the effect of a fix. With `keepsUpdate`, the caller measures
 * how the lab changes: the upkeep goes on, and it does not wait during a rolling update.
 */
export function settle(lab: Lab, keepsUpdate = false): void {
  holdUpkeep(lab, !keepsUpdate);
  lab.wait(LISTEN_NS);
  new WaitBudget(lab, "the handshake of a tunnel").spend(() => lab.tunnels.awaitRetries(lab.machines));
  if (keepsUpdate && lab.orchestrators.all.some((one) => one.isUpdating?.())) return;
  const startNs = lab.sim.now;
  awaitWorkloads(lab);
  if (lab.sim.now > startNs) experimentWait(lab, SPREAD_NS, "gossip");
}
