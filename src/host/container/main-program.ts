/**
 * Selects the program that runs as PID 1 of a container: the image's built-in server or the user's command.
 */

import { TIME_UNITS } from "../../engine/sim/time-units.ts";
import { NotModelledError, SysError, strerror } from "../../util/errors.ts";
import type { Files } from "../fs/file-system.ts";
import { unknownMountsAt } from "../fs/unknown-mounts.ts";
import { backlogOf } from "../images/backlog.ts";
import { wildcardOf } from "../images/families.ts";
import { guessPorts, portGuesses } from "../images/guessed-ports.ts";
import { imageFiles } from "../images/image-files.ts";
import {
  argvOf,
  type CommandLine,
  type ImageSpec,
  programName,
  programOf,
  startsServer,
} from "../images/image-spec.ts";
import { idleOptionsOf } from "../images/keepalive.ts";
import { forever, type Program, sleep } from "../process.ts";
import { udpEcho } from "../udp-echo.ts";
import { type WhoamiOptions, whoami, whoamiFlags } from "../whoami.ts";
import { accessLogOf } from "./access-log.ts";
import type { ContainerLog } from "./container-log.ts";

/**
 * Runs a command other than a built-in server through the lab's shell. Its output goes to the container's
 * log.
 */
export type CommandRunner = (argv: readonly string[]) => Program;

/** What a container is told to run. */
export interface MainOptions {
  /** The name of the image. */
  readonly image: string;
  readonly spec: ImageSpec;
  readonly cmdline: CommandLine;
  /** Variables as `NAME=VALUE`. */
  readonly env: readonly string[];
  /** True if stdin stays open. */
  readonly isOpen?: boolean;
  readonly mounts: readonly { readonly target: string }[];
}

/** A container, as far as it determines its main program. */
export interface MainContainer {
  readonly options: MainOptions;
  readonly hostname: string;
  readonly log: ContainerLog;
  /** True if the server runs with a configuration that the user supplied. */
  readonly isConfigured: boolean;
  /** True if the image's built-in server runs in place of a program that is not emulated. */
  readonly usesStandIn: boolean;
}

/**
 * Returns the container's main program. `run` starts commands other than built-in servers; throws
 * NotModelledError if it is needed but null.
 */
export function mainProgram(container: MainContainer, files: Files, run: CommandRunner | null): Program {
  const { spec, cmdline, isOpen } = container.options;
  if (container.isConfigured && startsServer(spec, cmdline)) return configured(container, run!);
  if (container.usesStandIn || startsServer(spec, cmdline))
    return reportBindError(recordGuess(serverProgram(container, files), container.options), container);
  const argv = programOf(spec, cmdline);
  // A shell with a terminal or an open stdin waits for input forever.
  if (isOpen === true && /(?:^|\/)(?:ba|a|z|)sh$/.test(argv.join(" "))) return forever;
  const program = builtInCommand(argv);
  if (program !== null) return program;
  checkCommand(argv, run !== null);
  return run!(argv);
}

/** Runs the configured server. A command that consists only of options is passed to the image's server. */
function configured({ options }: MainContainer, run: CommandRunner): Program {
  const program = programOf(options.spec, options.cmdline);
  return run(program[0].startsWith("-") ? [options.spec.runs!, ...program] : program);
}

/**
 * Makes a server log a bind error and exit with status 1. On the host network, another process may hold its
 * port.
 */
function reportBindError(program: Program, { log, options }: MainContainer): Program {
  return function* (process) {
    try {
      return yield* program(process);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const { quiet, tcp } = options.spec;
      if (!quiet) log.write("stderr", `listen tcp :${tcp[0]}: bind: ${strerror(error.code).toLowerCase()}\n`);
      return 1;
    }
  };
}

/** Records that the ports of a stand-in server are guessed, if they are. */
function recordGuess(program: Program, { spec, cmdline, env, mounts }: MainOptions): Program {
  const guess = guessPorts(
    spec,
    cmdline.command,
    env,
    mounts.map(({ target }) => target),
  );
  return (process) => {
    if (guess !== null)
      portGuesses.set(process, spec.isAssumed ? { ...guess, replaced: [...spec.tcp, ...spec.udp] } : guess);
    return program(process);
  };
}

function serverProgram(container: MainContainer, files: Files): Program {
  const { image, spec, env, cmdline, mounts } = container.options;
  const { hostname, log } = container;
  const argv = argvOf(spec, cmdline);
  const [first, ...others] = spec.tcp;
  if (first === undefined) {
    const [main = forever, ...rest] = spec.udp.map((port) =>
      udpEcho({ hostname, port, isStandIn: spec.quiet }),
    );
    return function* (process) {
      const children = rest.map((echo) => process.machine.spawn("whoami", process.ns, echo));
      process.threads = children;
      try {
        return yield* main(process);
      } finally {
        for (const child of children) child.kill(9);
      }
    };
  }
  const variable = (name: string): string | undefined =>
    env.find((word) => word.startsWith(`${name}=`))?.slice(name.length + 1);
  const format = accessLogOf(spec, cmdline);
  const [name, port] = [variable("WHOAMI_NAME"), variable("WHOAMI_PORT_NUMBER")];
  const options: WhoamiOptions = {
    hostname,
    port: first,
    udpPorts: spec.udp,
    isStandIn: spec.quiet,
    page: spec.page,
    ...(spec.quiet ? {} : { print: (text: string) => log.write("stderr", text) }),
    ...(format === null ? {} : { onServed: (served) => log.write("stdout", `${format(served)}\n`) }),
    ...(name === undefined ? {} : { name }),
    ...(port === undefined ? {} : { port: Number(port) }),
    ...whoamiFlags(argv),
  };
  // An option that selects another of the image's ports moves none.
  const extraPorts = others.map((other) => (other === options.port ? first : other));
  return (process) =>
    whoami({
      ...options,
      extraPorts,
      backlog: backlogOf(programName(spec, cmdline)),
      bind: { addr: wildcardOf(programName(spec, cmdline), process.ns.kernel), dev: null },
      ...idleOptionsOf({ image, program: programName(spec, cmdline), argv, env, files, mounts }, process.ns),
    })(process);
}

/** Throws NotModelledError if the command cannot be run. Call this before creating the container. */
export function checkCommand(argv: readonly string[], haveShell: boolean): void {
  if (!haveShell && argv.length > 0 && builtInCommand(argv) === null)
    throw new NotModelledError(`a container that runs ${argv.join(" ")}`);
}

/** Reports whether `word` names one of the built-in commands that every container has. */
export const isKnownCommand = (word: string): boolean => builtInCommand([word]) !== null;

/**
 * Returns the built-in implementation of a command that is commonly used to keep a container alive, or null.
 */
function builtInCommand(argv: readonly string[]): Program | null {
  const comm = argv[0].replace(/^.*\//, "");
  if (comm === "sleep") return sleepProgram(argv[1] ?? "0");
  if (comm === "top" || comm === "tail") return forever;
  return (comm === "sh" || comm === "bash") && argv.length === 1 ? () => exitImmediately() : null;
}

function sleepProgram(text: string): Program {
  const match = /^(\d+(?:\.\d+)?)([smhd]?)$/.exec(text);
  if (match === null) return text === "infinity" ? forever : () => exitImmediately(1);
  const unit = TIME_UNITS[match[2] || "s"];
  return function* () {
    yield* sleep(Math.round(Number(match[1]) * unit));
    return 0;
  };
}

/** Exits immediately, like a shell that reads EOF from stdin. */
function* exitImmediately(code = 0) {
  yield* sleep(0);
  return code;
}

/** The files in which Traefik looks for its static options. */
export const TRAEFIK_FILES = ["toml", "yaml", "yml"].map((end) => `/etc/traefik/traefik.${end}`);

/** Configuration paths of the servers that are emulated with their configuration. */
const CONFIGURATION = {
  nginx: /^\/(?:etc\/nginx|usr\/share\/nginx\/html)\//,
  traefik: /^\/etc\/traefik\/traefik\.(?:toml|ya?ml)$/,
} as const;

/**
 * Reports whether the user configured the container's server. If not, the image's built-in stand-in server
 * runs instead.
 */
export function isConfigured(options: MainOptions, files: Files): boolean {
  const { spec, cmdline: words, env, mounts } = options;
  if (spec.runs === undefined) return false;
  if (spec.isConfigured) return true;
  const pattern = CONFIGURATION[spec.runs];
  // An empty mounted directory counts too, because the server reads it on each request.
  if (mounts.some(({ target }) => pattern.test(`${target}/`))) return true;
  if (spec.runs === "traefik" && TRAEFIK_FILES.some((name) => unknownMountsAt(files, name).length > 0))
    return true;
  if (spec.runs === "traefik" && [...words.command, ...env].some((arg) => /^(?:-|TRAEFIK_)/.test(arg)))
    return true;
  const defaults = imageFiles(spec);
  return [...files.keys()].some((name) => {
    const text = pattern.test(name) ? (files.get(name) ?? "") : "";
    return text.trim() !== "" && text !== defaults.get(name);
  });
}
