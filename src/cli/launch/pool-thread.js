/** The entry point of the threads of a `ThreadPool`. They load the command's bundle with its bytecode, as `bin.js` does. */
import { workerData } from "node:worker_threads";
import { loadCached } from "./code-cache.js";

// tinypool puts its own data first.
const [, { bundle, inherited }] = workerData;
const loaded = loadCached(bundle, inherited);

export const { handle } = await loaded.exports.loadTasks();
export const { saveCache } = loaded;
