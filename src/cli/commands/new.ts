/** Defines `meshwire new`. */
import { type Command, Option } from "commander";
import type { TemplateName } from "../new/new.ts";
import { type CommandContext, withExample } from "./common.ts";

export function addNew(program: Command, context: CommandContext): void {
  withExample(program.command("new"), "my-lab.md --from stack.yml")
    .summary("create a lab file from a template or your files")
    .description(
      "Create a lab file with a two-node swarm, a service and a client, or one that deploys your own files.",
    )
    .argument("<file>", "file to create, such as my-lab.md")
    .addOption(
      new Option(
        "--template <name>",
        "swarm for one LAN, or sites for a cloud and a home joined by WireGuard",
      )
        .choices(["swarm", "sites"] satisfies TemplateName[])
        .default("swarm"),
    )
    .addOption(
      new Option(
        "--from <path>",
        "a stack file, or a file or directory of Kubernetes manifests; - for standard input",
      ).conflicts("template"),
    )
    .action(async (file: string, { template, from }: { template: TemplateName; from?: string }) => {
      if (from !== undefined) {
        const { createLabFrom } = await import("../new/from.ts");
        context.status = createLabFrom(file, from, context.terminal);
        return;
      }
      const { createLabFile } = await import("../new/new.ts");
      context.status = createLabFile(file, template, context.terminal);
    });
}
