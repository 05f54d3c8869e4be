/** Runs the commands of a load at their times. Each has its own terminal, so none waits for another. */
import { SEC } from "../../engine/sim/sim.ts";
import { goDuration } from "../../engine/sim/time-units.ts";
import { ignoredErrorDoubts, leftoverDoubts } from "../../lab/file/doubts.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import type { RunningCommand } from "../../lab/live/terminal.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { EventLog } from "./event-log.ts";
import type { LoadPlan, TimedCommand } from "./plan.ts";

const nameOf = ({ atNs, machine, text }: TimedCommand): string =>
  `\`${machine}$ ${text}\` at ${goDuration(atNs)}`;

export class Schedule {
  private readonly live: LiveLab;
  private readonly log: EventLog;
  private readonly plan: Pick<LoadPlan, "commands" | "durationNs" | "timeoutNs">;
  private readonly waiting: TimedCommand[];
  private readonly started = new Map<TimedCommand, RunningCommand>();
  private readonly unfinished = new Set<TimedCommand>();
  private readonly failures: Doubt[] = [];
  /** The time of the first command that is not modelled. */
  private skippedNs = Infinity;

  constructor(live: LiveLab, plan: Schedule["plan"], log: EventLog) {
    this.live = live;
    this.plan = plan;
    this.waiting = [...plan.commands];
    this.log = log;
  }

  /** The time of the next command, since the start of the load. One at its very end waits for `runLast`. */
  get nextNs(): number {
    const atNs = this.waiting[0]?.atNs ?? Infinity;
    return atNs < this.plan.durationNs ? atNs : Infinity;
  }

  /** Runs the commands that follow the last response. Each has as much time as a request. */
  runLast(startNs: number): void {
    if (this.waiting.length === 0) return;
    const { lab } = this.live;
    // A counter must include the segments that close the last connection.
    lab.wait(Math.max(0, startNs + this.plan.durationNs - lab.sim.now) + SEC);
    const lateNs = lab.sim.now - this.plan.durationNs;
    while (this.waiting.length > 0) this.startNext();
    lab.runUntil(() => [...this.started.values()].every(({ isDone }) => isDone), this.plan.timeoutNs);
    this.poll(lab.sim.now - lateNs);
  }

  startNext(): void {
    const command = this.waiting.shift()!;
    const { machine, text } = command;
    this.log.addCommand("command", command);
    this.attempt(command, () => {
      if (machine === "lab") return this.log.addOutput(command, this.live.runConsole(text).text);
      this.started.set(command, this.live.typeInNewTerminal(machine, text));
      this.unfinished.add(command);
    });
  }

  /** Notes the commands that have ended, and reports whether one of them was slow. */
  poll(elapsedNs: number): boolean {
    let wasSlow = false;
    for (const command of this.unfinished) {
      if (!this.started.get(command)!.isDone) continue;
      this.unfinished.delete(command);
      if (elapsedNs - command.atNs < SEC) continue;
      this.log.addCommand("command-ended", command);
      wasSlow = true;
    }
    return wasSlow;
  }

  /** Returns the doubts about the commands. Results are read only now, so they include the errors of background jobs. */
  finish(): { readonly failed: Doubt[]; readonly unfinished: Doubt[]; readonly skippedNs: number } {
    for (const [command, running] of this.started)
      this.attempt(command, () => {
        const result = running.result();
        this.log.addOutput(command, result.text);
        const error = result.stderr.split("\n").findLast((line) => line !== "" && !line.includes("--help"));
        if (result.status !== 0)
          this.fail(command, `failed with status ${result.status}${error ? ` (${error})` : ""}`);
        else if (
          /not modelled: /.test(result.stderr) ||
          ignoredErrorDoubts("", command.text, result).length > 0
        )
          this.fail(command, `reported an error (${error})`);
        this.failures.push(...leftoverDoubts(result));
      });
    return {
      failed: this.failures,
      skippedNs: this.skippedNs,
      unfinished: [...this.unfinished].map((command) => ({
        kind: "skipped",
        what: `${nameOf(command)} was still running when the load ended`,
        remedy: "use a longer duration, or start a server with `&`",
      })),
    };
  }

  private attempt(command: TimedCommand, step: () => void): void {
    try {
      step();
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof NotModelledError)) throw error;
      this.fail(
        command,
        `could not run (${error.message})`,
        error instanceof NotModelledError ? "not-modelled" : "failed",
      );
    }
  }

  private fail(command: TimedCommand, how: string, kind: Doubt["kind"] = "failed"): void {
    if (kind === "not-modelled") this.skippedNs = Math.min(this.skippedNs, command.atNs);
    this.failures.push({ kind, what: `${nameOf(command)} ${how}`, remedy: "correct or remove the command" });
  }
}
