/** The differences between the major versions of Traefik. */
import type { Machine } from "../../../host/machine.ts";
import { UsageError } from "../../../util/errors.ts";
import type { RuleSyntax } from "./rule.ts";
import { at, type Tree, textAt } from "./tree.ts";

/** The options that tell the versions apart, each with the versions that accept it. */
const VERSIONS: readonly (readonly [option: string, versions: readonly number[]])[] = [
  ["providers.swarm", [3]],
  ["core", [3]],
  ["providers.docker.swarmmode", [2]],
  ["providers", [3, 2]],
  ["docker", [1]],
];

const usedIn = (options: Tree): typeof VERSIONS =>
  VERSIONS.filter(([option]) => at(options, ...option.split(".")) !== undefined);

/** Returns the options that a major version does not have. */
const foreignOptions = (options: Tree, version: number): string[] =>
  usedIn(options).flatMap(([option, versions]) => (versions.includes(version) ? [] : option));

/**
 * Returns the major version: that of the image's tag, or else the latest that accepts the options. Throws UsageError if
 * that version does not start with them.
 */
export function majorVersion(
  tagged: string | undefined,
  options: Tree,
  { kernel, proxyDoubts }: Machine,
): number {
  const version = tagged === undefined ? (usedIn(options)[0]?.[1][0] ?? 3) : Number.parseInt(tagged, 10);
  const [foreign] = foreignOptions(options, version);
  // Without a tag, a real node pulls the latest version.
  const real = tagged === undefined ? 3 : version;
  for (const option of foreignOptions(options, real)) {
    const what = `Traefik ${real} rejects the option ${option}${real === version ? "" : ", which the lab accepts"}`;
    const remedy = "use the syntax of that version, or another image tag";
    proxyDoubts.set(what, { kind: "not-modelled", what, remedy });
  }
  if (foreign !== undefined)
    throw new UsageError(`command traefik error: version ${version} does not have the option ${foreign}`, 1);
  if (tagged === undefined && version < 3)
    kernel.notes.add(
      `Traefik on ${kernel.name} runs as version ${version}, because version 3 rejects the option ${foreignOptions(options, 3)[0]}; give its image a tag`,
    );
  return version;
}

/** Returns the function that selects the syntax of a router's rule. Throws UsageError for an unknown default. */
export function ruleSyntaxes(version: number, options: Tree): (router: Tree) => RuleSyntax {
  const fallback = textAt(options, "core", "defaultrulesyntax") || "v3";
  if (fallback !== "v2" && fallback !== "v3")
    throw new UsageError(
      `command traefik error: unsupported default rule syntax configuration: "${fallback}"`,
      1,
    );
  return (router) => (version < 3 || (textAt(router, "rulesyntax") || fallback) === "v2" ? "v2" : "v3");
}
