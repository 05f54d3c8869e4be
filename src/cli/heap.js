/**
 * Ends the program with a message if its heap runs out. V8 aborts the process when that happens to the main thread, but
 * only ends a worker. A worker takes time to start, so a command gets one only if it is at risk; otherwise the main
 * thread watches its heap between events. Plain JavaScript, because the launcher uses it.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isWindowsPipe } from "./windows-pipe.js";

const MB = 2 ** 20;
/** In a smaller heap, one step of an ordinary lab can use up the margin of {@link heapWatcher}. */
const SMALL_HEAP_BYTES = 512 * MB;
/** Generous estimates of the heap that one byte of an input file can need. */
const BYTES_PER_BYTE = { text: 256, capture: 8 };
const COMPRESSION_RATIO = 16;
/** With less than this fraction of the heap free, it is collected. It is full unless that frees as much again. */
const MARGIN = 0.05;
const MIN_MARGIN_BYTES = 4 * MB;
const MIN_DENSITY = 0.85;
/** In batches of up to 64 events. */
const WATCH_INTERVAL = 64;
/** The others read a terminal or standard input as a stream, or handle signals, which only the main thread can do. */
const THREAD_COMMANDS = [
  "new",
  "run",
  "explain",
  "trace",
  "check",
  "reach",
  "diff",
  "bench",
  "load",
  "stitch",
];

/** Returns the limit of the old generation in bytes. V8 reports only its sum with that of the young generation. */
function heapLimit() {
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const given = Number([...options.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]);
  if (given > 0) return given * MB;
  const total = getHeapStatistics().heap_size_limit;
  return total - Math.min(total / 10, 96 * MB);
}

/** Returns the message for a full heap, without a final newline. */
export function heapFullText() {
  const limitMb = Math.round(heapLimit() / MB);
  const largerMb = 1024 * Math.max(2, Math.round((2 * limitMb) / 1024));
  return `meshwire: the JavaScript heap of ${limitMb} MB is full. Use a smaller lab or input,\n  or a larger heap: NODE_OPTIONS=--max-old-space-size=${largerMb}`;
}

/**
 * Estimates the heap for a file, or for the files in a directory, in bytes. Returns 0 for any other argument.
 * @param {string} path
 * @returns {number}
 */
function heapFor(path, depth = 0) {
  if (isWindowsPipe(path)) return 0;
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory())
      return depth > 0 ? 0 : readdirSync(path).reduce((sum, name) => sum + heapFor(join(path, name), 1), 0);
    const factor = /\.p?cap/i.test(path) ? BYTES_PER_BYTE.capture : BYTES_PER_BYTE.text;
    return (stats?.size ?? 0) * factor * (path.endsWith(".gz") ? COMPRESSION_RATIO : 1);
  } catch {
    // The command reports a file that it cannot read.
    return 0;
  }
}

/**
 * Reports whether a command line should run in a worker, because the heap is small for the files that it names.
 * @param {readonly string[]} argv
 */
export function needsWorker([command, ...args]) {
  // The output of a worker to these files would overtake its other output.
  if (!THREAD_COMMANDS.includes(command) || args.some((arg) => /(^|=)\/(dev|proc)\//.test(arg))) return false;
  return (
    args.reduce((sum, arg) => sum + heapFor(arg.replace(/^[\w-]+=/, "")), SMALL_HEAP_BYTES) > heapLimit()
  );
}

/**
 * Reports whether the old generation has less room than `marginBytes`. Its limit counts whole pages, but V8 can compact
 * sparse ones.
 * @param {number} limitBytes
 * @param {number} marginBytes
 */
function isCrowded(limitBytes, marginBytes) {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  const total = (/** @type {"space_size" | "space_used_size"} */ key) =>
    spaces.reduce((sum, space) => sum + space[key], 0);
  return (
    total("space_size") > limitBytes - marginBytes &&
    total("space_used_size") > MIN_DENSITY * (limitBytes - marginBytes)
  );
}

/**
 * Returns a function that collects all garbage. V8 also stops giving up at 80 % if collections take most of the time.
 * @returns {() => void}
 */
function collector() {
  for (const flag of ["--no-detect-ineffective-gcs-near-heap-limit", "--expose-gc"]) setFlagsFromString(flag);
  return runInNewContext("gc");
}

/**
 * Returns the function that the main thread calls before each batch of events. It exits with status 2 if the heap is full.
 * @returns {() => void}
 */
export function heapWatcher() {
  const limit = heapLimit();
  const interval = limit < SMALL_HEAP_BYTES ? 1 : WATCH_INTERVAL;
  let batches = 0;
  const margin = Math.max(MARGIN * limit, MIN_MARGIN_BYTES);
  /** @type {(() => void) | undefined} */
  let collect;
  return () => {
    if (batches++ % interval !== 0) return;
    const usedBytes = getHeapStatistics().used_heap_size;
    if (usedBytes < limit / 2) return;
    // A nearly full heap has no room for the new context.
    collect ??= collector();
    // The survivors of the young generation can exceed the margin of a small heap.
    const mayOverflow = limit < SMALL_HEAP_BYTES && usedBytes > limit - margin;
    if (!mayOverflow && !isCrowded(limit, margin)) return;
    collect();
    if (!isCrowded(limit, 2 * margin)) return;
    process.stderr.write(`${process.stderr.isTTY ? "\r\x1b[K" : ""}${heapFullText()}\n`);
    process.exit(2);
  };
}
