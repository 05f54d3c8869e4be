/** keepalived 2.2: moves floating addresses between machines with VRRP, and maintains IPVS services. */

import type { Meetings } from "../../../engine/core/notes.ts";
import type { RtnlListener } from "../../../engine/core/rtnl-notify.ts";
import { SYNC_ROLES } from "../../../engine/ctl/ipvs-sync.ts";
import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import { asBackground } from "../../../host/background.ts";
import { meetOnMachine } from "../../../host/machine-doubt.ts";
import { type Coroutine, KilledError, type Process } from "../../../host/process.ts";
import type { ProgramEvent } from "../../../host/program-event.ts";
import { openRaw } from "../../../host/socket.ts";
import { UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import { hostnameIn, type Tool, type ToolContext, type ToolOutput } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { IPPROTO_VRRP } from "./advertisement.ts";
import { type ConfigFile, parseConfig, type Statement } from "./blocks.ts";
import { type GroupConfig, groupsOf, type InstanceConfig, instanceOf, namedBlocks } from "./config.ts";
import { dormantSettings } from "./dormant.ts";
import { Firewall } from "./firewall.ts";
import { watchServer } from "./health-check.ts";
import { type InstanceHost, VrrpInstance } from "./instance.ts";
import { noteRun } from "./latest-runs.ts";
import { type Line, LineReader } from "./lines.ts";
import { keywordName, noteLastingWords, noteMistakes, Omissions } from "./omissions.ts";
import { runScript, type Script } from "./script.ts";
import { type SyncDaemonConfig, SyncDaemons, syncDaemonOf } from "./sync-daemon.ts";
import { SyncGroup } from "./sync-group.ts";
import { VirtualServer } from "./virtual-server.ts";
import { type VirtualServerConfig, virtualServerOf } from "./virtual-server-config.ts";

const NAME = "keepalived";
const DEFAULT_FILE = "/etc/keepalived/keepalived.conf";
const PID_FILE = "/run/keepalived.pid";
const EXIT_CONFIG_TEST = 5;
const EXIT_NO_CONFIG = 6;
const SIGKILL = 9;

const LONGS = {
  "use-file": "f",
  "dont-fork": "n",
  "log-console": "l",
  "log-detail": "D",
  vrrp: "P",
  check: "C",
  "config-id": "i",
  "config-test": "t::",
  help: "h",
};
const USAGE = formatUsage("keepalived [OPTION]...", {
  Options: Object.entries(LONGS).map(
    ([name, letter]) => `-${letter}|--${name}${{ f: " FILE", i: " ID" }[letter] ?? ""}`,
  ),
});

const isRunning = ({ machine, files }: ToolContext): boolean =>
  machine.processes.some(({ pid }) => pid === Number(files.get(PID_FILE)));

interface Config {
  readonly file: ConfigFile;
  /** The `include` lines without a file. */
  readonly unmatched: readonly Line[];
  /** The top-level statements of the subsystems that run. */
  readonly statements: readonly Statement[];
  readonly instances: readonly InstanceConfig[];
  readonly groups: readonly GroupConfig[];
  readonly virtuals: readonly VirtualServerConfig[];
  readonly sync: SyncDaemonConfig | null;
  readonly omissions: Omissions;
}

class Daemon implements InstanceHost {
  private readonly context: ToolContext;
  private readonly process: Process;
  private readonly console: ((text: string) => void) | null;

  constructor(context: ToolContext, process: Process, console: ((text: string) => void) | null) {
    this.context = context;
    this.process = process;
    this.console = console;
  }

  log(text: string, comm = "Keepalived_vrrp"): void {
    const { machine, pid } = this.process;
    machine.journal.add({ atNs: machine.kernel.sim.now, unit: NAME, comm, pid, text });
    this.console?.(`${text}\n`);
  }

  report(kind: ProgramEvent["kind"], subject: string): void {
    this.process.machine.observer?.event({ kind, source: "keepalived", subject });
  }

  notify(script: Script | undefined, moreArgs?: readonly string[]): void {
    if (script === undefined) return;
    const { machine } = this.process;
    const meet = (meetings: Meetings): void => meetOnMachine(meetings, machine);
    if (script.user === null)
      meet(
        machine.kernel.noteIfMet(
          keywordName("enable_script_security"),
          "a script without a user runs as root",
          "any",
        ),
      );
    this.fork(runScript(this.context, script, meet, moreArgs));
  }

  /** Runs until a signal arrives. Unless it is SIGKILL, the masters then resign and the services are deleted. */
  *run({
    file,
    instances: configs,
    groups: groupConfigs,
    virtuals,
    sync,
    statements,
    omissions,
  }: Config): Coroutine<number> {
    const { process } = this;
    // Woken when an interface, an address or the result of a script changes.
    const changed = new WaitQueue();
    const { ns } = process;
    const firewall = new Firewall(ns, file);
    const instances = configs.map((config) => {
      const sk = openRaw(process, IPPROTO_VRRP);
      sk.daemon = NAME;
      return new VrrpInstance(config, sk, this, firewall);
    });
    const groups = groupConfigs.map((config) => new SyncGroup(config, instances, this));
    // A check is meant to fail in an outage, and its first run may precede the start of the server that it watches.
    const watchers = instances.flatMap(({ scripts, config }) => {
      const meet = (meetings: Meetings): void => omissions.meetInElection(meetings, config);
      const run = (script: Script, isFirst: boolean): Coroutine<number> =>
        runScript(this.context, script, meet, [], isFirst || process.machine.isRecovering);
      return scripts.map((script) => this.fork(script.watch(run, () => changed.wake())));
    });
    const host: InstanceHost = {
      log: (text) => this.log(text, "Keepalived_healthcheckers"),
      notify: (script) => this.notify(script),
      report: (kind, subject) => this.report(kind, subject),
    };
    const usable = virtuals.filter(({ options }) => ns.kernel.modules.request(`ip_vs_${options.scheduler}`));
    if (usable.length < virtuals.length) host.log("IPVS: Can't initialize ipvs: Protocol not available");
    const services = usable.map((config) => new VirtualServer(config, ns, host));
    noteRun({ process, instances, services });
    watchers.push(...this.startChecks(services));
    const syncDaemons = sync && this.startSync(sync, instances, services.length > 0);
    const listener: RtnlListener = (topic) => {
      if (topic === "link" || topic === "address") changed.wake();
    };
    ns.rtnlListeners.push(listener);
    for (const hook of omissions.hooks) ns.hooks.register(hook);
    const parts = [...instances, ...groups, ...dormantSettings(statements, instances, process)];
    const queues = [changed, ...instances.map(({ sk }) => sk.wq)];
    try {
      for (;;) {
        for (const instance of instances) instance.followDevices();
        for (const part of parts) part.update();
        const waitNs = Math.min(...instances.map(({ dueNs }) => dueNs)) - ns.kernel.sim.now;
        yield Number.isFinite(waitNs) ? { queues, timeoutNs: waitNs } : { queues };
      }
    } catch (error) {
      if (!(error instanceof KilledError) || error.signal === SIGKILL) throw error;
      for (const instance of instances) instance.stop();
      firewall.stop();
      for (const group of groups) group.notify("STOP");
      for (const service of services) service.remove();
      syncDaemons?.run([]);
      noteLastingWords(this.context, file, "stop");
      return 0;
    } finally {
      ns.rtnlListeners.splice(ns.rtnlListeners.indexOf(listener), 1);
      for (const hook of omissions.hooks) ns.hooks.unregister(hook);
      for (const watcher of watchers) watcher.kill(SIGKILL);
    }
  }

  /** The daemons belong to the named instance or, without a name, to the virtual servers. */
  private startSync(
    sync: SyncDaemonConfig,
    instances: readonly VrrpInstance[],
    hasServices: boolean,
  ): SyncDaemons {
    const owner = instances.find(({ config }) => config.name === sync.instance);
    const options = { ...sync, syncId: sync.syncId ?? owner?.config.vrid };
    const daemons = new SyncDaemons(this.process.ns, options, (text) => this.log(text));
    if (owner !== undefined) owner.syncDaemons = daemons;
    else if (sync.instance === undefined) daemons.run(hasServices ? SYNC_ROLES : []);
    else if (instances.length > 0)
      this.log(`Unable to find vrrp instance ${sync.instance} for lvs_syncd - clearing lvs_syncd config`);
    return daemons;
  }

  /** Starts a process for each health check. */
  private startChecks(services: readonly VirtualServer[]): Process[] {
    const { machine, ns } = this.process;
    const prng = machine.kernel.prng.stream(NAME);
    const checkers: Process[] = [];
    for (const service of services)
      for (const server of service.config.servers)
        for (const check of server.checks) {
          const delayNs = Math.floor((check.warmupNs * prng.below(1000)) / 1000);
          const report = (isUp: boolean): void => service.report(server, check, isUp);
          const checker = machine.spawn(NAME, ns, (self) => watchServer(self, check, delayNs, report));
          checker.partOf = this.process;
          checkers.push(asBackground(checker));
        }
    return checkers;
  }

  private fork(routine: Coroutine<number>): Process {
    return asBackground(
      this.process.machine.spawn("sh", this.process.ns, () => routine),
      NAME,
    );
  }
}

function parse(argv: readonly string[]): ReadonlyMap<string, string> {
  const { options: given, operands } = readOptions(NAME, argv, { letters: "f:i:nlDPCth", longs: LONGS });
  const options = new Map(given.map(({ option, value }) => [option, value]));
  if (operands.length > 0) throw new UsageError(`Unexpected argument(s): ${operands.join(" ")}`, 1);
  return options;
}

/** Throws UsageError for a file with which keepalived does not start, or NotModelledError. */
function readConfig(options: ReadonlyMap<string, string>, context: ToolContext): Config {
  const { files, ns } = context;
  const name = options.get("f") ?? DEFAULT_FILE;
  const text = files.get(name);
  if (text === undefined) throw new UsageError(`Config files missing '${name}'.`, EXIT_NO_CONFIG);
  const reader = new LineReader(files, options.get("i") ?? hostnameIn(context).split(".")[0]);
  reader.read(name, text);
  const file = parseConfig(reader.lines);
  // -P and -C each select one of the two subsystems.
  const [onlyVrrp, onlyChecks] = [
    options.has("P") && !options.has("C"),
    options.has("C") && !options.has("P"),
  ];
  const statements = file.statements.filter(
    ({ keyword }) =>
      !(onlyChecks && keyword.startsWith("vrrp_")) && !(onlyVrrp && keyword === "virtual_server"),
  );
  const groups = groupsOf(statements);
  const omissions = new Omissions(context, groups);
  const instances = omissions.read(namedBlocks(statements, "vrrp_instance"), (block) =>
    instanceOf(block, groups, ns),
  );
  const virtuals = omissions.read(
    statements.filter(({ keyword }) => keyword === "virtual_server"),
    (block) => virtualServerOf(block, ns),
  );
  const sync = syncDaemonOf(file);
  return { file, unmatched: reader.unmatched, statements, instances, groups, virtuals, sync, omissions };
}

function* run(options: ReadonlyMap<string, string>, context: ToolContext): Coroutine<ToolOutput> {
  const { files, machine, ns, print, printError = print } = context;
  const done = (stderr = "", status = 0): ToolOutput => ({ stdout: "", stderr, status });
  if (options.has("h")) return done(USAGE);
  const config = readConfig(options, context);
  const mistakes = [...config.file.mistakes];
  if (options.has("t"))
    return mistakes.length === 0 ? done() : done(`${mistakes.join("\n")}\n`, EXIT_CONFIG_TEST);
  if (isRunning(context)) return done("daemon is already running\n");
  noteMistakes(machine, config.file, config.unmatched);
  noteLastingWords(context, config.file, "start");
  config.omissions.note(config.statements, config.instances);
  const console = options.has("l") && options.has("n") ? printError : null;
  const serve = (process: Process): Coroutine<number> => new Daemon(context, process, console).run(config);
  const process = options.has("n") ? context.process : machine.spawn(NAME, ns, serve);
  files.set(PID_FILE, `${process.pid}\n`);
  if (options.has("n")) yield* serve(process);
  return done();
}

export const keepalived: Tool<ReadonlyMap<string, string>, ToolOutput> = {
  name: NAME,
  parse,
  run,
};
