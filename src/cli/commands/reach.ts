/** Defines `meshwire reach` and `meshwire diff`. */

import { type Command, Option } from "commander";
import type { DiffFlags, ReachFlags } from "../reach/reach.ts";
import { addLabCommand, type CommandContext, familyOption, seedOption, setOption } from "./common.ts";

function withQueryOptions(command: Command): Command {
  return command
    .option(
      "--from <machine[/netns]>",
      "the sender; required for a lab file (default: for dumps and rule files, `outside`, which stands for other hosts)",
    )
    .option("--to <addresses>", "destinations or machines (default: every other address in the lab)")
    .option("--ports <ports>", "destination ports, such as 22,8000-8010 (default: 1-65535)")
    .addOption(new Option("--protocol <name>", "examine only one protocol").choices(["tcp", "udp"]))
    .option(
      "--source <addresses>",
      "sources, such as 10.0.0.0/8 or any (default: the sender's address; from outside, neighbours and a remote client)",
    )
    .option("--source-ports <ports>", "source ports (default: 32768-60999; from outside, all)")
    .addOption(familyOption())
    .option(
      "--entrance <devices>",
      "for dumps, also probe through these interfaces, such as wg0; for a rule file, only these",
    )
    .option(
      "--public-address <public[=private]>",
      "for dumps, a host's public address, if its provider translates it (1:1 NAT)",
    )
    .option("--all", "also list the closed, dropped and rejected ports")
    .addOption(seedOption())
    .addOption(setOption())
    .option("--json <file>", "also write all rows as JSON");
}

export function addReach(program: Command, context: CommandContext): void {
  withQueryOptions(addLabCommand(program, "reach"))
    .summary("list the ports that a machine can reach")
    .description(
      "List what happens to every new TCP and UDP connection from one machine or namespace, and which rule decides. The exit status is 1 if an assertion fails, and 2 if it is undecided.",
    )
    .argument(
      "<files...>",
      "a lab file, a rule file (from iptables-save or nft), or dumps made with `meshwire collect`; - is standard input",
    )
    .option("--only-open <ports>", "assert that no other port is open, such as 22/tcp,443/tcp or none")
    .option("--open <ports>", "assert that these ports are open")
    .option(
      "--shadowed",
      "list the rules that would match these connections if an earlier rule did not decide first",
    )
    .action(async (files: string[], flags: ReachFlags) => {
      const { reachFiles } = await import("../reach/reach.ts");
      context.status = reachFiles(files, flags, context.terminal);
    });
}

export function addDiff(program: Command, context: CommandContext): void {
  withQueryOptions(addLabCommand(program, "diff"))
    .summary("show which connections a change opens or blocks")
    .description(
      "Compare what happens to every new TCP and UDP connection in two labs, or in one lab before and after some commands. The exit status is 1 if anything changes, and 2 if that is undecided.",
    )
    .argument("<before>", "a lab file, a rule file, a dump, or a directory of dumps")
    .argument("[after]", "the changed version; not needed with --run")
    .option(
      "--run <command>",
      "make the change with a command, given as 'MACHINE$ COMMAND' (repeatable)",
      (command: string, earlier: string[] = []) => [...earlier, command],
    )
    .action(async (before: string, after: string | undefined, flags: DiffFlags) => {
      const { diffFiles } = await import("../reach/reach.ts");
      context.status = diffFiles(before, after, flags, context.terminal);
    });
}
