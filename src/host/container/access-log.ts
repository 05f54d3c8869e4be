/**
 * Formats the access log lines that web servers write to their container's log (ngx_http_log_module,
 * mod_log_config).
 */

import { MONTHS, two, wallTimeAt } from "../../engine/sim/wall-clock.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { type CommandLine, type ImageSpec, programName } from "../images/image-spec.ts";
import type { ServedRequest } from "../whoami.ts";

/** Formats a time as `21/Nov/2026:04:00:07 +0000`. */
export function logTime(atNs: number): string {
  const { year, month, day, hour, minute, second } = wallTimeAt(atNs);
  return `${two(day)}/${MONTHS[month - 1]}/${year}:${two(hour)}:${two(minute)}:${two(second)} +0000`;
}

const common = ({ peer, atNs, request, status, bytes }: ServedRequest): string =>
  `${formatIp(peer)} - - [${logTime(atNs)}] "${request.split("\r\n")[0]}" ${status} ${bytes}`;

function headerOf({ request }: ServedRequest, name: string): string {
  const found = request.split("\r\n").find((line) => line.toLowerCase().startsWith(`${name}:`));
  return found?.slice(name.length + 1).trim() || "-";
}

const combined = (served: ServedRequest): string =>
  `${common(served)} "${headerOf(served, "referer")}" "${headerOf(served, "user-agent")}"`;

const FORMATS: Readonly<Record<string, (served: ServedRequest) => string>> = {
  nginx: (served) => `${combined(served)} "${headerOf(served, "x-forwarded-for")}"`,
  "httpd-foreground": common,
  "apache2-foreground": combined,
};

/** Returns the access log formatter for a container's server, or null if it has no known format. */
export function accessLogOf(
  spec: ImageSpec,
  cmdline: CommandLine,
): ((served: ServedRequest) => string) | null {
  return FORMATS[programName(spec, cmdline)] ?? null;
}
