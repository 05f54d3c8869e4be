/** The result of one set-up. */
import type { SetUpFigures } from "../../questions/bench/figures.ts";
import type { KernelResult } from "./kernel/kernel.ts";
import type { BenchResult } from "./measure.ts";

export interface BenchRun extends SetUpFigures, Partial<BenchResult> {
  /** Only with `--kernel`. */
  readonly kernel?: KernelResult;
}

/** Reports whether a run has the emulator's figures. */
export const isTimed = (run: BenchRun): run is BenchRun & BenchResult => run.nsPerPacket !== undefined;
