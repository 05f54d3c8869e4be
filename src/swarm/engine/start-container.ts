/**
 * How a container starts (daemon/start.go, and runc's words): its network first, then its program; why it could not.
 */

import { isFolder } from "../../host/folders.ts";
import { DockerError } from "../docker-error.ts";
import { startsServer } from "../images/image-spec.ts";
import type { SharedNamespace } from "../network/sandbox.ts";
import type { Attachment } from "../network/types.ts";
import type { Container } from "./container.ts";
import { dnsOf, dnsOptionsOf, setsNdots } from "./container-dns.ts";
import { filesOf, isConfigured } from "./container-files.ts";
import { userIn } from "./container-user.ts";
import type { Engine } from "./engine.ts";
import { isKnownCommand } from "./main-program.ts";

/** What Docker sets in the namespace of every container that has one of its own. */
const CONTAINER_SYSCTLS = [
  ["net.ipv4.ip_unprivileged_port_start", "0"],
  ["net.ipv4.ping_group_range", "0\t2147483647"],
] as const;

/** Exit code of a container whose program is not there. */
const NOT_FOUND = 127;
/** Of one that the engine could not describe to the runtime. */
const NOT_STARTED = 128;

/** Joins the container to its networks and starts its programs. Null, or why it could not. */
export function startContainer(
  engine: Engine,
  container: Container,
  attachments: readonly Attachment[],
): string | null {
  const { controller, fabric, machine } = engine;
  const { nsName, hostPorts, settings, networkMode } = container.options;
  const shared = sharedNamespace(engine, container);
  const early = controller.profile.joins === "before-start";
  const missing = attachments.findIndex(({ networkId }) => controller.findNetwork(networkId) === null);
  if (missing >= 0) {
    joinInVain(engine, container, attachments.slice(0, missing));
    return `network ${attachments[missing].networkId} not found`;
  }
  const sandbox = controller.createSandbox(container.id, container.name, early ? attachments : []);
  sandbox.shared = shared;
  container.sandbox = sandbox;
  const dns = dnsOf(settings, engine.daemon);
  sandbox.nameservers = dns.nameservers;
  sandbox.searches = setsNdots(dnsOptionsOf(dns, machine));
  container.networkNames =
    typeof networkMode === "string" && networkMode !== "own"
      ? [networkMode]
      : attachments.map(({ networkId }) => controller.findNetwork(networkId)!.name);
  const ns = sandbox.createNs(nsName);
  if (!early) for (const attachment of attachments) controller.connect(sandbox, container.name, attachment);
  if (shared === null)
    for (const [name, value] of [...CONTAINER_SYSCTLS, ...(settings.sysctls ?? [])])
      if (ns.sysctl.names().includes(name)) ns.sysctl.set(name, value);
  const refused = controller.mapPorts(sandbox, hostPorts);
  if (refused !== null) {
    const { id, name } = sandbox.gatewayEndpoint()!;
    engine.releaseSandbox(container);
    const { networkingFailed } = engine.fabric.profile.texts;
    return `${networkingFailed}driver failed programming external connectivity on endpoint ${name} (${id}): ${refused}`;
  }
  container.mappedPorts = sandbox.gatewayEndpoint()?.portMappings ?? [];
  const { spec, words } = container.options;
  const [program] = container.program;
  const unknown = startsServer(spec, words) ? null : missingProgram(engine, container, program);
  container.standsIn = unknown !== null && spec.closed;
  const absent = container.standsIn ? null : unknown;
  const user = userIn(container, engine);
  if (typeof user === "string" || absent !== null) {
    engine.releaseSandbox(container);
    container.exitCode = typeof user === "string" || isThere(absent!) ? NOT_STARTED : NOT_FOUND;
    return typeof user === "string"
      ? user
      : `failed to create shim task: OCI runtime create failed: runc create failed: ${absent}`;
  }
  container.user = user;
  const { runCommand } = fabric;
  container.isConfigured =
    runCommand !== null && isConfigured(container, filesOf(container, machine, engine.volumes));
  container.start(runCommand === null ? null : (argv) => runCommand(machine, container, argv));
  return null;
}

/** The container joins the networks before the one that is missing, and leaves them at once (allocateNetwork). */
function joinInVain({ controller }: Engine, container: Container, attachments: readonly Attachment[]): void {
  const early = controller.profile.joins === "before-start";
  const sandbox = controller.createSandbox(container.id, container.name, early ? attachments : []);
  sandbox.createNs(container.options.nsName);
  if (!early) for (const attachment of attachments) controller.connect(sandbox, container.name, attachment);
  controller.deleteSandbox(sandbox);
}

/** The network of the machine, or of another container. DockerError when that one does not run. */
function sharedNamespace({ machine, containers }: Engine, { options }: Container): SharedNamespace | null {
  const { networkMode } = options;
  if (networkMode === "host") return { ns: machine.hostNs, key: "/var/run/docker/netns/default" };
  if (typeof networkMode === "string") return null;
  const other = containers.find(({ id }) => id === networkMode.container);
  if (other === undefined) throw new DockerError(`No such container: ${networkMode.container}`);
  if (other.sandbox?.ns == null)
    throw new DockerError(`cannot join network of a non running container: ${other.id}`);
  return { ns: other.sandbox.ns, key: other.sandbox.key };
}

/** Whether the container runs the server of its image, or has it in place of a program that nobody has here. */
export function runsServer(engine: Engine, container: Container): boolean {
  const { spec, words } = container.options;
  return (
    startsServer(spec, words) ||
    (spec.closed && missingProgram(engine, container, container.program[0]) !== null)
  );
}

/** Whether what a runtime did not start is there (setExitCodeFromError). */
export const isThere = (why: string): boolean => /permission denied|is a directory/.test(why);

/** What the runtime says when a container has no such program; null when it has. */
export function missingProgram(
  { fabric, machine, volumes }: Engine,
  container: Container,
  word: string,
): string | null {
  if (isKnownCommand(word) || fabric.hasProgram(machine, container, word)) return null;
  const isInFolder = word.includes("/");
  const why =
    isInFolder && isFolder(filesOf(container, machine, volumes), word)
      ? fabric.profile.texts.folderRefused
      : isInFolder
        ? `stat ${word}: no such file or directory`
        : "executable file not found in $PATH";
  return `unable to start container process: exec: "${word}": ${why}: unknown`;
}
