/** docker start, stop, restart, wait, pause, unpause, kill and rm (cli/command/container). */

import { type Coroutine, sleep, waitFor } from "../../../host/process.ts";
import { parseSignal } from "../../../host/signals.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { startStandalone } from "../../../swarm/dockerd/container/standalone-container.ts";
import { DockerError, NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import type { ToolOutput } from "../../command/tool.ts";
import {
  type DockerCommand,
  type DockerContext,
  daemonError,
  failed,
  forEachName,
  forEachNameUnbuffered,
  ok,
  requireContainer,
} from "../command.ts";
import { noResponseError, request, STREAM_EOF, waitInterrupted, whileConnected } from "../disconnect.ts";
import type { Flags } from "../opts/flags.ts";
import { newOutputReader, streamUntilExit } from "./attach.ts";

/** Time that the runtime needs to set up a container before its program runs. */
const START_NS = 400_000_000;
const POLL_NS = 50_000_000;

const isRunning = (container: Container): boolean => container.state === "running";

/** Releases the sandbox of a stopped container. The agent does this for swarm tasks. */
function releaseNetwork(container: Container, { dockerd }: DockerContext): void {
  if (!container.options.labels.has("com.docker.swarm.task.id")) dockerd.releaseSandbox(container);
}

/**
 * Sends the `--signal` signal, or else the container's stop signal. Returns the deadline for SIGKILL, in ns.
 */
function sendStopSignal(container: Container, flags: Flags, { dockerd }: DockerContext): number {
  const { StopTimeout = 10 } = container.options.keptConfig ?? {};
  const signalName = flags.get("signal", container.stopSignal ?? "TERM");
  const signal = parseSignal(signalName);
  if (signal === null) throw new DockerError(`invalid signal: ${signalName}`);
  container.kill(signal);
  const seconds = Number(flags.get("timeout", flags.get("time", String(StopTimeout))));
  return seconds < 0 ? Number.POSITIVE_INFINITY : dockerd.sim.now + seconds * 1e9;
}

/**
 * Stops containers in parallel and sends SIGKILL to those that miss their deadline. Removes each stopped
 * container from `left`.
 */
function* stopAll(left: Set<Container>, flags: Flags, context: DockerContext): Coroutine<void> {
  const deadlines = new Map<Container, number>();
  for (const container of left) {
    container.stopped = true;
    if (isRunning(container)) deadlines.set(container, sendStopSignal(container, flags, context));
    else left.delete(container);
  }
  while (left.size > 0) {
    const due = [...left].filter((one) => !isRunning(one) || context.dockerd.sim.now >= deadlines.get(one)!);
    for (const container of due) container.kill(9);
    yield* sleep(due.length > 0 ? 0 : POLL_NS);
    for (const container of due) {
      releaseNetwork(container, context);
      container.emit("stop");
      left.delete(container);
    }
  }
}

/** Starts a stopped container after the runtime's setup delay. */
export function* startContainer(container: Container, { dockerd }: DockerContext): Coroutine<void> {
  yield* sleep(START_NS);
  yield* startStandalone(dockerd, container);
}

const STOP_FLAGS = ["-time,t=", "+timeout,t=", "+time=", "+signal,s="] as const;

/** Returns the query string of a stop or restart request. */
function stopQuery(flags: Flags): string {
  const seconds = flags.get("timeout", flags.get("time"));
  return seconds === "" ? "" : `?t=${seconds}`;
}

export const stop: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Signal containers to exit, and kill them after a timeout",
  flags: STOP_FLAGS,
  *run(flags, context): Coroutine<ToolOutput> {
    // Look the containers up first: one started with --rm no longer exists after it stops.
    const found = new Map(flags.args.map((name) => [name, context.dockerd.findContainer(name)]));
    const left = new Set([...found.values()].filter((container) => container !== null));
    yield* whileConnected(context, stopAll(left, flags, context));
    return yield* forEachName(flags.args, (name) => {
      const container = found.get(name) ?? requireContainer(name, context);
      if (left.has(container)) throw noResponseError(`containers/${name}/stop${stopQuery(flags)}`, context);
      return name;
    });
  },
};

export const restart: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Stop containers and start them again",
  flags: STOP_FLAGS,
  *run(flags, { tool }): Coroutine<ToolOutput> {
    return yield* forEachName(flags.args, function* (name) {
      const path = `containers/${name}/restart${stopQuery(flags)}`;
      yield* request(path, tool, (context) => restartOne(name, flags, context));
      return name;
    });
  },
};

function* restartOne(name: string, flags: Flags, context: DockerContext): Coroutine<void> {
  const container = requireContainer(name, context);
  try {
    yield* stopAll(new Set([container]), flags, context);
    yield* startContainer(container, context);
  } catch (error) {
    if (!(error instanceof DockerError) || error.message.startsWith("No such")) throw error;
    throw new DockerError(`Cannot restart container ${name}: ${error.message}`);
  }
  container.emit("restart");
}

export const start: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Start containers that are not running",
  flags: ["attach,a", "interactive,i", "detach-keys="],
  *run(flags, context): Coroutine<ToolOutput> {
    if (flags.on("attach") || flags.on("interactive")) return yield* startAttached(flags.args, context);
    const failures = yield* forEachNameUnbuffered(flags.args, context, function* (name) {
      yield* request(`containers/${name}/start`, context.tool, function* (connected) {
        const container = requireContainer(name, connected);
        if (!isRunning(container)) yield* startContainer(container, connected);
      });
      return name;
    });
    return failures.length === 0
      ? ok("")
      : failed(`Error: failed to start containers: ${failures.join(", ")}`);
  },
};

/** Runs `docker start -a`: the client waits for the container and exits with its status. */
function* startAttached(names: readonly string[], context: DockerContext): Coroutine<ToolOutput> {
  if (names.length > 1) return failed("you cannot start and attach multiple containers at once");
  const container = requireContainer(names[0], context);
  const reader = newOutputReader(container, context);
  container.emit("attach");
  if (!isRunning(container) && (yield* whileConnected(context, startContainer(container, context))) === null)
    return failed(
      waitInterrupted(context).stderr + noResponseError(`containers/${container.id}/start`, context).message,
    );
  return (yield* whileConnected(context, streamUntilExit(container, reader))) ?? waitInterrupted(context);
}

export const wait: DockerCommand = {
  usage: "CONTAINER [CONTAINER...]",
  short: "Wait for containers to exit and print each exit code",
  flags: [],
  onDisconnect: () => STREAM_EOF,
  run(flags, context): Coroutine<ToolOutput> {
    return forEachName(flags.args, function* (name) {
      const container = requireContainer(name, context);
      while (container.state === "running") yield* waitFor(context.dockerd.events.changed);
      return String(container.exitCode);
    });
  },
};

export const pause: DockerCommand = {
  usage: "CONTAINER [CONTAINER...]",
  short: "Freeze the processes of containers",
  flags: [],
  run(flags, context): Coroutine<ToolOutput> {
    return forEachName(flags.args, (name) => {
      const container = requireContainer(name, context);
      if (container.state !== "running")
        throw new DockerError(context.dockerd.fabric.profile.texts.notRunning(container.id));
      if (container.isPaused) throw new DockerError(`Container ${container.id} is already paused`);
      container.pause(true);
      return name;
    });
  },
};

export const unpause: DockerCommand = {
  usage: "CONTAINER [CONTAINER...]",
  short: "Resume frozen containers",
  flags: [],
  run(flags, context): Coroutine<ToolOutput> {
    return forEachName(flags.args, (name) => {
      const container = requireContainer(name, context);
      if (!container.isPaused) throw new DockerError(`Container ${container.id} is not paused`);
      container.pause(false);
      return name;
    });
  },
};

export const kill: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Send a signal to containers (default: SIGKILL)",
  flags: ["signal,s="],
  run(flags, context): Coroutine<ToolOutput> {
    const signalName = flags.get("signal", "KILL");
    const signal = parseSignal(signalName);
    if (signal === null) throw new DockerError(`Invalid signal: ${signalName}`);
    const { cannotKill, notRunning } = context.dockerd.fabric.profile.texts;
    return forEachName(flags.args, (name) => {
      const killError = (reason: string) => new DockerError(`${cannotKill}: ${name}: ${reason}`);
      const container = context.dockerd.findContainer(name);
      if (container === null) throw killError(`No such container: ${name}`);
      container.stopped = true;
      if (!container.kill(signal)) throw killError(notRunning(container.id));
      return name;
    });
  },
};

export const rm: DockerCommand = {
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Delete containers",
  flags: ["force,f", "volumes,v", "link,l!"],
  *run(flags, context): Coroutine<ToolOutput> {
    const isForced = flags.on("force");
    let stderr = "";
    // With --force, a missing container is reported immediately and does not fail the command.
    // biome-ignore lint/correctness/useYield: removal is local and never blocks
    yield* forEachNameUnbuffered(flags.args, context, function* (name) {
      try {
        removeContainer(name, isForced, context);
        return name;
      } catch (error) {
        if (isForced && error instanceof NoSuchObjectError) throw error;
        stderr += `${daemonError(error)}\n`;
        return null;
      }
    });
    return stderr === "" ? ok("") : failed(stderr);
  },
};

function removeContainer(name: string, isForced: boolean, { dockerd }: DockerContext): void {
  const container = dockerd.findContainer(name);
  if (container === null) throw new NoSuchObjectError("container", name);
  if (container.state === "running") {
    if (!isForced) throw new DockerError(dockerd.fabric.profile.texts.cannotRemove(name, container));
    container.kill(9);
  }
  dockerd.removeContainer(container);
}
