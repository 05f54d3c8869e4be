/** Formats the sections of a lab whose commands people read, edit and paste into a shell. */

import { MAX_COMMAND_LINES } from "../../lab/file/block.ts";
import { wrap } from "../../util/wrap.ts";

export const consoleBlock = (...lines: string[]): string => ["```console", ...lines, "```"].join("\n");

export const paragraph = (text: string): string => wrap(text, "");

export const section = (title: string, ...parts: string[]): string => [`## ${title}`, ...parts].join("\n\n");

/**
 * Returns the command that writes a here-document to a file, and fails if the file exists. A file that `hasSecret` is
 * readable only by its owner, and the shell expands its lines, so that they can read the secret from another file.
 */
export function fileCommand(
  machine: string,
  path: string,
  lines: readonly string[],
  hasSecret: boolean = false,
): string {
  const start = hasSecret ? `(umask 077; set -C; cat > ${path}) <<EOF` : `(set -C; cat > ${path}) <<'EOF'`;
  // Continuation prompts hinder pasting, but a lab file needs them for a very long command.
  const prompt = lines.length < MAX_COMMAND_LINES ? "" : "> ";
  return [`${machine}$ ${start}`, ...[...lines, "EOF"].map((line) => (prompt + line).trimEnd())].join("\n");
}
