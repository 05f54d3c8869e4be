/** docker attach (cli/command/container/attach.go): streams new output of PID 1 until the container exits. */

import { type Coroutine, KilledError } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, requireContainer } from "../command.ts";
import { STREAM_EOF } from "../disconnect.ts";
import type { Flags } from "../opts/flags.ts";
import { LogReader, unmodelledLogNotice } from "./logs.ts";

/**
 * Streams output until the container exits and returns its exit code. With `proxySignals`, a signal to the
 * client is forwarded to PID 1.
 */
export function* streamUntilExit(
  container: Container,
  reader: LogReader,
  proxySignals = true,
): Coroutine<ToolOutput> {
  try {
    yield* reader.follow(container);
  } catch (error) {
    if (error instanceof KilledError && proxySignals) container.kill(error.signal);
    throw error;
  }
  return { stdout: "", stderr: "", status: container.exitCode };
}

/** Returns a log reader that skips the container's existing output. */
export function newOutputReader({ log, options }: Container, { tool }: DockerContext): LogReader {
  tool.printError?.(unmodelledLogNotice(options));
  const reader = new LogReader(log, tool);
  reader.skip();
  return reader;
}

/** Reports whether `--sig-proxy` is on, which is the default. */
export const proxiesSignals = (flags: Flags): boolean => !flags.has("sig-proxy") || flags.on("sig-proxy");

export const attach: DockerCommand = {
  usage: "[OPTIONS] CONTAINER",
  short: "Stream a running container's output until it exits",
  flags: ["detach-keys=", "no-stdin", "sig-proxy"],
  onDisconnect: () => STREAM_EOF,
  *run(flags, context): Coroutine<ToolOutput> {
    const container = requireContainer(flags.args[0], context);
    if (container.state !== "running")
      throw new DockerError("You cannot attach to a stopped container, start it first");
    if (container.isPaused)
      throw new DockerError("You cannot attach to a paused container, unpause it first");
    container.emit("attach");
    return yield* streamUntilExit(container, newOutputReader(container, context), proxiesSignals(flags));
  },
};
