/** Remembers the VRRP instances of a machine, so that a diagnosis knows which addresses belong to keepalived. */

import type { Machine } from "../../../host/machine.ts";
import type { Process } from "../../../host/process.ts";
import type { VrrpInstance } from "./instance.ts";

export interface KeepalivedRun {
  readonly process: Process;
  readonly instances: readonly VrrpInstance[];
}

/** Only the start of a daemon writes this, and none starts on a snapshot. */
const runs = new WeakMap<Machine, Map<string, KeepalivedRun>>();

export function noteRun(run: KeepalivedRun): void {
  const { machine, ns } = run.process;
  runs.set(machine, (runs.get(machine) ?? new Map()).set(ns.name, run));
}

/** Returns the latest run in each namespace, also if it has ended or the machine has restarted since. */
export const latestRuns = (machine: Machine): KeepalivedRun[] => [...(runs.get(machine)?.values() ?? [])];
