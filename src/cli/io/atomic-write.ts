/** Writes files so that a failed or interrupted write leaves the old contents. Throws system errors. */

import {
  accessSync,
  chmodSync,
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
} from "node:fs";
import { basename, dirname, isAbsolute, join, sep } from "node:path";
import { SysError } from "../../util/errors.ts";
import { temporaryPath } from "../temporary-files.js";
import { openOutput, writeAll } from "./interruption.ts";
import { succeeds } from "./system-errors.ts";

type Chunk = string | Uint8Array;
/** A function yields content that is too large to hold. It may reuse a chunk's bytes for the next. */
export type Content = Chunk | (() => Iterable<Chunk>);

/** {@link replaceFile} accepts this name on Windows too. */
export const STDOUT_PATH = "/dev/stdout";

/** Linux follows this many symbolic links in one path (MAXSYMLINKS). */
const MAX_SYMLINKS = 40;
/** Matches the path of an open file descriptor of this process, and captures its number. */
const DESCRIPTOR = new RegExp(`^/(?:dev|proc/${process.pid})/fd/(\\d+)$`);
/** The errors of a directory that takes no new files, and of a file that is a mount point. */
const CANNOT_RENAME = ["EACCES", "EPERM", "EROFS", "EBUSY"];
/** Only root may give a file away, and some file systems have no owners or modes. */
const CANNOT_CHANGE = ["EPERM", "EINVAL", "ENOTSUP"];

const chunksOf = (content: Content): Iterable<Chunk> =>
  typeof content === "function" ? content() : [content];

/** Returns the number of bytes written. */
function writeContent(fd: number, content: Content): number {
  let totalBytes = 0;
  for (const chunk of chunksOf(content)) {
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    writeAll(fd, bytes);
    totalBytes += bytes.length;
  }
  return totalBytes;
}

/**
 * Returns the absolute path that a write to `path` reaches. Unlike `realpath`, it accepts a path that does
 * not exist yet, and stops at a file descriptor such as /dev/stdout.
 */
export function writeTarget(path: string): string {
  let next = path;
  for (let links = 0; links <= MAX_SYMLINKS; links++) {
    const parent = dirname(next);
    const exists = parent === next || statSync(parent, { throwIfNoEntry: false }) !== undefined;
    const directory = exists ? realpathSync.native(parent) : writeTarget(parent);
    const target = join(directory, basename(next));
    const isLink = lstatSync(target, { throwIfNoEntry: false })?.isSymbolicLink() === true;
    if (!isLink || DESCRIPTOR.test(target)) return target;
    const link = readlinkSync(target);
    // `join` would remove a `..` that follows another link.
    next = isAbsolute(link) ? link : directory + sep + link;
  }
  throw new SysError("ELOOP", path);
}

/**
 * Replaces the contents of a file, or creates it. The file keeps its mode and, where permitted, its owner,
 * and symbolic links to it stay. A device, FIFO or open descriptor is written as a stream. With `mode`, a regular
 * file has those permissions before its first byte.
 */
export function replaceFile(path: string, content: Content, mode?: number): void {
  // Node.js would create a real file with the name of this device, which Explorer cannot delete.
  if (process.platform === "win32" && /^nul$/i.test(path)) return;
  const target = writeTarget(path);
  const descriptor = path === STDOUT_PATH ? "1" : DESCRIPTOR.exec(target)?.[1];
  const old = statSync(path, { throwIfNoEntry: false });
  if (descriptor === "1" || descriptor === "2")
    for (const chunk of chunksOf(content))
      (descriptor === "1" ? process.stdout : process.stderr).write(
        typeof chunk === "string" ? chunk : Buffer.from(chunk),
      );
  else if (descriptor !== undefined || old?.isFile() === false) appendWhole(path, content);
  else if (old === undefined) renameIntoPlace(target, content, null, mode);
  else {
    // A rename needs no permission on the file, so it would replace a read-only file.
    accessSync(target, constants.W_OK);
    if (succeeds(() => renameIntoPlace(target, content, old, mode), CANNOT_RENAME)) return;
    if (mode !== undefined) chmodSync(target, mode);
    overwrite(target, content);
  }
}

function renameIntoPlace(target: string, content: Content, old: Stats | null, mode?: number): void {
  const temporary = join(dirname(target), `.meshwire-${Math.random().toString(36).slice(2)}.tmp`);
  const remove = temporaryPath(temporary);
  try {
    writeNewFile(temporary, content, old, mode);
    renameSync(temporary, target);
  } finally {
    remove();
  }
}

/**
 * Writes a file that must not exist yet, and removes it if the write fails. If it is to replace the file
 * `old`, it gets that file's owner and mode and is flushed to disk.
 */
export function writeNewFile(path: string, content: Content, old: Stats | null = null, mode?: number): void {
  const fd = openSync(path, "wx", mode ?? old?.mode);
  try {
    writeContent(fd, content);
    if (old === null) return;
    succeeds(() => fchownSync(fd, old.uid, old.gid), CANNOT_CHANGE);
    succeeds(() => fchmodSync(fd, mode ?? old.mode), CANNOT_CHANGE);
    fsyncSync(fd);
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
}

/** Overwrites a file that cannot be renamed over, and restores its contents if the write fails. */
function overwrite(path: string, content: Content): void {
  const write = (bytes: Content) => {
    const fd = openSync(path, "r+");
    try {
      ftruncateSync(fd, writeContent(fd, bytes));
    } finally {
      closeSync(fd);
    }
  };
  const before = readFileSync(path);
  try {
    write(content);
  } catch (error) {
    write(before);
    throw error;
  }
}

/** Appends to a file, and removes a partial addition if the write fails. */
export function appendWhole(path: string, content: Content): void {
  const fd = openOutput(path, "a");
  const old = fstatSync(fd);
  try {
    writeContent(fd, content);
  } catch (error) {
    if (old.isFile()) ftruncateSync(fd, old.size);
    throw error;
  } finally {
    closeSync(fd);
  }
}
