/** Defines `meshwire collect`. */
import type { Command } from "commander";
import type { CollectPart } from "../../lab/import/collect-script.ts";
import { type CommandContext, withExample } from "./common.ts";

async function probeOf(to: string): Promise<CollectPart> {
  const { parseIp } = await import("../../engine/wire/ip-address.ts");
  const { serverProbe } = await import("../../lab/import/collect-script.ts");
  const { failUsage, parseDestination } = await import("../../questions/ends.ts");
  const { host, port, protocol } = parseDestination(to);
  if (protocol === "udp") failUsage(`--to ${to}: a probe needs a TCP port, because UDP has no handshake`);
  return serverProbe(parseIp(host) ?? failUsage(`--to ${to}: give the server's address, not its name`), port);
}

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
    .option("--to <address:port>", "as --probe, and also test a TCP connection to this server")
    .action(async ({ probe, to }: { probe?: boolean; to?: string }) => {
      const { ORCHESTRATORS } = await import("../../lab/registry.ts");
      const { collectScript } = await import("../../lab/import/collect-script.ts");
      const parts = ORCHESTRATORS.map(({ dumps }) => dumps);
      context.terminal.out(
        to === undefined ? collectScript(parts, probe) : collectScript([...parts, await probeOf(to)], true),
      );
    });
}
