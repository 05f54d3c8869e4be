/** Lets an experiment follow the programs that a lab's terminals run, and end a script before one of them. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Process } from "../../../host/process.ts";
import type { ProgramRun } from "./program-log.ts";
import type { VolatileChange } from "./volatile.ts";

export interface ProgramWatcher {
  /** Called before a typed program starts. If it returns false, the shell exits instead. */
  admits(program: ProgramRun, process: Process): boolean;
  onChange(change: VolatileChange): void;
}

/** By the lab's simulator. */
export const programWatchers: WeakMap<object, ProgramWatcher> = new WeakMap();

export const watcherOf = ({ kernel }: NetNs): ProgramWatcher | undefined => programWatchers.get(kernel.sim);
