/** The prompts of one lab, and the clock that they share. Each machine has one shell, which serves one prompt at a time. */
import type { LiveLab } from "../lab/live/live-lab.ts";
import { PacedClock, type WallClock } from "../lab/live/paced-clock.ts";
import { RunningCommand } from "../lab/live/terminal.ts";
import { LabWait } from "./lab-wait.ts";

/** A prompt, as its group sees it. */
export interface GroupMember {
  readonly running: RunningCommand | LabWait | null;
  /** The machine of the running command. */
  readonly busyMachine: string | null;
  /** Called after virtual time has advanced. */
  poll(): void;
}

export class PromptGroup {
  readonly live: LiveLab;
  readonly wall: WallClock;
  readonly clock: PacedClock;
  readonly members = new Set<GroupMember>();
  /** Stops virtual time, even for running commands, until the next command starts or one is interrupted. */
  isHeld = false;

  constructor(live: LiveLab, wall: WallClock) {
    this.live = live;
    this.wall = wall;
    this.clock = new PacedClock(live.lab, wall);
  }

  /** Starts the clock. An exception from the lab stops it and goes to `onError`. */
  start(onError: (error: unknown) => void): void {
    this.clock.start(onError, () => this.advance());
  }

  /** Lets virtual time pass again after {@link isHeld} was set. */
  release(): void {
    if (this.isHeld) this.clock.synchronize();
    this.isHeld = false;
  }

  isBusy(machine: string): boolean {
    return [...this.members].some(({ busyMachine }) => busyMachine === machine);
  }

  /** Advances at full speed towards `untilNs`, and stops at the latest when a command ends. */
  hurry(untilNs: number): void {
    const wait = this.running().find((one) => one instanceof LabWait);
    if (wait !== undefined) wait.advance(untilNs);
    else this.step(untilNs, Number.POSITIVE_INFINITY);
    for (const member of this.members) member.poll();
  }

  private running(): (RunningCommand | LabWait)[] {
    return [...this.members].flatMap(({ running }) => running ?? []);
  }

  /** Runs events up to `untilNs` or the first end of a command. Returns false if it stopped after `steps` instead. */
  private step(untilNs: number, steps: number): boolean {
    const commands = this.running().filter((one) => one instanceof RunningCommand);
    if (commands.length === 0) return this.live.lab.advance(untilNs, steps);
    // The commands take turns, because each checks only its own limits.
    for (let i = 0; i < steps; i++)
      if (commands.some(({ isDone }) => isDone) || commands[i % commands.length].advance(untilNs, 1))
        return true;
    return false;
  }

  private advance(): void {
    if (this.isHeld) return;
    const { clock } = this;
    const running = this.running();
    const wait = running.find((one) => one instanceof LabWait);
    if (wait !== undefined) {
      wait.advance();
      clock.wake();
    } else if (running.length > 0 || !clock.frozen)
      clock.advance((untilNs, steps) => this.step(untilNs, steps));
    for (const member of this.members) member.poll();
  }
}
