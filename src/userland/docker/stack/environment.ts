/**
 * Builds the environment of a stack service from `env_file` and `environment` (cli/compose/loader
 * resolveEnvironment).
 */
import { keyValue } from "../../command/key-value.ts";
import type { DockerContext } from "../command.ts";
import { readFile, readLines } from "../local-files.ts";
import type { ComposeFile } from "./compose-file.ts";
import { type Dict, dictOf, textsOf } from "./normalise.ts";

/**
 * Reads a file that the Compose file refers to. If it is missing, prints a notice that ends in `what` and
 * returns null, so that the deployment continues.
 */
export function stackFile(
  name: string,
  what: string,
  { dir }: ComposeFile,
  { tool }: DockerContext,
): string | null {
  const path = name.startsWith("/") ? name : dir + name;
  const text = readFile(path, { tool });
  if (text === null) tool.printError?.(`meshwire: ${path} not found: ${what}\n`);
  return text;
}

/**
 * Returns `NAME=VALUE` entries sorted by name. An empty or missing value is taken from the client's
 * environment.
 */
export function environmentOf(service: Dict, file: ComposeFile, context: DockerContext): string[] {
  const { tool } = context;
  const result = new Map<string, string | null>();
  const add = (name: string, value: string | null = null): void => {
    const own = value === null || value === "" ? tool.env?.get(name) : undefined;
    result.set(name, own ?? value);
  };
  for (const name of textsOf(service.env_file)) {
    if (stackFile(name, "its variables are not set", file, context) === null) continue;
    for (const line of readLines(name.startsWith("/") ? name : file.dir + name, context))
      add(...keyValue(line));
  }
  for (const [name, value] of Object.entries(dictOf(service.environment))) add(name, value as string | null);
  return [...result]
    .map(([name, value]) => (value === null ? name : `${name}=${value}`))
    .sort((a, b) => (a.split("=")[0] < b.split("=")[0] ? -1 : 1));
}
