/** systemctl of systemd 252, and service. */
import type { Coroutine } from "../../host/process.ts";
import { parseSignal } from "../../host/signals.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../util/setting-table.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";
import { unitOutput } from "../command/unit.ts";
import { DOCKER_SOCKET, dockerVerb } from "./docker-service.ts";
import { noteUnknownKeys } from "./systemd/doubts.ts";
import { disable, enable, enablementOf, mask, unmask } from "./systemd/install.ts";
import { inBackground, isActive, Jobs } from "./systemd/jobs.ts";
import { Units } from "./systemd/loader.ts";
import { processesOf } from "./systemd/service.ts";
import type { Unit } from "./systemd/unit.ts";

const INACTIVE = 3;
const UNKNOWN_UNIT = 5;

export const SYSTEMCTL_SUPPORT: SettingTable = new SettingTable([
  modelled(`start, stop, restart, try-restart, reload, reload-or-restart, try-reload-or-restart, kill, status, is-active,
    is-failed, is-enabled, reset-failed, enable, disable, reenable, mask, unmask`),
  modelled("--now, --no-block, -q, --quiet, -s, --signal"),
  noEffect("daemon-reload, daemon-reexec, --no-reload", "each command reads the unit files again"),
  noEffect(`--system, --no-pager, --no-ask-password, --no-wall, --no-legend, --legend, --plain, -l, --full, -a, --all,
    -f, --force, -n, --lines, -o, --output`),
  notModelled(
    "any",
    `list-*, show, cat, help, edit, isolate, clean, freeze, thaw, set-property, bind, mount-image, service-log-*,
    preset, preset-all, link, revert, add-wants, add-requires, get-default, set-default, cancel, *-environment,
    log-level, log-target, service-watchdogs, is-system-running, default, rescue, emergency, halt, poweroff, reboot,
    kexec, exit, switch-root, suspend, hibernate, hybrid-sleep, suspend-then-hibernate, -*`,
    "the command ends with an error",
  ),
]);

interface Request {
  readonly verb: string;
  readonly names: readonly string[];
  readonly quiet?: boolean;
  /** --now: `enable` also starts the unit, and `disable` stops it. */
  readonly now?: boolean;
  readonly noBlock?: boolean;
  /** The signal for `kill`. */
  readonly signal?: number;
}

const DONE = unitOutput("");
const JOB_VERBS = /^(?:start|stop|(?:try-)?(?:reload-or-)?restart|reload)$/;
/** The unit that k3s installs asks for this one, which Debian lacks. */
const ABSENT = /^nm-cloud-setup(?:\.service)?$/;

/** A query passes if it does for one unit, and a change must work for all. */
function joined(verb: string, outputs: readonly ToolOutput[]): ToolOutput {
  const statuses = outputs.map(({ status }) => status);
  return unitOutput(
    outputs.map(({ stdout }) => stdout).join(verb === "status" ? "\n" : ""),
    verb.startsWith("is-") ? Math.min(...statuses) : Math.max(0, ...statuses),
    outputs.map(({ stderr }) => stderr).join(""),
  );
}

function stateOf(units: Units, unit: Unit): string {
  const { job } = units.machine.unitRun(unit.name);
  if (job !== null) return job === "start" ? "activating" : job === "stop" ? "deactivating" : "reloading";
  if (isActive(units, unit)) return "active";
  return units.machine.unitErrors.has(unit.name) && !unit.isMasked ? "failed" : "inactive";
}

function statusText(units: Units, unit: Unit): ToolOutput {
  const state = stateOf(units, unit);
  const isRunning = unit.package?.daemon !== undefined || units.machine.unitRun(unit.name).main !== null;
  const [mark, detail] = {
    active: ["●", isRunning ? " (running)" : " (exited)"],
    inactive: ["○", " (dead)"],
    failed: ["×", " (Result: exit-code)"],
  }[state] ?? ["●", ""];
  const enablement = enablementOf(units, unit);
  const docs = unit
    .words("Unit.Documentation")
    .map((page, i) => `${(i === 0 ? "Docs:" : "").padStart(12)} ${page}\n`);
  const error = state === "failed" ? `\n${units.machine.unitErrors.get(unit.name)}\n` : "";
  const text = `${mark} ${unit.fullName} - ${unit.value("Unit.Description") ?? unit.name}
     Loaded: ${unit.isMasked ? `masked (Reason: Unit ${unit.fullName} is masked.)` : `loaded (${unit.path}; ${enablement}; preset: enabled)`}
     Active: ${state}${detail}
${docs.join("")}${error}`;
  return unitOutput(text, state === "active" ? 0 : INACTIVE);
}

/** Runs a verb that starts and stops nothing. */
function manage(units: Units, unit: Unit, { verb, signal }: Request): ToolOutput {
  const { machine } = units;
  const state = stateOf(units, unit);
  if (unit.package?.daemon !== undefined && /^(?:kill|disable)$/.test(verb) && unit.name.startsWith("k3s"))
    throw new NotModelledError(`systemctl ${verb} ${unit.name}; use restart, or \`lab$ crash\``);
  switch (verb) {
    case "status":
      return statusText(units, unit);
    case "is-active":
      return unitOutput(`${state}\n`, /^(?:active|reloading)$/.test(state) ? 0 : INACTIVE);
    case "is-failed":
      return unitOutput(`${state}\n`, state === "failed" ? 0 : 1);
    case "is-enabled": {
      const enablement = enablementOf(units, unit);
      return unitOutput(`${enablement}\n`, /^(?:enabled|static)$/.test(enablement) ? 0 : 1);
    }
    case "disable":
      return unitOutput("", 0, disable(units, unit));
    case "enable":
    case "reenable":
      noteUnknownKeys(machine, unit);
      return unitOutput("", 0, (verb === "reenable" ? disable(units, unit) : "") + enable(units, unit));
    case "kill":
      if (unit.package?.daemon !== undefined) throw new NotModelledError(`systemctl kill ${unit.name}`);
      for (const process of processesOf(machine, unit)) process.kill(signal!);
      return DONE;
    default:
      machine.unitErrors.delete(unit.name);
      return DONE;
  }
}

/** Returns what a verb such as `try-reload-or-restart` does to a unit, if anything. */
function actionOf(verb: string, units: Units, unit: Unit): string | undefined {
  const isOn = isActive(units, unit);
  if (verb.startsWith("try-") && !isOn) return undefined;
  const canReload = isOn && (unit.name === "docker" || unit.commands("Reload").length > 0);
  return verb.includes("-or-") ? (canReload ? "reload" : "restart") : verb.replace("try-", "");
}

function* runJobs(jobs: Jobs, actions: ReadonlyMap<Unit, string | undefined>): Coroutine<ToolOutput[]> {
  const outputs: ToolOutput[] = [];
  const having = (action: string): Unit[] =>
    [...actions.keys()].filter((unit) => actions.get(unit) === action);
  for (const unit of having("reload")) outputs.push(yield* jobs.reload(unit));
  for (const action of ["stop", "restart", "start"] as const)
    if (having(action).length > 0) outputs.push(...(yield* jobs.run(action, having(action))));
  return outputs;
}

function* control(request: Request, context: ToolContext): Coroutine<ToolOutput> {
  const { verb, names } = request;
  const { machine } = context;
  const units = new Units(machine);
  const dockerd = dockerdOf(machine);
  if (names.includes(DOCKER_SOCKET)) dockerd!.socketActive = verb !== "stop";
  // The service requires its socket, so it follows each job of the socket except a start.
  const followers = names.filter(
    (name) => name !== DOCKER_SOCKET || verb === "stop" || (verb !== "start" && !dockerd!.halted),
  );
  const actions = new Map(
    followers.map((name) => units.find(name)!).map((one) => [one, actionOf(verb, units, one)]),
  );
  const target = [...actions.keys()].find((unit) => !unit.isService && unit.package?.isPreset);
  if (target !== undefined) throw new NotModelledError(`systemctl ${verb} ${target.name}`);
  const jobs = runJobs(new Jobs(units, context.launch!), actions);
  if (request.noBlock) inBackground(machine, "in a unit of", jobs);
  const output = request.noBlock ? DONE : joined(verb, yield* jobs);
  return request.quiet && output.status === 0 ? DONE : output;
}

/** Throws NotModelledError for a unit that the real machine may have. */
function missingUnit({ verb, names }: Request, units: Units): ToolOutput | undefined {
  const name = names.find((one) => units.find(one) === undefined);
  if (name === undefined) return undefined;
  if (verb === "is-enabled" && ABSENT.test(name)) return unitOutput("", 1);
  if (units.canonical(name) !== "docker") throw new NotModelledError(`the service ${name}`);
  return unitOutput("", UNKNOWN_UNIT, `Failed to ${verb} ${name}.service: Unit not found.\n`);
}

function* execute(request: Request, context: ToolContext): Coroutine<ToolOutput> {
  const { verb, names, now, quiet } = request;
  const { machine } = context;
  if (context.files.fileSystem !== machine.files) throw new NotModelledError("the services of a container");
  const dockerd = dockerdOf(machine);
  if (names.length === 0) {
    if (verb === "reset-failed") machine.unitErrors.clear();
    if (verb === "reset-failed") dockerd?.unit.reset();
    return DONE;
  }
  const units = new Units(machine);
  const isMasking = verb === "mask" || verb === "unmask";
  const missing = isMasking ? undefined : missingUnit(request, units);
  if (missing !== undefined) return missing;
  if (JOB_VERBS.test(verb)) return yield* control(request, context);
  const outputs = names.map((name) => {
    if (isMasking) return unitOutput("", 0, (verb === "mask" ? mask : unmask)(machine.files, name));
    const unit = units.find(name)!;
    return unit.name === "docker" && !unit.isMasked
      ? dockerVerb(dockerd!, name === DOCKER_SOCKET, verb, request.signal!)
      : manage(units, unit, request);
  });
  const isHushed = quiet && verb !== "status";
  const output = isHushed ? unitOutput("", joined(verb, outputs).status) : joined(verb, outputs);
  if (!now || !/^(?:(?:re)?enable|disable|mask)$/.test(verb)) return output;
  const known = names.filter((name) => units.find(name) !== undefined);
  const job = { ...request, names: known, verb: verb.endsWith("enable") ? "start" : "stop", quiet: true };
  return joined(verb, [output, yield* control(job, context)]);
}

function parse(argv: readonly string[]): Request {
  const options = new Map<string, string>();
  const words: string[] = [];
  const rest = [...argv];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [, name, value] = /^(--[\w-]+)(?:=(.*))?$/.exec(arg) ?? /^(-\w)(.+)?$/.exec(arg) ?? [];
    if (name === undefined && arg !== "--") words.push(arg);
    if (name === undefined) continue;
    if (SYSTEMCTL_SUPPORT.shortfall(name) !== null) throw new NotModelledError(`systemctl ${name}`);
    const hasValue = /^(?:-[sno]|--(?:signal|lines|output|legend))$/.test(name);
    if (!hasValue && value !== undefined && name.startsWith("--"))
      throw new UsageError(`systemctl: option '${name}' doesn't allow an argument`);
    options.set(name, hasValue ? (value ?? rest.shift() ?? "") : "");
    if (!hasValue && value !== undefined) rest.unshift(`-${value}`);
  }
  const given = options.get("-s") ?? options.get("--signal") ?? "TERM";
  const signal = parseSignal(given);
  if (signal === null) throw new UsageError(`Failed to parse signal string ${given}.`);
  const [verb = "list-units", ...names] = words;
  if (SYSTEMCTL_SUPPORT.find(verb) === undefined) throw new UsageError(`Unknown command verb ${verb}.`);
  if (SYSTEMCTL_SUPPORT.shortfall(verb) !== null)
    throw new NotModelledError(
      `systemctl ${verb}`,
      verb === "reboot" ? "use `lab$ crash` and `lab$ boot`" : undefined,
    );
  const isReload = verb.startsWith("daemon-");
  if (names.length === 0 && !isReload && verb !== "reset-failed") throw new UsageError("Too few arguments.");
  if (names.length > 0 && isReload) throw new UsageError("Too many arguments.");
  const quiet = options.has("-q") || options.has("--quiet");
  return { verb, names, quiet, now: options.has("--now"), noBlock: options.has("--no-block"), signal };
}

/** `systemctl stop docker` */
export const systemctl: Tool<Request, ToolOutput> = {
  name: "systemctl",
  parse,
  run: execute,
};

/** `service docker stop` */
export const service: Tool<Request, ToolOutput> = {
  name: "service",
  parse([unit, word]): Request {
    if (unit === undefined || word === undefined)
      throw new UsageError(
        "Usage: service < option > | --status-all | [ service_name [ command | --full-restart ] ]",
      );
    if (word === "save")
      throw new NotModelledError(`service ${unit} save`, "use `netfilter-persistent save`");
    const usage = `Usage: /etc/init.d/${unit} {start|stop|restart|status}`;
    if (!["start", "stop", "restart", "reload", "status"].includes(word)) throw new UsageError(usage);
    return { verb: word, names: [unit] };
  },
  run: execute,
};
