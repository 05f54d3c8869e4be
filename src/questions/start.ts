/** Starts a lab for a question, so that every command examines the same state. */

import { awaitWorkloads } from "../check/verdict/check-lab.ts";
import { MS, SEC } from "../engine/sim/sim.ts";
import { experimentWait, WaitBudget } from "../lab/experiment-wait.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import { LabFileRun } from "../lab/file/run.ts";
import type { Lab } from "../lab/lab.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { printNote } from "./output.ts";
import type { Subject } from "./question.ts";

/** The time in which a server that the last command put in the background opens its socket. */
export const LISTEN_NS = 100 * MS;
/** The time in which all nodes learn of a task that has just started. */
const SPREAD_NS = 2 * SEC;

/** The options of a run that records nothing. */
export const UNRECORDED = { traces: false, recordRun: false } as const;

export interface Reporter {
  /** Receives the notes, and the errors of commands that cannot run. */
  err(text: string): void;
  progress(text: string): void;
}

/** Prints the lab's notes so far, and each later one when it is added. */
export function printNotes({ live }: LabFileRun, reporter: Pick<Reporter, "err">): void {
  live.onNotModelled = (error) => live.noteBackgroundError(error);
  live.lab.notes.watch((note) => printNote(note, reporter));
}

/** Runs the commands of a lab file without a transcript. Throws ScenarioError. */
export function runSetup(run: LabFileRun, reporter: Reporter, afterCommand: () => void = () => {}): void {
  const { commands } = run.labFile;
  const progress = (): void => {
    const next = commands[run.results.length];
    if (next !== undefined)
      reporter.progress(`[${run.results.length + 1}/${commands.length}] ${next.machine}$ ${next.text}`);
  };
  printNotes(run, reporter);
  progress();
  run.run(({ problem }) => {
    if (problem !== null) reporter.err(`${problem}\n`);
    afterCommand();
    progress();
  });
}

/** Suspends or resumes the daemons' periodic repair of their rules. */
export function holdUpkeep(lab: Lab, isHeld: boolean): void {
  for (const one of lab.orchestrators.all) one.holdUpkeep?.(isHeld);
}

/**
 * Waits for the servers and tasks that the last commands have started. It also suspends the upkeep, because a repair in
 * the middle of the probes would hide a fault, or pass for the effect of a fix. With `keepsUpdate`, the caller measures
 * how the lab changes: the upkeep goes on, and it does not wait during a rolling update.
 */
export function settle(lab: Lab, keepsUpdate = false): void {
  holdUpkeep(lab, !keepsUpdate);
  lab.wait(LISTEN_NS);
  new WaitBudget(lab, "the handshake of a tunnel").spend(() => lab.tunnels.awaitRetries(lab.machines));
  if (keepsUpdate && lab.orchestrators.all.some((one) => one.isUpdating?.())) return;
  const startNs = lab.sim.now;
  awaitWorkloads(lab);
  if (lab.sim.now > startNs) experimentWait(lab, SPREAD_NS, "gossip");
}

/** Runs the lab file, which ends its captures, and waits as {@link settle} does. Throws ScenarioError. */
export function startLab(run: LabFileRun, reporter: Reporter, keepsUpdate = false): LiveLab {
  runSetup(run, reporter);
  settle(run.live.lab, keepsUpdate);
  return run.live;
}

/** Returns the subject of a lab file. Its lab starts when a question first needs it; `explain` starts its own. */
export function subjectOf(
  loaded: LoadedLabFile,
  reporter: Reporter,
  watchSamples?: Subject["watchSamples"],
): Subject & { readonly run: LabFileRun } {
  let run: LabFileRun | undefined;
  return {
    loaded,
    watchSamples,
    get run() {
      if (run === undefined) {
        run = new LabFileRun(loaded, UNRECORDED);
        startLab(run, reporter);
        watchSamples?.(run.live.lab);
      }
      return run;
    },
    get results() {
      return this.run.results;
    },
    get live() {
      return this.run.live;
    },
  };
}
