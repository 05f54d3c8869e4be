/** Runs the jobs of a {@link Task} on worker threads. Ctrl-C ends all threads at once. */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { MessageChannel } from "node:worker_threads";
import { Tinypool } from "tinypool";
import { IS_WATCHED, isCancelled } from "../io/watched-inputs.ts";
import { PACKAGE_ROOT } from "../package-root.ts";
import { watchSignals } from "../temporary-files.js";
import { type Reply, type Request, resultOf, type Task, type TaskTerminal } from "./task.ts";
import { codeForThreads } from "./thread-code.ts";

export const BUNDLE = join(PACKAGE_ROOT, "dist", "cli", "main.cjs");
const THREAD_FILE = join(PACKAGE_ROOT, "src", "cli", "launch", "pool-thread.js");

/** Larger young generations are no faster for labs, and each thread has its own. */
const YOUNG_GENERATION_MB = 32;

export class ThreadPool {
  private readonly pool: Tinypool;
  private readonly stopWatching = watchSignals();
  readonly threads: number;
  private started = 0;
  private answered = 0;

  /** `memoryMb` limits the heap of each thread. The default is that of Node.js. */
  constructor(threads: number, memoryMb?: number) {
    this.threads = threads;
    this.pool = new Tinypool({
      filename: pathToFileURL(THREAD_FILE).href,
      name: "handle",
      workerData: { bundle: BUNDLE, inherited: codeForThreads() },
      minThreads: threads,
      maxThreads: threads,
      resourceLimits: {
        ...(memoryMb === undefined ? {} : { maxOldGenerationSizeMb: memoryMb }),
        maxYoungGenerationSizeMb: YOUNG_GENERATION_MB,
      },
    });
    // A thread that dies rejects its job.
    this.pool.on("error", () => {});
  }

  /** Runs a job on the next free thread. Rejects if `signal` aborts it, its thread dies or the pool closes. */
  async run<Job, Result>(
    { name }: Task<Job, Result>,
    job: Job,
    { signal, progress }: { readonly signal?: AbortSignal; readonly progress?: (text: string) => void },
  ): Promise<Reply<Result>> {
    const channel = progress === undefined ? undefined : new MessageChannel();
    channel?.port1.on("message", progress!);
    this.started++;
    try {
      const reply = await this.pool.run({ name, job, port: channel?.port2 } satisfies Request, {
        signal: signal ?? null,
        // tinypool's type for this list does not match the overloads of `postMessage`.
        transferList: (channel === undefined ? [] : [channel.port2]) as never,
      });
      this.answered++;
      return reply;
    } finally {
      channel?.port1.removeAllListeners("message").close();
    }
  }

  /** Ends all threads, also those that are busy. If every job was answered, one thread first caches its bytecode. */
  async close(): Promise<void> {
    const { pool } = this;
    if (this.started > 0 && this.answered === this.started)
      // The cache is optional, and the thread may reach its memory limit.
      await pool.run(pool.threads.length, { name: "saveCache" }).catch(() => {});
    await pool.destroy();
    await this.stopWatching();
  }
}

/** Under `--watch`, the idle pool of the previous run. */
let warmPool: ThreadPool | null = null;

export async function closeWarmPool(): Promise<void> {
  await warmPool?.close();
  warmPool = null;
}

/** A new thread spends seconds on optimising the engine again, which V8 does on a further core. */
const CORES_FOR_EARLY_THREADS = 4;
/** With fewer cores, threads gain only if the remaining jobs take this long. */
const THREADS_GAIN_MS = 20_000;

/**
 * Runs all jobs, on at most `maxThreads` threads and one per core. Without that number, threads start only where they gain.
 * The results, standard error and the first error are those of running the jobs in order. No thread is busy afterwards, so
 * the caller can measure CPU time.
 */
export async function runJobs<Job, Result>(
  task: Task<Job, Result>,
  jobs: readonly Job[],
  maxThreads: number | null,
  terminal: TaskTerminal,
): Promise<Result[]> {
  const cores = availableParallelism();
  const progressOf = (index: number) => jobProgress(terminal, index, jobs.length);
  const results: Result[] = [];
  // Under `--watch`, the threads stay warm.
  let gains = maxThreads !== null || cores >= CORES_FOR_EARLY_THREADS || IS_WATCHED;
  for (const [i, job] of jobs.entries()) {
    const threads = Math.min(jobs.length - i, maxThreads ?? cores, cores);
    if (threads > 1 && gains)
      return results.concat(
        await onThreads(task, jobs.slice(i), threads, terminal, (k) => progressOf(i + k)),
      );
    const startMs = performance.now();
    results.push(task.run(job, { ...terminal, progress: progressOf(i) }));
    gains = (performance.now() - startMs) * (jobs.length - results.length) >= THREADS_GAIN_MS;
  }
  return results;
}

async function onThreads<Job, Result>(
  task: Task<Job, Result>,
  jobs: readonly Job[],
  threads: number,
  terminal: TaskTerminal,
  progressOf: (index: number) => (text: string) => void,
): Promise<Result[]> {
  if (warmPool !== null && warmPool.threads < threads) await closeWarmPool();
  const pool = warmPool ?? new ThreadPool(threads);
  warmPool = null;
  const results: Result[] = [];
  const replies = jobs.map((job, i) =>
    pool.run(task, job, {
      progress(text) {
        // Only the first unfinished job is shown, so the count never goes back.
        if (i === results.length) progressOf(i)(text);
      },
    }),
  );
  // After an error, closing the pool rejects the remaining jobs.
  for (const reply of replies) reply.catch(() => {});
  try {
    for await (const reply of replies) {
      if (reply.stderr !== "") terminal.err(reply.stderr);
      results.push(resultOf(reply));
    }
    return results;
  } finally {
    // The jobs of a cancelled run end by themselves.
    if (IS_WATCHED && (results.length === jobs.length || isCancelled())) {
      await Promise.allSettled(replies);
      warmPool = pool;
    } else await pool.close();
  }
}

/** Returns a function that shows the progress of one job, with its number if there are several. */
export function jobProgress(terminal: TaskTerminal, index: number, count: number): (text: string) => void {
  return (text) => terminal.progress(count === 1 ? text : `[${index + 1}/${count}] ${text}`);
}
