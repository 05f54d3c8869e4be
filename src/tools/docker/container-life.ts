/** docker start, stop, restart and port (cli/command/container). */

import { type Co, sleep } from "../../host/process.ts";
import { signalOf } from "../../host/signals.ts";
import { DockerError } from "../../swarm/docker-error.ts";
import type { Container } from "../../swarm/engine/container.ts";
import { startPlain } from "../../swarm/engine/plain-container.ts";
import type { PortMapping } from "../../swarm/network/types.ts";
import type { ToolOutput } from "../tool.ts";
import { fromNow, stayWith } from "./attach.ts";
import {
  type DockerCommand,
  type DockerContext,
  daemonError,
  failed,
  forEachName,
  need,
  ok,
} from "./command.ts";
import { requestCut } from "./cut-off.ts";
import { hostPlaces } from "./displayable-ports.ts";
import type { Flags } from "./flags.ts";

/** From the request until the program runs: the runtime sets the container up. */
export const START_NS = 400_000_000;
const POLL_NS = 50_000_000;

const stillRuns = (container: Container): boolean => container.state === "running";

/** Takes the network of a container apart when it is no task (those have their agent). */
function settle(container: Container, { engine }: DockerContext): void {
  if (!container.options.labels.has("com.docker.swarm.task.id")) engine.releaseSandbox(container);
}

/** The signal that is asked for, else the container's own, and SIGKILL when it still runs after the time. */
function* stopOne(container: Container, flags: Flags, context: DockerContext): Co<void> {
  container.stopped = true;
  if (!stillRuns(container)) return;
  const { StopTimeout = 10 } = container.options.keptConfig ?? {};
  const word = flags.get("signal", container.stopSignal ?? "TERM");
  const signal = signalOf(word);
  if (signal === null) throw new DockerError(`invalid signal: ${word}`);
  container.kill(signal);
  const seconds = flags.get("timeout", flags.get("time", String(StopTimeout)));
  const end = context.engine.sim.now + Number(seconds) * 1e9;
  while (stillRuns(container) && context.engine.sim.now < end) yield* sleep(POLL_NS);
  container.kill(9);
  yield* sleep(0);
  settle(container, context);
  container.heard("stop");
}

const STOP_FLAGS = ["-time,t=", "+timeout,t=", "+time=", "+signal,s="] as const;

/** One request for each container, and no answer. */
const unanswered =
  (verb: string) =>
  (flags: Flags, context: DockerContext): ToolOutput => {
    const seconds = flags.get("timeout", flags.get("time"));
    const query = seconds === "" ? "" : `?t=${seconds}`;
    const lines = flags.args.map((name) => requestCut(`containers/${name}/${verb}${query}`, context).stderr);
    return failed(lines.join(""));
  };

export const stop: DockerCommand = {
  path: "docker stop",
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Stop one or more running containers",
  flags: STOP_FLAGS,
  min: 1,
  max: -1,
  cutOff: unanswered("stop"),
  *run(flags, context): Co<ToolOutput> {
    const stopped = new Set<string>();
    for (const name of flags.args) {
      const container = context.engine.findContainer(name);
      if (container === null) continue;
      yield* stopOne(container, flags, context);
      stopped.add(name);
    }
    // One that was started with --rm is gone by now.
    return forEachName(flags.args, (name) => {
      if (!stopped.has(name)) need(name, context);
      return name;
    });
  },
};

export const restart: DockerCommand = {
  path: "docker restart",
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Restart one or more containers",
  flags: STOP_FLAGS,
  min: 1,
  max: -1,
  cutOff: unanswered("restart"),
  *run(flags, context): Co<ToolOutput> {
    let stdout = "";
    let stderr = "";
    for (const name of flags.args) {
      try {
        const container = need(name, context);
        yield* stopOne(container, flags, context);
        yield* sleep(START_NS);
        yield* startPlain(context.engine, container);
        container.heard("restart");
        stdout += `${name}\n`;
      } catch (error) {
        if (!(error instanceof DockerError)) throw error;
        const said = error.message.startsWith("No such") ? "" : `Cannot restart container ${name}: `;
        stderr += `Error response from daemon: ${said}${error.message}\n`;
      }
    }
    return { stdout, stderr, status: stderr === "" ? 0 : 1 };
  },
};

export const start: DockerCommand = {
  path: "docker start",
  usage: "[OPTIONS] CONTAINER [CONTAINER...]",
  short: "Start one or more stopped containers",
  flags: ["attach,a", "interactive,i", "detach-keys="],
  min: 1,
  max: -1,
  *run(flags, context): Co<ToolOutput> {
    let stdout = "";
    let stderr = "";
    const refused: string[] = [];
    if (flags.on("attach") || flags.on("interactive")) return yield* startAttached(flags.args, context);
    for (const name of flags.args) {
      try {
        const container = need(name, context);
        if (!stillRuns(container)) {
          yield* sleep(START_NS);
          yield* startPlain(context.engine, container);
        }
        stdout += `${name}\n`;
      } catch (error) {
        stderr += `${daemonError(error)}\n`;
        refused.push(name);
      }
    }
    if (refused.length === 0) return ok(stdout);
    return failed(`${stderr}Error: failed to start containers: ${refused.join(", ")}`, 1, stdout);
  },
};

/** `docker start -a`: the client ends with the container, and as that does. */
function* startAttached(names: readonly string[], context: DockerContext): Co<ToolOutput> {
  if (names.length > 1) return failed("you cannot start and attach multiple containers at once");
  const container = need(names[0], context);
  const reader = fromNow(container, context);
  container.heard("attach");
  if (!stillRuns(container)) {
    yield* sleep(START_NS);
    yield* startPlain(context.engine, container);
  }
  return yield* stayWith(container, reader);
}

const bindings = (port: PortMapping, anyIp6: string): string[] =>
  hostPlaces(port, anyIp6).map((place) => `${place.ip}:${place.port || ""}`);

export const port: DockerCommand = {
  path: "docker port",
  usage: "CONTAINER [PRIVATE_PORT[/PROTO]]",
  short: "List port mappings or a specific mapping for the container",
  flags: [],
  min: 1,
  max: 2,
  run(flags, { engine }): ToolOutput {
    const [name, wanted] = flags.args;
    const container = engine.findContainer(name);
    if (container === null) return failed(`Error: No such container: ${name}`);
    const mapped = container.mappedPorts;
    const { anyIp6 } = engine.fabric.profile.texts;
    if (wanted === undefined)
      return ok(
        mapped
          .flatMap((one) =>
            bindings(one, anyIp6).map((address) => `${one.targetPort}/${one.protocol} -> ${address}\n`),
          )
          .join(""),
      );
    const key = wanted.includes("/") ? wanted : `${wanted}/tcp`;
    const found = mapped.filter((one) => `${one.targetPort}/${one.protocol}` === key);
    if (found.length === 0) return failed(`Error: No public port '${key}' published for ${name}`);
    return ok(found.flatMap((one) => bindings(one, anyIp6).map((address) => `${address}\n`)).join(""));
  },
};
