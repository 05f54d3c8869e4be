/**
 * The file system as a shell sees it: the machine's files, the sysctls in /proc/sys, kernel state in
 * /proc/net and /sys/class/net, and the resolver files. Relative paths start at the shell's working
 * directory.
 */

import { resolverConfigOf } from "../../../host/dns/resolver.ts";
import { formatHosts, formatResolvConf } from "../../../host/dns/resolver-files.ts";
import { absolutePath, canonicalPath, HOME } from "../../../host/fs/paths.ts";
import { followSymlinks } from "../../../host/fs/symlinks.ts";
import { fixedDirectory, pathsMatching } from "../../../host/fs/wildcards.ts";
import type { WorkingFiles } from "../../../host/fs/working-files.ts";
import type { Process } from "../../../host/process.ts";
import { SysError, unlessSysError } from "../../../util/errors.ts";
import { byteCharacter, utf8Encode } from "../../../util/utf8.ts";
import { INFINITE_FILE_BYTES } from "../../command/limits.ts";
import type { FileKind } from "../../command/tool.ts";
import { kernelDirectory, kernelFile, writeKernelFile } from "../../procfs/kernel-files.ts";
import { isProcessDirectory, processFile } from "../../procfs/process-files.ts";
import { LinearRegExp } from "../../text/linear-regex.ts";
import { patternSource } from "../../text/pattern.ts";
import type { Sink } from "./streams.ts";

/** V8 allocates the bytes of a repeated string at its first use, so all readers share one. */
const ZEROS = "\0".repeat(INFINITE_FILE_BYTES);

/** Number of pseudo-random bytes that /dev/urandom generates before it repeats. */
const RANDOM_BYTES = 65536;
const PROC_SYS = "/proc/sys/";
/** Files that are generated on every machine and container until they are written. */
const COMPUTED = ["/etc/hostname", "/etc/hosts", "/etc/resolv.conf"];
/** /etc/os-release of machines. Containers do not use it. */
const OS_RELEASE = `PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"
NAME="Debian GNU/Linux"
VERSION_ID="12"
VERSION="12 (bookworm)"
VERSION_CODENAME=bookworm
ID=debian
HOME_URL="https://www.debian.org/"
SUPPORT_URL="https://www.debian.org/support"
BUG_REPORT_URL="https://bugs.debian.org/"
`;
/** Directories that hold network namespaces. */
const NETNS = /^\/run\/(?:docker\/)?netns$/;
const DEVICES: ReadonlySet<string> = new Set([
  "/dev/null",
  "/dev/zero",
  "/dev/urandom",
  "/dev/random",
  "/dev/stdin",
  "/dev/stdout",
  "/dev/stderr",
  "/dev/tty",
]);
/** Paths of standard output and standard error by descriptor number. */
const STREAMS = /^\/(?:dev|proc\/(?:self|1))\/fd\/[12]$/;
const isDevice = (path: string): boolean => DEVICES.has(path) || STREAMS.test(path);

/** The `shopt` options that affect globbing: dotglob, nocaseglob and globstar. */
export interface GlobOptions {
  readonly withDots?: boolean;
  readonly ignoresCase?: boolean;
  /** If true, two stars and a slash match any number of directories. */
  readonly globstar?: boolean;
}

export class FileView {
  readonly files: WorkingFiles;
  /** The pipes of `>(…)` substitutions, by path. */
  readonly pipes: Map<string, Sink>;
  private readonly process: Process;
  /** Reports whether a command exists in the directories of PATH. */
  private readonly isCommand: (name: string) => boolean;

  constructor(
    files: WorkingFiles,
    process: Process,
    isCommand: (name: string) => boolean = () => false,
    pipes: Map<string, Sink> = new Map(),
  ) {
    this.files = files;
    this.process = process;
    this.isCommand = isCommand;
    this.pipes = pipes;
  }

  /** Returns the canonical name of a file, with links resolved. */
  resolve(name: string): string {
    const { files } = this;
    return name === "" ? "" : files.nameOf(followSymlinks(files, files.nameOf(clean(name))));
  }

  /** Returns the kind of file at `name`, or null if it does not exist. */
  kind(name: string): FileKind | null {
    const path = this.resolve(name);
    if (isDevice(path) || this.pipes.has(path)) return "device";
    try {
      if (this.isDirectory(path)) return "directory";
    } catch (error) {
      // A link beside the lab file leads out of its directory. A wildcard may meet it, and must go on.
      if (error instanceof SysError && error.code === "EACCES") return "file";
      throw error;
    }
    if (this.tryRead(name) !== null) return "file";
    if (/^(?:\/usr)?\/s?bin\/[^/]+$/.test(path))
      return this.isCommand(path.replace(/^.*\//, "")) ? "file" : null;
    if (this.isNamespace(path)) return "file";
    return this.isNamespaceDirectory(path) || this.files.hasDirectory(path) ? "directory" : null;
  }

  /** Reports whether a directory exists explicitly, rather than being implied by its contents. */
  private isDirectory(path: string): boolean {
    const { process, files } = this;
    return (
      files.fileSystem.directories.has(path) ||
      files.has(`${path}/`) ||
      !!kernelDirectory(process.ns, path) ||
      isProcessDirectory(process, files, path)
    );
  }

  private isNamespace(path: string): boolean {
    const dir = path.replace(/\/[^/]*$/, "");
    return NETNS.test(dir) && this.namespaces(dir).includes(path);
  }

  private isNamespaceDirectory(path: string): boolean {
    return this.process.machine.kernel.namespaceDirs.has(path);
  }

  /** Throws PathError if the parent directory of a new file does not exist. */
  checkParent(name: string): void {
    const path = this.resolve(name);
    this.syncNamespaceDirectory(path);
    this.files.checkParent(path);
  }

  /**
   * Docker and `ip netns` create their namespace directories in the kernel. This adds such a directory to the
   * file map before a regular file is created in it.
   */
  private syncNamespaceDirectory(path: string): void {
    const dir = path.replace(/\/[^/]*$/, "");
    if (this.isNamespaceDirectory(dir)) this.files.makeDirectories(dir);
  }

  /** Returns the modification time in nanoseconds, or null if the file does not exist. */
  mtimeNs(name: string): number | null {
    const kind = this.kind(name);
    if (kind === null) return null;
    const path = this.resolve(name);
    return this.files.mtimeNs(kind === "directory" ? `${path.replace(/\/$/, "")}/` : path);
  }

  /** Returns the permission bits of a file or directory. */
  mode(name: string): number {
    const path = this.resolve(name);
    const given = this.files.owners.get(path)?.mode;
    const isProgram = /^(?:\/usr)?\/s?bin\//.test(path);
    if (this.isNamespace(path)) return 0o444;
    return given ?? (isProgram || this.kind(name) === "directory" ? 0o755 : 0o644);
  }

  /** Returns the target of a symbolic link, or null if `name` is not one. */
  linkTo(name: string): string | null {
    return this.files.symlinks.get(canonicalPath(clean(name))) ?? null;
  }

  /** Returns the size in bytes, or 0 if the file is unreadable. */
  size(name: string): number {
    return utf8Encode(this.tryRead(name) ?? "").length;
  }

  /** Returns the contents of a file. Throws SysError if it cannot be read. */
  read(name: string): string {
    const path = this.resolve(name);
    if (path === "/dev/zero") return ZEROS;
    if (path === "/dev/urandom" || path === "/dev/random") return this.randomBytes();
    if (isDevice(path)) return "";
    if (path.startsWith(PROC_SYS)) return this.sysctl(path);
    const here = this.files.get(path) ?? this.generated(path);
    // Files of the lab file are stored under the name as written.
    const text = here ?? this.files.get(name);
    if (text === undefined) throw new SysError(this.isDirectory(path) ? "EISDIR" : this.missing(path), name);
    return text;
  }

  /** Returns the contents of a generated file, or undefined if `path` is not one. */
  generated(path: string): string | undefined {
    const { process, files } = this;
    if (path === "/dev/null") return "";
    return (
      this.computed(path) ?? kernelFile(process.ns, path) ?? processFile(process, files, path) ?? undefined
    );
  }

  /** Replaces the contents of a file. Throws SysError, for example for an invalid sysctl value. */
  write(name: string, text: string): void {
    const path = this.resolve(name);
    if (isDevice(path)) return;
    if (this.files.fileSystem.directories.has(path) || /[^/]\/$/.test(name))
      throw new SysError("EISDIR", name);
    if (path.startsWith(PROC_SYS) && /\d[^\S \t\n]/.test(text)) throw new SysError("EINVAL", name);
    // Truncating a sysctl changes nothing, but it must exist.
    if (path.startsWith(PROC_SYS) && text === "") this.sysctl(path);
    else if (path.startsWith(PROC_SYS))
      this.process.ns.sysctl.set(path.slice(PROC_SYS.length).replaceAll("/", "."), text.trim());
    else if (!writeKernelFile(this.process.ns, path, text))
      try {
        this.syncNamespaceDirectory(path);
        this.files.set(path, text);
      } catch (error) {
        const isMissing = error instanceof SysError && error.code === "ENOENT";
        throw isMissing ? new SysError(this.missing(path), name) : error;
      }
  }

  /** Returns the errno for a missing path: ENOTDIR if its parent is a regular file. */
  private missing(path: string): "ENOENT" | "ENOTDIR" {
    const dir = path.replace(/\/[^/]*$/, "");
    // Reading this directory is not modelled, but its link `net` is.
    if (/^\/proc\/[^/]+\/ns$/.test(dir)) return "ENOENT";
    return dir !== path && dir !== "" && this.tryRead(dir) !== null ? "ENOTDIR" : "ENOENT";
  }

  append(name: string, text: string): void {
    const path = this.resolve(name);
    this.write(
      path,
      path.startsWith(PROC_SYS) ? text : (this.files.get(path) ?? this.computed(path) ?? "") + text,
    );
  }

  /** Removes a file or link. Returns false if it did not exist. */
  remove(name: string): boolean {
    if (this.files.symlinks.delete(canonicalPath(clean(name)))) return true;
    this.files.owners.delete(this.resolve(name));
    return this.files.delete(this.resolve(name));
  }

  /** Returns the sorted paths that match a pattern. */
  glob(given: string, options: GlobOptions = {}): string[] {
    const { files } = this;
    if (/[^/]\/+$/.test(given))
      return this.glob(given.replace(/\/+$/, ""), options)
        .filter((name) => this.kind(name) === "directory")
        .map((name) => `${name}/`);
    const dots = /^(?:\.\.?\/+)+/.exec(given)?.[0] ?? "";
    if (dots !== "" || (!files.isHome && !given.startsWith("/"))) {
      const dir = `${absolutePath(dots, files.cwd())}/`.replace(/\/+$/, "/");
      return this.glob(dir + given.slice(dots.length), options).map((name) => dots + name.slice(dir.length));
    }
    const home = `${HOME}/`;
    if (files.isHome && given.startsWith(home))
      return this.glob(given.slice(home.length), options).map((name) => home + name);
    return this.globResolved(given, options);
  }

  private globResolved(given: string, options: GlobOptions): string[] {
    const at = given.search(/[*?[]/);
    const prefix = at < 0 ? "" : given.slice(0, given.lastIndexOf("/", at));
    const real = prefix === "" ? "" : this.resolve(prefix);
    if (real !== "" && real !== clean(prefix))
      return this.glob(real + given.slice(prefix.length), options).map(
        (name) => prefix + name.slice(real.length),
      );
    const slash = at < 0 ? -1 : given.indexOf("/", at);
    if (slash > 0 && /^\/sys\/class\/net\//.test(given)) {
      const heads = this.glob(given.slice(0, slash), options).map((head) => head + given.slice(slash));
      return heads.flatMap((name) =>
        /[*?[]/.test(name) ? this.glob(name, options) : this.kind(name) === null ? [] : [name],
      );
    }
    const pattern = given;
    const parts = options.globstar === true ? pattern.split("**/") : [pattern];
    const source = parts.map((part) => patternSource(part, "[^/]*", "[^/]")).join("(?:[^/]+/)*");
    const regex = new LinearRegExp(`^(?:${source})$`, options.ignoresCase === true ? "i" : "");
    const hidden = options.withDots === true || /(?:^|\/)\./.test(pattern);
    const names = new Set([...this.files.fileSystem.directories, ...COMPUTED, ...DEVICES]);
    names.delete("/");
    for (const link of this.files.symlinks.keys()) names.add(link);
    for (const key of [...this.files.keys(), ...this.candidatesInHome(pattern, options)])
      for (let name = key.replace(/\/$/, ""); name !== ""; name = name.replace(/\/?[^/]*$/, ""))
        names.add(name);
    const dir = pattern.slice(0, pattern.search(/[*?[]/)).replace(/\/[^/]*$/, "");
    for (const name of kernelDirectory(this.process.ns, dir) || []) names.add(`${dir}/${name}`);
    for (const name of NETNS.test(dir) ? this.namespaces(dir) : []) names.add(name);
    if (pattern.startsWith(PROC_SYS))
      for (const name of this.process.ns.sysctl.names()) names.add(PROC_SYS + name.replaceAll(".", "/"));
    const isSelf = /(?:^|\/)\.\.?$/;
    return [...names]
      .filter((name) => regex.test(name) && !isSelf.test(name) && (hidden || !/(?:^|\/)\./.test(name)))
      .sort();
  }

  /** The files beside the lab file have no keys, so their directories must be read. */
  private candidatesInHome(pattern: string, { globstar, ignoresCase }: GlobOptions): string[] {
    if (pattern.startsWith("/") && !pattern.startsWith(`${HOME}/`)) return [];
    const start = fixedDirectory(pattern);
    if (globstar === true && pattern.includes("**/"))
      return this.files.pathsBelow(start || ".").map((rest) => start + rest);
    const fits = (part: string, name: string): boolean =>
      new LinearRegExp(`^(?:${patternSource(part, "[^/]*", "[^/]")})$`, ignoresCase ? "i" : "").test(name);
    return pathsMatching(this.files, pattern, fits);
  }

  /** Returns the paths of the namespaces that are bind-mounted in `dir`. */
  private namespaces(dir: string): string[] {
    return this.process.machine.kernel.namespaces
      .map((ns) => canonicalPath(ns.path))
      .filter((path) => path.startsWith(`${dir}/`));
  }

  private tryRead(path: string): string | null {
    return unlessSysError(() => this.read(path)) ?? null;
  }

  private sysctl(path: string): string {
    return `${this.process.ns.sysctl.get(path.slice(PROC_SYS.length).replaceAll("/", "."))}\n`;
  }

  /** Returns pseudo-random bytes that are identical in every run. */
  private randomBytes(): string {
    let state = (this.process.pid * 2654435761) | 1;
    let text = "";
    for (let i = 0; i < RANDOM_BYTES; i++) {
      state = (Math.imul(state, 1664525) + 1013904223) | 0;
      text += byteCharacter(state >>> 24);
    }
    return text.repeat(INFINITE_FILE_BYTES / RANDOM_BYTES);
  }

  private dockerdPid(): string | null {
    const { machine, ns } = this.process;
    const engine = machine.processes.find(({ comm, partOf }) => comm === "dockerd" && partOf === null);
    return engine === undefined || ns !== machine.hostNs ? null : String(engine.pid);
  }

  private computed(path: string): string | null {
    const config = resolverConfigOf(this.process);
    if (path === "/etc/resolv.conf") return formatResolvConf(config);
    if (path === "/etc/hosts") return formatHosts([...(config.hosts ?? []), ...(config.ip6Hosts ?? [])]);
    if (path === "/etc/os-release" || path === "/usr/lib/os-release")
      return this.process.ns === this.process.machine.hostNs ? OS_RELEASE : null;
    if (path === "/run/docker.pid") return this.dockerdPid();
    return path === "/etc/hostname" ? `${this.process.machine.name}\n` : null;
  }
}

/** Strips trailing slashes. */
const clean = (name: string): string => name.replace(/(?!^)\/+$/, "");
