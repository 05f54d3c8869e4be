/** Resolves a service's `--network` values to swarm networks or predefined node-local networks. */

import type { NetworkObject, TaskSpec } from "../../../swarm/api/objects.ts";
import { NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import type { LocalNetwork } from "../../../swarm/network/types.ts";
import { UsageError } from "../../../util/errors.ts";
import { keyValue } from "../../command/key-value.ts";
import { csvFields } from "../opts/flag-values.ts";
import type { Reject } from "../opts/flags.ts";

/** Node-local networks that a service may use. */
const PREDEFINED: readonly string[] = ["host", "bridge"];

/** A resolved `--network` value. */
export interface ResolvedNetwork {
  readonly id: string;
  /** The name as given, or "" for an existing attachment. */
  readonly name: string;
  readonly aliases: readonly string[];
  /** Name of the predefined node-local network, or "" for a swarm network. */
  readonly predefined: string;
  /** Driver options. */
  readonly options: ReadonlyMap<string, string>;
}

/** A parsed `--network` value. */
interface NetworkOption {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly options: ReadonlyMap<string, string>;
}

/**
 * Parses `NETWORK` or `name=NETWORK,alias=NAME,driver-opt=KEY=VALUE` (cli/opts/network.go). `reject` builds
 * the error.
 */
export function parseNetworkOption(text: string, reject: Reject): NetworkOption {
  if (!/\w=\w/.test(text)) return { name: text, aliases: [], options: new Map() };
  let name = "";
  const aliases: string[] = [];
  const options = new Map<string, string>();
  for (const field of csvFields(text, reject)) {
    const [key = "", value] = keyValue(field).map((word) => word?.trim().toLowerCase());
    if (value === undefined) throw reject(`invalid field ${field}`);
    const [option, setting] = keyValue(value);
    if (key === "name") name = value;
    else if (key === "alias") aliases.push(value);
    else if (key === "driver-opt" && setting !== undefined) options.set(option, setting);
    else if (key === "driver-opt") throw reject("invalid key value pair format in driver options");
    else if (!/^ip6?$/.test(key)) throw reject(`invalid field key ${key}`);
  }
  if (name === "") throw reject("network name/id is not specified");
  return { name, aliases, options };
}

/** Resolves a `--network` value. Throws if the network does not exist or services cannot use it. */
export function resolveNetwork(
  text: string,
  known: readonly NetworkObject[],
  local: readonly LocalNetwork[],
): ResolvedNetwork {
  const { name, aliases, options } = parseNetworkOption(text, (reason) => new UsageError(reason));
  const found = known.find((one) => one.name === name) ?? known.find(({ id }) => id.startsWith(name));
  if (found !== undefined) return { id: found.id, name, aliases, options, predefined: "" };
  const localNetwork = local.find((network) => network.name === name || network.id === name);
  // The client looks up swarm-scope networks only, so other local networks are not found.
  if (localNetwork === undefined || !PREDEFINED.includes(localNetwork.name))
    throw new NoSuchObjectError("network", name);
  return { id: localNetwork.id, name, aliases, options, predefined: localNetwork.name };
}

/**
 * Returns the network fields of a task spec. The client sorts networks by ID, regardless of flag order
 * (byNetworkTarget).
 */
export function networkFields(
  resolved: readonly ResolvedNetwork[],
): Pick<TaskSpec, "networks" | "aliases" | "predefined" | "networkOptions"> {
  const aliases = resolved
    .filter((one) => one.aliases.length > 0)
    .map(({ id, aliases: names }) => [id, names] as const);
  const options = resolved.filter((one) => one.options.size > 0).map((one) => [one.id, one.options] as const);
  const predefined = resolved.filter((one) => one.predefined !== "");
  return {
    networks: resolved
      .filter((one) => one.predefined === "")
      .map(({ id }) => id)
      .sort(),
    ...(aliases.length === 0 ? {} : { aliases: new Map(aliases) }),
    ...(options.length === 0 ? {} : { networkOptions: new Map(options) }),
    ...(predefined.length === 0
      ? {}
      : { predefined: new Map(predefined.map(({ id, predefined: name }) => [id, name])) }),
  };
}

/** Converts the networks of an existing task spec back to resolved `--network` values. */
export const attachedNetworks = ({
  networks,
  aliases,
  predefined,
  networkOptions,
}: TaskSpec): ResolvedNetwork[] =>
  [...networks.map((id) => [id, ""] as const), ...(predefined ?? [])].map(([id, name]) => ({
    id,
    name: "",
    aliases: aliases?.get(id) ?? [],
    options: networkOptions?.get(id) ?? new Map(),
    predefined: name,
  }));
