/** Lets the lab thread notice a signal, also while it waits for a pipe. Node.js delivers signals only to the main thread. */

import { constants, openSync, statSync, writeSync } from "node:fs";
import { getEnvironmentData } from "node:worker_threads";
import { InterruptedError } from "../failure.ts";
import { blockFor } from "../wall-clock.ts";
import { throwIfCancelled } from "./watched-inputs.ts";

/** The shared memory, which the lab thread's own threads inherit. `v8-flags.js` also reads this key. */
export const SHARED_KEY = "labThread";
/** Its cell for the number of the first signal. */
export const SIGNAL = 0;
const inherited = getEnvironmentData(SHARED_KEY) as Int32Array | undefined;
const RETRY_MS = 2;

/** Throws InterruptedError in the lab thread and its threads if the program has received a signal, and CancelledError after an edit. */
export function throwIfInterrupted(): void {
  const signal = inherited === undefined ? 0 : Atomics.load(inherited, SIGNAL);
  if (signal !== 0) throw new InterruptedError(signal);
  throwIfCancelled();
}

/** Repeats a call while it fails with `code`. */
export function retrying(code: string, call: () => number): number {
  for (;;)
    try {
      return call();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== code) throw error;
      throwIfInterrupted();
      blockFor(RETRY_MS);
    }
}

/** Opens a file for {@link writeAll}. For a FIFO, it waits for a reader. Throws system errors. */
export const openOutput = (path: string, flags: "w" | "a"): number =>
  statSync(path, { throwIfNoEntry: false })?.isFIFO()
    ? retrying("ENXIO", () => openSync(path, constants.O_WRONLY | constants.O_NONBLOCK))
    : openSync(path, flags);

/** Waits while a pipe is full. Throws system errors. */
export function writeAll(fd: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += retrying("EAGAIN", () => writeSync(fd, bytes, at));
}
