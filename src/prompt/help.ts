/** The syntax and help text of the commands that `meshwire shell` handles itself. */

export const PROMPT_COMMANDS = {
  trace: { usage: "trace [-v|--table] COMMAND", summary: "run a command and trace its packets hop by hop" },
  check: {
    usage: "check [--to HOST:PORT] ...",
    summary: "probe the cluster, or find the limits of one path",
  },
  reach: { usage: "reach [--to MACHINE] ...", summary: "list the ports that this machine can reach" },
  report: { usage: "report FILE", summary: "write an HTML report to a file on your computer" },
  history: { usage: "history [COUNT]", summary: "list the commands typed, or the last COUNT" },
  help: { usage: "help", summary: "print this help" },
} as const;

export type PromptCommand = keyof typeof PROMPT_COMMANDS;

export const TRACE_OPTIONS: readonly string[] = ["-v", "--verbose", "--table"];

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
