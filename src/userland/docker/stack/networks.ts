/** Networks of a stack (cli/compose/convert/compose.go, cli/command/stack/swarm/deploy_composefile.go). */

import { parseCidr } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { NetworkObject } from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { NetworkSpec } from "../../../swarm/manager/control-api.ts";
import { checkBridgeOptions } from "../../../swarm/network/bridge-options.ts";
import type { LocalNetwork } from "../../../swarm/network/types.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { DockerContext } from "../command.ts";
import { NAMESPACE_LABEL } from "../inspect/task-spec-json.ts";
import { createInSwarm } from "../network/network-create.ts";
import { attempt } from "./attempt.ts";
import type { ComposeFile } from "./compose-file.ts";
import { type Dict, dictOf, isDict, isExternal, labelsOf, listOf } from "./normalise.ts";

/** Networks that exist on every node and that a stack may use. */
const PREDEFINED: ReadonlySet<string> = new Set(["host", "bridge", "none", "default"]);

/** A network declared in the Compose file. */
export interface StackNetwork {
  readonly fullName: string;
  /** Whether the network already exists and outlives the stack. */
  readonly external: boolean;
  /** The name of a predefined network, or "" for any other. */
  readonly predefined: string;
  readonly spec: NetworkSpec;
}

/**
 * Returns the name of an external object: the deprecated `external.name`, else `name`, else its key in the
 * file.
 */
export function externalName(name: string, { external, name: given }: Dict): string {
  return String((isDict(external) ? external.name : undefined) ?? given ?? name);
}

/** Returns the daemon's name of a network, volume, secret or config. */
export const fullNameOf = (stack: string, name: string, config: Dict): string =>
  isExternal(config) ? externalName(name, config) : String(config.name ?? `${stack}_${name}`);

function networkOf(stack: string, name: string, config: Dict): StackNetwork {
  const external = isExternal(config);
  const fullName = fullNameOf(stack, name, config);
  const pools = listOf(dictOf(config.ipam).config).map(dictOf);
  const [pool, second] = pools.filter((one) => !String(one.subnet ?? "").includes(":"));
  if (second !== undefined) throw new NotModelledError(`multiple subnets in network ${name}`);
  const subnet = pool?.subnet === undefined ? null : parseCidr(String(pool.subnet));
  const pools6 = pools.map((one) => String(one.subnet ?? "")).filter((text) => text.includes(":"));
  const spec: NetworkSpec = {
    name: fullName,
    driver: String(config.driver ?? "overlay"),
    ingress: false,
    attachable: config.attachable === true,
    internal: config.internal === true,
    labels: new Map([...labelsOf(config.labels), [NAMESPACE_LABEL, stack]]),
    options: new Map(labelsOf(config.driver_opts)),
    subnet,
    gateway: null,
    ...(pools6.length === 0 ? {} : { extras: { pools6: new Map(pools6.map((text) => [text, ""])) } }),
  };
  return { fullName, external, predefined: external && PREDEFINED.has(fullName) ? fullName : "", spec };
}

/** Returns the networks that a stack created: swarm networks and bridges on this node. */
export const networksOf = (
  stack: string,
  swarmNetworks: readonly NetworkObject[],
  { dockerd }: DockerContext,
): Pick<LocalNetwork, "id" | "name" | "labels">[] =>
  [...swarmNetworks, ...dockerd.controller.networks.filter(({ scope }) => scope === "local")].filter(
    ({ labels }) => labels.get(NAMESPACE_LABEL) === stack,
  );

/** Creates the missing networks that the services use. Returns all of them by their name in the file. */
export function* deployNetworks(
  stack: string,
  file: ComposeFile,
  names: readonly string[],
  context: DockerContext,
): Coroutine<Map<string, StackNetwork & { readonly id: string }>> {
  const { dockerd, tool } = context;
  const control = dockerd.control();
  const all = [...new Set(names)]
    .sort()
    .map((name) => ({ name, ...networkOf(stack, name, file.networks.get(name) ?? {}) }));
  const existing = yield* control.listNetworks();
  const find = (name: string) => existing.find((network) => network.name === name);
  for (const { external, predefined, fullName } of all)
    if (external && predefined === "" && find(fullName) === undefined) throw missing(fullName, context);
  const found = new Map<string, StackNetwork & { readonly id: string }>();
  const own = new Map(networksOf(stack, existing, context).map(({ name, id }) => [name, id]));
  for (const network of all) {
    const { name, fullName, external, predefined, spec } = network;
    const outside = predefined === "" ? find(fullName) : dockerd.controller.findNetwork(fullName);
    let id = external ? outside?.id : own.get(fullName);
    if (id === undefined) {
      const ipamDriver = dictOf(file.networks.get(name)?.ipam).driver ?? "default";
      if (ipamDriver !== "default")
        tool.machine.kernel.noteNotModelled(
          `the IPAM driver ${ipamDriver}`,
          "the default one applies",
          "any",
        );
      tool.print(`Creating network ${fullName}\n`);
      id = yield* attempt(`create network ${fullName}`, create(spec, context));
      own.set(fullName, id);
    }
    found.set(name, { ...network, id });
  }
  return found;
}

/**
 * Creates a network and returns its ID. A bridge is created on this node only, and the daemon later rejects
 * services that use it.
 */
function* create(spec: NetworkSpec, { dockerd }: DockerContext): Coroutine<string> {
  if (spec.driver === "bridge") {
    checkBridgeOptions(Object.fromEntries(spec.options), spec.internal, dockerd.fabric.profile.firewall);
    const { name, internal, options, labels } = spec;
    if (dockerd.controller.findNetwork(name) !== null)
      throw new DockerError(`network with name ${name} already exists`);
    const wanted = { name, internal, options, labels, pool: null };
    const network = dockerd.controller.createUserBridge(wanted);
    return network?.id ?? "";
  }
  if (spec.driver !== "overlay") throw new NotModelledError(`a stack's network with driver ${spec.driver}`);
  return yield* createInSwarm(dockerd.control(), spec);
}

function missing(name: string, { dockerd }: DockerContext): UsageError {
  const head = `network ${JSON.stringify(name)} is declared as external, but`;
  return new UsageError(
    dockerd.controller.findNetwork(name) === null
      ? `${head} could not be found. You need to create a swarm-scoped network before the stack is deployed`
      : `${head} it is not in the right scope: "local" instead of "swarm"`,
    1,
  );
}
