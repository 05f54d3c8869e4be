/** Defines `meshwire shell`. */

import type { Command } from "commander";
import type { ShellOptions } from "../prompt/shell.ts";
import { addCaptureOptions, requirePayloadFile } from "./capture-options.ts";
import {
  addLabCommand,
  type CommandContext,
  LAB_FILE_HELP,
  seedOption,
  setOption,
  streamOption,
  streamOutput,
  withExample,
} from "./common.ts";

export function addShell(program: Command, context: CommandContext): void {
  const command = withExample(addLabCommand(program, "shell"), "my-lab.md")
    .summary("open an interactive prompt in a lab")
    .description(
      "Run a lab file, then open an interactive prompt on its machines. If standard input is not a terminal, read commands from it as a script.",
    )
    .argument("<lab>", LAB_FILE_HELP)
    .addOption(streamOption())
    .addOption(seedOption())
    .addOption(setOption())
    .option("--no-run", "build the lab, but do not run the lab file's commands")
    .option("--freeze", "pause virtual time between commands", false)
    .option("--captures <dir>", "directory for the files of `@lab capture`", "out");
  addCaptureOptions(command, requirePayloadFile).action(
    async (file: string, flags: Omit<ShellOptions, "stream"> & { readonly stream?: string }) => {
      const { openShell } = await import("../prompt/shell.ts");
      const options = { ...flags, stream: await streamOutput(flags.stream, file) };
      context.status = await openShell(file, options, context.terminal);
    },
  );
}
