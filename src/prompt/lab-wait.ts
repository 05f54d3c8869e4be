/**
 * The console's `wait` and `skip` at the prompt. They run at full speed, show progress, and can be interrupted
 * with Ctrl-C.
 */

import type { Lab } from "../lab/lab.ts";
import { checkedWait } from "../lab/limits.ts";
import { parseLabCommand } from "../lab/live/lab-command.ts";
import type { WallClock } from "../lab/live/paced-clock.ts";
import type { ShellResult } from "../lab/live/results.ts";
import { Skip } from "../lab/live/skip.ts";

const SLICE_MS = 50;
const STEPS = 500;
const RESULT: ShellResult = { stdout: "", stderr: "", text: "", status: 0, misuse: null, exited: false };

interface Output {
  write(text: string): void;
  readonly wall: WallClock;
}

export class LabWait {
  isDone = false;
  private readonly lab: Lab;
  private readonly screen: Output;
  private readonly fromNs: number;
  private readonly untilNs: number;
  private readonly skip: Skip | null;
  private shown = "";

  private constructor(lab: Lab, untilNs: number, screen: Output, skip: Skip | null = null) {
    this.lab = lab;
    this.skip = skip;
    this.screen = screen;
    this.fromNs = lab.sim.now;
    this.untilNs = Math.max(untilNs, this.fromNs);
  }

  /** Returns null for any console command except `wait` and `skip`. Throws UsageError for an invalid command or a limit. */
  static of(lab: Lab, text: string, screen: Output): LabWait | null {
    const command = parseLabCommand(text, lab.spec);
    const { now } = lab.sim;
    if (command.kind === "wait") return new LabWait(lab, now + checkedWait(lab, command.durationNs), screen);
    if (command.kind === "wait-until")
      return new LabWait(lab, now + checkedWait(lab, command.atNs - now), screen);
    if (command.kind !== "skip") return null;
    const durationNs = checkedWait(lab, command.durationNs, true);
    return new LabWait(lab, now + durationNs, screen, new Skip(lab, durationNs));
  }

  /** Works for one slice of real time, and no further than `limitNs`. */
  advance(limitNs = Number.POSITIVE_INFINITY): void {
    const startMs = this.screen.wall.nowMs();
    const { lab } = this;
    while (!this.isDone && lab.sim.now < limitNs && this.screen.wall.nowMs() - startMs < SLICE_MS) {
      const isThere = this.skip?.advance(STEPS) ?? lab.advance(Math.min(this.untilNs, limitNs), STEPS);
      if (isThere && lab.sim.now >= this.untilNs) this.end();
    }
    if (this.isDone) return;
    const seconds = (ns: number) => `${Math.floor((ns - this.fromNs) / 1e9)} s`;
    const text = `${seconds(this.lab.sim.now)} of ${seconds(this.untilNs)}`;
    if (text !== this.shown) this.screen.write(`\r\x1b[K${text}`);
    this.shown = text;
  }

  interrupt(): void {
    this.end();
    this.screen.write("^C\n");
  }

  result(): ShellResult {
    return RESULT;
  }

  private end(): void {
    this.isDone = true;
    this.skip?.stop();
    if (this.shown !== "") this.screen.write("\r\x1b[K");
  }
}
