/**
 * Builds the command line parser. A question defines its own options and help. Each other command has a file in this
 * directory, and imports its implementation only when it runs.
 */

import { join } from "node:path";
import { Command, Help } from "commander";
import { QUESTIONS } from "../../questions/index.ts";
import type { Question } from "../../questions/question.ts";
import { OK } from "../failure.ts";
import { processTerminal } from "../io/terminal.ts";
import { PACKAGE_ROOT, packageVersion } from "../package-root.ts";
import { watchTypedLine } from "../typed-line.ts";
import { addBench } from "./bench.ts";
import { addCheck } from "./check.ts";
import { addCollect } from "./collect.ts";
import type { CommandContext } from "./common.ts";
import { addExtcap } from "./extcap.ts";
import { addLive } from "./live.ts";
import { addLoad } from "./load.ts";
import { addNew } from "./new.ts";
import { addPcap } from "./pcap.ts";
import { addQuestion } from "./question.ts";
import { addDiff, addReach } from "./reach.ts";
import { handleRepeats } from "./repeats.ts";
import { addRun } from "./run.ts";
import { addShell } from "./shell.ts";
import { addStitch } from "./stitch.ts";
import { addSweep, addWorker } from "./sweep.ts";
import { addWeb } from "./web.ts";
import { addWireshark } from "./wireshark.ts";

type Definition = (program: Command, context: CommandContext) => void;

/** The questions for which the program does more than start one lab: it reads rule files, writes a report, or uses threads. */
const OWN_DEFINITIONS: Readonly<Record<string, Definition>> = {
  check: addCheck,
  reach: addReach,
  bench: addBench,
  load: addLoad,
};

const questions = (group: Question["help"]["group"]): Definition[] =>
  QUESTIONS.filter(({ help }) => help.group === group).map(
    (question) =>
      OWN_DEFINITIONS[question.name] ?? ((program, context) => addQuestion(question, program, context)),
  );

/** The commands by job, in the order in which `--help` lists them. */
const COMMANDS: Readonly<Record<string, readonly Definition[]>> = {
  "Build and run labs:": [addNew, addRun, addShell, addWeb, addLive],
  "Find out why a request fails:": questions("find"),
  "Examine your own servers:": [addCollect, ...questions("servers"), addDiff],
  "Measure and compare:": [...questions("measure"), addSweep, addWorker],
  "Read captures:": [addStitch, ...questions("captures"), addWireshark, addExtcap, addPcap],
};

/** Returns the program with all commands. A caller that only reads their definitions needs no context. */
export function buildProgram(
  context: CommandContext = { terminal: processTerminal(), status: OK, seed: null },
): Command {
  const program = new Command("meshwire")
    .description(
      "A packet-level emulator of Docker Swarm, Kubernetes and Linux networking. A lab file is a Markdown file that describes machines and the commands to run on them. To start, run `meshwire new my-lab.md` and then `meshwire run my-lab.md`.",
    )
    .addHelpText("after", `\nThe manual starts at:\n  ${join(PACKAGE_ROOT, "src", "docs", "README.md")}`)
    .version(packageVersion())
    .exitOverride()
    .configureHelp({
      // With their arguments, the commands would leave no room for the summaries.
      subcommandTerm: (command) => command.name(),
      // Every switch is off by default, so the help need not repeat that.
      optionDescription: (option) => new Help().optionDescription(option).replace(" (default: false)", ""),
    })
    .configureOutput({ outputError: usageErrorWriter("meshwire") });
  for (const [heading, commands] of Object.entries(COMMANDS)) {
    program.commandsGroup(heading);
    for (const add of commands) add(program, context);
  }
  program.commandsGroup("Help:").helpCommand("help [command]", "show the options of a command");
  for (const command of program.commands) {
    handleRepeats(command, context.terminal);
    watchTypedLine(command, (line) => {
      context.line = line;
    });
    command.configureOutput({ outputError: usageErrorWriter(`meshwire ${command.name()}`) });
  }
  return program;
}

/** Returns a function that prints an error of commander on one line, with a pointer to the help of `command`. */
function usageErrorWriter(command: string): (text: string, write: (text: string) => void) => void {
  return (text, write) => {
    const message = text
      .replace(/^error: /, "")
      .trim()
      .replace(/\.?\s*\n\s*/g, " ");
    write(`meshwire: ${message.replace(/\.$/, "")} (see ${command} --help)\n`);
  };
}
