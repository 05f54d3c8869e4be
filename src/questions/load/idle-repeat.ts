/**
 * A WireGuard peer whose last packet got no answer repeats its handshake. So a load can repair a tunnel that would stay down
 * if the failure had met it idle. This tries the failure once more, without requests.
 */

import { SEC } from "../../engine/sim/sim.ts";
import { WaitBudget } from "../../lab/experiment-wait.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { EventLog } from "./event-log.ts";
import { type LoadPlan, quietRequest } from "./plan.ts";
import { Schedule } from "./schedule.ts";

/** Outlasts the passive keepalive, which answers the last packet after 10 s. */
export const QUIET_NS = 15 * SEC;
/** A peer with keepalives notices nothing until its keys expire, after at most 180 s. */
const PATIENCE_NS = 240 * SEC;

/** The tunnels of a cluster are never idle. */
export const mayHaveIdleTunnel = ({ lab }: LiveLab): boolean =>
  lab.orchestrators.nodes().length < 2 && lab.devices().some(({ ops }) => ops.kind === "wireguard");

function repeatIdle(live: LiveLab, plan: LoadPlan): boolean {
  const { lab } = live;
  const schedule = new Schedule(live, plan, new EventLog(lab));
  const startNs = lab.sim.now + QUIET_NS - schedule.nextNs;
  while (schedule.nextNs < Infinity) {
    lab.wait(Math.max(0, startNs + schedule.nextNs - lab.sim.now));
    schedule.startNext();
  }
  const endNs = lab.sim.now;
  while (lab.sim.now - endNs < PATIENCE_NS) {
    lab.wait(SEC);
    if (live.shell(plan.machine, quietRequest(plan)).status === 0) return true;
  }
  return false;
}

/** Runs the plan's commands again, and reports whether a request works afterwards. Throws BusyError. */
export const returnsWhenIdle = (live: LiveLab, plan: LoadPlan): boolean =>
  new WaitBudget(live.lab, "the return of an idle tunnel").spend(() => repeatIdle(live, plan));
