/** The set-ups of a benchmark: the lab file with each combination of the values of `--set`. */

import type { ParameterValues } from "../../lab/file/parameters.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { defaultSource, defaultTarget } from "../../questions/bench/defaults.ts";
import { setUpText, variedNames } from "../../questions/bench/figures.ts";
import type { Endpoints } from "../../questions/bench/traffic.ts";
import { failEndpoint, failUsage, parseTarget, sourceOf, targetOf } from "../../questions/ends.ts";
import { comparedRuns } from "../../questions/sweep/plan.ts";
import type { SweepRun } from "../../questions/sweep/result.ts";
import { EndpointError, UsageError } from "../../util/errors.ts";
import { readLabFile } from "../io/files.ts";
import type { TaskTerminal } from "../launch/task.ts";
import { printNotes } from "../setup.ts";

export interface SetUpFlags {
  readonly from?: string;
  readonly to?: string;
  readonly set?: Readonly<Record<string, string>>;
}

/** A lab at the end of its file. */
export interface StartedLab extends Endpoints {
  readonly live: LiveLab;
  /** The target, as `--to` names it. */
  readonly to: string;
}

export interface SetUp {
  readonly file: string;
  readonly flags: SetUpFlags;
  /** The arguments with which the lab file is loaded. */
  readonly point: SweepRun;
  /** Every parameter of the lab file, and `profile` and `seed` if they are set. */
  readonly parameters: ParameterValues;
  /** Starts its messages, such as `link=wan: `. Empty for a single set-up. */
  readonly prefix: string;
}

function startLab({ file, flags, point }: SetUp, terminal: TaskTerminal): StartedLab {
  const loaded = readLabFile(file, point.seed, point.parameters);
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  const { live } = run;
  const { lab } = live;
  // Validate the arguments first, because the lab file may take a while to run.
  const source = flags.from ?? defaultSource(lab);
  if (flags.to !== undefined) parseTarget(flags.to);
  printNotes(run, terminal);
  run.run(({ command, ok, problem }) => {
    terminal.progress(`${command.machine}$ ${command.text}`);
    if (problem !== null) terminal.err(`${problem}\n`);
    else if (ok === false)
      terminal.err(`${file}:${command.line}: note: unexpected output; use \`meshwire run\` to see it\n`);
  });
  for (const capture of live.captures) capture.stop();
  const from = sourceOf(lab, source);
  const to = flags.to ?? defaultTarget(lab, from.kernel.name);
  return { live, lab, from, to, target: targetOf(lab, to, from) };
}

/** `start` runs the lab file in a new lab. Each measurement needs its own, because it fills tables and replaces servers. */
export type Measurement<T> = (start: () => StartedLab, progress: (text: string) => void) => T;

/** Runs a measurement, and names the set-up in its progress and its UsageError. Only its first lab prints notes. */
export function withSetUp<T>(setUp: SetUp, terminal: TaskTerminal, measurement: Measurement<T>): T {
  const progress = (text: string): void => terminal.progress(setUp.prefix + text);
  let starts = 0;
  try {
    return measurement(
      () => startLab(setUp, { progress, err: starts++ === 0 ? terminal.err : () => {} }),
      progress,
    );
  } catch (error) {
    if (error instanceof EndpointError) failEndpoint(setUp.prefix + error.message);
    if (error instanceof UsageError) failUsage(setUp.prefix + error.message);
    throw error;
  }
}

/** Returns the set-ups; a parameter without `--set` has its default. Throws for a value that the lab file rejects. */
export function setUpsOf(file: string, flags: SetUpFlags): SetUp[] {
  const { declarations, spec } = readLabFile(file, null);
  const setUps = comparedRuns(declarations, spec.seed, flags.set ?? {}).map(({ point, parameters }) => {
    readLabFile(file, point.seed, point.parameters);
    return { file, flags, point, parameters };
  });
  const names = variedNames(setUps);
  return setUps.map((setUp) => ({
    ...setUp,
    prefix: setUps.length === 1 ? "" : `${setUpText(setUp.parameters, names)}: `,
  }));
}
