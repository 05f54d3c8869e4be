/**
 * Removes the program's temporary files and directories when a signal ends it, or when it exits early. Plain JavaScript,
 * because the launcher uses it too.
 *
 * Node.js delivers a signal only to an idle main thread. So while that thread has a temporary file, a signal takes effect
 * at its next turn of the event loop: write files last, or do long synchronous work in a thread.
 */
import { rmSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import {
  BroadcastChannel,
  isMainThread,
  MessageChannel,
  receiveMessageOnPort,
  workerData,
} from "node:worker_threads";

/** @type {readonly NodeJS.Signals[]} */
export const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"];
/** Threads report their paths to the main thread on this channel. */
const CHANNEL = "meshwire-temporary-files";

/** @typedef {{ path: string, exists: boolean }} Change */

/** @type {Set<string>} */
const paths = new Set();
/** @type {BroadcastChannel | undefined} */
let channel;
/** @type {Set<import("node:worker_threads").MessagePort>} */
const ports = new Set();
/** The number of reasons to listen for signals. */
let watchers = 0;

/** @param {Change} change */
function apply({ path, exists }) {
  if (exists) paths.add(path);
  else paths.delete(path);
}

function removeAll() {
  // The types of Node.js lack this use of a BroadcastChannel.
  const broadcast = /** @type {import("node:worker_threads").MessagePort} */ (
    /** @type {unknown} */ (channel)
  );
  for (const port of [broadcast, ...ports])
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) apply(next.message);
  for (const path of paths)
    try {
      // A thread may still be adding files to the directory.
      rmSync(path, { recursive: true, force: true, maxRetries: 3, retryDelay: 0 });
    } catch {
      // The other paths must still be removed, and the program must still end.
    }
}

/** @param {NodeJS.Signals} signal */
function onSignal(signal) {
  // Another listener ends the program in an orderly way.
  if (process.listenerCount(signal) > 1) return;
  removeAll();
  process.off(signal, onSignal);
  process.kill(process.pid, signal);
}

/** Lets a signal that has arrived take effect. */
export async function deliverSignals() {
  // The event loop polls for signals between two immediates. The third follows those of a watcher that has just stopped.
  for (let turn = 0; turn < 3; turn++) await setImmediate();
}

/**
 * Watches for signals until the returned function is called, once. The main thread must do so while it has threads that
 * may create temporary files. Await that function before long synchronous work, which would otherwise hold signals back.
 * @returns {() => Promise<void>}
 */
export function watchSignals() {
  if (!isMainThread) return async () => {};
  if (channel === undefined) {
    channel = new BroadcastChannel(CHANNEL);
    channel.onmessage = (event) => apply(/** @type {{ data: Change }} */ (event).data);
    channel.unref();
    process.on("exit", removeAll);
  }
  // This listener comes first, because another may remove itself when it runs.
  if (watchers++ === 0) for (const signal of ENDING_SIGNALS) process.prependListener(signal, onSignal);
  return async () => {
    // Removing the listener at once would discard a signal that has arrived.
    await setImmediate();
    await setImmediate();
    if (--watchers === 0) for (const signal of ENDING_SIGNALS) process.off(signal, onSignal);
  };
}

/**
 * Returns a port on which a new thread reports its paths; pass it as `workerData.temporaryFiles`. The first message on
 * a BroadcastChannel makes Node.js load all of `fetch`, which adds 5 % to a small lab.
 */
export function portForThread() {
  const { port1, port2 } = new MessageChannel();
  ports.add(port1);
  port1
    .on("message", apply)
    .on("close", () => ports.delete(port1))
    .unref();
  return port2;
}

/** @param {Change} change */
function record(change) {
  if (isMainThread) return apply(change);
  if (workerData?.temporaryFiles) return workerData.temporaryFiles.postMessage(change);
  if (channel === undefined) {
    channel = new BroadcastChannel(CHANNEL);
    channel.unref();
  }
  channel.postMessage(change);
}

/**
 * Registers a path before the caller creates it. Returns a function that removes whatever is still there; call it once.
 * @param {string} path
 * @returns {() => void}
 */
export function temporaryPath(path) {
  const stopWatching = watchSignals();
  record({ path, exists: true });
  return () => {
    try {
      rmSync(path, { recursive: true, force: true });
    } finally {
      record({ path, exists: false });
      void stopWatching();
    }
  };
}
