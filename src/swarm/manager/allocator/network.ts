/**
 * Allocates the subnets, VNIs and addresses of swarm networks (swarmkit manager/allocator/network.go,
 * cnmallocator/networkallocator.go). Each network has one serial cursor for its gateway, service VIPs, task
 * addresses and node load balancer addresses.
 */

import { parseCidr, parseIp4 } from "../../../engine/wire/address.ts";
import type { Prng } from "../../../util/prng.ts";
import { VXLAN_ID_LIST } from "../../api/network-extras.ts";
import type { Pool } from "../../api/objects.ts";
import {
  type AttachmentSpec,
  isNodeLocal,
  type NetworkAttachment,
  type NetworkObject,
  type NodeObject,
  needsIngress,
  type ServiceObject,
  stateRank,
  type TaskObject,
} from "../../api/objects.ts";
import {
  conflicts,
  OrdinalSet,
  type PoolRequest,
  type PredefinedPools,
  type Subnet,
} from "../../network/ipam.ts";
import { subnetOf } from "../../network/local-pool.ts";
import type { NetworkPin, PinBook } from "../../random/pins.ts";
import type { Manager } from "../manager.ts";
import type { Store } from "../store.ts";

const VNI_FIRST = 4096;
const VNI_LAST = (1 << 24) - 1;

/** The leader, whose log receives allocation failures. */
export type Leader = Pick<Manager, "daemon" | "nodeId" | "profile">;

export class NetworkAllocator {
  /** Number of addresses released so far. */
  released = 0;
  private readonly store: Store;
  private readonly pools: PredefinedPools;
  private readonly prng: Prng;
  private readonly pins: PinBook;
  private readonly leader: Leader;
  private readonly subnets = new Map<string, Subnet>();
  private readonly vnis = new OrdinalSet(1, VNI_LAST);

  constructor(store: Store, pools: PredefinedPools, prng: Prng, pins: PinBook, leader: Leader) {
    this.leader = leader;
    this.vnis.limit(VNI_FIRST, VNI_LAST);
    this.store = store;
    this.pools = pools;
    this.prng = prng;
    this.pins = pins;
  }

  /** Marks everything that the objects in the store already hold as allocated. */
  restore(): void {
    const { networks, services, tasks, nodes } = this.store;
    for (const network of networks.values()) {
      if (network.prefixLen === 0) continue;
      const subnet = subnetOf({ addr: network.subnet, prefixLen: network.prefixLen }, network.extras);
      this.subnets.set(network.id, subnet);
      subnet.allocateSpecific(network.gateway);
      this.vnis.allocateSpecific(network.vni);
    }
    const take = (networkId: string, addr: number): void =>
      void this.subnets.get(networkId)?.allocateSpecific(addr);
    for (const { vips } of services.values()) for (const { networkId, addr } of vips) take(networkId, addr);
    for (const task of tasks.values()) for (const { networkId, addr } of task.networks) take(networkId, addr);
    for (const { attachments } of nodes.values())
      for (const [networkId, addr] of attachments) take(networkId, addr);
  }

  /** Reports whether the request conflicts with an existing swarm network. */
  private overlaps(wanted: PoolRequest): boolean {
    return [...this.subnets].some(([id, { base, prefixLen }]) =>
      conflicts(wanted, { addr: base, prefixLen, range: this.store.networks.get(id)?.extras?.range }),
    );
  }

  /**
   * Allocates a network's subnet, gateway and VNI. Returns false if the pools are exhausted or a requested
   * value is in use.
   */
  allocateNetwork(network: NetworkObject): boolean {
    if (isNodeLocal(network)) return true;
    if (this.failsOnIp6Subnet(network)) return false;
    const { wantedSubnet, wantedGateway, extras } = network;
    if (wantedSubnet !== null && this.overlaps({ ...wantedSubnet, range: extras?.range })) return false;
    const pin = this.pins.network(network.name);
    const pinned = this.pinnedPool(pin);
    const pool = wantedSubnet ?? pinned ?? this.pools.allocate(this.takenPools());
    if (pool === null) return false;
    const subnet = subnetOf(pool, extras);
    const gateway = wantedGateway ?? subnet.allocate(true);
    if (gateway === null || (wantedGateway !== null && !subnet.allocateSpecific(gateway))) return false;
    const vni = this.allocateVni(network, pin);
    if (vni < 0) return false;
    this.subnets.set(network.id, subnet);
    Object.assign(network, { subnet: subnet.base, prefixLen: subnet.prefixLen, gateway, vni });
    return true;
  }

  /** Reports whether an IPv6 subnet keeps the network from being allocated, and logs it if so. */
  private failsOnIp6Subnet({ id, extras }: NetworkObject): boolean {
    const { daemon, nodeId, profile } = this.leader;
    const [pool] = extras?.pools6?.keys() ?? [];
    if (pool === undefined || profile.allocatesIp6Subnets) return false;
    const error = `failed allocating pools and gateway IP for network ${id}: cannot find address pool for poolID:${pool}/invalid Prefix`;
    daemon.log("error", `Failed allocation for network ${id}`, { error, module: "node", "node.id": nodeId });
    return true;
  }

  private pinnedPool(pin: NetworkPin | undefined): Pool | null {
    const pool = pin?.subnet === undefined ? null : parseCidr(pin.subnet);
    if (pool === null || !this.overlaps(pool)) return pool;
    this.pins.recordFailure(pin, ["subnet"], "the subnet overlaps another network");
    return null;
  }

  /**
   * Allocates the VNI named in the network's options or pin, or else the next one (ovmanager obtainVxlanID).
   * Returns -1 on failure.
   */
  private allocateVni({ options }: NetworkObject, pin: NetworkPin | undefined): number {
    const [wanted] = options.get(VXLAN_ID_LIST)?.split(",") ?? [];
    if (wanted !== undefined)
      return /^\d+$/.test(wanted) && this.vnis.allocateSpecific(+wanted) ? +wanted : -1;
    if (pin?.vni !== undefined) {
      if (this.vnis.allocateSpecific(pin.vni)) return pin.vni;
      this.pins.recordFailure(pin, ["vni"], `VNI \`${pin.vni}\` is in use by another network`);
    }
    return this.vnis.allocate(true);
  }

  releaseNetwork(network: NetworkObject): void {
    if (network.prefixLen === 0) return;
    this.subnets.delete(network.id);
    this.vnis.release(network.vni);
  }

  /** Returns the networks on which a service needs a VIP: ingress first, then those in the spec. */
  serviceNetworks(service: ServiceObject): string[] {
    const ingress = needsIngress(service.spec) ? this.store.ingressNetwork() : null;
    return [...(ingress === null ? [] : [ingress.id]), ...service.spec.task.networks];
  }

  /** Allocates and releases a service's VIPs to match its spec. */
  allocateVips(service: ServiceObject): void {
    const wanted = service.spec.endpointMode === "vip" ? this.serviceNetworks(service) : [];
    for (const vip of service.vips)
      if (!wanted.includes(vip.networkId)) this.releaseAddr(vip.networkId, vip.addr);
    // Existing VIPs keep their order, and new ones are appended.
    const vips = service.vips.filter((vip) => wanted.includes(vip.networkId));
    const pin = this.pins.service(service.spec.name);
    for (const networkId of wanted) {
      if (vips.some((vip) => vip.networkId === networkId)) continue;
      const addr = this.allocateAddr(networkId, pin, "vips", pin?.vips);
      if (addr !== null) vips.push({ networkId, addr, prefixLen: this.subnets.get(networkId)!.prefixLen });
    }
    service.vips = vips;
  }

  /**
   * Returns the ID of a network on which the service still lacks a VIP, or null. The service's tasks wait
   * until it has all of them.
   */
  missingVip(service: ServiceObject): string | null {
    if (service.spec.endpointMode !== "vip") return null;
    const lacks = (id: string): boolean =>
      !this.isNodeLocal(id) && service.vips.every((vip) => vip.networkId !== id);
    return this.serviceNetworks(service).find(lacks) ?? null;
  }

  releaseVips(service: ServiceObject): void {
    for (const vip of service.vips) this.releaseAddr(vip.networkId, vip.addr);
    service.vips = [];
  }

  /**
   * Allocates addresses for a batch of tasks in random order, as SwarmKit iterates over a Go map. Returns
   * each task that failed with the ID of the exhausted network.
   */
  allocateTasks(tasks: readonly TaskObject[]): [TaskObject, string][] {
    const waiting: [TaskObject, string][] = [];
    for (const task of this.prng.shuffle([...tasks])) {
      const exhausted = this.allocateTask(task);
      if (exhausted !== null) waiting.push([task, exhausted]);
    }
    return waiting;
  }

  releaseTask(task: TaskObject): void {
    for (const { networkId, addr } of task.networks) this.releaseAddr(networkId, addr);
    task.networks = [];
  }

  /**
   * Allocates the load balancer addresses of all nodes in random (Go map) order. Returns the nodes that
   * changed.
   */
  allocateNodes(nodes: readonly NodeObject[]): NodeObject[] {
    const needed = this.neededNetworks();
    const outdated = nodes.filter((node) => this.needsChange(node, needed.get(node.id)!));
    return this.prng.shuffle(outdated).filter((node) => this.allocateNode(node, needed.get(node.id)!));
  }

  private needsChange(node: NodeObject, needed: ReadonlySet<string>): boolean {
    // A node gets its addresses only after it has sent its description.
    if (node.hostname === "") return false;
    return needed.size !== node.attachments.size || [...needed].some((id) => !node.attachments.has(id));
  }

  /**
   * Allocates a node's address on each network that it needs and releases the others. Returns true if
   * anything changed.
   */
  allocateNode(node: NodeObject, needed: ReadonlySet<string> = this.neededNetworks().get(node.id)!): boolean {
    let changed = false;
    for (const [networkId, addr] of node.attachments) {
      if (needed.has(networkId)) continue;
      this.releaseAddr(networkId, addr);
      node.attachments.delete(networkId);
      changed = true;
    }
    for (const networkId of needed) {
      if (node.attachments.has(networkId)) continue;
      const pin = this.pins.node(node.hostname);
      const addr = this.duplicateAddr(networkId, pin?.lb) ?? this.allocateAddr(networkId, pin, "lb", pin?.lb);
      if (addr === null) continue;
      node.attachments.set(networkId, addr);
      changed = true;
    }
    return changed;
  }

  /**
   * Returns a node's pinned address if another node already has it. This models upgraded managers that gave
   * one address to two nodes (moby#36949, moby#41444).
   */
  private duplicateAddr(
    networkId: string,
    pinned: Readonly<Record<string, string>> | undefined,
  ): number | null {
    const addr = parseIp4(pinned?.[this.nameOf(networkId)] ?? "");
    const others = [...this.store.nodes.values()];
    return addr !== null && others.some(({ attachments }) => attachments.get(networkId) === addr)
      ? addr
      : null;
  }

  releaseNode(node: NodeObject): void {
    for (const [networkId, addr] of node.attachments) this.releaseAddr(networkId, addr);
    node.attachments.clear();
  }

  /** Returns the networks that each node needs: ingress and those of its tasks. It loses a removed one at once. */
  private neededNetworks(): Map<string, Set<string>> {
    const { nodes, tasks, networks } = this.store;
    const ingress = this.store.ingressNetwork();
    const always = ingress === null ? [] : [ingress.id];
    const needed = new Map([...nodes.keys()].map((id) => [id, new Set(always)]));
    for (const task of tasks.values()) {
      if (stateRank(task.status.state) > stateRank("running")) continue;
      for (const { networkId } of task.networks)
        if (networks.has(networkId) && !this.isNodeLocal(networkId)) needed.get(task.nodeId)?.add(networkId);
    }
    return needed;
  }

  /**
   * Allocates a standalone container's address. Returns the network's ID if the address is unavailable, or
   * else null.
   */
  private allocateAttachment(task: TaskObject, { networkId, addr: wanted }: AttachmentSpec): string | null {
    if (this.isNodeLocal(networkId)) {
      task.networks = [{ networkId, addr: wanted, prefixLen: 0 }];
      task.allocated = true;
      return null;
    }
    const subnet = this.subnets.get(networkId);
    if (subnet === undefined) return null;
    const given = wanted !== 0 && subnet.allocateSpecific(wanted) ? wanted : null;
    const addr = wanted === 0 ? this.allocateAddr(networkId, undefined, "", undefined) : given;
    if (addr === null) return networkId;
    task.networks = [{ networkId, addr, prefixLen: subnet.prefixLen }];
    task.allocated = true;
    return null;
  }

  /**
   * Allocates a task's addresses on all its networks or on none. Returns the ID of an exhausted network, or
   * null.
   */
  private allocateTask(task: TaskObject): string | null {
    if (task.attachment !== null) return this.allocateAttachment(task, task.attachment);
    const service = this.store.services.get(task.serviceId);
    if (service === undefined) return null;
    const exhausted = this.missingVip(service);
    if (exhausted !== null) return exhausted;
    const pin = this.pins.task(task);
    const networks: NetworkAttachment[] = [];
    for (const networkId of this.serviceNetworks(service)) {
      if (this.isNodeLocal(networkId)) {
        networks.push({ networkId, addr: 0, prefixLen: 0 });
        continue;
      }
      const addr = this.allocateAddr(networkId, pin, "addresses", pin?.addresses);
      if (addr === null) {
        for (const taken of networks) this.releaseAddr(taken.networkId, taken.addr);
        return networkId;
      }
      networks.push({ networkId, addr, prefixLen: this.subnets.get(networkId)!.prefixLen });
    }
    task.networks = networks;
    task.ports = service.ports;
    task.vips = service.vips;
    task.allocated = true;
    return null;
  }

  /** Allocates an address on a network, preferring the one in `pinned`, which is the field `key` of `pin`. */
  private allocateAddr(
    networkId: string,
    pin: object | undefined,
    key: string,
    pinned: Readonly<Record<string, string>> | undefined,
  ): number | null {
    const subnet = this.subnets.get(networkId);
    if (subnet === undefined) return null;
    const name = this.nameOf(networkId);
    const text = pinned?.[name];
    const wanted = text === undefined ? null : parseIp4(text);
    if (wanted !== null) {
      if (subnet.allocateSpecific(wanted)) return wanted;
      const reason = subnet.contains(wanted) ? "is already in use" : `is outside network \`${name}\``;
      this.pins.recordFailure(pin, [key, name], `${text} ${reason}`);
    }
    return subnet.allocate(true, this.pinnedAddrs(name));
  }

  /** Returns the addresses that pins reserve, including those for objects that do not exist yet. */
  private pinnedAddrs(network: string): number[] {
    return this.pins
      .addresses(network)
      .map((text) => parseIp4(text))
      .filter((addr) => addr !== null);
  }

  private releaseAddr(networkId: string, addr: number): void {
    this.subnets.get(networkId)?.release(addr);
    this.released++;
  }

  private isNodeLocal(networkId: string): boolean {
    const network = this.store.networks.get(networkId);
    return network !== undefined && isNodeLocal(network);
  }

  private nameOf(networkId: string): string {
    return this.store.networks.get(networkId)?.name ?? "";
  }

  private takenPools(): Pool[] {
    return [...this.subnets.values()].map(({ base, prefixLen }) => ({ addr: base, prefixLen }));
  }
}
