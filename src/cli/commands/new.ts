/** Defines `meshwire new`. */

import { type Command, Option } from "commander";
import { GATEWAYS_HELP } from "../../generate/sites/kinds.ts";
import type { SitesOptions } from "../../generate/sites/lab-text.ts";
import { UsageError } from "../../util/errors.ts";
import type { TemplateName } from "../new/new.ts";
import { type CommandContext, withExample } from "./common.ts";
import { listOption } from "./repeats.ts";

interface NewOptions extends Omit<SitesOptions, "site"> {
  readonly template: TemplateName;
  readonly from?: string[];
  readonly unfiltered?: boolean;
  readonly site?: string[];
}

function addSiteOptions(command: Command): Command {
  return command
    .addOption(
      listOption(
        "--site <gateway[:nodes]>",
        "the gateway of a site and its number of nodes, such as aws-sg:2 (repeatable)",
      ).conflicts("template"),
    )
    .addOption(
      new Option("--cluster <kind>", "the orchestrator for --site; --from selects it by its files")
        .choices(["swarm", "k3s"] satisfies SitesOptions["cluster"][])
        .default("swarm"),
    )
    .addOption(
      new Option("--connect <how>", "how the nodes of --site reach each other")
        .choices(["direct", "wireguard", "ipsec"] satisfies SitesOptions["connect"][])
        .default("direct"),
    )
    .addOption(
      listOption(
        "--rtt <pairs>",
        "round trips between sites, or from the client, such as a-b=90ms,client-a=5ms (default: 20ms)",
      ),
    );
}

export function addNew(program: Command, context: CommandContext): void {
  const command = withExample(
    program.command("new").addHelpText("after", GATEWAYS_HELP),
    "my-lab.md --from stack.yml\n  meshwire new dc.md --site aws-sg:2 --site home:2 --connect wireguard",
  )
    .summary("create a lab file from a template, sites or your files")
    .description(
      "Create a lab file, by default with a two-node swarm, a service and a client. --site builds a cluster across your sites. --from deploys your own stack or manifests, also across --site, or copies real machines from their dumps and repeats the requests that failed in their captures.",
    )
    .argument("<file>", "file to create, such as my-lab.md")
    .addOption(
      new Option("--template <name>", "one LAN (swarm), or a cloud and a home joined by WireGuard (sites)")
        .choices(["swarm", "sites"] satisfies TemplateName[])
        .default("swarm"),
    )
    .addOption(
      listOption(
        "--from <path>",
        "a stack file (repeat it to merge several), a file or directory of Kubernetes manifests, beside them a capture that measures their calls, or a directory of dumps (NAME.dump) and captures (NAME.pcap); - for standard input",
      ).conflicts("template"),
    )
    .option("--unfiltered", "with --from: declare that tcpdump ran without a filter");
  addSiteOptions(command).action(async (file: string, options: NewOptions) => {
    const { template, from, site, unfiltered = false, ...design } = options;
    if (unfiltered && from === undefined)
      throw new UsageError("--unfiltered needs --from with a directory of dumps and captures", 2);
    const stray = ["cluster", "connect", "rtt"].find((name) => command.getOptionValueSource(name) === "cli");
    if (site === undefined && stray !== undefined)
      throw new UsageError(`--${stray} needs the sites, as in --site aws-sg:2 --site home:1`, 2);
    if (from !== undefined) {
      const { createLabFrom } = await import("../new/from.ts");
      const cluster = command.getOptionValueSource("cluster") === "cli" ? design.cluster : undefined;
      context.status = createLabFrom(
        file,
        from,
        context.terminal,
        unfiltered,
        site && { ...design, site, cluster },
      );
      return;
    }
    const { createLabFile, createSitesLab } = await import("../new/new.ts");
    context.status =
      site === undefined
        ? createLabFile(file, template, context.terminal)
        : createSitesLab(file, { ...design, site }, context.terminal);
  });
}
