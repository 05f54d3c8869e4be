/** Views of a file system from the working directory of a process. */

import { noteFileOpened, noteFileWritten, noteRead } from "../../engine/core/provenance.ts";
import { PathError } from "../../util/errors.ts";
import type { FileOwner } from "./file-owners.ts";
import type { FileSystem, Files } from "./file-system.ts";
import { MachineFiles } from "./machine-files.ts";
import { absolutePath, type PathMap, RelativePathMap } from "./paths.ts";
import { followSymlinks } from "./symlinks.ts";

/** The files as a shell sees them. It resolves relative paths but does not follow symbolic links. */
export class WorkingFiles extends RelativePathMap<string> implements Files {
  readonly fileSystem: FileSystem;
  readonly symlinks: PathMap<string>;
  readonly owners: PathMap<FileOwner>;
  /** Called with the absolute path of each new file. The path of a directory ends in a slash. */
  onCreate: ((name: string) => void) | null = null;
  /** If false, a relative path never falls back to the lab's files. */
  findsLabFiles = true;

  /** `home` is the home directory on a machine, and null in a container. */
  constructor(fileSystem: FileSystem, cwd: () => string, home: string | null) {
    super(fileSystem, cwd, home);
    this.fileSystem = fileSystem;
    this.symlinks = new RelativePathMap(fileSystem.symlinks, cwd, home);
    this.owners = new RelativePathMap(fileSystem.owners, cwd, home);
  }

  /** Returns the view for a program that starts now. Later changes of directory do not affect it. */
  forProgram(): ProgramFiles {
    const cwd = this.cwd();
    const files = new ProgramFiles(this.fileSystem, () => cwd, this.home);
    files.onCreate = this.onCreate;
    files.findsLabFiles = this.findsLabFiles;
    return files;
  }

  /** Outside the home directory, a relative path that does not exist falls back to the lab's files. */
  override get(name: string): string | undefined {
    const { fileSystem } = this;
    const found = super.get(name);
    if (found !== undefined) noteFileOpened(fileSystem, this.keyOf(name));
    if (found !== undefined || !(fileSystem instanceof MachineFiles)) return found;
    const isOutside = !name.startsWith("/") && (!this.isHome || name.startsWith("../"));
    return isOutside && this.findsLabFiles ? fileSystem.original(name) : undefined;
  }

  /** Writes a file. Throws PathError as {@link checkParent} does. */
  override set(name: string, text: string): void {
    const isNew = !this.fileSystem.has(this.keyOf(name));
    if (isNew) this.checkParent(name);
    super.set(name, text);
    noteFileWritten(this.fileSystem, this.keyOf(name), text);
    if (isNew) this.onCreate?.(absolutePath(name, this.cwd()) + (name.endsWith("/") ? "/" : ""));
  }

  /** Throws PathError if the parent of a new file is missing (ENOENT) or is not a directory (ENOTDIR). */
  checkParent(name: string): void {
    if (!this.fileSystem.requiresParent) return;
    const parent = this.parentOf(name);
    if (!this.hasDirectory(parent))
      throw new PathError(this.fileSystem.has(this.keyOf(parent)) ? "ENOTDIR" : "ENOENT", name);
  }

  /** Deletes a file and keeps its parent directory, even if that is now empty. */
  override delete(name: string): boolean {
    const existed = super.delete(name);
    const parent = this.parentOf(name);
    if (existed && !this.hasDirectory(parent)) super.set(`${parent}/`, "");
    return existed;
  }

  hasDirectory(name: string): boolean {
    const { fileSystem } = this;
    const path = this.pathOf(name);
    if (path === "/" || fileSystem.directories.has(path)) return true;
    const prefix = this.keyOf(`${path}/`);
    if (fileSystem.has(prefix)) return true;
    for (const key of fileSystem.keys()) if (key.startsWith(prefix)) return true;
    return false;
  }

  /** Returns the sorted entries of a directory, those next to the lab file included. Directories end in a slash. */
  entriesOf(name: string): string[] {
    const prefix = this.keyOf(`${this.pathOf(name).replace(/\/$/, "")}/`);
    const inside = [...this.fileSystem.keys()].filter((key) => key.startsWith(prefix));
    const own = inside.map((key) => key.slice(prefix.length).replace(/\/.*/s, "/"));
    return [...new Set([...own, ...this.fileSystem.unlisted(prefix)])]
      .filter((entry) => !/^\/?$/.test(entry))
      .sort();
  }

  /** Returns the relative paths of all entries below a directory, those next to the lab file included. */
  pathsBelow(name: string): string[] {
    const { fileSystem } = this;
    const prefix = this.keyOf(`${this.pathOf(name).replace(/\/$/, "")}/`);
    const unlistedIn = (directory: string): string[] =>
      fileSystem
        .unlisted(directory)
        .flatMap((entry) => [
          directory + entry,
          ...(entry.endsWith("/") ? unlistedIn(directory + entry) : []),
        ]);
    // The home directory has the empty prefix, and only relative keys.
    const own = [...fileSystem.keys()].filter((key) =>
      prefix === "" ? key[0] !== "/" : key.startsWith(prefix),
    );
    const keys = new Set([...own, ...unlistedIn(prefix)]);
    return [...keys].filter((key) => key !== prefix).map((key) => key.slice(prefix.length));
  }

  /** Creates a directory and its missing parents. */
  makeDirectories(name: string): void {
    if (this.hasDirectory(name)) return;
    const path = this.pathOf(name);
    this.makeDirectories(this.parentOf(path));
    this.set(`${path}/`, "");
  }

  mtimeNs(name: string): number {
    return this.fileSystem.mtimeNs(this.keyOf(name));
  }

  setMtime(name: string, atNs: number): void {
    this.fileSystem.setMtime(this.keyOf(name), atNs);
  }

  private parentOf(name: string): string {
    return this.pathOf(`${absolutePath(name, this.cwd())}/..`);
  }
}

/** The files as a program opens them: symbolic links are followed, and special files are available. */
class ProgramFiles extends WorkingFiles {
  /** Returns the text of a file that the system generates, or undefined. */
  generated: (name: string) => string | undefined = () => undefined;
  /** Returns the stream for a path such as /dev/stdout, or undefined for a regular file. */
  streamOf: (name: string) => { write(text: string): void } | undefined = () => undefined;

  override get(name: string): string | undefined {
    return noteRead(super.get(this.resolve(name)) ?? this.generated(name));
  }

  override set(name: string, text: string): void {
    const stream = this.streamOf(name);
    if (stream === undefined) super.set(this.resolve(name), text);
    else if (text !== "") stream.write(text);
  }

  private resolve(name: string): string {
    const path = this.nameOf(name);
    const target = followSymlinks(this, path);
    return target === path ? name : target;
  }
}
