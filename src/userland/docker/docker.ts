/**
 * The docker command (cli/cmd/docker): finds the subcommand, parses its flags and runs it against the
 * machine's dockerd.
 */

import type { Coroutine } from "../../host/process.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";
import {
  type DockerCommand,
  daemonError,
  dockerContext,
  failed,
  localContext,
  NO_DAEMON,
  ok,
} from "./command.ts";
import { whileConnected } from "./disconnect.ts";
import { checkFlagValues } from "./flag-check.ts";
import { GROUPS, TOP } from "./groups.ts";
import { commandHelp, dockerHelp, groupHelp } from "./help.ts";
import { type CommandSpec, type Flags, inRelease, parseFlags } from "./opts/flags.ts";
import { USE_LOCAL_DAEMON, withoutGlobalOptions } from "./opts/global-options.ts";
import { version } from "./system/system-info.ts";
import {
  HelpRequested,
  shorthandWarning,
  toDocker28Error,
  toDocker28Stderr,
  unknownCommand,
  unknownSubcommand,
} from "./usage-errors.ts";

const DECLARE_IMAGE = "declare the image under `images:` in the lab file";
const NO_ARCHIVES = `images and containers have no archive form: ${DECLARE_IMAGE}`;
const NO_LOGIN = "the lab's registry needs no credentials";

/** Commands of the real client that are not modelled, each with a reason or an alternative. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  build: `images have no contents: ${DECLARE_IMAGE}`,
  builder: `images have no contents: ${DECLARE_IMAGE}`,
  commit: "images have no contents: use `docker tag` to name an image, or a volume to keep files",
  completion: "the interactive prompt has built-in completion",
  export: NO_ARCHIVES,
  import: NO_ARCHIVES,
  load: NO_ARCHIVES,
  login: NO_LOGIN,
  logout: NO_LOGIN,
  manifest: "an image is identical on every machine: use `docker image inspect`",
  plugin: "only the bridge, macvlan and overlay network drivers and the local volume driver exist",
  push: `to make it available on every machine, ${DECLARE_IMAGE}`,
  save: NO_ARCHIVES,
  search: "use `docker pull NAME` to check whether an image is known",
  trust: "images are not signed",
};

interface DockerArgs {
  readonly command: DockerCommand;
  readonly flags: Flags;
}

export const dockerTool: Tool<DockerArgs, ToolOutput> = {
  name: "docker",
  isUnbuffered: true,

  parse(argv, tool): DockerArgs {
    const { path, command, rest } = findCommand(argv, tool);
    const spec = { ...command, path, flags: inRelease(command.flags, isNewer(tool)), isNewer: isNewer(tool) };
    try {
      const flags = parseFlags(spec, rest);
      checkFlagValues(flags);
      return { command, flags };
    } catch (error) {
      throw forClientRelease(error, spec);
    }
  },

  *run(args, tool): Coroutine<ToolOutput> {
    const result = yield* runCommand(args, tool);
    return isNewer(tool) ? { ...result, stderr: toDocker28Stderr(result.stderr) } : result;
  },

  usageFailure: (error) => (error instanceof HelpRequested ? ok(error.message) : null),
};

function* runCommand({ command, flags }: DockerArgs, tool: ToolContext): Coroutine<ToolOutput> {
  const context = command.isLocal === true ? localContext(tool) : yield* dockerContext(tool);
  if (context === null) return failed(NO_DAEMON);
  if (flags.get("format") === "json" && !context.dockerd.fabric.profile.texts.jsonFormat)
    flags.add("format", '{{"json"}}');
  try {
    const started = command.run(flags, context);
    if ("status" in started) return started;
    if (command.onDisconnect === undefined) return yield* started;
    return (yield* whileConnected(context, started)) ?? command.onDisconnect(flags, context);
  } catch (error) {
    return failed(daemonError(forClientRelease(error, flags.command)));
  }
}

/** Reports whether the machine has the Docker 28 client. */
const isNewer = ({ machine }: ToolContext): boolean =>
  dockerdOf(machine)?.fabric.profile.texts.isNewer === true;

/** Appends the command's help to a help request, and rewords a usage error for the machine's client release. */
function forClientRelease(error: unknown, command: CommandSpec): unknown {
  if (error instanceof HelpRequested) return new HelpRequested(error.message + commandHelp(command));
  return command.isNewer && error instanceof UsageError ? toDocker28Error(error, command) : error;
}

/** Aliases of subcommands. One applies only in a group where both names are the same command. */
const ALIASES: Readonly<Record<string, string>> = {
  list: "ls",
  ps: "ls",
  remove: "rm",
  up: "deploy",
  down: "rm",
};

/** Subcommands of the real client that are not modelled. */
const UNSUPPORTED_SUBCOMMANDS: readonly string[] = [
  ...["commit", "export"].map((name) => `container ${name}`),
  ...["build", "import", "load", "push", "save"].map((name) => `image ${name}`),
  ...["create", "export", "import", "rm", "update"].map((name) => `context ${name}`),
  "+volume update",
];

/** Returns the suggested alternative to an unsupported subcommand, as a message suffix. */
const alternativeTo = (group: string, name: string): string => {
  const advice = group === "context" ? USE_LOCAL_DAEMON : UNSUPPORTED[name];
  return advice === undefined ? "" : `; ${advice}`;
};

interface Found {
  readonly path: string;
  readonly command: DockerCommand;
  readonly rest: readonly string[];
}

const asksHelp = (args: readonly string[]): boolean => args.some((arg) => /^(?:--help|-h)$/.test(arg));

function findCommand(args: readonly string[], tool: ToolContext): Found {
  const newer = isNewer(tool);
  const argv = withoutGlobalOptions(args, tool.env);
  const [first = "", ...rest] = argv;
  if (first === "--version" || first === "-v")
    return { path: "docker version", command: version, rest: ["--format", VERSION_LINE] };
  if (first === "help" && rest.length > 0) return findCommand([...rest, "--help"], tool);
  if (Object.hasOwn(GROUPS, first)) return findInGroup(first, rest, newer);
  if (Object.hasOwn(TOP, first)) return { path: `docker ${first}`, command: TOP[first], rest };
  if (first === "compose")
    throw new NotModelledError(
      "docker compose; use `docker network create NET` and, for each service, `docker run -d --network NET --name SERVICE`, which have the same packet path",
    );
  if (Object.hasOwn(UNSUPPORTED, first)) throw new NotModelledError(`docker ${first}; ${UNSUPPORTED[first]}`);
  if (first === "") throw new UsageError(dockerHelp(), 0);
  if (first === "-h") tool.printError?.(shorthandWarning(newer));
  if (first === "help" || asksHelp(argv)) throw new HelpRequested(dockerHelp());
  throw unknownCommand(first, newer, dockerHelp);
}

function findInGroup(name: string, rest: readonly string[], newer: boolean): Found {
  const group = GROUPS[name];
  const [second = ""] = rest;
  if (Object.hasOwn(group, second)) {
    const canonical = group[ALIASES[second]] === group[second] ? ALIASES[second] : second;
    return { path: `docker ${name} ${canonical}`, command: group[second], rest: rest.slice(1) };
  }
  if (inRelease(UNSUPPORTED_SUBCOMMANDS, newer).includes(`${name} ${second}`))
    throw new NotModelledError(`docker ${name} ${second}${alternativeTo(name, second)}`);
  const help = groupHelp(name);
  if (second === "") throw new UsageError(help, 0);
  if (asksHelp(rest)) throw new HelpRequested((second === "-h" ? shorthandWarning(newer) : "") + help);
  throw unknownSubcommand(name, rest, help, newer);
}

const VERSION_LINE = "Docker version {{.Client.Version}}, build 297e128";
