/** The entry point of the program: runs a command line and turns errors into exit statuses. */

import { type Command, CommanderError } from "commander";
import { onEveryBatch } from "../engine/sim/sim.ts";
import { EndpointError } from "../util/errors.ts";
import { useWindowsShells } from "../util/user-shell.ts";
import type { CommandContext } from "./commands/common.ts";
import { programOf } from "./commands/program.ts";
import { singleQuoteAdvice } from "./commands/quoting.ts";
import { addRun } from "./commands/run.ts";
import { BAD_INPUT, OK, reportFailure } from "./failure.ts";
import { takeFailedOutputs } from "./io/failed-outputs.ts";
import { processTerminal, type Terminal } from "./io/terminal.ts";
import { IS_WATCHED, throwIfCancelled } from "./io/watched-inputs.ts";
import { joinMainThread } from "./launch/lab-thread.ts";

export { setCodeForThreads } from "./launch/thread-code.ts";

if (IS_WATCHED) onEveryBatch(throwIfCancelled);

/** The threads of a pool call this instead of `main`. */
export const loadTasks = (): Promise<typeof import("./commands/thread.ts")> => import("./commands/thread.ts");

/**
 * Runs a command line (without `node` and the script name) and resolves to the exit status. `beforeBatch` is called before
 * each batch of events.
 */
export async function main(argv: readonly string[], beforeBatch?: () => void): Promise<number> {
  useWindowsShells(process.platform === "win32");
  if (beforeBatch !== undefined)
    onEveryBatch(() => {
      throwIfCancelled();
      beforeBatch();
    });
  const terminal = joinMainThread() ?? processTerminal();
  if (!IS_WATCHED) return runOnce(argv, terminal);
  await (await import("./watch/runs.ts")).serveRuns(() => runOnce(argv, terminal));
  return OK;
}

/** Runs a command line with this terminal, and resolves to the exit status. */
export async function runOnce(argv: readonly string[], terminal: Terminal): Promise<number> {
  const status = await runCommand(argv, terminal);
  return Math.max(status, ...takeFailedOutputs().map((error) => reportFailure(error, terminal, argv)));
}

async function runCommand(argv: readonly string[], terminal: Terminal): Promise<number> {
  const context: CommandContext = { terminal, status: OK };
  // The definitions of the questions load their code, which would slow a small lab down.
  const program =
    argv[0] === "run"
      ? programOf({ "": [addRun] }, context)
      : (await import("./commands/index.ts")).buildProgram(context);
  try {
    await program.parseAsync(argumentsToParse(program, argv), { from: "user" });
    return context.status;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return OK;
    const report = (failure: unknown): number => reportFailure(failure, context.terminal, argv);
    const status = error instanceof CommanderError ? BAD_INPUT : report(error);
    if (status === BAD_INPUT) terminal.err(singleQuoteAdvice(argv));
    if (error instanceof EndpointError) await printExample(context).catch(report);
    return status;
  }
}

async function printExample({ line, terminal }: CommandContext): Promise<void> {
  const { exampleLines } = await import("./example/example.ts");
  for (const text of exampleLines(line!, terminal)) terminal.err(`${text}\n`);
}

/** Drops the arguments after an unknown command, so that it is rejected even if `--help` follows. */
function argumentsToParse(program: Command, argv: readonly string[]): string[] {
  const [name = "--help"] = argv;
  const isKnown = /^-|^help$/.test(name) || program.commands.some((command) => command.name() === name);
  return argv.slice(0, isKnown ? argv.length : 1);
}
