/** The options of a load, and their checks against a lab's specification, before anything runs. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { goDuration, parseDuration } from "../../engine/sim/time-units.ts";
import { DOMAIN } from "../../kube/api/settings.ts";
import type { LabSpec } from "../../lab/lab.ts";
import { parseLabCommand } from "../../lab/live/lab-command.ts";
import { parseSender } from "../../lab/sender.ts";
import { parseUrl, type Url, urlText } from "../../userland/net/curl/request.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { parseShell } from "../../userland/shell/syntax/parser.ts";
import { aNumber, anInteger, aString, badArgument, parsed } from "../../util/arguments.ts";
import { UsageError } from "../../util/errors.ts";
import { suggestion } from "../../util/suggestion.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { SURROUNDINGS } from "../dump-request.ts";
import {
  clientOf,
  type Destination,
  FROM,
  failEndpoint,
  failUsage,
  type Protocol,
  parseDestination,
  toOption,
} from "../ends.ts";
import { aList, aSwitch, flagOf, type Option, type OptionTable, type Values } from "../options.ts";
import { FAILURE_MS } from "./comparison.ts";
import { datagramCommand, PUBLIC_DOMAIN } from "./datagram.ts";
import { linkFaultCommands, NO_FAULTS, type StandingFaults } from "./standing-faults.ts";
import type { LoadOptions } from "./types.ts";

export const DEFAULT_RATE = 10;
const MIN_RATE = 0.001;
export const MAX_RATE = 10_000;
export const MAX_LOAD_HOURS = 24;
export const MAX_REQUESTS = 1_000_000;
/** In an outage, each holds a socket and a process until its timeout. */
export const MAX_OPEN_REQUESTS = 20_000;
export const MAX_POOL = 10_000;
/** Kubernetes notices a lost node only after 50 s. */
const KUBERNETES_NS = 90 * SEC;
/** The time that everything gets to return after a failure of `--for`. Healthy labs have needed less than half of it. */
export const RETURN_NS = 120 * SEC;
const HTTP_OPTIONS = ["host", "insecure", "connections"] as const;
const HTTPS_PORTS: readonly number[] = [443, 8443];

export interface TimedCommand {
  readonly atNs: number;
  /** A machine, or `lab`. */
  readonly machine: string;
  readonly text: string;
}

export interface LoadPlan {
  readonly protocol: Protocol;
  /** For UDP, only its host and port count. */
  readonly url: Url;
  /** True if the user named only a server, which may speak another protocol. */
  readonly assumesHttp: boolean;
  readonly machine: string;
  readonly netns: string;
  readonly rate: number;
  readonly requests: number;
  readonly durationNs: number;
  /** True if the user gave no duration, so that the assertions are about the rate as such. */
  readonly isOpenEnded: boolean;
  readonly allowedServices: readonly string[];
  readonly timeoutNs: number;
  readonly keepAlive: boolean;
  /** The size of the pool. Without one, the client opens a connection whenever none is idle. */
  readonly connections: number | undefined;
  readonly host: string | undefined;
  readonly insecure: boolean;
  /** That of DNS queries. CoreDNS answers for its cluster without an upstream server. */
  readonly domain: string;
  /** In the order of their times. */
  readonly commands: readonly TimedCommand[];
  readonly maxOutageNs: number | undefined;
  readonly maxFailed: number | undefined;
  readonly maxP95Ns: number | undefined;
  readonly maxP99Ns: number | undefined;
}

const DEFAULT_TIMEOUT_NS = 2 * SEC;

/** A short timeout makes each assertion about failures one about time. */
export const hasTimeLimit = (plan: LoadPlan): boolean =>
  (plan.maxP95Ns ?? plan.maxP99Ns) !== undefined ||
  (plan.timeoutNs < DEFAULT_TIMEOUT_NS && hasAssertion(plan));

export const hasAssertion = ({ maxOutageNs, maxFailed, maxP95Ns, maxP99Ns }: LoadPlan): boolean =>
  (maxOutageNs ?? maxFailed ?? maxP95Ns ?? maxP99Ns) !== undefined;

/** Returns the time at which a request starts. */
export const startNsOf = (request: number, rate: number): number => Math.round((request * SEC) / rate);

/** Half a nanosecond absorbs the rounding error of a rate such as 0.1. */
export const requestsIn = (ns: number, rate: number): number => Math.ceil(((ns - 0.5) * rate) / SEC);

const parseTime = (text: string): number | null => (text === "0" ? 0 : parseDuration(text));
const aTime = parsed("a duration such as 10s", parseTime);
const aSpan = parsed(`a duration from 1ms to ${MAX_LOAD_HOURS}h, such as 10s`, (text) => {
  const ns = parseDuration(text) ?? 0;
  return ns >= MS && ns <= MAX_LOAD_HOURS * 3600 * SEC ? ns : null;
});
const anHttpUrl = parsed("an http:// or https:// URL without a user name", (text) =>
  /[^!-~]|^(?!https?:)[^/]*:\/\/|^(?:\w+:\/\/)?[^/]*@/i.test(text) ? null : parseUrl(text),
);

/** Rejects the other spellings of a UDP server, such as `udp://HOST:53`. After `http://`, `/udp` is a path. */
function rejectOtherUdp(value: unknown, name: string): void {
  const [, after, before] =
    /^(?:udp[46]?:(?:\/\/|(?=.*:))([^/]+)\/?|([^/]*:\d+)\/udp[46]?\/?)$/i.exec(`${value}`) ?? [];
  const server = after ?? before;
  if (server === undefined || value === `${server}/udp`) return;
  const to = `${/:\d+$/.test(server) ? server : `${server}:PORT`}/udp`;
  throw badArgument(name, `${value}: write a UDP server as \`${to}\``);
}

/** Its errors name no option, unlike those of `--to`. */
const aUdpServer = parsed("HOST:PORT/udp, with a port from 1 to 65535 and IPv6 in brackets", (text) =>
  unlessThrown(UsageError, () => parseDestination(text), null),
);

/** `HOST:PORT/tcp` and `HOST:PORT/udp` name a server, as they do for `--to`, and no path. */
function aUrl(value: unknown, name: string): Url | Destination {
  rejectOtherUdp(value, name);
  if (typeof value !== "string") return anHttpUrl(value, name);
  if (/^[^/]*:\d+\/udp$/.test(value)) return aUdpServer(value, name);
  return anHttpUrl(value.replace(/^([^/]*:\d+)\/tcp$/, "$1"), name);
}

function aServer(value: unknown, name: string): Destination {
  rejectOtherUdp(value, name);
  return parseDestination(aString(value, name));
}

const aHost = parsed(
  "a host name such as shop.example",
  (text) => /^[\w.-]+(?::\d+)?$/.exec(text)?.[0] ?? null,
);
const aTimedCommand = parsed('"TIME MACHINE$ COMMAND" in quotes, such as "10s lab$ crash n2"', (line) => {
  const [, time = "", machine, text] = /^(\S+)\s+([^\s$]+)\$\s+(.+)$/s.exec(line.trim()) ?? [];
  const atNs = parseTime(time);
  return atNs === null ? null : { atNs, machine, text };
});

export function checkMachine({ machines }: LabSpec, machine: string, name: string): void {
  const known = machines.map((one) => one.name);
  if (!known.includes(machine))
    throw badArgument(name, `unknown machine \`${machine}\`${suggestion(machine, known)}`);
}

const latencyLimit = (percentile: number) =>
  ({
    value: "time",
    help: `fail if over ${100 - percentile}% of the requests take longer, or fail`,
    check: parsed("a duration above 0 with its unit, such as 50ms", (text) => parseDuration(text) || null),
    role: "assertion",
  }) satisfies Option;

export const LOAD_OPTIONS = {
  url: { value: "url", help: "the URL, or HOST:PORT/udp", check: aUrl },
  from: FROM,
  to: { ...toOption("in place of a URL, request / from this server, or send it datagrams"), check: aServer },
  ...SURROUNDINGS,
  rate: {
    value: "n",
    help: "requests per second; a list such as 20,40,80 gives a run for each (default: 10)",
    check: aNumber(MIN_RATE, MAX_RATE),
    isNumber: true,
  },
  duration: {
    value: "time",
    help: "length of the run in virtual time (default: 60s, 90s for --each-failure on Kubernetes, or 130s more than --for)",
    check: aSpan,
  },
  timeout: { value: "time", help: "time limit of one request (default: 2s)", check: aSpan },
  keepAlive: aSwitch("reuse connections; for UDP, use only old flows"),
  connections: {
    value: "n",
    help: "hold this many connections, and use them in turn",
    check: anInteger(1, MAX_POOL),
    isNumber: true,
  },
  host: { value: "name", help: "name for the Host header and TLS", check: aHost, role: "subject" },
  insecure: { ...aSwitch("accept any certificate"), short: "k" },
  at: aList("command", 'run a command at a given time and show its output, such as "10s lab$ crash n2"'),
  allowService: aList("name", "count a response from this other service as a success"),
  maxOutage: {
    value: "time",
    help: "fail if an outage is longer, or does not recover",
    check: aTime,
    role: "assertion",
  },
  maxFailed: {
    value: "n",
    help: "fail if more requests fail",
    check: anInteger(0),
    isNumber: true,
    role: "assertion",
  },
  maxP95: latencyLimit(95),
  maxP99: latencyLimit(99),
  eachFailure: {
    ...aSwitch("repeat the run with each possible crash, link cut and NAT flush at 10s"),
    only: "program",
  },
  for: {
    value: "time",
    help: "like --each-failure, but end each failure after this time, also restart each service and give each home router a new address, and fail unless everything returns",
    check: aSpan,
    only: "program",
  },
} satisfies Record<keyof LoadOptions, Option> & OptionTable;

type Options = Values<typeof LOAD_OPTIONS>;

/** Returns the server that the options name in place of a URL. */
export const serverOf = ({ url, to }: Options): Destination | undefined =>
  url !== undefined && "protocol" in url ? url : to;

function urlOf(options: Options): Url {
  const { url, to } = options;
  if (url !== undefined && to !== undefined) failUsage("load: give either a URL or --to");
  if (url !== undefined && !("protocol" in url)) return url;
  const { text, port } =
    serverOf(options) ?? failEndpoint("load: give a URL after the files, or --to HOST:PORT");
  return parseUrl(`${HTTPS_PORTS.includes(port) ? "https" : "http"}://${text.replace(/\/\w+$/, "")}/`)!;
}

/** Returns the URL of a load, or its server as `HOST:PORT/udp`. */
export const serverText = ({ protocol, url }: LoadPlan): string =>
  protocol === "udp" ? `${url.host}:${url.port}/udp` : urlText(url);

/** Names the target of the requests in a sentence. */
export const targetText = (plan: LoadPlan): string =>
  plan.protocol === "udp" ? serverText(plan) : "the URL";

/** Returns the command that sends one request of a load, and fails without a response. With `isOld`, all its runs are one UDP flow. */
export const requestCommand = (plan: LoadPlan, isOld = false): string =>
  plan.protocol === "udp" ? datagramCommand(plan, isOld) : curlOf(plan);

/** Returns that command without its output. */
export const quietRequest = (plan: LoadPlan): string =>
  `${requestCommand(plan)}${plan.protocol === "udp" ? "" : " -o /dev/null"}`;

function curlOf({ url, host, insecure, timeoutNs }: LoadPlan): string {
  const name = host?.split(":")[0];
  const target =
    name === undefined
      ? [urlText(url)]
      : url.scheme === "http"
        ? ["-H", `Host:${host}`, urlText(url)]
        : ["--connect-to", `::${url.host}:`, urlText({ ...url, host: name })];
  return ["curl", insecure ? "-fsSk" : "-fsS", "-m", `${timeoutNs / SEC}`, ...target.map(quotedWord)].join(
    " ",
  );
}

function checkCommand(
  spec: LabSpec,
  { atNs, machine, text }: TimedCommand,
  lastNs: number,
  name: string,
): void {
  if (machine !== "lab") checkMachine(spec, machine, name);
  try {
    if (atNs > lastNs)
      throw new UsageError(`no request starts after ${goDuration(atNs)}; use a longer duration`, 2);
    if (machine !== "lab") parseShell(text);
    else if (/^(?:wait|skip|capture)/.test(parseLabCommand(text, spec).kind))
      throw new UsageError("the load controls the clock and the captures; remove this command", 2);
  } catch (error) {
    throw error instanceof UsageError ? badArgument(name, `\`${text}\`: ${error.message}`) : error;
  }
}

const hasKubernetes = ({ machines }: LabSpec): boolean =>
  machines.some(({ orchestrator }) => orchestrator === "kubernetes");

function durationOf(spec: LabSpec, { duration, eachFailure, for: forNs }: Options, name: string): number {
  if (forNs === undefined) return duration ?? (eachFailure && hasKubernetes(spec) ? KUBERNETES_NS : 60 * SEC);
  const neededNs = FAILURE_MS * MS + forNs + RETURN_NS;
  if (duration !== undefined && duration < neededNs)
    throw badArgument(
      name,
      `a failure starts at 10s and a return may take 120s; with this --for, use at least ${neededNs / SEC}s`,
    );
  return duration ?? neededNs;
}

/** Throws UsageError. `nameOf` returns the name by which the caller knows an option. */
export function planLoad(
  spec: LabSpec,
  options: Options,
  nameOf: (key: string) => string = flagOf,
): LoadPlan {
  const { machine, netns } = parseSender(spec, clientOf(spec, options.from));
  const { rate = DEFAULT_RATE, timeout: timeoutNs = DEFAULT_TIMEOUT_NS } = options;
  const durationNs = durationOf(spec, options, nameOf("duration"));
  const requests = requestsIn(durationNs, rate);
  if (requests > MAX_REQUESTS)
    throw badArgument(
      nameOf("rate"),
      `${requests} requests exceed the limit of ${MAX_REQUESTS}; lower the rate or the duration`,
    );
  if (Math.min(requests, requestsIn(timeoutNs, rate)) > MAX_OPEN_REQUESTS)
    throw badArgument(
      nameOf("rate"),
      `open requests could exceed the limit of ${MAX_OPEN_REQUESTS}; lower the rate or the timeout`,
    );
  const commands = (options.at ?? []).map((line) => aTimedCommand(line, nameOf("at")));
  // A command at the very end can read a counter. As a failure, it would pass any assertion.
  const mayFollow =
    (options.maxOutage ?? options.maxFailed ?? options.maxP95 ?? options.maxP99 ?? options.for) === undefined;
  const lastNs = startNsOf(requests - 1, rate);
  for (const command of commands)
    checkCommand(
      spec,
      command,
      mayFollow && command.machine !== "lab" && command.atNs === durationNs ? durationNs : lastNs,
      nameOf("at"),
    );
  const protocol = serverOf(options)?.protocol ?? "tcp";
  for (const key of protocol === "udp" ? HTTP_OPTIONS : [])
    if (options[key])
      throw badArgument(nameOf(key), "this option is for HTTP, but the server is UDP; remove it");
  return {
    protocol,
    url: urlOf(options),
    assumesHttp: protocol === "tcp" && options.to !== undefined,
    machine,
    netns,
    rate,
    requests,
    durationNs,
    isOpenEnded: options.duration === undefined,
    allowedServices: options.allowService ?? [],
    timeoutNs,
    keepAlive: options.keepAlive || options.connections !== undefined,
    connections: options.connections,
    host: options.host,
    insecure: options.insecure ?? HTTPS_PORTS.includes(options.to?.port ?? 0),
    domain: hasKubernetes(spec) ? DOMAIN : PUBLIC_DOMAIN,
    commands: commands.sort((a, b) => a.atNs - b.atNs),
    maxOutageNs: options.maxOutage,
    maxFailed: options.maxFailed,
    maxP95Ns: options.maxP95,
    maxP99Ns: options.maxP99,
  };
}

/** One row of `--each-failure`. Its commands run at the same time. */
export interface Failure {
  readonly name: string;
  readonly commands: readonly string[];
  /** The commands with which `--for` ends it. */
  readonly undo?: readonly string[];
  /** The machine that runs both. Default: the console. */
  readonly prompt?: string;
  /** Absent for a site. */
  readonly machine?: string;
  /** Present for the loss of a site: the machines that crash. */
  readonly lost?: readonly string[];
}

/** Returns every single failure, except those that only take the client away, and those that the lab already has. */
export function singleFailures(
  spec: LabSpec,
  { machine, netns }: LoadPlan,
  standing: StandingFaults = NO_FAULTS,
): Failure[] {
  // Healing a link also takes its machine out of a partition.
  const again = standing.partition.length > 0 ? linkFaultCommands(standing) : [];
  return spec.machines
    .filter(
      ({ name, isInvented, isOutside }) => !isInvented && !isOutside && !standing.stopped.includes(name),
    )
    .flatMap(({ name, nics, nat, orchestrator }) => {
      const isPlainClient =
        name === machine && netns === "host" && nics.length === 1 && orchestrator === undefined;
      const row = (command: string, ...undo: string[]): Failure => ({
        name: command,
        commands: [command],
        undo,
        machine: name,
      });
      const segments = new Set(isPlainClient ? [] : nics.map(({ segment }) => segment));
      for (const cut of standing.cuts) if (cut.machine === name) segments.delete(cut.segment);
      return [
        ...(name === machine ? [] : [row(`crash ${name}`, `boot ${name}`)]),
        ...[...segments].map((segment) => row(`cut ${segment} ${name}`, `heal ${segment} ${name}`, ...again)),
        ...(nat === undefined ? [] : [row(`nat ${name} flush`)]),
      ];
    });
}
