/** `meshwire trace`: runs a lab file and one more command, and prints the paths of that command's packets. */

import { isMistyped } from "../../lab/diagnosis/command-line.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { SurroundingOptions } from "../../lab/import/surroundings.ts";
import { formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import { CommandTrace, type TraceFormat } from "../../questions/command-trace.ts";
import { withSurroundings } from "../../questions/dump-request.ts";
import { BAD_INPUT } from "../failure.ts";
import { assertWritableFile, writeFile } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { filesAndCommand, readWithSender, runSetup } from "../setup.ts";

export interface TraceOptions extends TraceFormat, SurroundingOptions {
  /** `MACHINE` or `MACHINE/NETNS`. */
  readonly from?: string;
  readonly seed: number | null;
  readonly set?: ParameterValues;
  /** The file to write the journeys to. */
  readonly json?: string;
}

/** `words` are the files, followed by the command. Returns the exit status. */
export function traceCommand(words: readonly string[], options: TraceOptions, terminal: Terminal): number {
  const { paths, command } = filesAndCommand("trace", words);
  if (options.json !== undefined) assertWritableFile(options.json);
  const { loaded, from } = readWithSender("trace", paths, options);
  const [machine, netns] = from.split("/");
  const run = new LabFileRun(withSurroundings(loaded, machine, command, options), {
    traces: true,
    recordRun: false,
  });
  runSetup(run, terminal);
  const { live } = run;
  const setupDoubts = live.lab.doubts("closed", live.lab.notes.mark());
  const trace = new CommandTrace(live.lab);
  const result = live.shell(machine, command, netns ?? "host");
  const { verdict, doubts } = judge(false, [...setupDoubts, ...live.lab.doubts("failed", trace.since)]);
  const causes = trace.finish({ machine, netns, text: command, result });
  terminal.out(
    `${machine}$ ${command}\n${result.text}${result.text === "" || result.text.endsWith("\n") ? "" : "\n"}`,
  );
  if (result.status !== 0) terminal.out(`[${result.status}]\n`);
  trace.print(options, causes, terminal);
  terminal.err(formatDoubts(doubts));
  if (options.json !== undefined) {
    const all = [...doubts, ...trace.doubts];
    const journeys = trace.journeys();
    const { status, stdout, stderr } = result;
    writeFile(
      options.json,
      `${JSON.stringify({ version: 1, machine, command, status, stdout, stderr, causes, journeys, ...(all.length > 0 && { doubts: all }) }, null, 2)}\n`,
    );
  }
  return isMistyped(result) ? BAD_INPUT : VERDICT_STATUS[verdict];
}
