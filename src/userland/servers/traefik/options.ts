/**
 * Traefik's static configuration, from a file, or else command-line flags, or else environment variables
 * (pkg/cli, cmd/traefik).
 */

import { parse as parseToml, TomlError } from "smol-toml";
import { parseDocument } from "yaml";
import { TRAEFIK_FILES } from "../../../host/container/main-program.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import { UsageError } from "../../../util/errors.ts";
import { aliasProblem, yamlLengthProblem } from "../../../util/yaml-limits.ts";
import { FLAG_FIELDS, fieldErrors } from "./fields.ts";
import { at, entriesAt, put, type Tree, treeOf } from "./tree.ts";

/** Parses a version 1 entry point such as `Name:http Address::80`. */
function oldEntryPoint(root: Record<string, Tree>, text: string): void {
  const fields = new Map(
    text
      .replace(/^['"]|['"]$/g, "")
      .split(/\s+/)
      .map((field) => {
        const [name] = field.split(":", 1);
        return [name.toLowerCase(), field.slice(name.length + 1)] as const;
      }),
  );
  const name = fields.get("name") ?? "http";
  put(root, `entrypoints.${name}.address`, fields.get("address") ?? ":80");
  if (fields.has("tls")) put(root, `entrypoints.${name}.tls`, "true");
  for (const [i, pair] of (fields.get("tls")?.match(/[^;]+/g) ?? []).entries()) {
    const [certificate, key = ""] = pair.split(",");
    put(root, `entrypoints.${name}.tls.certificates[${i}].certfile`, certificate);
    put(root, `entrypoints.${name}.tls.certificates[${i}].keyfile`, key);
  }
  const to = fields.get("redirect.entrypoint");
  if (to !== undefined) put(root, `entrypoints.${name}.http.redirections.entrypoint.to`, to);
}

/** Parses flags of the forms `--a.b=c`, `--a.b c` and `--a.b`. */
function parseFlags(argv: readonly string[]): Record<string, Tree> {
  const root: Record<string, Tree> = {};
  for (let i = 0; i < argv.length; i++) {
    const found = /^--?([^=]+)(?:=([\s\S]*))?$/.exec(argv[i]);
    if (found === null) continue;
    const next = argv[i + 1];
    const value = found[2] ?? (next === undefined || next.startsWith("-") ? "true" : argv[++i]);
    if (found[1].toLowerCase() === "entrypoints") oldEntryPoint(root, value);
    else put(root, found[1], value);
  }
  return root;
}

/**
 * Parses a TOML or YAML configuration file, according to its extension. Throws UsageError if it is invalid.
 */
export function readTree(name: string, text: string): Tree {
  try {
    return treeOf(/\.toml$/i.test(name) ? parseToml(text) : parseYaml(text));
  } catch (error) {
    if (!(error instanceof TomlError || error instanceof UsageError)) throw error;
    throw new UsageError(`command traefik error: ${name}: ${error.message.split("\n")[0]}`, 1);
  }
}

/** Throws UsageError. */
function parseYaml(text: string): unknown {
  const tooLong = yamlLengthProblem(text);
  if (tooLong !== null) throw new UsageError(tooLong);
  const document = parseDocument(text, { logLevel: "error" });
  const problem = document.errors.at(0)?.message ?? aliasProblem([document]);
  if (problem !== null) throw new UsageError(problem);
  try {
    return document.toJS({ maxAliasCount: -1 });
  } catch (error) {
    // An alias without an anchor, such as an unquoted `*.example.com`.
    throw new UsageError((error as Error).message);
  }
}

export function staticOptions(
  argv: readonly string[],
  env: ReadonlyMap<string, string>,
  files: Pick<Files, "get">,
): Tree {
  const fields = parseFlags(argv);
  const named = String(fields.configfile ?? "");
  for (const name of named === "" ? TRAEFIK_FILES : [named]) {
    const text = files.get(name);
    if (text !== undefined && text.trim() !== "") return readTree(name, text);
  }
  // Version 1 has no `providers`, and many other flags.
  const [error] = fields.providers === undefined ? [] : fieldErrors(fields, FLAG_FIELDS);
  if (error !== undefined)
    throw new UsageError(`command traefik error: failed to decode configuration from flags: ${error}`, 1);
  if (argv.length > 0) return fields;
  const root: Record<string, Tree> = {};
  for (const [name, value] of env)
    if (name.startsWith("TRAEFIK_"))
      put(root, name.slice("TRAEFIK_".length).replaceAll("_", ".").toLowerCase(), value);
  return root;
}

/** Reports whether a provider needs the API of Docker or Kubernetes, which only the model can read. */
export const readsOrchestrator = (options: Tree): boolean =>
  at(options, "docker") !== undefined ||
  entriesAt(options, "providers").some(
    ([name, value]) => /^(?:docker|swarm|kubernetes)/.test(name) && value !== "false",
  );
