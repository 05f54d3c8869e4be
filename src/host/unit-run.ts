/** What systemd remembers of a unit until the next boot, besides whether it is active. */

import { WaitQueue } from "../engine/sim/wait-queue.ts";
import type { Process } from "./process.ts";

export class UnitRun {
  /** The action in progress. A further one waits for `jobEnded`. */
  job: "start" | "stop" | "restart" | "reload" | null = null;
  readonly jobEnded = new WaitQueue();
  /** The process that `$MAINPID` names. */
  main: Process | null = null;
  /** A start has succeeded, even if the unit has ended since. */
  hasStarted = false;
  /** Counts its stops, so that the end of a process is not taken for that of a later run. */
  stops = 0;
}
