/**
 * nginx 1.22: routes and load-balances requests, connections and datagrams according to its configuration.
 */

import { fromByteString } from "../../../host/ascii.ts";
import { doubtUnknownMounts } from "../../../host/fs/unknown-mounts.ts";
import { type Coroutine, yieldCpu } from "../../../host/process.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { hostnameIn, type ToolContext, type ToolOutput } from "../../command/tool.ts";
import { replaceable } from "../replaceable.ts";
import { loadConfig, type NginxConfig } from "./config.ts";
import { configFiles, renderTemplates } from "./files.ts";
import { checkLogFiles, Logs } from "./logs.ts";
import { Master, VERSION } from "./master.ts";
import { newScope, settingOf } from "./scope.ts";
import type { ConfigFiles } from "./syntax.ts";

class NginxArgs {
  config: string = "/etc/nginx/nginx.conf";
  globals: string = "";
  /** True for `-t` and `-T`. */
  isTest: boolean = false;
  dumps: boolean = false;
  signal: string = "";
  version: boolean = false;
}

const SIGNALS: readonly string[] = ["stop", "quit", "reopen", "reload"];
const PID_FILE = "/run/nginx.pid";

/** The entry of a running nginx in the `daemons` of its file system. */
interface RunningNginx {
  readonly master: Master;
  readonly args: NginxArgs;
}

function fail(text: string): never {
  throw new UsageError(`nginx: ${text}\n`, 1);
}

function parse(argv: readonly string[]): NginxArgs {
  const found = new NginxArgs();
  const rest = [...argv];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (!/^-./.test(arg)) fail(`invalid option: "${arg}"`);
    for (let i = 1; i < arg.length; i++) {
      const letter = arg[i];
      if (letter === "t" || letter === "T") found.isTest = true;
      if (letter === "T") found.dumps = true;
      else if (letter === "v" || letter === "V") found.version = true;
      else if ("cgspe".includes(letter)) {
        const value = arg.slice(i + 1) || (rest.shift() ?? fail(`option "-${letter}" requires parameter`));
        if (letter === "c") found.config = value.startsWith("/") ? value : `/root/${value}`;
        if (letter === "g") found.globals = value;
        if (letter === "s") found.signal = value;
        break;
      } else if ("h?".includes(letter)) throw new NotModelledError(`nginx -${letter}`);
      else if (!"tTq".includes(letter)) fail(`invalid option: "${letter}"`);
    }
  }
  if (found.signal !== "" && !SIGNALS.includes(found.signal)) fail(`invalid option: "-s ${found.signal}"`);
  return found;
}

const output = (stderr: string, status = 0, stdout = ""): ToolOutput => ({ stdout, stderr, status });

/**
 * Returns the error for `-s` without a running nginx. An unconfigured nginx container runs a stand-in, and
 * files are only read when the container starts.
 */
function notRunning({ machine, ns }: ToolContext): string {
  const own = dockerdOf(machine)?.containers.find(
    (one) => one.ns === ns && one.options.spec.runs === "nginx",
  );
  return own === undefined
    ? `nginx: [error] open() "${PID_FILE}" failed (2: No such file or directory)\n`
    : `meshwire: this container started without a custom nginx configuration; run \`docker restart ${own.name}\` to load it\n`;
}

function* run(given: NginxArgs, context: ToolContext): Coroutine<ToolOutput> {
  const { process, files } = context;
  if (given.version) return output(`nginx version: nginx/${VERSION}\n`);
  const present = files.fileSystem.daemons.get(PID_FILE) as RunningNginx | undefined;
  if (given.signal !== "") {
    if (present === undefined) return output(notRunning(context), 1);
    if (given.signal === "stop" || given.signal === "quit") present.master.stop();
    if (given.signal !== "reload") return output("");
  }
  // A reload reads the file that the running server was started with.
  const args = given.signal === "reload" ? present!.args : given;
  renderTemplates(context);
  const configured = configFiles(files, args.config);
  const onInclude = (pattern: string): void => doubtUnknownMounts("nginx", process, files, pattern);
  onInclude("/etc/nginx/templates/*.template");
  let config: NginxConfig;
  try {
    config = yield* loadConfig(args.config, args.globals, { ...configured, onInclude }, process);
    checkLogFiles(config.directives, context);
  } catch (error) {
    if (!args.isTest || !(error instanceof UsageError)) throw error;
    return output(`${error.message}nginx: configuration file ${args.config} test failed\n`, 1);
  }
  if (args.isTest) {
    config.gaps.warnOfUnknown(context.printError ?? context.print);
    const dump = args.dumps
      ? `# configuration file ${args.config}:\n${fromByteString(configured.read(args.config) ?? "")}\n`
      : "";
    return output(
      `nginx: the configuration file ${args.config} syntax is ok\nnginx: configuration file ${args.config} test is successful\n`,
      0,
      dump,
    );
  }
  config.gaps.note(context.printError ?? context.print);
  if (given.signal === "reload") {
    present!.master.apply(config);
    return output("");
  }
  return yield* serve(config, args, configured, context);
}

/** Runs a daemon, and keeps the error with which it cannot start. */
function* detached(daemon: Coroutine<number>, start: { error?: UsageError }): Coroutine<number> {
  try {
    return yield* daemon;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    start.error = error;
    return error.status;
  }
}

/** Runs the server in the foreground or, by default, as a daemon. */
function* serve(
  config: NginxConfig,
  args: NginxArgs,
  configured: ConfigFiles,
  context: ToolContext,
): Coroutine<ToolOutput> {
  const { machine, ns, process, files } = context;
  const isForeground = config.directives.some(
    ({ name, args: [value] }) => name === "daemon" && value === "off",
  );
  const logs = new Logs(context, isForeground);
  logs.errorFile = settingOf(config.http ?? newScope(null, config.directives), "error_log", logs.errorFile);
  const hostname = hostnameIn(context);
  const started = new Master(config, { hostname, files: configured, logs });
  const { daemons } = files.fileSystem;
  const running: RunningNginx = { master: started, args };
  daemons.set(PID_FILE, running);
  files.set(PID_FILE, `${process.pid}\n`);
  const end = (): void => {
    if (daemons.get(PID_FILE) === running) daemons.delete(PID_FILE);
    files.delete(PID_FILE);
  };
  if (isForeground)
    try {
      return output("", yield* started.program(process));
    } finally {
      end();
    }
  const start: { error?: UsageError } = {};
  const child = machine.spawn("nginx", ns, (self) => detached(started.program(self), start));
  child.argv = process.argv;
  child.exited.add({ onWake: end });
  // The real nginx binds its sockets before it detaches, so the command reports that error.
  while (child.runs === 0 && child.exitStatus === null) yield* yieldCpu();
  if (start.error !== undefined) throw start.error;
  return output("");
}

export const nginx = replaceable<NginxArgs>({ name: "nginx", parse, run });
