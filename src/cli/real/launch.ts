/** Turns the command line of a lab into that of the installed program, as the package or the image's entrypoint would. */
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { SIGNALS } from "../../host/signals.ts";
import type { ToolContext } from "../../userland/command/tool.ts";
import { renderTemplates } from "../../userland/servers/nginx/files.ts";
import { readsOrchestrator, staticOptions } from "../../userland/servers/traefik/options.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { labFiles, wordsIn, workingDirectory } from "./files.ts";
import type { FileTree } from "./sandbox.ts";

export interface Launch {
  readonly args: readonly string[];
  /** True if the command controls a running program, and so must run in its sandbox. */
  readonly isControl?: boolean;
  /** True if the command only checks or prints something. */
  readonly isQuery?: boolean;
  readonly files?: FileTree;
  /** Adapts the text of each file. */
  readonly edit?: (text: string) => string;
  /** The targets of symbolic links, by path. */
  readonly links?: Readonly<Record<string, string>>;
  /** The emulated file that gets the emulated PID of a daemon. */
  readonly pidFile?: string | undefined;
  /** The emulated processes that get a signal once the program has started. */
  readonly replaces?: { readonly pids: readonly number[]; readonly signal: number };
}

interface ProxyKind {
  readonly versionArgument: string;
  /** Matches what the program prints for that argument, and captures the version. */
  readonly versionPattern: RegExp;
  readonly installation: string;
  /** Returns null if the model must run instead. */
  launch(argv: readonly string[], context: ToolContext): Launch | null;
}

const isContainer = ({ files, machine }: ToolContext): boolean => files.fileSystem !== machine.files;
const valueOfOption = (argv: readonly string[], option: string): string | undefined =>
  argv.find((_, i) => argv[i - 1] === option);

/** A high `maxconn` must not stop HAProxy because of this computer's limit on open files. */
const LIMITS_FILE = "/meshwire/limits.cfg";

function launchHaproxy(argv: readonly string[], context: ToolContext): Launch {
  const args = [...argv];
  const at = args.findIndex((word) => word === "-sf" || word === "-st");
  const count = [...args.slice(at + 1), ""].findIndex((word) => !/^\d+$/.test(word));
  const [option, ...pids] = at < 0 ? [] : args.splice(at, count + 1);
  if (args.includes("-f")) args.splice(args.lastIndexOf("-f") + 2, 0, "-f", LIMITS_FILE);
  if (isContainer(context) && !args.includes("-D")) args.unshift("-W", "-db");
  const config = context.files.get(valueOfOption(argv, "-f") ?? "") ?? "";
  return {
    args,
    isQuery: args.some((word) => /^-[cv]/.test(word)),
    files: new Map([[LIMITS_FILE, "global\n  no strict-limits\n"]]),
    pidFile: valueOfOption(argv, "-p") ?? /^\s*pidfile\s+(\S+)/m.exec(config)?.[1],
    replaces: { pids: pids.map(Number), signal: option === "-st" ? SIGNALS.TERM : SIGNALS.USR1 },
  };
}

const NGINX_MODULES = "/usr/lib/nginx/modules";
const STREAM_MODULE = `${NGINX_MODULES}/ngx_stream_module.so`;
const IMAGE_LOGS = { "/var/log/nginx/access.log": "/dev/stdout", "/var/log/nginx/error.log": "/dev/stderr" };

/** Sets the default of nginx 1.23.4 and later, without moving any line. The lab's clients need TLS 1.3. */
const withTls13 = (text: string): string =>
  text.replace(/(?:^|[;}])[ \t]*(?:http|stream)\s*\{/gm, "$& ssl_protocols TLSv1.2 TLSv1.3;");

function launchNginx(argv: readonly string[], context: ToolContext): Launch {
  renderTemplates(context);
  const args = argv.map((word, i) =>
    argv[i - 1] === "-c" ? posix.resolve(workingDirectory(context), word) : word,
  );
  const words = wordsIn(labFiles(context, args), /\b(ngx_stream_module|ssl_certificate|ssl_protocols)\b/g);
  const usesDefaultTls = words.includes("ssl_certificate") && !words.includes("ssl_protocols");
  // The image has this module built in, and Debian loads it from a file of its own.
  if (!words.includes("ngx_stream_module") && existsSync(STREAM_MODULE))
    args.push("-g", `load_module ${STREAM_MODULE}; ${valueOfOption(argv, "-g") ?? ""}`);
  return {
    args,
    ...(usesDefaultTls && { edit: withTls13 }),
    isControl: args.includes("-s"),
    isQuery: args.some((word) => /^-q?[tTvV]/.test(word)),
    links: { "/usr/share/nginx/modules": NGINX_MODULES, ...(isContainer(context) && IMAGE_LOGS) },
  };
}

function launchTraefik(
  args: readonly string[],
  { env = new Map(), files, machine }: ToolContext,
): Launch | null {
  if (args[0] === "healthcheck") return { args, isControl: true };
  // The real program judges what the model cannot read.
  if (!unlessThrown(UsageError, () => readsOrchestrator(staticOptions(args, env, files)))) return { args };
  machine.kernel.noteNotModelled(
    "the API of Docker or Kubernetes for the real traefik",
    "the model runs",
    "none",
  );
  return null;
}

export const PROXIES: ReadonlyMap<string, ProxyKind> = new Map([
  [
    "haproxy",
    {
      versionArgument: "-v",
      versionPattern: /^HA-?Proxy version (\S+)/m,
      installation: "the package haproxy",
      launch: launchHaproxy,
    },
  ],
  [
    "nginx",
    {
      versionArgument: "-v",
      versionPattern: /^(?:nginx|Angie) version: (?:\S+\/)?(\S+)/m,
      installation: "the packages nginx and libnginx-mod-stream",
      launch: launchNginx,
    },
  ],
  [
    "traefik",
    {
      versionArgument: "version",
      versionPattern: /^Version:\s+(\S+)\s+Codename:/m,
      installation: "traefik from conda-forge",
      launch: launchTraefik,
    },
  ],
]);

/** Throws NotModelledError if a program's message shows that this computer lacks a part of it. */
export function checkInstallation(stderr: string): void {
  if (stderr.includes('unknown directive "stream"'))
    throw new NotModelledError("`stream` in the installed nginx; install the package libnginx-mod-stream");
}
