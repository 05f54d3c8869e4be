/**
 * A swarm manager (swarmkit manager/manager.go): a replica of the store, a Raft node, the listener on TCP
 * port 2377 and, while it leads, the leader's components. A follower forwards leader-only calls to the
 * leader.
 */

import type { Sim } from "../../engine/sim/sim.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { type Coroutine, sleep } from "../../host/process.ts";
import type { TlsConfig } from "../../host/tls/connection.ts";
import type { Prng } from "../../util/prng.ts";
import type { ClusterObject } from "../api/objects.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { Daemon } from "../process/daemon.ts";
import type { Profile } from "../profile/profile.ts";
import type { Message, RaftId, Storage } from "../raft/messages.ts";
import type { PinBook } from "../random/pins.ts";
import type { SwarmRandom } from "../random/streams.ts";
import {
  attempt,
  callRpc,
  type Identity,
  type Method,
  type Reply,
  type RpcChannel,
  RpcServer,
  type RpcService,
  type ServerCall,
} from "../rpc/rpc.ts";
import { HEALTH, JOIN_RAFT, LEADER_METHODS, RAFT_MESSAGE, RESOLVE_ADDRESS } from "./api.ts";
import { authorize } from "./authorization.ts";
import { Cluster } from "./cluster.ts";
import { changesStore, controlFunction } from "./codec/control.ts";
import { ControlReader } from "./control-reader.ts";
import { LeaderService, REQUEST_TIMEOUT_NS } from "./leader-service.ts";
import { type ListenAddress, ManagerPort } from "./manager-port.ts";
import { LOST_LEADERSHIP, LOST_QUORUM_TICKS, type RaftHost, RaftNode } from "./raft-node.ts";
import { MEMBER_REMOVED, RaftTransport, type TransportHost } from "./raft-transport.ts";
import { Replica } from "./replica.ts";

const LEADER_POLL_NS = 500_000_000;
export const LOST_QUORUM =
  "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";

const NOT_LEADER = "more than one redirect to leader";

/** The state that a manager persists in /var/lib/docker/swarm/raft. */
export interface RaftDisk {
  readonly id: RaftId;
  readonly disk: Storage;
}

/** The part of the lab's `SwarmFabric` that a manager uses. */
interface ManagerFabric {
  readonly sim: Sim;
  readonly pins: PinBook;
  readonly profile: Profile;
  randomOf(clusterId: string): SwarmRandom;
}

/** The node that runs the manager. */
export interface ManagerHost {
  readonly daemon: Daemon;
  readonly fabric: ManagerFabric;
  readonly identity: Identity;
  readonly tls: TlsConfig;
  readonly prng: Prng;
  readonly listen: ListenAddress;
  /** Called when this manager has been removed from the Raft group. */
  managerRemoved(): void;
}

export class Manager implements RaftHost, TransportHost, RpcService {
  readonly daemon: Daemon;
  readonly sim: Sim;
  readonly pins: PinBook;
  readonly identity: Identity;
  readonly prng: Prng;
  readonly replica = new Replica();
  readonly reader = new ControlReader(this);
  /** The leader's components, or null on a follower. */
  leading: Cluster | null = null;
  private readonly host: ManagerHost;
  private readonly transport: RaftTransport;
  private readonly localServer: RpcServer;
  private readonly port: ManagerPort;
  private leaderService: LeaderService | null = null;
  private member: RaftNode | null = null;
  private fresh: ClusterObject | null = null;
  private stopped = false;

  constructor(host: ManagerHost) {
    const { daemon, fabric, identity, prng } = host;
    this.host = host;
    this.daemon = daemon;
    this.sim = fabric.sim;
    this.pins = fabric.pins;
    this.identity = identity;
    this.prng = prng;
    this.transport = new RaftTransport(this);
    this.localServer = new RpcServer(daemon);
    this.localServer.unary(HEALTH, () => ({ status: "SERVING" }));
    this.localServer.unary(RAFT_MESSAGE, ({ message }) => this.receive(message));
    this.localServer.unary(RESOLVE_ADDRESS, ({ raftId }) => {
      const member = this.member?.members.get(raftId);
      if (member === undefined) throw new RpcError("NotFound", "member not found");
      return { addr: member.addr };
    });
    this.port = new ManagerPort(daemon, this, host.listen);
  }

  get nodeId(): string {
    return this.identity.nodeId;
  }

  /** Returns the TLS configuration for the node's current certificate. */
  get tls(): TlsConfig {
    return this.host.tls;
  }

  get random(): SwarmRandom {
    return this.host.fabric.randomOf((this.fresh ?? this.replica.cluster)!.id);
  }

  get profile(): Profile {
    return this.host.fabric.profile;
  }

  /** Reports whether the manager has started its Raft node. */
  get hasJoinedRaft(): boolean {
    return this.member !== null;
  }

  get group(): RaftNode {
    return this.member!;
  }

  /**
   * Starts the Raft node from persisted state.
   *
   * @param fresh the cluster object if this manager creates the swarm
   * @param forceNewCluster whether to remove all other members
   */
  start({ id, disk }: RaftDisk, fresh: ClusterObject | null = null, forceNewCluster = false): void {
    this.fresh = fresh;
    this.member = new RaftNode(this, id, disk, this.sim, this.prng.stream(`raft/${disk.term}`));
    if (forceNewCluster) this.member.forceNewCluster();
    this.member.start();
    this.fresh = null;
  }

  /** Joins the Raft group through another manager. Throws RpcError or SysError on failure. */
  *join(channel: RpcChannel, addr: string, disk: Storage): Coroutine<RaftDisk> {
    const response = yield* callRpc(this.daemon, channel, JOIN_RAFT, { addr }, REQUEST_TIMEOUT_NS);
    const state = { id: response.raftId, disk };
    this.start(state);
    const others = response.members.filter(({ raftId }) => raftId !== response.raftId);
    this.transport.connect(others, new Set());
    return state;
  }

  stop(): void {
    if (this.stopped) return;
    this.halt();
    this.port.close();
  }

  /** Stops Raft and the transport without notifying the other managers. */
  halt(): void {
    this.stopped = true;
    this.member?.stop();
    this.transport.stop();
  }

  serve(call: ServerCall): void {
    const method = LEADER_METHODS.get(call.path);
    const error = authorize(call, this.replica.cluster);
    if (error !== null) call.end(error);
    else if (method === undefined) this.localServer.serve(call);
    else if (this.leaderService !== null) this.leaderService.serve(call);
    else if (call.isForwarded && controlFunction(call.path) !== undefined) this.serveAsFormerLeader(call);
    else this.daemon.go(() => this.forward(method, call));
  }

  /**
   * Serves a forwarded control call on a manager that no longer leads. Control calls are forwarded only once
   * (manager.go Run).
   */
  private serveAsFormerLeader(call: ServerCall): void {
    const name = controlFunction(call.path)!;
    attempt(call, () => {
      if (changesStore(name)) throw new RpcError("Unknown", LOST_LEADERSHIP);
      call.reply(this.reader.handle(name, call.request as readonly unknown[]), true);
    });
  }

  send(message: Message): void {
    this.transport.send(message);
  }

  startLeading(): void {
    this.leading = new Cluster(this, this.fresh);
    this.leaderService = new LeaderService(this, this.leading);
    this.logLeader();
    const { observer, name } = this.daemon.machine;
    observer?.event({ kind: "leader", source: "Raft", subject: name });
  }

  stopLeading(): void {
    if (!this.stopped) this.logLeader();
    this.leading?.stop();
    this.leaderService?.stop();
    this.leading = null;
    this.leaderService = null;
  }

  /**
   * Logs the current leader. The first half of the message never varies (manager.go handleLeadershipEvents).
   */
  private logLeader(): void {
    const leader = this.member?.leader?.nodeId ?? "no cluster leader";
    const message = `leadership changed from not yet part of a raft cluster to ${leader}`;
    this.daemon.log("info", message, { module: "node", "node.id": this.nodeId });
  }

  membersChanged(): void {
    if (this.member === null) return;
    const { id, members, removedMembers } = this.member;
    this.transport.connect(
      [...members.values()].filter(({ raftId }) => raftId !== id),
      removedMembers,
    );
    this.leading?.dispatcher.sessionsChanged();
  }

  removed(): void {
    if (!this.stopped) this.host.managerRemoved();
  }

  unreachable(id: RaftId): void {
    this.member?.act((raft) => raft.reportUnreachable(id));
  }

  snapshotSent(id: RaftId, arrived: boolean): void {
    this.member?.act((raft) => raft.reportSnapshot(id, arrived));
  }

  /** Reports whether the last Raft message to a member was delivered. */
  isActive(id: RaftId): boolean {
    return this.transport.isActive(id);
  }

  /**
   * Delivers a Raft message. It drops vote requests from unreachable managers, and messages for a previous
   * member at this address.
   */
  private *receive(message: Message): Coroutine<null> {
    const { member } = this;
    const { type, from, to } = message;
    if (member === null || this.stopped) throw new RpcError("Unavailable", "raft: node is not ready");
    if (member.removedMembers.has(from)) throw new RpcError("NotFound", MEMBER_REMOVED);
    // The transport also knows the members that the response to a join named, before the log has them.
    if (type === "MsgVote" && !(yield* this.transport.checkHealth(from))) return null;
    if (to === member.id && !this.stopped) member.step(message);
    return null;
  }

  /** Forwards a call to the leader and relays the responses. Waits if there is no leader. */
  private *forward(method: Method<unknown, unknown>, call: ServerCall): Coroutine<void> {
    const deadline = this.sim.now + REQUEST_TIMEOUT_NS;
    let isWaiting = false;
    if (call.isForwarded) {
      call.end(new RpcError("ResourceExhausted", NOT_LEADER));
      return;
    }
    while (call.isOpen) {
      if (this.leaderService !== null) {
        this.leaderService.serve(call);
        return;
      }
      const { member } = this;
      const channel = member === null ? null : this.transport.channelTo(member.raft.leader);
      if (channel !== null && (yield* this.relay(method, call, channel))) return;
      if (
        channel === null &&
        !isWaiting &&
        member !== null &&
        member.ticksWithoutLeader > LOST_QUORUM_TICKS
      ) {
        call.end(new RpcError("Unknown", LOST_QUORUM));
        return;
      }
      // A call that has started to wait for a leader continues until its deadline (raft.go LeaderConn).
      isWaiting = channel === null;
      if (this.sim.now >= deadline) {
        call.end(new RpcError("DeadlineExceeded", "context deadline exceeded"));
        return;
      }
      yield* sleep(LEADER_POLL_NS);
    }
  }

  /**
   * Relays a call over `channel`. Returns false if the connection closed before any response, or the peer is
   * not the leader.
   */
  private *relay(
    method: Method<unknown, unknown>,
    call: ServerCall,
    channel: RpcChannel,
  ): Coroutine<boolean> {
    const progress = new WaitQueue();
    let state: "silent" | "answering" | "over" | "astray" = "silent";
    const currentState = (): string => state;
    const onReply = (reply: Reply): void => {
      if (state === "over" || state === "astray") return;
      if ("message" in reply) {
        state = "answering";
        call.reply(reply.message);
      } else if (reply.end?.desc === NOT_LEADER) state = "astray";
      else {
        state = "over";
        call.end(reply.end);
      }
      progress.wake();
    };
    // For this node's own calls, the leader uses the connection's source address.
    const onBehalfOf = call.caller.nodeId === this.nodeId ? { ...call.caller, remote: "" } : call.caller;
    const keepOpen = method.isStreamed;
    const onward = channel.open(method, call.request, onReply, { onBehalfOf, keepOpen });
    call.more.listen((message) => onward.send(message, false));
    // There is no timeout, because some streams stay idle for long. A caller with a deadline cancels the call
    // itself.
    while ((currentState() === "silent" || currentState() === "answering") && channel.isOpen && call.isOpen)
      yield { queues: [progress, channel.ended, call.ended] };
    const responded = currentState() === "answering" || currentState() === "over";
    if (currentState() === "answering") call.end(new RpcError("Unavailable", "transport is closing"));
    if (!call.isOpen) onward.cancel();
    state = "over";
    return responded;
  }
}
