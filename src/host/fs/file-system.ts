/** The file system of a machine, container or volume: file contents and their metadata, by path. */

import type { Process } from "../process.ts";
import type { FileOwner } from "./file-owners.ts";
import type { PathMap } from "./paths.ts";

/** File contents by path: a {@link FileSystem} itself, or a process's view of one. */
export interface Files extends PathMap<string> {
  /** The underlying file system, which all views share. */
  readonly fileSystem: FileSystem;
  /** Targets of symbolic links, by canonical path. */
  readonly symlinks: PathMap<string>;
  /** Owners and modes of the files that do not have the default ones. */
  readonly owners: PathMap<FileOwner>;
  /** Returns the modification time (st_mtime) in virtual time, or 0 for a file that predates the lab. */
  mtimeNs(name: string): number;
}

/** An advisory lock (flock(2)). */
export interface FileLock {
  readonly isShared: boolean;
  /** The open file description that holds the lock. */
  readonly file: object;
  readonly process: Process;
}

/** A program that defers its writes until the next file access, so that they cost nothing if there is none. */
export interface LazyWriter {
  /** Applies the changes made since the previous call. */
  update(files: FileSystem): void;
}

/** A mount of a container whose real contents the lab does not have. */
export interface UnknownMount {
  readonly target: string;
  /** A noun phrase, such as `the bind source /srv/conf`. */
  readonly source: string;
  /** False once the lab has written a file there. */
  isEmpty(): boolean;
}

export interface FileSystemOptions {
  /** The clock for modification times. By default, all of them are 0. */
  readonly now?: () => number;
  /** The initial files. Their modification time is 0. */
  readonly files?: Iterable<readonly [name: string, text: string]>;
  readonly directories?: ReadonlySet<string>;
  readonly requiresParent?: boolean;
}

const parentKey = (name: string): string => name.replace(/[^/]*\/?$/, "");

/**
 * A flat map from path to text. A directory exists if it is predefined, contains a file, or has an entry with a
 * trailing slash. Paths are used as given; `WorkingFiles` resolves them first.
 */
export class FileSystem implements Files {
  readonly symlinks = new Map<string, string>();
  readonly owners = new Map<string, FileOwner>();
  readonly locks = new Map<string, FileLock[]>();
  /** Running daemons by the path of their PID file, for commands such as `nginx -s` that control one. */
  readonly daemons = new Map<string, object>();
  /** Absolute paths of the directories that exist even if they are empty. */
  readonly directories: ReadonlySet<string>;
  /** If false, `directories` is incomplete, and the parent of a new file is assumed to exist. */
  readonly requiresParent: boolean;
  unknownMounts: readonly UnknownMount[] = [];
  lazyWriter: LazyWriter | null = null;
  /** If set, it is told of each new entry. */
  watcher: { created(name: string): void } | null = null;
  private readonly contents: Map<string, string>;
  /** Files whose text is computed on each read. */
  private readonly generators = new Map<string, () => string>();
  /** A directory's time changes when a file is created in it or deleted from it. */
  private readonly mtimes = new Map<string, number>();
  private readonly now: () => number;

  constructor({
    now = () => 0,
    files = [],
    directories = new Set(),
    requiresParent = false,
  }: FileSystemOptions = {}) {
    this.now = now;
    this.contents = new Map(files);
    this.directories = directories;
    this.requiresParent = requiresParent;
  }

  get fileSystem(): FileSystem {
    return this;
  }

  mtimeNs(name: string): number {
    return this.mtimes.get(name) ?? 0;
  }

  /** Sets the modification time (utimensat(2)). */
  setMtime(name: string, atNs: number): void {
    this.mtimes.set(name, atNs);
  }

  /** Creates a file whose text comes from `generate` until the file is overwritten or deleted. */
  setGenerated(name: string, generate: () => string): void {
    this.set(name, "");
    this.generators.set(name, generate);
  }

  /** Applies the deferred writes of `lazyWriter`. */
  sync(): void {
    this.lazyWriter?.update(this);
  }

  get(name: string): string | undefined {
    this.sync();
    return this.generators.get(name)?.() ?? this.contents.get(name);
  }

  has(name: string): boolean {
    this.sync();
    return this.contents.has(name);
  }

  keys(): Iterable<string> {
    this.sync();
    return this.contents.keys();
  }

  /** Returns the entries of a directory that can be read although `keys` leaves them out. Directories end in a slash. */
  unlisted(_directory: string): string[] {
    return [];
  }

  set(name: string, text: string): void {
    this.sync();
    this.generators.delete(name);
    const now = this.now();
    if (!this.contents.has(name)) {
      this.mtimes.set(parentKey(name), now);
      this.watcher?.created(name);
    }
    this.mtimes.set(name, now);
    this.contents.set(name, text);
  }

  delete(name: string): boolean {
    this.sync();
    this.generators.delete(name);
    const existed = this.contents.delete(name);
    if (existed) this.mtimes.set(parentKey(name), this.now());
    return existed;
  }
}
