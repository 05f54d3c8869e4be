/**
 * The transport between managers (swarmkit manager/state/raft/transport). Each manager keeps a connection to
 * every other one, for Raft messages and for forwarded calls.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { Coroutine } from "../../host/process.ts";
import { after } from "../../host/timers.ts";
import type { TlsConfig } from "../../host/tls/connection.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import { parseHostPort } from "../api/host-port.ts";
import { callError } from "../errors/dial-errors.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { Daemon } from "../process/daemon.ts";
import type { Message, RaftId } from "../raft/messages.ts";
import { callRpc, type RpcChannel } from "../rpc/rpc.ts";
import { dialRpc, type Target } from "../rpc/secure-channel.ts";
import { HEALTH, RAFT_MESSAGE, type RaftMember, RESOLVE_ADDRESS } from "./api.ts";

/** Timeout for any message, including entries and snapshots. */
const SEND_TIMEOUT_NS = 2_000_000_000;
const DIAL_TIMEOUT_NS = 20_000_000_000;
/** gRPC's reconnect backoff: each delay is 1.6 times the previous one, with 20% jitter. */
const INITIAL_BACKOFF_NS = 1_000_000_000;
const MAX_BACKOFF_NS = 8_000_000_000;
const BACKOFF_FACTOR = 1.6;
const BACKOFF_JITTER = 0.2;
const MAX_QUEUED = 4096;
/** Time for which gRPC keeps the connection to a removed member (transport.go RemovePeer). */
const RETIRING_NS = 8_000_000_000;
/** Error returned to a manager that was removed from the group. */
export const MEMBER_REMOVED = "raft: member was removed from the cluster";

export interface TransportHost {
  readonly daemon: Daemon;
  readonly tls: TlsConfig;
  readonly prng: Prng;
  /** Reports a failed send. `snapshotSent` reports the result of sending a snapshot. */
  unreachable(id: RaftId): void;
  snapshotSent(id: RaftId, arrived: boolean): void;
  /** Called when another manager reports that this one was removed. */
  removed(): void;
}

/** Returns the dial target for a manager at `address:port`. */
export function managerAt(text: string): Target {
  return { ...parseHostPort(text)!, serverName: "swarm-manager" };
}

class Peer {
  readonly member: RaftMember;
  channel: RpcChannel | null = null;
  /** True if the last health check or message succeeded. */
  isActive = false;
  private readonly host: TransportHost;
  private readonly queue: Message[] = [];
  private readonly wakeup = new WaitQueue();
  private stopped = false;
  /** The last connection error. */
  private lastError = "";

  constructor(host: TransportHost, member: RaftMember) {
    this.host = host;
    this.member = member;
    host.daemon.go(() => this.run());
  }

  stop(): void {
    this.stopped = true;
    this.channel?.close();
    this.wakeup.wake();
  }

  /**
   * Stops a removed peer after a grace period, during which queued messages are still sent and the connection
   * is redialled.
   */
  retire(): void {
    after(this.host.daemon.machine.kernel.sim, RETIRING_NS, () => this.stop());
  }

  send(message: Message): void {
    this.queue.push(message);
    if (this.queue.length > MAX_QUEUED) this.reportFailure(this.queue.shift()!);
    this.wakeup.wake();
  }

  private reportFailure({ type, to }: Message): void {
    this.isActive = false;
    if (type === "MsgSnap") this.host.snapshotSent(to, false);
    else this.host.unreachable(to);
  }

  /** Connects and sends the queued messages, waiting for each response before the next message. */
  private *run(): Coroutine<void> {
    let backoffNs = INITIAL_BACKOFF_NS;
    while (!this.stopped) {
      const channel = yield* this.connect();
      if (channel !== null) {
        backoffNs = INITIAL_BACKOFF_NS;
        yield* this.deliver(channel);
        this.channel = null;
        continue;
      }
      yield* this.failFor(Math.round(backoffNs * (1 + (this.host.prng.fraction() * 2 - 1) * BACKOFF_JITTER)));
      backoffNs = Math.min(backoffNs * BACKOFF_FACTOR, MAX_BACKOFF_NS);
    }
  }

  /** Waits out the backoff. gRPC fails every message immediately during that time. */
  private *failFor(pauseNs: number): Coroutine<void> {
    const { sim } = this.host.daemon.machine.kernel;
    const end = sim.now + pauseNs;
    while (!this.stopped) {
      for (const one of this.queue.splice(0)) {
        this.log("error sending message to peer", this.lastError);
        this.reportFailure(one);
      }
      if (sim.now >= end) return;
      yield { queues: [this.wakeup], timeoutNs: end - sim.now };
    }
  }

  private *deliver(channel: RpcChannel): Coroutine<void> {
    while (channel.isOpen && !this.stopped) {
      const next = this.queue.shift();
      if (next === undefined) yield { queues: [this.wakeup, channel.ended] };
      else yield* this.transmit(channel, next);
    }
  }

  private *transmit(channel: RpcChannel, message: Message): Coroutine<void> {
    const { daemon } = this.host;
    const { type, to } = message;
    try {
      yield* callRpc(daemon, channel, RAFT_MESSAGE, { message }, SEND_TIMEOUT_NS);
      this.isActive = true;
      if (type === "MsgSnap") this.host.snapshotSent(to, true);
    } catch (error) {
      if (error instanceof RpcError && error.desc === MEMBER_REMOVED) this.host.removed();
      else if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
      if (this.stopped) return;
      this.log("error receiving response", this.reasonOf(error, true));
      this.reportFailure(message);
    }
  }

  private log(message: string, error: string): void {
    this.host.daemon.log("error", message, { error });
  }

  private reasonOf(error: SysError | RpcError, wasOpen: boolean): string {
    return (error instanceof SysError ? callError(error, this.member.addr, wasOpen) : error).message;
  }

  /** Dials the peer and checks its health. Returns null on failure. */
  private *connect(): Coroutine<RpcChannel | null> {
    const { daemon, tls } = this.host;
    try {
      const channel = yield* dialRpc(daemon, tls, managerAt(this.member.addr), DIAL_TIMEOUT_NS);
      this.channel = channel;
      if (this.stopped) channel.close();
      else yield* callRpc(daemon, channel, HEALTH, { service: "Raft" }, SEND_TIMEOUT_NS);
      this.isActive = true;
      return channel;
    } catch (error) {
      if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
      this.lastError = this.reasonOf(error, this.channel !== null);
      this.channel?.close();
      this.channel = null;
      return null;
    }
  }
}

export class RaftTransport {
  private readonly host: TransportHost;
  private readonly peers = new Map<RaftId, Peer>();
  /** Members whose address is being resolved. */
  private readonly resolving = new Set<RaftId>();
  private stopped = false;

  constructor(host: TransportHost) {
    this.host = host;
  }

  /**
   * Updates the peers: connects to `members` and retires those in `removed`. Other peers stay, because the
   * entry that adds them may not be applied yet.
   */
  connect(members: readonly RaftMember[], removed: ReadonlySet<RaftId>): void {
    for (const [id, peer] of this.peers) {
      const member = members.find(({ raftId }) => raftId === id);
      if (!removed.has(id) && (member === undefined || member.addr === peer.member.addr)) continue;
      if (removed.has(id)) peer.retire();
      else peer.stop();
      this.peers.delete(id);
    }
    for (const member of members)
      if (!this.peers.has(member.raftId)) this.peers.set(member.raftId, new Peer(this.host, member));
  }

  send(message: Message): void {
    const peer = this.peers.get(message.to);
    if (peer !== undefined) peer.send(message);
    else if (!this.resolving.has(message.to)) this.host.daemon.go(() => this.sendUnknown(message));
  }

  /**
   * Sends to a member that joined while this manager was offline, resolving its address through another peer.
   */
  private *sendUnknown(message: Message): Coroutine<void> {
    const { to } = message;
    const known = [...this.peers.keys()].flatMap((id) => this.channelTo(id) ?? []);
    if (known.length === 0) return;
    this.resolving.add(to);
    try {
      const { daemon, prng } = this.host;
      // The peer is random, as in Go map order (longestActive). One that was also offline cannot resolve the
      // address.
      const { addr } = yield* callRpc(
        daemon,
        prng.pick(known),
        RESOLVE_ADDRESS,
        { raftId: to },
        SEND_TIMEOUT_NS,
      );
      if (!this.peers.has(to) && !this.stopped)
        this.peers.set(to, new Peer(this.host, { raftId: to, nodeId: "", addr }));
      this.peers.get(to)?.send(message);
    } catch (error) {
      if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
    } finally {
      this.resolving.delete(to);
    }
  }

  /** Returns the connection to a member if it is open and active, or null. */
  channelTo(id: RaftId): RpcChannel | null {
    const peer = this.peers.get(id);
    return peer?.isActive && peer.channel?.isOpen ? peer.channel : null;
  }

  /** Reports whether a member passes a health check. */
  *checkHealth(id: RaftId): Coroutine<boolean> {
    const channel = this.peers.get(id)?.channel ?? null;
    if (channel === null) return false;
    try {
      yield* callRpc(this.host.daemon, channel, HEALTH, { service: "Raft" }, SEND_TIMEOUT_NS);
      return true;
    } catch (error) {
      if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
      return false;
    }
  }

  isActive(id: RaftId): boolean {
    return this.peers.get(id)?.isActive ?? false;
  }

  stop(): void {
    this.stopped = true;
    for (const peer of this.peers.values()) peer.stop();
    this.peers.clear();
  }
}
