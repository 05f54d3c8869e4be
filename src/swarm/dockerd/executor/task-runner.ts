/**
 * Drives one task through its lifecycle on a node: accept, prepare, start, wait, shut down and remove
 * (swarmkit agent/exec/controller.go, daemon/cluster/executor/container).
 */

import { MS } from "../../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { after } from "../../../host/timers.ts";
import { firstResult } from "../../../util/first-result.ts";
import type { Mount, StatusReport } from "../../api/objects.ts";
import {
  isTerminal,
  isWanted,
  mayRun,
  type PortConfig,
  type TaskObject,
  type TaskState,
} from "../../api/objects.ts";
import { DockerError } from "../../errors/docker-error.ts";
import type { Container } from "../container/container.ts";
import type { Agent } from "./agent.ts";
import { type Delays, networkOrder, randomDelays, startDelayNs } from "./task-random.ts";

const ATTACHMENT_WAIT_NS = 30_000_000_000;
const ATTACHMENT_POLL_NS = 50 * MS;
const NAME_POLL_NS = 1000 * MS;
/**
 * A shutdown request cancels the task's current operation, and the agent retries after this delay
 * (agent/task.go).
 */
const RETRY_NS = 1_000_000_000;
/** Exit code reported when the wait for a container is cancelled. */
const EXIT_CODE_CANCELLED = -1;
/** Delay between disabling the service binding and stopping the container, so that gossip can converge. */
const GOSSIP_CONVERGE_NS = 2_000_000_000;
/**
 * Delay until dockerd notices a process exit. The process closes its sockets while its network still exists.
 */
const EXIT_EVENT_NS = 100 * MS;

/** The part of the agent that a runner uses. */
export type RunnerHost = Pick<
  Agent,
  | "engine"
  | "isLeaving"
  | "networks"
  | "balancerAddr"
  | "report"
  | "resendStatus"
  | "removed"
  | "removeNetworks"
>;

type Phase = "preparing" | "prepared" | "starting" | "running" | "stopping" | "ended";

export class TaskRunner {
  private readonly host: RunnerHost;
  private task: TaskObject;
  /** The last reported state. */
  private state: TaskState;
  private phase: Phase = "preparing";
  private container: Container | null = null;
  private removing = false;
  private readonly delays: Delays;

  constructor(host: RunnerHost, task: TaskObject) {
    this.host = host;
    this.task = task;
    this.state = task.status.state;
    this.delays = randomDelays(host.engine, task);
    // A task that was cancelled before it reached the node goes straight to shutdown.
    if (!isWanted(task.desired)) return;
    const mountError = validateMounts(task.spec.mounts ?? []);
    if (mountError !== null) {
      this.reject(mountError, "resolving controller failed");
      return;
    }
    this.report({ state: "accepted", message: "accepted" });
    this.report({ state: "preparing", message: "preparing" });
    this.prepare(0);
  }

  /** Applies a new version of the task, whose desired state may have changed. */
  update(task: TaskObject): void {
    // The managers deallocate a finished task's attachments, but this node still has to remove the networks.
    this.task = task.networks.length > 0 ? task : { ...task, networks: this.task.networks };
    if (task.desired === "remove") this.removing = true;
    if (!isWanted(task.desired)) this.shutdown();
    else if (mayRun(task.desired) && this.phase === "prepared") this.start();
  }

  /** Whether the task has a running container, or is about to start one. */
  get needsContainer(): boolean {
    const { desired, spec } = this.task;
    return mayRun(desired) && this.phase !== "ended" && this.host.engine.findImage(spec.image) !== null;
  }

  /** Removes a task that is no longer assigned to this node. */
  unassign(): void {
    this.update({ ...this.task, desired: "remove" });
  }

  /**
   * Returns the networks that the container is about to join. A task that is only prepared holds none, so
   * another task that ends first can remove them.
   */
  neededNetworks(): string[] {
    return this.phase === "starting" ? this.task.networks.map(({ networkId }) => networkId) : [];
  }

  private prepare(waitedNs: number): void {
    if (this.phase !== "preparing") return;
    const missing = this.task.networks.some(
      ({ networkId }) => this.host.balancerAddr(networkId) === undefined,
    );
    if (missing) {
      if (waitedNs >= ATTACHMENT_WAIT_NS)
        this.reject("node is missing network attachments, ip addresses may be exhausted");
      else this.later(ATTACHMENT_POLL_NS, () => this.prepare(waitedNs + ATTACHMENT_POLL_NS));
      return;
    }
    this.host.engine.daemon.go(() => this.createNetworks());
  }

  private *createNetworks(): Coroutine<void> {
    const { engine } = this.host;
    const err = engine.findImage(this.task.spec.image) === null ? null : yield* this.joinNetworks();
    if (err === null) this.later(this.delays.prepareNs, () => engine.daemon.go(() => this.pull()));
    else this.reject(err);
  }

  /** Contacts the registry even if the image is present locally, then falls back to the local image. */
  private *pull(): Coroutine<void> {
    const { engine } = this.host;
    yield* engine.registry.reach();
    if (engine.findImage(this.task.spec.image) === null)
      this.reject(`No such image: ${this.task.spec.image}`);
    else this.prepared();
  }

  /** Creates the task's networks. Returns an error message, or null on success. */
  private *joinNetworks(): Coroutine<string | null> {
    try {
      const nameOf = (id: string): string => this.host.networks.get(id)?.name ?? "";
      for (const networkId of networkOrder(this.host.engine, this.task, nameOf)) {
        const network = this.host.networks.get(networkId);
        if (network !== undefined && !this.host.isLeaving)
          yield* this.host.engine.controller.createOverlay(network, () => this.host.balancerAddr(networkId));
      }
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      return error.message;
    }
    // Creation can take minutes if gossip is being dropped. A task cancelled in the meantime had no networks
    // to remove yet.
    if (this.phase === "ended") this.host.removeNetworks(this.task);
    return null;
  }

  private lacksNetwork(): boolean {
    const { controller } = this.host.engine;
    return this.task.networks.some(({ networkId }) => controller.findNetwork(networkId) === null);
  }

  private isNameHeld(): boolean {
    const { controller } = this.host.engine;
    return this.task.networks.some(({ networkId }) => {
      const holder = controller.findNetwork(this.host.networks.get(networkId)?.name ?? networkId);
      return holder !== null && holder.id !== networkId;
    });
  }

  private prepared(): void {
    if (this.phase !== "preparing") return;
    try {
      this.container = this.host.engine.createTaskContainer(this.task);
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      this.reject(error.message);
      return;
    }
    this.phase = "prepared";
    this.report({ state: "ready", message: "prepared" });
    if (mayRun(this.task.desired)) this.start();
  }

  private start(): void {
    this.phase = "starting";
    this.report({ state: "starting", message: "starting", containerId: this.container!.id });
    if (!this.lacksNetwork()) this.scheduleStart();
    else this.host.engine.daemon.go(() => this.retryStart());
  }

  /**
   * Recreates the networks and starts again. The first start fails because the replaced task was the last on
   * a network and removed it.
   */
  private *retryStart(): Coroutine<void> {
    this.tryStart(this.container!);
    let err = yield* this.joinNetworks();
    // The task stays in "starting" while an older network holds the name of one of its own (controller.go Start).
    while (err === null && this.phase === "starting" && this.isNameHeld()) {
      if (this.host.isLeaving || this.removing || !isWanted(this.task.desired)) return this.stopped();
      yield* sleep(NAME_POLL_NS);
      err = yield* this.joinNetworks();
    }
    if (err === null) this.scheduleStart();
    else if (this.phase === "starting") this.failStart(err);
  }

  private scheduleStart(): void {
    this.later(startDelayNs(this.host.engine, this.task, this.delays), () => this.started());
  }

  private started(): void {
    if (this.phase !== "starting") return;
    if (this.host.isLeaving) {
      this.stopped();
      return;
    }
    const container = this.container!;
    container.onExit = (code) => this.later(EXIT_EVENT_NS, () => this.exited(code));
    const err = this.tryStart(container);
    if (err !== null) {
      this.failStart(err);
      return;
    }
    this.phase = "running";
    if (container.health === null) this.activate(container);
    else if (!isWanted(this.task.desired)) this.shutdown();
    container.onHealth = (isHealthy) => {
      if (!isHealthy) this.unhealthy(container);
      else if (this.state === "starting") this.activate(container);
    };
    // The container may have been started long ago, while the task waited for a network.
    const status = container.health?.status ?? "starting";
    if (status !== "starting") container.onHealth(status === "healthy");
  }

  private failStart(err: string): void {
    this.phase = "ended";
    this.report({ state: "failed", message: "starting", err });
    if (!isWanted(this.task.desired)) this.shutdown();
  }

  /**
   * Returns the error for a container that was removed by `docker rm -f` or by leaving the swarm, or null if
   * it still exists.
   */
  private removedError(container: Container): string | null {
    return this.host.engine.containers.includes(container) ? null : `No such container: ${container.name}`;
  }

  /** Starts the container unless it was already started. Returns an error message, or null on success. */
  private tryStart(container: Container): string | null {
    const gone = this.removedError(container);
    if (gone !== null) return gone;
    const error = container.state === "created" ? this.host.engine.startContainer(container) : null;
    return error === null ? null : `starting container failed: ${error}`;
  }

  /** Stops an unhealthy container without waiting for it to recover. Another task replaces it. */
  private unhealthy(container: Container): void {
    if (this.phase !== "running") return;
    this.phase = "stopping";
    this.stop(container, () => {
      this.phase = "ended";
      this.host.engine.releaseSandbox(container);
      this.reportExit(container.exitCode, ": dockerexec: unhealthy container");
      if (this.removing) this.remove();
    });
  }

  /** Enables the service binding on one network at a time. The task is running once all are enabled. */
  private activate(container: Container): void {
    if (this.phase !== "running") return;
    const { sandbox } = container;
    if (sandbox === null) {
      // The error comes from ActivateContainerServiceBinding.
      const none = `network sandbox does not exist for container ${container.name}`;
      this.failStart(this.removedError(container) ?? none);
      return;
    }
    const { agent } = this.host.engine.controller;
    const waitNs = agent?.enableNext(sandbox) ?? null;
    if (waitNs === null) this.reportRunning(container);
    else if (waitNs === 0) this.activate(container);
    else this.later(waitNs, () => this.activate(container));
  }

  private reportRunning(container: Container): void {
    this.report({ state: "running", message: "started", pid: container.pid, ports: openPorts(container) });
    if (!isWanted(this.task.desired)) this.end();
  }

  /** Handles a container that exited on its own. */
  private exited(code: number): void {
    if (this.phase !== "running") return;
    this.phase = "ended";
    this.host.engine.releaseSandbox(this.container!);
    this.reportExit(code);
    if (this.removing) this.remove();
  }

  /** Reports the exit. Exit code 0 completes the task, whatever the reason for stopping it. */
  private reportExit(exitCode: number, cause = ""): void {
    const err = `task: non-zero exit (${exitCode})${cause}`;
    if (exitCode === 0) this.report({ state: "complete", message: "finished", pid: 0, exitCode });
    else this.report({ state: "failed", message: "started", err, pid: 0, exitCode });
  }

  /**
   * Reports whether a start is in progress. A start is not interrupted, so the container serves briefly. A
   * wait for the first health check does not count.
   */
  private get isStarting(): boolean {
    return this.phase === "starting" || (this.state === "starting" && this.container?.health === null);
  }

  private shutdown(): void {
    if (this.phase === "ended") {
      this.host.resendStatus(this.task.id);
      if (this.removing) this.remove();
      else this.host.removeNetworks(this.task);
      return;
    }
    if (this.phase === "stopping" || this.isStarting) return;
    if (this.phase !== "running") {
      this.phase = "stopping";
      this.stopped();
      return;
    }
    this.phase = "stopping";
    if (this.state === "running")
      this.report({ state: "running", message: "started", exitCode: EXIT_CODE_CANCELLED });
    // An agent that leaves removes its tasks directly (worker.go closeManager).
    this.later(this.host.isLeaving ? 0 : RETRY_NS, () => this.end());
  }

  private end(): void {
    this.phase = "stopping";
    this.stop(this.container!, () => this.stopped());
  }

  /** Removes the container from load balancing, then stops it. */
  private stop(container: Container, done: () => void): void {
    const { engine } = this.host;
    const { sandbox } = container;
    // The container has already exited.
    if (sandbox === null) {
      done();
      return;
    }
    const balanced = sandbox.endpoints.some((endpoint) => endpoint.service !== null);
    engine.controller.agent?.disableService(sandbox);
    this.later(balanced ? GOSSIP_CONVERGE_NS : 0, () => {
      const onExit = (): void => this.later(EXIT_EVENT_NS, done);
      container.onExit = onExit;
      container.stop(this.task.spec.stopGraceNs, (delayNs, fn) => this.later(delayNs, fn), onExit);
    });
  }

  private stopped(): void {
    if (this.phase === "ended") return;
    if (this.container?.state === "running") return;
    this.phase = "ended";
    if (this.container !== null) this.host.engine.releaseSandbox(this.container);
    this.report({ state: "shutdown", message: "shutdown", pid: 0, exitCode: this.container?.exitCode ?? 0 });
    this.host.removeNetworks(this.task);
    if (this.removing) this.remove();
  }

  private remove(): void {
    if (this.container !== null) this.host.engine.removeContainer(this.container);
    this.container = null;
    this.host.removed(this.task);
  }

  private reject(err: string, message = "preparing"): void {
    this.phase = "ended";
    this.report({ state: "rejected", message, err });
  }

  private report(status: StatusReport): void {
    if (isTerminal(this.state)) return;
    this.state = status.state;
    this.host.report(this.task.id, status);
    // The agent sends a terminal status a second time, unchanged.
    if (isTerminal(status.state)) this.host.resendStatus(this.task.id);
  }

  private later(delayNs: number, fn: () => void): void {
    const { engine } = this.host;
    after(engine.sim, delayNs, () => {
      if (!engine.halted) fn();
    });
  }
}

function openPorts({ mappedPorts }: Container): PortConfig[] {
  return mappedPorts.flatMap(({ protocol, targetPort, publishedPort }) => {
    const port: PortConfig = { protocol, targetPort, publishedPort, mode: "host" };
    return [port, port];
  });
}

const isAbsolute = (path: string): boolean => path.startsWith("/");

function validateMount({ type, source, target }: Mount): string | null {
  if (!isAbsolute(target)) return `invalid mount target, must be an absolute path: ${target}`;
  if (type === "bind" && !isAbsolute(source))
    return `invalid bind mount source, must be an absolute path: ${source}`;
  if (type === "volume" && isAbsolute(source))
    return `invalid volume mount source, must not be an absolute path: ${source}`;
  return type === "tmpfs" && source !== "" ? "invalid tmpfs source, source must be empty" : null;
}

/**
 * Returns the error for the first mount that the managers accept but the agent rejects, or null. The check runs
 * before template expansion (daemon/cluster/executor/container/validate.go).
 */
const validateMounts = (mounts: readonly Mount[]): string | null => firstResult(mounts, validateMount);
