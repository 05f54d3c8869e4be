/** Runs one combination of a sweep. A job carries all its input, so it gives the same result on any thread or machine. */

import { type Diagnosis, Observation } from "../../inspect/command/observation.ts";
import { namesClient, ranClient } from "../../inspect/diagnosis/command-line.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { loadWithGivenKeys } from "../../lab/file/given-keys.ts";
import type { LabFileCommand } from "../../lab/file/parse.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { boundedCapture } from "../../lab/live/bounded-capture.ts";
import { judge } from "../../lab/verdict.ts";
import { endedCommand } from "../../repair/trial/ended-command.ts";
import { NotModelledError, ScenarioError, SysError, UsageError } from "../../util/errors.ts";
import { MAX_REPLAYED, replayFaults } from "../explain/replay.ts";
import type { SweepResult, SweepRun } from "./result.ts";

/** A lab file with the files that it reads. */
export interface SweepInput {
  readonly file: string;
  readonly source: string;
  /** Contents by name: "" for a directory, null for a file that does not exist, false for one that may not be read. */
  readonly files: Readonly<Record<string, string | null | false>>;
}

export interface SweepJob extends SweepInput, SweepRun {}

export interface JobOutput {
  readonly result: SweepResult;
  /** The files that the lab tried to read. Those that the job does not list did not exist for it. */
  readonly filesRead: readonly string[];
}

/** Tracing is cheap for a request but not for a transfer, so a trace ends here. If the command fails, it is replayed. */
const MAX_TRACED_FRAMES = 5000;
const MAX_MESSAGE_LINES = 12;
const MAX_MESSAGE_LENGTH = 1000;

type Outcome = Omit<SweepResult, keyof SweepRun | "measures">;

function shorten(lines: readonly string[]): string {
  const text = lines.slice(0, MAX_MESSAGE_LINES).join("\n").slice(0, MAX_MESSAGE_LENGTH);
  return text.length < lines.join("\n").length ? `${text}\n...` : text;
}

const isChecked = ({ machine, expected, status }: LabFileCommand): boolean =>
  machine !== "lab" && (expected.length > 0 || status !== null);

/** Returns the indexes of the unchecked requests since the previous check. A check such as `cat response` can fail because of them. */
function requestsBefore(results: readonly CommandResult[], index: number): number[] {
  const check = results.slice(0, index).findLastIndex(({ command }) => isChecked(command));
  const isRequest = ({ command, result }: CommandResult) => ranClient(result) || namesClient(command.text);
  return results.flatMap((one, i) => (check < i && i < index && isRequest(one) ? [i] : []));
}

/** Runs the next command, and diagnoses it if it is checked and fails. */
function runNext(run: LabFileRun): { result: CommandResult; diagnosis: Diagnosis | null } {
  if (!isChecked(run.labFile.commands[run.results.length])) return { result: run.runNext(), diagnosis: null };
  const { lab } = run.live;
  return new Observation(lab, boundedCapture(lab, "sweep", MAX_TRACED_FRAMES)).during((observation) => {
    const result = run.runNext();
    return { result, diagnosis: result.ok === false ? observation.diagnose(endedCommand(result)) : null };
  });
}

const isKnown = (fault: Fault | undefined): boolean => fault !== undefined && fault.code !== "unknown";

/** Returns the cause of the last command's failure, or else that of the latest failed request before it. */
function causeOfLast({ loaded, results }: LabFileRun, diagnosis: Diagnosis | null): Fault | undefined {
  const index = results.length - 1;
  const own =
    diagnosis?.depth === "partial" ? replayFaults(loaded, results, [index])[0][0] : diagnosis?.faults[0];
  if (isKnown(own)) return own;
  const requests = requestsBefore(results, index).slice(-MAX_REPLAYED);
  const earlier = replayFaults(loaded, results, requests, null, true).map(([first]) => first);
  return earlier.findLast(isKnown) ?? own;
}

/** Runs the commands up to the first mismatch. */
function runCommands(run: LabFileRun): Outcome {
  for (const command of run.labFile.commands) {
    const { result, diagnosis } = runNext(run);
    if (result.ok !== false) continue;
    const place = { line: command.line, command: `${command.machine}$ ${command.text}` };
    const problem =
      result.problem ??
      /meshwire: not modelled: .*/.exec(result.result.text)?.[0] ??
      run.live.lab.doubts("failed")[0]?.what;
    if (problem !== undefined) return { verdict: "error", ...place, message: problem };
    const cause = causeOfLast(run, diagnosis);
    const message = shorten(result.diff.filter((line) => /^[-+]/.test(line)));
    return {
      verdict: "fail",
      ...place,
      message,
      ...(cause && { cause: { code: cause.code, machine: cause.machine, message: cause.message } }),
    };
  }
  run.finish();
  run.checkLastStarts();
  run.checkPins();
  const { doubts } = judge(false, [...run.doubts, ...run.live.lab.doubts("delivered", 0, true)]);
  return { verdict: "pass", ...(doubts.length > 0 && { doubts }) };
}

function errorOutcome(error: unknown): Outcome {
  if (error instanceof ScenarioError)
    return { verdict: "error", line: error.line, message: shorten([error.message]) };
  const isExpected = error instanceof UsageError || error instanceof NotModelledError;
  return {
    verdict: "error",
    message: shorten([isExpected ? error.message : `internal error: ${String(error)}`]),
  };
}

/** Runs a job. It never throws: whatever keeps the lab from running is the verdict `error`. */
export function runJob({ file, source, files, parameters, seed }: SweepJob): JobOutput {
  const filesRead = new Set<string>();
  const read = (name: string): string | null => {
    filesRead.add(name);
    const contents = Object.hasOwn(files, name) ? files[name] : null;
    if (contents === false) throw new SysError("EACCES", name);
    return contents;
  };
  const measures: Record<string, number> = {};
  let notes: readonly string[] = [];
  let outcome: Outcome;
  try {
    const loaded = loadWithGivenKeys(file, source, seed, read, read, parameters);
    const run = new LabFileRun(loaded, { traces: false, recordRun: false });
    outcome = runCommands(run);
    notes = run.live.lab.notes.lines;
    for (const name of loaded.declarations.measures) {
      const value = Number.parseFloat(run.wildcards.get(name) ?? "");
      if (Number.isFinite(value)) measures[name] = value;
    }
  } catch (error) {
    outcome = errorOutcome(error);
  }
  return {
    result: { parameters, seed, ...outcome, measures, ...(notes.length > 0 && { notes }) },
    filesRead: [...filesRead],
  };
}
