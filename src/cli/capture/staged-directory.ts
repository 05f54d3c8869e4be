/**
 * Replaces the files that meshwire wrote into a directory, and no others. New files grow in a hidden subdirectory and
 * are moved into place when all are complete, so a failed write leaves the old ones.
 */
import {
  appendFileSync,
  closeSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join, parse } from "node:path";
import { assertUnusedFile, makeDirectory } from "../io/files.ts";
import { temporaryPath } from "../temporary-files.js";
import { MANIFEST, manifestText, ownFiles } from "./manifest.ts";

const STAGING = /^\.meshwire-partial-(\d+)$/;
/** This many files stay open between writes. A large lab has more interfaces than a process may open files. */
const MAX_OPEN_FILES = 32;

/** A file that is being written. Its name is chosen at the end. */
export interface StagedFile {
  readonly path: string;
}

/** The methods throw system errors. */
export class StagedDirectory {
  private readonly directory: string;
  private readonly staging: string;
  private fileCount = 0;
  private removeStaging: (() => void) | null = null;
  private readonly descriptors = new Map<string, number>();

  constructor(directory: string) {
    this.directory = directory;
    this.staging = join(directory, `.meshwire-partial-${process.pid}`);
  }

  /** Starts an empty file. The first call creates the directory. */
  create(): StagedFile {
    if (this.fileCount === 0) {
      makeDirectory(this.directory);
      for (const name of readdirSync(this.directory).filter(isAbandoned))
        rmSync(join(this.directory, name), { recursive: true });
      this.removeStaging ??= temporaryPath(this.staging);
      mkdirSync(this.staging);
    }
    const path = join(this.staging, String(this.fileCount++));
    writeFileSync(path, "");
    return { path };
  }

  append({ path }: StagedFile, content: Uint8Array | string): void {
    const { descriptors } = this;
    if (!descriptors.has(path) && descriptors.size < MAX_OPEN_FILES)
      descriptors.set(path, openSync(path, "a"));
    appendFileSync(descriptors.get(path) ?? path, content);
  }

  /** Overwrites the first bytes of a file. */
  replaceStart({ path }: StagedFile, bytes: Uint8Array): void {
    const fd = openSync(path, "r+");
    try {
      writeSync(fd, bytes, 0, bytes.length, 0);
    } finally {
      closeSync(fd);
    }
  }

  /**
   * Moves files into place, removes the other files of the previous run, and returns the names used. If a name is
   * taken by a file that meshwire did not write, the new file gets a number: `all.1.pcapng`. Throws FileError if a
   * name is that of an input or of another output.
   */
  commit(files: readonly (readonly [name: string, file: StagedFile])[]): string[] {
    const { directory } = this;
    const manifest = this.create();
    const own = ownFiles(
      directory,
      files.map(([name]) => name),
    );
    const placed = new Map<string, string>();
    const isFree = (name: string) =>
      !placed.has(name) &&
      (own.has(name) || lstatSync(join(directory, name), { throwIfNoEntry: false }) === undefined);
    for (const [wanted, { path }] of files) {
      const { name: stem, ext } = parse(wanted);
      let name = wanted;
      for (let number = 1; !isFree(name); number++) name = `${stem}.${number}${ext}`;
      placed.set(name, path);
    }
    for (const name of new Set([...own, ...placed.keys()])) assertUnusedFile(join(directory, name));
    this.append(manifest, manifestText(placed));
    this.closeFiles();
    for (const name of own) if (!placed.has(name)) rmSync(join(directory, name));
    for (const [name, path] of placed) renameSync(path, join(directory, name));
    renameSync(manifest.path, join(directory, MANIFEST));
    this.discard();
    return [...placed.keys()];
  }

  /** Removes the files that have not been committed. */
  discard(): void {
    this.closeFiles();
    this.removeStaging?.();
    this.removeStaging = null;
  }

  private closeFiles(): void {
    for (const [path, fd] of this.descriptors) {
      this.descriptors.delete(path);
      closeSync(fd);
    }
  }
}

/** Reports whether the name is that of the staging directory of a process that was killed. */
function isAbandoned(name: string): boolean {
  const pid = Number(STAGING.exec(name)?.[1] ?? 0);
  if (pid === 0 || pid === process.pid) return pid !== 0;
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}
