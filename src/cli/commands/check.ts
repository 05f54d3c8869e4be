/** Defines `meshwire check`. */
import type { Command } from "commander";
import type { CheckOptions } from "../check/check.ts";
import { addLabCommand, type CommandContext, familyOption, seedOption, setOption } from "./common.ts";

export function addCheck(program: Command, context: CommandContext): void {
  addLabCommand(program, "check")
    .summary("find network problems in a cluster or on one path")
    .description(
      "Find network problems between the nodes of a swarm or a Kubernetes cluster: blocked ports, MTU mismatches, stale overlay entries, overlapping subnets and broken Services. For a dumped host without a cluster, list the exposed ports. With --from and --to, measure the limits of one path instead: the client address, large transfers, idle timeouts, capacities and loss of state. The exit status is 1 if there is a problem, and 2 if that is undecided or the input is invalid.",
    )
    .argument("<files...>", "one lab file, or node dumps made with `meshwire collect`")
    .option("--from <machine[/netns]>", "the client of the path (default: for dumps, `outside`)")
    .option("--to <address:port[/udp]>", "the server of the path; a name also works")
    .option("--min-idle <time>", "fail unless a connection survives this idle time, such as 10m")
    .option("--min-connections <n>", "fail unless the client can hold this many connections")
    .option("--min-rate <n>", "fail unless the path sustains this many new connections per second")
    .option("--keeps-address", "fail unless the server sees the client's address")
    .option("--entrance <devices>", "for a dumped host, also probe through these interfaces, such as wg0")
    .option(
      "--public-address <public[=private]>",
      "for a dumped host, its public address, if its provider translates it (1:1 NAT)",
    )
    .addOption(familyOption("probe published or exposed ports in one IP family (default: both)"))
    .addOption(seedOption())
    .addOption(setOption())
    .option("--json <file>", "also write the result as JSON")
    .action(async (files: string[], flags: Partial<CheckOptions>) => {
      const { checkFiles } = await import("../check/check.ts");
      context.status = checkFiles(files, { ...flags, seed: flags.seed ?? null }, context.terminal);
    });
}
