/** A running lab in the worker. It handles the page's messages and tells the page what has changed. */
import type { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { namesClient } from "../../inspect/diagnosis/command-line.ts";
import type { FixCommand } from "../../inspect/types.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { boundedCapture, MAX_RECORDED_FRAMES } from "../../lab/live/bounded-capture.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import type { WallClock } from "../../lab/live/paced-clock.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import { PromptGroup } from "../../prompt/prompt-group.ts";
import { withTimeLimit } from "../../prompt/typed-commands.ts";
import { NotModelledError, ScenarioError, UsageError } from "../../util/errors.ts";
import type { LabStatus, PageMessage, Send } from "../messages.ts";
import { type JournalEntry, nextGuideIndex, type Work } from "../work.ts";
import { loadSource } from "./lab-source.ts";
import { portTable } from "./port-table.ts";
import { Replay, successors } from "./replay.ts";
import { retryOnRepairedPath } from "./retry.ts";
import { SessionLog } from "./session-log.ts";
import { Terminals } from "./terminals.ts";

const REFRESH_MS = 500;
/** The time that a repeat of an interrupted request gets. */
const REPEAT_LIMIT_S = 5;
/** The name of the capture of the whole session. No capture of the user can have it. */
const WHOLE_SESSION = "whole session";

/** A command that runs without being typed. */
interface Step extends FixCommand {
  run(): void;
}

const isUserError = (error: unknown): error is Error =>
  error instanceof UsageError || error instanceof NotModelledError || error instanceof ScenarioError;

export class Session {
  private readonly work: Work;
  private readonly send: Send;
  private readonly run: LabFileRun;
  private readonly live: LiveLab;
  private readonly recording: NetworkCapture;
  private readonly group: PromptGroup;
  private readonly log: SessionLog;
  private readonly terminals: Terminals;
  private readonly replay: Replay;
  /** The fingerprint of the view that the page has. */
  private shownView = "";
  /** The journal that the page has, as JSON. */
  private sentJournal: string;
  /** While true, the page has more of the journal than the log does. */
  private isRestoring = false;

  /** Builds the lab. Throws ScenarioError. */
  constructor(work: Work, wall: WallClock, send: Send) {
    this.work = work;
    this.send = send;
    this.sentJournal = work.earlierGuide === undefined ? JSON.stringify(work.journal) : "";
    this.run = new LabFileRun(loadSource(work), { traces: true, recordRun: false });
    this.live = this.run.live;
    this.recording = boundedCapture(this.live.lab, WHOLE_SESSION, MAX_RECORDED_FRAMES);
    this.group = new PromptGroup(this.live, wall);
    this.log = new SessionLog(this.run, work, () => this.commandEnded());
    this.terminals = new Terminals(this.group, this.log, send, (error) => this.fail(error));
    this.replay = new Replay(this.group, this.terminals.prompts, this.log, (action) => this.attempt(action));
    this.live.onCaptureStopped = ({ name }) => `Capture ${name} is in the Download menu.\n`;
    this.live.onNotModelled = ({ message }) => this.notify(message);
    this.live.lab.notes.watch((note) => this.notify(`Note: ${note}`));
  }

  /** Repeats the journal, or else runs the setup commands, and starts the clock. */
  start(): void {
    const { journal, setup, earlierGuide } = this.work;
    const guide = this.run.labFile.commands.map(({ machine, text, block }) => ({
      machine,
      command: text,
      block,
      isRequest: machine !== "lab" && namesClient(text),
    }));
    this.update({ guide, terminals: [...this.terminals.prompts.keys()] });
    // Time starts with the first command, so that the lab file's commands give the same packets as `meshwire run`.
    this.group.isHeld = true;
    this.isRestoring = journal.length > 0;
    const indexes = successors(earlierGuide ?? guide, guide);
    this.runSteps(
      this.isRestoring
        ? journal.flatMap((entry, i) => this.journalSteps(entry, i, indexes))
        : guide.slice(0, setup).map((_, index) => this.guideStep(index)),
    );
    this.replay.finish(journal);
    this.terminals.flush();
    if (!this.isRestoring && setup > 0 && guide.length > 0)
      this.send({ kind: "reveal", terminal: guide[0].machine });
    this.isRestoring = false;
    this.startClock();
    const refresh = () => {
      this.refresh();
      this.group.wall.setTimer(refresh, REFRESH_MS);
    };
    refresh();
  }

  handle(message: PageMessage): void {
    if (message.kind === "keys") this.terminals.prompts.get(message.terminal)?.keys.press(message.keys);
    else if (message.kind === "resize") this.terminals.resize(message.columns);
    else if (message.kind === "run-guide") this.runGuide(message.index);
    else if (message.kind === "run") this.runSteps(message.commands.map((step) => this.commandStep(step)));
    else if (message.kind === "repeat") this.repeat(message.request, message.fix);
    else if (message.kind === "pause") this.pause(message.isPaused);
    else if (message.kind === "select") this.select(message.request);
    else if (message.kind === "query-fix") this.queryFix(message.request);
    else if (message.kind === "query-check") this.send({ kind: "check-query", lab: this.log.labSource() });
    else if (message.kind === "reach") this.listPorts(message.from);
    else if (message.kind === "save-capture") this.saveCapture(message.name);
    else if (message.kind === "save-commands") {
      const { name, text } = this.log.labSource();
      this.send({ kind: "file", name, content: text });
    }
  }

  private update(status: Partial<LabStatus>): void {
    this.send({ kind: "status", status });
  }

  private notify(text: string): void {
    this.send({ kind: "notice", text });
  }

  private fail(error: unknown): void {
    this.group.clock.stop();
    this.send({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
  }

  private startClock(): void {
    this.group.start((error) => {
      if (!isUserError(error)) return this.fail(error);
      this.notify(error.message);
      this.startClock();
    });
  }

  private refresh(): void {
    const { requests } = this.log;
    this.sendJournal();
    requests.collectJobs();
    const fingerprint = requests.fingerprint();
    this.update({
      clock: { nowNs: this.live.lab.sim.now, isPaused: this.group.clock.frozen },
      captures: [this.recording, ...this.live.captures].map(({ name }) => name),
      ...(fingerprint !== this.shownView && { view: requests.view(), requests: requests.summaries() }),
    });
    this.shownView = fingerprint;
  }

  private sendJournal(): void {
    const journal = this.log.current();
    const json = JSON.stringify(journal);
    if (json !== this.sentJournal) this.send({ kind: "journal", journal });
    this.sentJournal = json;
  }

  private commandEnded(): void {
    if (this.isRestoring) return;
    this.shownView = "";
    this.refresh();
  }

  private select(request: number): void {
    this.log.requests.selected = request;
    this.refresh();
  }

  private pause(isPaused: boolean): void {
    this.group.clock.frozen = isPaused;
    this.group.isHeld = isPaused;
    this.group.clock.synchronize();
    this.refresh();
  }

  /** A command depends on those above it, but one that the user has skipped stays skipped. */
  private runGuide(index: number): void {
    const steps: Step[] = [];
    for (let i = nextGuideIndex(this.log.journal); i < index; i++) steps.push(this.guideStep(i, true));
    this.runSteps([...steps, this.guideStep(index)]);
  }

  /** Runs commands at full speed, with progress. One that cannot run is reported and skipped. */
  private runSteps(steps: readonly Step[]): void {
    const busy = steps.find(({ machine }) => this.group.isBusy(machine));
    if (busy !== undefined) {
      this.send({ kind: "reveal", terminal: busy.machine });
      this.notify(`${busy.machine} is running a command. Wait for it, or press Ctrl-C in its terminal.`);
      return;
    }
    for (const [done, { machine, command, run }] of steps.entries()) {
      this.update({ progress: { done, total: steps.length, text: `${machine}$ ${command}` } });
      if (machine !== "lab" && this.terminals.prompts.has(machine))
        this.send({ kind: "reveal", terminal: machine });
      this.attempt(run);
      this.terminals.flush();
      if (!this.group.clock.frozen) this.group.release();
    }
    this.update({ progress: null });
  }

  private attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      if (!isUserError(error)) throw error;
      this.notify(error.message);
    }
  }

  /** Shows a command in its machine's terminal, runs it with `work`, and records it. */
  private perform(machine: string, text: string, index: number, work: () => ShellResult): void {
    const prompt = this.terminals.prompts.get(machine);
    if (prompt === undefined) throw new UsageError(`unknown machine ${machine}`, 2);
    prompt.perform(machine, text, () => {
      this.log.enter(machine, machine, text, index);
      const job = this.log.begin(machine, text);
      try {
        const result = work();
        if (machine === "lab") prompt.print(result.text);
        job.finish(result);
      } finally {
        job.abort();
      }
    });
  }

  private commandStep({ machine, command }: FixCommand): Step {
    const run = () => this.perform(machine, command, -1, () => this.live.shell(machine, command));
    return { machine, command, run };
  }

  /** `isImplied` means that the user clicked a later command, and may not see the output of this one. */
  private guideStep(index: number, isImplied = false): Step {
    const command = this.run.labFile.commands[index];
    const { machine, expected } = command;
    const run = () => {
      const text = this.run.textOf(command);
      const interrupted = machine !== "lab" && expected.some((line) => line.startsWith("^C"));
      this.perform(machine, text, index, () => {
        const { result, problem } = this.run.runOne(command);
        if (problem !== null) this.notify(problem);
        else if (isImplied && result.status !== 0 && command.status === null && !interrupted)
          this.notify(
            `An earlier command failed on ${machine}: ${result.stderr.trim().split("\n")[0] || text}`,
          );
        this.live.onNotModelled = ({ message }) => this.notify(message);
        return result;
      });
    };
    return { machine, command: command.text, run };
  }

  /** `indexes` has the commands of the lab file that stand for each index of the journal. */
  private journalSteps(
    entry: JournalEntry,
    position: number,
    indexes: readonly (readonly number[])[],
  ): Step[] {
    if ("input" in entry || entry.index < 0) {
      const command = "text" in entry ? entry.text : "";
      return [{ machine: entry.terminal, command, run: () => this.replay.type(entry, position) }];
    }
    return (indexes[entry.index] ?? []).map((index) => {
      const step = this.guideStep(index);
      const run = () => {
        this.replay.advance(entry.atNs, position);
        step.run();
      };
      return { ...step, run };
    });
  }

  private repeat(id: number, fix: readonly FixCommand[]): void {
    const { requests } = this.log;
    const logged = requests.find(id);
    if (logged === undefined) return;
    const { machine, repeat: command, wasInterrupted } = logged;
    const runLimited = () => {
      this.terminals.prompts.get(machine)!.enter(machine, command);
      this.replay.end(machine, this.live.lab.sim.now + REPEAT_LIMIT_S * SEC);
    };
    const runAgain = wasInterrupted ? runLimited : this.commandStep({ machine, command }).run;
    const run = fix.length === 0 ? runAgain : () => retryOnRepairedPath(requests, logged, runAgain);
    this.runSteps([...fix.map((step) => this.commandStep(step)), { machine, command, run }]);
    this.commandEnded();
  }

  /** Sends the lab file that leads up to a request, so that another worker can try fixes on it. */
  private queryFix(id: number): void {
    const { requests, journal } = this.log;
    const logged = requests.find(id);
    if (logged === undefined) return;
    const { machine, repeat, wasInterrupted, origin, isInner, entry } = logged;
    // The search runs the request itself.
    const before = journal
      .slice(0, origin.entries)
      .map((one) => (one === entry ? { ...entry, command: "" } : one));
    const lab = this.log.labSource(before, origin.atNs);
    const command = wasInterrupted ? withTimeLimit(repeat, REPEAT_LIMIT_S) : repeat;
    const request = { machine, command, netns: isInner ? requests.namespaceOf(logged) : undefined };
    this.send({ kind: "fix-query", request: id, query: { lab, request } });
  }

  private listPorts(from: string): void {
    try {
      this.update({ ports: portTable(this.live.lab, from, () => this.group.wall.nowMs()) });
    } catch (error) {
      if (!isUserError(error)) throw error;
      this.update({ ports: { from, notes: [error.message], groups: [] } });
    }
  }

  private saveCapture(name: string): void {
    const capture = name === WHOLE_SESSION ? this.recording : this.live.capture(name);
    if (capture === this.recording && capture.stoppedNs !== null)
      this.notify(`The capture has only the first ${MAX_RECORDED_FRAMES.toLocaleString("en")} frames.`);
    const file = `${this.work.name.replace(/\.md$/, "")}-${name.replace(" ", "-")}.pcapng`;
    this.send({ kind: "file", name: file, content: capture.pcapng() });
  }
}
