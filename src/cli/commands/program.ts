/** Assembles the program from the definitions of its commands. */

import { join } from "node:path";
import { Command, Help } from "commander";
import { wrapError } from "../../util/wrap.ts";
import { PACKAGE_ROOT, packageVersion } from "../package-root.ts";
import { watchTypedLine } from "../typed-line.ts";
import type { CommandContext } from "./common.ts";
import { quotingAdvice } from "./quoting.ts";
import { handleRepeats } from "./repeats.ts";
import { claimStandardOutput } from "./standard-output.ts";

export type Definition = (program: Command, context: CommandContext) => void;

const DESCRIPTION = `A packet-level emulator of Docker Swarm, Kubernetes and Linux networking.

Run a benchmark:
  How fast is a path?              meshwire bench lab.md
Open a capture in Wireshark:
  What do the packets look like?   meshwire wireshark lab.md
Check NAT and cross-datacenter edge cases:
  Will a connection survive NAT?   meshwire check lab.md --to HOST:PORT
  Does my multi-site cluster work? meshwire check lab.md

A lab file is a Markdown file that describes machines and the commands to run on
them. \`meshwire new lab.md\` writes one to start from.`;

/** The heading of the commands that few users type. `--help` lists only their names, on the same line. */
export const RARE_COMMANDS = "Other commands:";

/** `groups` has the commands under each heading of `--help`. */
export function programOf(
  groups: Readonly<Record<string, readonly Definition[]>>,
  context: CommandContext,
): Command {
  const program: Command = new Command("meshwire")
    .description(DESCRIPTION)
    .addHelpText("after", `\nThe manual starts at:\n  ${join(PACKAGE_ROOT, "src", "docs", "README.md")}`)
    .version(packageVersion())
    .exitOverride()
    .configureHelp({
      // With their arguments, the commands would leave no room for the summaries.
      subcommandTerm: (command) => command.name(),
      // Every switch is off by default, so the help need not repeat that.
      optionDescription: (option) => new Help().optionDescription(option).replace(" (default: false)", ""),
      formatItemList: (heading, items, helper) => {
        if (heading !== RARE_COMMANDS) return new Help().formatItemList(heading, items, helper);
        const rare = program.commands.filter((command) => command.helpGroup() === heading);
        return [`${helper.styleTitle(heading)} ${rare.map((command) => command.name()).join(", ")}`, ""];
      },
    })
    .configureOutput({
      writeErr: (text) => context.terminal.err(text),
      outputError: usageErrorWriter("meshwire"),
    });
  for (const [heading, commands] of Object.entries(groups)) {
    program.commandsGroup(heading);
    for (const add of commands) add(program, context);
  }
  program.commandsGroup("Help:").helpCommand("help [command]", "show the options of a command");
  for (const command of program.commands) {
    handleRepeats(command, context.terminal);
    command.hook("preAction", () => claimStandardOutput(command, context));
    watchTypedLine(command, (line) => {
      context.line = line;
    });
    command.configureOutput({
      outputError: usageErrorWriter(`meshwire ${command.name()}`, () => quotingAdvice(command)),
    });
  }
  return program;
}

/** Returns a function that prints an error of commander, with a pointer to the help of `command`. */
function usageErrorWriter(
  command: string,
  advice: () => string | null = () => null,
): (text: string, write: (text: string) => void) => void {
  return (text, write) => {
    const message = text
      .replace(/^error: /, "")
      .trim()
      .replace(/\.?\s*\n\s*/g, " ");
    write(`${wrapError(`meshwire: ${message.replace(/\.$/, "")} (see ${command} --help)`)}\n`);
    const hint = advice();
    if (hint !== null) write(`${hint}\n`);
  };
}
