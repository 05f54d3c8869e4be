/** Client-side validation of flag values, before any request to the daemon (spf13/pflag, cli/opts). */

import { parseIp4 } from "../../engine/wire/address.ts";
import { quoted } from "../../swarm/go-template/quote.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { checkTemplate } from "./go-template.ts";
import { extraHost, parseUlimit } from "./opts/container-options.ts";
import { goInteger, parseDuration } from "./opts/flag-values.ts";
import type { CommandSpec, Flags, Reject } from "./opts/flags.ts";
import { mountFields } from "./opts/mount-option.ts";
import { parsePort } from "./opts/port-option.ts";
import { nanoCpusOf, ramBytes } from "./opts/resources.ts";
import { shellWords } from "./opts/shell-words.ts";
import { parseNetworkOption } from "./service/networks.ts";

/** Throws the error that `reject` builds if `text` is not a valid value for the flag `name`. */
type Check = (text: string, reject: Reject, name: string, spec: CommandSpec) => unknown;

const forFlags = (check: Check, names: string): [string, Check][] =>
  names.split(" ").map((name) => [name, check]);

/** Returns a check for an integer up to `limit`, in any base that Go accepts. */
const integer =
  (reader: "ParseInt" | "ParseUint", limit: bigint): Check =>
  (text, reject) => {
    const [, sign, digits] = /^([-+]?)(.*)$/s.exec(text)!;
    const why = (reason: string): UsageError =>
      reject(`strconv.${reader}: parsing ${quoted(text)}: ${reason}`);
    if (goInteger(digits) === null || (sign !== "" && reader === "ParseUint")) throw why("invalid syntax");
    if (/^\d+$/.test(digits) && BigInt(digits) > limit) throw why("value out of range");
  };

const float: Check = (text, reject) => {
  if (!/^[-+]?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?$/i.test(text))
    throw reject(`strconv.ParseFloat: parsing ${quoted(text)}: invalid syntax`);
};

/** Checks a placement preference such as `spread=node.labels.dc` (cli/command/service/opts.go). */
const preference: Check = (text, reject) => {
  const [strategy, place, ...more] = text.split("=");
  if (place === undefined || more.length > 0)
    throw reject('placement preference must be of the format "<strategy>=<arg>"');
  if (strategy !== "spread")
    throw reject(`unsupported placement preference ${strategy} (only spread is supported)`);
};

/** Checks that apply to every command. */
const COMMON_CHECKS: ReadonlyMap<string, Check> = new Map([
  ...forFlags(
    integer("ParseUint", 2n ** 64n - 1n),
    "replicas replicas-max-per-node restart-max-attempts update-parallelism rollback-parallelism max-concurrent max-snapshots snapshot-interval",
  ),
  ...forFlags(integer("ParseUint", 2n ** 32n - 1n), "data-path-port default-addr-pool-mask-length"),
  ...forFlags(integer("ParseInt", 2n ** 63n - 1n), "task-history-limit limit-pids health-retries"),
  ...forFlags(float, "update-max-failure-ratio rollback-max-failure-ratio"),
  ...forFlags(
    (text, reject, name) => parseDuration(text, name, reject),
    "stop-grace-period restart-delay restart-window update-delay update-monitor rollback-delay rollback-monitor " +
      "health-interval health-timeout health-start-period health-start-interval cert-expiry dispatcher-heartbeat",
  ),
  ...forFlags(preference, "placement-pref placement-pref-add placement-pref-rm"),
  ...forFlags((text, reject) => {
    if (text !== "" && !text.includes("=")) throw reject("bad format of filter (expected name=value)");
  }, "filter"),
  ...forFlags((text) => {
    if (text === "kubernetes") throw new NotModelledError("docker stack --orchestrator kubernetes");
    const why = `specified orchestrator ${quoted(text)} is invalid, please use either kubernetes, swarm or all`;
    if (!/^(?:swarm|all)$/.test(text)) throw new UsageError(why, 1);
  }, "orchestrator"),
]);

/** Returns a check that requires a name before `=`. */
const named =
  (what: string): Check =>
  (text, reject) => {
    if (text === "" || text.startsWith("=")) throw reject(`invalid ${what}: ${text}`);
  };

const label: Check = (text, reject) => {
  const key = text.split("=", 1)[0].trimStart();
  if (key === "") throw reject(`invalid label '${text}': empty name`);
  if (/\s/.test(key)) throw reject(`label '${key}' contains whitespaces`);
};

const LABEL = "[a-z0-9](?:[a-z0-9-]*[a-z0-9])?";
const DOMAIN = new RegExp(`^(?=.*[a-z])(?=.{1,254}$)${LABEL}(?:\\.${LABEL})*\\.?$`, "i");

const address: Check = (text, reject) => {
  if (parseIp4(text.trim()) === null && !/^[0-9a-f:]*:[0-9a-f:.]*$/i.test(text.trim()))
    throw reject(`${text} is not an ip address`);
};

/** Namespaced sysctls, the only ones that a container may set (cli/opts ValidateSysctl). */
const SYSCTL =
  /^(?:kernel\.(?:msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced)|(?:net|fs\.mqueue)\..*)=/;

/** Checks shared by service and container commands. */
const SHARED: readonly [string, Check][] = [
  ...forFlags(named("environment variable"), "env env-add log-opt"),
  ...forFlags(label, "label label-add container-label container-label-add"),
  ...forFlags(address, "dns dns-add"),
  ...forFlags((text, reject) => {
    if (text.trim() !== "." && !DOMAIN.test(text.trim()))
      throw reject(`${text.trim()} is not a valid domain`);
  }, "dns-search dns-search-add"),
  ...forFlags((text, reject, _, { isNewer }) => extraHost(text, reject, isNewer), "host host-add add-host"),
  ...forFlags(parseUlimit, "ulimit ulimit-add"),
];

const size: Check = (text, reject) => {
  if (ramBytes(text) === null) throw reject(`invalid size: '${text}'`);
};

const cpus: Check = (text, reject) => {
  const found = nanoCpusOf(text);
  if (typeof found === "string") throw reject(found);
};

const CONTAINER_CHECKS: ReadonlyMap<string, Check> = new Map([
  ...SHARED,
  ...forFlags(
    integer("ParseInt", 2n ** 63n - 1n),
    "stop-timeout memory-swappiness cpu-shares cpu-period cpu-quota cpu-rt-period cpu-rt-runtime oom-score-adj pids-limit",
  ),
  ...forFlags(integer("ParseUint", 2n ** 16n - 1n), "blkio-weight"),
  ...forFlags(
    (text, ...rest) => text === "-1" || size(text, ...rest),
    "memory memory-reservation memory-swap kernel-memory shm-size",
  ),
  ...forFlags(cpus, "cpus"),
  ...forFlags((text, reject) => {
    if (!/^std(?:in|out|err)$/i.test(text)) throw reject("valid streams are STDIN, STDOUT and STDERR");
  }, "attach"),
  ...forFlags((text, reject) => {
    if (!SYSCTL.test(text)) throw reject(`sysctl '${text}' is not whitelisted`);
  }, "sysctl"),
  ...forFlags((text, reject) => {
    if (text === "") throw reject("empty string specified for links");
    if (text.split(":").length > 2) throw reject(`bad format for links: ${text}`);
  }, "link"),
]);

const SERVICE_CHECKS: ReadonlyMap<string, Check> = new Map([
  ...SHARED,
  ...forFlags(shellWords, "entrypoint args"),
  ...forFlags(integer("ParseInt", 2n ** 63n - 1n), "oom-score-adj"),
  ...forFlags(cpus, "limit-cpu reserve-cpu"),
  ...forFlags(size, "limit-memory reserve-memory"),
  ...forFlags(parseNetworkOption, "network network-add"),
  ...forFlags(parsePort, "publish publish-add publish-rm"),
  ...forFlags((text, reject) => {
    if (!text.includes("="))
      throw reject(`invalid generic-resource format \`${text}\` expected \`name=value\``);
  }, "generic-resource generic-resource-add"),
]);

/** Validates an inspect template. The commands for swarm objects wrap the error as `Status: …, Code: …`. */
function checkFormat(format: string, path: string): void {
  try {
    checkTemplate(format);
  } catch (error) {
    if (!(error instanceof UsageError) || !/(?:node|service|secret|config) inspect$/.test(path)) throw error;
    throw new UsageError(`Status: ${error.message.trimEnd()}, Code: ${error.status}`, 1);
  }
}

const NONE: ReadonlyMap<string, Check> = new Map();

/** Returns the command-specific checks. */
function checksOf(path: string): ReadonlyMap<string, Check> {
  if (path.startsWith("docker service")) return SERVICE_CHECKS;
  if (/^docker (?:container )?(?:run|create|update)$/.test(path)) return CONTAINER_CHECKS;
  return path.endsWith(" create") ? new Map(forFlags(label, "label")) : NONE;
}

const MOUNTS = ["mount", "mount-add"];

/** Throws UsageError for the first invalid flag value. */
export function checkFlagValues(flags: Flags): void {
  const { path } = flags.command;
  if (path.endsWith(" inspect")) checkFormat(flags.get("format"), path);
  const commandChecks = checksOf(path);
  for (const name of MOUNTS) for (const text of flags.list(name)) mountFields(text, path, name);
  for (const name of flags.names) {
    const check = COMMON_CHECKS.get(name) ?? commandChecks.get(name);
    for (const text of flags.list(name)) check?.(text, flags.rejecter(name, text), name, flags.command);
  }
}
