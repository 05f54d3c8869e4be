/**
 * Reserves a directory for one process. Each process creates a file with its own name and then looks for others, so
 * removing the file of a killed process cannot remove a valid lock. A lock of this computer ends with its process, so
 * that a killed command can restart at once.
 */

import { readdirSync, rmSync, statSync, utimes, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { FileError, withFileErrors } from "../../util/file-error.ts";
import { temporaryPath } from "../temporary-files.js";

const LOCK_NAME = /^\.meshwire-([1-9]\d*)@(.*)\.lock$/;
const HOST = encodeURIComponent(hostname());
const RENEW_MS = 2000;
/** The lock of another computer or container ends when it has not been renewed for this long. */
const EXPIRY_MS = 30_000;
/** Processes that start together see each other, so each withdraws and tries again after a random delay. */
const ATTEMPTS = 5;
const MAX_DELAY_MS = 100;

export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Describes the process that holds a lock other than `own`, or returns null. Removes the locks that have ended. */
function otherHolder(directory: string, own: string): string | null {
  for (const name of readdirSync(directory)) {
    const [, pid, host] = LOCK_NAME.exec(name) ?? [];
    const path = join(directory, name);
    if (pid === undefined || path === own) continue;
    const ageMs = Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0);
    if (host === HOST ? isRunning(Number(pid)) : ageMs < EXPIRY_MS) return `process ${pid} (${name})`;
    rmSync(path, { force: true });
  }
  return null;
}

function hold(lock: string, remove: () => void): () => void {
  const renewal = setInterval(() => utimes(lock, new Date(), new Date(), () => {}), RENEW_MS).unref();
  return () => {
    clearInterval(renewal);
    remove();
  };
}

/** Resolves to a function that releases the lock. Rejects with FileError, which ends with `advice` if the directory is in use. */
export async function lockDirectory(directory: string, advice: string): Promise<() => void> {
  const lock = join(directory, `.meshwire-${process.pid}@${HOST}.lock`);
  for (let attempt = 1; ; attempt++) {
    const remove = temporaryPath(lock);
    const holder = withFileErrors(directory, () => {
      writeFileSync(lock, "");
      return otherHolder(directory, lock);
    });
    if (holder === null) return hold(lock, remove);
    remove();
    if (attempt === ATTEMPTS) throw new FileError(`${directory} is in use by ${holder}; ${advice}`);
    await setTimeout(Math.random() * MAX_DELAY_MS);
  }
}
