/** Starts the shells of machines, and the services that start at boot. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Machine } from "../../host/machine.ts";
import type { Process } from "../../host/process.ts";
import { TOOLS } from "../../userland/registry.ts";
import { runWords } from "../../userland/shell/exec/run-command.ts";
import { Shell } from "../../userland/shell/exec/shell.ts";
import { startChild } from "../../userland/shell/runtime/context.ts";
import type { ProgramRecorder } from "../../userland/shell/runtime/program-log.ts";
import { ShellState } from "../../userland/shell/runtime/state.ts";
import { Input, type Sink } from "../../userland/shell/runtime/streams.ts";
import { earlyBootCommands, lateBootCommands } from "../../userland/system/units.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { Lab } from "../lab.ts";

/** Returns the state of a new root shell on a machine. */
export function newShellState(machine: string, status: number): ShellState {
  const state = new ShellState([
    ["HOME", "/root"],
    ["USER", "root"],
    ["HOSTNAME", machine],
    ["PATH", "/usr/sbin:/usr/bin"],
  ]);
  state.status = status;
  return state;
}

/** systemd's default time limit for the start of a unit. */
const START_LIMIT_NS = 90 * SEC;

/** Starts a command of the boot sequence. Nobody sees its output, so a failure becomes a note. */
function startAtBoot(
  lab: Lab,
  machine: Machine,
  argv: readonly string[],
  programs?: ProgramRecorder,
): Process {
  const context = { machine, ns: machine.hostNs, tools: TOOLS, files: machine.files, programs };
  const discard: Sink = { write: () => {} };
  const note = (problem: string): void =>
    machine.kernel.notes.add(`\`${argv.join(" ")}\` at the boot of ${machine.name}: ${problem}`);
  return startChild(context, argv[0], context.ns, function* (process) {
    const shell = new Shell(context, process, newShellState(machine.name, 0));
    try {
      const status = yield* runWords(shell, argv, { input: new Input(""), out: discard, err: discard });
      if (status === 0) return 0;
      note(`exit status ${status}`);
      // A higher status means that a signal stopped the service.
      if (status < 128)
        lab.notes.failSteps([
          {
            kind: "failed",
            what: `\`${argv.join(" ")}\` failed with status ${status} at the boot of ${machine.name}`,
            remedy: "run it by hand, and correct the error",
          },
        ]);
      return status;
    } catch (error) {
      if (!(error instanceof NotModelledError)) throw error;
      note(error.message);
      machine.kernel.notes.omit({ what: `${error.what} at the boot of ${machine.name}`, effect: "any" });
      return 1;
    }
  }).process;
}

export interface BootWatcher {
  readonly programs: ProgramRecorder;
  /** Called after the units that precede Docker and k3s. */
  beforeOrchestrator(): void;
}

/** Boots a machine and starts its enabled units, as systemd does. Returns the processes of those that are still starting. */
export function bootMachine(lab: Lab, name: string, watcher?: BootWatcher): Process[] {
  const machine = lab.machine(name);
  lab.boot(name, () => {
    machine.kernel.isBooting = true;
    for (const argv of earlyBootCommands(machine.files))
      lab.runProcess(startAtBoot(lab, machine, argv, watcher?.programs), START_LIMIT_NS);
    machine.kernel.isBooting = false;
    watcher?.beforeOrchestrator();
  });
  return lateBootCommands(machine.files).map((argv) => startAtBoot(lab, machine, argv, watcher?.programs));
}
