/** Measures the figures of a set-up that do not depend on the real clock, so that any thread can do it. */
import { basename } from "node:path";
import type { Doubt } from "../../lab/verdict.ts";
import type { SetUpFigures } from "../../questions/bench/figures.ts";
import { measureNetwork } from "../../questions/bench/network.ts";
import { namespaceName, targetText } from "../../questions/ends.ts";
import { UsageError } from "../../util/errors.ts";
import type { Task } from "../launch/task.ts";
import { type BenchOptions, openTraffic } from "./measure.ts";
import { type SetUp, withSetUp } from "./set-up.ts";

interface ExactJob extends Pick<BenchOptions, "flows" | "bytes"> {
  readonly setUp: SetUp;
  /** Whether to count the parallel flows that work, which takes another lab. */
  readonly countsFlows: boolean;
  /** Overrides `encryption-cost` once the lab file has run. */
  readonly encryptionNs?: number | undefined;
  /** Default: true. */
  readonly isPaced?: boolean;
}

export const EXACT_FIGURES: Task<ExactJob, { figures: SetUpFigures; doubts: readonly Doubt[] }> = {
  name: "bench",
  run: (job, terminal) =>
    withSetUp(job.setUp, terminal, (start, progress) => {
      const started = start();
      for (const { kthreads } of started.lab.kernels.values())
        kthreads.frameNs = job.encryptionNs ?? kthreads.frameNs;
      const since = started.lab.notes.mark();
      const openFlows = (): number => openTraffic(start(), job).traffic.flows;
      try {
        const figures = {
          parameters: job.setUp.parameters,
          from: namespaceName(started.from),
          to: started.to,
          address: targetText(started.target),
          lab: { file: basename(job.setUp.file), machines: [...started.lab.machines.keys()].sort() },
          paced: job.isPaced ?? true,
          ...measureNetwork(started, progress, job.isPaced),
          ...(job.countsFlows ? { flows: openFlows(), flowsWanted: job.flows } : {}),
        };
        // This rejects a payload above the MSS before any figure is printed.
        if ((job.bytes ?? 0) > (figures.path.mssBytes ?? Infinity)) openFlows();
        return { figures, doubts: started.lab.doubts("delivered", since) };
      } catch (error) {
        // If no packet arrives, this throws a better error, which names the drop.
        if (error instanceof UsageError) openFlows();
        throw error;
      }
    }),
};
