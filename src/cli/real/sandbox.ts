/**
 * One installed program in a bubblewrap sandbox. Its root is a tmpfs. All text from a lab, including paths, goes only to a
 * shell that is already inside, so none of it is interpreted on the host.
 */
import { closeSync, openSync, writeSync } from "node:fs";
import { posix } from "node:path";
import { toByteString } from "../../host/ascii.ts";
import { SIGNALS } from "../../host/signals.ts";
import type { Linux } from "../io/linux.ts";
import { exceedsMemory, limitCommand } from "./limits.ts";
import type { TunNamespace } from "./namespace.ts";
import { seccompFilter } from "./seccomp.ts";
import { quoted, REPLY_FD, type Shell } from "./shell.ts";

/** The only directories of the host that a program sees. They are read-only. */
const SYSTEM_DIRECTORIES = ["bin", "sbin", "lib", "lib64"].flatMap((name) => [`/${name}`, `/usr/${name}`]);
const ROOT_BYTES = 512 * 1024 * 1024;
/** The size of /dev/shm, as in Docker. */
const SHM_BYTES = 64 * 1024 * 1024;
const MEMORY_CHECK_MS = 200;
const PROGRAM_DIRECTORY = "/meshwire";
const PATH = `${PROGRAM_DIRECTORY}:/usr/sbin:/usr/bin:/sbin:/bin`;
const FILTER_FD = REPLY_FD + 1;
const INFO_FD = REPLY_FD + 2;
const PROGRAM_FD = REPLY_FD + 3;
const INFO_BYTES = 4096;

const OPTIONS = [
  // The network namespace is already a private one, over which the program has no capability.
  ["--unshare-all", "--share-net", "--unshare-user", "--disable-userns", "--uid", "0", "--gid", "0"],
  // HAProxy's `chroot` needs this capability, which is valid only in the new user namespace.
  ["--cap-drop", "ALL", "--cap-add", "CAP_SYS_CHROOT", "--seccomp", `${FILTER_FD}`],
  ["--die-with-parent", "--new-session", "--clearenv", "--setenv", "PATH", PATH],
  ["--size", `${ROOT_BYTES}`, "--tmpfs", "/", "--proc", "/proc", "--dev", "/dev"],
  // /dev is a tmpfs without a size.
  ["--size", `${SHM_BYTES}`, "--tmpfs", "/dev/shm", "--remount-ro", "/dev"],
  ["--info-fd", `${INFO_FD}`],
  ...SYSTEM_DIRECTORIES.map((directory) => ["--ro-bind-try", directory, directory]),
].flat();

/** Defines `signal NUMBER NAME`, which signals the processes of that name except their workers. */
const SIGNAL_FUNCTION = `signal() {
  for stat in /proc/[0-9]*/stat; do
    read -r pid name _ parent _ <"$stat" && [ "$name" = "($2)" ] &&
      read -r name <"/proc/$parent/comm" && [ "$name" != "$2" ] && kill "-$1" "$pid"
  done 2>/dev/null
}`;

export interface InstalledProgram {
  readonly name: string;
  /** The path on the host, without symbolic links. */
  readonly path: string;
}

/** Contents by absolute path. The path of a directory ends in a slash. */
export type FileTree = ReadonlyMap<string, string>;

export interface Invocation {
  readonly args: readonly string[];
  readonly env: ReadonlyMap<string, string>;
  readonly cwd: string;
}

/** Encodes any bytes for `printf %b`. */
const escaped = (text: string): string =>
  toByteString(text).replace(
    /[^ -[\]-~]/g,
    (byte) => `\\0${byte.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );

/** Returns the host's PID of the sandbox's init, which bubblewrap has written to its `--info-fd`. */
function readInitPid(linux: Linux, fd: number): number {
  const info = Buffer.alloc(INFO_BYTES);
  linux.read(fd, info, INFO_BYTES);
  return JSON.parse(info.toString().replaceAll("\0", ""))["child-pid"];
}

export class Sandbox {
  readonly shell: Shell;
  /** False once the program and all its children have exited. */
  isAlive = true;
  /** True if the sandbox was killed because its processes together exceeded the limit. */
  isOutOfMemory = false;
  private readonly name: string;
  private readonly initPid: number;
  private nextMemoryCheckMs = 0;
  /** The exit status of each command, or null while it runs. */
  private readonly statuses: (number | null)[] = [];
  private files: FileTree = new Map();

  /** Throws UsageError. */
  constructor(namespace: TunNamespace, bwrap: string, { name, path }: InstalledProgram, hostname: string) {
    const { linux } = namespace.support;
    this.name = name;
    const filter = linux.pipe();
    writeSync(filter.writer, seccompFilter());
    linux.close(filter.writer);
    // Elsewhere, the sandbox's user may be unable to reach the program, so it gets a copy.
    const copied = /^\/(?:usr|opt)\//.test(path) ? [] : [openSync(path, "r")];
    const mount = copied.length === 0 ? ["--ro-bind", path] : ["--perms", "0555", "--file", `${PROGRAM_FD}`];
    const host = ["--hostname", /^\w[\w.-]{0,62}$/.test(hostname) ? hostname : name];
    const command = [bwrap, ...OPTIONS, ...host, ...mount, `${PROGRAM_DIRECTORY}/${name}`];
    const info = linux.pipe();
    this.shell = namespace.start(
      [...command, ...limitCommand(), "/bin/sh"],
      [filter.reader, info.writer, ...copied],
    );
    linux.close(filter.reader);
    linux.close(info.writer);
    for (const fd of copied) closeSync(fd);
    try {
      this.shell.call(
        SIGNAL_FUNCTION,
        (reason) =>
          `cannot create a sandbox (${reason}); install bubblewrap 0.8 or later, and allow user namespaces`,
      );
      this.initPid = readInitPid(linux, info.reader);
    } finally {
      linux.close(info.reader);
    }
  }

  /** Applies the differences from the previous tree. A path that cannot be written is skipped. */
  setFiles(files: FileTree): void {
    const changed = [...files].filter(([path, text]) => this.files.get(path) !== text);
    const removed = [...this.files.keys()].filter((path) => !files.has(path));
    this.files = files;
    if (removed.length > 0) this.shell.send(`rm -f ${removed.map(quoted).join(" ")} 2>/dev/null`);
    if (changed.length === 0) return;
    const directories = new Set(changed.map(([path]) => (path.endsWith("/") ? path : posix.dirname(path))));
    const writes = changed
      .filter(([path]) => !path.endsWith("/"))
      .map(([path, text]) => `printf %b ${quoted(escaped(text))} >${quoted(path)}\n`);
    this.shell.send(`{ mkdir -p ${[...directories].map(quoted).join(" ")}\n${writes.join("")}} 2>/dev/null`);
  }

  link(path: string, target: string): void {
    this.shell.send(`ln -sfn ${quoted(target)} ${quoted(path)} 2>/dev/null`);
  }

  /** Starts the program. Returns a function that gives its exit status, or null while it runs. */
  run({ args, env, cwd }: Invocation): () => number | null {
    const index = this.statuses.push(null) - 1;
    const variables = [...env, ["PATH", PATH]].map((pair) => pair.join("="));
    const command = ["env", "--", ...variables, this.name, ...args].map(quoted).join(" ");
    const report = `echo "exit ${index} $?" >&${REPLY_FD}`;
    // The subshell leaves the job to the sandbox's init, which reaps it.
    this.shell.send(`(cd ${quoted(cwd)}; { ${command} ${REPLY_FD}>&-; ${report}; } </dev/null &)`);
    return () => this.statuses[index] ?? (this.isAlive ? null : 128 + SIGNALS.KILL);
  }

  signal(signal: number): void {
    this.shell.send(`signal ${signal} ${this.name}`);
  }

  /** Stops or continues all processes of the sandbox's PID namespace, except the shell. */
  setPaused(isPaused: boolean): void {
    this.shell.send(`kill -s ${isPaused ? "STOP" : "CONT"} -- -1 2>/dev/null`);
  }

  /** Asks whether a process is left. A later {@link poll} gets the answer. */
  checkAlive(): void {
    this.shell.send(`kill -s 0 -- -1 2>/dev/null || echo empty >&${REPLY_FD}`);
  }

  poll(): void {
    const { shell, statuses } = this;
    shell.flush();
    const replies = shell.replies.read();
    for (const [, index, status] of replies.matchAll(/^exit (\d+) (\d{1,3})$/gm))
      if (statuses[Number(index)] === null) statuses[Number(index)] = Number(status);
    if (shell.replies.hasEnded || replies.includes("empty")) this.isAlive = false;
    if (this.isAlive && performance.now() >= this.nextMemoryCheckMs) this.checkMemory();
  }

  private checkMemory(): void {
    this.nextMemoryCheckMs = performance.now() + MEMORY_CHECK_MS;
    if (!exceedsMemory(this.initPid)) return;
    this.isOutOfMemory = true;
    this.isAlive = false;
    this.shell.close();
  }
}
