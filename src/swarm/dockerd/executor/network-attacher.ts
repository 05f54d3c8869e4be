/**
 * Runs an attachment task, which reserves an address for a standalone container
 * (daemon/cluster/executor/container/attachment.go). It creates the network on this node, passes the address
 * to dockerd, and runs until the container disconnects.
 */
import { type Coroutine, sleep } from "../../../host/process.ts";
import type { StatusReport, TaskObject } from "../../api/objects.ts";
import { DockerError } from "../../errors/docker-error.ts";
import type { RunnerHost } from "./task-runner.ts";

const POLL_NS = 50_000_000;
const WAIT_NS = 30_000_000_000;

/**
 * Returns the final status of an attachment task that dockerd has no record of (daemon/cluster/networks.go
 * UpdateAttachment).
 */
export const unclaimedStatus = ({ attachment }: TaskObject): StatusReport => ({
  state: "failed",
  message: "starting",
  err: `could not find attacher for container ${attachment!.containerId} to network ${attachment!.networkId}`,
});

export class NetworkAttacher {
  private readonly host: RunnerHost;
  readonly task: TaskObject;
  private isPreparing = true;

  constructor(host: RunnerHost, task: TaskObject) {
    this.host = host;
    this.task = task;
    host.report(task.id, { state: "accepted", message: "accepted" });
    host.report(task.id, { state: "preparing", message: "preparing" });
    host.engine.daemon.go(() => this.run());
  }

  /** Does nothing: attachments are immutable. */
  update(_task: TaskObject): void {}

  /**
   * Returns the task's networks until the container disconnects, even if the managers miss the disconnect and
   * keep the task.
   */
  neededNetworks(): string[] {
    const isNeeded = this.isPreparing || this.host.engine.attachers.isGranted(this.task.id);
    return isNeeded ? this.task.networks.map(({ networkId }) => networkId) : [];
  }

  private *run(): Coroutine<void> {
    const host = this.host;
    const task = this.task;
    const { engine } = host;
    const [{ networkId, addr }] = task.networks;
    for (let waitedNs = 0; host.balancerAddr(networkId) === undefined; waitedNs += POLL_NS) {
      if (waitedNs >= WAIT_NS) {
        this.reject("node is missing network attachments, ip addresses may be exhausted");
        return;
      }
      yield* sleep(POLL_NS);
    }
    const network = host.networks.get(networkId);
    try {
      if (network !== undefined)
        yield* engine.controller.createOverlay(network, () => host.balancerAddr(networkId));
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      this.reject(error.message);
      return;
    }
    host.report(task.id, { state: "ready", message: "prepared" });
    host.report(task.id, { state: "starting", message: "starting" });
    this.isPreparing = false;
    const isClaimed = engine.attachers.granted(task.id, task.attachment!.containerId, { networkId, addr });
    host.report(task.id, isClaimed ? { state: "running", message: "started" } : unclaimedStatus(task));
    if (!isClaimed) host.removeNetworks(task);
  }

  private reject(err: string): void {
    this.isPreparing = false;
    this.host.report(this.task.id, { state: "rejected", message: "preparing", err });
  }
}
