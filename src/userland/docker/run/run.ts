/** docker run and create (cli/command/container/run.go, create.go). */

import type { Coroutine } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { isNotExecutable, isNotFound, runsServer } from "../../../swarm/dockerd/container/start-container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, failed, ok } from "../command.ts";
import { proxiesSignals, streamUntilExit } from "../container/attach.ts";
import { startContainer } from "../container/lifecycle.ts";
import { LogReader, unmodelledLogNotice } from "../container/logs.ts";
import { noResponseError, waitInterrupted, whileConnected } from "../disconnect.ts";
import { attachedStreams } from "./attached.ts";
import { createContainer, FAILED } from "./create.ts";
import { Foreground } from "./foreground.ts";
import { CREATE_FLAGS } from "./options.ts";

const NOT_FOUND = 127;
const NOT_STARTED = 126;

export const create: DockerCommand = {
  usage: "[OPTIONS] IMAGE [COMMAND] [ARG...]",
  short: "Set up a container without starting it",
  flags: CREATE_FLAGS,
  stopAtArgument: true,
  run(flags, context): ToolOutput {
    const created = createContainer(flags, context, "create");
    return "stdout" in created ? created : ok(`${created.id}\n`);
  },
};

export const run: DockerCommand = {
  usage: "[OPTIONS] IMAGE [COMMAND] [ARG...]",
  short: "Set up a container and start it",
  flags: ["detach,d", "detach-keys=", "sig-proxy", ...CREATE_FLAGS],
  stopAtArgument: true,
  *run(flags, context): Coroutine<ToolOutput> {
    const { dockerd } = context;
    const attached = attachedStreams(flags);
    const container = createContainer(flags, context, "run");
    if ("stdout" in container) return container;
    const detached = flags.on("detach");
    const isServer = runsServer(dockerd, container);
    if (!detached && isServer) context.tool.printError?.(unmodelledLogNotice(container.options));
    const foreground = detached || isServer ? null : new Foreground();
    if (foreground !== null) container.attachedMain = () => foreground.main();
    if (!detached) container.emit("attach");
    const failure = yield* tryStart(container, detached, context);
    if (failure !== null) return failure;
    if (detached) return ok(`${container.id}\n`);
    // Print the container ID if no output stream is attached.
    if (!attached.has("stdout") && !attached.has("stderr")) context.tool.print(`${container.id}\n`);
    const reader = new LogReader(container.log, context.tool);
    reader.streams = attached;
    const streaming =
      foreground?.run(container, context, attached) ??
      streamUntilExit(container, reader, proxiesSignals(flags));
    return (yield* whileConnected(context, streaming)) ?? waitInterrupted(context);
  },
};

/** Starts the new container. Returns the client's error output, or null on success. */
function* tryStart(
  container: Container,
  detached: boolean,
  context: DockerContext,
): Coroutine<ToolOutput | null> {
  const { dockerd } = context;
  const { runError: runRefused } = dockerd.fabric.profile.texts;
  const id = detached ? `${container.id}\n` : "";
  try {
    if ((yield* whileConnected(context, startContainer(container, context))) !== null) return null;
  } catch (error) {
    if (!(error instanceof DockerError)) throw error;
    if (container.options.autoRemove) dockerd.removeContainer(container);
    const status = isNotFound(error.message)
      ? NOT_FOUND
      : isNotExecutable(error.message)
        ? NOT_STARTED
        : FAILED;
    return failed(runRefused(`Error response from daemon: ${error.message}`, true), status, id);
  }
  const { message } = noResponseError(`containers/${container.id}/start`, context);
  return failed(`${runRefused(message, true)}\n${waitInterrupted(context).stderr}`, FAILED, id);
}
