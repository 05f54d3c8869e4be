/**
 * Measures the CPU times of all set-ups. No other thread may run meanwhile: `cpuNs` counts the whole process, and cores
 * share their caches.
 */

import { MS } from "../../engine/sim/sim.ts";
import { failUsage } from "../../questions/ends.ts";
import { printNote } from "../../questions/output.ts";
import { NotModelledError, SysError, UsageError } from "../../util/errors.ts";
import type { Terminal } from "../io/terminal.ts";
import { jobProgress } from "../launch/thread-pool.ts";
import { type Copy, copyOf } from "./kernel/kernel.ts";
import { type BenchOptions, type BenchResult, measure, openTraffic } from "./measure.ts";
import { endpointsOf, type Measurement, type SetUp, withSetUp } from "./set-up.ts";

export const ROUND_NS = 15 * MS;

/** The labs' notes are dropped, because they were printed with the exact figures. */
function inTurn<T>(
  setUps: readonly SetUp[],
  terminal: Terminal,
  measurement: (setUp: SetUp) => Measurement<T>,
): T[] {
  return setUps.map((setUp, i) =>
    withSetUp(setUp, { err() {}, progress: jobProgress(terminal, i, setUps.length) }, measurement(setUp)),
  );
}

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
    const quiet = { err() {}, progress: jobProgress(terminal, i, setUps.length) };
    try {
      return withSetUp(setUp, quiet, (start, progress) => {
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

function emulatorMeasurement(options: BenchOptions): (setUp: SetUp) => Measurement<BenchResult | null> {
  return (setUp) => (start, progress) => {
    const live = start();
    try {
      return measure(live, endpointsOf(live, setUp), options, progress);
    } catch (error) {
      if (error instanceof SysError) return null;
      throw error;
    }
  };
}

/** A set-up whose connections break gets a note, and null as its result. */
export function timeEmulator(
  setUps: readonly SetUp[],
  options: Pick<BenchOptions, "flows" | "bytes" | "captures" | "hasProfile" | "isWarm">,
  terminal: Terminal,
): (BenchResult | null)[] {
  const skipsUncached = setUps.length > 1;
  const measurement = emulatorMeasurement({ ...options, roundNs: ROUND_NS, skipsUncached });
  // A discarded pass lets the first set-up find V8 in the same state as the others do.
  if (setUps.length > 1)
    inTurn(setUps.slice(0, 1), terminal, emulatorMeasurement({ ...options, roundNs: MS, skipsUncached }));
  const results = inTurn(setUps, terminal, measurement);
  for (const { prefix } of setUps.filter((_, i) => results[i] === null))
    printNote(
      `${prefix}the emulator was not timed, because its parallel connections broke under load`,
      terminal,
    );
  return results;
}
