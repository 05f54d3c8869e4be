/**
 * Joins endpoints to sandboxes and removes them (libnetwork endpoint.go), and connects sandboxes that have no
 * other gateway to docker_gwbridge (default_gateway.go).
 */

import type { PortConfig } from "../api/objects.ts";
import { DockerError } from "../errors/docker-error.ts";
import { newHexId } from "../random/ids.ts";
import type { NetworkController } from "./controller.ts";
import type { DockerProxies } from "./docker-proxy.ts";
import { freeAddress6 } from "./ipam6.ts";
import type { Sandbox } from "./sandbox.ts";
import { nameEndpoint } from "./service-records.ts";
import { Endpoint } from "./types.ts";

/** The parts of the network controller that joins use. */
type JoinHost = Pick<
  NetworkController,
  "prng" | "profile" | "bridge" | "overlay" | "agent" | "driverOf" | "records" | "gatewayBridge"
>;

export class EndpointJoins {
  private readonly host: JoinHost;
  private readonly proxies: DockerProxies;

  constructor(host: JoinHost, proxies: DockerProxies) {
    this.host = host;
    this.proxies = proxies;
  }

  /**
   * Joins an endpoint to a sandbox. If the kernel state is not what the driver expects, throws DockerError
   * and leaves the sandbox unchanged.
   */
  join(sandbox: Sandbox, endpoint: Endpoint): void {
    const { overlay, agent } = this.host;
    const { network } = endpoint;
    const before = sandbox.gatewayEndpoint();
    if (sandbox.acceptsIp6) this.assignAddress6(endpoint);
    const record = network.driver === "overlay" ? overlay!.join(endpoint) : null;
    if (record === null) {
      this.host.driverOf(network).createEndpoint(endpoint, sandbox.ns);
      if (network.scope === "local") this.name(endpoint, true);
    }
    network.endpoints.push(endpoint);
    try {
      sandbox.join(endpoint);
      if (record !== null) agent!.publishPeer(endpoint, record);
      this.reconcileGateway(sandbox, before);
    } catch (error) {
      this.leave(sandbox, endpoint);
      throw error;
    }
  }

  /**
   * Removes one endpoint from a sandbox. Throws DockerError if the sandbox then needs a gateway and cannot
   * get one.
   */
  disconnect(sandbox: Sandbox, endpoint: Endpoint): void {
    const before = sandbox.gatewayEndpoint();
    this.leave(sandbox, endpoint);
    // A sandbox that is disconnected from docker_gwbridge is not reconnected, because the old endpoint's name
    // is still in use when Docker tries.
    if (endpoint.isGatewayBridge) sandbox.updateGateway();
    else this.reconcileGateway(sandbox, before);
  }

  /**
   * Renames a container's endpoints (sandbox.go Rename). On a swarm network this removes the DNS names and
   * throws DockerError, because NetworkDB rejects a new entry while the tombstone of the old one exists.
   */
  rename(sandbox: Sandbox, name: string): void {
    const { agent, profile } = this.host;
    const published = sandbox.endpoints.find(({ serviceEnabled }) => serviceEnabled);
    if (published !== undefined) {
      agent!.withdrawService(published);
      const entry = `table endpoint_table with network id ${published.network.id} and key ${published.id}`;
      throw new DockerError(
        `${profile.texts.notRenamed(name)}: cannot create entry in ${entry}, already exists`,
      );
    }
    for (const endpoint of sandbox.endpoints) {
      const { network, isGatewayBridge } = endpoint;
      if (isGatewayBridge || network.scope !== "local") continue;
      this.name(endpoint, false);
      endpoint.name = name;
      endpoint.anonymous &&= network.name === "bridge";
      this.name(endpoint, true);
    }
  }

  /** Removes all endpoints, the one on docker_gwbridge last. */
  leaveAll(sandbox: Sandbox): void {
    for (const endpoint of [...sandbox.endpoints])
      if (!endpoint.isGatewayBridge) this.leave(sandbox, endpoint);
    for (const endpoint of [...sandbox.endpoints]) this.leave(sandbox, endpoint);
  }

  /**
   * Publishes a container's host ports on the network that provides its gateway. Returns an error message, or
   * null.
   */
  mapPorts(sandbox: Sandbox, ports: readonly PortConfig[]): string | null {
    const endpoint = sandbox.gatewayEndpoint();
    sandbox.published = ports;
    // A macvlan interface is directly on the physical network and has no port mappings.
    if (endpoint?.network.driver !== "bridge") return null;
    return this.host.bridge.programGateway(endpoint, ports, this.proxies);
  }

  /**
   * Updates the docker_gwbridge endpoint, the default route and the published ports after the gateway may
   * have changed.
   */
  private reconcileGateway(sandbox: Sandbox, before: Endpoint | null): void {
    const own = sandbox.endpoints.find((endpoint) => endpoint.isGatewayBridge);
    const needed = sandbox.needsDefaultGateway();
    if (needed && own === undefined) {
      this.joinGatewayBridge(sandbox);
      return;
    }
    if (!needed && own !== undefined) this.leave(sandbox, own);
    sandbox.updateGateway();
    if (before === sandbox.gatewayEndpoint()) return;
    if (before?.network.driver === "bridge" && before.dev !== null)
      this.host.bridge.revokeGateway(before, this.proxies);
    this.mapPorts(sandbox, sandbox.published);
  }

  private assignAddress6(endpoint: Endpoint): void {
    const { network, addr } = endpoint;
    try {
      endpoint.addr6 = freeAddress6(network);
    } catch (error) {
      if (network.driver === "bridge") this.host.bridge.poolOf(network).release(addr);
      throw error;
    }
  }

  /** Adds or removes the DNS records of an endpoint on a local network. Gossip carries no IPv6 addresses. */
  private name({ network, id, dnsName, aliases, addresses }: Endpoint, add: boolean): void {
    for (const addr of addresses)
      nameEndpoint(this.host.records(network.id), { id, dnsName, aliases, addr }, add);
  }

  private leave(sandbox: Sandbox, endpoint: Endpoint): void {
    const { bridge, overlay, agent } = this.host;
    const { network } = endpoint;
    const wasGateway = sandbox.gatewayEndpoint() === endpoint;
    agent?.withdraw(endpoint);
    sandbox.leave(endpoint);
    if (network.driver !== "overlay") {
      if (network.driver === "bridge" && (wasGateway || endpoint.portMappings.length > 0))
        bridge.revokeGateway(endpoint, this.proxies);
      if (network.scope === "local") this.name(endpoint, false);
      this.host.driverOf(network).deleteEndpoint(endpoint);
    } else overlay!.leave(endpoint);
    const i = network.endpoints.indexOf(endpoint);
    if (i >= 0) network.endpoints.splice(i, 1);
  }

  private joinGatewayBridge(sandbox: Sandbox): void {
    const { containerId } = sandbox;
    const network = this.host.gatewayBridge();
    const suffix = containerId.length <= 12 ? containerId : sandbox.id.slice(0, 12);
    const addr = this.host.bridge.poolOf(network).request();
    const id = newHexId(this.host.prng);
    try {
      this.join(sandbox, new Endpoint(id, `gateway_${suffix}`, network, addr, false, null, [], true));
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      throw new DockerError(
        `container ${containerId}: endpoint create on GW Network failed: ${error.message}`,
      );
    }
  }
}
