/** Runs the commands of a lab file as the setup for another operation, such as a trace or the prompt. */

import { existsSync } from "node:fs";
import { isKnownCommand } from "../lab/file/check-commands.ts";
import type { ParameterValues } from "../lab/file/parameters.ts";
import type { LabFileRun, LoadedLabFile } from "../lab/file/run.ts";
import { OUTSIDE } from "../lab/import/outside.ts";
import { quotedWord } from "../userland/shell/runtime/tracing.ts";
import { EndpointError, UsageError } from "../util/errors.ts";
import { wrap } from "../util/wrap.ts";
import { isMeantAsDump } from "./io/files.ts";
import { readInputs, readLabOrDumps } from "./io/lab-or-dumps.ts";
import type { Terminal } from "./io/terminal.ts";

/** Separates the files from the command or URL that follows them, if there is one. */
export function splitRequest(words: readonly string[]): { paths: string[]; request: string | undefined } {
  const last = words.at(-1)!;
  const hasOnlyFiles = words.length === 1 || (existsSync(last) && isMeantAsDump(last));
  return hasOnlyFiles
    ? { paths: [...words], request: undefined }
    : { paths: words.slice(0, -1), request: last };
}

/** Splits the arguments of `trace` or `explain`. Throws UsageError if the command is missing or not in quotes. */
export function filesAndCommand(
  name: string,
  words: readonly string[],
): { paths: string[]; command: string } {
  const { paths, request } = splitRequest(words);
  if (request === undefined)
    throw new EndpointError(`${name}: give a command in quotes after the lab file or the dumps`);
  const start = paths.findIndex((word, i) => i > 0 && isKnownCommand(word) && !existsSync(word));
  if (start < 0) return { paths, command: request };
  const quoted = [...words.slice(0, start), words.slice(start).map(quotedWord).join(" ")].map(quotedWord);
  throw new UsageError(`${name}: put the command in quotes: ${quoted.join(" ")}`, 2);
}

/** Loads the input of a command with `--from`. Dumps get the machine `outside`, which is their default sender. */
export function readWithSender(
  command: string,
  paths: readonly string[],
  {
    from,
    seed,
    set,
  }: { readonly from?: string; readonly seed?: number | null; readonly set?: ParameterValues },
  inputs = readInputs(paths),
): { loaded: LoadedLabFile; from: string } {
  const loaded = readLabOrDumps(
    command,
    paths,
    seed ?? null,
    set,
    from === undefined || from.split("/")[0] === OUTSIDE,
    inputs,
  );
  const { machines } = loaded.spec;
  const names = machines.map(({ name }) => name);
  const available = `available: ${names.join(", ")}`;
  if (from === undefined && !machines.some(({ isOutside }) => isOutside))
    throw new EndpointError(`${command}: name the client with --from; ${available}`);
  const [machine] = (from ?? OUTSIDE).split("/");
  if (!names.includes(machine)) throw new EndpointError(`unknown machine ${machine}; ${available}`);
  return { loaded, from: from ?? OUTSIDE };
}

export function printNote(note: string, terminal: Pick<Terminal, "err">): void {
  terminal.err(`${wrap(`note: ${note}`)}\n`);
}

/** Prints the lab's notes so far, and each later one when it is added. */
export function printNotes({ live }: LabFileRun, terminal: Pick<Terminal, "err">): void {
  live.onNotModelled = (error) => live.noteBackgroundError(error);
  live.lab.notes.watch((note) => printNote(note, terminal));
}

/**
 * Runs the commands without a transcript. It shows progress and prints the notes, and the errors of
 * commands that cannot run.
 */
export function runSetup(run: LabFileRun, terminal: Terminal, afterCommand: () => void = () => {}): void {
  const { commands } = run.labFile;
  const progress = () => {
    const next = commands[run.results.length];
    if (next !== undefined)
      terminal.progress(`[${run.results.length + 1}/${commands.length}] ${next.machine}$ ${next.text}`);
  };
  printNotes(run, terminal);
  progress();
  run.run(({ problem }) => {
    if (problem !== null) terminal.err(`${problem}\n`);
    afterCommand();
    progress();
  });
}
