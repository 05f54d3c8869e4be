/**
 * curl's progress meter, shown unless the body goes to a terminal (lib/progress.c, tool_cb_prg.c of 7.88.1).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { two } from "../../../engine/sim/wall-clock.ts";

/** The default table, the `-#` bar, or no meter. */
export type ProgressKind = "table" | "bar" | "none";

const TITLES =
  "  % Total    % Received % Xferd  Average Speed   Time    Time     Time  Current\n" +
  "                                 Dload  Upload   Total   Spent    Left  Speed\n";
const AMOUNT = "[ \\d.kMGTP]{5}";
const TIME = "(?:--:--:--|[ \\d]{2}:\\d\\d:\\d\\d|[ \\d]{3}d \\d\\dh)";
const ROW = `[ \\d]{3} ${AMOUNT}  [ \\d]{3} ${AMOUNT}  [ \\d]{3} ${AMOUNT}  ${AMOUNT}  ${AMOUNT} ${TIME} ${TIME} ${TIME} ${AMOUNT}`;
const TABLE_PATTERN = new RegExp(`^ {2}% Total .*\\n|^ +Dload .*\\n|(?:\\r*${ROW})+\\n?`, "gm");
const BAR_WIDTH = 72;
const K = 1024;

/** Strips the progress table from `text`, since its numbers differ in every run. */
export const withoutProgress = (text: string): string =>
  text.includes("--:--:--") || text.includes("% Received") ? text.replace(TABLE_PATTERN, "") : text;

/** Formats a byte count in five characters (max5data). */
function amount(bytes: number): string {
  if (bytes < 100_000) return String(bytes).padStart(5);
  let size = bytes / K;
  for (const unit of "kMGTP") {
    if (unit !== "k" && size < 100)
      return `${Math.floor(size)}.${Math.floor((size % 1) * 10)}${unit}`.padStart(5);
    if (size < 10_000) return `${Math.floor(size)}${unit}`.padStart(5);
    size /= K;
  }
  return "-----";
}

/** Formats a duration in eight characters (time2str). */
function clock(seconds: number): string {
  if (seconds <= 0) return "--:--:--";
  const hours = Math.floor(seconds / 3600);
  return `${String(hours).padStart(2)}:${two(Math.floor(seconds / 60) % 60)}:${two(seconds % 60)}`;
}

const percent = (part: number, whole: number): number =>
  whole > 10_000
    ? Math.floor(part / Math.floor(whole / 100))
    : whole > 0
      ? Math.floor((part * 100) / whole)
      : 0;

export class Progress {
  /** Body bytes transferred so far, and the expected sizes where known. */
  down = 0;
  up = 0;
  downSize: number | null = null;
  upSize: number | null = null;
  private readonly kind: ProgressKind;
  private readonly startNs: number;
  private shownNs: number;
  /** Byte counts sampled once per second, for the current speed. */
  private samples: { readonly atNs: number; readonly bytes: number }[] = [];
  private hasStarted = false;

  /** Whether this is a retry, so that the table header is already printed. */
  private readonly isRepeated: boolean;

  constructor(kind: ProgressKind, nowNs: number, isRepeated: boolean) {
    this.isRepeated = isRepeated;
    this.kind = kind;
    this.startNs = nowNs;
    this.shownNs = nowNs;
  }

  begin(nowNs: number): string {
    this.hasStarted = this.kind !== "none";
    return this.kind === "table" ? (this.isRepeated ? "" : TITLES) + this.row(nowNs) : "";
  }

  /** Returns the rows due up to `nowNs`, one per second. */
  until(nowNs: number): string {
    let text = "";
    if (this.kind !== "table" || !this.hasStarted) return text;
    while (this.shownNs + SEC < nowNs) {
      this.shownNs += SEC;
      text += this.row(this.shownNs);
    }
    return text;
  }

  /** Returns the final update for a response. */
  end(nowNs: number): string {
    if (!this.hasStarted) return "";
    if (this.kind === "bar") {
      const whole = (this.downSize ?? 0) + (this.upSize ?? 0);
      const done = Math.min(1, (this.down + this.up) / whole);
      const width = Math.floor(BAR_WIDTH * done);
      return whole === 0
        ? ""
        : `\r${"#".repeat(width).padEnd(BAR_WIDTH)} ${(done * 100).toFixed(1).padStart(5)}%`;
    }
    const text = `${this.until(nowNs)}${this.row(nowNs)}\n`;
    this.samples = [];
    return text;
  }

  /** Returns the newline that ends the bar, after success or failure. */
  close(): string {
    return this.hasStarted && this.kind === "bar" ? "\n" : "";
  }

  /** Resets the counters for the response after a redirect. */
  next(): void {
    this.down = this.up = 0;
    this.downSize = this.upSize = null;
  }

  private row(nowNs: number): string {
    const { down, up, downSize, upSize } = this;
    const spentNs = nowNs - this.startNs;
    const speed = (bytes: number): number =>
      Math.floor((bytes * 1e6) / Math.max(1, Math.floor(spentNs / 1000)));
    const estimate = Math.max(
      ...[
        [downSize, speed(down)],
        [upSize, speed(up)],
      ].map(([size, rate]) => (size === null || !rate ? 0 : Math.floor(size / rate))),
    );
    const seconds = Math.floor(spentNs / SEC);
    const whole = (upSize ?? up) + (downSize ?? down);
    const cells = [
      `${String(percent(down + up, whole)).padStart(3)} ${amount(whole)}`,
      `${String(percent(down, downSize ?? 0)).padStart(3)} ${amount(down)}`,
      `${String(percent(up, upSize ?? 0)).padStart(3)} ${amount(up)}`,
      amount(speed(down)),
      `${amount(speed(up))} ${clock(estimate)} ${clock(seconds)} ${clock(estimate > 0 ? estimate - seconds : 0)}`,
    ];
    return `\r${cells.join("  ")} ${amount(this.current(nowNs, speed(down) + speed(up)))}`;
  }

  /** Returns the speed over the last five seconds, or the average on the first sample. */
  private current(atNs: number, average: number): number {
    const bytes = this.down + this.up;
    this.samples = [...this.samples, { atNs, bytes }].slice(-6);
    const [oldest] = this.samples;
    if (this.samples.length === 1) return average;
    const spanMs = Math.max(1, Math.floor((atNs - oldest.atNs) / 1e6));
    return Math.floor(((bytes - oldest.bytes) * 1000) / spanMs);
  }
}
