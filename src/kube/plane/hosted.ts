/** A control plane on nodes of the lab. Leases and snapshots cross the lab's network, and one member leads. */

import { SEC } from "../../engine/sim/sim.ts";
import type { Coroutine, Process } from "../../host/process.ts";
import type { Prng } from "../../util/prng.ts";
import type { Snapshot } from "../api/feed.ts";
import { clusterTimer } from "../api/timers.ts";
import type { KubeNode } from "../node/node.ts";
import { copyStates } from "../node/snapshots.ts";
import { call } from "./channel.ts";
import { ApiClient, apiServerOf } from "./clients.ts";
import { type ClientName, type ControlPlane, NOT_READY_NS, type PlaneContext } from "./control-plane.ts";
import { LISTEN_NS, Member } from "./member.ts";

const TICK_NS = SEC;
/** node-monitor-period */
const MONITOR_NS = 5 * SEC;
/** leader-elect-renew-deadline and leader-elect-lease-duration */
const RESIGN_NS = 10 * SEC;
const ELECTION_NS = 15 * SEC;
/** The time that kubectl gives each member. */
const REQUEST_NS = 10 * SEC;
/** A snapshot that has not arrived after this time is not merely on its way. */
export const PROPAGATION_NS = 3 * SEC;

export class HostedPlane implements ControlPlane {
  private readonly cluster: PlaneContext;
  private readonly names: readonly string[];
  private readonly prng: Prng;
  /** The nodes count as installed, so they get their first snapshots directly. */
  private isStarted = false;
  private readonly members = new Map<KubeNode, Member>();
  private readonly clients = new Map<KubeNode, Record<ClientName, ApiClient>>();
  /** The time of each node's latest renewal, and the number of its latest stored status. */
  private readonly renewals = new Map<KubeNode, number>();
  private readonly stored = new Map<KubeNode, number>();
  private leader: Member | undefined;
  /** The latest tick at which the leader had a majority, and the latest at which no other could have taken over. */
  private ledNs = 0;
  private vacantNs = 0;
  private monitorNs = 0;

  /** `names` are those of the members. */
  constructor(cluster: PlaneContext, names: readonly string[], prng: Prng) {
    this.cluster = cluster;
    this.names = names;
    this.prng = prng;
  }

  /** The nodes of the members, in the order of the key `control-plane`. */
  get hosts(): KubeNode[] {
    return this.names.map((name) => this.cluster.nodes.find((node) => node.name === name)!);
  }

  get outage(): string | null {
    if (!this.isStarted || this.leader?.hasMajority) return null;
    if (this.candidate() !== undefined) return "the control plane is electing a leader";
    const state = this.names.length === 1 ? "is not running" : "has no majority";
    return `the control plane (${this.names.join(", ")}) ${state}`;
  }

  /** True while a recent snapshot is on its way to a connected receiver. */
  get isPropagating(): boolean {
    const { sim, network } = this.cluster;
    const isDue = (latest: Snapshot<unknown> | null, known: number | undefined): boolean =>
      latest !== null && latest.number !== known && sim.now - latest.timeNs < PROPAGATION_NS;
    return this.cluster.nodes.some(
      (node) =>
        this.problemOf(node, "kubelet") === null &&
        (isDue(network.latest, node.knownNetwork?.number) ||
          isDue(node.assignments.latest, node.knownPods?.number) ||
          isDue(node.status.latest, this.stored.get(node))),
    );
  }

  /** Starts the members, and then the clients. `waitUntil` advances virtual time, but not for long. */
  start(waitUntil: (isDone: () => boolean) => void): void {
    const { cluster } = this;
    for (const node of this.hosts) this.startMember(node);
    cluster.sim.runUntil(cluster.sim.now + LISTEN_NS);
    waitUntil(() => [...this.members.values()].every(({ hasMajority }) => hasMajority));
    this.isStarted = true;
    this.leader = this.candidate();
    for (const node of cluster.nodes) {
      for (const pod of node.sandboxes.keys()) pod.containers = copyStates(pod.containers);
      this.renewals.set(node, cluster.sim.now);
      this.startClients(node);
    }
    cluster.sync();
    clusterTimer(cluster.sim, TICK_NS, () => this.tick());
    waitUntil(() => this.stored.size === cluster.nodes.length);
    for (const { name, machine } of cluster.nodes.filter((node) => !this.stored.has(node)))
      machine.kernel.notes.add(
        `${name} did not reach the control plane when the lab started; \`check\` shows whether it does later`,
      );
  }

  isDirect(): boolean {
    return !this.isStarted;
  }

  isRegistered(node: KubeNode): boolean {
    return this.stored.has(node);
  }

  problemOf(node: KubeNode, name: ClientName): string | null {
    if (!node.isRunning) return "it is not running";
    const client = this.clients.get(node)?.[name];
    return client?.hasExited ? `its ${name} was killed` : (client?.problem ?? null);
  }

  attach(node: KubeNode): void {
    if (!this.isStarted) return;
    if (this.members.has(node)) this.startMember(node);
    this.startClients(node);
  }

  detach(node: KubeNode): void {
    if (this.leader?.node === node) this.leader = undefined;
  }

  restartWatch(node: KubeNode): void {
    const clients = this.clients.get(node);
    if (clients === undefined) return;
    clients["kube-proxy"].stop();
    clients["kube-proxy"] = this.newClient("kube-proxy", node);
  }

  restartClients(node: KubeNode): void {
    for (const client of Object.values(this.clients.get(node) ?? {})) client.stop();
    this.startClients(node);
  }

  *request(process: Process, node: KubeNode): Coroutine<string | null> {
    const { sim } = this.cluster;
    let first: string | null = null;
    for (const member of this.serversOf(node)) {
      const problem = yield* call(process, apiServerOf(member, node), REQUEST_NS, function* (channel) {
        yield* channel.send(`kubectl ${node.name}`);
        yield* channel.expect(sim.now + REQUEST_NS);
      });
      if (problem === null) return null;
      first ??= problem;
    }
    return first;
  }

  renewLease(node: KubeNode): void {
    this.renewals.set(node, this.cluster.sim.now);
    if (node.isReady) return;
    this.cluster.setReady(node, true);
    // A node that was only frozen has no new status to send.
    if (this.stored.get(node) === node.status.number) this.storeStatus(node, node.status.number);
    this.cluster.changed();
  }

  storeStatus(node: KubeNode, number: number): void {
    const status = node.status.receive(number);
    // A closed connection can still deliver an old number.
    if (status === undefined || number < (this.stored.get(node) ?? 0)) return;
    this.stored.set(node, number);
    this.cluster.accept(node, status.value);
    this.cluster.changed();
  }

  private candidate(): Member | undefined {
    return [...this.members.values()].find(({ hasMajority }) => hasMajority);
  }

  /** A member tries itself first. */
  private serversOf(node: KubeNode): KubeNode[] {
    return this.hosts.sort((a, b) => Number(b === node) - Number(a === node));
  }

  private startMember(node: KubeNode): void {
    this.members.set(node, new Member(node, this.hosts, this.cluster, this));
  }

  private newClient(name: ClientName, node: KubeNode): ApiClient {
    return new ApiClient(name, node, this.cluster, this.serversOf(node), this.prng);
  }

  private startClients(node: KubeNode): void {
    this.clients.set(node, {
      kubelet: this.newClient("kubelet", node),
      "kube-proxy": this.newClient("kube-proxy", node),
    });
  }

  private tick(): void {
    const { cluster } = this;
    const { now } = cluster.sim;
    clusterTimer(cluster.sim, TICK_NS, () => this.tick());
    if (!this.leader?.hasMajority) this.elect();
    if (!this.leader?.hasMajority) return;
    // The controllers catch up with what happened without them.
    if (now - this.ledNs > TICK_NS) cluster.changed();
    this.ledNs = now;
    this.vacantNs = now;
    if (now < this.monitorNs) return;
    this.monitorNs = now + MONITOR_NS;
    for (const [node, renewedNs] of this.renewals) {
      if (!node.isReady || now - renewedNs < NOT_READY_NS) continue;
      cluster.setReady(node, false);
      cluster.changed();
    }
  }

  private elect(): void {
    const { now } = this.cluster.sim;
    const candidate = this.candidate();
    if (now - this.ledNs >= RESIGN_NS) this.leader = undefined;
    if (candidate === undefined) this.vacantNs = now;
    else if (now - this.vacantNs >= ELECTION_NS) {
      this.leader = candidate;
      // A new leader counts the silence of a node from its own start.
      for (const node of this.renewals.keys()) this.renewals.set(node, now);
      this.cluster.setLeader(candidate.node);
    }
  }
}
