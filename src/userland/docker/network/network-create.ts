/**
 * docker network create (cli/command/network/create.go): local bridge and macvlan networks, swarm networks
 * and config-only networks.
 */

import { formatCidr, parseCidr, parseIp4, prefixToMask } from "../../../engine/wire/address.ts";
import { formatIp, ipInPrefix, ipNetwork, parseIp6, parseIpPrefix } from "../../../engine/wire/ip-address.ts";
import { isIp6, rejectIp6 } from "../../../host/ipv6.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { NetworkExtras } from "../../../swarm/api/network-extras.ts";
import type { Pool } from "../../../swarm/api/objects.ts";
import { NO_SWARM } from "../../../swarm/dockerd/cluster/swarm-errors.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import type { ControlApi, NetworkSpec } from "../../../swarm/manager/control-api.ts";
import { BRIDGE_BINDING, checkBridgeOptions } from "../../../swarm/network/bridge-options.ts";
import { type BridgeRequest, configuredBy } from "../../../swarm/network/local-network.ts";
import { isSubnet6, ONLY_IP4 } from "../../../swarm/process/daemon-config.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, labelMap, ok } from "../command.ts";
import type { Flags } from "../opts/flags.ts";

export const networkCreate: DockerCommand = {
  usage: "[OPTIONS] NETWORK",
  short: "Add a bridge, macvlan or overlay network",
  flags: [
    "driver,d=",
    "opt,o=",
    "label=",
    "internal",
    "attachable",
    "ingress",
    "scope=",
    "subnet=",
    "gateway=",
    "ip-range=",
    "aux-address=",
    "ipam-driver=",
    "ipam-opt=",
    "ipv6",
    "+ipv4",
    "config-from=",
    "config-only",
  ],
  *run(flags, context): Coroutine<ToolOutput> {
    const [name] = flags.args;
    const driver = flags.get("driver", flags.on("config-only") ? "null" : "bridge");
    const scope = flags.get("scope", driver === "overlay" ? "swarm" : "local");
    const isSwarm = scope === "swarm" && ["overlay", "macvlan", "bridge"].includes(driver);
    if (scope !== (isSwarm ? "swarm" : "local") || (driver === "overlay" && !isSwarm))
      throw new NotModelledError(`docker network create -d ${driver} --scope ${scope}`);
    if (flags.get("ipam-driver", "default") !== "default")
      throw new NotModelledError(`docker network create --ipam-driver ${flags.get("ipam-driver")}`);
    const addresses = addressesOf(flags);
    if (flags.list("subnet").filter((text) => !text.includes(":")).length > 1) rejectMultipleSubnets(driver);
    if (addresses.subnet !== null && context.dockerd.fabric.profile.texts.exactSubnets)
      checkSubnet(addresses.subnet);
    checkIp6(name, flags, isSwarm, context);
    if (isSwarm) return yield* createSwarmNetwork(name, driver, flags, addresses, context);
    if (yield* existsInSwarm(name, context))
      throw new DockerError(`network with name ${name} already exists`);
    return createLocal(name, driver, flags, addresses, context);
  },
};

/** Validates the IPv6 options, and reports those that are not modelled. */
function checkIp6(name: string, flags: Flags, isSwarm: boolean, { dockerd, tool }: DockerContext): void {
  const hasIp6 = dockerd.controller.subnets6 !== null;
  if (flags.has("ipv4") && !flags.on("ipv4"))
    throw hasIp6 && isSwarm
      ? new DockerError("IPv4 cannot be disabled in a Swarm scoped network")
      : new NotModelledError(
          `docker network create --ipv4=false${hasIp6 ? "" : ": IPv6 traffic is not emulated"}`,
        );
  const options = labelMap(flags.list("opt"));
  if (!hasIp6) {
    if (flags.on("ipv6") || [...flags.list("subnet"), ...options.values()].some(isIp6))
      tool.machine.kernel.noteNotModelled(
        `IPv6 in network ${name}`,
        ONLY_IP4,
        tool.machine.kernel.hasIpv6 ? "any" : "none",
      );
    return;
  }
  rejectIp6(options.get(BRIDGE_BINDING) ?? "", " for published ports");
  const [subnets, ranges, gateways] = ["subnet", "ip-range", "gateway"].map((option) =>
    flags.list(option).filter((text) => text.includes(":")),
  );
  if (subnets.length > 1 || ranges.length > 0)
    throw new NotModelledError("docker network create with several IPv6 subnets or an IPv6 --ip-range");
  const [pool] = subnets.map(parseIpPrefix);
  if (pool === null)
    throw new DockerError(`Invalid subnet ${subnets[0]} : invalid CIDR address: ${subnets[0]}`);
  if (!subnets.every(isSubnet6))
    throw new NotModelledError(`subnet ${subnets[0]}; use a unicast prefix of at most /126`);
  if (pool !== undefined) checkHostBits(pool);
  for (const text of gateways)
    if (pool === undefined || !ipInPrefix(parseIp6(text) ?? 0, pool.addr, pool.prefixLen))
      throw new UsageError(`no matching subnet for gateway ${text}`, 1);
}

/** Rejects multiple IPv4 subnets: with Docker's error for a bridge, and as not modelled for other drivers. */
function rejectMultipleSubnets(driver: string): never {
  if (driver === "bridge") throw new DockerError("bridge driver doesn't support multiple subnets");
  throw new NotModelledError(`docker network create -d ${driver} with several --subnet`);
}

/** Rejects a subnet with host bits set (api/types/network ValidateIPAM). */
function checkHostBits({ addr, prefixLen }: Pool): void {
  const [given, first] = [addr, ipNetwork(addr, prefixLen)].map((one) => `${formatIp(one)}/${prefixLen}`);
  if (given !== first)
    throw new DockerError(`invalid network config:\ninvalid subnet ${given}: it should be ${first}`);
}

function checkSubnet({ addr, prefixLen }: Pool): void {
  checkHostBits({ addr, prefixLen });
  if (prefixLen > 30)
    throw new NotModelledError(`subnet ${formatCidr(addr, prefixLen)}; the longest supported prefix is /30`);
}

/**
 * Reports whether the swarm has a network of this name. Errors, such as a missing leader, are ignored
 * (postNetworkCreate).
 */
function* existsInSwarm(name: string, { dockerd }: DockerContext): Coroutine<boolean> {
  if (dockerd.role !== "manager") return false;
  try {
    return (yield* dockerd.control().listNetworks()).some((network) => network.name === name);
  } catch (error) {
    if (error instanceof RpcError || error instanceof DockerError) return false;
    throw error;
  }
}

/** Names that `--network` reserves (IsPreDefinedNetwork). */
const RESERVED: ReadonlySet<string> = new Set(["bridge", "default", "host", "none"]);

/** Drivers built into dockerd. */
const DRIVERS: ReadonlySet<string> = new Set([
  "bridge",
  "host",
  "ipvlan",
  "macvlan",
  "null",
  "none",
  "overlay",
]);

/** Returns the settings of a local network, from its flags or from the `--config-from` network. */
function requestOf(
  name: string,
  flags: Flags,
  addresses: Addresses,
  { dockerd }: DockerContext,
): BridgeRequest {
  const { subnet, gateway, extras } = addresses;
  const own = { name, internal: flags.on("internal"), labels: labelMap(flags.list("label")) };
  const from = flags.get("config-from");
  if (from === "")
    return {
      ...own,
      pool:
        subnet === null ? null : { ...subnet, addr: subnet.addr & prefixToMask(subnet.prefixLen), gateway },
      options: labelMap(flags.list("opt")),
      extras: { ...extras, ...(flags.on("config-only") ? { configOnly: true } : {}) },
    };
  const settings = configuredBy(dockerd.controller.findNetwork(from), from);
  if (subnet !== null || flags.has("opt") || flags.on("ipv6"))
    throw new DockerError(
      "user specified configurations are not supported if the network depends on a configuration network",
    );
  return { ...own, ...settings };
}

function createLocal(
  name: string,
  driver: string,
  flags: Flags,
  addresses: Addresses,
  context: DockerContext,
): ToolOutput {
  const { controller, events, fabric } = context.dockerd;
  if (RESERVED.has(name)) throw new DockerError(`operation is not permitted on predefined ${name} network`);
  if (name.trim() === "") throw new DockerError("invalid name: name is empty");
  if (flags.on("ingress")) throw new DockerError("Ingress network can only be global scope network");
  if ((driver === "host" || driver === "null") && !flags.on("config-only"))
    throw new DockerError(`only one instance of "${driver}" network is allowed`);
  if (!DRIVERS.has(driver)) throw new DockerError(`plugin ${JSON.stringify(driver)} not found`);
  if (driver !== "bridge" && driver !== "macvlan" && !flags.on("config-only"))
    throw new NotModelledError(`docker network create -d ${driver}`);
  if (controller.findNetwork(name) !== null)
    throw new DockerError(`network with name ${name} already exists`);
  const request = requestOf(name, flags, addresses, context);
  if (driver === "bridge" && !flags.on("config-only"))
    checkBridgeOptions(Object.fromEntries(request.options), request.internal, fabric.profile.firewall);
  const kind = flags.on("config-only") ? "null" : driver === "macvlan" ? driver : "bridge";
  const network = controller.createUserBridge({ ...request, driver: kind });
  if (network === null) throw new DockerError(fabric.profile.texts.noFreePool);
  events.add("network", "create", network.id, [
    ["name", name],
    ["type", driver],
  ]);
  return ok(`${network.id}\n`);
}

type Addresses = ReturnType<typeof addressesOf>;

/**
 * Parses `--subnet`, `--gateway`, `--ip-range` and `--aux-address`. IPv6 values stay text.
 */
function addressesOf(flags: Flags) {
  const hasColon = (text: string): boolean => text.includes(":");
  const named = labelMap(flags.list("aux-address"));
  checkPools(
    flags,
    [...named.values()].filter((text) => !hasColon(text)),
  );
  const pool = (option: string) => {
    const text = flags.list(option).find((one) => !hasColon(one)) ?? "";
    const found = text === "" ? null : parseCidr(text);
    if (text !== "" && found === null)
      throw new DockerError(`Invalid subnet ${text} : invalid CIDR address: ${text}`);
    return found;
  };
  const subnet = pool("subnet");
  const range = pool("ip-range");
  const via = flags.list("gateway").find((one) => !hasColon(one));
  const gateway = via === undefined ? null : parseIp4(via);
  const pools6 = flags.list("subnet").filter(hasColon);
  const via6 = flags.list("gateway").filter(hasColon);
  const extras: NetworkExtras = {
    ...(range === null ? {} : { range: formatCidr(range.addr, range.prefixLen) }),
    ...(named.size === 0 ? {} : { reserved: named }),
    ...(flags.on("ipv6") ? { ipv6: true } : {}),
    ...(pools6.length === 0 ? {} : { pools6: new Map(pools6.map((text, i) => [text, via6[i] ?? ""])) }),
  };
  return { subnet, gateway, extras };
}

/** Validates the IPv4 addresses as the client does before it sends the request (consolidateIpam). */
function checkPools(flags: Flags, reserved: readonly string[]): void {
  const reject = (reason: string): UsageError => new UsageError(reason, 1);
  const given = (option: string) => flags.list(option).filter((text) => !text.includes(":"));
  const [subnets, ranges, gateways] = ["subnet", "ip-range", "gateway"].map(given);
  if (subnets.length < Math.max(ranges.length, gateways.length))
    throw reject("every ip-range or gateway must have a corresponding subnet");
  const pools = subnets.map(parseCidr);
  const isIn = (text: string, pool: ReturnType<typeof parseCidr>): boolean => {
    const addr = parseCidr(text)?.addr ?? parseIp4(text);
    return pool !== null && addr !== null && ((addr ^ pool.addr) & prefixToMask(pool.prefixLen)) === 0;
  };
  const overlap = subnets.some((text, i) => pools.some((pool, j) => i !== j && isIn(text, pool)));
  if (overlap) throw reject("multiple overlapping subnet configuration is not supported");
  for (const [what, list] of [
    ["range", ranges],
    ["gateway", gateways],
    ["aux-address", reserved],
  ] as const)
    for (const text of list)
      if (!pools.some((pool) => isIn(text, pool))) throw reject(`no matching subnet for ${what} ${text}`);
}

const FROM_WORKER =
  "Cannot create a multi-host network from a worker node. Please create the network from a manager node.";

function* createSwarmNetwork(
  name: string,
  driver: string,
  flags: Flags,
  // The daemon does not pass `--aux-address` on to the managers (convert/network.go).
  { subnet, gateway, extras: { reserved: _, ...extras } }: Addresses,
  { dockerd }: DockerContext,
): Coroutine<ToolOutput> {
  const { membership } = dockerd;
  if (dockerd.role !== "manager" && membership?.isStopped !== true)
    throw new DockerError(membership?.supervisor.state === "active" ? FROM_WORKER : NO_SWARM);
  const control = dockerd.control();
  // That includes a removed swarm network which this node could not delete.
  if (dockerd.controller.findNetwork(name)?.name === name)
    throw new DockerError(`network with name ${name} already exists`);
  const configFrom = flags.get("config-from");
  const settings = configFrom === "" ? extras : { ...extras, configFrom };
  const spec = {
    name,
    driver,
    ingress: flags.on("ingress"),
    attachable: flags.on("attachable"),
    internal: flags.on("internal"),
    labels: labelMap(flags.list("label")),
    options: labelMap(flags.list("opt")),
    subnet,
    gateway,
    ...(Object.keys(settings).length === 0 ? {} : { extras: settings }),
  };
  return ok(`${yield* createInSwarm(control, spec)}\n`);
}

/**
 * Creates a swarm network and returns its ID. The daemon reports a name conflict without the RPC error
 * prefix.
 */
export function* createInSwarm(control: ControlApi, spec: NetworkSpec): Coroutine<string> {
  try {
    return (yield* control.createNetwork(spec)).id;
  } catch (error) {
    if (error instanceof RpcError && error.code === "AlreadyExists" && !spec.ingress)
      throw new DockerError(error.desc);
    throw error;
  }
}
