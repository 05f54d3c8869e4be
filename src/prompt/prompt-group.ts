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

  private advance(): void {
    if (this.isHeld) return;
    const { clock } = this;
    const running = [...this.members].map((member) => member.running);
    const wait = running.find((one) => one instanceof LabWait);
    const commands = running.filter((one) => one instanceof RunningCommand);
    if (wait !== undefined) {
      wait.advance();
      clock.wake();
    } else if (commands.length > 0)
      clock.advance((untilNs, steps) => commands.every((one) => one.advance(untilNs, steps)));
    else if (!clock.frozen) clock.advance();
    for (const member of this.members) member.poll();
  }
}
