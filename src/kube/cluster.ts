/**
 * A cluster: its objects, its pods and its nodes. There is no API server and no control traffic. Each change runs the
 * controllers and reprograms the nodes at once.
 */

import type { Notes } from "../engine/core/notes.ts";
import { MS, SEC, type Sim } from "../engine/sim/sim.ts";
import { WaitQueue } from "../engine/sim/wait-queue.ts";
import { formatCidr, parseIp4 } from "../engine/wire/address.ts";
import type { ImageTable } from "../host/images/images.ts";
import type { Machine } from "../host/machine.ts";
import type { ProgramEvent } from "../host/program-event.ts";
import { after, Debounce } from "../host/timers.ts";
import { addToGroup, indexBy } from "../util/group-by.ts";
import type { Prng } from "../util/prng.ts";
import { KINDS, kindOf, labName, WORKLOAD_KINDS } from "./api/kinds.ts";
import { FieldError, sortedJson } from "./api/manifest.ts";
import { Pod } from "./api/pod.ts";
import type { KubeObject, Objects, Service, Workload } from "./api/schema.ts";
import { matches } from "./api/selector.ts";
import { type ClusterSettings, GRACE_SEC } from "./api/settings.ts";
import { isCore, Store } from "./api/store.ts";
import { endpointChanges } from "./control/endpoint-changes.ts";
import { candidatePods, slicesOf } from "./control/endpoints.ts";
import { Exposure } from "./control/exposure.ts";
import { isSelectable, resolvePolicies } from "./control/network-policy.ts";
import { notesOf } from "./control/notes.ts";
import { type PodControl, Rollout } from "./control/rollout.ts";
import { completeService } from "./control/services.ts";
import { systemObjects } from "./control/system-objects.ts";
import { allowsNode, completeWorkload, ownerName, podsOf, schedule } from "./control/workloads.ts";
import type { PodShell } from "./node/container.ts";
import { NODE_PREFIX_LEN } from "./node/flannel.ts";
import { ingressControllerObjects } from "./node/ingress-controller.ts";
import { KubeNode, type NodeContext, type NodeOptions } from "./node/node.ts";
import type { ProbePorts } from "./node/prober.ts";
import { ProxyCache } from "./proxy/cache.ts";
import type { NftParser } from "./proxy/nftables.ts";
import type { ServiceState } from "./proxy/service-ports.ts";

/** The default node-monitor-grace-period, and the default toleration of an unreachable node. */
export const NOT_READY_NS = 50 * SEC;
export const EVICTION_NS = 300 * SEC;
/** The changes that pods report within this time share one synchronization. */
const BATCH_NS = 20 * MS;
/** Assumed for rollouts: the time to start a pod whose image is present, and for a deletion to reach kube-proxy. */
const POD_START_NS = SEC;
const ENDPOINT_LAG_NS = 500 * MS;
/** flanneld reads this annotation of its Node when it starts. */
export const PUBLIC_IP_ANNOTATION = "flannel.alpha.coreos.com/public-ip-overwrite";

export interface ClusterOptions {
  readonly settings: ClusterSettings;
  readonly sim: Sim;
  readonly prng: Prng;
  readonly images: ImageTable;
  /** Receives the notes about what is not modelled. */
  readonly notes: Notes;
  readonly nftParser: NftParser;
}

const clusters = new WeakMap<Machine, Cluster>();

/** Returns the cluster that a machine is a node of, or null. */
export const clusterOf = (machine: Machine): Cluster | null => clusters.get(machine) ?? null;

export const isWorkload = (object: KubeObject): object is Workload =>
  KINDS.includes(kindOf(object)) && WORKLOAD_KINDS.some((kind) => kind === object.kind);

export class Cluster implements NodeContext {
  readonly settings: ClusterSettings;
  readonly images: ImageTable;
  readonly nftParser: NftParser;
  readonly sim: Sim;
  /** All objects except the pods. */
  readonly store = new Store();
  readonly exposure: Exposure;
  readonly nodes: KubeNode[] = [];
  pods: Pod[] = [];
  /** The Services with their endpoints, as of the last synchronization. */
  services: readonly ServiceState[] = [];
  shell: PodShell | null = null;
  readonly probePorts: ProbePorts = new Map();
  /** The latest `kubectl exec`, whose connections can start on another machine than the command. */
  lastExec: { readonly pod: Pod; readonly timeNs: number } | null = null;
  /** Woken after each synchronization. */
  readonly synced = new WaitQueue();
  /** The manifest that kubectl last applied to each stored object. */
  readonly lastApplied = new WeakMap<KubeObject, unknown>();
  /** The controller of each stored workload. */
  readonly rollouts = new WeakMap<KubeObject, Rollout>();
  private readonly prng: Prng;
  private readonly notes: ClusterOptions["notes"];
  /** The built-in Service kube-dns, until the user changes it. */
  private builtInDns: Service | undefined;
  private readonly batch: Debounce;
  private hasRolledOut = false;

  constructor({ settings, sim, prng, images, notes, nftParser }: ClusterOptions) {
    this.settings = settings;
    this.sim = sim;
    this.prng = prng;
    this.images = images;
    this.notes = notes;
    this.exposure = new Exposure(notes, this.store);
    this.nftParser = nftParser;
    this.batch = new Debounce(sim, BATCH_NS, () => this.sync());
  }

  nodeOf(name: string | null): KubeNode | undefined {
    return this.nodes.find((node) => node.name === name);
  }

  /** Adds a machine as the next node. The caller synchronizes after the last one. */
  join(machine: Machine, options: NodeOptions): void {
    const subnet = this.settings.pods.addr + (this.nodes.length << (32 - NODE_PREFIX_LEN));
    const node = new KubeNode(this, machine, subnet, options, this.prng.stream(`node/${machine.name}`));
    this.nodes.push(node);
    clusters.set(machine, this);
    node.boot();
    this.apply({ apiVersion: "v1", kind: "Node", metadata: { name: node.name } });
    if (this.nodes.length > 1) return;
    for (const object of systemObjects(this.settings, node.address)) this.apply(object);
    this.builtInDns = this.store.get("Service", "kube-system", "kube-dns");
  }

  /** Starts the ingress controller, if the settings have one. It needs all nodes, and the shell. */
  startIngress(): void {
    if (this.settings.ingress === undefined) return;
    for (const object of ingressControllerObjects(this.nodes.map(({ address }) => address)))
      this.apply(object);
    this.sync();
  }

  /** Called when a node's machine has booted again. */
  rejoin(node: KubeNode): void {
    if (!node.isReady) this.report({ kind: "node-up", source: "Kubernetes", subject: node.name });
    node.boot();
    this.restartFlannel(node);
  }

  restartFlannel(node: KubeNode): void {
    node.startFlannel(
      parseIp4(
        this.store.get("Node", undefined, node.name)?.metadata.annotations?.[PUBLIC_IP_ANNOTATION] ?? "",
      ),
    );
    this.sync();
  }

  /** Called just before a node loses power. Its pods stay endpoints until the cluster would notice. */
  powerOff(node: KubeNode): void {
    const { kernel } = node.machine;
    node.powerOff();
    this.exposure.watchPods(this.pods);
    const ifStillOff = (delayNs: number, act: (pod: Pod) => void): void =>
      void after(this.sim, delayNs, () => {
        if (node.machine.kernel !== kernel) return;
        if (node.isReady) this.report({ kind: "node-down", source: "Kubernetes", subject: node.name });
        node.isReady = false;
        for (const pod of this.pods) if (pod.nodeName === node.name) act(pod);
        this.sync();
      });
    ifStillOff(NOT_READY_NS, (pod) => {
      pod.isLost = true;
    });
    ifStillOff(NOT_READY_NS + EVICTION_NS, (pod) => {
      if (!pod.owner.startsWith("DaemonSet/")) this.deletePod(pod);
    });
  }

  /** Creates or replaces an object. It has its namespace, if its kind has one. Throws FieldError. Call `sync` next. */
  apply(object: KubeObject): "created" | "configured" | "unchanged" {
    const { namespace } = object.metadata;
    if (namespace !== undefined && this.store.get("Namespace", undefined, namespace) === undefined)
      throw new FieldError(
        "metadata.namespace",
        `namespaces "${namespace}" not found; apply a manifest of \`kind: Namespace\` first`,
      );
    if (isCore(object, "Service")) this.displaceBuiltInDns(object);
    const old = this.find(object);
    if (isCore(object, "Service")) {
      const ownerOf = (value: string | number): Service | undefined => {
        const owner = this.store.ownerOf(value);
        return owner === old ? undefined : owner;
      };
      completeService(object, old as Service, { range: this.settings.services, ownerOf, prng: this.prng });
    } else if (isCore(object, "Node")) this.completeNode(object);
    else if (isWorkload(object)) completeWorkload(object, old as Workload);
    if (isCore(object, "Pod")) this.applyPod(object);
    else this.store.put(object);
    if (isWorkload(object))
      this.rollouts.set(object, old === undefined ? new Rollout(this.podControl()) : this.rollouts.get(old)!);
    for (const note of notesOf(object, this.settings)) this.notes.add(note);
    if (old === undefined) return "created";
    this.lastApplied.set(object, this.lastApplied.get(old));
    return sortedJson(old) === sortedJson(object) ? "unchanged" : "configured";
  }

  /** Returns the stored version of an object. */
  find(object: KubeObject): KubeObject | undefined {
    return isCore(object, "Pod") ? this.podOf(object)?.object : this.store.find(object);
  }

  podOf({ metadata: { name, namespace } }: Pick<KubeObject, "metadata">): Pod | undefined {
    return this.pods.find((pod) => pod.name === name && pod.namespace === namespace);
  }

  /** Manifests from a cluster without kube-dns, or with another, may use its address or its name. */
  private displaceBuiltInDns({ metadata, spec }: Service): void {
    const dns = this.builtInDns;
    if (dns === undefined || this.store.find(dns) !== dns || !spec.clusterIP) return;
    const hasName = metadata.name === dns.metadata.name && metadata.namespace === dns.metadata.namespace;
    if (hasName === (spec.clusterIP === dns.spec.clusterIP)) return;
    this.store.delete(dns);
    this.notes.add(
      `the Service ${metadata.name} replaces the built-in kube-dns; pods still send their queries to ${dns.spec.clusterIP}`,
    );
  }

  private completeNode(object: Objects["Node"]): void {
    const { metadata, spec } = object;
    const node = this.nodeOf(metadata.name);
    if (node === undefined)
      throw new FieldError(
        "metadata.name",
        "no such node: give a machine of the lab file the key `kubernetes: true`",
      );
    const podCIDR = formatCidr(node.lease.subnet, NODE_PREFIX_LEN);
    if ((spec?.podCIDR ?? podCIDR) !== podCIDR)
      this.notes.add(
        `not modelled: the podCIDR of the Node ${node.name}; it keeps ${podCIDR}, by its place in the lab file`,
      );
    object.spec = { ...spec, podCIDR };
    const standard = {
      "kubernetes.io/arch": "amd64",
      "kubernetes.io/hostname": node.name,
      "kubernetes.io/os": "linux",
    };
    metadata.labels = { ...standard, ...metadata.labels };
  }

  private applyPod(object: Objects["Pod"]): void {
    const pod = this.podOf(object);
    const scheduled = ({ spec }: Objects["Pod"]): string => sortedJson({ nodeName: pod?.nodeName, ...spec });
    if (pod === undefined) this.pods.push(new Pod(object, ""));
    else if (scheduled(object) === scheduled(pod.object)) pod.object = object;
    else throw new FieldError("spec", "a pod cannot change in a lab: delete it first");
    if (!pod?.owner) return;
    // A workload releases a pod that its selector no longer matches.
    const [kind, name] = pod.owner.split("/");
    const workload = this.store.get(kind as (typeof WORKLOAD_KINDS)[number], pod.namespace, name);
    if (workload !== undefined && !matches(workload.spec.selector, object.metadata.labels)) pod.owner = "";
  }

  /** Deletes an object and what it owns. `graceSec` overrides a pod's own grace period. Call `sync` next. */
  delete(object: KubeObject, graceSec?: number): void {
    if (isCore(object, "Pod")) this.deletePod(this.podOf(object)!, graceSec);
    else this.store.delete(object);
    if (isWorkload(object)) for (const pod of podsOf(object, this.pods)) this.deletePod(pod);
    if (!isCore(object, "Namespace")) return;
    const inside = [...this.store.list(), ...this.pods.map((pod) => pod.object)];
    for (const other of inside) if (other.metadata.namespace === object.metadata.name) this.delete(other);
  }

  /** A pod without a grace period disappears at once, even if its node is off. */
  private deletePod(pod: Pod, graceSec = pod.spec.terminationGracePeriodSeconds ?? GRACE_SEC): void {
    pod.deadlineNs = Math.min(pod.deadlineNs ?? Infinity, this.sim.now + graceSec * SEC);
    if (graceSec === 0 || this.nodeOf(pod.nodeName) === undefined)
      this.pods = this.pods.filter((other) => other !== pod);
    else after(this.sim, graceSec * SEC, () => this.pods.includes(pod) && this.changed());
  }

  private podControl(): PodControl {
    return {
      sim: this.sim,
      prng: this.prng,
      syncAfter: (delayNs) => void after(this.sim, delayNs, () => this.changed()),
      create: (pod, isRollout) => {
        if (this.podOf(pod.object) !== undefined) return;
        this.pods.push(pod);
        pod.isCreating = isRollout;
        this.hasRolledOut ||= isRollout;
        this.startLater(pod);
      },
      remove: (pod, isRollout) => {
        pod.isReplaced = isRollout;
        pod.isStaleEndpoint = isRollout && pod.isReady;
        this.deletePod(pod);
        if (!isRollout) return;
        this.changed();
        after(this.sim, ENDPOINT_LAG_NS, () => {
          pod.isStaleEndpoint = false;
          this.changed();
        });
      },
    };
  }

  private startLater(pod: Pod): void {
    if (pod.isCreating && pod.nodeName !== null)
      after(this.sim, POD_START_NS, () => {
        pod.isCreating = false;
        this.changed();
      });
  }

  /** Returns the workloads and single pods that are starting or rolling out, and have not stalled. */
  inProgress(): string[] {
    const pods = this.pods.filter(({ isCreating, isReplaced, containers, nodeName }) => {
      const isBusy = isCreating || isReplaced || containers.some(({ isStarting }) => isStarting);
      const node = isBusy ? this.nodeOf(nodeName) : undefined;
      return node?.isUp && !node.machine.isFrozen;
    });
    const waiting = WORKLOAD_KINDS.flatMap((kind) => this.store.list(kind)).filter(
      (one) => this.rollouts.get(one)!.isWaiting,
    );
    return [
      ...pods.map(({ namespace, owner, name }) => `${namespace}/${owner || name}`),
      ...waiting.map((workload) => `${workload.metadata.namespace}/${ownerName(workload)}`),
    ];
  }

  changed(): void {
    this.batch.trigger();
  }

  /** Runs the controllers, and then brings every running node up to date. */
  sync(): void {
    const running = this.nodes.filter(({ isUp, machine }) => isUp && !machine.isFrozen);
    this.runControllers();
    const byNode = indexBy(this.pods, ({ nodeName }) => nodeName);
    const starting = this.pods.filter(({ ns, owner }) => ns === null && owner !== "");
    const ended = new Set(running.flatMap((node) => node.syncPods(byNode.get(node.name) ?? [])));
    this.pods = this.pods.filter((pod) => !ended.has(pod));
    this.exposure.watchPods(this.pods);
    this.exposure.watchBalancers(running.map(({ machine }) => machine.hostNs));
    // Some pods are replaced only after they have ended.
    if (ended.size > 0) this.changed();
    // A controller may be waiting for a pod that is ready at once.
    if (this.hasRolledOut && starting.some(({ ns }) => ns !== null)) this.changed();
    const { services } = this;
    this.syncServices();
    if (this.nodes[0]?.machine.observer)
      for (const event of endpointChanges(services, this.services)) this.report(event);
    const policies = this.settings.networkPolicy
      ? resolvePolicies(this.store, this.pods.filter(isSelectable))
      : [];
    const leases = this.nodes.map(({ lease }) => lease);
    for (const node of running) {
      node.syncNetwork(leases);
      node.firewall?.sync([...node.sandboxes.keys()], policies);
    }
    for (const { machine } of this.nodes) if (machine.isFrozen) this.syncAfterPause(machine);
    this.synced.wake();
  }

  /** The control plane runs on no machine, so any node's observer will do. */
  private report(event: ProgramEvent): void {
    this.nodes[0].machine.observer?.event(event, "cluster");
  }

  /** A Service keeps its cache until it or its endpoints change. */
  private syncServices(): void {
    const candidatesOf = candidatePods(this.pods);
    const caches = new Map(this.services.map(({ service, cache }) => [labName(service), cache]));
    this.services = this.store.list("Service").map((service) => {
      const slices = slicesOf(service, this.store, candidatesOf(service.spec.selector));
      const version = JSON.stringify([service, slices]);
      const old = caches.get(labName(service));
      return { service, slices, cache: old?.covers(version) ? old : new ProxyCache(version) };
    });
  }

  /** A process on a paused machine runs when the machine resumes. */
  private syncAfterPause(machine: Machine): void {
    const cluster = this;
    // biome-ignore lint/correctness/useYield: a program is a coroutine even if it never blocks
    machine.spawn("kubelet", machine.hostNs, function* () {
      cluster.changed();
      return 0;
    });
  }

  private runControllers(): void {
    const nodes = this.nodes.map(({ name, isReady }) => ({
      name,
      isReady,
      labels: this.store.get("Node", undefined, name)?.metadata.labels ?? {},
    }));
    const byOwner = indexBy(this.pods, ({ owner }) => owner);
    for (const workload of this.store.list().filter(isWorkload)) {
      const own = podsOf(workload, byOwner.get(ownerName(workload)) ?? []);
      this.rollouts.get(workload)!.run(workload, own, nodes);
    }
    const byNode = indexBy(this.pods, ({ nodeName }) => nodeName);
    for (const pod of this.pods) {
      if (pod.nodeName === null) {
        pod.nodeName = pod.spec.nodeName || schedule(pod, nodes, byNode);
        addToGroup(byNode, pod.nodeName, pod);
        this.startLater(pod);
      }
      if (!nodes.some((node) => allowsNode(pod.spec, node)))
        this.notes.add(
          `no node matches the nodeName and nodeSelector of ${pod.owner || `Pod/${pod.name}`}, so it stays Pending`,
        );
    }
  }
}
