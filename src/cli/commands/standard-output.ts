/** Gives standard output to the one option that names it, as `-` or by a path. */

import type { Command } from "commander";
import type { CommandContext } from "./common.ts";

const NAMES = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];
/** These options take `-`, and move the text to standard error themselves. */
const STREAMS = ["stream", "json"];
const FILES = ["patch", "script", "report", "csv", "junit", "pcapng"];

/** A `preAction` hook. */
export async function claimStandardOutput(command: Command, context: CommandContext): Promise<void> {
  const [name, second] = [...FILES, ...STREAMS].filter((one) => NAMES.includes(command.getOptionValue(one)));
  if (second !== undefined)
    command.error(`--${name} and --${second} both name standard output; give one of them a file`);
  if (name === undefined) return;
  const { STDOUT_PATH } = await import("../io/atomic-write.ts");
  const { STDOUT, withTextOnStderr } = await import("../io/json-file.ts");
  command.setOptionValueWithSource(name, STREAMS.includes(name) ? STDOUT : STDOUT_PATH, "cli");
  if (FILES.includes(name)) context.terminal = withTextOnStderr(context.terminal);
}
