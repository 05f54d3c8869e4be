/** Parses flag values shared by `docker run` and `docker service` (cli/opts, go-units/ulimit.go). */

import { parseIp4 } from "../../../engine/wire/address.ts";
import type { Healthcheck, Ulimit } from "../../../swarm/api/container-settings.ts";
import type { RestartRule } from "../../../swarm/dockerd/container/container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { UsageError } from "../../../util/errors.ts";
import { durationFlag } from "./flag-values.ts";
import type { Flags, Reject } from "./flags.ts";

const ULIMITS: ReadonlySet<string> = new Set(
  "core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack".split(
    " ",
  ),
);

/**
 * Converts `NAME:ADDRESS` to an /etc/hosts line. With `isNewer`, it also accepts `NAME=ADDRESS` and an address in
 * brackets.
 */
export function extraHost(text: string, reject: Reject, isNewer = true): string {
  const at = text.indexOf(isNewer && text.includes("=") ? "=" : ":");
  if (at < 1) throw reject(`bad format for add-host: ${JSON.stringify(text)}`);
  const given = text.slice(at + 1);
  const addr = isNewer ? given.replace(/^\[(.+)\]$/, "$1") : given;
  if (addr !== "host-gateway" && parseIp4(addr) === null && !/^[0-9a-f:]*:[0-9a-f:.]*$/i.test(addr))
    throw reject(`invalid IP address in add-host: ${JSON.stringify(addr)}`);
  return `${addr} ${text.slice(0, at)}`;
}

/** Parses a ulimit such as `nofile=1024:2048`. */
export function parseUlimit(text: string, reject: Reject): Ulimit {
  const found = /^([^=]+)=([^:]+)(?::([^:]+))?$/.exec(text);
  if (found === null) throw reject(`invalid ulimit argument: ${text}`);
  const [, name, soft, hard = soft] = found;
  if (!ULIMITS.has(name)) throw reject(`invalid ulimit type: ${name}`);
  for (const number of [soft, hard])
    if (!/^-?\d+$/.test(number)) throw reject(`strconv.ParseInt: parsing "${number}": invalid syntax`);
  if (Number(hard) !== -1 && (Number(soft) > Number(hard) || Number(soft) === -1))
    throw reject(`ulimit soft limit must be less than or equal to hard limit: ${soft} > ${hard}`);
  return { name, soft: Number(soft), hard: Number(hard) };
}

const RULE = /^(no|always|unless-stopped|on-failure)(?::(\d+))?$/;

/**
 * Parses a restart policy such as `always` or `on-failure:3`. Returns undefined for "". Throws DockerError if
 * it is invalid.
 */
export function restartRule(text: string): RestartRule | undefined {
  if (text === "") return undefined;
  const found = RULE.exec(text);
  if (found === null) throw new DockerError(`invalid restart policy '${text.split(":")[0]}'`);
  if (found[2] !== undefined && found[1] !== "on-failure")
    throw new DockerError(`maximum retry count cannot be used with restart policy '${found[1]}'`);
  return { name: found[1] as RestartRule["name"], maxRetries: Number(found[2] ?? 0) };
}

const HEALTH = ["cmd", "interval", "timeout", "retries", "start-period", "start-interval"];

/** Applies `--health-*` and `--no-healthcheck` to the existing health check. */
export function healthcheckOf(flags: Flags, old?: Healthcheck): Healthcheck | undefined {
  const given = HEALTH.some((name) => flags.has(`health-${name}`));
  const none: Healthcheck = {
    test: [],
    intervalNs: 0,
    timeoutNs: 0,
    startPeriodNs: 0,
    retries: 0,
  };
  if (flags.on("no-healthcheck")) {
    if (given) throw new UsageError("--no-healthcheck conflicts with --health-* options", 1);
    return { ...none, test: ["NONE"] };
  }
  if (!given) return old;
  const before = old ?? none;
  const command = flags.get("health-cmd");
  const startIntervalNs = durationFlag(flags, "health-start-interval") ?? before.startIntervalNs ?? 0;
  return {
    test: flags.has("health-cmd")
      ? command === ""
        ? []
        : ["CMD-SHELL", command]
      : before.test.filter((word) => word !== "NONE"),
    intervalNs: durationFlag(flags, "health-interval") ?? before.intervalNs,
    timeoutNs: durationFlag(flags, "health-timeout") ?? before.timeoutNs,
    startPeriodNs: durationFlag(flags, "health-start-period") ?? before.startPeriodNs,
    ...(startIntervalNs === 0 ? {} : { startIntervalNs }),
    retries: flags.has("health-retries") ? Number(flags.get("health-retries")) : before.retries,
  };
}
