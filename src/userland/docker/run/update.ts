/** docker rename and docker update (cli/command/container): change the settings of an existing container. */

import type { Coroutine } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import {
  type DockerCommand,
  type DockerContext,
  daemonError,
  failed,
  forEachName,
  ok,
  requireContainer,
} from "../command.ts";
import { restartRule } from "../opts/container-options.ts";
import { containerName, nameTaken } from "./create.ts";
import { LIMIT_FLAGS, limitsOf } from "./options.ts";

export const rename: DockerCommand = {
  usage: "CONTAINER NEW_NAME",
  short: "Change the name of a container",
  flags: [],
  run({ args: [reference, name] }, context): ToolOutput {
    try {
      renameContainer(requireContainer(reference, context), containerName(name), context);
    } catch (error) {
      return failed(`${daemonError(error)}\nError: failed to rename container named ${reference}`);
    }
    return ok("");
  },
};

function renameContainer(container: Container, name: string, { dockerd }: DockerContext): void {
  const taken = dockerd.containers.find((one) => one.name === name);
  if (taken === container)
    throw new DockerError("Renaming a container with the same name as its current name");
  if (taken !== undefined) throw new DockerError(nameTaken(name, taken));
  if (container.sandbox !== null) dockerd.controller.joins.rename(container.sandbox, name);
  const oldName = `/${container.name}`;
  container.options = { ...container.options, name, named: true };
  container.emit("rename", [["oldName", oldName]]);
}

export const update: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Change the restart policy or resource limits of containers",
  flags: ["restart=", ...LIMIT_FLAGS],
  run(flags, context): Coroutine<ToolOutput> {
    if (flags.names.length === 0)
      throw new UsageError("you must provide one or more flags when using this command", 1);
    const restart = restartRule(flags.get("restart"));
    return forEachName(flags.args, (name) => {
      const container = requireContainer(name, context);
      const kept = { ...container.options.kept, ...limitsOf(flags) };
      container.options = { ...container.options, kept, ...(restart === undefined ? {} : { restart }) };
      container.emit("update");
      return name;
    });
  },
};
