/**
 * Builds the {@link Report} of a run. Call `after` after each command and `finish` at the end: the builder
 * must take the network map when a capture stops, because later commands change it.
 */

import { NetworkCapture } from "../engine/network-capture.ts";
import { Observation } from "../inspect/command/observation.ts";
import { clientsOf } from "../inspect/diagnosis/command-line.ts";
import { type Connection as Conversation, connectionId } from "../inspect/failure/connections.ts";
import type { CommandResult } from "../lab/file/command-result.ts";
import type { LabFile } from "../lab/file/parse.ts";
import type { LabFileRun } from "../lab/file/run.ts";
import { headingOf } from "../lab/file/title.ts";
import { typedResult } from "../lab/file/typed-result.ts";
import type { Lab } from "../lab/lab.ts";
import { explainHint } from "../questions/explain/hint.ts";
import type { Answer, Subject } from "../questions/question.ts";
import type { Traced } from "../questions/trace.ts";
import { reportCapture } from "./capture.ts";
import { CommandCauses } from "./causes.ts";
import { findingsOf } from "./findings.ts";
import {
  REPORT_VERSION,
  type Report,
  type ReportCapture,
  type ReportCause,
  type ReportCommand,
  type ReportPage,
} from "./model.ts";
import { pageVerdict } from "./page-verdict.ts";
import { spanRows } from "./span-rows.ts";

const MAX_OUTPUT_CHARS = 4000;
const UNCAPTURED = "outside the captures";

/** Returns the keys that say which lab a report is about. */
export function reportHead({ source: { text, file } }: LabFile, { seed }: Lab) {
  return { version: REPORT_VERSION, title: headingOf(text) ?? file, file, seed };
}

export class ReportBuilder {
  private readonly run: LabFileRun;
  private readonly captures = new Map<NetworkCapture, ReportCapture>();
  private readonly pcapngOf: (capture: string) => string;
  /**
   * A capture of the whole run, for failures outside the lab file's own captures; null if the run is already
   * captured whole.
   */
  private readonly wholeRun: NetworkCapture | null;
  private readonly causes: CommandCauses;

  /**
   * `pcapngOf` returns the path of a capture's pcapng file relative to the report, or "" if there is none.
   * A caller that sets `capturesWholeRun` to false can pass a capture of its own to {@link finish}.
   */
  constructor(
    run: LabFileRun,
    pcapngOf: (capture: string) => string = () => "",
    capturesWholeRun = run.live.captures.length === 0,
  ) {
    this.run = run;
    this.pcapngOf = pcapngOf;
    this.wholeRun = capturesWholeRun
      ? new NetworkCapture(run.live.lab, UNCAPTURED, { promiscuous: false, traces: true })
      : null;
    this.wholeRun?.streamAndSelect();
    this.causes = new CommandCauses(run);
  }

  /**
   * Diagnoses the last command if it failed, and converts the captures that stopped since the last call. `typed` is a
   * capture with the packets of a command that is not part of the lab file.
   */
  after(typed: NetworkCapture | null = null): void {
    const { live, results } = this.run;
    this.causes.diagnoseLast(typed && new Observation(live.lab, typed));
    for (const capture of live.captures) {
      if (capture.stoppedNs === null || this.captures.has(capture)) continue;
      this.captures.set(capture, reportCapture(live.lab, capture, results, this.pcapngOf(capture.name)));
    }
  }

  /** Returns the requests made outside the lab file's captures as one more capture, if there are any. */
  private uncapturedTraffic(wholeRun: NetworkCapture | null): ReportCapture[] {
    const { run } = this;
    if (wholeRun === null) return [];
    const captured = [...this.captures.values()];
    const ids = captured.map(({ connections }) => new Set(connections.map(connectionId)));
    // A failed request that passed none of the interfaces of a partial capture is outside it too.
    const isOutside = (timeNs: number, conversation: Conversation, hasFailed: boolean) =>
      !captured.some(
        ({ startNs, endNs, isPartial }, i) =>
          startNs <= timeNs &&
          timeNs <= endNs &&
          !(isPartial && hasFailed && !ids[i].has(connectionId(conversation))),
      );
    const capture = reportCapture(run.live.lab, wholeRun, run.results, null, isOutside);
    return capture.connections.some(({ isBackground }) => !isBackground) ? [capture] : [];
  }

  /** Returns the report so far. A capture given as `wholeRun` keeps running, so the call can be repeated. */
  finish(wholeRun = this.wholeRun): Report {
    this.wholeRun?.stop();
    this.after();
    const { labFile, results, live } = this.run;
    const captures = [...this.captures.values(), ...this.uncapturedTraffic(wholeRun)];
    const commands = results.map((result): ReportCommand => {
      const command = commandOf(result, this.causes.of(result));
      return command.causes.length === 0
        ? command
        : { ...command, hint: explainHint(labFile, result.command, results) };
    });
    return {
      ...reportHead(labFile, live.lab),
      commands,
      captures,
      findings: findingsOf(captures, commands, (i) => clientsOf(results[i].result)),
    };
  }
}

/** Builds the report of `meshwire trace`, which has the packets of one command. */
export function traceReport({ loaded, live: { lab } }: Subject, answer: Answer<Traced>): ReportPage {
  const { machine, command, shell, causes, trace } = answer;
  const result = typedResult(machine, command, shell, trace.capture.startedNs, trace.capture.stoppedNs!);
  const captures = [reportCapture(lab, trace.capture, [result], null)];
  const commands = [
    commandOf(
      result,
      causes.map((cause) => ({ ...cause, connection: null })),
    ),
  ];
  const findings = findingsOf(captures, commands, () => clientsOf(shell));
  const ending = `exits with status ${shell.status}`;
  const verdict = pageVerdict(
    { ...answer, doubts: [...answer.doubts, ...trace.doubts] },
    answer.verdict === "true"
      ? `The command ${ending}.`
      : `The trace is undecided. In the lab, the command ${ending}.`,
  );
  return {
    ...reportHead(loaded!.labFile, lab),
    verdict,
    isTrace: true,
    spans: spanRows(trace.hops),
    commands,
    captures,
    findings,
  };
}

function commandOf(
  { command, result, atNs, tookNs }: CommandResult,
  causes: readonly ReportCause[],
): ReportCommand {
  const output =
    result.text.length > MAX_OUTPUT_CHARS ? `${result.text.slice(0, MAX_OUTPUT_CHARS)}…` : result.text;
  const { machine, text } = command;
  return { machine, text, output, status: result.status, atNs, tookNs, causes };
}
