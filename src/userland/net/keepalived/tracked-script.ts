/** A `vrrp_script`: a command that runs at an interval, and whose result changes only when it repeats. */

import { SEC, type Sim } from "../../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import type { Script } from "./script.ts";
import { adjustmentOf, type ScriptConfig } from "./tracking.ts";

export class TrackedScript {
  readonly config: ScriptConfig;
  /** Null until the first run has ended. */
  succeeds: boolean | null = null;
  /** The duration of the longest run that has ended. */
  private longestNs = 0;
  /** The start of the run that has not ended yet. */
  private startNs = Infinity;
  private readonly sim: Sim;

  constructor(config: ScriptConfig, sim: Sim) {
    this.sim = sim;
    this.config = config;
  }

  /** Whether the script keeps its instance in the FAULT state. */
  get isFault(): boolean {
    return this.config.weight === 0 && this.succeeds !== true;
  }

  /** The amount that the script adds to its instance's priority. */
  get adjustment(): number {
    return adjustmentOf(this.config.weight, this.succeeds);
  }

  /** Whether keepalived would have killed one of its runs. */
  get hasTimedOut(): boolean {
    return Math.max(this.longestNs, this.sim.now - this.startNs) > this.config.timeoutSec * SEC;
  }

  /** Runs the command for ever with `run`, which returns its exit status. Calls `changed` with each new result. */
  *watch(
    run: (script: Script, isFirst: boolean) => Coroutine<number>,
    changed: () => void,
  ): Coroutine<never> {
    const { intervalSec, rise, fall } = this.config;
    for (let streak = 0; ; yield* sleep(intervalSec * SEC)) {
      this.startNs = this.sim.now;
      const succeeds = (yield* run(this.config, this.succeeds === null)) === 0;
      this.longestNs = Math.max(this.longestNs, this.sim.now - this.startNs);
      this.startNs = Infinity;
      streak = succeeds === this.succeeds ? 0 : streak + 1;
      if (this.succeeds !== null && streak < (succeeds ? rise : fall)) continue;
      streak = 0;
      this.succeeds = succeeds;
      changed();
    }
  }
}
