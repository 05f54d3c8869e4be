/** The egress queue of a device that has a configured qdisc (__dev_xmit_skb, qdisc_run). */

import { devHardStartXmit } from "../core/dev.ts";
import { applyLazyEncap } from "../core/flow-cache/lazy-encap.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { frameIpOffset, skbSegment } from "../core/gso.ts";
import type { EgressQueue, NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { Timer } from "../sim/timer.ts";
import { DROPPED, type Enqueued, type Qdisc } from "./qdisc.ts";

/** Reports whether a frame goes from the device's queue straight to a lookup point of the flow cache. */
function keepsFlowId({ ops, link, ns }: NetDevice): boolean {
  return ops.kind === "nic" || (ops.kind === "veth" && link?.ns !== ns);
}

function admitTo(skb: Skb, queue: DeviceQueue): void {
  queue.admit(skb);
}

function enqueueAt(skb: Skb, root: Qdisc): Enqueued {
  if (root.orphans) skb.sender = null;
  else skb.sender?.wmemCharge(skb);
  return root.enqueue(skb);
}

export class DeviceQueue implements EgressQueue {
  readonly root: Qdisc;
  /** The name of the qdisc that the device returns to when the root is deleted. */
  readonly defaultQdisc: string;
  private readonly timer: Timer;
  private readonly dev: NetDevice;
  refused = 0;
  private isRunning = false;

  constructor(dev: NetDevice, root: Qdisc, defaultQdisc: string) {
    this.dev = dev;
    this.root = root;
    this.defaultQdisc = defaultQdisc;
    this.timer = new Timer(dev.ns.kernel.sim, () => this.run());
  }

  enqueue(skb: Skb): void {
    if (rec !== null && !keepsFlowId(this.dev)) rec.abort(`a qdisc on a ${this.dev.ops.kind} device`);
    if (rec === null) this.admit(skb);
    else rec.enqueue(admitTo, this, skb);
  }

  /** Passes a frame to the root qdisc and runs the queue. A cached path ends here. Consumes the packet. */
  admit(skb: Skb): void {
    const { root } = this;
    const { sender } = skb;
    // Linux segments inside the qdisc that needs it. Doing it here keeps the counters of its parents right.
    if (skb.gsoSize !== 0 && root.needsSegments(skb))
      skbSegment(skb, frameIpOffset(skb, this.dev.hardHeaderLen), false, root, enqueueAt);
    else if (enqueueAt(skb, root) === DROPPED) {
      this.refused++;
      sender?.onQueueFull?.(this.dev);
    }
    this.run();
  }

  /** Transmits the packets that are due while the device is free, and sets the timer for the next one. */
  private run(): void {
    const { dev, root } = this;
    const { kernel } = dev.ns;
    const { now } = kernel.sim;
    if (this.isRunning) return;
    this.isRunning = true;
    kernel.enter();
    try {
      while (this.busyNs() === 0) {
        const skb = root.dequeue(now);
        if (skb === null) break;
        skb.wmem?.wmemFree(skb);
        skb.pool.beforeFrame?.(dev);
        if (dev.tap !== null) applyLazyEncap(skb);
        devHardStartXmit(skb);
      }
    } finally {
      this.isRunning = false;
    }
    const busyNs = this.busyNs();
    const nextNs = busyNs > 0 ? now + busyNs : root.readyNs(now);
    if (root.needsDequeue && nextNs < Number.POSITIVE_INFINITY) this.timer.armAt(Math.max(nextNs, now + 1));
    // Senders that were held back resume here, and may run the queue again.
    kernel.leave();
  }

  private busyNs(): number {
    return this.dev.ops.busyNs?.(this.dev) ?? 0;
  }

  reset(): void {
    this.timer.cancel();
    this.root.reset();
  }
}
