/** A node of a cluster: kubelet, flanneld and kube-proxy on one machine. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { moduleLoad } from "../../engine/ctl/module.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { randomIdentity } from "../../engine/drivers/wireguard/noise.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import type { ImageTable } from "../../host/images/images.ts";
import type { Machine } from "../../host/machine.ts";
import type { Process } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import type { Prng } from "../../util/prng.ts";
import { Feed, type Snapshot } from "../api/feed.ts";
import { containersOf, hostPortsOf, type Pod } from "../api/pod.ts";
import { type ClusterSettings, cidrText, DNS_IMAGE, DNS_OFFSET } from "../api/settings.ts";
import type { Store } from "../api/store.ts";
import { sysctlsOf } from "../api/sysctls.ts";
import { clusterTimer } from "../api/timers.ts";
import type { Exposure } from "../control/exposure.ts";
import { hasPortConflict } from "../control/workloads.ts";
import { IPVS_MODULES, IPVS_SYSCTLS } from "../proxy/ipvs/proxier.ts";
import type { NftParser } from "../proxy/nftables.ts";
import { KubeProxy } from "../proxy/proxy.ts";
import type { ServiceState } from "../proxy/service-ports.ts";
import { PodNetwork, randomMac } from "./cni.ts";
import { PodContainer, type PodShell } from "./container.ts";
import { clusterDns } from "./dns.ts";
import {
  type Backend,
  FLANNEL_RESYNC_NS,
  type Lease,
  lacksFlannelRules,
  NODE_PREFIX_LEN,
  restoreFlannelRules,
  VXLAN,
  writeFlannelRules,
} from "./flannel.ts";
import { WIREGUARD } from "./flannel-wireguard.ts";
import { imageOf } from "./image.ts";
import { isIngressPod } from "./ingress-controller.ts";
import type { K3sConfig } from "./k3s-config.ts";
import { PolicyFirewall } from "./policy-firewall.ts";
import { serveProxyMode } from "./proxy-mode.ts";
import { isServiceLb, syncServiceLb } from "./service-lb.ts";
import {
  type Assignment,
  copyStates,
  isSameAssignments,
  isSameStatus,
  type NetworkState,
  type NodeStatus,
} from "./snapshots.ts";
import { type RuleKeeper, Upkeep } from "./upkeep.ts";

/** The time that the user has to delete the device of an earlier backend, before a note names it. */
const LEFTOVER_NOTE_NS = 5 * SEC;

/** The cluster, as its nodes see it. */
export interface NodeContext {
  readonly settings: ClusterSettings;
  readonly store: Store;
  readonly images: ImageTable;
  readonly shell: PodShell | null;
  readonly exposure: Exposure;
  readonly nftParser: NftParser;
  /** False until the lab may send its first packets. */
  readonly isConnected: boolean;
  /** Asks for a synchronization of the cluster. */
  changed(): void;
}

export interface NodeOptions {
  /** The address that flannel announces, as an int32. Default: the node's own. */
  readonly publicIp?: number;
  /** The device of flannel and of the node's address. Default: that of the default route. */
  readonly interface?: string | undefined;
  /** The sysctls that the lab file sets, which the node leaves alone. */
  readonly ownSysctls: readonly string[];
}

const FIRST_POD = 2;
const LAST_POD = 254;
/** The assumed time to start a replacement whose image is present. */
const POD_START_NS = SEC;

/** The prerequisites of kubeadm, and the settings of kube-proxy. */
const SYSCTLS = {
  "net.ipv4.ip_forward": "1",
  "net.bridge.bridge-nf-call-iptables": "1",
  "net.netfilter.nf_conntrack_tcp_timeout_established": "86400",
  "net.netfilter.nf_conntrack_tcp_timeout_close_wait": "3600",
  // 32,768 for each core, and at least this.
  "net.netfilter.nf_conntrack_max": "131072",
};

/** Like kubelet and flanneld, prefers the interface of the default route. */
function uplinkOf({ hostNs }: Machine): NetDevice {
  const dev = routeDump(hostNs).find(({ prefixLen }) => prefixLen === 0)?.dev;
  return dev != null && addressesOf(dev).length > 0
    ? dev
    : hostNs.devices().find(({ ops }) => ops.kind === "nic")!;
}

const isDnsPod = ({ namespace, spec }: Pod): boolean =>
  namespace === "kube-system" && spec.containers[0].image === DNS_IMAGE;

export class KubeNode {
  readonly machine: Machine;
  readonly name: string;
  /** The InternalIP, as an int32. */
  address: number;
  /** The address at which other nodes call it, as an int32. */
  publicAddress: number;
  /** True once etcd has recorded its InternalIP, which then cannot change. */
  isEtcdMember = false;
  /** An agent's new `server`. It calls no other address until that one has answered and named the servers. */
  untriedServer: K3sConfig["server"];
  /** The NIC that its traffic leaves through. */
  nic!: NetDevice;
  lease: Lease;
  /** The pods that the control plane has for it, and its reports to the control plane. */
  readonly assignments: Feed<readonly Assignment[]>;
  readonly status: Feed<NodeStatus>;
  /** The latest snapshots that have reached kubelet and kube-proxy. A power failure erases them. */
  knownPods: Snapshot<readonly Assignment[]> | null = null;
  knownNetwork: Snapshot<NetworkState> | null = null;
  /** False while the control plane counts its lease as expired. */
  isReady = true;
  /** False from a power failure until the node has been set up again. */
  isUp = false;
  proxy!: KubeProxy;
  /** Null unless the cluster enforces network policies. */
  firewall: PolicyFirewall | null = null;
  readonly sandboxes = new Map<Pod, readonly PodContainer[]>();
  readonly upkeep = new Upkeep(this.ruleKeepers());
  private readonly context: NodeContext;
  readonly options: NodeOptions;
  /** Why the latest start of k3s has failed; null if it has not. After a failed restart, the node is still up. */
  startError: string | null = null;
  /** The options of k3s at its latest start, which override those of the lab file. */
  config: K3sConfig = {};
  /** The address of flannel's interface, as an int32. */
  flannelAddress: number;
  private readonly prng: Prng;
  private modeServer: Process | null = null;
  private network!: PodNetwork;
  /** The leases that flanneld has applied, by subnet. */
  private readonly peers = new Map<number, Lease>();
  private backend: Backend;
  /** flanneld has exited before it wrote subnet.env, without which the CNI plugin sets up no pod. */
  private lacksVxlan = false;
  /** The times at which kubelet starts a replacement, and kills a deleted pod. */
  private readonly startTimes = new WeakMap<Pod, number>();
  private readonly killTimes = new WeakMap<Pod, number>();
  private lastPod = FIRST_POD - 1;

  constructor(context: NodeContext, machine: Machine, subnet: number, options: NodeOptions, prng: Prng) {
    this.context = context;
    this.machine = machine;
    this.name = machine.name;
    this.options = options;
    this.prng = prng;
    this.address = addressesOf(this.uplink()!)[0].local;
    this.flannelAddress = this.address;
    this.publicAddress = options.publicIp ?? this.address;
    this.backend = context.settings.flannel === "wireguard" ? WIREGUARD : VXLAN;
    const identity = this.backend === WIREGUARD ? randomIdentity(prng.stream("wireguard")) : null;
    this.lease = { subnet, publicIp: this.publicAddress, mac: randomMac(prng), identity };
    this.assignments = new Feed(machine.kernel.sim, isSameAssignments);
    this.status = new Feed(machine.kernel.sim, isSameStatus);
  }

  get isRunning(): boolean {
    return this.isUp && !this.machine.isFrozen;
  }

  /** The int32 address of its etcd. k3s takes the InternalIP, for which a lab file's `public-ip` stands until an option sets it. */
  get peerAddress(): number {
    const isSet = (this.config.nodeIp ?? this.config.interface) !== undefined;
    return isSet ? this.address : (this.options.publicIp ?? this.address);
  }

  /** Its zone and the Services, as far as it knows. */
  get zone(): string | undefined {
    return this.knownNetwork?.value.zones.get(this.name);
  }

  get services(): readonly ServiceState[] {
    return this.knownNetwork?.value.services ?? [];
  }

  /** Returns flannel's interface, or undefined if the user has deleted it. */
  uplink(config = this.config): NetDevice | undefined {
    const name = config.interface ?? this.options.interface;
    return name === undefined ? uplinkOf(this.machine) : this.machine.hostNs.device(name);
  }

  /** Returns why k3s cannot start with these options, or null. */
  configProblem(config: K3sConfig): string | null {
    const { interface: name, nodeIp } = config;
    const { hostNs } = this.machine;
    const dev = this.uplink(config);
    if (name !== undefined && (dev === undefined || addressesOf(dev).length === 0))
      return `flannel-iface: ${this.name} has no interface \`${name}\` with an IPv4 address`;
    const address = nodeIp ?? (dev && addressesOf(dev).at(0)?.local) ?? this.address;
    if (this.isEtcdMember && address !== this.address)
      return `etcd knows ${this.name} at ${formatIp4(this.address)}, so it is no member at ${formatIp4(address)}; set \`node-ip: ${formatIp4(this.address)}\``;
    if (
      nodeIp === undefined ||
      hostNs.devices().some((one) => addressesOf(one).some(({ local }) => local === nodeIp))
    )
      return null;
    return `node-ip: ${this.name} does not have the address ${formatIp4(nodeIp)}; for an address of a gateway, use node-external-ip`;
  }

  /** Takes the addresses from options without a problem, and the backend from the cluster. Start flannel next. */
  configure(config: K3sConfig): void {
    const { machine, context, address } = this;
    const { server } = config;
    if (server?.address !== this.config.server?.address || server?.port !== this.config.server?.port)
      this.untriedServer = server;
    this.isEtcdMember ||= config.startsEtcd === true;
    this.config = config;
    const dev = this.uplink();
    this.flannelAddress = (dev && addressesOf(dev).at(0)?.local) ?? this.flannelAddress;
    this.address = config.nodeIp ?? this.flannelAddress;
    this.publicAddress = config.advertiseAddress ?? this.options.publicIp ?? this.address;
    this.switchBackend(context.settings.flannel === "wireguard" ? WIREGUARD : VXLAN);
    if (!this.isUp || this.address === address) return;
    this.stopProxy();
    this.proxy = new KubeProxy(machine, this, context.settings, context.nftParser);
    for (const pod of this.sandboxes.keys()) if (pod.spec.hostNetwork) pod.address = this.address;
  }

  /** Like flannel, leaves the device of the earlier backend alone. */
  private switchBackend(backend: Backend): void {
    if (backend === this.backend) return;
    const { device } = this.backend;
    const { kernel, hostNs } = this.machine;
    if (this.backend === VXLAN)
      clusterTimer(kernel.sim, LEFTOVER_NOTE_NS, () => {
        if (this.backend !== VXLAN && this.machine.kernel === kernel && hostNs.device(device) !== undefined)
          kernel.notes.add(
            `${this.name} keeps sending through ${device} after the change of the backend, until a reboot or \`ip link del ${device}\``,
          );
      });
    this.backend = backend;
    const identity = backend === WIREGUARD ? randomIdentity(this.prng.stream("wireguard")) : null;
    this.lease = { ...this.lease, identity };
  }

  /** Sets up a kernel that has just booted. */
  boot(): void {
    const { machine, context } = this;
    const { settings } = context;
    moduleLoad(machine.kernel, "br_netfilter");
    this.setSysctls(SYSCTLS);
    if (settings.proxy === "iptables") this.setSysctls({ "net.ipv4.conf.all.route_localnet": "1" });
    this.upkeep.watch(machine.hostNs, settings.proxy === "ipvs");
    this.network = new PodNetwork(machine.hostNs, this.lease.subnet, settings.pods, this.prng);
    this.proxy = new KubeProxy(machine, this, settings, context.nftParser);
    if (settings.networkPolicy) this.firewall = new PolicyFirewall(machine.hostNs);
    const uplink = this.uplink();
    this.nic = uplink === undefined || uplink.ops.kind === "wireguard" ? uplinkOf(machine) : uplink;
    this.isUp = true;
    this.modeServer = null;
    this.startFlannel();
    this.network.bridge();
  }

  private setSysctls(values: Readonly<Record<string, string>>): void {
    const own = this.options.ownSysctls.map((name) =>
      name.replace(/^net\.(?=nf_conntrack_max$)/, "net.netfilter."),
    );
    for (const [name, value] of Object.entries(values))
      if (!own.includes(name)) this.machine.hostNs.sysctl.set(name, value);
  }

  /** Starts flanneld, which announces `publicIp` if it is given. The next synchronization adds all peers again. */
  startFlannel(publicIp: number | null = null): void {
    const { pods } = this.context.settings;
    const dev = this.uplink();
    if (dev === undefined) {
      this.machine.kernel.notes.add(`flanneld on ${this.name} cannot start: its interface does not exist`);
      return;
    }
    this.lacksVxlan = this.backend === VXLAN && !this.machine.kernel.modules.request("vxlan");
    if (this.lacksVxlan) {
      this.machine.kernel.notes.add(
        `flanneld on ${this.name} cannot start: failed to create vxlan device: operation not supported`,
      );
      return;
    }
    const announced = publicIp ?? this.options.publicIp ?? this.flannelAddress;
    // A new lease would make the peers of a node behind NAT forget the endpoint that they have learnt.
    if (this.backend === VXLAN || announced !== this.lease.publicIp)
      this.lease = { ...this.lease, publicIp: announced };
    this.network.mtu = this.backend.start({ dev, address: this.flannelAddress }, this.lease, pods);
    this.upkeep.own(() => writeFlannelRules(dev.ns, ...this.podPrefixes()));
    this.peers.clear();
  }

  private podPrefixes(): [all: string, own: string] {
    return [cidrText(this.context.settings.pods), formatCidr(this.lease.subnet, NODE_PREFIX_LEN)];
  }

  /** A frozen node repairs nothing, and tries again one period later. */
  private ruleKeepers(): RuleKeeper[] {
    const isFlannelDue = (): boolean =>
      this.isUp &&
      !this.lacksVxlan &&
      this.machine.activeUnits.get("flanneld") !== false &&
      this.uplink() !== undefined &&
      lacksFlannelRules(this.machine.hostNs, ...this.podPrefixes());
    return [
      {
        program: "flanneld",
        repairsWithinNs: () => (isFlannelDue() ? FLANNEL_RESYNC_NS : null),
        repair: () => {
          if (this.isRunning) restoreFlannelRules(this.machine.hostNs, ...this.podPrefixes());
        },
      },
      {
        program: "kube-proxy",
        repairsWithinNs: () => (this.isUp ? this.proxy.repairsWithinNs() : null),
        repair: () => {
          if (this.isRunning) this.proxy.repair();
        },
      },
    ];
  }

  /** Forgets the pods' namespaces, just before the machine loses power. The cluster still believes that they run. */
  powerOff(): void {
    this.isUp = false;
    this.knownPods = null;
    this.knownNetwork = null;
    for (const [pod, containers] of this.sandboxes) {
      pod.containers = copyStates(pod.containers);
      pod.ns = null;
      for (const container of containers) container.kill();
    }
    this.sandboxes.clear();
  }

  /** Programs the kernel with what the node knows. */
  syncNetwork(): void {
    if (this.knownNetwork === null) return;
    const { leases, policies } = this.knownNetwork.value;
    const { machine, peers } = this;
    syncServiceLb(this.sandboxes.keys(), this.context.store, this.address);
    if (machine.activeUnits.get("flanneld") !== false)
      for (const lease of leases) {
        if (lease.subnet === this.lease.subnet || peers.get(lease.subnet) === lease) continue;
        // flannel ignores the nodes that use another backend.
        if ((lease.identity === null) !== (this.lease.identity === null)) continue;
        this.backend.addPeer(machine.hostNs, lease, !this.context.isConnected);
        peers.set(lease.subnet, lease);
      }
    this.upkeep.own(() => {
      if (machine.activeUnits.get("kube-proxy") !== false) this.syncProxy();
      this.firewall?.sync([...this.sandboxes.keys()], policies);
    });
  }

  private syncProxy(): void {
    if (this.context.settings.proxy === "ipvs" && !this.proxy.isRunning && !this.prepareIpvs()) return;
    this.proxy.sync(this.services);
    if (this.modeServer?.exitStatus !== null)
      this.modeServer = serveProxyMode(this.machine, this.context.settings.proxy);
  }

  /** Returns false if kube-proxy cannot start. */
  private prepareIpvs(): boolean {
    const { modules, notes } = this.machine.kernel;
    const missing = IPVS_MODULES.find((name) => !modules.request(name));
    if (missing === undefined) this.setSysctls(IPVS_SYSCTLS);
    else notes.add(`kube-proxy on ${this.name} cannot start: IPVS mode needs the module ${missing}`);
    return missing === undefined;
  }

  stopProxy(): void {
    this.proxy.stop();
    this.modeServer?.kill(SIGNALS.KILL);
  }

  /** Starts and stops the containers of the pods that kubelet knows. The result has the containers themselves. */
  syncPods(): NodeStatus {
    const known = this.knownPods?.value ?? [];
    const ended: Pod[] = [];
    for (const pod of this.sandboxes.keys())
      if (!known.some((one) => one.pod === pod)) this.removeSandbox(pod);
    for (const { pod, graceNs } of known)
      if (graceNs === null) this.startPod(pod);
      else if (this.stopPod(pod, graceNs)) ended.push(pod);
    return { lease: this.lease, running: [...this.sandboxes], ended };
  }

  /** Reports whether `delayNs` have passed since the first call for a pod, and synchronizes again when they have. */
  private hasWaited(times: WeakMap<Pod, number>, pod: Pod, delayNs: number): boolean {
    const { sim } = this.machine.kernel;
    if (sim.now + delayNs < (times.get(pod) ?? Infinity)) {
      times.set(pod, sim.now + delayNs);
      clusterTimer(sim, delayNs, () => (pod.isCreating || this.sandboxes.has(pod)) && this.context.changed());
    }
    return sim.now >= times.get(pod)!;
  }

  private startPod(pod: Pod): void {
    if (this.sandboxes.has(pod) || pod.phase === "Succeeded" || pod.phase === "Failed") return;
    // The lab's DaemonSets bypass the scheduler, which keeps such a pod Pending.
    if (
      pod.owner.startsWith("DaemonSet/") &&
      hasPortConflict(hostPortsOf(pod.spec), [...this.sandboxes.keys()])
    ) {
      pod.isCreating = false;
      return;
    }
    if (this.lacksVxlan && !pod.spec.hostNetwork) {
      pod.isCreating = true;
      pod.containers = [];
      pod.address = null;
      return;
    }
    if (pod.isCreating && !this.hasWaited(this.startTimes, pod, POD_START_NS)) return;
    pod.isCreating = false;
    this.addSandbox(pod);
  }

  /** Returns true once the pod has ended. */
  private stopPod(pod: Pod, graceNs: number): boolean {
    const containers = this.sandboxes.get(pod) ?? [];
    for (const container of containers) container.stop();
    const isInUse = pod.isStaleEndpoint || containers.some(({ isRunning }) => isRunning);
    if (isInUse && !this.hasWaited(this.killTimes, pod, graceNs)) return false;
    this.removeSandbox(pod);
    return true;
  }

  /**
   * Like the plugin host-local, continues after the last address. The built-in pods take the highest ones, so that the
   * addresses of the user's pods start at .2.
   */
  private allocate(pod: Pod): number | null {
    const used = new Set([...this.sandboxes.keys()].map(({ address }) => address));
    const isBuiltIn =
      isDnsPod(pod) || isServiceLb(pod) || (this.context.settings.ingress !== undefined && isIngressPod(pod));
    const count = LAST_POD - FIRST_POD + 1;
    for (let i = 0; i < count; i++) {
      const last = isBuiltIn ? LAST_POD - i : FIRST_POD + ((this.lastPod + 1 - FIRST_POD + i) % count);
      if (used.has(this.lease.subnet + last)) continue;
      if (!isBuiltIn) this.lastPod = last;
      return this.lease.subnet + last;
    }
    return null;
  }

  private addSandbox(pod: Pod): void {
    const { machine } = this;
    pod.address = pod.spec.hostNetwork ? this.address : this.allocate(pod);
    if (pod.address === null) return;
    pod.ns = pod.spec.hostNetwork
      ? machine.hostNs
      : this.network.addPod(`pod-${pod.labName}`, pod.address, hostPortsOf(pod.spec));
    if (!pod.spec.hostNetwork) pod.ns.aliases = [pod.labName, pod.workloadName];
    for (const { name, value } of sysctlsOf(pod.spec).applied) pod.ns.sysctl.set(name, value);
    this.startContainers(pod);
  }

  private startContainers(pod: Pod): void {
    const { machine, context } = this;
    const host = {
      pod,
      machine,
      store: context.store,
      exposure: context.exposure,
      clusterDns: context.settings.services.addr + DNS_OFFSET,
      get shell() {
        return context.shell;
      },
      onChange: () => context.changed(),
    };
    const containers = containersOf(pod.spec).map((spec) => {
      const image = imageOf(spec, context.images, machine.kernel.notes);
      const builtIn = isDnsPod(pod) ? clusterDns(() => this.services) : null;
      return new PodContainer(host, spec, image, builtIn);
    });
    this.sandboxes.set(pod, containers);
    for (const container of containers) container.start();
  }

  private removeSandbox(pod: Pod): void {
    for (const container of this.sandboxes.get(pod) ?? []) container.kill();
    if (pod.ns !== null && pod.ns !== this.machine.hostNs) this.network.removePod(pod.ns);
    pod.ns = null;
    this.sandboxes.delete(pod);
  }
}
