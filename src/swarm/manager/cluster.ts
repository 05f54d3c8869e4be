/**
 * The components that run on the leader (swarmkit manager/manager.go becomeLeader). They modify a working
 * copy of the committed state and propose their changes through Raft. They are level-triggered: after any
 * change they reconcile the whole store. They stop when the term ends, and the next leader starts from the
 * committed state.
 */

import type { Sim } from "../../engine/sim/sim.ts";
import type { Coroutine } from "../../host/process.ts";
import { after, Debounce } from "../../host/timers.ts";
import type { Prng } from "../../util/prng.ts";
import type { Availability, ClusterObject, NodeObject, Role, ServiceObject } from "../api/objects.ts";
import { RpcError } from "../errors/rpc-error.ts";
import { globalPools } from "../network/ipam.ts";
import type { RoutineClock } from "../process/routine.ts";
import { NONE, type RaftId } from "../raft/messages.ts";
import { newId } from "../random/ids.ts";
import { Allocator } from "./allocator/allocator.ts";
import { NetworkAllocator } from "./allocator/network.ts";
import { PortAllocator } from "./allocator/port.ts";
import type { NodeDescription } from "./api.ts";
import { Dispatcher } from "./dispatcher.ts";
import { KeyManager } from "./key-manager.ts";
import type { Manager } from "./manager.ts";
import { enforceConstraints } from "./orchestrator/constraint-enforcer.ts";
import { reconcileGlobal } from "./orchestrator/global.ts";
import { reconcileJob, startNextIteration } from "./orchestrator/jobs.ts";
import { reconcileReplicated } from "./orchestrator/replicated.ts";
import { resumeStarts } from "./orchestrator/restart.ts";
import { deleteTask, TaskReaper } from "./orchestrator/task-reaper.ts";
import type { OrchestratorContext } from "./orchestrator/tasks.ts";
import { Updater } from "./orchestrator/update.ts";
import { LOST_LEADERSHIP, type Proposal, type RaftNode } from "./raft-node.ts";
import type { Replica } from "./replica.ts";
import { RoleManager } from "./role-manager.ts";
import { RootManager } from "./root-manager.ts";
import { Scheduler } from "./scheduler/scheduler.ts";
import { Store } from "./store.ts";

const COMMIT_NS = 5_000_000;
const SCHEDULER_DEBOUNCE_NS = 50_000_000;
const RETRY_NS = 100_000_000;

/** The manager services that the leader's components depend on. */
type LeaderHost = Pick<
  Manager,
  "sim" | "daemon" | "pins" | "profile" | "random" | "replica" | "group" | "nodeId" | "isActive"
>;

export class Cluster {
  readonly sim: Sim;
  readonly routine: RoutineClock;
  readonly replica: Replica;
  readonly group: RaftNode;
  readonly store: Store;
  readonly networks: NetworkAllocator;
  readonly ports = new PortAllocator();
  readonly dispatcher: Dispatcher;
  /** PRNG for network and service IDs. */
  readonly ids: Prng;
  /** True once the term has ended. */
  stopped = false;
  readonly host: LeaderHost;
  private readonly scheduler: Scheduler;
  private readonly context: OrchestratorContext;
  private readonly allocator: Allocator;
  private readonly updaters = new Map<string, Updater>();
  private readonly commit: Debounce;
  private readonly flushing: Debounce;
  private readonly scheduling: Debounce;
  private readonly keys: KeyManager;
  private readonly roles: RoleManager;
  readonly roots: RootManager;
  private readonly reaper: TaskReaper;
  /** The version at which each node was last reconciled. */
  private readonly seen = new WeakMap<NodeObject, number>();
  /** The most recent proposal. */
  private proposal: Proposal | null = null;

  /** @param fresh the cluster object if this leader creates the swarm, or else null */
  constructor(host: LeaderHost, fresh: ClusterObject | null) {
    const { sim, random, pins, replica } = host;
    this.host = host;
    this.sim = sim;
    this.routine = host.daemon.routine;
    this.replica = replica;
    this.group = host.group;
    this.ids = random.stream("ids");
    this.store = new Store(sim, replica);
    if (fresh !== null) this.store.clusters.set(fresh.id, fresh);
    const { pools, subnetSize, networkBootstrapKeys } = this.store.cluster;
    this.networks = new NetworkAllocator(
      this.store,
      globalPools(pools, subnetSize, host.profile.reusesPools),
      random.stream("allocator"),
      pins,
      host,
    );
    this.allocator = new Allocator(this.store, this.networks, host);
    this.scheduler = new Scheduler(this.store, random.stream("scheduler"), pins);
    this.reaper = new TaskReaper(this.store, this.networks);
    this.dispatcher = new Dispatcher(this, random, host.nodeId);
    this.keys = new KeyManager(sim, random.stream("keys"), () => this.keysChanged(), networkBootstrapKeys);
    this.context = {
      store: this.store,
      prng: random.stream("tasks"),
      updates: random.stream("updates"),
      pins,
      later: (delayNs, fn) =>
        void after(sim, delayNs, () => {
          if (!this.stopped) fn();
        }),
    };
    this.roles = new RoleManager(this);
    this.roots = new RootManager(this, random, fresh !== null);
    this.commit = new Debounce(sim, COMMIT_NS, () => this.reconcile());
    this.flushing = new Debounce(sim, 0, () => this.flush());
    this.scheduling = new Debounce(sim, SCHEDULER_DEBOUNCE_NS, () => this.schedule());
    if (fresh === null) this.takeOver();
    this.store.onChange(() => {
      this.commit.trigger();
      this.flushing.trigger();
    });
    if (fresh === null) this.store.changed();
    else this.keysChanged();
  }

  /** Stops all components at the end of the term. */
  stop(): void {
    this.stopped = true;
    for (const updater of this.updaters.values()) updater.stopped = true;
    this.keys.stop();
    this.dispatcher.stop();
    this.roles.stop();
  }

  /** Proposes the store's pending changes. Returns the outstanding proposal, or null if there is none. */
  flush(): Proposal | null {
    if (this.stopped) return null;
    const { raft } = this.group;
    if (!raft.acceptsProposals) {
      after(this.sim, RETRY_NS, () => this.flush());
      return this.proposal;
    }
    // Only one proposal is outstanding, because SwarmKit locks the store until it commits (memory.go update).
    if (this.proposal?.state === "waiting") return this.proposal;
    const actions = this.store.takeActions();
    if (actions.length > 0) {
      const proposal = this.group.propose(actions);
      this.proposal = proposal;
      if (proposal.state === "waiting") proposal.done.add({ onWake: () => this.flush() });
    }
    return this.proposal?.state === "waiting" ? this.proposal : null;
  }

  /**
   * Waits until all changes made so far are committed. It ignores later changes, which never stop in a busy
   * swarm. Throws RpcError at `deadlineNs` or if leadership is lost.
   */
  *waitForCommit(deadlineNs: number): Coroutine<void> {
    const { raft } = this.group;
    const { nextTake } = this.store;
    for (let pending = this.flush(); pending !== null || !raft.acceptsProposals; pending = this.flush()) {
      if (this.sim.now >= deadlineNs) throw new RpcError("DeadlineExceeded", "context deadline exceeded");
      const isLast = this.store.takes >= nextTake;
      const queues = pending === null ? [] : [pending.done];
      yield { queues, timeoutNs: Math.min(RETRY_NS * 10, deadlineNs - this.sim.now) };
      if (pending?.state === "agreed" && isLast) return;
      if (pending?.state === "lost" || this.stopped) throw new RpcError("Unknown", LOST_LEADERSHIP);
    }
  }

  isReachable(id: RaftId): boolean {
    return id === this.group.id || this.host.isActive(id);
  }

  /** Reports whether a majority of the remaining members would be reachable. */
  canRemoveMember(id: RaftId): boolean {
    const rest = [...this.group.members.keys()].filter((other) => other !== id);
    return rest.filter((other) => this.isReachable(other)).length >= Math.floor(rest.length / 2) + 1;
  }

  /** Transfers leadership to an active manager, if there is one. */
  transferLeadership(): void {
    this.group.act((raft) => {
      const { successor } = raft;
      if (successor !== NONE) raft.transferLeadership(successor);
    });
  }

  /** Returns the role that a join token grants, or null if the token is invalid. */
  roleOf(token: string): Role | null {
    const { worker, manager } = this.store.cluster.joinTokens;
    return token === worker ? "worker" : token === manager ? "manager" : null;
  }

  /** Adds a node that is being issued its first certificate. Its agent sends the description later. */
  addNode(role: Role, availability: Availability, id = newId(this.host.random.prng)): NodeObject {
    const node: NodeObject = {
      ...this.store.newMeta(),
      id,
      hostname: "",
      addr: 0,
      cpus: 0,
      memoryBytes: 0,
      csr: "",
      certificate: "",
      certifiedRole: role,
      rotate: false,
      role,
      desiredRole: role,
      availability,
      isAccepted: true,
      labels: new Map(),
      state: "unknown",
      message: "",
      attachments: new Map(),
    };
    this.store.nodes.set(node.id, node);
    this.store.changed();
    return node;
  }

  /** Stores a node's description. The first description also allocates the node's addresses. */
  describeNode(node: NodeObject, description: NodeDescription): void {
    const isNew = node.hostname === "";
    Object.assign(node, description);
    if (isNew) this.networks.allocateNode(node);
    this.store.mark(node);
  }

  /** Starts the rolling update of a service whose spec has just changed. */
  startUpdate(service: ServiceObject, rollingBack: boolean): void {
    if (service.spec.job !== undefined) return;
    const old = this.updaters.get(service.id);
    if (old !== undefined) old.stopped = true;
    const updater = new Updater(this.context, service, rollingBack, this);
    this.updaters.set(service.id, updater);
    updater.start();
  }

  /** Restores the previous spec and starts an update to it. */
  rollBack(service: ServiceObject, message: string): void {
    if (service.previousSpec === null) return;
    service.spec = service.previousSpec;
    service.previousSpec = null;
    this.allocateService(service);
    service.updateStatus = { state: "rollback_started", startedNs: this.sim.now, completedNs: -1, message };
    startNextIteration(service, this.sim.now);
    this.store.touch(service);
    service.specVersion = service.version;
    this.startUpdate(service, true);
  }

  /** Allocates a service's ports and VIPs. Returns false if a port is in use. */
  allocateService(service: ServiceObject): boolean {
    const ports = this.ports.allocate(service.ports, service.spec.ports);
    service.allocated = ports !== null;
    if (ports === null) return false;
    service.ports = ports;
    this.networks.allocateVips(service);
    return true;
  }

  /** Resumes the work of the previous leader. */
  private takeOver(): void {
    this.networks.restore();
    for (const service of this.store.services.values())
      if (service.allocated) this.ports.restore(service.ports);
    this.dispatcher.takeOver();
    for (const task of [...this.store.tasks.values()])
      if (task.serviceId !== "" && !this.store.services.has(task.serviceId))
        deleteTask(this.store, this.networks, task);
    resumeStarts(this.context);
    for (const service of this.store.services.values())
      this.startUpdate(service, service.updateStatus?.state === "rollback_started");
  }

  private keysChanged(): void {
    const { cluster } = this.store;
    cluster.networkBootstrapKeys = this.keys.keys;
    this.store.mark(cluster);
    this.flush();
  }

  private schedule(): void {
    if (this.stopped) return;
    this.scheduler.schedule();
    this.flush();
  }

  private reconcile(): void {
    if (this.stopped) return;
    this.roots.reconcile();
    const changed = new Set(
      [...this.store.nodes.values()].filter((node) => this.seen.get(node) !== node.version),
    );
    for (const node of changed) {
      this.seen.set(node, node.version);
      enforceConstraints(this.store, node);
    }
    for (const service of this.store.services.values()) {
      if (!service.allocated) continue;
      if (service.jobStatus !== undefined) reconcileJob(this.context, service, service.jobStatus);
      else if (service.spec.replicas === null) reconcileGlobal(this.context, service, changed);
      else reconcileReplicated(this.context, service);
    }
    this.allocator.reconcile();
    this.scheduler.failures.update();
    this.reaper.reap();
    if (this.allocator.shouldRetry) this.commit.trigger();
    this.flush();
    this.scheduling.trigger();
  }
}
