/**
 * The node's agent (swarmkit agent/worker.go). It keeps a runner for each task that the dispatcher assigns,
 * and maintains the ingress network and its load balancer while the node is in the swarm. All its cluster
 * state comes from the dispatcher session.
 */

import type { Waiter } from "../../../engine/sim/wait-queue.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { after } from "../../../host/timers.ts";
import type { DispatcherSession } from "../../agent/session.ts";
import type { StatusReport } from "../../api/objects.ts";
import {
  type FileObject,
  isNodeLocal,
  isTerminal,
  isWanted,
  type NetworkObject,
  stateRank,
  type TaskObject,
  taskContainerName,
} from "../../api/objects.ts";
import { DockerError } from "../../errors/docker-error.ts";
import type { AssignmentsMessage, SessionMessage } from "../../manager/api.ts";
import type { Container } from "../container/container.ts";
import type { Dockerd } from "../dockerd.ts";
import { checkAssignedTasks, MAX_CONTAINERS } from "../limits.ts";
import { LogPublisher } from "./log-publisher.ts";
import { NetworkAttacher, unclaimedStatus } from "./network-attacher.ts";
import { TaskRunner } from "./task-runner.ts";

const END_POLL_NS = 50_000_000;
/** Interval at which the agent checks the node description (nodeUpdatePeriod in agent.go). */
const NODE_UPDATE_NS = 20_000_000_000;

export class Agent {
  readonly engine: Dockerd;
  /** Networks that this node or one of its tasks is attached to. */
  readonly networks = new Map<string, NetworkObject>();
  /** Secrets and configs of the node's tasks. */
  readonly files = new Map<string, FileObject>();
  readonly dispatcher: DispatcherSession;
  readonly logs: LogPublisher;
  /** True once the node starts to leave the swarm. No new work starts after that. */
  isLeaving = false;
  private readonly runners = new Map<string, TaskRunner | NetworkAttacher>();
  /** Tasks whose containers were already stopping when this agent started. */
  private readonly stopping = new Set<string>();
  private attachments: ReadonlyMap<string, number> = new Map();
  private ingressId: string | undefined;
  private stopped = false;
  private hasExceededLimit = false;
  private nameWatcher: Waiter | null = null;

  constructor(engine: Dockerd, dispatcher: DispatcherSession) {
    this.engine = engine;
    this.dispatcher = dispatcher;
    this.ingressId = engine.controller.ingress?.id;
    this.logs = new LogPublisher(engine, dispatcher);
  }

  start(): void {
    this.dispatcher.start();
    this.watchName(this.engine.sim.now, this.engine.machine.hostname);
  }

  /**
   * Checks the hostname once per period, counted from `sinceNs`. To save events, a check is scheduled only
   * after the hostname changes.
   */
  private watchName(sinceNs: number, known: string): void {
    const { machine, sim } = this.engine;
    const check = (): void => {
      if (this.stopped) return;
      if (machine.hostname !== known) this.updateNodeDescription();
      this.watchName(sinceNs, machine.hostname);
    };
    this.nameWatcher = {
      onWake: () => after(sim, NODE_UPDATE_NS - ((sim.now - sinceNs) % NODE_UPDATE_NS), check),
    };
    machine.renamed.add(this.nameWatcher);
  }

  /** Sends the node description to the managers again. */
  updateNodeDescription(): void {
    this.dispatcher.renew();
  }

  /**
   * Stops the node's tasks and removes their containers, without waiting or notifying the managers (agent.go
   * Leave).
   */
  leave(): void {
    this.isLeaving = true;
    for (const id of [...this.runners.keys()]) this.unassign(id);
  }

  /** Stops the agent after the node has left the swarm or lost power. */
  stop(): void {
    this.stopped = true;
    if (this.nameWatcher !== null) this.engine.machine.renamed.remove(this.nameWatcher);
    this.logs.stop();
    this.dispatcher.stop();
  }

  /** Applies a session message: the gossip keys and the node's network attachments. */
  session({ attachments, networkBootstrapKeys }: SessionMessage): void {
    if (this.stopped) return;
    this.engine.controller.networkKeys(networkBootstrapKeys);
    const before = [...this.attachments];
    this.attachments = new Map(attachments.map(({ network, addr }) => [network.id, addr]));
    for (const { network } of attachments) this.networks.set(network.id, network);
    this.reconcileIngress();
    // A task that exits on its own does not remove its networks, and the load balancer's address may be
    // reassigned (executor.go Configure).
    const changed = before.filter(([id, addr]) => this.attachments.get(id) !== addr).map(([id]) => id);
    this.removeUnused(changed);
    for (const id of changed.filter((one) => this.engine.hasContainersOn(one))) {
      const reason = this.attachments.has(id)
        ? "should have its node LB IP changed, but cannot be removed because of active attachments"
        : "should be removed, but still has active attachments";
      this.dispatcher.log.warn(`network ${id} ${reason}`);
    }
  }

  /** Applies a complete or incremental set of assignments. */
  assignments({ type, changes }: AssignmentsMessage): void {
    if (this.stopped || this.isLeaving) return;
    if (type === "complete") {
      const assigned = new Set(changes.map((change) => ("task" in change ? change.task.id : "")));
      for (const id of [...this.runners.keys()]) if (!assigned.has(id)) this.unassign(id);
      this.files.clear();
    }
    for (const change of changes) {
      if ("file" in change) this.files.set(change.file.id, change.file);
      else if ("goneFile" in change) this.files.delete(change.goneFile);
      else if ("goneTask" in change) this.unassign(change.goneTask);
      else {
        for (const network of change.networks) this.networks.set(network.id, network);
        this.assign(change.task);
      }
    }
    if (this.runners.size > MAX_CONTAINERS) this.checkTaskLimit();
  }

  /** Checks the limit in an event of its own, so that the error does not end the session with the manager. */
  private checkTaskLimit(): void {
    if (this.hasExceededLimit) return;
    const count = [...this.runners.values()].filter(
      (one) => one instanceof TaskRunner && one.needsContainer,
    ).length;
    this.hasExceededLimit = count > MAX_CONTAINERS;
    if (this.hasExceededLimit) after(this.engine.sim, 0, () => checkAssignedTasks(count));
  }

  private assign(task: TaskObject): void {
    const runner = this.runners.get(task.id);
    if (runner !== undefined) runner.update(task);
    else if (stateRank(task.status.state) < stateRank("starting")) {
      const leftover = this.engine.containerOfTask(task.id);
      if (leftover !== undefined) this.engine.removeContainer(leftover);
      const started = this.newRunner(task);
      this.runners.set(task.id, started);
      if (!isWanted(task.desired)) started.update(task);
    } else if (!isTerminal(task.status.state)) this.reportLostTask(task);
  }

  private newRunner(task: TaskObject): TaskRunner | NetworkAttacher {
    return task.attachment === null ? new TaskRunner(this, task) : new NetworkAttacher(this, task);
  }

  /** Removes what remains of a task that is no longer assigned to this node. */
  private unassign(taskId: string): void {
    const runner = this.runners.get(taskId);
    const leftover = runner === undefined ? this.engine.containerOfTask(taskId) : undefined;
    if (leftover !== undefined) this.engine.removeContainer(leftover);
    if (runner instanceof TaskRunner) runner.unassign();
    else if (runner !== undefined) this.removed(runner.task);
  }

  /**
   * Reports the status of a task whose container exited while dockerd was down. The report precedes any
   * change of desired state (worker.go Init).
   */
  private reportLostTask(task: TaskObject): void {
    const { id, desired, attachment } = task;
    const container = this.engine.containerOfTask(id);
    if (attachment !== null) this.report(id, unclaimedStatus(task));
    // dockerd removed the container when it stopped, and has no record of the task.
    else if (container === undefined && !isWanted(desired))
      this.report(id, { state: "shutdown", message: "shutdown" });
    else if (container === undefined)
      this.report(id, {
        state: "failed",
        message: "started",
        err: `No such container: ${taskContainerName(task)}`,
      });
    else if (!this.stopping.has(id)) this.engine.daemon.go(() => this.reportExit(id, container));
  }

  /**
   * Waits for the container to exit and reports the result. A container that the previous agent signalled may
   * still be shutting down.
   */
  private *reportExit(id: string, container: Container): Coroutine<void> {
    this.stopping.add(id);
    while (container.state === "running") yield* sleep(END_POLL_NS);
    this.stopping.delete(id);
    const { exitCode } = container;
    const err = `task: non-zero exit (${exitCode})`;
    if (exitCode === 0) this.report(id, { state: "complete", message: "finished", exitCode });
    else this.report(id, { state: "failed", message: "started", err, exitCode });
  }

  /**
   * Returns the node's load balancer address on a network: 0 if the network has no load balancer, or
   * undefined if the managers have not allocated one yet.
   */
  balancerAddr(networkId: string): number | undefined {
    const network = this.networks.get(networkId);
    return network !== undefined && isNodeLocal(network) ? 0 : this.attachments.get(networkId);
  }

  report(taskId: string, status: StatusReport): void {
    if (!this.stopped && !this.isLeaving)
      this.dispatcher.report(taskId, { ...status, atNs: this.engine.sim.now });
  }

  /** Sends the task's last status again. */
  resendStatus(taskId: string): void {
    if (!this.stopped && !this.isLeaving) this.dispatcher.resend(taskId);
  }

  removed(task: TaskObject): void {
    this.runners.delete(task.id);
    this.removeNetworks(task);
    this.dispatcher.forget(task.id);
  }

  /**
   * Removes the task's unused networks and their load balancers (removeNetworks in the executor's adapter).
   */
  removeNetworks({ networks }: TaskObject): void {
    this.removeUnused(networks.map(({ networkId }) => networkId));
  }

  private removeUnused(ids: readonly string[]): void {
    if (this.stopped || ids.length === 0) return;
    const used = new Set([...this.runners.values()].flatMap((runner) => runner.neededNetworks()));
    this.engine.removeNetworks(ids.filter((id) => !used.has(id)));
  }

  /** Creates the swarm's ingress network on this node and removes any stale one (executor.go Configure). */
  private reconcileIngress(): void {
    const ingress = [...this.networks.values()].find(
      ({ id, ingress }) => ingress && this.attachments.has(id),
    );
    const { daemon } = this.engine;
    if (this.ingressId !== ingress?.id) this.releaseIngress();
    this.ingressId = ingress?.id;
    if (ingress !== undefined) daemon.go(() => this.createIngress(ingress));
  }

  /** dockerd tries this only once, so a network that a task still uses stays until it restarts (network.go releaseIngress). */
  private releaseIngress(): void {
    const { engine, ingressId: id } = this;
    const network = id === undefined ? null : engine.controller.findNetwork(id);
    if (network === null) return;
    if (engine.hasContainersOn(network.id)) {
      const reason = engine.fabric.profile.texts.networkInUse(network, network.endpoints);
      engine.daemon.log("error", `Failed to delete ingress network ${id}: ${reason}`);
    } else engine.controller.deleteOverlay(network.id);
  }

  private *createIngress(ingress: NetworkObject): Coroutine<void> {
    const { controller, daemon } = this.engine;
    try {
      yield* controller.createOverlay(ingress, () => this.attachments.get(ingress.id));
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      daemon.log("error", `Failed creating ingress network: ${error.message}`);
    }
  }
}
