/** A control plane outside the lab. It sends no packets, and reaches every running node whose uplink works. */

import type { Pending } from "../../host/timers.ts";
import { clusterTimer } from "../api/timers.ts";
import type { KubeNode } from "../node/node.ts";
import { copyStates } from "../node/snapshots.ts";
import { type ControlPlane, NOT_READY_NS, type PlaneContext } from "./control-plane.ts";

export class OutsidePlane implements ControlPlane {
  readonly outage = null;
  private readonly cluster: PlaneContext;
  /** The expiry of the lease of each node that is out of reach. */
  private readonly silent = new Map<KubeNode, Pending>();

  constructor(cluster: PlaneContext) {
    this.cluster = cluster;
  }

  isDirect({ isRunning, nic }: KubeNode): boolean {
    return isRunning && nic.isUp && nic.carrier;
  }

  isRegistered(): boolean {
    return true;
  }

  problemOf(node: KubeNode): string | null {
    if (this.isDirect(node)) return null;
    return node.isRunning ? `its uplink ${node.nic.name} is down` : "it is not running";
  }

  /** Events replace heartbeats, so that an idle lab has no timers. */
  attach(node: KubeNode): void {
    const update = (): void => this.update(node);
    node.machine.onFreezeChange = update;
    node.machine.hostNs.listeners.push({ up: update, down: update, carrierChanged: update });
    update();
  }

  detach(node: KubeNode): void {
    this.update(node);
  }

  private update(node: KubeNode): void {
    const { cluster, silent } = this;
    const expiry = this.silent.get(node);
    if (this.isDirect(node)) {
      if (expiry === undefined) return;
      expiry.cancelled = true;
      silent.delete(node);
      cluster.setReady(node, true);
      cluster.changed();
    } else if (expiry === undefined) {
      for (const pod of node.sandboxes.keys()) pod.containers = copyStates(pod.containers);
      silent.set(
        node,
        clusterTimer(cluster.sim, NOT_READY_NS, () => this.expire(node)),
      );
    }
  }

  private expire(node: KubeNode): void {
    this.cluster.setReady(node, false);
    // Nodes that failed together must count together for the health of their zone.
    clusterTimer(this.cluster.sim, 0, () => this.cluster.sync());
  }
}
