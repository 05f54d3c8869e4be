/** Measures the figures of a set-up that do not depend on the real clock, so that any thread can do it. */

import { basename } from "node:path";
import { causeOf } from "../../lab/diagnosis/index.ts";
import type { Cause } from "../../lab/diagnosis/types.ts";
import type { SetUpFigures } from "../../questions/bench/figures.ts";
import { BENCH } from "../../questions/bench/question.ts";
import { answer, type CommonKeys } from "../../questions/question.ts";
import type { Task } from "../launch/task.ts";
import { type BenchOptions, openTraffic } from "./measure.ts";
import { endpointsOf, type SetUp, withSetUp } from "./set-up.ts";

interface ExactJob extends Pick<BenchOptions, "flows" | "bytes"> {
  readonly setUp: SetUp;
  /** Whether to count the parallel flows that work, which takes another lab. */
  readonly countsFlows: boolean;
  /** Overrides `encryption-cost` once the lab file has run. */
  readonly encryptionNs?: number | undefined;
  /** Default: true. */
  readonly isPaced?: boolean;
}

/** Faults hold parts of their lab, so they leave the thread as plain causes. */
export interface ExactResult
  extends CommonKeys,
    Pick<SetUpFigures, "parameters" | "from" | "to" | "address"> {
  /** Null if no request reaches a server. */
  readonly figures: SetUpFigures | null;
  readonly causes: readonly Cause[];
}

export const EXACT_FIGURES: Task<ExactJob, ExactResult> = {
  name: "bench",
  run: (job, terminal) =>
    withSetUp(job.setUp, terminal, (start, progress) => {
      const { setUp, isPaced = true } = job;
      const live = start();
      for (const { kthreads } of live.lab.kernels.values())
        kthreads.frameNs = job.encryptionNs ?? kthreads.frameNs;
      const openFlows = (): number => openTraffic(endpointsOf(start(), setUp), job).traffic.flows;
      const { figures, faults, ...rest } = answer(BENCH, { live }, { ...setUp.flags, isPaced }, { progress });
      const common = { ...rest, parameters: setUp.parameters, causes: faults.map(causeOf) };
      if (figures === null) return { ...common, figures };
      // This rejects a payload above the MSS before any figure is printed.
      if ((job.bytes ?? 0) > (figures.path.mssBytes ?? Infinity)) openFlows();
      const { parameters, from, to, address } = common;
      const lab = { file: basename(setUp.file), machines: [...live.lab.machines.keys()].sort() };
      const flows = job.countsFlows ? { flows: openFlows(), flowsWanted: job.flows } : {};
      return {
        ...common,
        figures: { parameters, from, to, address, lab, paced: isPaced, ...figures, ...flows },
      };
    }),
};
