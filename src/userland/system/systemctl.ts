/**
 * systemctl of systemd 252, and service, for the units that lab nodes have: docker.service, docker.socket and
 * those in units.ts. While the socket is active, the next `docker` command restarts a stopped dockerd.
 */
import type { Coroutine } from "../../host/process.ts";
import { parseSignal } from "../../host/signals.ts";
import { type Dockerd, dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { restartDocker, stopDocker } from "../../swarm/dockerd/service.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Tool, ToolContext, ToolOutput } from "../command/tool.ts";
import { controlUnit } from "../command/unit.ts";
import { controlK3s, isK3sUnit } from "../kubectl/k3s-unit.ts";
import { nodeUnit } from "../kubectl/units.ts";
import { unitAdvice } from "./local-unit.ts";
import { findUnit } from "./units.ts";

const SERVICES: readonly string[] = ["docker", "docker.service"];
const SOCKET = "docker.socket";
const INACTIVE = 3;
const UNKNOWN_UNIT = 5;

interface Request {
  readonly verb: string;
  readonly units: readonly string[];
  readonly quiet: boolean;
  /** --now: `enable` also starts the unit, and `disable` stops it. */
  readonly now: boolean;
  /** The signal for `kill`. */
  readonly signal: number;
}

/** A request with its units resolved. */
interface Target extends Request {
  readonly dockerd: Dockerd;
  readonly withService: boolean;
  readonly withSocket: boolean;
}

const outputOf = (stdout: string, status = 0, stderr = ""): ToolOutput => ({ stdout, stderr, status });

type Action = (target: Target) => Coroutine<ToolOutput>;

/** Wraps a function that never blocks as an action. */
const syncAction = (answer: (target: Target) => ToolOutput): Action =>
  // biome-ignore lint/correctness/useYield: a verb is a coroutine even if it never blocks
  function* (target) {
    return answer(target);
  };

const STILL_ACTIVATED =
  "Warning: Stopping docker.service, but it can still be activated by:\n  docker.socket\n";

const FAILURE_REASONS = {
  "start-limit-hit": "start of the service was attempted too often",
  signal: "a fatal signal was delivered to the control process",
  "exit-code": "the control process exited with error code",
} as const;

function startFailure({ unit: { result } }: Dockerd): ToolOutput {
  const text =
    `Job for docker.service failed because ${FAILURE_REASONS[result!]}.\n` +
    'See "systemctl status docker.service" and "journalctl -xeu docker.service" for details.\n';
  const force =
    'To force a start use "systemctl reset-failed docker.service"\nfollowed by "systemctl start docker.service" again.\n';
  return outputOf("", 1, text + (result === "start-limit-hit" ? force : ""));
}

function* start({ dockerd, withService }: Target): Coroutine<ToolOutput> {
  dockerd.socketActive = true;
  if (withService && (yield* restartDocker(dockerd.machine)) === null) return startFailure(dockerd);
  return outputOf("");
}

/** The service requires its socket, so stopping the socket also stops the service. */
function* stop({ dockerd, withService, withSocket, quiet }: Target): Coroutine<ToolOutput> {
  if (withSocket) dockerd.socketActive = false;
  yield* stopDocker(dockerd);
  return outputOf("", 0, withService && dockerd.socketActive && !quiet ? STILL_ACTIVATED : "");
}

function* restart(target: Target): Coroutine<ToolOutput> {
  const wasOn = !target.dockerd.halted;
  yield* stopDocker(target.dockerd);
  return yield* start({ ...target, withService: target.withService || wasOn });
}

const enable = (isEnabled: boolean): Action =>
  function* (target) {
    const { dockerd, withService, now } = target;
    if (withService) dockerd.unit.isEnabled = isEnabled;
    if (!now) return outputOf("");
    return yield* isEnabled ? start(target) : stop({ ...target, quiet: true });
  };

function reload({ dockerd }: Target): ToolOutput {
  if (dockerd.halted) return outputOf("", 1, "docker.service is not active, cannot reload.\n");
  dockerd.reload();
  return outputOf("");
}

type State = "active" | "activating" | "inactive" | "failed";

/** Returns the service's state. systemd restarts a dockerd that exited by itself. */
function stateOf({ halted, shouldRun: isWanted, unit }: Dockerd): State {
  if (!halted) return "active";
  return isWanted ? "activating" : unit.result === null ? "inactive" : "failed";
}

function socketState({ socketActive, unit }: Dockerd): State {
  return socketActive ? "active" : unit.result === null ? "inactive" : "failed";
}

const statesOf = ({ dockerd, withService, withSocket }: Target): State[] => [
  ...(withService ? [stateOf(dockerd)] : []),
  ...(withSocket ? [socketState(dockerd)] : []),
];

const isActive = (target: Target): ToolOutput => {
  const states = statesOf(target);
  const text = target.quiet ? "" : states.map((state) => `${state}\n`).join("");
  return outputOf(text, states.includes("active") ? 0 : INACTIVE);
};

const isFailed = (target: Target): ToolOutput => {
  const states = statesOf(target);
  const text = target.quiet ? "" : states.map((state) => `${state}\n`).join("");
  return outputOf(text, states.includes("failed") ? 0 : 1);
};

const MARKS: Readonly<Record<State, string>> = { active: "●", activating: "●", inactive: "○", failed: "×" };

function statusText(target: Target): ToolOutput {
  const { dockerd, withService, withSocket } = target;
  const [service, socket] = [stateOf(dockerd), socketState(dockerd)];
  const { result, isEnabled } = dockerd.unit;
  const states: Readonly<Record<State, string>> = {
    active: "active (running)",
    activating: "activating (auto-restart)",
    inactive: "inactive (dead)",
    failed: `failed (Result: ${result})`,
  };
  const loaded = (name: string, enabled: boolean) =>
    `     Loaded: loaded (/lib/systemd/system/${name}; ${enabled ? "enabled" : "disabled"}; preset: enabled)\n`;
  const texts = [
    `${MARKS[service]} docker.service - Docker Application Container Engine
${loaded("docker.service", isEnabled)}     Active: ${states[service]}
TriggeredBy: ${MARKS[socket]} docker.socket
       Docs: https://docs.docker.com
`,
    `${MARKS[socket]} docker.socket - Docker Socket for the API
${loaded(SOCKET, true)}     Active: ${states[socket].replace("Result: ", "Result: service-")}
   Triggers: ${MARKS[service]} docker.service
     Listen: /run/docker.sock (Stream)
`,
  ];
  const shown = texts.filter((_, i) => (i === 0 ? withService : withSocket));
  return outputOf(shown.join("\n"), statesOf(target).every((state) => state === "active") ? 0 : INACTIVE);
}

const VERBS: Readonly<Record<string, Action>> = {
  start,
  stop,
  restart,
  "reload-or-restart": (target) => (target.dockerd.halted ? start(target) : syncAction(reload)(target)),
  "try-restart": (target) =>
    target.dockerd.halted ? syncAction(() => outputOf(""))(target) : restart(target),
  reload: syncAction(reload),
  status: syncAction(statusText),
  "is-active": syncAction(isActive),
  "is-failed": syncAction(isFailed),
  "is-enabled": syncAction(({ dockerd, withService }) => {
    const isOn = !withService || dockerd.unit.isEnabled;
    return outputOf(isOn ? "enabled\n" : "disabled\n", isOn ? 0 : 1);
  }),
  enable: enable(true),
  disable: enable(false),
  kill: syncAction(({ dockerd, withService, signal }) => {
    if (withService) dockerd.daemon.process.kill(signal);
    return outputOf("");
  }),
  "reset-failed": syncAction(({ dockerd }) => {
    dockerd.unit.reset();
    return outputOf("");
  }),
  "daemon-reload": syncAction(() => outputOf("")),
};
/** Verbs that do not require a unit. */
const WITHOUT_UNITS: ReadonlySet<string> = new Set(["daemon-reload", "reset-failed"]);

function* execute(request: Request, context: ToolContext): Coroutine<ToolOutput> {
  const { verb, units, now } = request;
  const { machine } = context;
  if (units.length === 1 && isK3sUnit(units[0], context)) return yield* controlK3s(verb, units[0], context);
  const other =
    units.length === 1 ? (findUnit(units[0], context.files) ?? nodeUnit(units[0], machine)) : undefined;
  if (other !== undefined) return yield* controlUnit(verb, other, now, context);
  const dockerd = dockerdOf(machine);
  const unknown = units.find((unit) => !SERVICES.includes(unit) && unit !== SOCKET);
  if (unknown !== undefined)
    throw new NotModelledError(`the service ${unknown}`, unitAdvice(unknown, context.files));
  if (dockerd === null && units.length === 0) return outputOf("");
  if (dockerd === null)
    return outputOf("", UNKNOWN_UNIT, `Failed to ${verb} ${units[0]}.service: Unit not found.\n`);
  const withSocket = units.includes(SOCKET);
  const withService = units.some((unit) => unit !== SOCKET);
  return yield* VERBS[verb]({ ...request, dockerd, withService, withSocket });
}

function checkVerb(word: string | undefined, message: string): string {
  if (word === undefined || !Object.hasOwn(VERBS, word)) throw new UsageError(message);
  return word;
}

/** `systemctl stop docker` */
export const systemctl: Tool<Request, ToolOutput> = {
  name: "systemctl",
  parse(argv): Request {
    const index = argv.findIndex((word) => word === "-s" || word === "--signal");
    const given = index < 0 ? argv.find((word) => /^(?:-s|--signal=)./.test(word)) : argv[index + 1];
    const name = given?.replace(/^(?:-s|--signal=)/, "") ?? "TERM";
    const signal = parseSignal(name);
    if (signal === null) throw new UsageError(`Failed to parse signal string ${name}.`);
    const words = argv.filter((word, i) => !word.startsWith("-") && (index < 0 || i !== index + 1));
    const verb = checkVerb(words[0], `Unknown command verb ${words[0] ?? ""}.`);
    if (words.length === 1 && !WITHOUT_UNITS.has(verb)) throw new UsageError("Too few arguments.");
    if (words.length > 1 && verb === "daemon-reload") throw new UsageError("Too many arguments.");
    const quiet = argv.includes("-q") || argv.includes("--quiet");
    return { verb, units: words.slice(1), quiet, now: argv.includes("--now"), signal };
  },
  run: execute,
  render: (result) => result,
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
    return { verb: word, units: [unit], quiet: false, now: false, signal: 0 };
  },
  run: execute,
  render: (result) => result,
};
