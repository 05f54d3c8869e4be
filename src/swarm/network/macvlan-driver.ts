/**
 * The macvlan driver (libnetwork drivers/macvlan): gives containers their own interfaces on the network of a
 * host device.
 */
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { linkAdd, linkDel, linkSetAddress, linkSetUp } from "../../engine/ctl/link.ts";
import type { Prng } from "../../util/prng.ts";
import { DockerError } from "../errors/docker-error.ts";
import { randomVethName } from "./links.ts";
import { LocalPool } from "./local-pool.ts";
import { DOCKER_MAC_HI, type Endpoint, type LocalNetwork } from "./types.ts";

export const MACVLAN_PARENT = "parent";

export class MacvlanDriver {
  private readonly hostNs: NetNs;
  private readonly prng: Prng;
  private readonly pools = new Map<string, LocalPool>();
  /** Parent devices that the driver created, which are deleted with their network. */
  private readonly createdParents = new Map<string, NetDevice>();

  constructor(hostNs: NetNs, prng: Prng) {
    this.hostNs = hostNs;
    this.prng = prng;
  }

  /** Returns the name of the parent device. Without the option, the network gets its own dummy device. */
  private parentOf({ id, options }: LocalNetwork): string {
    return options.get(MACVLAN_PARENT) ?? `dm-${id.slice(0, 12)}`;
  }

  /** Creates a network. Throws DockerError if the parent does not exist or another network uses it. */
  createNetwork(network: LocalNetwork, others: readonly LocalNetwork[]): void {
    const ns = this.hostNs;
    const parent = this.parentOf(network);
    const conflict = others.find(
      (other) => other !== network && other.driver === "macvlan" && this.parentOf(other) === parent,
    );
    if (conflict !== undefined)
      throw new DockerError(
        `network dm-${network.id.slice(0, 12)} is already using parent interface ${parent}`,
      );
    if (ns.device(parent) === undefined)
      this.createdParents.set(network.id, this.createParent(network, parent));
    this.pools.set(network.id, new LocalPool(network));
  }

  /**
   * Creates the parent: a VLAN device such as `eth0.10` if `eth0` exists, or a dummy device if no parent was
   * given.
   */
  private createParent({ options }: LocalNetwork, parent: string): NetDevice {
    const ns = this.hostNs;
    const [, name, id] = /^(.+)\.(\d+)$/.exec(parent) ?? [];
    const lower = name === undefined ? undefined : ns.device(name);
    if (options.has(MACVLAN_PARENT) && lower === undefined)
      throw new DockerError(`invalid subinterface vlan name ${parent}, example formatting is eth0.10`);
    const dev =
      lower === undefined
        ? linkAdd(ns, { kind: "dummy", name: parent })
        : linkAdd(ns, { kind: "vlan", name: parent, lower, id: Number(id) });
    linkSetUp(dev);
    return dev;
  }

  deleteNetwork(network: LocalNetwork): void {
    const dev = this.createdParents.get(network.id);
    if (dev !== undefined) linkDel(dev);
    this.createdParents.delete(network.id);
    this.pools.delete(network.id);
  }

  poolOf(network: LocalNetwork): LocalPool {
    return this.pools.get(network.id)!;
  }

  /** Creates an endpoint's interface. Its gateway is a host on the physical network. */
  createEndpoint(endpoint: Endpoint): void {
    const { network, givenMac } = endpoint;
    const mode = network.options.get("macvlan_mode") || "bridge";
    if (mode !== "bridge")
      this.hostNs.kernel
        .noteIfMet(`macvlan_mode=${mode} of network ${network.name}`, "the mode is bridge", "filters")
        .meetAlways();
    const lower = this.hostNs.device(this.parentOf(network)) ?? null;
    const dev = linkAdd(this.hostNs, { kind: "macvlan", name: randomVethName(this.prng), lower });
    endpoint.macHi = givenMac?.hi ?? DOCKER_MAC_HI;
    if (givenMac !== null) endpoint.macLo = givenMac.lo;
    linkSetAddress(dev, endpoint.macHi, endpoint.macLo);
    endpoint.dev = dev;
    endpoint.gateway = network.internal ? 0 : network.gateway;
  }

  deleteEndpoint(endpoint: Endpoint): void {
    if (endpoint.dev !== null) linkDel(endpoint.dev);
    endpoint.dev = null;
    this.pools.get(endpoint.network.id)?.release(endpoint.addr);
  }
}
