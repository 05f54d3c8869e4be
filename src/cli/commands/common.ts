/** Types, options and helpers that the command definitions share. */

import { type Command, InvalidArgumentError, Option } from "commander";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { parseValue } from "../../lab/file/value-range.ts";
import type { StreamOutput } from "../capture/stream-output.ts";
import type { Terminal } from "../io/terminal.ts";
import type { TypedLine } from "../typed-line.ts";
import { listOption } from "./repeats.ts";

/** The output of a command, and the results that it leaves for `main`. */
export interface CommandContext {
  terminal: Terminal;
  /** The exit status. */
  status: number;
  /** The command line, once it is parsed. */
  line?: TypedLine;
}

export const LAB_FILE_HELP = "lab file (Markdown)";

/** Adds a command that runs a lab. Such commands use the faster cryptography of Node.js. */
export function addLabCommand(program: Command, name: string): Command {
  return program.command(name).hook("preAction", async () => {
    (await import("../native-crypto.ts")).useNativeCrypto();
  });
}

/** A `preAction` hook for the commands whose `--set` accepts `seed`. */
export function rejectSecondSeed(command: Command): void {
  const { seed, set } = command.opts<{ seed?: number; set?: Record<string, string> }>();
  if (seed !== undefined && set?.["seed"] !== undefined)
    command.error("--seed contradicts --set seed; give only one of them");
}

/** Returns the `--stream` option. */
export function streamOption(): Option {
  return new Option(
    "--stream <file>",
    "write all frames as pcapng while the lab runs: to a file, a named pipe, or - for standard output",
  );
}

/** Opens the value of `--stream`, or returns null without one. That truncates a file, so the lab file must be readable first. */
export async function streamOutput(path: string | undefined, labFile: string): Promise<StreamOutput | null> {
  if (path === undefined) return null;
  (await import("../io/files.ts")).readLabText(labFile);
  return await (await import("../capture/stream-output.ts")).openStream(path);
}

const MAX_THREADS = 256;

/** Returns the `--jobs` option. */
export function jobsOption(): Option {
  return new Option("--jobs <n>", "number of threads")
    .argParser(integerUpTo(MAX_THREADS))
    .default(null, "up to one per core");
}

/** Returns the `--seed` option. */
export function seedOption(): Option {
  return new Option("--seed <n>", "random seed (overrides `seed` in the lab file)").argParser((text) => {
    const seed = Number(text);
    if (!Number.isSafeInteger(seed) || seed < 0)
      throw new InvalidArgumentError("Expected a non-negative integer.");
    return seed;
  });
}

/** Returns the parser of a repeatable `--set NAME=...` option, which collects the text after each name. */
export function parseAssignment(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError("Expected NAME=VALUE.");
  if (Object.hasOwn(before, name)) throw new InvalidArgumentError(`${name} is set twice.`);
  return { ...before, [name]: value };
}

/** Returns the `--set` option of a command that runs a lab once. Its value is {@link ParameterValues}. */
export function setOption(): Option {
  return new Option(
    "--set <name=value>",
    "set a parameter of the lab file, or the Docker release with `profile` (repeatable)",
  ).argParser((text, before: ParameterValues | undefined) => {
    const [[name, value]] = Object.entries(parseAssignment(text));
    if (name === "seed") throw new InvalidArgumentError("Use --seed.");
    return { ...before, [name]: parseValue(value) };
  });
}

/** Returns an option parser that accepts the integers from 1 to `max`. */
export function integerUpTo(max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\d+$/.test(text) || value < 1 || value > max)
      throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
    return value;
  };
}

/** Parses the value of `--tolerance`, such as `5` or `2.5%`. */
export function parsePercent(text: string): number {
  if (!/^(\d+\.?\d*|\.\d+)%?$/.test(text))
    throw new InvalidArgumentError("Expected a percentage, such as 5.");
  return Number.parseFloat(text);
}

/** Adds `--seed`, and a `--set` whose lists of values each give a run. */
export function setUpOptions(command: Command): Command {
  return command
    .addOption(seedOption())
    .option(
      "--set <name=values>",
      "set a parameter of the lab file, `profile` or `seed`, or compare its values A,B,C or FROM..TO[:STEP] (repeatable)",
      (text, before: Readonly<Record<string, string>> | undefined) => ({
        ...before,
        ...parseAssignment(text),
      }),
    )
    .hook("preAction", rejectSecondSeed);
}

export const jsonOption = (): Option =>
  new Option("--json <file>", "also write the result as JSON; - for standard output");

/** The launcher, `bin.js`, acts on this option, and lists the commands that have it. */
export const watchOption = (): Option =>
  new Option("--watch", "run again whenever the lab file or a file that it reads changes");

/** `args` follow the command's name. */
export const withExample = (command: Command, args: string): Command =>
  command.addHelpText("after", `\nExample:\n  meshwire ${command.name()} ${args}`);

export const realOption = (): Option =>
  listOption(
    "--real <name[=path]>",
    "run the installed haproxy, nginx or traefik in place of its model (Linux; repeatable)",
  );
