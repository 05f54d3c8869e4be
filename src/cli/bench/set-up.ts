/** The set-ups of a benchmark: the lab file with each combination of the values of `--set`. */

import type { ParameterValues } from "../../lab/file/parameters.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { checkUnderLoad, UNDER_LOAD_OPTIONS } from "../../questions/bench/load-plan.ts";
import { BENCH, benchEnds, clientsIn } from "../../questions/bench/question.ts";
import type { Endpoints } from "../../questions/ends.ts";
import { clientOf, failEndpoint, failUsage } from "../../questions/ends.ts";
import type { Given } from "../../questions/options.ts";
import { checkOptions } from "../../questions/options.ts";
import { setUpText, sharedText, variedNames } from "../../questions/set-ups.ts";
import { startLab } from "../../questions/start.ts";
import { comparedRuns } from "../../questions/sweep/plan.ts";
import type { SweepRun } from "../../questions/sweep/result.ts";
import { UNRECORDED } from "../../repair/trial/settle.ts";
import { EndpointError, UsageError } from "../../util/errors.ts";
import type { SampleFlags } from "../capture/sample-files.ts";
import { readLabFile } from "../io/files.ts";
import type { TaskTerminal } from "../launch/task.ts";
import { type SkipCiphers, skippingCiphers } from "../skip-ciphers.ts";

export type SetUpFlags = SampleFlags &
  Given & {
    readonly from?: string;
    readonly set?: Readonly<Record<string, string>>;
    readonly captureCost?: boolean;
  };

export interface SetUp {
  readonly file: string;
  readonly flags: SetUpFlags;
  /** The arguments with which the lab file is loaded. */
  readonly point: SweepRun;
  /** Every parameter of the lab file, and `profile` and `seed` if they are set. */
  readonly parameters: ParameterValues;
  /** Starts its messages, such as `link=wan: `. Empty for a single set-up. */
  readonly prefix: string;
  /** Names the parameters that all set-ups share. Absent if there are none. */
  readonly shared?: { readonly plain: string; readonly withAdvice: string };
}

function start({ file, point, flags }: SetUp, terminal: TaskTerminal, skip: SkipCiphers): LiveLab {
  const plain = readLabFile(file, point.seed, point.parameters);
  const loaded = flags.captures === undefined && !flags.captureCost ? skip(plain) : plain;
  return startLab(new LabFileRun(loaded, UNRECORDED), terminal);
}

/** Returns the first address of a set-up's target. Call it only if the exact figures have found one. */
export function endpointsOf(live: LiveLab, { flags }: SetUp): Endpoints {
  const { from, targets } = benchEnds(live, checkOptions(BENCH.options, flags));
  return { lab: live.lab, from, target: targets[0] };
}

/** `start` runs the lab file in a new lab. Each measurement needs its own, because it fills tables and replaces servers. */
export type Measurement<T> = (start: () => LiveLab, progress: (text: string) => void) => T;

/** Runs a measurement, and names the set-up in its progress and its UsageError. Only its first lab prints notes. */
export function withSetUp<T>(setUp: SetUp, terminal: TaskTerminal, measurement: Measurement<T>): T {
  const progress = (text: string): void => terminal.progress(setUp.prefix + text);
  try {
    return skippingCiphers(terminal, (skip, { err }) => {
      let starts = 0;
      return measurement(
        () => start(setUp, { progress, err: starts++ === 0 ? err : () => {} }, skip),
        progress,
      );
    });
  } catch (error) {
    if (error instanceof EndpointError) failEndpoint(setUp.prefix + error.message);
    if (error instanceof UsageError) failUsage(setUp.prefix + error.message);
    throw error;
  }
}

/** Returns the set-ups; a parameter without `--set` has its default. Throws for a value that the lab file rejects. */
export function setUpsOf(file: string, flags: SetUpFlags): SetUp[] {
  const { to } = checkOptions(BENCH.options, flags);
  checkUnderLoad(checkOptions(UNDER_LOAD_OPTIONS, flags), to?.protocol === "udp");
  const { declarations, spec } = readLabFile(file, null);
  const setUps = comparedRuns(declarations, spec.seed, flags.set ?? {}).map(({ point, parameters }) => {
    const own = readLabFile(file, point.seed, point.parameters).spec;
    for (const client of clientsIn(flags.from)) clientOf(own, client);
    return { file, flags, point, parameters };
  });
  const names = variedNames(setUps);
  const plain = sharedText(setUps, declarations, false);
  const shared = plain === "" ? undefined : { plain, withAdvice: sharedText(setUps, declarations) };
  return setUps.map((setUp) => ({
    ...setUp,
    shared,
    prefix: setUps.length === 1 ? "" : `${setUpText(setUp.parameters, names)}: `,
  }));
}

export const sharedLines = ([{ shared }]: readonly SetUp[], advises = true): string[] =>
  shared === undefined ? [] : [advises ? shared.withAdvice : shared.plain];
