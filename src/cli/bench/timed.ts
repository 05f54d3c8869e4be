/**
 * Measures the CPU times of all set-ups. No other thread may run meanwhile: `cpuNs` counts the whole process, and cores
 * share their caches.
 */

import { MS } from "../../engine/sim/sim.ts";
import { failUsage } from "../../questions/ends.ts";
import { printNote } from "../../questions/output.ts";
import { NotModelledError, SysError, UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import type { Terminal } from "../io/terminal.ts";
import type { TaskTerminal } from "../launch/task.ts";
import { jobProgress } from "../launch/thread-pool.ts";
import { type Copy, copyOf } from "./kernel/kernel.ts";
import { type BenchOptions, type BenchResult, measure, openTraffic } from "./measure.ts";
import { endpointsOf, type SetUp, withSetUp } from "./set-up.ts";

export const ROUND_NS = 15 * MS;

/** Shows only the progress of a set-up. Its notes are dropped, because they were printed with the exact figures. */
const quietly = (terminal: Terminal, index: number, count: number): TaskTerminal => ({
  err() {},
  progress: jobProgress(terminal, index, count),
});

/**
 * Describes each set-up's copy for the kernel. An error is returned, and not thrown: the path may be broken, which the
 * benchmark then explains.
 */
export function planCopies(
  setUps: readonly SetUp[],
  options: Pick<BenchOptions, "flows" | "bytes">,
  terminal: Terminal,
): (Copy | UsageError | NotModelledError)[] {
  return setUps.map((setUp, i) => {
    try {
      return withSetUp(setUp, quietly(terminal, i, setUps.length), (start, progress) => {
        const live = start();
        const ends = endpointsOf(live, setUp);
        if (ends.target === undefined) failUsage("the server's name has no address");
        progress("describing the lab for the kernel");
        return copyOf(live, ends, openTraffic(ends, options).traffic);
      });
    } catch (error) {
      if (error instanceof UsageError || error instanceof NotModelledError) return error;
      throw error;
    }
  });
}

/** A set-up whose connections break gets a note, and null as its result. */
export function timeEmulator(
  setUps: readonly SetUp[],
  options: Pick<BenchOptions, "flows" | "bytes" | "captures" | "hasProfile" | "isWarm">,
  terminal: Terminal,
): (BenchResult | null)[] {
  const skipsUncached = setUps.length > 1;
  const timeEach = (some: readonly SetUp[], roundNs: number): (BenchResult | null)[] =>
    some.map((setUp, i) =>
      withSetUp(setUp, quietly(terminal, i, some.length), (start, progress) => {
        const live = start();
        const own = { ...options, roundNs, skipsUncached };
        return unlessThrown(SysError, () => measure(live, endpointsOf(live, setUp), own, progress), null);
      }),
    );
  // A discarded pass lets the first set-up find V8 in the same state as the others do.
  if (setUps.length > 1) timeEach(setUps.slice(0, 1), MS);
  const results = timeEach(setUps, ROUND_NS);
  for (const { prefix } of setUps.filter((_, i) => results[i] === null))
    printNote(
      `${prefix}the emulator was not timed, because its parallel connections broke under load`,
      terminal,
    );
  return results;
}
