/** Parses `--publish` and `--expose` (cli/opts/port.go, go-connections nat.ParsePortSpec). */

import { parseIp4 } from "../../../engine/wire/address.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import type { PortConfig, Protocol } from "../../../swarm/api/objects.ts";
import { UsageError } from "../../../util/errors.ts";
import { keyValue } from "../../command/key-value.ts";
import type { Reject } from "./flags.ts";

const MAX_PORT = 65535;
const PROTOCOLS: readonly string[] = ["tcp", "udp", "sctp"];

/** Default error builder. flag-check.ts has already validated flag values. */
const usageError: Reject = (reason) => new UsageError(reason, 125);

/** Parses a service's `--publish` value, in short or long syntax. `reject` builds the error. */
export function parsePort(text: string, reject: Reject = usageError): PortConfig[] {
  if (text.includes("=")) return [longPort(text, reject)];
  const bindings = parseBinding(text, reject);
  if (bindings.some(({ hostIp }) => hostIp !== undefined)) throw reject("hostip is not supported");
  return bindings.flatMap(expandPortRange);
}

/**
 * Expands a range of published ports into single service ports. The host address is dropped, because a
 * service listens on all addresses.
 */
export function expandPortRange({ hostIp: _, publishedLast = 0, ...port }: PortConfig): PortConfig[] {
  const count = Math.max(publishedLast - port.publishedPort, 0) + 1;
  return Array.from({ length: count }, (_, i) => ({ ...port, publishedPort: port.publishedPort + i }));
}

/**
 * Parses `8080:80/udp`, `80`, `8080-8081:80-81` or `8080-8089:80` (any one port of the range), each with an
 * optional host address in front.
 */
export function parseBinding(text: string, reject: Reject): PortConfig[] {
  const [ports, protocol = "tcp"] = text.split("/");
  const parts = ports.split(":");
  const container = parts.at(-1)!;
  const host = parts.length > 1 ? parts.at(-2)! : "";
  const hostAddress = parts.slice(0, -2).join(":");
  rejectIp6(hostAddress);
  const hostIp = hostAddress === "" ? 0 : parseIp4(hostAddress);
  if (hostIp === null) throw reject(`Invalid ip address: ${hostAddress}`);
  if (container === "") throw reject(`No port specified: ${text}<empty>`);
  const target = portRange(container);
  if (target === null) throw reject(`Invalid containerPort: ${container}`);
  const published = host === "" ? null : portRange(host);
  if (published === null && host !== "") throw reject(`Invalid hostPort: ${host}`);
  const isHostRange = published !== null && published.count > 1 && target.count === 1;
  if (published !== null && !isHostRange && published.count !== target.count)
    throw reject(`Invalid ranges specified for container and host Ports: ${container} and ${host}`);
  if (!PROTOCOLS.includes(protocol.toLowerCase())) throw reject(`Invalid proto: ${protocol}`);
  return Array.from({ length: target.count }, (_, i) => ({
    protocol: protocol.toLowerCase() as Protocol,
    targetPort: target.first + i,
    publishedPort: published === null ? 0 : published.first + i,
    mode: "ingress" as const,
    ...(hostAddress === "" ? {} : { hostIp }),
    ...(isHostRange ? { publishedLast: published.first + published.count - 1 } : {}),
  }));
}

/** Expands an `--expose` value such as `80` or `80-89/udp` into names such as `80/tcp`. */
export function exposedPorts(text: string, reject: Reject): string[] {
  if (text.includes(":")) throw reject(`invalid port format for --expose: ${text}`);
  const [ports, protocol = "tcp"] = text.split("/");
  const range = portRange(ports);
  if (range === null) {
    const bad = ports.split("-").find((part) => !/^\d+$/.test(part) || Number(part) > MAX_PORT);
    const reason =
      bad === undefined
        ? `Invalid range specified for the Port: ${ports}`
        : `strconv.ParseUint: parsing "${bad}": ${/^\d+$/.test(bad) ? "value out of range" : "invalid syntax"}`;
    throw reject(`invalid range format for --expose: ${ports}, error: ${reason}`);
  }
  if (!PROTOCOLS.includes(protocol.toLowerCase())) throw reject(`invalid proto: ${protocol}`);
  return Array.from({ length: range.count }, (_, i) => `${range.first + i}/${protocol.toLowerCase()}`);
}

/** Parses `80` or `80-89`. Returns null if the range is invalid. */
function portRange(text: string): { readonly first: number; readonly count: number } | null {
  const found = /^(\d+)(?:-(\d+))?$/.exec(text);
  if (found === null) return null;
  const first = Number(found[1]);
  const last = Number(found[2] ?? found[1]);
  return last > MAX_PORT || last < first ? null : { first, count: last - first + 1 };
}

/** Parses the long syntax, such as `mode=host,target=80,published=8081,protocol=udp`. */
function longPort(text: string, reject: Reject): PortConfig {
  const port = {
    protocol: "tcp" as Protocol,
    targetPort: 0,
    publishedPort: 0,
    mode: "ingress" as PortConfig["mode"],
  };
  for (const field of text.split(",")) {
    const [key, value] = keyValue(field.toLowerCase());
    if (value === undefined) throw reject(`invalid field ${field}`);
    if (key === "protocol") {
      if (!PROTOCOLS.includes(value)) throw reject(`invalid protocol value ${value}`);
      port.protocol = value as Protocol;
    } else if (key === "mode") {
      if (value !== "ingress" && value !== "host") throw reject(`invalid publish mode value ${value}`);
      port.mode = value;
    } else if (key === "target") port.targetPort = port16(value, reject);
    else if (key === "published") port.publishedPort = port16(value, reject);
    else throw reject(`invalid field key ${key}`);
  }
  if (port.targetPort === 0) throw reject('missing mandatory field "target"');
  return port;
}

function port16(text: string, reject: Reject): number {
  if (!/^\d+$/.test(text)) throw reject(`strconv.ParseUint: parsing "${text}": invalid syntax`);
  if (Number(text) > MAX_PORT) throw reject(`strconv.ParseUint: parsing "${text}": value out of range`);
  return Number(text);
}
