/** Defines `meshwire check`. */
import type { Command } from "commander";
import type { CheckOptions } from "../check/check.ts";
import { addLabCommand, type CommandContext, familyOption, seedOption, setOption } from "./common.ts";

export function addCheck(program: Command, context: CommandContext): void {
  addLabCommand(program, "check")
    .summary("find network problems in a cluster")
    .description(
      "Find network problems between the nodes of a swarm or a Kubernetes cluster: blocked ports, MTU mismatches, stale overlay entries, overlapping subnets and broken Services. For a dumped host without a cluster, list the exposed ports. The exit status is 1 if there is a problem, and 2 if that is undecided.",
    )
    .argument("<files...>", "one lab file, or node dumps made with `meshwire collect`")
    .option("--entrance <devices>", "for a host, as in `reach`")
    .option("--public-address <public[=private]>", "for a host, as in `reach`")
    .addOption(familyOption("probe published or exposed ports in one IP family (default: both)"))
    .addOption(seedOption())
    .addOption(setOption())
    .option("--json <file>", "also write the problems as JSON")
    .action(async (files: string[], flags: Partial<CheckOptions>) => {
      const { checkFiles } = await import("../check/check.ts");
      context.status = checkFiles(files, { ...flags, seed: flags.seed ?? null }, context.terminal);
    });
}
