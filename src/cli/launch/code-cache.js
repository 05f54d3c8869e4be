/**
 * Loads the command's bundle with the bytecode that V8 compiled in earlier runs. The compile cache of Node.js is no substitute:
 * it omits the functions that are compiled lazily after the file has loaded.
 */
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { crc32 } from "node:zlib";
import { temporaryPath } from "../temporary-files.js";

// A cache file starts with the hash of the bundle, the CPU time of the run that wrote the file, and a CRC-32 of the
// bytecode. V8 does not validate the bytecode, so a corrupt file could crash it.
export const HASH_BYTES = 64;
const CRC_OFFSET = HASH_BYTES + 8;
const HEADER_BYTES = CRC_OFFSET + 8;

/** A run replaces the cache if it used this many times the CPU time of the cached run, since it has compiled more functions. */
const REPLACE_FACTOR = 1.2;
/** The cache of a run with this much CPU time is considered complete. */
const COMPLETE_MS = 4000;
/** A repetitive run counts as at most this long. Replacing a good cache would cost it 0.3 s and 30 MB for nothing. */
const REPETITIVE_MS = 600;
/** Longer runs are not cached: by then V8 has flushed much of the start-up bytecode. */
const MAX_RUN_MS = 20_000;

/**
 * Identifies V8 and the flags that the user gave it. It is taken before the program sets its own, so import this module
 * before `v8-flags.js`. Threads inherit it.
 */
const V8_TAG = getEnvironmentData("v8Tag") ?? cachedDataVersionTag().toString(16);
setEnvironmentData("v8Tag", V8_TAG);
/** The position of the hash of all flags in V8's own header (`SerializedCodeData`). */
const [FLAG_HASH_START, FLAG_HASH_END] = [12, 16];

const WRAPPER_START = "(function(exports,require,module,__filename,__dirname){";
const WRAPPER_END = "\n})";

/** @typedef {typeof import("../main.ts")} CliExports */
/** @typedef {{ hash: string, bytecode: Uint8Array }} CompiledCode */

/**
 * Evaluates the bundle. Call `saveCache` after the command has run, so that the cache includes the functions that it used.
 * Its arguments are the number of threads that shared the work, and whether that work mostly repeated the same code.
 * @param {string} path an ASCII-only CommonJS file that ends with a comment containing its hash
 * @param {CompiledCode | null} inherited the main thread's code, which a thread uses if there is no cache file
 * @returns {{ exports: CliExports, saveCache: (threads?: number, isRepetitive?: boolean) => void }}
 */
export function loadCached(path, inherited = null) {
  const require = createRequire(path);
  const debug = process.env.MESHWIRE_DEBUG !== undefined;
  // Node.js applies source maps only to files that it loads itself.
  if (debug) process.setSourceMapsEnabled(true);
  const file = debug ? null : cacheFile(path);
  if (file === null) return { exports: require(path), saveCache: () => {} };

  const start = process.cpuUsage();
  const { source, hash } = readWrapped(path);
  const cached = readCache(file, hash);
  // A checkout may have been rebuilt since the main thread started.
  const code = cached ?? (inherited?.hash === hash ? inherited : null);
  const script = new Script(source, {
    filename: path,
    cachedData: code ? withCurrentFlags(code.bytecode) : undefined,
  });
  const cachedMs = script.cachedDataRejected === true ? undefined : cached?.ms;
  const cachedBytes = cached === null || cachedMs === undefined ? 0 : cached.bytecode.length;
  const module = { exports: /** @type {CliExports} */ ({}) };
  script.runInThisContext()(module.exports, require, module, path, dirname(path));
  if (cached === null)
    module.exports.setCodeForThreads(() => ({ hash, bytecode: script.createCachedData() }));

  // The threads run the labs, so one of them writes the cache.
  let hasWorker = false;
  process.once("worker", () => {
    hasWorker = true;
  });

  const saveCache = (threads = 1, isRepetitive = false) => {
    if (hasWorker) return;
    const { user, system } = process.cpuUsage(start);
    // A run without the cache spends about half of its time compiling.
    const ms = (user + system) / threads / (cachedMs === undefined ? 2000 : 1000);
    const countedMs = isRepetitive ? Math.min(ms, REPETITIVE_MS) : ms;
    const isImprovement =
      cachedMs === undefined || (cachedMs < COMPLETE_MS && countedMs >= REPLACE_FACTOR * cachedMs);
    if (isImprovement && ms <= MAX_RUN_MS) writeCache(file, hash, countedMs, script, cachedBytes);
  };
  return { exports: module.exports, saveCache };
}

/**
 * V8 rejects bytecode that was saved under other flags. The program's own flags vary with the command and during a run,
 * but tune only the optimisers and the heap, so one cache serves them all. If V8 moves the field, it rejects the cache.
 * @param {Uint8Array} bytecode is changed in place
 */
function withCurrentFlags(bytecode) {
  bytecode.set(new Script("").createCachedData().subarray(FLAG_HASH_START, FLAG_HASH_END), FLAG_HASH_START);
  return bytecode;
}

/**
 * Returns the cache file for this installation, user, Node.js version and {@link V8_TAG}, or null if caching is off.
 * The directory and the environment variables are those of the compile cache of Node.js.
 * @param {string} path
 */
function cacheFile(path) {
  const { NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE } = process.env;
  if (NODE_DISABLE_COMPILE_CACHE) return null;
  const { version, arch, getuid } = process;
  return join(
    NODE_COMPILE_CACHE || join(tmpdir(), "node-compile-cache"),
    [version, arch, V8_TAG, getuid?.() ?? 0].join("-"),
    `meshwire-${crc32(path).toString(16)}`,
  );
}

/**
 * Returns the bundle wrapped in a function, and its hash. Wrapping it in a buffer keeps the text outside the V8 heap, where
 * a concatenated string of this size would trigger a full garbage collection in the middle of a small lab.
 * @param {string} path
 */
function readWrapped(path) {
  const fd = openSync(path, "r");
  try {
    const end = WRAPPER_START.length + fstatSync(fd).size;
    const bytes = Buffer.allocUnsafe(end + WRAPPER_END.length);
    bytes.write(WRAPPER_START, "latin1");
    for (let at = WRAPPER_START.length; at < end;) at += readSync(fd, bytes, at, end - at, null);
    bytes.write(WRAPPER_END, end, "latin1");
    return { source: bytes.toString("latin1"), hash: bytes.toString("latin1", end - HASH_BYTES, end) };
  } finally {
    closeSync(fd);
  }
}

/**
 * Returns the contents of a cache file, or null if it is missing, corrupt, or belongs to another bundle or user.
 * @param {string} file
 * @param {string} hash
 */
function readCache(file, hash) {
  let fd = -1;
  try {
    fd = openSync(file, "r");
    // The file is executable code, and its directory may be world-writable.
    if (fstatSync(fd).uid !== (process.getuid?.() ?? 0)) return null;
    const bytes = readFileSync(fd);
    const bytecode = bytes.subarray(HEADER_BYTES);
    const isValid =
      bytes.toString("latin1", 0, HASH_BYTES) === hash && bytes.readUInt32LE(CRC_OFFSET) === crc32(bytecode);
    return isValid ? { ms: bytes.readDoubleLE(HASH_BYTES), bytecode } : null;
  } catch {
    return null;
  } finally {
    if (fd >= 0) closeSync(fd);
  }
}

/**
 * Replaces a cache file atomically.
 * @param {string} file
 * @param {string} hash
 * @param {number} ms
 * @param {Script} script
 * @param {number} cachedBytes the size of the present bytecode. A run that has less has lost some to the garbage collector.
 */
function writeCache(file, hash, ms, script, cachedBytes) {
  const temporary = `${file}.${process.pid}`;
  try {
    mkdirSync(dirname(file), { recursive: true });
    const remove = temporaryPath(temporary);
    // Serializing takes time, so it comes after the steps that fail in a read-only directory.
    const fd = openSync(temporary, "wx");
    try {
      const bytecode = script.createCachedData();
      if (bytecode.length < cachedBytes) return;
      writeFileSync(fd, withHeader(hash, ms, bytecode));
      renameSync(temporary, file);
    } finally {
      closeSync(fd);
      remove();
    }
  } catch {
    // The cache is optional: without it, the next run compiles the bundle again.
  }
}

/**
 * @param {string} hash
 * @param {number} ms
 * @param {Buffer} bytecode
 */
function withHeader(hash, ms, bytecode) {
  const header = Buffer.alloc(HEADER_BYTES);
  header.write(hash, "latin1");
  header.writeDoubleLE(ms, HASH_BYTES);
  header.writeUInt32LE(crc32(bytecode), CRC_OFFSET);
  return Buffer.concat([header, bytecode]);
}
