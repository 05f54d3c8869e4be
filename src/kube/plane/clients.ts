/** The connections of kubelet and kube-proxy to the API server, with the timers of client-go. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { asBackground } from "../../host/background.ts";
import { type Coroutine, type Process, sleep } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import type { Prng } from "../../util/prng.ts";
import type { KubeNode } from "../node/node.ts";
import { type Channel, call, type Message, type Target } from "./channel.ts";
import { API_PORT, type ClientName, type PlaneContext, RENEWAL_NS } from "./control-plane.ts";

/** The health check of HTTP/2 (apimachinery, pkg/util/net/http.go). */
const READ_IDLE_NS = 30 * SEC;
const PING_TIMEOUT_NS = 15 * SEC;
const HEARTBEAT_TIMEOUT_NS = 10 * SEC;
/** kube-proxy's minSyncPeriod. */
const MIN_SYNC_NS = SEC;
/** The backoff starts again after this time without a failure. */
const BACKOFF_RESET_NS = 120 * SEC;

/** Those of the lease controller, and of a reflector. A delay grows by a random fraction of up to `jitter`. */
const RETRIES = {
  kubelet: { dialNs: HEARTBEAT_TIMEOUT_NS, firstNs: 200 * MS, maxNs: 7 * SEC, jitter: 0 },
  "kube-proxy": { dialNs: 30 * SEC, firstNs: 800 * MS, maxNs: 30 * SEC, jitter: 1 },
} as const;

const LOOPBACK = 0x7f000001;

/** Returns the API server of a member, as a node calls it. */
export const apiServerOf = (member: KubeNode, caller: KubeNode): Target => ({
  name: member.name,
  address: member === caller ? LOOPBACK : member.publicAddress,
  port: API_PORT,
});

export class ApiClient {
  /** Why the latest connection failed. Null from the first message of the next one. */
  problem: string | null = null;
  private readonly name: ClientName;
  private readonly node: KubeNode;
  private readonly cluster: PlaneContext;
  private readonly process: Process;

  /** Starts the program, which tries `members` in turn. */
  constructor(
    name: ClientName,
    node: KubeNode,
    cluster: PlaneContext,
    members: readonly KubeNode[],
    prng: Prng,
  ) {
    this.name = name;
    this.node = node;
    this.cluster = cluster;
    this.process = node.machine.spawn(name, node.machine.hostNs, (process) =>
      this.run(process, members, prng),
    );
    asBackground(this.process);
  }

  get hasExited(): boolean {
    return this.process.exitStatus !== null;
  }

  stop(): void {
    this.process.kill(SIGNALS.KILL);
  }

  private *run(process: Process, members: readonly KubeNode[], prng: Prng): Coroutine<number> {
    const { sim } = this.cluster;
    const { dialNs, firstNs, maxNs, jitter } = RETRIES[this.name];
    const talk = (channel: Channel) => (this.name === "kubelet" ? this.renew(channel) : this.watch(channel));
    let delayNs = 0;
    let failedNs = -Infinity;
    for (let attempt = 0; ; attempt++) {
      const url = this.node.untriedServer;
      const target =
        url === undefined
          ? apiServerOf(members[attempt % members.length], this.node)
          : { name: "its `server`", ...url };
      this.setProblem(yield* call(process, target, dialNs, talk));
      delayNs = sim.now - failedNs > BACKOFF_RESET_NS ? firstNs : Math.min(2 * delayNs, maxNs);
      failedNs = sim.now;
      yield* sleep(Math.round(delayNs * (1 + jitter * prng.fraction())));
    }
  }

  private setProblem(problem: string | null): void {
    if ((problem === null) !== (this.problem === null)) {
      const kind = problem === null ? "reconnected" : "disconnected";
      this.node.machine.observer?.event({ kind, source: this.name, subject: "the API server" });
    }
    this.problem = problem;
    if (problem === null) this.node.untriedServer = undefined;
  }

  /** kubelet renews its lease, receives its pods and reports their status. */
  private *renew(channel: Channel): Coroutine<void> {
    const { node, cluster } = this;
    channel.feed = node.status;
    for (;;) {
      const sentNs = cluster.sim.now;
      yield* channel.send(`lease ${node.name}`);
      let isRenewed = false;
      for (;;) {
        const message: Message | null = isRenewed
          ? yield* channel.next(sentNs + RENEWAL_NS)
          : yield* channel.expect(sentNs + HEARTBEAT_TIMEOUT_NS);
        if (message === null) break;
        this.setProblem(null);
        isRenewed ||= message.verb === "ok";
        if (message.verb !== "snapshot") continue;
        node.knownPods = node.assignments.receive(Number(message.argument)) ?? node.knownPods;
        cluster.changed();
      }
    }
  }

  /** kube-proxy receives the Services. */
  private *watch(channel: Channel): Coroutine<void> {
    const { node, cluster } = this;
    const { sim } = cluster;
    let syncedNs = -Infinity;
    yield* channel.send(`watch ${node.name}`);
    for (;;) {
      let message = yield* channel.next(sim.now + READ_IDLE_NS);
      if (message === null) {
        yield* channel.send("ping");
        message = yield* channel.expect(sim.now + PING_TIMEOUT_NS);
      }
      this.setProblem(null);
      if (message.verb !== "snapshot") continue;
      let latest = node.knownNetwork;
      for (; message !== null; message = yield* channel.next(syncedNs + MIN_SYNC_NS))
        latest = cluster.network.receive(Number(message.argument)) ?? latest;
      if (latest?.number === node.knownNetwork?.number) continue;
      node.knownNetwork = latest;
      syncedNs = sim.now;
      cluster.changed();
    }
  }
}
