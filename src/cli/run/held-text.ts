/** Holds back the text of a run, so that the verdict can come first. */

import type { Terminal } from "../io/terminal.ts";

/** A signal can end the program at once, which loses the held text. So a slower run prints it, and only its summary has the verdict. */
export const MAX_HOLD_MS = 10_000;

export class HeldText {
  /** Holds both streams, so that a note stays beside its command. */
  readonly terminal: Terminal;
  private readonly target: Terminal;
  private readonly nowMs: () => number;
  private readonly startMs: number;
  /** null once the text is released. */
  private held: [stream: "out" | "err", text: string][] | null = [];

  constructor(target: Terminal, nowMs: () => number = () => performance.now()) {
    this.target = target;
    this.nowMs = nowMs;
    this.startMs = nowMs();
    const holding = (stream: "out" | "err") => (text: string) => {
      if (this.held === null) target[stream](text);
      else this.held.push([stream, text]);
    };
    this.terminal = { ...target, out: holding("out"), err: holding("err") };
  }

  /** Prints `firstLine` and the held text. Later text is printed at once, and later calls do nothing. */
  release(firstLine: string = ""): void {
    const { held } = this;
    if (held === null) return;
    this.held = null;
    if (firstLine !== "") this.target.out(firstLine);
    for (const [stream, text] of held) this.target[stream](text);
  }

  /** Must be called regularly. */
  releaseIfOverdue(): void {
    if (this.held !== null && this.nowMs() - this.startMs > MAX_HOLD_MS) this.release();
  }
}
