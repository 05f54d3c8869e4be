/** Defines `meshwire collect`. */
import type { Command } from "commander";
import { type CommandContext, withExample } from "./common.ts";

export function addCollect(program: Command, context: CommandContext): void {
  withExample(program.command("collect"), "| ssh server sudo sh > server.dump")
    .summary("print a script that saves a host's network configuration")
    .description(
      "Print a shell script that dumps the network configuration of a real node. Save the script, run it there as root, and pass the dump to `check`, `reach`, `explain` or `trace`, or name it under `import:` in a lab file.",
    )
    .option(
      "--probe",
      "also send test packets to the cluster's other nodes, so that `check` finds faults between them",
    )
    .action(async ({ probe }: { probe?: boolean }) => {
      const { ORCHESTRATORS } = await import("../../lab/registry.ts");
      const { collectScript } = await import("../../lab/import/collect-script.ts");
      context.terminal.out(
        collectScript(
          ORCHESTRATORS.map(({ dumps }) => dumps),
          probe,
        ),
      );
    });
}
