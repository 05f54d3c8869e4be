/**
 * Runs a command line in a worker thread, so that a signal can end it in an orderly way. A lab runs
 * synchronously, and Node.js delivers signals only to an idle main thread.
 */
import { once } from "node:events";
import { constants } from "node:os";
import {
  getEnvironmentData,
  isMainThread,
  parentPort,
  setEnvironmentData,
  Worker,
  workerData,
} from "node:worker_threads";
import { InterruptedError } from "../failure.ts";
import type { Terminal } from "../io/terminal.ts";
import { handleSignals } from "../signals.ts";
import { watchSignals } from "../temporary-files.js";

/** The cells of the shared memory: the number of the first signal, and the thread's exit status. */
const [SIGNAL, STATUS] = [0, 1];
const RUNNING = -1;
/** A signal that comes this long after the first kills the program. `npx` repeats each signal at once. */
const REPEAT_MS = 1000;
/** By default, Node.js 24 lets the young generation grow to 192 MB, which saves no time. */
const LIMITS = { maxYoungGenerationSizeMb: 48 };
const COLOURS = ["red", "green", "dim"] as const;
/** Stands for the text in a colour's escape sequences. */
const TEXT = "TEXT";

interface ThreadData {
  readonly shared: Int32Array;
  /** {@link TEXT} in each of {@link COLOURS}. */
  readonly colours: readonly string[];
}

type Message = readonly [method: "out" | "err" | "progress", text: string];

const thread = isMainThread ? undefined : (workerData?.labThread as ThreadData | undefined);
/** The shared memory, which the lab thread's own threads inherit. `v8-flags.js` also reads this key. */
const SHARED_KEY = "labThread";
const inherited = getEnvironmentData(SHARED_KEY) as Int32Array | undefined;

/** Starts the program again in a thread, prints its output, and resolves to its exit status. */
export async function runInLabThread(argv: readonly string[], terminal: Terminal): Promise<number> {
  const shared = new Int32Array(new SharedArrayBuffer(8));
  shared[STATUS] = RUNNING;
  const labThread: ThreadData = { shared, colours: COLOURS.map((colour) => terminal[colour](TEXT)) };
  setEnvironmentData(SHARED_KEY, shared);
  const stopWatching = watchSignals();
  const restoreSignals = handleSignals((signal) => {
    Atomics.compareExchange(shared, SIGNAL, 0, constants.signals[signal]);
    setTimeout(restoreSignals, REPEAT_MS).unref();
  });
  const worker = new Worker(process.argv[1], {
    argv: [...argv],
    workerData: { labThread },
    resourceLimits: LIMITS,
  });
  worker.on("message", ([method, text]: Message) => terminal[method](text));
  // The program exits early if its output is closed (`| head`). The files are completed before temporary ones are removed.
  const finish = () => {
    Atomics.wait(shared, STATUS, RUNNING);
    process.exitCode = shared[STATUS];
  };
  process.prependListener("exit", finish);
  try {
    const [status] = await once(worker, "exit");
    return status;
  } finally {
    process.off("exit", finish);
    restoreSignals();
    stopWatching();
  }
}

/** Connects the lab thread to the main thread and returns its terminal. Returns null in any other thread. */
export function joinMainThread(): Terminal | null {
  if (thread === undefined) return null;
  process.on("exit", (status) => {
    Atomics.store(thread.shared, STATUS, status);
    Atomics.notify(thread.shared, STATUS);
  });
  const send = (method: Message[0]) => (text: string) => parentPort!.postMessage([method, text]);
  const [red, green, dim] = thread.colours.map(
    (pattern) => (text: string) => pattern.replace(TEXT, () => text),
  );
  const out = send("out");
  return {
    out,
    outAndDrain: async (text) => out(text),
    err: send("err"),
    progress: send("progress"),
    red,
    green,
    dim,
  };
}

/** Throws InterruptedError in the lab thread and its threads if the program has received a signal. */
export function throwIfInterrupted(): void {
  const signal = inherited === undefined ? 0 : Atomics.load(inherited, SIGNAL);
  if (signal !== 0) throw new InterruptedError(signal);
}
