/** Path arithmetic, and tables whose keys are paths as a process spells them (path_resolution(7)). */

/** The initial working directory of shells on a machine. */
export const HOME = "/root";

/** Most paths are resolved already. */
const PLAIN_PATH = /^(?:\/[^/.][^/]*)+$/;

/** Resolves `name` against `cwd`. The result has no `.` or `..` components and no trailing slash. */
export function absolutePath(name: string, cwd = HOME): string {
  if (PLAIN_PATH.test(name)) return name;
  const parts: string[] = [];
  for (const part of (name.startsWith("/") ? name : `${cwd}/${name}`).split("/"))
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  return `/${parts.join("/")}`;
}

/** Replaces a leading /var/run, which is a symbolic link on every machine, with /run. */
export const canonicalPath = (path: string): string => path.replace(/^\/var\/run(?=\/|$)/, "/run");

/** Values by path. A path with a trailing slash denotes a directory. */
export interface PathMap<T> {
  get(name: string): T | undefined;
  has(name: string): boolean;
  set(name: string, value: T): void;
  delete(name: string): boolean;
  keys(): Iterable<string>;
}

/**
 * A view of a {@link PathMap} that resolves relative paths against a working directory. Each path has one key
 * in the underlying map. On a machine, paths below the home directory are stored relative to it, which is how
 * a lab file names them.
 */
export class RelativePathMap<T> implements PathMap<T> {
  private readonly entries: PathMap<T>;
  readonly cwd: () => string;
  /** The directory that keys are relative to, or null if all keys are absolute. */
  protected readonly home: string | null;

  constructor(entries: PathMap<T>, cwd: () => string, home: string | null) {
    this.entries = entries;
    this.cwd = cwd;
    this.home = home;
  }

  /** True if the working directory is the home directory, in which case {@link keys} yields relative paths. */
  get isHome(): boolean {
    return this.cwd() === this.home;
  }

  /** Returns the spelling of `name` that {@link keys} uses. */
  nameOf(name: string): string {
    return this.isHome ? this.keyOf(name) : this.pathOf(name);
  }

  get(name: string): T | undefined {
    return this.entries.get(this.keyOf(name));
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  set(name: string, value: T): void {
    this.entries.set(this.keyOf(name), value);
  }

  delete(name: string): boolean {
    return this.entries.delete(this.keyOf(name));
  }

  *keys(): Iterable<string> {
    const { isHome } = this;
    for (const key of this.entries.keys()) yield isHome || key.startsWith("/") ? key : `${this.home}/${key}`;
  }

  protected pathOf(name: string): string {
    return canonicalPath(absolutePath(name, this.cwd()));
  }

  protected keyOf(name: string): string {
    const { home } = this;
    const path = this.pathOf(name) + (/[^/]\/$/.test(name) ? "/" : "");
    return home !== null && path.startsWith(`${home}/`) ? path.slice(home.length + 1) : path;
  }
}

/** Returns the key under which a machine stores a file. */
export function plainName(name: string): string {
  const path = name.replace(/\/{2,}/g, "/").replace(/^(?:\.\/)+(?=.)/, "");
  return path.startsWith(`${HOME}/`) ? path.slice(HOME.length + 1) : path;
}

/** Returns the link with which update-alternatives(1) selects the variant of a program. */
export const alternativeOf = (program: string): string => `/etc/alternatives/${program}`;
