/** docker stack deploy (cli/command/stack/swarm/deploy_composefile.go). */

import { isReference } from "../../../host/images/images.ts";
import { rejectIp6Registry } from "../../../host/ipv6.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { ServiceObject, ServiceSpec } from "../../../swarm/api/objects.ts";
import { imagesWithSkippedChecks } from "../../../swarm/dockerd/container/health.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, failed, ok } from "../command.ts";
import type { Flags } from "../opts/flags.ts";
import { waitForService } from "../service/progress.ts";
import { digestWarning } from "../service/service.ts";
import { healthHint, imageHint } from "../system/image.ts";
import { rfc3339 } from "../time.ts";
import { attempt } from "./attempt.ts";
import { type ComposeFile, readCompose } from "./compose-file.ts";
import { IMAGE_LABEL, ignoredAddresses, networkNames, stackService } from "./convert.ts";
import { deployFiles, fileReferences } from "./files.ts";
import { deployNetworks } from "./networks.ts";
import { checkStackName, removeService, servicesOf } from "./stack.ts";

const NO_MANAGER =
  'this node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again';

const IN_BACKGROUND =
  "Since --detach=false was not specified, tasks will be created in the background.\n" +
  "In a future release, --detach=false will become the default.\n";

/** Prints warnings in the format that logrus uses without a terminal. */
function warn(messages: readonly string[], { tool, now }: DockerContext): void {
  const time = rfc3339(now).replace(/\.\d+/, "");
  for (const message of messages) tool.printError?.(`time="${time}" level=warning msg="${message}"\n`);
}

export const stackDeploy: DockerCommand = {
  usage: "[OPTIONS] STACK",
  short: "Create or update the services of a Compose file",
  flags: [
    "compose-file,c=",
    "prune",
    "resolve-image=",
    "with-registry-auth",
    "orchestrator=",
    "+detach,d",
    "+quiet,q",
  ],
  *run(flags, context): Coroutine<ToolOutput> {
    const [stack] = flags.args;
    checkStackName(stack);
    const names = flags.list("compose-file").flatMap((text) => text.split(","));
    if (names.length === 0) throw new UsageError("Please specify a Compose file (with --compose-file)", 1);
    const file = readCompose(names, context);
    const { dockerd, tool } = context;
    warn([...ignoredAddresses(file), ...file.deprecated], context);
    if (file.warnings !== "") tool.printError?.(file.warnings);
    const resolve = flags.get("resolve-image", "always");
    if (!/^(?:always|changed|never)$/.test(resolve))
      throw new UsageError(`Invalid option ${resolve} for flag --resolve-image`, 1);
    if (dockerd.fabric.profile.texts.isNewer && !flags.has("detach")) tool.printError?.(IN_BACKGROUND);
    if (dockerd.role !== "manager") return failed(NO_MANAGER);
    if (flags.on("prune"))
      for (const service of yield* servicesOf(dockerd.control(), stack))
        if (!file.services.has(service.spec.name.slice(stack.length + 1)))
          yield* removeService(service, context);
    const specs = yield* specsOf(stack, file, context);
    checkServices(specs, context);
    const existing = yield* servicesOf(dockerd.control(), stack);
    for (const spec of specs)
      yield* deploy(
        spec,
        existing.find((service) => service.spec.name === spec.name),
        flags,
        context,
      );
    if (!flags.has("detach") || flags.on("detach")) return ok("");
    return yield* waitForStack(stack, flags.on("quiet"), context);
  },
};

/** Waits for each service in turn to converge, as `docker service create` does. */
function* waitForStack(stack: string, quiet: boolean, context: DockerContext): Coroutine<ToolOutput> {
  const errors: string[] = [];
  for (const { id } of yield* servicesOf(context.dockerd.control(), stack)) {
    const error = yield* waitForService(id, context, quiet);
    if (error !== null) errors.push(`${id}: ${error}`);
  }
  return errors.length === 0 ? ok("") : failed(errors.join("\n"));
}

/**
 * Creates the stack's networks, secrets and configs, and returns the service specs. An error in any service
 * aborts the deployment.
 */
function* specsOf(stack: string, file: ComposeFile, context: DockerContext): Coroutine<ServiceSpec[]> {
  const control = context.dockerd.control();
  const networks = yield* deployNetworks(
    stack,
    file,
    [...file.services.values()].flatMap(networkNames),
    context,
  );
  yield* deployFiles("secret", stack, file, context);
  yield* deployFiles("config", stack, file, context);
  const files = { secret: yield* control.listFiles("secret"), config: yield* control.listFiles("config") };
  return [...file.services].map(([name, service]) => {
    try {
      const unknown = networkNames(service).find((one) => one !== "default" && !file.networks.has(one));
      if (unknown !== undefined) throw new UsageError(`undefined network ${JSON.stringify(unknown)}`, 1);
      const filesOf = (kind: "secret" | "config") => fileReferences(kind, stack, service, file, files[kind]);
      return stackService(stack, name, file, { networks, filesOf }, context);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw new UsageError(`service ${name}: ${error.message}`, error.status);
    }
  });
}

/** Returns the daemon's error for a service spec, or null if it is valid. */
function specError({ labels, task }: ServiceSpec, { controller }: DockerContext["dockerd"]): string | null {
  const image = labels.get(IMAGE_LABEL)!;
  const invalid = "rpc error: code = InvalidArgument desc = ContainerSpec:";
  if (image === "") return `${invalid} image reference must be provided`;
  rejectIp6Registry(image);
  if (!isReference(image)) return `${invalid} "${image}" is not a valid repository/tag`;
  const local = task.networks
    .map((id) => controller.findNetwork(id))
    .find((network) => network?.scope === "local");
  return local == null
    ? null
    : `The network ${local.name} cannot be used with services. Only networks scoped to the swarm can be used, such as those created with the overlay driver.`;
}

/**
 * Throws for the first invalid service, and prints hints about unknown images and health checks that cannot
 * run.
 */
function checkServices(specs: readonly ServiceSpec[], { dockerd, tool }: DockerContext): void {
  for (const spec of specs) {
    const { name, labels, task } = spec;
    const image = labels.get(IMAGE_LABEL)!;
    const reason = specError(spec, dockerd);
    if (reason !== null) {
      tool.print(`Creating service ${name}\n`);
      throw new UsageError(`failed to create service ${name}: Error response from daemon: ${reason}`, 1);
    }
    if (dockerd.findImage(task.image) === null) tool.printError?.(imageHint(image));
  }
  tool.printError?.(
    healthHint(
      imagesWithSkippedChecks(
        dockerd,
        specs.map(({ task }) => task),
      ),
    ),
  );
}

function* deploy(
  spec: ServiceSpec,
  existing: ServiceObject | undefined,
  flags: Flags,
  { dockerd, tool }: DockerContext,
): Coroutine<void> {
  const control = dockerd.control();
  const resolve = flags.get("resolve-image", "always");
  const { name, task } = spec;
  if (existing === undefined) {
    tool.print(`Creating service ${name}\n`);
    if (resolve !== "never") yield* dockerd.registry.reach();
    yield* attempt(`create service ${name}`, control.createService(spec));
    return;
  }
  tool.print(`Updating service ${name} (id: ${existing.id})\n`);
  const queriesRegistry =
    resolve === "always" || (resolve === "changed" && task.image !== existing.spec.task.image);
  if (queriesRegistry) yield* dockerd.registry.reach();
  const { forceUpdate } = existing.spec.task;
  yield* attempt(
    `update service ${name}`,
    control.updateService(existing.id, existing.version, { ...spec, task: { ...task, forceUpdate } }),
  );
  if (queriesRegistry) tool.printError?.(digestWarning(task.image).trimEnd().concat("\n\n"));
}
