/**
 * Networking of standalone containers (daemon/container_operations.go, daemon/network.go): joins and leaves
 * local bridge networks and attachable swarm networks, at start and stop or by `docker network connect` and
 * `disconnect`.
 */
import { type Coroutine, sleep } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { DockerError } from "../../errors/docker-error.ts";
import { checkAddress } from "../../network/local-pool.ts";
import type { Attachment, Endpoint, LocalNetwork } from "../../network/types.ts";
import type { Dockerd } from "../dockerd.ts";
import { type Container, type NetworkRequest, SHARES_NETWORK } from "./container.ts";

const PREDEFINED: readonly string[] = ["bridge", "host", "none"];
const IS_PRIVATE =
  "container cannot be connected to multiple networks with one of the networks in private (none) mode";
export const NO_OWN_ADDRESS = "user specified IP address is supported on user defined networks only";
const INITIAL_BACKOFF_NS = 100_000_000;
const MAX_BACKOFF_NS = 60_000_000_000;
const BACKOFF_RESET_NS = 10_000_000_000;

/**
 * Starts a container on its requested networks, unless it is already running. Throws DockerError on failure.
 */
export function* startStandalone(dockerd: Dockerd, container: Container): Coroutine<void> {
  if (container.state === "running") return;
  if (!dockerd.containers.includes(container)) throw new DockerError(`No such container: ${container.id}`);
  const [first, ...others] = container.requests;
  container.stopped = false;
  container.onExit = (code) => {
    dockerd.releaseSandbox(container);
    if (container.options.autoRemove) dockerd.removeContainer(container);
    else if (shouldRestart(container, code)) dockerd.daemon.go(() => restartLater(dockerd, container));
  };
  if (first === undefined) {
    const error = dockerd.startContainer(container);
    if (error !== null) throw new DockerError(error);
    return;
  }
  const attachment = yield* attachmentAtStart(dockerd, container, first);
  dockerd.attach(container, [attachment]);
  const error = dockerd.startContainer(container);
  if (error !== null) {
    dockerd.detach(attachment.networkId, container);
    throw new DockerError(error);
  }
  activate(dockerd, container);
  for (const request of others) yield* join(dockerd, container, request);
}

function* attachmentAtStart(
  dockerd: Dockerd,
  container: Container,
  request: NetworkRequest,
): Coroutine<Attachment> {
  try {
    return yield* attachmentFor(dockerd, container, request);
  } catch (error) {
    if (!(error instanceof DockerError)) throw error;
    throw new DockerError(`${dockerd.fabric.profile.texts.networkingFailed}${error.message}`);
  }
}

/** Reports whether the restart policy applies to this exit (restartmanager.ShouldRestart). */
function shouldRestart({ options, restarts, stopped }: Container, code: number): boolean {
  const { name, maxRetries } = options.restart ?? { name: "no", maxRetries: 0 };
  if (stopped || name === "no" || (name === "on-failure" && code === 0)) return false;
  return maxRetries === 0 || restarts < maxRetries;
}

/** Restarts the container with exponential backoff. The backoff resets after a sufficiently long run. */
function* restartLater(dockerd: Dockerd, container: Container): Coroutine<void> {
  if (container.finishedNs - container.startedNs > BACKOFF_RESET_NS) container.restarts = 0;
  yield* sleep(Math.min(INITIAL_BACKOFF_NS * 2 ** container.restarts, MAX_BACKOFF_NS));
  if (container.stopped || !dockerd.containers.includes(container)) return;
  container.restarts++;
  try {
    yield* startStandalone(dockerd, container);
  } catch (error) {
    if (!(error instanceof DockerError)) throw error;
  }
}

/** Implements `docker network connect`. A stopped container joins the network on its next start. */
export function* connectToNetwork(
  dockerd: Dockerd,
  container: Container,
  request: NetworkRequest,
): Coroutine<void> {
  const { networkMode } = container.options;
  const network = findNetwork(dockerd, request.target);
  if (networkMode === "host" || typeof networkMode === "object") throw new DockerError(SHARES_NETWORK);
  if (network?.name === "host") throw new DockerError(dockerd.fabric.profile.texts.hostNetwork.connect);
  if (networkMode === "none" || (network?.name === "none" && container.networkNames.length > 0))
    throw new DockerError(IS_PRIVATE);
  if (network?.name === "none") return setNoneNetwork(container, true);
  if (container.state === "running") yield* join(dockerd, container, request);
  else if (network !== null) checkRequest(network, request);
  container.requests = [...otherRequests(dockerd, container, request.target), request];
}

/** Connects the container to the `none` network or disconnects it. Its namespace does not change. */
function setNoneNetwork(container: Container, isPrivate: boolean): void {
  container.firstNetwork ??= "none";
  container.options = { ...container.options, networkMode: isPrivate ? "none" : "own" };
  container.networkNames = isPrivate ? ["none"] : [];
}

/** Returns the container's network requests except the one for `reference`. */
function otherRequests(dockerd: Dockerd, { requests }: Container, reference: string): NetworkRequest[] {
  const network = findNetwork(dockerd, reference);
  return requests.filter(
    ({ target }) => target !== reference && (network === null || findNetwork(dockerd, target) !== network),
  );
}

/** Replaces the container's network requests. With none left, it starts without a network. */
function setRequests(dockerd: Dockerd, container: Container, kept: NetworkRequest[]): void {
  if (kept.length === 0 && container.requests.length > 0) dockerd.attach(container, []);
  container.requests = kept;
}

function* join(dockerd: Dockerd, container: Container, request: NetworkRequest): Coroutine<void> {
  const attachment = yield* attachmentFor(dockerd, container, request);
  const network = dockerd.controller.findNetwork(attachment.networkId)!;
  try {
    dockerd.controller.connect(container.sandbox!, container.name, attachment);
  } catch (error) {
    dockerd.detach(network.id, container);
    throw error;
  }
  container.mappedPorts = container.sandbox!.gatewayEndpoint()?.portMappings ?? [];
  container.networkNames.push(network.name);
  activate(dockerd, container);
}

/** Implements `docker network disconnect`. The container does not rejoin the network on a restart. */
export function disconnectFromNetwork(dockerd: Dockerd, container: Container, reference: string): void {
  const { networkMode } = container.options;
  if (networkMode === findNetwork(dockerd, reference)?.name && networkMode !== "own") {
    if (networkMode === "host") throw new DockerError(dockerd.fabric.profile.texts.hostNetwork.disconnect);
    dockerd.attach(container, []);
    setNoneNetwork(container, false);
    return;
  }
  const others = otherRequests(dockerd, container, reference);
  if (container.state !== "running") {
    if (others.length === container.requests.length)
      throw new DockerError(`container ${container.id} is not connected to the network ${reference}`);
    setRequests(dockerd, container, others);
    return;
  }
  const network = findNetwork(dockerd, reference);
  if (network === null) throw new DockerError(`network ${reference} not found`);
  const endpoint = endpointOn(container, network);
  if (endpoint === undefined)
    throw new DockerError(`container ${container.id} is not connected to network ${network.name}`);
  setRequests(dockerd, container, others);
  leave(dockerd, container, endpoint);
}

/** Deletes an endpoint that belongs to no container, such as `gateway_ingress-sbox` (ForceEndpointDelete). */
export function forceDisconnect({ controller }: Dockerd, name: string, reference: string): void {
  const network = controller.findNetwork(reference);
  if (network === null) throw new DockerError(`network ${reference} not found`);
  const endpoint = network.endpoints.find((candidate) => candidate.name === name);
  const sandbox = controller.sandboxes.find(({ endpoints }) => endpoints.some((one) => one === endpoint));
  if (endpoint === undefined || sandbox === undefined) throw new DockerError(`endpoint ${name} not found`);
  controller.joins.disconnect(sandbox, endpoint);
}

/**
 * Disconnects all containers from swarm networks after the node has stopped. If it `hasLeft` the swarm, they
 * do not rejoin on their next start either (clearAttachableNetworks).
 */
export function clearSwarmNetworks(dockerd: Dockerd, hasLeft: boolean): void {
  for (const container of dockerd.containers)
    for (const endpoint of [...(container.sandbox?.endpoints ?? [])]) {
      const { attachable, driver, id } = endpoint.network;
      if (!attachable && driver !== "overlay") continue;
      if (hasLeft) setRequests(dockerd, container, otherRequests(dockerd, container, id));
      leave(dockerd, container, endpoint);
    }
}

function leave(dockerd: Dockerd, container: Container, endpoint: Endpoint): void {
  const { id, name } = endpoint.network;
  dockerd.controller.joins.disconnect(container.sandbox!, endpoint);
  container.mappedPorts = container.sandbox!.gatewayEndpoint()?.portMappings ?? [];
  container.networkNames = container.networkNames.filter((other) => other !== name);
  dockerd.detach(id, container);
}

/** Resolves the network and the container's address on it. For a swarm network, asks a manager. */
function* attachmentFor(
  dockerd: Dockerd,
  container: Container,
  request: NetworkRequest,
): Coroutine<Attachment> {
  const { addr, mac } = request;
  const target = request.networkId ?? request.target;
  const here = findNetwork(dockerd, target);
  const local = here !== null && here.scope === "local";
  if (here !== null && endpointOn(container, here) !== undefined) throw alreadyOn(container, here);
  if (here?.driver === "overlay" && addr !== 0) checkAddress(here, addr);
  const grant = local ? null : yield* fromSwarm(dockerd, container, target, addr);
  const network = grant === null ? here! : dockerd.controller.findNetwork(grant.networkId);
  if (network === null) throw new DockerError(`could not find network ${target} after successful attachment`);
  if (grant !== null && mac !== undefined) throw new NotModelledError("--mac-address on a swarm network");
  if (grant === null) checkLocal(dockerd, network, request);
  if (isUserDefined(network)) request.networkId = network.id;
  return {
    networkId: network.id,
    addr: grant?.addr ?? addr,
    service: null,
    aliases: isUserDefined(network) ? container.aliases(request.aliases) : [],
    anonymous: !container.options.named || !isUserDefined(network),
    ...(mac === undefined ? {} : { mac }),
  };
}

function* fromSwarm(dockerd: Dockerd, { id: containerId }: Container, target: string, addr: number) {
  const client = dockerd.membership?.agent.dispatcher;
  if (dockerd.swarm.locked !== null) throw new DockerError("invalid cluster node while attaching to network");
  if (client === undefined) throw new DockerError(`network ${target} not found`);
  return yield* dockerd.attachers.attach(client, { containerId, target, addr });
}

/** Validates a request against a network, whether or not the container is running (updateNetworkConfig). */
function checkRequest(network: LocalNetwork, { addr, aliases }: NetworkRequest): void {
  if (!isUserDefined(network)) {
    if (addr !== 0) throw new DockerError(NO_OWN_ADDRESS);
    if (aliases.length > 0)
      throw new DockerError("network-scoped alias is supported only for containers in user defined networks");
  }
  if (addr !== 0 && !network.subnetGiven)
    throw new DockerError(
      "user specified IP address is supported only when connecting to networks with user configured subnets",
    );
}

/**
 * Validates a request against a local network (validateNetworkingConfig) and reserves the requested address.
 */
function checkLocal(dockerd: Dockerd, network: LocalNetwork, request: NetworkRequest): void {
  if (network.extras.configOnly === true)
    throw new DockerError("cannot create endpoint on configuration-only network");
  if (network.driver !== "bridge" && network.driver !== "macvlan")
    throw new NotModelledError(
      `connecting a container to network ${network.name}; create it with \`--network ${network.name}\``,
    );
  checkRequest(network, request);
  if (request.addr !== 0) dockerd.controller.driverOf(network).poolOf(network).reserve(request.addr);
}

/** Publishes the container's DNS names (ActivateContainerServiceBinding). */
function activate({ controller }: Dockerd, { sandbox }: Container): void {
  const { agent } = controller;
  if (agent === null || sandbox === null) return;
  while (agent.enableNext(sandbox) !== null);
}

function alreadyOn({ name }: Container, network: LocalNetwork): DockerError {
  return network.scope === "swarm"
    ? new DockerError(`${name} is already attached to network ${network.name}`)
    : new DockerError(`endpoint with name ${name} already exists in network ${network.name}`);
}

function endpointOn({ sandbox }: Container, network: LocalNetwork): Endpoint | undefined {
  return sandbox?.endpoints.find((endpoint) => endpoint.network === network);
}

function findNetwork({ controller }: Dockerd, reference: string): LocalNetwork | null {
  const exact = controller.findNetwork(reference === "default" ? "bridge" : reference);
  if (exact !== null || reference === "") return exact;
  const found = controller.networks.filter(({ id }) => id.startsWith(reference));
  return found.length === 1 ? found[0] : null;
}

function isUserDefined({ name }: LocalNetwork): boolean {
  return !PREDEFINED.includes(name);
}
