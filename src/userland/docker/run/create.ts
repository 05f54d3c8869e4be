/**
 * Creates a container from the arguments of `docker run` or `docker create` (cli/command/container/create.go,
 * opts.go).
 */

import { formatIp4 } from "../../../engine/wire/address.ts";
import { isReference, withTag } from "../../../host/images/images.ts";
import type { ContainerSettings } from "../../../swarm/api/container-settings.ts";
import type { Mount } from "../../../swarm/api/objects.ts";
import type { Container, RestartRule } from "../../../swarm/dockerd/container/container.ts";
import { imagesWithSkippedChecks } from "../../../swarm/dockerd/container/health.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { UsageError, withSysError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerContext, failed, labelMap, requireContainer } from "../command.ts";
import { readLines } from "../local-files.ts";
import { randomName, unusedName } from "../names.ts";
import { extraHost, restartRule } from "../opts/container-options.ts";
import { environmentOf } from "../opts/environment.ts";
import type { Flags, Reject } from "../opts/flags.ts";
import {
  checkMount,
  mountBaseDir,
  parseMount,
  parseVolume,
  withAbsoluteSource,
} from "../opts/mount-option.ts";
import { settingsOf } from "../service/settings.ts";
import { healthHint, imageHint, pullDenied } from "../system/image.ts";
import { NETNS_MOUNT } from "./foreground.ts";
import { checkMode, networkModeOf, requestsOf, warningsOf } from "./networks.ts";
import { configOf, hostConfigOf } from "./options.ts";
import { exposedOf, portsOf, publishAll } from "./ports.ts";

export const FAILED = 125;

export type Verb = "run" | "create";

/** Formats a daemon error. `docker create` prints it unchanged, and `docker run` wraps it. */
function daemonFailure(verb: Verb, message: string, { dockerd }: DockerContext): ToolOutput {
  const text = `Error response from daemon: ${message}`;
  if (verb === "create") return failed(text);
  return failed(dockerd.fabric.profile.texts.runError(text, false), FAILED);
}

const usageError =
  (verb: Verb) =>
  (reason: string): UsageError =>
    new UsageError(`docker: ${reason}.\nSee 'docker ${verb} --help'.\n`, FAILED);

const tmpfsOf = (flags: Flags): string[] => [
  ...new Set(flags.list("tmpfs").map((word) => word.split(":")[0])),
];

/**
 * Returns the volume and bind mounts. A mount of the netns directory is skipped, because the namespaces are
 * visible without it.
 */
function mountsOf(flags: Flags, verb: Verb, context: DockerContext): Mount[] {
  const mounts = flags
    .list("mount")
    .map((text) => withAbsoluteSource(parseMount(text, `docker ${verb}`), mountBaseDir(context)));
  for (const mount of mounts) checkMount(mount);
  context.dockerd.fabric.bindSources.validate(context.dockerd.machine, mounts);
  const volumes = [...new Set(flags.list("volume"))].filter((text) => !NETNS_MOUNT.test(text));
  const own = [...volumes.map((text) => parseVolume(text, mountBaseDir(context))), ...mounts];
  // Anonymous volumes do not count as duplicates (registerMountPoints).
  const targets = [
    ...own.filter(({ source }) => source !== "").map(({ target }) => target),
    ...tmpfsOf(flags),
  ];
  const duplicate = targets.find((target, i) => targets.indexOf(target) < i);
  if (duplicate !== undefined) throw new DockerError(`Duplicate mount point: ${duplicate}`);
  return [
    ...own,
    ...flags
      .list("volumes-from")
      .flatMap((text) => requireContainer(text.split(":")[0], context).options.mounts),
  ];
}

function restartOf(flags: Flags, reject: Reject): RestartRule | undefined {
  const rule = restartRule(flags.get("restart"));
  if (rule !== undefined && rule.name !== "no" && flags.on("rm"))
    throw reject("Conflicting options: --restart and --rm");
  return rule;
}

/**
 * Returns the /etc/hosts lines for `--add-host` and `--link`. A link uses the other container's current
 * address.
 */
function hostsOf(flags: Flags, verb: Verb, context: DockerContext): string[] {
  const given = flags.list("add-host").map((text) => extraHost(text, usageError(verb)));
  const linked = flags.list("link").flatMap((text) => {
    const [name, alias = name] = text.split(":");
    const other = requireContainer(name, context);
    const addr = other.sandbox?.endpoints.find(({ isGatewayBridge }) => !isGatewayBridge)?.addr;
    if (addr === undefined)
      throw new DockerError(
        `Cannot link to a non running container: /${other.name} AS /${flags.get("name")}/${alias}`,
      );
    return [...new Set([alias, other.hostname, other.name])].map((word) => `${formatIp4(addr)} ${word}`);
  });
  return [...given, ...linked];
}

function containerSettings(flags: Flags, verb: Verb, context: DockerContext): ContainerSettings {
  const hosts = hostsOf(flags, verb, context);
  const settings = settingsOf(flags) ?? {};
  const options = [...flags.list("dns-option"), ...flags.list("dns-opt")];
  const { dns = { nameservers: [], search: [], options: [] } } = settings;
  return {
    ...settings,
    ...(hosts.length === 0 ? {} : { hosts }),
    ...(settings.dns === undefined && options.length === 0 ? {} : { dns: { ...dns, options } }),
  };
}

/** Validates a container name and strips its leading slash. Throws DockerError. */
export function containerName(given: string): string {
  if (!/^\/?[a-zA-Z0-9][\w.-]+$/.test(given))
    throw new DockerError(`Invalid container name (${given}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`);
  return given.replace("/", "");
}

/** Returns the error message for a name that another container uses. */
export const nameTaken = (name: string, { id }: Container): string =>
  `Conflict. The container name "/${name}" is already in use by container "${id}". You have to remove (or rename) that container to be able to reuse that name`;

/** Returns the output for an image that cannot be pulled. Throws UsageError for an invalid reference. */
function missingImage(image: string, verb: Verb, context: DockerContext): ToolOutput {
  if (!isReference(image)) {
    const reason = isReference(image.toLowerCase()) ? ": repository name must be lowercase" : "";
    throw usageError(verb)(`invalid reference format${reason}`);
  }
  const denied = pullDenied(image);
  const output = daemonFailure(verb, denied, context);
  const hint = imageHint(image);
  return { ...output, stderr: `Unable to find image '${withTag(image)}' locally\n${output.stderr}${hint}` };
}

/** Creates the container, or returns the error output. */
export function createContainer(flags: Flags, context: DockerContext, verb: Verb): Container | ToolOutput {
  try {
    return makeContainer(flags, context, verb);
  } catch (error) {
    if (error instanceof UsageError && !error.message.includes("\nSee '"))
      throw usageError(verb)(error.message);
    if (!(error instanceof DockerError)) throw error;
    return daemonFailure(verb, error.message, context);
  }
}

/**
 * Validates the numbers that the client checks after it has parsed all flags (cli/command/container/opts.go
 * parse).
 */
function checkNumbers(flags: Flags, reject: Reject): void {
  const swappiness = Number(flags.get("memory-swappiness", "-1"));
  if (swappiness < -1 || swappiness > 100)
    throw reject(`invalid value: ${swappiness}. Valid memory swappiness range is 0-100`);
  for (const name of ["health-interval", "health-timeout", "health-retries", "health-start-period"])
    if (flags.get(name).startsWith("-")) throw reject(`--${name} cannot be negative`);
}

function makeContainer(flags: Flags, context: DockerContext, verb: Verb): Container | ToolOutput {
  const { dockerd } = context;
  const [image, ...command] = flags.args;
  const reject = usageError(verb);
  checkNumbers(flags, reject);
  const published = portsOf(flags, reject);
  const spec = dockerd.findImage(image);
  if (spec === null) return missingImage(image, verb, context);
  const exposed = exposedOf(flags, reject, spec, published);
  const requests = requestsOf(flags, reject, context);
  const networkMode = networkModeOf(requests[0].target, context);
  checkMode(flags, networkMode, reject);
  // Always draw a name, so that `--name` does not shift later PRNG draws.
  const generatedName = randomName(dockerd.prng);
  const isTaken = (name: string): boolean => dockerd.containers.some((one) => one.name === name);
  const name = flags.has("name")
    ? containerName(flags.get("name"))
    : unusedName(generatedName, dockerd.prng, isTaken);
  const taken = dockerd.findContainer(name);
  if (taken !== null && taken.name === name) throw new DockerError(nameTaken(name, taken));
  const restart = restartOf(flags, usageError(verb));
  const logDriver = { name: flags.get("log-driver"), options: labelMap(flags.list("log-opt")) };
  const hostPorts = flags.on("publish-all") ? publishAll(exposed, published) : published;
  makeIdFile(flags, reject, context);
  const container = dockerd.createContainer({
    name,
    named: flags.has("name"),
    image,
    spec,
    cmdline: { entrypoint: entrypointOf(flags), command },
    env: environmentOf(flags, context),
    hostname: flags.get("hostname"),
    labels: labelMap([
      ...flags.list("label-file").flatMap((file) => readLines(file, context)),
      ...flags.list("label"),
    ]),
    nsName: name,
    hostPorts: networkMode === "own" ? hostPorts : [],
    exposed,
    mounts: dockerd.volumes.resolveMounts(mountsOf(flags, verb, context)),
    tmpfs: tmpfsOf(flags),
    files: new Map(),
    autoRemove: flags.on("rm"),
    isOpen: flags.on("interactive") || flags.on("tty"),
    networkMode,
    settings: containerSettings(flags, verb, context),
    ...(restart === undefined ? {} : { restart }),
    logDriver,
    kept: hostConfigOf(flags, dockerd.fabric.profile.texts.isNewer),
    keptConfig: configOf(flags),
  });
  context.tool.printError?.(warningsOf(networkMode, hostPorts.length > 0, context));
  context.tool.printError?.(healthHint(imagesWithSkippedChecks(dockerd, [container.options])));
  container.networkNames = requests.map(({ target }) => target);
  container.requests = networkMode === "own" ? requests : [];
  container.firstNetwork = container.requests.at(0)?.target ?? null;
  if (flags.has("cidfile")) context.tool.files.set(flags.get("cidfile"), container.id);
  return container;
}

/** Creates the empty `--cidfile`, which the client does before it creates the container. */
function makeIdFile(flags: Flags, reject: Reject, { tool }: DockerContext): void {
  if (!flags.has("cidfile")) return;
  const name = flags.get("cidfile");
  if (tool.files.has(name))
    throw reject(`container ID file found, make sure the other container isn't running or delete ${name}`);
  const errorOf = (reason: string) =>
    reject(`failed to create the container ID file: open ${name}: ${reason.toLowerCase()}`);
  withSysError(() => tool.files.set(name, ""), errorOf);
}

/**
 * Returns the entrypoint override, or null if there is none. `--entrypoint ""` clears the image's entrypoint.
 */
const entrypointOf = (flags: Flags): readonly string[] | null =>
  flags.has("entrypoint") ? [flags.get("entrypoint")].filter((word) => word !== "") : null;
