/** Defines `meshwire check`. */
import type { Command } from "commander";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { addLabCommand, type CommandContext, familyOption, seedOption, setOption } from "./common.ts";

export function addCheck(program: Command, context: CommandContext): void {
  addLabCommand(program, "check")
    .summary("find network problems in a cluster")
    .description(
      "Find network problems between the nodes of a swarm or a Kubernetes cluster: blocked ports, MTU mismatches, stale overlay entries, overlapping subnets and broken Services. For a dumped host without a cluster, list the exposed ports. The exit status is 1 if there is a problem, and 2 if that is undecided.",
    )
    .argument("<files...>", "one lab file, or node dumps made with `meshwire collect`")
    .addOption(familyOption())
    .addOption(seedOption())
    .addOption(setOption())
    .option("--json <file>", "also write the problems as JSON")
    .action(
      async (
        files: string[],
        flags: { seed?: number; set?: ParameterValues; json?: string; family?: "ipv4" },
      ) => {
        const { checkFiles } = await import("../check/check.ts");
        context.status = checkFiles(files, { ...flags, seed: flags.seed ?? null }, context.terminal);
      },
    );
}
