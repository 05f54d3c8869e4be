/** Defines `meshwire web`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { type CommandContext, LAB_FILE_HELP, withExample } from "./common.ts";

function parsePort(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > 65_535)
    throw new InvalidArgumentError("Expected a port from 0 to 65535.");
  return Number(text);
}

export function addWeb(program: Command, context: CommandContext): void {
  withExample(program.command("web"), "my-lab.md")
    .summary("open labs in a browser")
    .description(
      "Serve a site on 127.0.0.1 that runs labs in the browser, with terminals and a live map. Without a lab file, it starts with a gallery of labs.",
    )
    .argument("[lab]", LAB_FILE_HELP)
    .option("--port <n>", "port to listen on; 0 selects a free one (default: 8780)", parsePort)
    .addOption(new Option("--export <dir>", "write the site as static files and exit").conflicts("port"))
    .option("--whole <file...>", "include these files unfiltered; only private keys are replaced")
    .action(async (file: string | undefined, flags: { port?: number; export?: string; whole?: string[] }) => {
      const { runWeb } = await import("../web/web.ts");
      context.status = await runWeb(file, flags, context.terminal);
    });
}
