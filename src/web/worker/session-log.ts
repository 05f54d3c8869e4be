/** Records each command of a session in the journal and, if it sends requests, in the request log. */
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import { ShellCalls, withCommands } from "../../lab/file/shell-calls.ts";
import { hiddenFailure } from "../../lab/live/failed-step.ts";
import { programsOf } from "../../lab/live/terminal.ts";
import type { CommandLog, Job } from "../../prompt/dispatcher.ts";
import { UsageError } from "../../util/errors.ts";
import {
  CTRL_C,
  CTRL_D,
  commandsFileOf,
  commandsOf,
  type JournalCommand,
  type JournalEntry,
  type LabSource,
} from "../work.ts";
import { errorLines, inputsOf, interruptsItself, isSignal, journalLabFile } from "./journal.ts";
import { loadSource } from "./lab-source.ts";
import { RequestLog } from "./request-log.ts";

export class SessionLog implements CommandLog {
  readonly journal: JournalEntry[] = [];
  readonly requests: RequestLog;
  readonly typed = { labFile: () => this.repeatable() };
  private readonly run: LabFileRun;
  private readonly source: LabSource;
  private readonly onFinish: () => void;
  /** The requests and queries that have failed, and that have no expected output in the lab file. */
  private readonly failed = new WeakSet<JournalEntry>();

  /** `onFinish` is called after each command. */
  constructor(run: LabFileRun, source: LabSource, onFinish: () => void) {
    this.run = run;
    this.source = source;
    this.onFinish = onFinish;
    this.requests = new RequestLog(run.live, this.journal);
  }

  /** Records a line before the prompt examines it. `index` is that of a command of the lab file. */
  enter(terminal: string, machine: string, text: string, index = -1): void {
    // A command of the lab file must begin as it does in `meshwire run`.
    const atNs = index < 0 ? this.settledNow() : this.run.live.lab.sim.now;
    const state = { atNs, endNs: atNs, endIndex: this.journal.length + 1 };
    this.journal.push({ terminal, machine, text, command: "", index, ...state });
  }

  /** Records what the running command of a terminal is about to receive. */
  send(terminal: string, input: string): void {
    this.journal.push({ terminal, input, atNs: this.settledNow() });
  }

  /** Starts the command of the line that was just entered. */
  begin(_machine: string, text: string): Job {
    const { sim } = this.run.live.lab;
    const entry = Object.assign(this.journal.at(-1) as JournalCommand, {
      command: text,
      startNs: sim.now,
      endIndex: null,
    });
    this.requests.collectJobs();
    const request = this.requests.begin(entry);
    return {
      text,
      input: (line) => this.send(entry.terminal, line ?? CTRL_D),
      interrupted: () => this.send(entry.terminal, CTRL_C),
      finish: (result) => {
        Object.assign(entry, { endNs: sim.now, endIndex: this.journal.length });
        if (this.acceptsErrors(entry)) entry.errors = errorLines(result);
        const hasFailed = result.status !== 0 || hiddenFailure(programsOf(result)) !== undefined;
        if (hasFailed && entry.errors?.length === 0) this.failed.add(entry);
        const wasInterrupted =
          inputsOf(this.journal, entry).some(isSignal) || interruptsItself(this.run.loaded, entry);
        if (request !== null) this.requests.finish(request, result, wasInterrupted);
        this.onFinish();
      },
      abort: () => {
        if (entry.endIndex !== null) return;
        Object.assign(entry, { command: "", endNs: sim.now, endIndex: this.journal.length });
        if (request !== null) this.requests.remove(request);
      },
    };
  }

  /** Returns the lab file that repeats a journal up to a time. */
  labSource(
    journal = this.journal,
    untilNs = this.run.live.lab.sim.now,
    failed?: WeakSet<JournalEntry>,
  ): LabSource {
    const text = journalLabFile(this.run, journal, untilNs, failed);
    return { name: commandsFileOf(this.source), files: this.source.files, text };
  }

  /** As {@link labSource}, but `meshwire run` passes it. Expected output would declare that a request must fail. */
  download(): LabSource {
    return this.labSource(this.journal, this.run.live.lab.sim.now, this.failed);
  }

  /** Requests are captured for each command, so the packets of `work` belong to none. */
  withoutRecording(work: () => void): void {
    work();
  }

  report(): string {
    throw new UsageError(
      "report: not available in a browser; download the commands for `meshwire run --report`",
      2,
    );
  }

  /** As long as the user has only run the lab file, an error that it does not expect stays a doubt, as on the command line. */
  private acceptsErrors({ index }: JournalCommand): boolean {
    const isTyped = ({ index, machine }: JournalCommand) => index < 0 && machine !== "lab";
    return index < 0 || this.run.results.at(-1)!.ok === true || commandsOf(this.journal).some(isTyped);
  }

  /** The lab file ends with a call, so that a fix consists of commands, and of no edits. */
  private repeatable(): LoadedLabFile {
    const loaded = loadSource(this.labSource());
    const { labFile } = loaded;
    return withCommands(loaded, [...labFile.commands, ...new ShellCalls(this.run.live, labFile).untilNow()]);
  }

  /** Runs the events that are due, so that the time alone tells a replay where an entry belongs. */
  private settledNow(): number {
    const { lab } = this.run.live;
    lab.wait(0);
    return lab.sim.now;
  }
}
