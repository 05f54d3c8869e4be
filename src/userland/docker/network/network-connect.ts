/** docker network connect and disconnect (cli/command/network), and the network options of docker run. */

import { parseIp4, parseMac } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { NetworkRequest } from "../../../swarm/dockerd/container/container.ts";
import {
  connectToNetwork,
  disconnectFromNetwork,
  forceDisconnect,
} from "../../../swarm/dockerd/container/standalone-container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, ok, requireContainer } from "../command.ts";
import type { Flags } from "../opts/flags.ts";
import { noteEndpointOptions } from "./endpoint-options.ts";

/** Keys accepted in the long `--network` syntax. */
const KNOWN_FIELDS = new Set(["name", "alias", "ip", "mac-address", "driver-opt"]);
const UNMODELLED_FIELDS = new Set(["gw-priority", "ip6", "link-local-ip"]);

/**
 * Splits `name=NETWORK,alias=NAME,ip=ADDRESS` into key-value pairs (opts/network.go). Any other value is a
 * network name.
 */
function fieldsOf(spec: string): (readonly [string, string])[] {
  if (!/\w=\w/.test(spec)) return [["name", spec]];
  const fields = spec.split(",").map((field) => {
    const at = field.indexOf("=");
    return [
      field.slice(0, at).trim().toLowerCase(),
      field
        .slice(at + 1)
        .trim()
        .toLowerCase(),
    ] as const;
  });
  for (const [key] of fields)
    if (UNMODELLED_FIELDS.has(key)) throw new NotModelledError(`--network with ${key}`);
    else if (!KNOWN_FIELDS.has(key))
      throw new UsageError(`invalid argument "${spec}" for "--network" flag: invalid field key ${key}`, 125);
  return fields;
}

/**
 * Builds an attachment request from a `--network` value and the address and alias flags. Pass null to ignore
 * the flags.
 */
export function networkRequest(flags: Flags | null, spec: string, context: DockerContext): NetworkRequest {
  const fields = fieldsOf(spec);
  const named = (name: string): string[] => fields.flatMap(([key, value]) => (key === name ? [value] : []));
  const one = (option: string): string => flags?.get(option) || (named(option).at(-1) ?? "");
  noteEndpointOptions(
    named("driver-opt").map((option) => option.split("=")[0]),
    context,
  );
  const target = named("name").at(-1) ?? "";
  const ip = one("ip");
  const addr = ip === "" ? 0 : parseIp4(ip);
  if (addr === null) throw new DockerError(`invalid IPv4 address: ${ip}`);
  const given = ["alias", "network-alias", "net-alias"].flatMap((option) => flags?.list(option) ?? []);
  const text = one("mac-address");
  const mac = text === "" ? null : parseMac(text);
  if (mac === null && text !== "") throw new UsageError(`${text} is not a valid mac address`, 125);
  return { target, addr, aliases: [...named("alias"), ...given], ...(mac === null ? {} : { mac }) };
}

export const networkConnect: DockerCommand = {
  usage: "[OPTIONS] NETWORK CONTAINER",
  short: "Attach a container to a network",
  flags: ["ip=", "alias=", "ip6=!", "link=!", "link-local-ip=!", "driver-opt=!", "+gw-priority=!"],
  *run(flags, context): Coroutine<ToolOutput> {
    const [target, reference] = flags.args;
    const request = networkRequest(flags, target, context);
    yield* connectToNetwork(context.dockerd, requireContainer(reference, context), request);
    return ok("");
  },
};

export const networkDisconnect: DockerCommand = {
  usage: "[OPTIONS] NETWORK CONTAINER",
  short: "Detach a container from a network",
  flags: ["force,f"],
  run(flags, context): ToolOutput {
    const [target, reference] = flags.args;
    const { dockerd } = context;
    if (flags.on("force") && dockerd.findContainer(reference) === null)
      forceDisconnect(dockerd, reference, target);
    else disconnectFromNetwork(dockerd, requireContainer(reference, context), target);
    return ok("");
  },
};
