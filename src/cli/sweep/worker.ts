/** `meshwire worker`: runs the jobs of sweeps from a queue until it is interrupted. */
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import * as z from "zod";
import type { JobOutput } from "../../questions/sweep/run-job.ts";
import { OK } from "../failure.ts";
import type { Terminal } from "../io/terminal.ts";
import { buildVersion, type Limits } from "./executor.ts";
import {
  awaitClosing,
  connectQueue,
  errorText,
  isOutage,
  leaveQueue,
  QUEUE_NAME,
  type QueueConnection,
} from "./redis.ts";
import { ThreadExecutor } from "./thread-executor.ts";

/** A job goes to another worker when its lock has not been renewed for this long. */
const LOCK_MS = 8000;
const STALLED_CHECK_MS = 2000;
/** A job fails when so many workers have died while running it. */
const MAX_DELIVERIES = 10;
/** The pause after an error of the server doubles between these limits. */
const MIN_PAUSE_SEC = 1;
const MAX_PAUSE_SEC = 60;

const queuedJob = z.object({
  timeoutSec: z.number().positive(),
  job: z.object({
    file: z.string(),
    source: z.string(),
    files: z.record(z.string(), z.union([z.string(), z.null(), z.literal(false)])),
    parameters: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
    seed: z.int().min(0),
  }),
});

type JobData = { version?: unknown } | null;

/** Aborts at the first SIGINT or SIGTERM. A second signal has its default effect. */
function stopSignal(): AbortSignal {
  const stop = new AbortController();
  const abort = (): void => {
    process.off("SIGINT", abort).off("SIGTERM", abort);
    stop.abort();
  };
  process.on("SIGINT", abort).on("SIGTERM", abort);
  return stop.signal;
}

/**
 * Takes jobs until `stopped` resolves or the server returns an error, and then waits for the running ones. BullMQ itself
 * would repeat a failed request without a pause.
 */
async function takeJobs(
  redis: QueueConnection,
  threads: number,
  runJob: (data: JobData) => Promise<JobOutput>,
  stopped: Promise<unknown>,
  terminal: Terminal,
): Promise<void> {
  const running = new Set<Promise<JobOutput>>();
  const start = ({ data }: { data: JobData }): Promise<JobOutput> => {
    const job = runJob(data).finally(() => running.delete(job));
    running.add(job);
    return job;
  };
  const worker = new redis.bullmq.Worker(QUEUE_NAME, start, {
    connection: redis.connection,
    concurrency: threads,
    lockDuration: LOCK_MS,
    stalledInterval: STALLED_CHECK_MS,
    maxStalledCount: MAX_DELIVERIES,
  });
  worker.on("failed", (_, { message }) =>
    terminal.err(`meshwire: rejected a job: ${JSON.stringify(message)}\n`),
  );
  const error = await new Promise<Error | null>((resolve) => {
    worker.on("error", (cause) => isOutage(redis, cause) || resolve(cause));
    void stopped.then(() => resolve(null));
  });
  if (error !== null) terminal.err(`meshwire: ${errorText(redis, error)}\n`);
  const closing = worker.close().catch(() => {});
  while (running.size > 0) await Promise.allSettled(running);
  await awaitClosing(closing);
}

/** Resolves to the exit status after SIGINT or SIGTERM, once the running jobs have ended. */
export async function runWorker(
  url: string,
  threads: number,
  limits: Limits,
  terminal: Terminal,
): Promise<number> {
  const redis = await connectQueue(url, terminal);
  const version = buildVersion();
  // A lab on this event loop would keep the locks from being renewed, and its job would run twice.
  const pool = new ThreadExecutor(threads, limits);
  let completed = 0;
  const runJob = async (data: JobData): Promise<JobOutput> => {
    if (data?.version !== version)
      throw new Error(
        `the worker runs meshwire ${version}, and the job is for ${String(data?.version)}; use the same build everywhere`,
      );
    const parsed = queuedJob.safeParse(data);
    if (!parsed.success) throw new Error("the job is not a run of a sweep");
    const output = await pool.run(parsed.data.job, Math.min(parsed.data.timeoutSec, limits.timeoutSec));
    terminal.progress(`${++completed} runs completed`);
    return output;
  };
  const signal = stopSignal();
  const stopped = once(signal, "abort");
  terminal.out(`meshwire ${version} waits for jobs on ${redis.address} (threads: ${threads})\n`);
  for (let pauseSec = 0; !signal.aborted;) {
    const before = completed;
    await takeJobs(redis, threads, runJob, stopped, terminal);
    pauseSec = Math.min(MAX_PAUSE_SEC, Math.max(MIN_PAUSE_SEC, completed > before ? 0 : 2 * pauseSec));
    await setTimeout(pauseSec * 1000, null, { signal }).catch(() => {});
  }
  // This comes first, so that a job which the pool aborts goes to another worker and does not count as rejected.
  leaveQueue(redis);
  await pool.close();
  terminal.out(`${completed} runs completed\n`);
  return OK;
}
