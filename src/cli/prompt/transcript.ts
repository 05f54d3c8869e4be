/** Records the commands of `meshwire shell` and their packets, so that `report` can be run at any time. */

import { homedir } from "node:os";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import { typedResult } from "../../lab/file/typed-result.ts";
import { boundedCapture, MAX_RECORDED_FRAMES } from "../../lab/live/bounded-capture.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import type { CommandLog, Job } from "../../prompt/dispatcher.ts";
import { TypedCommands } from "../../prompt/typed-commands.ts";
import { pageVerdict } from "../../report/page-verdict.ts";
import { ReportBuilder } from "../../report/report.ts";
import { UsageError } from "../../util/errors.ts";
import { FileError } from "../../util/file-error.ts";
import { plural } from "../../util/plural.ts";
import { wrap } from "../../util/wrap.ts";
import { assertNotUsersFile } from "../io/files.ts";
import { writeReport } from "../io/html-page.ts";
import { checkImageFormat, reportLine } from "../io/image.ts";

export class Transcript implements CommandLog {
  readonly typed: TypedCommands;
  private readonly run: LabFileRun;
  private readonly builder: ReportBuilder;
  private readonly maxFrames: number;
  private capture: NetworkCapture;
  /** True if the packets of earlier commands were discarded. */
  private hasRestarted = false;

  /** Starts recording. `pcapngOf` returns the URL of a capture's merged file, or "" if none was written. */
  constructor(run: LabFileRun, pcapngOf: (capture: string) => string, maxFrames = MAX_RECORDED_FRAMES) {
    this.run = run;
    this.typed = new TypedCommands(run);
    this.builder = new ReportBuilder(run, pcapngOf, false);
    this.maxFrames = maxFrames;
    this.capture = this.startCapture();
  }

  begin(machine: string, text: string): Job {
    const atNs = this.run.live.lab.sim.now;
    if (machine !== "lab") this.beforeCommand();
    const finish = (result: ShellResult): void => this.add(machine, text, result, atNs);
    return this.typed.watch(machine, { text, finish, abort: () => {} });
  }

  report(file: string): string {
    const path = file.replace(/^~(?=\/)/, homedir);
    try {
      checkImageFormat(path);
      assertNotUsersFile(path);
      const note = this.write(path);
      return `${reportLine(path)}${note === null ? "" : `${wrap(`note: ${note}`)}\n`}`;
    } catch (error) {
      throw error instanceof FileError ? new UsageError(`report: ${error.message}`, 2) : error;
    }
  }

  /** Prepares for a typed command. A full recording is discarded, so the latest packets are kept. */
  beforeCommand(): void {
    if (this.capture.stoppedNs === null) return;
    this.capture = this.startCapture();
    this.hasRestarted = true;
  }

  /** Must be called after each command of the lab file. */
  afterLabCommand(): void {
    this.typed.add(this.run.results.at(-1)!.command);
    this.builder.after();
  }

  /** Adds a typed command that started at `atNs` and has just ended. */
  private add(machine: string, text: string, result: ShellResult, atNs: number): void {
    this.run.results.push(typedResult(machine, text, result, atNs, this.run.live.lab.sim.now));
    this.builder.after(this.capture);
  }

  /** Runs `work` without recording, so that the probes of `check` do not appear as failed requests. */
  withoutRecording(work: () => void): void {
    const select = (isOn: boolean) => {
      if (this.capture.stoppedNs !== null) return;
      const machines = [...this.run.live.lab.machines.values()].filter((machine) => machine.isOn);
      this.capture.select(
        machines.map(({ name }) => ({ machine: name, netns: null, name: null })),
        isOn,
      );
    };
    select(false);
    try {
      work();
    } finally {
      select(true);
    }
  }

  /** Writes the HTML report. Returns a note if packets are missing from it, and null otherwise. */
  write(path: string): string | null {
    const { results, live } = this.run;
    const note = this.omission();
    // A session asserts nothing.
    const verdict = pageVerdict(
      { verdict: "true", doubts: [], notes: live.lab.notes.lines.concat(note ?? []) },
      `The session has run ${plural(results.length, "command")}.`,
    );
    writeReport(path, { ...this.builder.finish(this.capture), verdict });
    return note;
  }

  private omission(): string | null {
    const { startedNs, stoppedNs } = this.capture;
    if (!this.hasRestarted && stoppedNs === null) return null;
    const seconds = (ns: number) => `${(ns / SEC).toFixed(1)} s`;
    const period = `from ${seconds(startedNs)} ${stoppedNs === null ? "on" : `to ${seconds(stoppedNs)}`}`;
    const limit = this.maxFrames.toLocaleString("en-US");
    return `recording is limited to ${limit} frames, so the report has only the packets ${period} and those of \`@lab capture\``;
  }

  private startCapture(): NetworkCapture {
    return boundedCapture(this.run.live.lab, "shell", this.maxFrames);
  }
}
