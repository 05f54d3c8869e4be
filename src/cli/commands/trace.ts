/** Defines `meshwire trace`. */

import type { Command } from "commander";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { addLabCommand, type CommandContext, seedOption, setOption } from "./common.ts";
import { type SenderFlags, withSenderOptions } from "./sender.ts";

interface TraceFlags extends SenderFlags {
  readonly seed?: number;
  readonly set?: ParameterValues;
  readonly verbose: boolean;
  readonly table: boolean;
  readonly json?: string;
}

export function addTrace(program: Command, context: CommandContext): void {
  withSenderOptions(addLabCommand(program, "trace"))
    .summary("trace a command's packets hop by hop")
    .description("Run a lab file, then run one more command and trace its packets hop by hop.")
    .usage("[options] <files...> <command>")
    .argument("<files-and-command...>", "one lab file or node dumps, then the command in quotes")
    .addOption(seedOption())
    .addOption(setOption())
    .option("-v, --verbose", "print every frame on every interface, with the rules that it matched", false)
    .option("--table", "print the first request and its reply as a table", false)
    .option("--json <file>", "also write the packets' journeys as JSON")
    .action(async (words: string[], flags: TraceFlags) => {
      const { traceCommand } = await import("../trace/trace.ts");
      context.seed = flags.seed ?? null;
      context.status = traceCommand(words, { ...flags, seed: flags.seed ?? null }, context.terminal);
    });
}
