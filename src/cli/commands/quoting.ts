/** Recognizes a machine's command whose quotes are missing or wrong, so that meshwire took its words for its own. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { userWord } from "../../util/user-shell.ts";

/** Returns advice if an unknown option follows a word that is no file, as in `trace lab.md curl -s URL`. */
export function quotingAdvice({ registeredArguments, args }: Command): string | null {
  if (registeredArguments.at(-1)?.name() !== "files-and-command") return null;
  // Commander has removed the options that it knows.
  const option = args.findIndex((word) => word.startsWith("-"));
  const program = args.findIndex((word) => !existsSync(word));
  if (program < 1 || option <= program || !/^[\w-]+$/.test(args[program])) return null;
  return `Quote the command, as in ${userWord(`${args[program]} ${args[option]} ...`)}.`;
}

/** Returns a line of advice if the shell has passed single quotes on, or else "". */
export function singleQuoteAdvice(argv: readonly string[]): string {
  const areKept = process.platform === "win32" && argv.some((word) => /^([\w-]+=)?'/.test(word));
  return areKept ? "cmd.exe does not read single quotes. Use double quotes.\n" : "";
}
