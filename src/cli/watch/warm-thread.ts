/** The main thread's handle on the lab thread of `--watch`, which keeps its optimised code from run to run. */
import { setEnvironmentData, type Worker } from "node:worker_threads";
import { reportFailure } from "../failure.ts";
import type { Terminal } from "../io/terminal.ts";
import { WATCH_KEY } from "../io/watched-inputs.ts";
import { startLabThread } from "../launch/lab-thread.ts";

/** A run notices its cancellation between events. If other work keeps it busy for this long, it loses its thread. */
const CANCEL_MS = 3000;

export class WarmThread {
  private readonly argv: readonly string[];
  private readonly terminal: Terminal;
  private readonly cancelled = new Int32Array(new SharedArrayBuffer(4));
  private worker: Worker | null = null;
  private onEnd: (status: number) => void = () => {};

  constructor(argv: readonly string[], terminal: Terminal) {
    this.argv = argv;
    this.terminal = terminal;
    setEnvironmentData(WATCH_KEY, this.cancelled);
  }

  /** Runs the command line, and resolves to its exit status. */
  run(): Promise<number> {
    Atomics.store(this.cancelled, 0, 0);
    this.worker ??= this.start();
    this.worker.postMessage("run");
    return new Promise((resolve) => {
      this.onEnd = resolve;
    });
  }

  /** Resolves when the current run, which is the argument, has stopped. */
  async cancel(run: Promise<number>): Promise<void> {
    Atomics.store(this.cancelled, 0, 1);
    const timer = setTimeout(() => {
      this.worker?.terminate();
      this.worker = null;
    }, CANCEL_MS);
    await run;
    clearTimeout(timer);
  }

  /** Lets the idle thread flush its output and exit. */
  close(): void {
    this.worker?.postMessage("close");
  }

  private start(): Worker {
    const worker = startLabThread(this.argv, this.terminal);
    let failure: number | undefined;
    worker.on("message", (message: unknown) => {
      // A thread that is being terminated reports its end by exiting.
      if (typeof message === "number" && this.worker === worker) this.onEnd(message);
    });
    // A lab can exhaust the thread's memory. The next edit may fix that, so the watch goes on.
    worker.on("error", (error) => {
      failure = reportFailure(error, this.terminal, this.argv);
    });
    worker.on("exit", (status) => {
      this.worker = null;
      this.onEnd(failure ?? status);
    });
    return worker;
  }
}
