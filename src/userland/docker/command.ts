/** The command interface and helpers shared by all docker subcommands. */

import type { Coroutine } from "../../host/process.ts";
import type { Container } from "../../swarm/dockerd/container/container.ts";
import { type Dockerd, dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { restartDocker } from "../../swarm/dockerd/service.ts";
import { DockerError, NoSuchObjectError } from "../../swarm/errors/docker-error.ts";
import { RpcError } from "../../swarm/errors/rpc-error.ts";
import { keyValue } from "../command/key-value.ts";
import type { ToolContext, ToolOutput } from "../command/tool.ts";
import type { CommandSpec, Flags } from "./opts/flags.ts";
import { rfc3339 } from "./time.ts";
import { toDocker28Stderr } from "./usage-errors.ts";

export interface DockerContext {
  readonly dockerd: Dockerd;
  readonly tool: ToolContext;
  /** Virtual time at which the command started, in ns. */
  readonly now: number;
}

export interface DockerCommand extends Omit<CommandSpec, "path" | "isNewer"> {
  /** Whether the command runs in the client alone and so works while dockerd is down. */
  readonly isLocal?: boolean;
  /**
   * Returns the output for when dockerd exits during the command. If absent, `run` handles that case itself.
   */
  onDisconnect?(flags: Flags, context: DockerContext): ToolOutput;
  run(flags: Flags, context: DockerContext): ToolOutput | Coroutine<ToolOutput>;
}

export function ok(stdout: string, stderr = ""): ToolOutput {
  return { stdout, stderr, status: 0 };
}

export function failed(stderr: string, status = 1, stdout = ""): ToolOutput {
  return { stdout, stderr: stderr.endsWith("\n") ? stderr : `${stderr}\n`, status };
}

export const NO_DAEMON =
  "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?";

/** A request that got no response from dockerd. The message is the one the real client prints. */
export class ConnectionError extends Error {}

/** Formats a daemon error or connection error as the client prints it. Rethrows any other error. */
export function daemonError(error: unknown): string {
  if (error instanceof ConnectionError) return error.message;
  if (error instanceof NoSuchObjectError) return `Error: ${error.message}`;
  const missing =
    error instanceof RpcError
      ? /^(service|node|network|secret|config) (\S+) not found$/.exec(error.desc)
      : null;
  if (missing !== null) return `Error: No such ${missing[1]}: ${missing[2]}`;
  if (error instanceof RpcError && / is ambiguous \(\d+ matches found\)$/.test(error.desc))
    return `Error response from daemon: ${error.desc}`;
  if (error instanceof DockerError || error instanceof RpcError)
    return `Error response from daemon: ${error.message}`;
  throw error;
}

/** Returns the context for a client-only command, or null if Docker is not installed. */
export function localContext(tool: ToolContext): DockerContext | null {
  const dockerd = dockerdOf(tool.machine);
  return dockerd === null ? null : { dockerd, tool, now: tool.machine.kernel.sim.now };
}

/**
 * Returns the context for a command, starting a stopped dockerd by socket activation. Returns null if dockerd
 * is unreachable.
 */
export function* dockerContext(tool: ToolContext): Coroutine<DockerContext | null> {
  const found = dockerdOf(tool.machine);
  if (found === null || (found.isDown && !found.socketActive)) return null;
  const dockerd = found.isDown ? yield* restartDocker(tool.machine) : found;
  if (dockerd === null) return null;
  yield* dockerd.swarm.waitUntilServing();
  return { dockerd, tool, now: tool.machine.kernel.sim.now };
}

/**
 * Returns the local container with this ID, unique ID prefix or name. Throws DockerError if there is none.
 */
export function requireContainer(reference: string, { dockerd }: DockerContext): Container {
  const container = dockerd.findContainer(reference);
  if (container === null) throw new DockerError(`No such container: ${reference}`);
  return container;
}

/**
 * Calls `action` for each name and prints its result as a line. A daemon error goes to stderr and sets the
 * exit status to 1, but does not stop the remaining names.
 */
export function* forEachName(
  names: readonly string[],
  action: (name: string) => string | Coroutine<string>,
): Coroutine<ToolOutput> {
  let stdout = "";
  let stderr = "";
  for (const name of names) {
    try {
      const started = action(name);
      const line = typeof started === "string" ? started : yield* started;
      stdout += `${line}\n`;
    } catch (error) {
      stderr += `${daemonError(error)}\n`;
    }
  }
  return { stdout, stderr, status: stderr === "" ? 0 : 1 };
}

/** Parses `key=value` arguments into a map. */
export function labelMap(args: readonly string[]): Map<string, string> {
  return new Map(args.map(keyValue).map(([key, value = ""]) => [key, value]));
}

/** Converts a map to an object with sorted keys, the order in which Go marshals maps. */
export const mapJson = <T>(map: ReadonlyMap<string, T>): Record<string, T> =>
  Object.fromEntries([...map].sort(([a], [b]) => (a < b ? -1 : 1)));

/** Formats objects as `docker inspect` does. */
export function inspectJson(objects: readonly unknown[]): string {
  return `${JSON.stringify(objects, null, 4)}\n`;
}

export function capitalise(arg: string): string {
  return arg.charAt(0).toUpperCase() + arg.slice(1);
}

/**
 * Calls `action` for each name and prints the line that it returns, if any. Returns the names that failed.
 */
export function* forEachNameUnbuffered(
  names: readonly string[],
  { dockerd, tool }: DockerContext,
  action: (name: string) => Coroutine<string | null>,
): Coroutine<string[]> {
  const { print, printError = print } = tool;
  const failures: string[] = [];
  for (const name of names)
    try {
      const line = yield* action(name);
      if (line !== null) print(`${line}\n`);
    } catch (error) {
      const text = `${daemonError(error)}\n`;
      printError(dockerd.fabric.profile.texts.isNewer ? toDocker28Stderr(text) : text);
      failures.push(name);
    }
  return failures;
}

/** The fields that the JSON of every swarm object starts with. */
export const metaJson = (object: { id: string; version: number; createdNs: number; updatedNs: number }) => ({
  ID: object.id,
  Version: { Index: object.version },
  CreatedAt: rfc3339(object.createdNs),
  UpdatedAt: rfc3339(object.updatedNs),
});
