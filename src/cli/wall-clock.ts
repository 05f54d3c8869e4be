/** The wall clock and timers of Node.js, for the paced clock. */
import type { WallClock } from "../lab/live/paced-clock.ts";

export const NODE_WALL_CLOCK: WallClock = {
  nowMs: () => performance.now(),
  setTimer(callback, delayMs) {
    // setTimeout waits for at least 1 ms.
    if (delayMs === 0) {
      const immediate = setImmediate(callback);
      return () => clearImmediate(immediate);
    }
    const timeout = setTimeout(callback, delayMs);
    return () => clearTimeout(timeout);
  },
};
const NEVER_CHANGED = new Int32Array(new SharedArrayBuffer(4));

/** Sleeps without returning to the event loop. */
export const blockFor = (ms: number): void => void Atomics.wait(NEVER_CHANGED, 0, 0, ms);
