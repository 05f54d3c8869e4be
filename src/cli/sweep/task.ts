/** The work of a sweep's threads. */
import { type JobOutput, runJob, type SweepJob } from "../../questions/sweep/run-job.ts";
import type { Task } from "../launch/task.ts";

export const SWEEP_RUN: Task<SweepJob, JobOutput> = { name: "sweep", run: runJob };
