/**
 * The console command `skip`. It advances time like `wait`, but pauses the daemons' routine work while the lab is
 * idle. Kernels, programs and the daemons' other timers keep running.
 */

import { qdiscsOf } from "../../engine/ctl/qdisc.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../lab.ts";
import { waitForecast } from "../limits.ts";
import type { Daemon } from "../orchestrator.ts";
import { runningSample } from "../samples.ts";

/** The daemons run normally for this long at the start, at the end and after each change. */
export const SETTLE_NS = 60 * SEC;
/** The lab is checked for changes at most this long after an event. */
const CHECK_NS = SEC;

/** Tells for how long a lab has been idle. Skips that share one settle the cluster only once. */
export class QuietTime {
  private readonly lab: Lab;
  /** The sum of the daemons' versions, and the time of the last change or fault. */
  private version = 0;
  private changedNs: number;

  constructor(lab: Lab) {
    this.lab = lab;
    this.changedNs = lab.sim.now;
  }

  /** Reports whether SETTLE_NS have passed without a fault, a capture, a log line or a change to a cluster's objects. */
  hasSettled(daemons: readonly Daemon[]): boolean {
    const { now } = this.lab.sim;
    const version = daemons.reduce((sum, daemon) => sum + daemon.version, 0);
    if (version !== this.version || isDisturbed(this.lab)) this.changedNs = now;
    this.version = version;
    return daemons.every((daemon) => now - Math.max(this.changedNs, daemon.lastLogNs) >= SETTLE_NS);
  }
}

export class Skip {
  private readonly lab: Lab;
  private readonly quiet: QuietTime;
  private readonly resumeNs: number;
  private readonly endNs: number;
  private checkNs: number;
  private paused: readonly Daemon[] = [];

  /** With `shared`, the daemons stay paused to the end, so the tables then lack the entries of their traffic. */
  constructor(lab: Lab, durationNs: number, shared?: QuietTime) {
    this.lab = lab;
    this.quiet = shared ?? new QuietTime(lab);
    this.checkNs = lab.sim.now;
    this.endNs = lab.sim.now + durationNs;
    this.resumeNs = this.endNs - (shared === undefined ? SETTLE_NS : 0);
  }

  /** Runs to the end. Throws UsageError if that would take too many events. */
  run(): void {
    const forecast = waitForecast(this.lab, this.endNs - this.lab.sim.now);
    try {
      while (!this.advance(Number.POSITIVE_INFINITY)) {
        this.lab.sim.checkpoint?.();
        forecast();
      }
    } finally {
      this.stop();
    }
  }

  /** Runs at most `steps` events. Returns true once the whole duration has passed. */
  advance(steps: number): boolean {
    const { lab } = this;
    if (!lab.advance(this.checkNs, steps)) return false;
    const { now } = lab.sim;
    const daemons = lab.orchestrators.daemons();
    const isIdle = this.quiet.hasSettled(daemons) && now < this.resumeNs;
    if (!isIdle) this.stop();
    else if (this.paused.length === 0) {
      this.paused = daemons;
      for (const { routine } of daemons) routine.pause();
    }
    this.checkNs = Math.min(lab.sim.nextNs() + CHECK_NS, isIdle ? this.resumeNs : this.endNs);
    return now >= this.endNs;
  }

  /** Resumes the daemons' routine work. Call it when the command is interrupted. */
  stop(): void {
    const { sim } = this.lab;
    for (const { routine, machine } of this.paused) {
      sim.enter(machine.kernel.owner);
      routine.resume();
    }
    sim.leave();
    this.paused = [];
  }
}

/** Reports whether a capture would show the routine packets, or a fault could affect them. */
function isDisturbed(lab: Lab): boolean {
  return (
    [...lab.machines.values()].some(({ isOn, isFrozen }) => !isOn || isFrozen) ||
    [...lab.segments.values()].some(
      ({ options, ports }) =>
        options.loss > 0 ||
        ports.some(
          ({ cut, group, dev }) => cut || group !== 0 || qdiscsOf(dev).some(({ handle }) => handle !== 0),
        ),
    ) ||
    // A sample must not change the answer.
    lab.devices().some((dev) => dev.tap !== null && !runningSample(lab)?.recorder.isOnlyTapOf(dev))
  );
}
