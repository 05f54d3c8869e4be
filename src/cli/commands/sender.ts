/** The options of `explain`, `trace` and `load` that say who sends the request. */

import type { Command } from "commander";
import type { SurroundingOptions } from "../../lab/import/surroundings.ts";

export interface SenderFlags extends SurroundingOptions {
  readonly from?: string;
}

export const withSenderOptions = (command: Command, action = "run the command in"): Command =>
  command
    .option(
      "--from <machine[/netns]>",
      `machine or namespace to ${action}; required for a lab file (default: for dumps, \`outside\`, a client that meshwire adds)`,
    )
    .option("--source <address>", "for dumps, the source address of `outside`")
    .option("--entrance <device>", "for dumps, the interface on which the packets of `outside` arrive")
    .option(
      "--public-address <public[=private]>",
      "for dumps, a host's public address, if its provider translates it (1:1 NAT)",
    );
