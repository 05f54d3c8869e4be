/** A `vrrp_script`: a command that runs at an interval, and whose result changes only when it repeats. */

import { SEC, type Sim } from "../../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import type { ScriptConfig } from "./config.ts";

export class TrackedScript {
  readonly config: ScriptConfig;
  /** Null until the first run has ended. */
  succeeds: boolean | null = null;
  /** The duration of the longest run that has ended. */
  longestNs = 0;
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
    const { weight } = this.config;
    return this.succeeds === weight > 0 ? weight : 0;
  }

  /** Runs the command for ever with `run`, which returns its exit status. Calls `changed` with each new result. */
  *watch(run: (command: string) => Coroutine<number>, changed: () => void): Coroutine<never> {
    const { command, intervalSec, rise, fall } = this.config;
    for (let streak = 0; ; yield* sleep(intervalSec * SEC)) {
      const startNs = this.sim.now;
      const succeeds = (yield* run(command)) === 0;
      this.longestNs = Math.max(this.longestNs, this.sim.now - startNs);
      streak = succeeds === this.succeeds ? 0 : streak + 1;
      if (this.succeeds !== null && streak < (succeeds ? rise : fall)) continue;
      streak = 0;
      this.succeeds = succeeds;
      changed();
    }
  }
}
