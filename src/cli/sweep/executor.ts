/** The interface between a sweep and what runs its jobs: threads of this process, or workers on a queue. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { JobOutput, SweepJob } from "../../questions/sweep/run-job.ts";
import { HASH_BYTES } from "../launch/code-cache.js";
import { BUNDLE } from "../launch/thread-pool.ts";
import { packageVersion } from "../package-root.ts";

export interface Limits {
  /** Wall-clock time of one run. */
  readonly timeoutSec: number;
  /** JavaScript heap of one run. */
  readonly memoryMb: number;
}

export interface Executor {
  /** How many jobs to submit at a time. */
  readonly capacity: number;
  /** Rejects only if the whole sweep cannot continue. */
  run(job: SweepJob): Promise<JobOutput>;
  close(): Promise<void>;
}

export const digest = (data: string | Uint8Array): string =>
  createHash("sha256").update(data).digest("hex").slice(0, 32);

/** Identifies this build. The bundle ends with its own hash. */
export const buildVersion = (): string =>
  `${packageVersion()}+${digest(readFileSync(BUNDLE).subarray(-HASH_BYTES)).slice(0, 8)}`;
