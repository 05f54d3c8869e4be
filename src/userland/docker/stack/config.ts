/**
 * docker stack config (cli/command/stack/config.go, compose/types): prints the merged and interpolated
 * Compose files.
 */

import { Document, parse, Scalar, visit } from "yaml";
import { goDuration } from "../../../engine/sim/time-units.ts";
import { absolutePath, HOME } from "../../../host/fs/paths.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, ok } from "../command.ts";
import { parseDuration } from "../opts/flag-values.ts";
import { type ComposeFile, readCompose } from "./compose-file.ts";
import { portsOf } from "./convert.ts";
import { environmentOf } from "./environment.ts";
import { longForm } from "./mounts.ts";
import { externalName } from "./networks.ts";
import { bytesOf, type Dict, dictOf, isDict, isExternal, listOf, textsOf, variables } from "./normalise.ts";

/**
 * Converts a value for output. In a Shape, `kept` marks a Go pointer field, which is printed even if it is 0
 * or false.
 */
type Write = (value: unknown) => unknown;
type Shape = readonly (readonly [key: string, write?: Write | "kept"])[];

const isEmpty = (value: unknown): boolean =>
  value === undefined ||
  value === "" ||
  value === 0 ||
  value === false ||
  (Array.isArray(value) && value.length === 0) ||
  (isDict(value) && Object.keys(value).length === 0);

/**
 * Returns a writer that emits the non-empty keys in the order of `shape`, followed by the `x-` extensions.
 */
const shaped =
  (shape: Shape): Write =>
  (value) => {
    const given = dictOf(value);
    const rows = shape.flatMap(([key, write]): [string, unknown][] => {
      if (given[key] === undefined || given[key] === null) return [];
      const written = typeof write === "function" ? write(given[key]) : given[key];
      return isEmpty(written) && write !== "kept" ? [] : [[key, written]];
    });
    return Object.fromEntries([
      ...rows,
      ...Object.entries(given)
        .filter(([key]) => key.startsWith("x-"))
        .sort(),
    ]);
  };

/**
 * Compares keys as yaml.v3 does (keyList): non-letters sort before letters, and digit runs sort numerically.
 */
function compareKeys(a: string, b: string): number {
  const parts = (text: string): string[] => text.match(/\d+|[^\d]/g) ?? [];
  const [left, right] = [parts(a), parts(b)];
  const i = left.findIndex((part, at) => part !== right[at]);
  if (i < 0 || right[i] === undefined) return left.length - right.length;
  const [one, other] = [left[i], right[i]];
  const isLetter = (text: string): boolean => /^\p{L}/u.test(text);
  if (isLetter(one) !== isLetter(other)) return isLetter(one) ? 1 : -1;
  return /^\d/.test(one) && /^\d/.test(other) ? Number(one) - Number(other) : one < other ? -1 : 1;
}

/** Returns a writer that sorts a map by key. */
const sorted =
  (write: Write = (value) => value): Write =>
  (value) =>
    Object.fromEntries(
      Object.entries(dictOf(value))
        .sort(([a], [b]) => compareKeys(a, b))
        .map(([key, one]) => [key, one === null ? null : write(one)]),
    );
const each =
  (write: Write): Write =>
  (value) =>
    listOf(value).map(write);
const plain = (...keys: readonly string[]): Shape => keys.map((key) => [key] as const);

const time: Write = (value) => goDuration(parseDuration(String(value), "duration"));
const bytes: Write = (value) => String(bytesOf(value));
const pairs = sorted(String);
const file = shaped([["source"], ["target"], ["uid"], ["gid"], ["mode", "kept"]]);

const UPDATE = shaped([
  ["parallelism", "kept"],
  ["delay", time],
  ["failure_action"],
  ["monitor", time],
  ["max_failure_ratio"],
  ["order"],
]);
const AMOUNTS = shaped([["cpus"], ["memory", bytes], ["pids"], ["generic_resources"]]);
const DEPLOY = shaped([
  ["mode"],
  ["replicas", "kept"],
  ["labels", pairs],
  ["update_config", UPDATE],
  ["rollback_config", UPDATE],
  [
    "resources",
    shaped([
      ["limits", AMOUNTS],
      ["reservations", AMOUNTS],
    ]),
  ],
  ["restart_policy", shaped([["condition"], ["delay", time], ["max_attempts", "kept"], ["window", time]])],
  ["placement", shaped(plain("constraints", "preferences", "max_replicas_per_node"))],
  ["endpoint_mode"],
]);
const HEALTH = shaped([
  ["test", (value) => (typeof value === "string" ? ["CMD-SHELL", value] : value)],
  ["timeout", time],
  ["interval", time],
  ["retries", "kept"],
  ["start_period", time],
  ["start_interval", time],
  ["disable"],
]);
const LONG_PORT = shaped(plain("mode", "target", "published", "protocol"));
const PORTS: Write = (value) =>
  listOf(value).flatMap((one) =>
    isDict(one)
      ? [LONG_PORT(one)]
      : portsOf(one).map(({ mode, targetPort, publishedPort, protocol }) =>
          LONG_PORT({ mode, target: targetPort, published: publishedPort, protocol }),
        ),
  );
const VOLUME = shaped([
  ...plain("type", "source", "target", "read_only", "consistency"),
  ...["bind", "volume", "tmpfs"].map(
    (kind) => [kind, shaped(plain("propagation", "nocopy", "size"))] as const,
  ),
]);

/** Writes a map or a list of `KEY=VALUE` as a sorted map. */
const mapped: Write = (value) =>
  sorted()(
    Array.isArray(value) ? Object.fromEntries(value.map((entry) => String(entry).split(/=(.*)/s, 2))) : value,
  );
const BUILD = shaped([
  ["context"],
  ["dockerfile"],
  ["args", mapped],
  ["labels", mapped],
  ...plain("cache_from", "extra_hosts", "network", "target"),
]);

const SERVICE = shaped([
  ["build", (value) => BUILD(typeof value === "string" ? { context: value } : value)],
  ...plain("cap_add", "cap_drop", "cgroupns_mode", "cgroup_parent", "command"),
  ["configs", each(file)],
  ...plain("container_name", "credential_spec", "depends_on"),
  ["deploy", DEPLOY],
  ...plain("devices", "dns", "dns_search", "domainname", "entrypoint"),
  ["environment", sorted()],
  ["env_file"],
  ["expose", textsOf],
  ...plain("external_links", "extra_hosts", "hostname"),
  ["healthcheck", HEALTH],
  ["image"],
  ["init", "kept"],
  ...plain("ipc", "isolation"),
  ["labels", pairs],
  ["links"],
  ["logging", shaped([["driver"], ["options", pairs]])],
  ...plain("mac_address", "network_mode"),
  [
    "networks",
    sorted((one) =>
      isEmpty(one)
        ? null
        : shaped([["aliases"], ["driver_opts", pairs], ["ipv4_address"], ["ipv6_address"]])(one),
    ),
  ],
  ["pid"],
  ["ports", PORTS],
  ...plain("privileged", "read_only", "restart"),
  ["secrets", each(file)],
  ...plain("security_opt", "shm_size", "stdin_open"),
  ["stop_grace_period", time],
  ["stop_signal"],
  ["sysctls", pairs],
  ...plain("tmpfs", "tty"),
  ["ulimits", sorted((one) => (isDict(one) ? shaped(plain("soft", "hard"))(one) : one))],
  ...plain("user", "oom_score_adj", "userns_mode"),
  ["volumes", each(VOLUME)],
  ["working_dir"],
]);

/** Returns a writer for a network, volume, secret or config. An external one always gets a name. */
const objectWriter =
  (dir: string) =>
  (name: string, config: Dict): unknown => {
    const external = isExternal(config);
    return shaped([
      ["name"],
      ["driver"],
      ["driver_opts", pairs],
      ["file", (value) => absolutePath(String(value), dir)],
      ["ipam"],
      ["external"],
      ...plain("internal", "attachable"),
      ["labels", pairs],
      ["template_driver"],
    ])({ ...config, external, ...(external ? { name: externalName(name, config) } : {}) });
  };

/**
 * Expands a service: volumes to the long syntax, bind sources to absolute paths, and `env_file` into
 * `environment`.
 */
function expandService(service: Dict, composed: ComposeFile, context: DockerContext): Dict {
  const volumes = listOf(service.volumes).map((one) => {
    const volume = isDict(one) ? one : longForm(String(one));
    const source = String(volume.source ?? "");
    const isRelativeBind = volume.type === "bind" && !source.startsWith("/");
    return isRelativeBind
      ? { ...volume, source: absolutePath(source.replace(/^~(?=\/|$)/, HOME), composed.dir) }
      : volume;
  });
  return { ...service, volumes, environment: variables(environmentOf(service, composed, context)) };
}

/**
 * Serialises YAML as the client does: strings that would parse as a number, boolean or null are
 * double-quoted.
 */
function yamlText(value: unknown): string {
  const document = new Document(value);
  visit(document, {
    Scalar(_, node) {
      if (typeof node.value === "string" && !node.value.includes("\n") && !parsesAsString(node.value))
        node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  return document.toString({ lineWidth: 0, singleQuote: true });
}

function parsesAsString(text: string): boolean {
  try {
    const read: unknown = parse(text, { version: "1.1", logLevel: "silent" });
    return typeof read === "string" || isDict(read) || Array.isArray(read);
  } catch {
    return true;
  }
}

export const stackConfig: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Print Compose files after merging and variable substitution",
  flags: ["compose-file,c=", "skip-interpolation"],
  run(flags, context): ToolOutput {
    if (context.dockerd.fabric.profile.texts.compose.newest < 13)
      throw new NotModelledError("docker stack config, which Docker 20.10 lacks; use `profile: docker-28`");
    const names = flags.list("compose-file").flatMap((text) => text.split(","));
    if (names.length === 0) throw new UsageError("Specify a Compose file (with --compose-file)", 1);
    const composed = readCompose(names, context, !flags.on("skip-interpolation"));
    const section = (all: ReadonlyMap<string, Dict>, write: (name: string, one: Dict) => unknown) =>
      Object.fromEntries([...all].map(([name, one]) => [name, write(name, one)]));
    const write = objectWriter(composed.dir);
    const sections = {
      services: section(composed.services, (_, one) => SERVICE(expandService(one, composed, context))),
      networks: section(composed.networks, write),
      volumes: section(composed.volumes, write),
      secrets: section(composed.secrets, write),
      configs: section(composed.configs, write),
    };
    const shown = Object.entries(sections).filter(([, one]) => !isEmpty(one));
    return ok(
      yamlText({ version: `3.${composed.minor}`, ...Object.fromEntries(shown), ...composed.extensions }),
    );
  },
};
