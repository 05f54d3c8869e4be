/** `--watch` on the lab thread: runs the command line whenever `WarmThread` asks for it. */
import { on } from "node:events";
import { parentPort } from "node:worker_threads";
import { forgetFiles } from "../io/files.ts";
import { forgetInputs } from "../io/lab-or-dumps.ts";
import { closeWarmPool } from "../launch/thread-pool.ts";

export async function serveRuns(run: () => Promise<number>): Promise<void> {
  for await (const [request] of on(parentPort!, "message")) {
    if (request === "close") break;
    forgetFiles();
    forgetInputs();
    parentPort!.postMessage(await run());
  }
  await closeWarmPool();
}
