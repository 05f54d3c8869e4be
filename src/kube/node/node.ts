/** A node of a cluster: kubelet, flanneld and kube-proxy on one machine. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { moduleLoad } from "../../engine/ctl/module.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import type { ImageTable } from "../../host/images/images.ts";
import type { Machine } from "../../host/machine.ts";
import type { Process } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import type { Prng } from "../../util/prng.ts";
import { containersOf, hostPortsOf, type Pod } from "../api/pod.ts";
import { type ClusterSettings, DNS_IMAGE, DNS_OFFSET } from "../api/settings.ts";
import type { Store } from "../api/store.ts";
import type { NftParser } from "../proxy/nftables.ts";
import { KubeProxy } from "../proxy/proxy.ts";
import type { ServiceState } from "../proxy/service-ports.ts";
import { PodNetwork, randomMac } from "./cni.ts";
import { PodContainer, type PodShell } from "./container.ts";
import { clusterDns } from "./dns.ts";
import { addPeer, type Lease, startFlannel } from "./flannel.ts";
import { imageOf } from "./image.ts";
import { isIngressPod, syncServiceLb } from "./ingress-controller.ts";
import { PolicyFirewall } from "./policy-firewall.ts";
import type { ProbePorts } from "./prober.ts";
import { serveProxyMode } from "./proxy-mode.ts";

/** The cluster, as its nodes see it. */
export interface NodeContext {
  readonly settings: ClusterSettings;
  readonly store: Store;
  readonly probePorts: ProbePorts;
  readonly images: ImageTable;
  readonly shell: PodShell | null;
  readonly nftParser: NftParser;
  readonly services: readonly ServiceState[];
  /** Asks for a synchronization of the cluster. */
  changed(): void;
}

export interface NodeOptions {
  /** The address that flannel announces, as an int32. Default: the node's own. */
  readonly publicIp?: number;
  /** The sysctls that the lab file sets, which the node leaves alone. */
  readonly ownSysctls: readonly string[];
}

const FIRST_POD = 2;
const LAST_POD = 254;

/** The prerequisites of kubeadm, and the settings of kube-proxy. */
const SYSCTLS = {
  "net.ipv4.ip_forward": "1",
  "net.bridge.bridge-nf-call-iptables": "1",
  "net.netfilter.nf_conntrack_tcp_timeout_established": "86400",
  "net.netfilter.nf_conntrack_tcp_timeout_close_wait": "3600",
};

/** Like kubelet and flanneld, prefers the interface of the default route. */
function uplinkOf({ hostNs }: Machine): NetDevice {
  const dev = routeDump(hostNs).find(({ prefixLen }) => prefixLen === 0)?.dev;
  return dev != null && addressesOf(dev).length > 0 ? dev : hostNs.device("eth0")!;
}

const isDnsPod = ({ namespace, spec }: Pod): boolean =>
  namespace === "kube-system" && spec.containers[0].image === DNS_IMAGE;

export class KubeNode {
  readonly machine: Machine;
  readonly name: string;
  /** The InternalIP, as an int32. */
  readonly address: number;
  lease: Lease;
  /** False once the node has been off for so long that its pods count as lost. */
  isReady = true;
  /** False from a power failure until the node has been set up again. */
  isUp = false;
  proxy!: KubeProxy;
  /** Null unless the cluster enforces network policies. */
  firewall: PolicyFirewall | null = null;
  readonly sandboxes = new Map<Pod, readonly PodContainer[]>();
  private readonly context: NodeContext;
  private readonly options: NodeOptions;
  private readonly prng: Prng;
  private modeServer: Process | null = null;
  private network!: PodNetwork;
  /** The leases that flanneld has applied, by subnet. */
  private readonly peers = new Map<number, Lease>();
  private lastPod = FIRST_POD - 1;

  constructor(context: NodeContext, machine: Machine, subnet: number, options: NodeOptions, prng: Prng) {
    this.context = context;
    this.machine = machine;
    this.name = machine.name;
    this.options = options;
    this.prng = prng;
    this.address = addressesOf(uplinkOf(machine))[0].local;
    this.lease = { subnet, publicIp: options.publicIp ?? this.address, mac: randomMac(prng) };
  }

  /** Sets up a kernel that has just booted. */
  boot(): void {
    const { machine, context, options } = this;
    const { settings } = context;
    moduleLoad(machine.kernel, "br_netfilter");
    const loopback = settings.proxy === "iptables" ? { "net.ipv4.conf.all.route_localnet": "1" } : {};
    for (const [name, value] of Object.entries({ ...SYSCTLS, ...loopback }))
      if (!options.ownSysctls.includes(name)) machine.hostNs.sysctl.set(name, value);
    this.network = new PodNetwork(machine.hostNs, this.lease.subnet, settings.pods, this.prng);
    this.proxy = new KubeProxy(machine, this, settings, context.nftParser);
    if (settings.networkPolicy) this.firewall = new PolicyFirewall(machine.hostNs);
    this.isReady = true;
    this.isUp = true;
    this.modeServer = null;
    this.startFlannel();
    this.network.bridge();
  }

  /** Starts flanneld, which announces `publicIp` if it is given. The next synchronization adds all peers again. */
  startFlannel(publicIp: number | null = null): void {
    this.lease = { ...this.lease, publicIp: publicIp ?? this.options.publicIp ?? this.address };
    this.network.mtu = startFlannel(
      { dev: uplinkOf(this.machine), address: this.address },
      this.lease,
      this.context.settings.pods,
    );
    this.peers.clear();
  }

  /** Forgets the pods' namespaces, just before the machine loses power. The cluster still believes that they run. */
  powerOff(): void {
    this.isUp = false;
    for (const [pod, containers] of this.sandboxes) {
      pod.containers = containers.map(({ state, readySinceNs }) => ({ state, readySinceNs }));
      pod.ns = null;
      for (const container of containers) container.kill();
    }
    this.sandboxes.clear();
  }

  syncNetwork(leases: readonly Lease[]): void {
    const { machine, peers } = this;
    if (this.context.settings.ingress !== undefined) syncServiceLb(this.sandboxes.keys(), this.context.store);
    if (machine.activeUnits.get("flanneld") !== false)
      for (const lease of leases) {
        if (lease === this.lease || peers.get(lease.subnet) === lease) continue;
        addPeer(machine.hostNs, lease);
        peers.set(lease.subnet, lease);
      }
    if (machine.activeUnits.get("kube-proxy") === false) return;
    this.proxy.sync(this.context.services);
    if (this.modeServer?.exitStatus !== null)
      this.modeServer = serveProxyMode(machine, this.context.settings.proxy);
  }

  stopProxy(): void {
    this.proxy.stop();
    this.modeServer?.kill(SIGNALS.KILL);
  }

  /** Starts and stops the containers of the node's pods. Returns the terminating pods that have ended. */
  syncPods(pods: readonly Pod[]): Pod[] {
    const now = this.machine.kernel.sim.now;
    for (const pod of this.sandboxes.keys()) if (!pods.includes(pod)) this.removeSandbox(pod);
    return pods.filter((pod) => {
      const containers = this.sandboxes.get(pod);
      if (pod.deadlineNs === null) {
        if (
          containers === undefined &&
          !pod.isCreating &&
          pod.phase !== "Succeeded" &&
          pod.phase !== "Failed"
        )
          this.addSandbox(pod);
        return false;
      }
      for (const container of containers ?? []) container.stop();
      if (now < pod.deadlineNs && (pod.isStaleEndpoint || containers?.some(({ isRunning }) => isRunning)))
        return false;
      this.removeSandbox(pod);
      return true;
    });
  }

  /**
   * Like the plugin host-local, continues after the last address. The built-in pods take the highest ones, so that the
   * addresses of the user's pods start at .2.
   */
  private allocate(pod: Pod): number | null {
    const used = new Set([...this.sandboxes.keys()].map(({ address }) => address));
    const isBuiltIn = isDnsPod(pod) || (this.context.settings.ingress !== undefined && isIngressPod(pod));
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
    pod.isLost = false;
    this.startContainers(pod);
  }

  private startContainers(pod: Pod): void {
    const { machine, context } = this;
    const host = {
      pod,
      machine,
      store: context.store,
      probePorts: context.probePorts,
      clusterDns: context.settings.services.addr + DNS_OFFSET,
      get shell() {
        return context.shell;
      },
      onChange: () => context.changed(),
    };
    const containers = containersOf(pod.spec).map((spec) => {
      const image = imageOf(spec, context.images, machine.kernel.notes);
      const builtIn = isDnsPod(pod) ? clusterDns(() => context.services) : null;
      return new PodContainer(host, spec, image, builtIn);
    });
    pod.containers = containers;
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
