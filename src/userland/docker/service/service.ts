/** docker service create, update, scale, rollback and rm (cli/command/service). */

import { checkCommand } from "../../../host/container/main-program.ts";
import { isReference } from "../../../host/images/images.ts";
import type { Coroutine } from "../../../host/process.ts";
import { imagesWithSkippedChecks } from "../../../swarm/dockerd/container/health.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, daemonError, failed, forEachName, ok } from "../command.ts";
import { randomName } from "../names.ts";
import { noteEndpointOptions } from "../network/endpoint-options.ts";
import { environmentOf, withValues } from "../opts/environment.ts";
import type { Flags } from "../opts/flags.ts";
import { mountBaseDir } from "../opts/mount-option.ts";
import { healthHint } from "../system/image.ts";
import { filesFromFlags } from "./file-references.ts";
import { type ResolvedNetwork, resolveNetwork } from "./networks.ts";
import { CREATE_FLAGS, UPDATE_FLAGS } from "./options.ts";
import { waitForService } from "./progress.ts";
import { createSpec } from "./spec.ts";
import { updatedSpec } from "./update-spec.ts";

/** Returns the client's warning for an image whose digest no registry can resolve. */
export function digestWarning(image: string): string {
  return (
    `image ${image} could not be accessed on a registry to record\nits digest. Each node will access ${image} independently,\n` +
    "possibly leading to different nodes running different\nversions of the image.\n\n"
  );
}

/** Prints the service name or ID and, unless detached, waits for it to converge. */
function* printAndWait(
  service: string,
  warning: string,
  flags: Flags,
  context: DockerContext,
): Coroutine<ToolOutput> {
  const { print, printError = print } = context.tool;
  printError(warning);
  if (flags.on("detach")) return ok(`${service}\n`);
  print(`${service}\n`);
  const error = yield* waitForService(service, context, flags.on("quiet"));
  return error === null ? ok("") : failed(error, 1);
}

/** Resolves the values of each network flag in `options`. */
function* networksOf(
  flags: Flags,
  options: readonly string[],
  context: DockerContext,
): Coroutine<ResolvedNetwork[][]> {
  const { dockerd } = context;
  const known = yield* dockerd.control().listNetworks();
  const resolved = options.map((option) =>
    flags.list(option).map((text) => resolveNetwork(text, known, dockerd.controller.networks)),
  );
  for (const network of resolved.flat()) noteEndpointOptions(network.options.keys(), context);
  return resolved;
}

/**
 * Validates an image reference as the leader does (swarmkit controlapi validateImage). An image declared in
 * the lab file may have any name.
 */
function checkImage(image: string, { dockerd }: DockerContext): void {
  const reason =
    image === "" ? "image reference must be provided" : `"${image}" is not a valid repository/tag`;
  if (image === "" || (dockerd.findImage(image) === null && !isReference(image)))
    throw new RpcError("InvalidArgument", `ContainerSpec: ${reason}`);
}

export const serviceCreate: DockerCommand = {
  usage: "[OPTIONS] IMAGE [COMMAND] [ARG...]",
  short: "Add a service to the swarm",
  flags: CREATE_FLAGS,
  stopAtArgument: true,
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const [image] = flags.args;
    checkImage(image, context);
    const [networks] = yield* networksOf(flags, ["network"], context);
    const spec = createSpec(flags, randomName(context.dockerd.prng), {
      networks,
      secrets: yield* filesFromFlags("secret", flags, [], control),
      configs: yield* filesFromFlags("config", flags, [], control),
      env: environmentOf(flags, context),
      baseDir: mountBaseDir(context),
    });
    checkCommand([...spec.task.command, ...spec.task.args], context.dockerd.fabric.runCommand !== null);
    if (!flags.on("no-resolve-image")) yield* context.dockerd.registry.reach();
    const service = yield* control.createService(spec);
    context.tool.printError?.(healthHint(imagesWithSkippedChecks(context.dockerd, [spec.task])));
    const warning = flags.on("no-resolve-image") ? "" : digestWarning(spec.task.image);
    return yield* printAndWait(service.id, warning, flags, context);
  },
};

const ROLLBACK_FLAGS: ReadonlySet<string> = new Set(["rollback", "detach", "quiet"]);

export const serviceUpdate: DockerCommand = {
  usage: "[OPTIONS] SERVICE",
  short: "Change a service's spec and roll the change out",
  flags: UPDATE_FLAGS,
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const service = yield* control.getService(flags.args[0]);
    if (flags.has("image")) checkImage(flags.get("image"), context);
    const resolve = flags.has("image") && !flags.on("no-resolve-image");
    if (resolve) yield* context.dockerd.registry.reach();
    let { spec } = service;
    if (flags.on("rollback") && flags.names.some((name) => !ROLLBACK_FLAGS.has(name)))
      return failed("other flags may not be combined with --rollback");
    if (flags.on("rollback")) yield* control.rollbackService(service.id);
    else {
      const { secrets = [], configs = [] } = spec.task;
      const [added, removed] = yield* networksOf(flags, ["network-add", "network-rm"], context);
      spec = updatedSpec(flags, spec, {
        added,
        removed,
        env: withValues(flags.list("env-add"), context),
        baseDir: mountBaseDir(context),
        secrets: yield* filesFromFlags("secret", flags, secrets, control),
        configs: yield* filesFromFlags("config", flags, configs, control),
      });
      yield* control.updateService(service.id, service.version, spec);
    }
    const warning = resolve ? digestWarning(spec.task.image) : "";
    return yield* printAndWait(flags.args[0], warning, flags, context);
  },
};

export const serviceRollback: DockerCommand = {
  usage: "[OPTIONS] SERVICE",
  short: "Return a service to its previous spec",
  flags: ["detach,d", "quiet,q"],
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const service = yield* control.getService(flags.args[0]);
    yield* control.rollbackService(service.id);
    return yield* printAndWait(flags.args[0], "", flags, context);
  },
};

export const serviceScale: DockerCommand = {
  usage: "SERVICE=REPLICAS [SERVICE=REPLICAS...]",
  short: "Set the replica count of services",
  flags: ["detach,d"],
  *run(flags, context): Coroutine<ToolOutput> {
    const specifiers = flags.args.map((arg) => {
      const match = /^([^=]*)=(.*)$/s.exec(arg);
      if (match !== null) return { name: match[1], count: match[2] };
      const { path, usage, short } = flags.command;
      const help = `See '${path} --help'.\n\nUsage:  ${path} ${usage}\n\n${short}\n`;
      throw new UsageError(`Invalid scale specifier '${arg}'.\n${help}`, 1);
    });
    const scaled: string[] = [];
    const errors: string[] = [];
    for (const { name, count } of specifiers) {
      const reason = countError(count);
      if (reason !== null) {
        errors.push(
          `${name}: invalid replicas value ${count}: strconv.ParseUint: parsing "${count}": ${reason}`,
        );
        continue;
      }
      try {
        yield* scaleOne(name, Number(count), context);
        scaled.push(name);
        context.tool.print(`${name} scaled to ${Number(count)}\n`);
      } catch (error) {
        errors.push(`${name}: ${error instanceof UsageError ? error.message : daemonError(error)}`);
      }
    }
    if (!flags.on("detach"))
      for (const name of scaled) {
        const error = yield* waitForService(name, context);
        if (error !== null) errors.push(`${name}: ${error}`);
      }
    return errors.length === 0 ? ok("") : failed(errors.join("\n"));
  },
};

/** Returns the strconv.ParseUint error for `text`, or null if it is valid. */
function countError(text: string): string | null {
  if (!/^\d+$/.test(text)) return "invalid syntax";
  return BigInt(text) >= 2n ** 64n ? "value out of range" : null;
}

function* scaleOne(name: string, replicas: number, { dockerd }: DockerContext): Coroutine<void> {
  const control = dockerd.control();
  const service = yield* control.getService(name);
  if (service.spec.replicas === null)
    throw new UsageError("scale can only be used with replicated or replicated-job mode", 1);
  yield* control.updateService(service.id, service.version, { ...service.spec, replicas });
}

export const serviceRm: DockerCommand = {
  usage: "SERVICE [SERVICE...]",
  short: "Delete services and stop their tasks",
  flags: [],
  run(flags, { dockerd }): Coroutine<ToolOutput> {
    const control = dockerd.control();
    return forEachName(flags.args, function* (name) {
      yield* control.removeService((yield* control.getService(name)).id);
      return name;
    });
  },
};
