/** The syntax and help text of the commands that `meshwire shell` handles itself. */

import { QUESTIONS } from "../questions/index.ts";

export const PROMPT_QUESTIONS = QUESTIONS.filter(({ help }) => help.prompt !== undefined);

export const PROMPT_COMMANDS: Readonly<Record<string, { readonly usage: string; readonly summary: string }>> =
  {
    trace: { usage: "trace [-v|--table] COMMAND", summary: "run a command and trace its packets hop by hop" },
    ...Object.fromEntries(PROMPT_QUESTIONS.map(({ name, help }) => [name, help.prompt!])),
    report: { usage: "report FILE", summary: "write an HTML report to a file on your computer" },
    history: { usage: "history [COUNT]", summary: "list the commands typed, or the last COUNT" },
    help: { usage: "help", summary: "print this help" },
  };

const row = (usage: string, summary: string): string => `  ${usage.padEnd(28)}${summary}`;

export const HELP = [
  "Machines and time:",
  row("@MACHINE", "switch to another machine"),
  row("@MACHINE COMMAND", "run one command on another machine"),
  row("@lab [COMMAND]", "use the lab console: wait, capture, cut, crash ..."),
  row("@lab help", "list the console commands"),
  row("@freeze, @thaw", "pause or resume virtual time between commands"),
  "",
  "Commands:",
  ...Object.values(PROMPT_COMMANDS).map(({ usage, summary }) => row(usage, summary)),
  "",
  "Keys:",
  row("Tab", "complete commands, options and names"),
  row("Ctrl-C", "interrupt the command, or clear the line"),
  row("Ctrl-D, exit", "exit the innermost shell, and finally the lab"),
  "",
].join("\n");
