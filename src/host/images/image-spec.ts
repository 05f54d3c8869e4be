/** The model of an image: the command that starts its program and the ports on which it listens. */

export interface ImageSpec {
  /** TCP ports of the image's server. The first is the primary one. */
  readonly tcp: readonly number[];
  /** UDP ports that echo what they receive. */
  readonly udp: readonly number[];
  /** ENTRYPOINT. Arguments after the image name are appended to it. */
  readonly entrypoint: readonly string[];
  /** CMD, which applies if no arguments follow the image name. */
  readonly cmd: readonly string[];
  /**
   * Command names that start the server. With an entrypoint script, any other name runs another program. Null
   * if the entrypoint is the server itself, whatever the arguments.
   */
  readonly servers: readonly string[] | null;
  /** True if the image's commands are those of BusyBox. */
  readonly busybox: boolean;
  /** True if the server stands in for another program, whose output is unknown, and so prints nothing. */
  readonly quiet: boolean;
  /**
   * True if the image's programs are unknown. Any command that is not emulated then runs the stand-in server.
   */
  readonly closed: boolean;
  /** True if the image is unknown, and its ports are those that a manifest names. */
  readonly isAssumed?: boolean;
  /** The body of its server's responses. Default: that of whoami. */
  readonly page?: "hostname" | "echoserver";
  /** Exposed ports (EXPOSE), such as `80/tcp`. */
  readonly exposed: readonly string[];
  /**
   * The emulated server that runs if the user supplies a configuration. Without one, the generic stand-in
   * runs.
   */
  readonly runs?: "nginx" | "traefik";
  /** True if the image holds such a configuration. */
  readonly isConfigured?: boolean;
  /** Interpreters and compilers that the image provides but that are not emulated. */
  readonly languages?: readonly string[];
  /** Files in addition to those of the distribution, by absolute path. */
  readonly files?: ReadonlyMap<string, string>;
  /** The path of its data, if its Dockerfile declares that as a VOLUME. Containers get only a directory there. */
  readonly volume?: string;
  /** A user in addition to those of the distribution, such as `nginx:101`. */
  readonly user?: string;
  /** Image ID: 64 hex digits, the same on every machine. "" until the image table assigns it. */
  readonly id: string;
}

export type ProxyName = "nginx" | "traefik" | "haproxy";

/** Returns the proxy in an image, if the lab follows its configuration. */
export const proxyIn = (image: ImageSpec | null): ProxyName | undefined =>
  image?.runs ?? (image?.cmd[0] === "haproxy" && !image.closed ? "haproxy" : undefined);

/** A container's `--entrypoint` (null for the image's) and the arguments after the image name. */
export interface CommandLine {
  readonly entrypoint: readonly string[] | null;
  readonly command: readonly string[];
}

const baseName = (word: string): string => word.replace(/^.*\//, "");

/** Reports whether the container runs its image's server and not another program. */
export function startsServer(spec: ImageSpec, { entrypoint, command }: CommandLine): boolean {
  const { tcp, udp, servers, quiet } = spec;
  // A stand-in for another program counts as a server even if it has no ports.
  if (tcp.length + udp.length === 0 && !quiet) return false;
  const own = [...spec.entrypoint, ...spec.cmd].map(baseName);
  if (entrypoint !== null)
    return entrypoint.length > 0 && (servers ?? []).concat(own.slice(0, 1)).includes(baseName(entrypoint[0]));
  if (servers === null || command.length === 0) return true;
  // A command that starts with an option is passed to the server.
  return command[0].startsWith("-") || servers.includes(baseName(command[0]));
}

/** Returns the command line of PID 1, as `docker ps` shows it. */
export function argvOf(spec: ImageSpec, cmdline: CommandLine): readonly string[] {
  const { entrypoint, command } = cmdline;
  if (entrypoint !== null) return [...entrypoint, ...command];
  const own = spec.entrypoint;
  if (command.length === 0) return [...own, ...spec.cmd];
  return [...own, ...command];
}

/** Returns the command line of the program that runs, without the entrypoint script that executes it. */
export function programOf(spec: ImageSpec, cmdline: CommandLine): readonly string[] {
  const argv = argvOf(spec, cmdline);
  const args = argv.slice(spec.entrypoint.length);
  return cmdline.entrypoint === null && spec.servers !== null && args.length > 0 ? args : argv;
}

/** Returns the name of PID 1. A command that starts with an option runs the image's default program. */
export function programName(spec: ImageSpec, cmdline: CommandLine): string {
  const [first] = programOf(spec, cmdline);
  return baseName(first.startsWith("-") ? (spec.cmd[0] ?? spec.entrypoint[0]) : first);
}

/** STOPSIGNAL of the images that do not use SIGTERM. */
const STOP_SIGNALS: ReadonlyMap<string, string> = new Map([
  ["nginx", "SIGQUIT"],
  ["httpd-foreground", "SIGWINCH"],
  ["apache2-foreground", "SIGWINCH"],
  ["php-fpm", "SIGQUIT"],
  ["postgres", "SIGINT"],
  ["haproxy", "SIGUSR1"],
]);

export const stopSignalOf = (spec: ImageSpec): string | undefined =>
  STOP_SIGNALS.get(programName(spec, { entrypoint: null, command: [] }));
