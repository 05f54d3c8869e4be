/** One member of the control plane, from its boot until it loses power: an API server, and heartbeats in place of etcd. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { asBackground } from "../../host/background.ts";
import { Workers } from "../../host/http/workers.ts";
import { type Coroutine, type Process, sleep } from "../../host/process.ts";
import { GO_BACKLOG, listenTcp } from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";
import type { KubeNode } from "../node/node.ts";
import { Channel, call } from "./channel.ts";
import { API_PORT, PEER_PORT, type PlaneContext } from "./control-plane.ts";
import type { HostedPlane } from "./hosted.ts";

/** The time in which the servers of a member start to listen. */
export const LISTEN_NS = 10 * MS;
const PEER_INTERVAL_NS = SEC;
/** A member that has been silent for this time no longer counts for the majority. */
const PEER_TIMEOUT_NS = 4 * SEC;
/** The time after which a server closes a silent connection. */
const IDLE_NS = 90 * SEC;

/** The storage that the members share. */
type Storage = Pick<HostedPlane, "renewLease" | "storeStatus">;

export class Member {
  readonly node: KubeNode;
  private readonly cluster: PlaneContext;
  private readonly storage: Storage;
  /** The time of the latest message from each other member, by name. */
  private readonly heard = new Map<string, number>();

  constructor(node: KubeNode, members: readonly KubeNode[], cluster: PlaneContext, storage: Storage) {
    this.node = node;
    this.cluster = cluster;
    this.storage = storage;
    this.listen("kube-apiserver", API_PORT, (channel) => this.serveClient(channel));
    if (members.length > 1) this.listen("etcd", PEER_PORT, (channel) => this.servePeer(channel));
    for (const peer of members.filter((other) => other !== node)) {
      this.heard.set(peer.name, -Infinity);
      asBackground(
        node.machine.spawn("etcd", node.machine.hostNs, (process) => this.callPeer(process, peer)),
      );
    }
  }

  get hasMajority(): boolean {
    let votes = 1;
    for (const timeNs of this.heard.values()) if (this.cluster.sim.now - timeNs < PEER_TIMEOUT_NS) votes++;
    return this.node.isRunning && 2 * votes > this.heard.size + 1;
  }

  private listen(program: string, port: number, serve: (channel: Channel) => Coroutine<void>): void {
    const { machine } = this.node;
    machine.spawn(program, machine.hostNs, function* (process) {
      const workers = new Workers();
      try {
        workers.accept(process, listenTcp(process, 0, port, GO_BACKLOG), (_, sk) => {
          sk.noDelay = true;
          return serve(new Channel(sk));
        });
        yield* workers.finished();
      } catch (error) {
        if (!(error instanceof SysError)) throw error;
        machine.kernel.notes.add(`${program} on ${machine.name} cannot start: port ${port} is in use`);
      } finally {
        workers.killAll();
      }
      return 1;
    });
  }

  private hear(name: string): void {
    this.heard.set(name, this.cluster.sim.now);
    this.node.isEtcdMember = true;
  }

  private *callPeer(process: Process, peer: KubeNode): Coroutine<number> {
    yield* sleep(LISTEN_NS);
    for (;;) {
      const target = { name: peer.name, address: peer.peerAddress, port: PEER_PORT };
      yield* call(process, target, PEER_TIMEOUT_NS, (channel) => this.sendHeartbeats(channel, peer));
      yield* sleep(PEER_INTERVAL_NS);
    }
  }

  private *sendHeartbeats(channel: Channel, peer: KubeNode): Coroutine<void> {
    const { sim } = this.cluster;
    for (;;) {
      yield* channel.send(`member ${this.node.name}`);
      yield* channel.expect(sim.now + PEER_TIMEOUT_NS);
      this.hear(peer.name);
      yield* sleep(PEER_INTERVAL_NS);
    }
  }

  private *servePeer(channel: Channel): Coroutine<void> {
    const { sim } = this.cluster;
    for (;;) {
      const { argument: name } = yield* channel.expect(sim.now + IDLE_NS);
      if (!this.heard.has(name)) return this.noteStranger("etcd");
      this.hear(name);
      yield* channel.send("ok");
    }
  }

  private *serveClient(channel: Channel): Coroutine<void> {
    const { cluster } = this;
    let node: KubeNode | undefined;
    channel.mayAnnounce = () => this.hasMajority;
    for (;;) {
      const { verb, argument } = yield* channel.expect(cluster.sim.now + IDLE_NS);
      node ??= cluster.nodes.find(({ name }) => name === argument);
      if (node === undefined) return this.noteStranger("the API server");
      if (!this.hasMajority) return yield* channel.refuse();
      if (verb === "snapshot") {
        this.storage.storeStatus(node, Number(argument));
        continue;
      }
      if (verb === "watch") channel.feed = cluster.network;
      if (verb === "lease") {
        channel.feed = node.assignments;
        this.storage.renewLease(node);
      }
      yield* channel.send("ok");
    }
  }

  private noteStranger(server: string): void {
    const { notes } = this.node.machine.kernel;
    const what = `the protocol of ${server}`;
    notes.add(`not modelled: ${what}; it closes the connections of other programs`);
    notes.omitIfMet({ what, effect: "any", remedy: "test the port with `nc -z`" }).meet();
  }
}
