/** Starts the shells of machines, and the services that start at boot. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Machine } from "../../host/machine.ts";
import { Process } from "../../host/process.ts";
import type { Launcher } from "../../userland/command/launcher.ts";
import { TOOLS } from "../../userland/registry.ts";
import { launchService } from "../../userland/shell/exec/run-command.ts";
import { Shell } from "../../userland/shell/exec/shell.ts";
import type { ProgramRecorder } from "../../userland/shell/runtime/program-log.ts";
import { ShellState } from "../../userland/shell/runtime/state.ts";
import { Input, type Sink } from "../../userland/shell/runtime/streams.ts";
import { Boot } from "../../userland/system/systemd/boot.ts";
import { doubt } from "../../userland/system/systemd/doubts.ts";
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

/** The longest time that a lab waits for a unit before it starts Docker or k3s. */
const START_LIMIT_NS = 91 * SEC;

function bootLauncher(machine: Machine, programs: ProgramRecorder | undefined): Launcher {
  const context = { machine, ns: machine.hostNs, tools: TOOLS, files: machine.files, programs };
  const init = new Process(machine, 1, machine.hostNs, "systemd");
  const shell = new Shell(context, init, newShellState(machine.name, 0));
  const discard: Sink = { write: () => {} };
  return (command) => launchService(shell, { input: new Input(""), out: discard, err: discard }, command);
}

export interface BootWatcher {
  readonly programs: ProgramRecorder;
  /** Called after the units that precede Docker and k3s. */
  beforeOrchestrator(boot: Boot): void;
}

/** Boots a machine and starts its enabled units, as systemd does. Returns the jobs of those that are still starting. */
export function bootMachine(lab: Lab, name: string, watcher?: BootWatcher): Process[] {
  const machine = lab.machine(name);
  const complete = (job: Process | null, what: string): void => {
    if (job !== null && !lab.runProcess(job, START_LIMIT_NS))
      doubt(machine, `a start of ${what} that takes over 90 s`, "the boot goes on without it");
  };
  let starting: Process[] = [];
  lab.boot(name, (startOrchestrator) => {
    const boot = new Boot(machine, bootLauncher(machine, watcher?.programs));
    machine.kernel.isBooting = true;
    for (const unit of boot.early) complete(boot.startEarly(unit), unit.fullName);
    machine.kernel.isBooting = false;
    complete(boot.prepareDaemons(), "`ExecStartPre=`");
    watcher?.beforeOrchestrator(boot);
    starting = boot.finish(startOrchestrator);
  });
  return starting;
}
