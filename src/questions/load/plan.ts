/** Checks the options of a load against a lab's specification, before anything runs. */
import { MS, SEC } from "../../engine/sim/sim.ts";
import { goDuration, parseDuration } from "../../engine/sim/time-units.ts";
import type { LabSpec } from "../../lab/lab.ts";
import { parseLabCommand } from "../../lab/live/lab-command.ts";
import { parseUrl, type Url } from "../../userland/net/curl/request.ts";
import { parseShell } from "../../userland/shell/syntax/parser.ts";
import {
  aBoolean,
  aNumber,
  anInteger,
  aString,
  badArgument,
  type Check,
  listOf,
  optional,
  parsed,
} from "../../util/arguments.ts";
import { UsageError } from "../../util/errors.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { LoadOptions } from "./types.ts";

const MIN_RATE = 0.001;
export const MAX_RATE = 10_000;
export const MAX_LOAD_HOURS = 24;
export const MAX_REQUESTS = 1_000_000;
/** In an outage, each holds a socket and a process until its timeout. */
export const MAX_OPEN_REQUESTS = 20_000;

export interface TimedCommand {
  readonly atNs: number;
  /** A machine, or `lab`. */
  readonly machine: string;
  readonly text: string;
}

export interface LoadPlan {
  readonly url: Url;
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
  readonly host: string | undefined;
  readonly insecure: boolean;
  /** In the order of their times. */
  readonly commands: readonly TimedCommand[];
  readonly maxOutageNs: number | undefined;
  readonly maxFailed: number | undefined;
}

/** Returns the time at which a request starts. */
export const startNsOf = (request: number, rate: number): number => Math.round((request * SEC) / rate);

const parseTime = (text: string): number | null => (text === "0" ? 0 : parseDuration(text));
const aTime = parsed("a duration such as 10s", parseTime);
const aSpan = parsed(`a duration from 1ms to ${MAX_LOAD_HOURS}h, such as 10s`, (text) => {
  const ns = parseDuration(text) ?? 0;
  return ns >= MS && ns <= MAX_LOAD_HOURS * 3600 * SEC ? ns : null;
});
const aUrl = parsed("an http:// or https:// URL without a user name", (text) =>
  /[^!-~]|^(?!https?:)[^/]*:\/\/|^(?:\w+:\/\/)?[^/]*@/i.test(text) ? null : parseUrl(text),
);
const aHost = parsed(
  "a host name such as shop.example",
  (text) => /^[\w.-]+(?::\d+)?$/.exec(text)?.[0] ?? null,
);
const aTimedCommand = parsed(
  "'TIME MACHINE$ COMMAND' in single quotes, such as '10s lab$ crash n2'",
  (line) => {
    const [, time = "", machine, text] = /^(\S+)\s+([^\s$]+)\$\s+(.+)$/s.exec(line.trim()) ?? [];
    const atNs = parseTime(time);
    return atNs === null ? null : { atNs, machine, text };
  },
);

export function checkMachine({ machines }: LabSpec, machine: string, name: string): void {
  const known = machines.map((one) => one.name);
  if (!known.includes(machine))
    throw badArgument(name, `unknown machine \`${machine}\`${suggestion(machine, known)}`);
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

/** Throws UsageError. `nameOf` returns the name by which the caller knows an option. */
export function planLoad(
  spec: LabSpec,
  options: LoadOptions,
  nameOf: (key: keyof LoadOptions) => string,
): LoadPlan {
  const read = <T>(key: keyof LoadOptions, check: Check<T>): T | undefined =>
    optional(check)(options[key], nameOf(key));
  const [machine, netns = "host"] = aString(options.from, nameOf("from")).split(/\/(.*)/s);
  checkMachine(spec, machine, nameOf("from"));
  const rate = read("rate", aNumber(MIN_RATE, MAX_RATE)) ?? 10;
  const durationNs = read("duration", aSpan) ?? 60 * SEC;
  const timeoutNs = read("timeout", aSpan) ?? 2 * SEC;
  // Half a nanosecond absorbs the rounding error of a rate such as 0.1.
  const requestsIn = (ns: number): number => Math.ceil(((ns - 0.5) * rate) / SEC);
  const requests = requestsIn(durationNs);
  if (requests > MAX_REQUESTS)
    throw badArgument(
      nameOf("rate"),
      `${requests} requests exceed the limit of ${MAX_REQUESTS}; lower the rate or the duration`,
    );
  if (Math.min(requests, requestsIn(timeoutNs)) > MAX_OPEN_REQUESTS)
    throw badArgument(
      nameOf("rate"),
      `open requests could exceed the limit of ${MAX_OPEN_REQUESTS}; lower the rate or the timeout`,
    );
  const commands = (read("at", listOf(aString)) ?? []).map((line) => aTimedCommand(line, nameOf("at")));
  for (const command of commands) checkCommand(spec, command, startNsOf(requests - 1, rate), nameOf("at"));
  return {
    url: aUrl(options.url, nameOf("url")),
    machine,
    netns,
    rate,
    requests,
    durationNs,
    isOpenEnded: options.duration === undefined,
    allowedServices: read("allowService", listOf(aString)) ?? [],
    timeoutNs,
    keepAlive: read("keepAlive", aBoolean) ?? false,
    host: read("host", aHost),
    insecure: read("insecure", aBoolean) ?? false,
    commands: commands.sort((a, b) => a.atNs - b.atNs),
    maxOutageNs: read("maxOutage", aTime),
    maxFailed: read("maxFailed", anInteger(0)),
  };
}

/** One row of `--each-failure`. Its console commands run at the same time. */
export interface Failure {
  readonly name: string;
  readonly commands: readonly string[];
}

/** Returns every single failure, except those that only take the client away. */
export function singleFailures(spec: LabSpec, { machine, netns }: LoadPlan): Failure[] {
  return spec.machines
    .filter(({ isInvented, isOutside }) => !isInvented && !isOutside)
    .flatMap(({ name, nics, nat, orchestrator }) => {
      const isPlainClient =
        name === machine && netns === "host" && nics.length === 1 && orchestrator === undefined;
      return [
        ...(name === machine ? [] : [`crash ${name}`]),
        ...new Set(isPlainClient ? [] : nics.map(({ segment }) => `cut ${segment} ${name}`)),
        ...(nat === undefined ? [] : [`nat ${name} flush`]),
      ];
    })
    .map((command) => ({ name: command, commands: [command] }));
}
