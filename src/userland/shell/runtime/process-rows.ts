/** The process table that ps and pgrep see, with the fields that /proc would provide. */
import { userName } from "../../../host/fs/accounts.ts";
import type { Process } from "../../../host/process.ts";
import type { AndOr, SimpleCommand } from "../syntax/ast.ts";
import { pidOf, processesAt, type RunningShell } from "./context.ts";

export interface ProcessRow {
  readonly pid: number;
  readonly ppid: number;
  readonly user: string;
  readonly uid: number;
  readonly gid: number;
  readonly comm: string;
  /** The full command line. */
  readonly args: string;
  /** True if the process was started from the prompt, or descends from one that was. */
  readonly hasTerminal: boolean;
  readonly stat: string;
  readonly startedNs: number;
  readonly workNs: number;
  /** Null for a synthetic row, such as PID 1. */
  readonly process: Process | null;
}

/** Command lines from Debian's systemd units. */
const DAEMONS: Record<string, string> = {
  dockerd: "/usr/sbin/dockerd -H fd:// --containerd=/run/containerd/containerd.sock",
};

/** Both are multithreaded. docker-proxy is a child of dockerd, so it lacks the `s` flag. */
const DOCKER_STATS: Record<string, string> = { dockerd: "Ssl", "docker-proxy": "Sl" };

export const commOf = ({ argv: words, comm }: Process): string =>
  words === null ? comm : words[0].replace(/^.*\//, "").slice(0, 15);

/** Returns a process and its ancestors. */
function ancestry(process: Process): Process[] {
  const ancestors: Process[] = [];
  for (let at: Process | null = process; at !== null; at = at.parent) ancestors.push(at);
  return ancestors;
}

/** Returns the command line of a container's main process, without its entrypoint script. */
function mainCommandLine(command: readonly string[], comm: string): readonly string[] {
  return command.slice(
    Math.max(
      command.findIndex((word) => word.replace(/^.*\//, "") === comm),
      0,
    ),
  );
}

/** Returns the visible processes in PID order. */
export function processRows(shell: RunningShell): ProcessRow[] {
  const { context, state } = shell;
  const { machine, files, userland } = context;
  const present = processesAt(context);
  // A shell that runs a single program is hidden in favour of that program.
  const all = present.filter((one) => !one.isSingleCommand || !present.some(({ parent }) => parent === one));
  const numberOf = (process: Process): number => process.promptPid || pidOf(context, process);
  const argsOf = (process: Process, pid: number): string => {
    if (userland !== undefined && pid === 1) return mainCommandLine(userland.command, process.comm).join(" ");
    return process.argv?.join(" ") ?? DAEMONS[process.comm] ?? process.comm;
  };
  const rows = all.map((process): ProcessRow => {
    const { user, startedNs, workNs } = process;
    const parent = process.parent?.isSingleCommand ? process.parent.parent : process.parent;
    const ancestors = ancestry(process);
    const pid = numberOf(process);
    const hasTerminal = userland === undefined && ancestors.some(({ promptPid }) => promptPid !== 0);
    const isKnown = parent !== null && (parent.promptPid !== 0 || all.includes(parent));
    const leads = process.promptPid !== 0 || !hasTerminal;
    return {
      pid,
      ppid: isKnown ? numberOf(parent) : userland === undefined ? 1 : 0,
      user: userName(files, user.uid) ?? String(user.uid),
      uid: user.uid,
      gid: user.gid,
      comm: commOf(process),
      args: argsOf(process, pid),
      hasTerminal,
      stat: leads
        ? (DOCKER_STATS[process.comm] ?? "Ss")
        : ancestors.some((one) => state.jobs.has(one))
          ? "S"
          : "S+",
      startedNs,
      workNs,
      process,
    };
  });
  for (const row of [...rows]) {
    const words = row.process?.inlineArgv;
    if (!words) continue;
    const pid = Math.max(...all.map(numberOf)) + 1;
    const stat = row.hasTerminal ? "S+" : "S";
    rows.push({ ...row, pid, ppid: row.pid, comm: words[0], args: words.join(" "), stat, process: null });
  }
  if (userland === undefined) {
    const startedNs = machine.kernel.wheel.bootedNs;
    const root = { ppid: 0, user: "root", uid: 0, gid: 0, hasTerminal: false, stat: "Ss", workNs: 0 };
    rows.push({ ...root, pid: 1, comm: "systemd", args: "/sbin/init", startedNs, process: null });
  }
  return rows.sort((a, b) => a.pid - b.pid);
}

/** Returns the words of a command, or null if any needs expansion. */
export function plainWords({ words, assignments }: SimpleCommand): readonly string[] | null {
  const parts = words.map(({ word }) => word.parts);
  if (words.length === 0 || assignments.length > 0) return null;
  const texts = parts.map((all) => all.map((part) => (part.kind === "text" ? part.text : null)));
  return texts.flat().includes(null) ? null : texts.map((all) => all.join(""));
}

/** Makes a background shell appear as its command, if it runs only one. */
export function setJobCommandLine(process: Process, list: AndOr): Process {
  const [command, ...others] = list.items.flatMap(({ pipeline }) => pipeline.commands);
  if (others.length > 0 || command.kind !== "simple") return process;
  process.isSingleCommand = true;
  process.argv = plainWords(command);
  return process;
}
