/** Starts a lab for a question, so that every command examines the same state. */

import type { LoadedLabFile } from "../lab/file/load.ts";
import { LabFileRun } from "../lab/file/run.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { settle, UNRECORDED } from "../repair/trial/settle.ts";
import { printNote } from "./output.ts";
import type { Subject } from "./question.ts";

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
