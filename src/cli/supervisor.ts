/**
 * The entry point of the main thread while a lab thread runs the command line. It is a small bundle of its own, so that
 * the program is loaded only once.
 */
import { reportFailure } from "./failure.ts";
import { processTerminal } from "./io/terminal.ts";
import { runInLabThread, runInPlainThread } from "./launch/lab-thread.ts";
import { watch } from "./watch/watch.ts";

/** Runs a command line (without `node` and the script name) in a thread, and resolves to the exit status. */
export async function supervise(
  argv: readonly string[],
  { isWatched, recordsPackets }: { readonly isWatched: boolean; readonly recordsPackets: boolean },
): Promise<number> {
  const terminal = processTerminal({ exitsWithReader: isWatched || recordsPackets });
  try {
    if (!isWatched && !recordsPackets) return await runInPlainThread(argv, terminal);
    return await (isWatched ? watch(argv, terminal, recordsPackets) : runInLabThread(argv, terminal));
  } catch (error) {
    return reportFailure(error, terminal, argv);
  }
}
