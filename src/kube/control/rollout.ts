/** The controller of one workload: it keeps its pods, and replaces them as its strategy says (pkg/controller). */

import { SEC, type Sim } from "../../engine/sim/sim.ts";
import { Prng } from "../../util/prng.ts";
import { sortedJson } from "../api/manifest.ts";
import { containersOf, Pod } from "../api/pod.ts";
import type { PodSpec, Workload } from "../api/schema.ts";
import type { Labels } from "../api/selector.ts";
import { allowsNode, type NodeView, ownerName } from "./workloads.ts";

/** The characters of generated names, which cannot spell words. */
const NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789";
const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

type Template = Workload["spec"]["template"];

/** One version of the template. In a Deployment it stands for a ReplicaSet, and has that many `replicas`. */
interface Revision {
  readonly hash: string;
  template: Template;
  replicas: number;
}

/** The cluster, as a controller sees it. */
export interface PodControl {
  readonly sim: Sim;
  readonly prng: Prng;
  create(pod: Pod): void;
  remove(pod: Pod): void;
  syncAfter(delayNs: number): void;
}

/** Resolves a number of pods, or a percentage of `total`. */
export const scaled = (amount: number | string, total: number, round: (n: number) => number): number =>
  typeof amount === "number" ? amount : round((Number.parseInt(amount, 10) * total) / 100);
const totalOf = (revisions: readonly Revision[]): number =>
  revisions.reduce((sum, { replicas }) => sum + replicas, 0);
const isLive = ({ isTerminating }: Pod): boolean => !isTerminating;

export class Rollout {
  /** True if the latest run found all pods up to date and available. */
  isComplete = false;
  /** The time of the latest new template or pod. */
  progressNs = 0;
  private readonly control: PodControl;
  private workload!: Workload;
  /** Oldest first. */
  private revisions: Revision[] = [];
  /** The revision of the last finished rollout, which the pods below a StatefulSet's partition keep. */
  private stable: Revision | undefined;
  isRolling = false;
  private desired = 0;
  /** The number of wanted pods that have been created once. Any further pod replaces another. */
  private filled = 0;
  private wanted = 0;
  /** The time at which the next ready pod outlasts `minReadySeconds`. */
  private dueNs = 0;

  constructor(control: PodControl) {
    this.control = control;
  }

  /** The template that `kubectl rollout undo` restores. */
  get previous(): Template | undefined {
    return this.revisions.at(-2)?.template;
  }

  /** True while a rollout waits for `minReadySeconds`. */
  get isWaiting(): boolean {
    return this.isRolling && this.dueNs > this.control.sim.now;
  }

  /** Creates and removes pods. `own` has those of the workload, terminating ones included. */
  run(workload: Workload, own: readonly Pod[], nodes: readonly NodeView[]): void {
    this.workload = workload;
    const { kind, spec } = workload;
    if (!spec.paused && this.revisions.at(-1)?.template !== spec.template) this.revise(spec.template);
    if (this.revisions.length === 0) return;
    const live = own.filter(isLive);
    const names =
      kind === "DaemonSet"
        ? nodes.filter((node) => allowsNode(spec.template.spec, node)).map(({ name }) => name)
        : null;
    const wanted = names?.length ?? spec.replicas!;
    this.wanted = wanted;
    this.filled = Math.min(this.filled, wanted);
    const outdated = kind === "ReplicaSet" ? 0 : live.filter((pod) => !this.isCurrent(pod)).length;
    if (outdated === 0 && live.length === wanted) {
      this.isRolling = false;
      this.stable = this.current;
    }
    this.isComplete =
      this.current.template === spec.template &&
      live.length === wanted &&
      outdated <= (spec.updateStrategy?.rollingUpdate?.partition ?? 0) &&
      live.every((pod) => this.isAvailable(pod));
    if (names !== null) this.runDaemonSet(own, names);
    else if (kind === "StatefulSet") this.runStatefulSet(own, wanted);
    else if (kind === "ReplicaSet") this.resize(this.current, live, wanted);
    else this.runDeployment(own, wanted);
  }

  private get current(): Revision {
    return this.revisions.at(-1)!;
  }

  private get hashLabel(): string {
    return this.workload.kind === "Deployment" ? "pod-template-hash" : "controller-revision-hash";
  }

  /** A stored template is replaced, and never changed in place. */
  private revise(template: Template): void {
    const hash = new Prng(0, sortedJson(template)).text(10, NAME_ALPHABET);
    const revision = this.revisions.find((other) => other.hash === hash) ?? { hash, template, replicas: 0 };
    revision.template = template;
    this.progressNs = this.control.sim.now;
    this.isRolling ||= this.revisions.length > 0 && revision !== this.current;
    this.revisions = [...this.revisions.filter((other) => other !== revision), revision];
    this.stable ??= revision;
  }

  private isCurrent({ object }: Pod): boolean {
    return object.metadata.labels?.[this.hashLabel] === this.current.hash;
  }

  /** Also asks for another run at the time when the answer changes. */
  private isAvailable(pod: Pod | undefined): boolean {
    if (pod === undefined || !pod.isReady || pod.isTerminating) return false;
    const { now } = this.control.sim;
    const dueNs = pod.readySinceNs + (this.workload.spec.minReadySeconds ?? 0) * SEC;
    if (dueNs > now && (this.dueNs <= now || dueNs < this.dueNs)) {
      this.dueNs = dueNs;
      this.control.syncAfter(dueNs - now);
    }
    return dueNs <= now;
  }

  /** `member` is the name of a StatefulSet's pod. */
  private create({ hash, template }: Revision, nodeName: string | null = null, member?: string): void {
    const { kind, metadata, spec } = this.workload;
    const prefix = `${metadata.name}-${kind === "Deployment" ? `${hash}-` : ""}`.slice(0, 58);
    const name = member ?? prefix + this.control.prng.text(5, NAME_ALPHABET);
    const [identity, label]: [Partial<PodSpec>, Labels] =
      member === undefined
        ? [{}, {}]
        : [{ hostname: name, subdomain: spec.serviceName }, { [POD_NAME_LABEL]: name }];
    const labels = { ...template.metadata?.labels, [this.hashLabel]: hash, ...label };
    const object = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { ...template.metadata, name, namespace: metadata.namespace, labels },
      spec: { ...template.spec, ...identity },
    };
    this.progressNs = this.control.sim.now;
    const isCreating = this.isRolling || this.filled >= this.wanted;
    this.filled++;
    this.control.create(Object.assign(new Pod(object, ownerName(this.workload)), { nodeName, isCreating }));
  }

  private remove(pod: Pod): void {
    if (!isLive(pod)) return;
    pod.isReplaced = this.isRolling;
    this.control.remove(pod);
  }

  /** Scaling down removes the pods that are not ready first, and then the newest. */
  private resize(revision: Revision, pods: readonly Pod[], count: number): void {
    for (const pod of pods.toSorted((a, b) => Number(b.isReady) - Number(a.isReady)).slice(count))
      this.remove(pod);
    for (let i = pods.length; i < count; i++) this.create(revision);
  }

  private runDeployment(own: readonly Pod[], wanted: number): void {
    const { current, revisions } = this;
    const { strategy, paused } = this.workload.spec;
    const { maxSurge = "25%", maxUnavailable = "25%" } = strategy?.rollingUpdate ?? {};
    const surge = scaled(maxSurge, wanted, Math.ceil);
    const unavailable = scaled(maxUnavailable, wanted, Math.floor) || Number(surge === 0);
    const byHash = Map.groupBy(own.filter(isLive), ({ object }) => object.metadata.labels?.[this.hashLabel]);
    const podsOf = ({ hash }: Revision): Pod[] => byHash.get(hash) ?? [];
    if (wanted !== this.desired) this.scale(wanted, surge);
    if (!paused && strategy?.type === "Recreate") {
      for (const revision of revisions) revision.replicas = 0;
      if (own.every((pod) => this.isCurrent(pod))) current.replicas = wanted;
    } else if (!paused)
      this.roll(wanted + surge, wanted - unavailable, (revision) =>
        Math.min(revision.replicas, podsOf(revision).filter((pod) => this.isAvailable(pod)).length),
      );
    for (const revision of revisions) this.resize(revision, podsOf(revision), revision.replicas);
  }

  /** During a rollout, the revisions share a new size in proportion. */
  private scale(wanted: number, surge: number): void {
    this.desired = wanted;
    const active = this.revisions
      .filter(({ replicas }) => replicas > 0)
      .sort((a, b) => b.replicas - a.replicas);
    const [total, allowed] = [totalOf(active), active.length > 1 && wanted > 0 ? wanted + surge : wanted];
    for (const revision of active) revision.replicas = Math.floor((revision.replicas * allowed) / total);
    (active[0] ?? this.current).replicas += allowed - totalOf(active);
  }

  /** One step of a rolling update (deployment/rolling.go). Terminating pods do not count. */
  private roll(maxPods: number, minAvailable: number, availableOf: (revision: Revision) => number): void {
    const { current, revisions } = this;
    const old = revisions.slice(0, -1);
    let spare = Math.max(0, totalOf(old) + availableOf(current) - minAvailable);
    // Unavailable pods go first, because their loss costs nothing.
    for (const keptOf of [availableOf, () => 0])
      for (const revision of old) {
        const count = Math.min(spare, revision.replicas - keptOf(revision));
        revision.replicas -= count;
        spare -= count;
      }
    current.replicas = Math.min(this.desired, Math.max(current.replicas, maxPods - totalOf(old)));
  }

  private runDaemonSet(own: readonly Pod[], names: readonly string[]): void {
    const { type, rollingUpdate: { maxSurge = 0, maxUnavailable = 1 } = {} } =
      this.workload.spec.updateStrategy ?? {};
    const surge = scaled(maxSurge, names.length, Math.ceil);
    let spare = surge || scaled(maxUnavailable, names.length, Math.ceil);
    for (const pod of own) if (!names.includes(pod.nodeName!)) this.remove(pod);
    const byNode = Map.groupBy(own, ({ nodeName }) => nodeName);
    const waiting: Pod[] = [];
    for (const name of names) {
      const live = byNode.get(name)?.filter(isLive) ?? [];
      const fresh = live.find((pod) => this.isCurrent(pod));
      const [old, ...abandoned] = live.filter((pod) => pod !== fresh);
      if (!byNode.has(name)) this.create(this.current, name);
      if (type === "OnDelete") continue;
      for (const pod of abandoned) this.remove(pod);
      if (old !== undefined && (this.isAvailable(fresh) || !this.isAvailable(old))) this.remove(old);
      if (fresh === undefined && this.isAvailable(old)) waiting.push(old);
      else if (!this.isAvailable(fresh)) spare--;
    }
    for (const pod of waiting.slice(0, Math.max(0, spare)))
      if (surge > 0) this.create(this.current, pod.nodeName);
      else this.remove(pod);
  }

  private runStatefulSet(own: readonly Pod[], wanted: number): void {
    const { metadata, spec } = this.workload;
    const { type, rollingUpdate: { partition = 0, maxUnavailable = 1 } = {} } = spec.updateStrategy ?? {};
    const names = Array.from(
      { length: wanted },
      (_, i) => `${metadata.name}-${i + (spec.ordinals?.start ?? 0)}`,
    );
    const byName = new Map(own.map((pod) => [pod.name, pod]));
    const members = names.map((name) => byName.get(name));
    // OrderedReady stops at a pod whose node is lost: it creates no later pod, and neither shrinks nor updates.
    const blocker = spec.podManagementPolicy === "Parallel" ? -1 : members.findIndex((pod) => pod?.isLost);
    if (blocker < 0) for (const pod of own) if (!members.includes(pod)) this.remove(pod);
    // Pods without probes are ready at once, so their order does not show.
    const isOrdered =
      spec.podManagementPolicy !== "Parallel" &&
      containersOf(spec.template.spec).some(
        ({ readinessProbe, startupProbe }) => readinessProbe ?? startupProbe,
      );
    for (const [i, pod] of members.entries()) {
      if (pod === undefined) this.create(i < partition ? this.stable! : this.current, null, names[i]);
      if (i === blocker || (isOrdered && !this.isAvailable(pod))) break;
    }
    if (type === "OnDelete" || blocker >= 0) return;
    let spare =
      (scaled(maxUnavailable, wanted, Math.floor) || 1) -
      members.filter((pod) => !this.isAvailable(pod)).length;
    for (const pod of members.slice(partition).reverse())
      if (pod !== undefined && !this.isCurrent(pod) && (this.isAvailable(pod) ? spare-- > 0 : !isOrdered))
        this.remove(pod);
  }
}
