/** HAProxy 2.6: load-balances connections and requests according to its configuration. */

import { passFd } from "../../../host/fd-table.ts";
import { doubtMissingFile, doubtUnknownMounts } from "../../../host/fs/unknown-mounts.ts";
import { pathsMatching } from "../../../host/fs/wildcards.ts";
import type { Coroutine } from "../../../host/process.ts";
import { SIGNALS } from "../../../host/signals.ts";
import { NotModelledError, PathError, strerror, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { replaceable } from "../replaceable.ts";
import { poolOf } from "./backend.ts";
import { Balancer } from "./balancer.ts";
import { isGuessed, type Section, sectionsOf } from "./config.ts";
import { listenersOf } from "./frontend.ts";
import { Gaps } from "./gaps.ts";
import { loggerOf } from "./log.ts";
import type { Listener, ServerPool } from "./proxies.ts";
import { ProxySettings } from "./proxy-settings.ts";

interface HaproxyArgs {
  readonly files: readonly string[];
  readonly flags: ReadonlySet<string>;
  /** The file for the daemon's PID (`-p`), or "". */
  readonly pidFile: string;
  /** The processes that this one replaces (`-sf`, `-st`). */
  readonly oldPids: readonly number[];
}

function readSections(names: readonly string[], { files, process, env = new Map() }: ToolContext): Section[] {
  const filesAt = (name: string): string[] => {
    const pattern = `${name.replace(/\/$/, "")}/*.cfg`;
    doubtUnknownMounts("HAProxy", process, files, pattern);
    const inside = files.has(name) ? [] : pathsMatching(files, pattern).sort();
    return inside.length > 0 ? inside : [name];
  };
  return names.flatMap(filesAt).flatMap((file) => {
    const text = files.get(file);
    if (text === undefined)
      throw new UsageError(
        `[ALERT]    (1) : Cannot open configuration file/directory ${file} : No such file or directory`,
        1,
      );
    return sectionsOf(text, file, env);
  });
}

/** Throws HAProxy's error for a backend that no section defines. A name with `%` is looked up for each request. */
function checkBackends(settings: ProxySettings, pools: readonly ServerPool[]): void {
  const used = [
    ["default_backend", settings.value("default_backend")],
    ...settings.lines("use_backend").map(([name]) => ["use_backend", name]),
  ];
  for (const [keyword, name] of used)
    if (name !== undefined && !name.includes("%") && !pools.some((pool) => pool.name === name))
      throw new UsageError(
        `[ALERT]    (1) : config : Proxy '${settings.section.name}': unable to find required ${keyword}: '${name}'.\n[ALERT]    (1) : config : Fatal errors found in configuration.`,
        1,
      );
}

/** HAProxy does not start without its error pages. An absolute path may be one of the real machine or image. */
function doubtErrorFiles(sections: readonly Section[], { files, process }: ToolContext): void {
  for (const { tokens } of sections.flatMap(({ lines }) => lines)) {
    const [keyword, , path = "/"] = tokens;
    if (keyword === "errorfile" && !path.startsWith("/") && files.get(path) === undefined)
      doubtMissingFile(process, `the lab lacks ${path}, without which HAProxy does not start`, () => true);
  }
}

function* balancerOf(
  sections: readonly Section[],
  file: string,
  gaps: Gaps | null,
  context: ToolContext,
): Coroutine<Balancer> {
  const pools: ServerPool[] = [];
  const frontends: ProxySettings[] = [];
  const globals = sections.filter(({ kind }) => kind === "global");
  let defaults: Section[] = [];
  for (const section of sections) {
    const { kind } = section;
    const settings = new ProxySettings(section, defaults, globals);
    if (kind === "defaults") defaults = [section];
    if (kind === "backend" || kind === "listen") pools.push(yield* poolOf(settings, file, gaps, context));
    if (kind === "frontend" || kind === "listen") frontends.push(settings);
  }
  const listeners: Listener[] = [];
  for (const settings of frontends) {
    if (!sections.some(isGuessed)) checkBackends(settings, pools);
    const log = loggerOf(settings, context.print);
    listeners.push(...(yield* listenersOf(settings, pools, log, gaps?.of(settings) ?? [], context)));
  }
  return new Balancer(listeners, pools, context.printError ?? context.print);
}

/** Throws HAProxy's error if a boot has deleted the directory of a Unix socket or of `chroot`. */
function checkDirectories(sections: readonly Section[], { files, machine }: ToolContext): void {
  if (files.fileSystem !== machine.files) return;
  const alert = (text: string): UsageError => new UsageError(`[ALERT]    (1) : ${text}`, 1);
  for (const { tokens } of sections.flatMap(({ lines }) => lines)) {
    const [keyword, first = "", second = ""] = tokens;
    const address = keyword === "bind" ? first : keyword === "stats" && first === "socket" ? second : "";
    for (const path of address.split(",").map((one) => one.replace(/^unix@/, "")))
      if (path.startsWith("/") && machine.hasLostDirectory(`${path}/..`))
        throw alert(`cannot bind UNIX socket (No such file or directory) [${path}]`);
    if (keyword === "chroot" && machine.hasLostDirectory(first)) throw alert(`Cannot chroot(${first}).`);
  }
}

/** The output of `-v` on Debian 12. */
const versionText = ({ versions }: ToolContext["machine"]): string =>
  `HAProxy version 2.6.12-1+deb12u3 2025/10/03 - https://haproxy.org/
Status: long-term supported branch - will stop receiving fixes around Q2 2027.
Known bugs: http://www.haproxy.org/bugs/bugs-2.6.12.html
Running on: Linux ${versions.kernel} #1 SMP x86_64
`;

function* run({ files, flags, pidFile, oldPids }: HaproxyArgs, context: ToolContext): Coroutine<ToolOutput> {
  const { machine, ns, process } = context;
  if (flags.has("-v")) return { stdout: versionText(machine), stderr: "", status: 0 };
  const sections = readSections(files, context);
  const gaps = flags.has("-c") ? null : new Gaps(sections, ns);
  const balancer = yield* balancerOf(sections, files[0], gaps, context);
  doubtErrorFiles(sections, context);
  if (flags.has("-c"))
    return { stdout: flags.has("-q") ? "" : "Configuration file is valid\n", stderr: "", status: 0 };
  checkDirectories(sections, context);
  const sockets = balancer.listen(process);
  for (const old of machine.processes.filter(({ pid }) => oldPids.includes(pid)))
    old.kill(flags.has("-st") ? SIGNALS.TERM : SIGNALS.USR1);
  const global = sections.filter(({ kind }) => kind === "global").flatMap(({ lines }) => lines);
  const setting = (name: string) => global.find(({ tokens }) => tokens[0] === name)?.tokens;
  // The image's entrypoint adds -db, which overrides `daemon`.
  const mayDetach = ns === machine.hostNs && !flags.has("-db") && !flags.has("-d");
  if (!flags.has("-D") && !(mayDetach && setting("daemon") !== undefined))
    return { stdout: "", stderr: "", status: yield* balancer.run(process, sockets) };
  const daemon = machine.spawn("haproxy", ns, (self) => balancer.run(self, sockets));
  daemon.argv = process.argv;
  for (const sk of sockets) passFd(process, daemon, sk);
  daemon.signalHandler = (signal) => {
    if (signal === SIGNALS.USR1) balancer.stopSoftly();
    return signal === SIGNALS.USR1 || signal === SIGNALS.HUP;
  };
  const file = pidFile || setting("pidfile")?.[1];
  if (file !== undefined) context.files.set(file, `${daemon.pid}\n`);
  return { stdout: "", stderr: "", status: 0 };
}

export const haproxy = replaceable<HaproxyArgs>({
  name: "haproxy",
  parse(argv) {
    const files: string[] = [];
    const oldPids: number[] = [];
    const flags = new Set<string>();
    let pidFile = "";
    for (let i = 0; i < argv.length; i++) {
      if (argv[i] === "-f") files.push(argv[++i] ?? "");
      else if (argv[i] === "-p") pidFile = argv[++i] ?? "";
      else if (argv[i] === "-n" || argv[i] === "-L") i++;
      else if (/^\d+$/.test(argv[i]) && (flags.has("-sf") || flags.has("-st"))) oldPids.push(Number(argv[i]));
      else flags.add(argv[i]);
    }
    if (flags.has("-vv")) throw new NotModelledError("haproxy -vv");
    if (files.length === 0 && !flags.has("-v"))
      throw new UsageError("HAProxy version 2.6.12-1\nUsage : haproxy [-f <cfgfile|cfgdir>]* …", 1);
    return { files, flags, pidFile, oldPids };
  },
  run,
  failure(error) {
    const what =
      error instanceof PathError
        ? `Cannot create pidfile ${error.detail}`
        : `Starting proxy: cannot bind socket (${strerror(error.code)})`;
    return { stdout: "", stderr: `[ALERT]    (1) : ${what}\n`, status: 1 };
  },
});
