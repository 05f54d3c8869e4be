/** Formats the timestamp of a frame in the style that -t selects (ts_print in tcpdump 4.99 util-print.c). */

import type { CapturedFrame } from "../../engine/pcap/frame.ts";
import { two, wallTimeOf } from "../../engine/sim/wall-clock.ts";

/**
 * Number of -t flags: 0 time of day, 1 none, 2 Unix time, 3 time since the previous frame, 4 date and time, 5
 * time since the first frame.
 */
export type StampStyle = 0 | 1 | 2 | 3 | 4 | 5;

const micros = (nsec: number): number => Math.floor(nsec / 1000);

function dateText(sec: number): string {
  const { year, month, day } = wallTimeOf(sec);
  return `${year}-${two(month)}-${two(day)}`;
}

const MAX_SECONDS = 0x7fffffff;
const OUT_OF_RANGE = "[Error converting time]";

/** Formats a time of day as `hh:mm:ss.`. Joined, it is a flat string, which each line can copy at once. */
function clockOf(sec: number): string {
  const day = sec % 86400;
  return [two(Math.floor(day / 3600)), two(Math.floor(day / 60) % 60), `${two(day % 60)}.`].join(":");
}

export class TimeStamps {
  private readonly style: StampStyle;
  /** Timestamp of the reference frame for relative times. */
  private fromSec = -1;
  private fromUsec = 0;
  private clockSec = 0;
  private clock = clockOf(0);

  constructor(style: StampStyle) {
    this.style = style;
  }

  /** Returns the timestamp with a trailing space. */
  text({ sec, nsec }: CapturedFrame): string {
    const usec = micros(nsec);
    if (sec > MAX_SECONDS && (this.style === 0 || this.style === 2 || this.style === 4))
      return `${OUT_OF_RANGE} `;
    switch (this.style) {
      case 0:
        return `${this.clockText(sec, usec)} `;
      case 1:
        return "";
      case 2:
        return `${sec}.${String(usec).padStart(6, "0")} `;
      case 4:
        return `${dateText(sec)} ${this.clockText(sec, usec)} `;
      default:
        return this.since(sec, usec);
    }
  }

  /** Formats a time as `hh:mm:ss.uuuuuu` in UTC. */
  private clockText(sec: number, usec: number): string {
    if (sec !== this.clockSec) this.clock = clockOf(sec);
    this.clockSec = sec;
    return this.clock + String(usec).padStart(6, "0");
  }

  private since(sec: number, usec: number): string {
    if (this.fromSec < 0) this.setReference(sec, usec);
    const elapsed = (sec - this.fromSec) * 1e6 + usec - this.fromUsec;
    if (this.style === 3) this.setReference(sec, usec);
    const length = Math.abs(elapsed);
    return `${elapsed < 0 ? "-" : " "}${this.clockText(Math.floor(length / 1e6), length % 1e6)} `;
  }

  private setReference(sec: number, usec: number): void {
    this.fromSec = sec;
    this.fromUsec = usec;
  }
}
