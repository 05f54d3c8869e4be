/** The machines of a lab in the emulation, for the judges of the rig. */

import { SEC } from "../../../src/engine/sim/sim.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import type { Machines } from "../../rig/plan/machines.ts";

export function emulatedMachines(live: LiveLab): Machines {
  const shell = async (machine: string, command: string) => live.shell(machine, command);
  return {
    type: shell,
    query: shell,
    wait: async (seconds) => live.lab.wait(seconds * SEC),
    now: () => live.lab.sim.now / SEC,
  };
}
