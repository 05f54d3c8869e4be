/**
 * Loads version 3 Compose files as `docker stack` does (cli/compose/loader): parses the YAML, interpolates
 * variables, validates the schema and merges multiple files.
 */
import type { ComposeTraits } from "../../../swarm/profile/command-texts.ts";
import type { DockerContext } from "../command.ts";
import { absoluteName, readFile } from "../local-files.ts";
import { composeYaml } from "./compose-yaml.ts";
import { checkDeclared } from "./declared.ts";
import { merged } from "./merge.ts";
import { type Dict, fail, isDict, normaliseService } from "./normalise.ts";
import { COMPOSE } from "./schema.ts";
import { schemaError } from "./schema-check.ts";
import { type Environment, interpolated } from "./variables.ts";

/** Entries of each section, sorted by name. */
type Sections = Readonly<
  Record<"services" | "networks" | "volumes" | "secrets" | "configs", ReadonlyMap<string, Dict>>
>;

export interface ComposeFile extends Sections {
  /** The N of version 3.N. */
  readonly minor: number;
  /** Base directory for relative paths, with a trailing slash. */
  readonly dir: string;
  /** Top-level keys that start with `x-`. */
  readonly extensions: Dict;
  /** The client's warnings about ignored options. */
  readonly warnings: string;
  /** Log messages about deprecated syntax. */
  readonly deprecated: readonly string[];
}

const setOf = (text: string): ReadonlySet<string> => new Set(text.split(" "));

/** Service keys that are ignored with a warning (types.UnsupportedProperties). */
const UNSUPPORTED = setOf(
  "build cgroupns_mode cgroup_parent devices domainname external_links ipc links mac_address network_mode pid privileged restart security_opt shm_size userns_mode",
);
const DEPRECATED: Readonly<Record<string, string>> = {
  container_name: "Setting the container name is not supported.",
  expose:
    "Exposing ports is unnecessary - services on the same network can access each other's containers on any port.",
};
const BY_DEPLOY = "Set resource limits using deploy.resources";
/** Keys from Compose version 2, which are errors in version 3. */
const FORBIDDEN: Readonly<Record<string, string>> = {
  extends: "Support for `extends` is not implemented yet.",
  volume_driver:
    "Instead of setting the volume driver on the service, define a volume using the top-level `volumes` option and specify the driver there.",
  volumes_from:
    "To share a volume between services, define it using the top-level `volumes` option and reference it from each service that shares it using the service-level `volumes` option.",
  cpu_quota: BY_DEPLOY,
  cpu_shares: BY_DEPLOY,
  cpuset: BY_DEPLOY,
  mem_limit: BY_DEPLOY,
  memswap_limit: BY_DEPLOY,
};

/**
 * Reads and merges the Compose files. `interpolates` enables variable substitution. Throws UsageError with
 * the client's message.
 */
export function readCompose(
  names: readonly string[],
  context: DockerContext,
  interpolates = true,
): ComposeFile {
  const { compose } = context.dockerd.fabric.profile.texts;
  const [first] = names;
  const dir = absoluteName(first === "-" ? "stdin" : first, context).replace(/[^/]*$/, "");
  const files = names.map((name) =>
    composeYaml(readFile(name, context) ?? fail(`open ${name}: no such file or directory`), compose),
  );
  return loadCompose(files, compose, interpolates ? (context.tool.env ?? new Map()) : null, dir);
}

/** Like {@link readCompose}, for parsed files. A null `env` leaves variables as they are. */
export function loadCompose(
  files: readonly Dict[],
  compose: ComposeTraits,
  env: Environment | null,
  dir: string,
): ComposeFile {
  const version = versionOf(files[0], compose);
  for (const file of files)
    if (versionOf(file, compose) !== version)
      fail(`version mismatched between two composefiles : ${version} and ${versionOf(file, compose)}`);
  const loaded = files.map((file) => loadFile(file, version, compose.newest, env));
  const minor = Number(version.slice(2));
  const deprecated = loaded.flatMap((file) => checkDeclared(file, minor));
  const section = (key: keyof Sections): Map<string, Dict> => sectionOf(loaded, key, compose);
  return {
    services: section("services"),
    networks: section("networks"),
    volumes: section("volumes"),
    secrets: section("secrets"),
    configs: section("configs"),
    minor,
    dir,
    extensions: Object.fromEntries(
      loaded.flatMap((one) => Object.entries(one).filter(([key]) => key.startsWith("x-"))).sort(),
    ),
    warnings: warningText(files),
    deprecated,
  };
}

function versionOf({ version }: Dict, { unnamed, three }: ComposeTraits): string {
  if (version === undefined || version === "") return unnamed;
  return String(version) === "3" ? three : String(version);
}

/** Interpolates a file, unless `env` is null, and validates the result. */
function loadFile(file: Dict, version: string, newest: number, env: Environment | null): Dict {
  const forbidden = keysOf(file).filter((key) => Object.hasOwn(FORBIDDEN, key));
  if (forbidden.length > 0)
    fail(`Compose file contains unsupported options:\n\n${describeKeys(forbidden, FORBIDDEN)}\n\n`);
  const result = env === null ? file : (interpolated(file, env) as Dict);
  const minor = /^3\.(0|[1-9]\d*)$/.exec(version)?.[1];
  if (minor === undefined || Number(minor) > newest) fail(`unsupported Compose file version: ${version}`);
  const error = schemaError(COMPOSE, result, Number(minor));
  return error === null ? result : fail(error);
}

/** Returns every key that any service uses. */
function keysOf({ services }: Dict): string[] {
  if (!isDict(services)) return [];
  return [...new Set(Object.values(services).flatMap((one) => (isDict(one) ? Object.keys(one) : [])))];
}

function sectionOf(files: readonly Dict[], key: keyof Sections, compose: ComposeTraits): Map<string, Dict> {
  const section = new Map<string, Dict>();
  for (const file of files)
    for (const [name, given] of Object.entries((file[key] as Dict | undefined) ?? {})) {
      const before = section.get(name);
      const value = (given ?? {}) as Dict;
      const one = key === "services" ? normaliseService(value) : value;
      // A later file replaces a network, volume, secret or config as a whole.
      section.set(name, key === "services" && before !== undefined ? merged(before, one, compose) : one);
    }
  return new Map([...section].sort(([a], [b]) => (a < b ? -1 : 1)));
}

const describeKeys = (keys: readonly string[], texts: Readonly<Record<string, string>>): string =>
  keys
    .map((key) => `${key}: ${texts[key]}`)
    .sort()
    .join("\n\n");

function warningText(files: readonly Dict[]): string {
  const keys = [...new Set(files.flatMap(keysOf))].sort();
  const unsupported = keys.filter((key) => UNSUPPORTED.has(key));
  const deprecated = keys.filter((key) => Object.hasOwn(DEPRECATED, key));
  const first = unsupported.length === 0 ? "" : `Ignoring unsupported options: ${unsupported.join(", ")}\n\n`;
  if (deprecated.length === 0) return first;
  return `${first}Ignoring deprecated options:\n\n${describeKeys(deprecated, DEPRECATED)}\n\n`;
}
