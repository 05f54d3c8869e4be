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
import { MapBuilder } from "../../report/network-map.ts";
import { plannedInText } from "../../userland/shell/runtime/planned-programs.ts";
import { roleOf } from "../../userland/shell/runtime/program-roles.ts";
import type { InnerShell } from "../../userland/shell/runtime/tty.ts";
import { NotModelledError, ScenarioError, UsageError } from "../../util/errors.ts";
import { downloadsOf } from "../lab-files.ts";
import type { LabStatus, PageMessage, Send, Typeahead } from "../messages.ts";
import { hasApplied, type JournalEntry, NEW_TERMINAL, nextGuideIndex, type Work } from "../work.ts";
import { loadSource } from "./lab-source.ts";
import { parametersOf } from "./parameters.ts";
import { portTable } from "./port-table.ts";
import { Replay, successors } from "./replay.ts";
import { retryOnRepairedPath } from "./retry.ts";
import { SessionLog } from "./session-log.ts";
import { Terminals } from "./terminals.ts";

const REFRESH_MS = 500;
const STORE_MS = 20;
/** The time that a repeat of an interrupted request gets. */
const REPEAT_LIMIT_S = 5;
/** The name of the capture of the whole session. No capture of the user can have it. */
const WHOLE_SESSION = "whole session";
/** The lifetime of a route, whose passing is no change. */
const COUNTDOWN = /expires \d+/g;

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
  /** The journal and the network of the latest revision. */
  private state = "";
  private revision = 0;
  /** The inner shells that the lab file has opened for its later commands. */
  private readonly guideShells = new WeakSet<InnerShell>();
  /** The journal and the typeahead that the page has, as JSON. */
  private sentJournal: string;
  /** While true, the page has more of the journal than the log does. */
  private isRestoring = false;

  /** Builds the lab. Throws ScenarioError. */
  constructor(work: Work, wall: WallClock, send: Send) {
    this.work = work;
    this.send = send;
    this.sentJournal = work.earlierGuide === undefined ? `${JSON.stringify(work.journal)}{}` : "";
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
  start(typeahead: Typeahead = {}): void {
    const { journal, setup, earlierGuide } = this.work;
    const guide = this.run.labFile.commands.map(({ machine, text, block }) => ({
      machine,
      command: text,
      block,
      isRequest: machine !== "lab" && namesClient(text),
      isChange: machine !== "lab" && plannedInText(text).some((program) => roleOf(program) !== "query"),
    }));
    this.update({
      guide,
      parameters: parametersOf(this.work.text),
      terminals: [...this.terminals.prompts.keys()],
    });
    // Time starts with the first command, so that the lab file's commands give the same packets as `meshwire run`.
    this.group.isHeld = true;
    this.isRestoring = journal.length > 0;
    const indexes = successors(earlierGuide ?? guide, guide);
    const catchUp = { machine: "lab", command: "wait", run: () => this.replay.finish(this.work) };
    this.runSteps(
      this.isRestoring
        ? [...journal.flatMap((entry, i) => this.journalSteps(entry, i, indexes)), catchUp]
        : guide.slice(0, setup).map((_, index) => this.guideStep(index)),
    );
    this.terminals.flush();
    if (!this.isRestoring && setup > 0 && guide.length > 0)
      this.send({ kind: "reveal", terminal: guide[0].machine });
    this.isRestoring = false;
    this.startClock();
    for (const [terminal, keys] of Object.entries(typeahead)) this.press(terminal, keys);
    const refresh = () => {
      this.refresh();
      this.group.wall.setTimer(refresh, REFRESH_MS);
    };
    refresh();
  }

  handle(message: PageMessage): void {
    if (message.kind === "keys") this.press(message.terminal, message.keys);
    else if (message.kind === "resize") this.terminals.resize(message.columns);
    else if (message.kind === "run-guide") this.runGuide(message.index);
    else if (message.kind === "run") this.runSteps(message.commands.map((step) => this.commandStep(step)));
    else if (message.kind === "repeat") this.repeat(message.request, message.fix);
    else if (message.kind === "pause") this.pause(message.isPaused);
    else if (message.kind === "select") this.select(message.request);
    else if (message.kind === "query-fix") this.queryFix(message.request);
    else if (message.kind === "query-check") this.queryCheck();
    else if (message.kind === "reach") this.listPorts(message.from);
    else if (message.kind === "save-capture") this.saveCapture(message.name);
    else if (message.kind === "save-commands")
      for (const [name, content] of downloadsOf(this.log.download()))
        this.send({ kind: "file", name, content });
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
    const journal = JSON.stringify(this.log.journal);
    const typeahead = this.terminals.typeahead();
    const stored = journal + JSON.stringify(typeahead);
    if (stored !== this.sentJournal) this.send({ kind: "journal", journal: this.log.journal, typeahead });
    this.sentJournal = stored;
    requests.collectJobs();
    const state = journal + JSON.stringify(new MapBuilder(this.live.lab).map()).replace(COUNTDOWN, "");
    if (state !== this.state) this.revision++;
    this.state = state;
    const fingerprint = `${this.revision} ${requests.fingerprint()}`;
    this.update({
      revision: this.revision,
      clock: { nowNs: this.live.lab.sim.now, isPaused: this.group.clock.frozen },
      captures: [this.recording, ...this.live.captures].map(({ name }) => name),
      ...(fingerprint !== this.shownView && { view: requests.view(), requests: requests.summaries() }),
    });
    this.shownView = fingerprint;
  }

  /** The page stores a new command soon, so that a reload has it. One that hangs the worker at once never gets there. */
  private press(terminal: string, keys: string): void {
    const { length } = this.log.journal;
    this.terminals.prompts.get(terminal)?.keys.press(keys);
    if (this.log.journal.length > length || keys.includes("\r"))
      this.group.wall.setTimer(() => this.refresh(), STORE_MS);
  }

  private commandEnded(): void {
    if (!this.isRestoring) this.refresh();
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
    if (index < this.run.labFile.commands.length) steps.push(this.guideStep(index));
    this.runSteps(steps);
  }

  /** Runs commands at full speed, with progress. One that cannot run is reported and skipped. */
  private runSteps(steps: readonly Step[]): void {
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

  /** Reports whether a typed line would reach the machine's own shell or, with `allowsInner`, any shell. */
  private isFree(machine: string, allowsInner = false): boolean {
    const isBusy = this.terminals.prompts.get(machine)?.running !== null || this.group.isBusy(machine);
    return !isBusy && (allowsInner || this.live.innerShells(machine).length === 0);
  }

  /** Shows a command in its machine's terminal, runs it with `work`, and records it. If that terminal is in use, it gets a new one. */
  private perform(
    { machine, command }: FixCommand,
    index: number,
    allowsInner: boolean,
    work: () => ShellResult,
  ): void {
    const prompt = this.terminals.prompts.get(machine);
    if (prompt === undefined) throw new UsageError(`unknown machine ${machine}`, 2);
    const record = (terminal: string) => {
      this.log.enter(terminal, machine, command, index);
      const job = this.log.begin(machine, command);
      try {
        const result = work();
        job.finish(result);
        return result.text;
      } finally {
        job.abort();
      }
    };
    if (this.isFree(machine, allowsInner))
      prompt.perform(machine, command, () => {
        const text = record(machine);
        if (machine === "lab") prompt.print(text);
      });
    else {
      prompt.print(`[new terminal] ${machine}$ ${command}\n`);
      prompt.print(this.live.inNewTerminal(machine, () => record(NEW_TERMINAL)));
      this.group.clock.synchronize();
    }
  }

  private commandStep(step: FixCommand, allowsInner = false): Step {
    const work = () => this.live.shell(step.machine, step.command);
    return { ...step, run: () => this.perform(step, -1, allowsInner, work) };
  }

  /** `isImplied` means that the user clicked a later command, and may not see the output of this one. */
  private guideStep(index: number, isImplied = false): Step {
    const command = this.run.labFile.commands[index];
    const { machine, expected } = command;
    const run = () => {
      const text = this.run.textOf(command);
      const interrupted = machine !== "lab" && expected.some((line) => line.startsWith("^C"));
      const inner = () => this.live.innerShells(machine).at(-1);
      const allowsInner = command.prompt.kind === "inner" || this.guideShells.has(inner()!);
      this.perform({ machine, command: text }, index, allowsInner, () => {
        const { result, problem } = this.run.runOne(command);
        if (inner() !== undefined) this.guideShells.add(inner()!);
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
    if ("input" in entry || (entry.index < 0 && entry.terminal !== NEW_TERMINAL)) {
      const command = "text" in entry ? entry.text : "";
      return [{ machine: entry.terminal, command, run: () => this.replay.type(entry, position) }];
    }
    const steps =
      entry.index < 0
        ? [this.commandStep({ machine: entry.machine, command: entry.text })]
        : (indexes[entry.index] ?? []).map((index) => this.guideStep(index));
    return steps.map((step) => {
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
    if (logged === undefined || hasApplied(this.log.journal.slice(logged.origin.entries), fix)) return;
    const { machine, repeat: command, wasInterrupted, isInner } = logged;
    const runLimited = () => {
      this.terminals.prompts.get(machine)!.enter(machine, command);
      this.replay.end(machine, this.live.lab.sim.now + REPEAT_LIMIT_S * SEC);
    };
    const runAgain = () => {
      const isFree = this.isFree(machine, isInner);
      if (isInner && (!isFree || this.live.innerShells(machine).length === 0))
        throw new UsageError(
          "The shell that sent the request is busy or has ended. Type the request again.",
          2,
        );
      if (wasInterrupted && isFree) return runLimited();
      const limited = wasInterrupted ? withTimeLimit(command, REPEAT_LIMIT_S) : command;
      this.commandStep({ machine, command: limited }, isInner).run();
    };
    const run = fix.length === 0 ? runAgain : () => retryOnRepairedPath(requests, logged, runAgain);
    this.runSteps([...fix.map((step) => this.commandStep(step)), { machine, command, run }]);
    // The retry has written its note after the last command.
    this.update({ requests: requests.summaries() });
  }

  private queryCheck(): void {
    this.refresh();
    this.send({ kind: "check-query", lab: this.log.labSource() });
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
