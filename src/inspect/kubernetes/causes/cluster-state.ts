/** What the kernels of a cluster's nodes say about its pods and Services. It serves built and imported nodes alike. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { routeDump } from "../../../engine/ctl/route.ts";
import { protoName } from "../../../engine/trace/comment.ts";
import { transitOf } from "../../../engine/trace/hops.ts";
import type { Hop, Journey } from "../../../engine/trace/journey.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import type { Cluster } from "../../../kube/cluster.ts";
import { NODE_PREFIX_LEN } from "../../../kube/node/flannel.ts";
import type { NodeDump } from "../../../lab/import/dump.ts";
import { builtCluster } from "../../../lab/kubernetes/built.ts";
import { CONVENTIONS } from "../../../lab/kubernetes/conventions.ts";
import {
  type Frontend,
  frontendsOf,
  placeOf,
  plannedFrontends,
} from "../../../lab/kubernetes/proxy-rules.ts";
import type { Lab } from "../../../lab/lab.ts";
import { type Attachment, attachmentsIn, contains, subnetText } from "../../../lab/network/underlay.ts";
import type { ClusterNode } from "../../../lab/orchestrator.ts";
import { placeText } from "../../../util/place-text.ts";
import { type Remedy, restoration, step } from "../../fix/remedy.ts";

export class NodeState {
  readonly cluster: ClusterState;
  readonly name: string;
  readonly member: ClusterNode;
  readonly ns: NetNs;
  /** Undefined if the node was built from the lab file. */
  readonly dump: NodeDump | undefined;
  readonly tunnel: NetDevice | undefined;
  readonly bridge: Attachment | undefined;
  /** The subnet of its pods. */
  readonly subnet: Pick<Attachment, "addr" | "prefixLen"> | undefined;
  /** The first address of each pod. */
  readonly pods: readonly Attachment[];
  /** The namespaces of pods whose interface has no address. */
  readonly bare: readonly NetNs[];
  /** Its own address on the network between the nodes, as an int32. A NAT may hide it behind `member.dataPath`. */
  readonly address: number;
  readonly frontends: readonly Frontend[];
  /** The same, by {@link placeOf}. */
  readonly frontendAt: ReadonlyMap<string, Frontend>;
  /** The virtual servers that kube-proxy has made on a built node, and that another program has deleted. */
  readonly lostFrontends: readonly Frontend[];

  constructor(cluster: ClusterState, member: ClusterNode) {
    const { lab } = cluster;
    const { name, machine } = member;
    const spec = lab.spec.machines.find((other) => other.name === name)!;
    const own = attachmentsIn(machine.hostNs);
    this.cluster = cluster;
    this.name = name;
    this.member = member;
    this.ns = machine.hostNs;
    this.dump = spec.imported?.dump;
    this.tunnel = this.ns.devices().find((dev) => vxlanOf(dev) !== null && dev.name.startsWith("flannel."));
    this.bridge = own.find(({ dev }) => CONVENTIONS.bridges.test(dev.name));
    const vtep = own.find(({ dev }) => dev === this.tunnel);
    this.subnet = this.bridge ?? (vtep && { addr: vtep.addr, prefixLen: NODE_PREFIX_LEN });
    const namespaces = new Set(lab.orchestrators.containers(machine).map(({ ns }) => ns));
    this.pods = [...namespaces].flatMap((ns) => (ns && ns !== this.ns ? attachmentsIn(ns).slice(0, 1) : []));
    this.bare = [...namespaces].flatMap((ns) =>
      ns?.devices().some((dev) => dev.isUp && dev.ops.kind === "veth") && attachmentsIn(ns).length === 0
        ? ns
        : [],
    );
    const fallback = this.dump === undefined ? member.address : (spec.nics[0]?.address ?? 0);
    this.address = (this.tunnel && vxlanOf(this.tunnel)!.cfg.local) || fallback;
    // IPVS stores no names or traffic policies, so a built node's kube-proxy provides them.
    const { built } = this;
    const planned = plannedFrontends(
      built?.settings.proxy === "ipvs" ? built.nodeOf(name)!.proxy.lastPorts : [],
    );
    this.frontends = frontendsOf(this.ns).map((found) => {
      const known = planned.get(placeOf(found));
      return known ? { ...known, endpoints: found.endpoints, lacks: found.lacks && known.lacks } : found;
    });
    this.frontendAt = new Map(this.frontends.map((frontend) => [placeOf(frontend), frontend]));
    this.lostFrontends = [...planned.values()].filter((one) => !this.frontendAt.has(placeOf(one)));
  }

  /** The emulated cluster, unless this node was imported. */
  get built(): Cluster | null {
    return this.dump === undefined ? this.cluster.built : null;
  }

  get peers(): NodeState[] {
    return this.cluster.nodes.filter((node) => node !== this);
  }

  /** Reports whether an int32 address is the node's. In IPVS mode, those of Services are on a dummy device. */
  owns(address: number): boolean {
    const isOnDevice = attachmentsIn(this.ns).some(
      ({ dev, addr }) => addr === address && dev.ops.kind !== "dummy",
    );
    return isOnDevice || address >>> 24 === 127;
  }

  /** Returns the remedy that restarts one of its daemons. An imported node runs none, and k3s has both in one process. */
  restart(unit: "kube-proxy" | "flanneld"): Remedy[] {
    if (this.dump !== undefined) return [];
    const k3s = this.k3sUnit();
    const remedy = restoration(step("daemon", this.name, k3s ?? unit, `systemctl restart ${k3s ?? unit}`));
    return [k3s === null ? remedy : { ...remedy, disruption: `restarts k3s on ${this.name}` }];
  }

  /** Returns null unless the node has options of k3s. */
  private k3sUnit(): string | null {
    const { built, name } = this;
    if (built === null || !Object.values(built.nodeOf(name)?.config ?? {}).some(Boolean)) return null;
    return (built.settings.controlPlane ?? [built.nodes[0].name]).includes(name) ? "k3s" : "k3s-agent";
  }
}

export class ClusterState {
  readonly lab: Lab;
  /** The emulated cluster with its API objects. Dumps have none. */
  readonly built: Cluster | null;
  readonly nodes: readonly NodeState[];
  private readonly podsByAddress: ReadonlyMap<number, readonly Attachment[]>;

  constructor(lab: Lab, members: readonly ClusterNode[]) {
    this.lab = lab;
    this.built = builtCluster(lab);
    this.nodes = members.map((member) => new NodeState(this, member));
    this.podsByAddress = Map.groupBy(
      this.nodes.flatMap(({ pods }) => pods),
      ({ addr }) => addr,
    );
  }

  node(name: string): NodeState | undefined {
    return this.nodes.find((node) => node.name === name);
  }

  /** Returns the node whose pod subnet has an address. */
  nodeWith(address: number): NodeState | undefined {
    return this.nodes.find(({ subnet }) => subnet !== undefined && contains(subnet, address));
  }

  podWith(address: number): Attachment | undefined {
    return this.podsByAddress.get(address)?.[0];
  }

  /** Returns the hops at which a node handled the packet itself, not only a tunnel's packet around it. */
  visits({ hops }: Journey): { hop: Hop; node: NodeState }[] {
    return hops.flatMap((hop) => {
      const node = hop.netns === "host" && transitOf(hop) === undefined ? this.node(hop.machine) : undefined;
      return node === undefined ? [] : [{ hop, node }];
    });
  }

  /** Returns the prefixes of all pods: the one that pods have a route for, or else those of the nodes. */
  podNetworks(): string[] {
    for (const pod of this.nodes.flatMap(({ pods }) => pods))
      for (const { dst: addr, prefixLen, gateway } of routeDump(pod.dev.ns))
        if (gateway !== 0 && prefixLen > 0 && contains({ addr, prefixLen }, pod.addr))
          return [subnetText({ addr, prefixLen })];
    return this.nodes.flatMap(({ subnet }) => (subnet === undefined ? [] : subnetText(subnet)));
  }
}

/** Names a pod as traces do, or by its address if a dump has no name for it. */
export const podText = ({ machine, dev: { ns }, addr }: Attachment): string =>
  ns.name.startsWith("pod-")
    ? placeText({ machine, netns: ns.name })
    : `the pod ${formatIp4(addr)} on ${machine}`;

/** Formats a frontend, such as `10.96.0.20:80/tcp` or `node port 30080/tcp`. */
export const frontendText = ({ address, port, protocol }: Frontend): string =>
  `${address === 0 ? "node port " : `${formatIp4(address)}:`}${port}/${protoName(protocol)}`;

/** Names the Service of a frontend, after an article. */
export const serviceText = (frontend: Frontend): string =>
  frontend.service === "" ? `Service at ${frontendText(frontend)}` : `Service ${frontend.service}`;
