/** Runs jobs on worker threads, with a time and a memory limit for each. */

import type { JobOutput, SweepJob } from "../../questions/sweep/run-job.ts";
import { resultOf } from "../launch/task.ts";
import { ThreadPool } from "../launch/thread-pool.ts";
import type { Executor, Limits } from "./executor.ts";
import { SWEEP_RUN } from "./task.ts";

export class ThreadExecutor implements Executor {
  readonly capacity: number;
  private readonly limits: Limits;
  private readonly pool: ThreadPool;

  constructor(threads: number, limits: Limits) {
    this.capacity = threads;
    this.limits = limits;
    this.pool = new ThreadPool(threads, limits.memoryMb);
  }

  /** The time limit starts at once, so submit at most `capacity` jobs at a time. */
  async run(job: SweepJob, timeoutSec = this.limits.timeoutSec): Promise<JobOutput> {
    const abort = new AbortController();
    const timer = setTimeout(() => abort.abort(), timeoutSec * 1000);
    const ended = (verdict: "error" | "timeout", message: string): JobOutput => ({
      result: { parameters: job.parameters, seed: job.seed, verdict, message, measures: {} },
      filesRead: Object.keys(job.files),
    });
    try {
      return resultOf(await this.pool.run(SWEEP_RUN, job, { signal: abort.signal }));
    } catch (error) {
      if (abort.signal.aborted)
        return ended("timeout", `the run exceeded the time limit of ${timeoutSec} s (--timeout)`);
      if ((error as NodeJS.ErrnoException).code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
      return ended("error", `the run exceeded the memory limit of ${this.limits.memoryMb} MB (--memory)`);
    } finally {
      clearTimeout(timer);
    }
  }

  close(): Promise<void> {
    return this.pool.close();
  }
}
