/**
 * The list of the files that meshwire wrote into a capture's directory. Each line has a fingerprint and a name, so a
 * file that the user has changed or replaced since no longer counts as meshwire's own.
 */
import { createHash } from "node:crypto";
import { closeSync, lstatSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { succeeds } from "../io/system-errors.ts";

export const MANIFEST = ".meshwire-files";
/** A fingerprint covers the size of a file and this much of its start. */
const SAMPLE_BYTES = 1 << 17;

const isRegularFile = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isFile() === true;

function sampleOf(path: string): Buffer {
  const fd = openSync(path, "r");
  try {
    const bytes = Buffer.allocUnsafe(SAMPLE_BYTES);
    return bytes.subarray(0, readSync(fd, bytes));
  } finally {
    closeSync(fd);
  }
}

export function fingerprintOf(path: string): string {
  const hash = createHash("sha256").update(sampleOf(path)).digest("hex");
  return `${hash.slice(0, 16)}-${lstatSync(path).size}`;
}

export interface Entry {
  readonly name: string;
  readonly fingerprint: string;
}

export function manifestText(entries: readonly Entry[]): string {
  return entries.map(({ name, fingerprint }) => `${fingerprint} ${name}\n`).join("");
}

/** Runs an action on a file, and returns false if it is refused. Windows refuses while another program has the file open. */
export const unlessHeld = (action: () => void): boolean => succeeds(action, ["EBUSY", "EPERM"]);

/** Returns meshwire's own files in a directory, and the listed ones that another program has locked against reading. */
export function ownFiles(directory: string): { own: Entry[]; locked: Entry[] } {
  const at = (name: string) => join(directory, name);
  const own: Entry[] = [];
  const locked: Entry[] = [];
  if (!isRegularFile(at(MANIFEST))) return { own, locked };
  const present = new Set(readdirSync(directory));
  for (const line of new Set(readFileSync(at(MANIFEST), "utf8").split("\n"))) {
    const [, fingerprint, name] = /^(\S+) (.+)/s.exec(line) ?? [];
    if (!present.has(name) || !isRegularFile(at(name))) continue;
    const isRead = unlessHeld(() => {
      if (fingerprintOf(at(name)) === fingerprint) own.push({ name, fingerprint });
    });
    if (!isRead) locked.push({ name, fingerprint });
  }
  return { own, locked };
}
