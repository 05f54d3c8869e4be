/** Lists what a lab file or script does, as the shell has run it, and repeats the file up to any of those actions. */

import type { Passage } from "../../../engine/core/provenance.ts";
import type { Process } from "../../../host/process.ts";
import type { CommandResult } from "../../../lab/file/command-result.ts";
import { fillWildcards } from "../../../lab/file/expectation.ts";
import type { LoadedLabFile } from "../../../lab/file/load.ts";
import { type LabCommand, parseLabCommand } from "../../../lab/live/lab-command.ts";
import { type Recorder, Trial } from "../../../repair/trial/trial.ts";
import { unwrapped } from "../../../userland/shell/runtime/planned-programs.ts";
import type { ProgramRun } from "../../../userland/shell/runtime/program-log.ts";
import { roleOf } from "../../../userland/shell/runtime/program-roles.ts";
import { type ProgramWatcher, programWatchers } from "../../../userland/shell/runtime/program-watch.ts";
import { changedPart, MANAGES_BOOT } from "../../../userland/shell/runtime/volatile.ts";

/** A command that runs more programs is a benchmark or a loop without an end. */
const MAX_PROGRAMS = 50_000;

export interface Action {
  /** A `pause` waits or sends a request. */
  readonly role: "pause" | "removal" | "change";
  /** The index of its command in the lab file, and the number of programs that this command has run before. */
  readonly command: number;
  readonly offset: number;
  readonly program?: ProgramRun;
  readonly labCommand?: LabCommand;
}

function consoleRole({ kind }: LabCommand): Action["role"] | undefined {
  if (kind.startsWith("wait") || kind === "skip") return "pause";
  if (kind.startsWith("capture") || kind === "nat-list" || kind === "help" || kind === "type")
    return undefined;
  return kind === "crash" ? "removal" : "change";
}

function programRole(program: ProgramRun): Action["role"] | undefined {
  const { name, args, role, status } = program;
  const inner = unwrapped(program);
  if (name === "sleep" || role === "client" || inner.every((one) => roleOf(one) === "client")) return "pause";
  if (status !== 0 || inner[0] !== program) return undefined;
  if (name === "conntrack")
    return args.some((arg) => /^(-[DF]|--delete|--flush)$/.test(arg)) ? "change" : undefined;
  if (role === "query" || !(changedPart(program) || MANAGES_BOOT.test(name) || /kill|^nginx$/.test(name)))
    return undefined;
  return role === "removal" || args.includes("down") || args.includes("restart") ? "removal" : "change";
}

export class Timeline {
  /** The programs of each command, without those of its jobs. */
  private readonly programs: ProgramRun[][] = [];
  private readonly jobs = new WeakSet<Process>();
  /** The programs whose output has gone to /proc/sys. */
  private readonly writers = new Set<ProgramRun | undefined>();
  private readonly end: Action | undefined;

  constructor(end?: Action) {
    this.end = end;
  }

  private isInJob(process: Process | null): boolean {
    return process !== null && (this.jobs.has(process) || this.isInJob(process.parent));
  }

  readonly record: Recorder = ({ sim }, _command, execute) => {
    const own: ProgramRun[] = [];
    const limit = this.end?.command === this.programs.length ? this.end.offset : null;
    const watcher: ProgramWatcher = {
      admits: (program, process) => {
        if (this.isInJob(process)) return true;
        if (own.length === limit) return false;
        if (own.length < MAX_PROGRAMS) own.push(program);
        return true;
      },
      onChange: ({ kind, words, process }) => {
        if (kind === "parameter") this.writers.add(own.at(-1));
        else if (process !== undefined && words === "") this.jobs.add(process);
      },
    };
    this.programs.push(own);
    programWatchers.set(sim, watcher);
    execute();
    programWatchers.delete(sim);
  };

  /** Says why the record is incomplete, as a clause. */
  get gap(): string | undefined {
    const isFull = this.programs.some(({ length }) => length === MAX_PROGRAMS);
    return isFull ? `one command runs ${MAX_PROGRAMS} programs or more` : undefined;
  }

  /** Returns nothing if the record has a {@link gap}. `results` are those of the recorded run. */
  actions({ spec }: LoadedLabFile, results: readonly CommandResult[]): Action[] {
    if (this.gap !== undefined) return [];
    return results.flatMap(({ command: { machine, text }, problem, bindings, result }, command): Action[] => {
      if (machine !== "lab")
        return this.programs[command].flatMap((program, offset) => {
          const role = programRole(program) ?? (this.writers.has(program) ? "change" : undefined);
          return role === undefined ? [] : { role, command, offset, program };
        });
      if (problem !== null || result.status !== 0) return [];
      const labCommand = parseLabCommand(
        fillWildcards(text, (name) => bindings.get(name)),
        spec,
      );
      const role = consoleRole(labCommand);
      return role === undefined ? [] : [{ role, command, offset: 0, labCommand }];
    });
  }
}

/** Runs all that precedes an action. Throws as {@link Trial} does. */
export function trialBefore(loaded: LoadedLabFile, action: Action): Trial {
  const commands = loaded.labFile.commands.slice(0, action.command + Number(action.offset > 0));
  return new Trial({ ...loaded, labFile: { ...loaded.labFile, commands } }, new Timeline(action).record);
}

const callsOf = (passage: Passage | null | undefined): Passage[] =>
  passage ? [...callsOf(passage.caller), ...(passage.isWrapper ? [] : [passage])] : [];

/** Returns the lines of the file that lead to an action, the outermost first. A call that also contains `pause` says nothing. */
export function linesOf({ labFile }: LoadedLabFile, { program, command }: Action, pause?: Action): number[] {
  const shared = callsOf(pause?.program?.passage);
  const { line, call } = labFile.commands[command];
  const own = callsOf(program?.passage).filter(
    (one) => one.file === labFile.source.file && !shared.includes(one),
  );
  if (call !== undefined) return [];
  return own.length > 0 ? [...new Set(own.map(({ first }) => first))] : [line];
}
