/** Access to files on the client's machine, by absolute path or relative to the working directory. */

import { absolutePath, HOME } from "../../host/fs/paths.ts";
import { WorkingFiles } from "../../host/fs/working-files.ts";
import { UsageError } from "../../util/errors.ts";
import type { DockerContext } from "./command.ts";

type Caller = Pick<DockerContext, "tool">;

/** Returns the absolute path of a file, as dockerd requires for a mount source. */
export function absoluteName(name: string, { tool }: Caller): string {
  const { files } = tool;
  const dir = files instanceof WorkingFiles ? files.cwd() : HOME;
  return absolutePath(name.replace(/^~(?=\/|$)/, HOME), dir);
}

/** Returns the contents of a file, or null if it does not exist. `-` and /dev/stdin read standard input. */
export function readFile(name: string, context: Caller): string | null {
  const { tool } = context;
  if (name === "-" || name === "/dev/stdin") return tool.stdin;
  if (name === "/dev/null") return "";
  return tool.files.get(name) ?? tool.files.get(absoluteName(name, context)) ?? null;
}

/**
 * Returns the lines of a file without comments and blank lines. Throws UsageError if the file does not exist.
 */
export function readLines(name: string, context: Caller): string[] {
  const text = readFile(name, context);
  if (text === null) throw new UsageError(`open ${name}: no such file or directory`, 1);
  return settingLines(text);
}

/** Returns the lines of an env or label file, without its comments. */
export function settingLines(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.replace(/\r$/, "").trimStart())
    .filter((line) => line !== "" && !line.startsWith("#"));
}
