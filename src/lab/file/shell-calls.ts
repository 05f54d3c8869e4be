/** Appends the `shell` and `wait` calls of a program, or the commands of a prompt, to a lab file, so that fresh runs repeat them. */

import { SEC } from "../../engine/sim/sim.ts";
import { commandLabel } from "../../userland/shell/syntax/command-label.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { isHarmlessFailure } from "../live/failed-step.ts";
import type { LiveLab } from "../live/live-lab.ts";
import type { ShellResult } from "../live/results.ts";
import { programsOf } from "../live/terminal.ts";
import { skipped } from "../verdict.ts";
import type { LoadedLabFile } from "./load.ts";
import type { LabFile, LabFileCommand, ShellCall } from "./parse.ts";

/** The experiments of a question can take hours. A cluster settles within this part of them. */
const MAX_INCIDENTAL_NS = 30 * SEC;

const hasWorked = (result: ShellResult): boolean =>
  result.status === 0 || isHarmlessFailure(result.status, programsOf(result));

export class ShellCalls {
  private readonly commands: LabFileCommand[] = [];
  private readonly live: LiveLab;
  private readonly firstLine: number;
  private lastNs: number;
  private waitedNs = 0;

  constructor(live: LiveLab, { source }: LabFile) {
    this.live = live;
    this.firstLine = source.text.split("\n").length + 1;
    this.lastNs = live.lab.sim.now;
  }

  /** Runs a command line, and throws, as `LiveLab.shell` does. */
  shell(machine: string, text: string, netns: string): ShellResult {
    const pauseNs = this.takePause();
    let result: ShellResult | undefined;
    try {
      result = this.live.shell(machine, text, netns);
      return result;
    } finally {
      // A line that throws may have run in part.
      this.append(machine, text, { netns, pauseNs, hasWorked: result !== undefined && hasWorked(result) });
    }
  }

  /** Records a command that was typed at `atNs`, and has just ended. */
  addTyped(machine: string, text: string, atNs: number, result: ShellResult): void {
    this.append(machine, text, {
      netns: "host",
      pauseNs: this.takePause(atNs),
      hasWorked: hasWorked(result),
    });
  }

  /** Records a command of the lab file that has just ended. */
  addOwn(command: LabFileCommand): void {
    this.commands.push(command);
    this.lastNs = this.live.lab.sim.now;
  }

  /** Records the time that `wait` lets pass. */
  waiting(wait: () => void): void {
    const startNs = this.live.lab.sim.now;
    wait();
    this.waitedNs += this.live.lab.sim.now - startNs;
  }

  /** Returns the calls so far, which end with the last wait. */
  all(): readonly LabFileCommand[] {
    return this.waitedNs > 0 ? this.untilNow() : this.commands;
  }

  /** Returns the calls so far, and the pause since the last one. */
  untilNow(): readonly LabFileCommand[] {
    this.append("lab", "wait 0s", { netns: "host", pauseNs: this.takePause(), hasWorked: true });
    return this.commands;
  }

  /** The commands of several terminals can overlap. */
  private takePause(untilNs: number = this.live.lab.sim.now): number {
    const pauseNs = Math.min(Math.max(0, untilNs - this.lastNs), this.waitedNs + MAX_INCIDENTAL_NS);
    this.waitedNs = 0;
    return pauseNs;
  }

  private append(machine: string, text: string, call: ShellCall): void {
    const line = this.firstLine + this.commands.length;
    const place = { block: line, indent: "", line, col: 1, outputFrom: line, outputTo: line };
    const prompt = { kind: "machine", name: machine } as const;
    this.commands.push({ prompt, machine, text, expected: [], status: null, call, ...place });
    this.lastNs = this.live.lab.sim.now;
  }
}

/** Returns a lab file that runs `commands` in place of its own. */
export function withCommands(loaded: LoadedLabFile, commands: readonly LabFileCommand[]): LoadedLabFile {
  const { labFile, spec } = loaded;
  const machines = spec.machines.map((one) =>
    commands.some(({ machine, call }) => call && machine === one.name) ? { ...one, hasCommands: true } : one,
  );
  return { ...loaded, labFile: { ...labFile, commands: [...commands] }, spec: { ...spec, machines } };
}

/** Repeats a call in a fresh run. If it ends differently, all answers about that run are undecided. */
export function repeatCall(live: LiveLab, command: LabFileCommand, call: ShellCall): ShellResult {
  live.lab.wait(call.pauseNs);
  const shell = (): ShellResult => live.shell(command.machine, command.text, call.netns);
  const result = unlessThrown([UsageError, NotModelledError], shell, null);
  // The console only fails differently for a capture that the program has started itself.
  if (command.machine !== "lab" && (result !== null && hasWorked(result)) !== call.hasWorked) {
    const what = `\`${commandLabel(command.text)}\` on ${command.machine} ends differently in a fresh run`;
    live.lab.notes.failSteps([
      { ...skipped(what, "put the commands into the lab file"), mayCauseFailures: true },
    ]);
  }
  return result ?? { stdout: "", stderr: "", text: "", status: 2, misuse: null, exited: false };
}
