/** `--watch` on the main thread: runs a command line again whenever one of its inputs changes. */
import { relative } from "node:path";
import type { Terminal } from "../io/terminal.ts";
import { forwardSignals, signalStatus } from "../launch/lab-thread.ts";
import { watchSignals } from "../temporary-files.js";
import { InputPoller } from "./input-poller.ts";
import { WarmThread } from "./warm-thread.ts";

/**
 * A signal has the same effect as without the option: it kills the program, unless a run must first complete its
 * capture files. Resolves to the exit status after such a run, or if no edit could correct the command line.
 */
export async function watch(
  argv: readonly string[],
  terminal: Terminal,
  recordsPackets: boolean,
): Promise<number> {
  const inputs = new InputPoller();
  const thread = new WarmThread(argv, terminal);
  const stopWatching = watchSignals();
  const print = (text: string): void => terminal.err(`watch: ${text}\n`);
  for (;;) {
    const restoreSignals = recordsPackets ? forwardSignals() : null;
    const run = thread.run();
    const change = inputs.nextChange();
    const isCancelled = typeof (await Promise.race([run, change])) === "string";
    if (isCancelled && signalStatus() === null) await thread.cancel(run);
    const status = await run;
    if (signalStatus() !== null || inputs.isEmpty) {
      thread.close();
      inputs.close();
      stopWatching();
      return signalStatus() ?? status;
    }
    restoreSignals?.();
    if (!isCancelled) print(`status ${status}; waiting for a change (Ctrl-C to quit)`);
    const name = relative("", await change) || ".";
    terminal.err("\n");
    print(`${name} changed; ${isCancelled ? "cancelled the run, and starting" : "running"} again`);
    inputs.clear();
  }
}
