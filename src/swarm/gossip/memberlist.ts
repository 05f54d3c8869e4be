/**
 * Cluster membership and failure detection (hashicorp/memberlist with its LAN configuration): SWIM probes on
 * UDP 7946 with indirect probes and a TCP fallback, suspicion and refutation, gossip every 200 ms, and
 * push/pull state exchange over TCP.
 */

import { Timer } from "../../engine/sim/timer.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { UdpSock } from "../../engine/socket/udp-sock.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { acceptTcp, closeSocket, GO_BACKLOG, listenTcp, openUdp, recvUdp } from "../../host/socket.ts";
import { after } from "../../host/timers.ts";
import type { CodecCache } from "../../util/codec-cache.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import { dialText } from "../errors/dial-errors.ts";
import type { Daemon } from "../process/daemon.ts";
import { RoutineTimer } from "../process/routine.ts";
import { BroadcastQueue } from "./broadcast-queue.ts";
import {
  isAlive,
  type Member,
  type MemberDelegate,
  type MemberUpdate,
  NO_ACCUSERS,
  newMember,
  pushPullInterval,
  recentlyDead,
  suspicionTimeout,
} from "./members.ts";
import {
  decodePacket,
  decodeState,
  decodeUserStream,
  encodePacket,
  encodeProbe,
  encodeState,
  encodeUpdate,
  encodeUser,
  GOSSIP_PORT,
  type GossipKeys,
  MESSAGE_TYPE,
  type ProbeMessage,
  type PushPullState,
} from "./packets.ts";
import { Prober } from "./prober.ts";
import { GossipStreams } from "./streams.ts";

export const GOSSIP_INTERVAL_NS = 200_000_000;
const GOSSIP_NODES = 3;
const TCP_TIMEOUT_NS = 10_000_000_000;
/** Timeout for broadcasting the leave message. */
const LEAVE_NS = 1_000_000_000;
/** Bytes available for messages in a 1400-byte packet. */
export const PACKET_BUDGET = 1371;
/** Bytes that each compressed state update counts against the packet budget. */
const UPDATE_BYTES = { alive: 171, suspect: 55, dead: 55, left: 55 } as const;

export class Memberlist {
  readonly name: string;
  readonly ip: number;
  readonly members = new Map<string, Member>();
  /** Incremented whenever a member joins or leaves. */
  changes = 0;
  /** Cache of the other alive and suspect members; null when stale. */
  private aliveCache: readonly Member[] | null = null;
  readonly daemon: Daemon;
  private readonly keys: GossipKeys;
  private readonly cache: CodecCache;
  private readonly streams: GossipStreams;
  private readonly prng: Prng;
  readonly delegate: MemberDelegate;
  private readonly self: Member;
  private readonly queue = new BroadcastQueue<Uint8Array>();
  private readonly gossipTimer: Timer;
  private readonly pushPullTimer: RoutineTimer;
  private readonly gossipPhase: number;
  private lastDeathNs = Number.NEGATIVE_INFINITY;
  private udp: UdpSock | null = null;
  private listener: TcpSock | null = null;
  private readonly prober: Prober;

  constructor(
    daemon: Daemon,
    keys: GossipKeys,
    prng: Prng,
    name: string,
    ip: number,
    delegate: MemberDelegate,
    gossipNs: number | undefined,
    cache: CodecCache,
  ) {
    this.daemon = daemon;
    this.keys = keys;
    this.cache = cache;
    this.streams = new GossipStreams(daemon, keys, cache);
    this.prng = prng;
    this.name = name;
    this.ip = ip;
    this.delegate = delegate;
    this.self = newMember(name, ip, 1);
    this.members.set(name, this.self);
    const { sim } = daemon.machine.kernel;
    const randomPhase = prng.below(GOSSIP_INTERVAL_NS);
    this.gossipPhase = (gossipNs ?? randomPhase) % GOSSIP_INTERVAL_NS;
    this.gossipTimer = new Timer(sim, () => this.gossip());
    this.prober = new Prober(this, prng.stream("probes"));
    this.pushPullTimer = new RoutineTimer(daemon.routine, () => this.pushPullRandom());
  }

  /** Opens port 7946 at `listen` (int32; 0 for all addresses) and starts probing. */
  start(listen: number): void {
    const { daemon, prng } = this;
    const udp = openUdp(daemon.process, listen || "dual-stack", GOSSIP_PORT);
    const listener = listenTcp(daemon.process, listen || "dual-stack", GOSSIP_PORT, GO_BACKLOG);
    udp.dualStack = listen === 0;
    listener.dualStack = listen === 0;
    this.udp = udp;
    this.listener = listener;
    daemon.go(() => this.receive(udp));
    daemon.go(() => this.accept(listener));
    this.prober.start();
    this.pushPullTimer.armIn(prng.below(pushPullInterval(1)) + pushPullInterval(1));
    this.broadcastUpdate({ kind: "alive", name: this.name, ip: this.ip, incarnation: 1, from: this.name });
  }

  /**
   * Runs a push/pull with the node at `addr`. Returns an error message, or "" on success. `isJoin` is false
   * for the periodic exchange.
   */
  *join(addr: number, isJoin = true): Coroutine<string> {
    try {
      const reply = yield* this.streams.request(addr, this.state(isJoin), TCP_TIMEOUT_NS);
      if (reply[0] === MESSAGE_TYPE.pushPull) this.merge(decodeState(reply.subarray(1)));
      return "";
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      return dialText(addr, GOSSIP_PORT, error);
    }
  }

  /**
   * Sends a user message built by {@link encodeUserStream} to one node over TCP. Throws if the connection
   * fails.
   */
  *sendStream(addr: number, text: Uint8Array): Coroutine<void> {
    yield* this.streams.send(addr, text, TCP_TIMEOUT_NS);
  }

  /** Pings a member over TCP and reports whether it responded. */
  *pingStream({ ip, name }: Member, seq: number, timeoutNs: number): Coroutine<boolean> {
    const ping = encodeProbe({ kind: "ping", seq, target: name, source: this.ip }, this.name);
    const reply = yield* this.streams.request(ip, ping, timeoutNs);
    return decodePacket(reply, this.cache).some((message) => message.kind === "ack" && message.seq === seq);
  }

  /** Broadcasts a leave message, then shuts down. */
  *leave(): Coroutine<void> {
    const sent = new WaitQueue();
    this.self.state = "left";
    this.self.diedNs = this.daemon.machine.kernel.sim.now;
    this.broadcastUpdate(this.updateOf(this.self), () => sent.wake());
    this.delegate.notifyLeave(this.self);
    if (this.alive().length > 0) yield* waitFor(sent, LEAVE_NS);
    this.halt();
  }

  /** Closes the sockets and stops probing without notifying other members. */
  halt(): void {
    for (const timer of [this.gossipTimer, this.pushPullTimer]) timer.cancel();
    this.prober.stop();
    this.queue.clear();
    if (this.udp !== null) closeSocket(this.daemon.process, this.udp);
    if (this.listener !== null) closeSocket(this.daemon.process, this.listener);
    this.udp = null;
    this.listener = null;
  }

  get isOpen(): boolean {
    return this.udp !== null;
  }

  /** Returns the other members that are alive or suspect. */
  others(): Member[] {
    return this.alive().slice();
  }

  private alive(): readonly Member[] {
    this.aliveCache ??= [...this.members.values()].filter(
      (member) => member !== this.self && isAlive(member),
    );
    return this.aliveCache;
  }

  private changed(): void {
    this.aliveCache = null;
    this.changes++;
  }

  /** Gossips a user message. `finished` is called when it leaves the broadcast queue. */
  broadcast(body: Uint8Array, bytes: number, key: string, finished?: () => void): void {
    this.queue.add(encodeUser(body), bytes, key, finished);
    this.armGossip();
  }

  /** Sends a user message to the given nodes over UDP. */
  sendTo(addrs: readonly number[], body: Uint8Array): void {
    const packet = encodePacket([encodeUser(body)], true, this.cache);
    for (const addr of addrs) this.transmit(addr, packet);
  }

  /** Sends a probe message and piggybacks queued broadcasts on it. */
  sendProbe(addr: number, message: ProbeMessage): void {
    if (this.udp === null || this.keys.isEmpty) return;
    const own = encodeProbe(message, this.name);
    const { messages } = this.queue.take(PACKET_BUDGET - own.length, this.alive().length + 1);
    this.send(addr, [own, ...messages], false);
  }

  private *receive(udp: UdpSock): Coroutine<void> {
    while (!udp.closed) {
      const { data } = yield* recvUdp(udp);
      const text = this.keys.open(data);
      if (text !== null && this.isOpen) this.handle(text);
    }
  }

  private *accept(listener: TcpSock): Coroutine<void> {
    while (!listener.closed) {
      const sk = yield* acceptTcp(this.daemon.process, listener);
      this.streams.serve(sk, TCP_TIMEOUT_NS, (message) => this.handleStream(message, sk.daddr));
    }
  }

  /** Handles a stream message and returns the reply, or null if there is none. */
  private handleStream(message: Uint8Array, source: number): Uint8Array | null {
    if (!this.isOpen) return null;
    const body = message.subarray(1);
    if (message[0] === MESSAGE_TYPE.pushPull) {
      const remote = decodeState(body);
      const own = this.state(remote.isJoin);
      this.merge(remote);
      return own;
    }
    if (message[0] === MESSAGE_TYPE.user) {
      this.delegate.notifyMessage(decodeUserStream(body), source);
      return null;
    }
    const [ping] = decodePacket(message, this.cache);
    if (ping?.kind !== "ping" || ping.target !== this.name) return null;
    return encodeProbe({ kind: "ack", seq: ping.seq }, this.name);
  }

  private handle(text: Uint8Array): void {
    for (const message of decodePacket(text, this.cache)) {
      if (message.kind === "news") this.handleUpdate(message.news);
      else if (message.kind === "user") this.delegate.notifyMessage(message.body);
      else this.prober.handle(message);
    }
  }

  /** Sends a datagram, ignoring send errors. */
  private transmit(addr: number, packet: Uint8Array): void {
    if (this.udp === null || this.keys.isEmpty) return;
    try {
      this.udp.send(this.keys.seal(packet), addr, GOSSIP_PORT);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
  }

  /** Sends messages without piggybacked broadcasts. `isKnown` means that the receiver is a member. */
  send(addr: number, messages: readonly Uint8Array[], isKnown: boolean): void {
    if (this.udp !== null) this.transmit(addr, encodePacket(messages, isKnown, this.cache));
  }

  /** Arms the timer for the next gossip tick if broadcasts are queued. */
  private armGossip(): void {
    if (this.gossipTimer.armed || this.queue.isEmpty || this.udp === null) return;
    const { now } = this.daemon.machine.kernel.sim;
    const ticks = Math.floor((now - this.gossipPhase) / GOSSIP_INTERVAL_NS) + 1;
    this.gossipTimer.armAt(this.gossipPhase + ticks * GOSSIP_INTERVAL_NS);
  }

  /**
   * Sends queued broadcasts to random members. Recently dead members are included so that they can refute.
   */
  private gossip(): void {
    const dead = recentlyDead(this.members.values(), this.lastDeathNs, this.daemon.machine.kernel.sim.now);
    const targets = this.prng.shuffle(this.alive().concat(dead)).slice(0, GOSSIP_NODES);
    for (const target of targets) this.flushTo(target);
    if (targets.length > 0) this.armGossip();
  }

  private flushTo(target: Member): void {
    const { messages } = this.queue.take(PACKET_BUDGET, this.alive().length + 1);
    if (messages.length > 0) this.send(target.ip, messages, true);
  }

  private pushPullRandom(): void {
    this.pushPullTimer.armIn(pushPullInterval(this.members.size));
    const others = this.others().filter((member) => member.state === "alive");
    if (others.length === 0) return;
    const { ip, name } = this.prng.pick(others);
    this.daemon.go(
      function* (this: Memberlist) {
        const failure = yield* this.join(ip, false);
        if (failure !== "")
          this.daemon.log("warning", `memberlist: Push/Pull with ${name} failed: ${failure}`);
      }.bind(this),
    );
  }

  private state(isJoin: boolean): Uint8Array {
    const members = [...this.members.values()].map((member) => this.updateOf(member));
    return encodeState(members, this.delegate.localState(isJoin), isJoin);
  }

  /** Merges a remote node's state. Members that it considers dead are only marked suspect here. */
  private merge({ members, user }: PushPullState): void {
    for (const update of members)
      this.handleUpdate(update.kind === "dead" ? { ...update, kind: "suspect", from: this.name } : update);
    this.delegate.mergeState(user);
  }

  private updateOf({ name, ip, incarnation, state }: Member): MemberUpdate {
    return { kind: state, name, ip, incarnation, from: this.name };
  }

  private broadcastUpdate(update: MemberUpdate, finished?: () => void): void {
    this.queue.add(encodeUpdate(update), UPDATE_BYTES[update.kind], update.name, finished);
    this.armGossip();
  }

  private handleUpdate(update: MemberUpdate): void {
    const member = this.members.get(update.name);
    if (member === this.self && member.state === "left") return;
    if (update.kind === "alive") this.handleAlive(update, member);
    else if (member === undefined || update.incarnation < member.incarnation) return;
    else if (member === this.self) {
      const kind = update.kind === "suspect" ? "suspect" : "dead";
      this.refute(update);
      this.daemon.log("warning", `memberlist: Refuting a ${kind} message (from: ${update.from})`);
    } else if (update.kind === "suspect") this.suspect(member, update);
    else this.markDead(member, update);
  }

  private handleAlive(update: MemberUpdate, known: Member | undefined): void {
    if (known === this.self) {
      if (update.ip !== this.ip || update.incarnation > this.self.incarnation) this.refute(update);
      return;
    }
    if (known !== undefined && update.incarnation <= known.incarnation) return;
    const wasAlive = known !== undefined && isAlive(known);
    const member = known ?? newMember(update.name, update.ip, update.incarnation);
    member.incarnation = update.incarnation;
    member.state = "alive";
    member.accusers = NO_ACCUSERS;
    member.suspicion++;
    this.members.set(member.name, member);
    if (!wasAlive) this.changed();
    this.broadcastUpdate(update);
    if (!wasAlive) this.delegate.notifyJoin(member);
  }

  /** Refutes a claim about this node by broadcasting a higher incarnation number. */
  private refute(update: MemberUpdate): void {
    this.prober.adjustHealth(1);
    this.self.incarnation = Math.max(this.self.incarnation, update.incarnation) + 1;
    this.broadcastUpdate(this.updateOf(this.self));
  }

  /** Marks a member suspect after a failed probe. */
  suspectNow(member: Member): void {
    if (member.state === "alive") this.suspect(member, { ...this.updateOf(member), kind: "suspect" });
  }

  private suspect(member: Member, update: MemberUpdate): void {
    if (!isAlive(member)) return;
    const isNew = member.state === "alive";
    if (!isNew && member.accusers.includes(update.from)) return;
    const { sim } = this.daemon.machine.kernel;
    member.accusers = [...member.accusers, update.from];
    member.incarnation = update.incarnation;
    if (isNew) {
      member.state = "suspect";
      member.suspectedNs = sim.now;
    }
    this.broadcastUpdate({ ...update, kind: "suspect" });
    const timeout = suspicionTimeout(this.alive().length + 1, member.accusers.length - 1);
    const suspicion = ++member.suspicion;
    after(sim, Math.max(0, member.suspectedNs + timeout - sim.now), () => {
      if (member.state !== "suspect" || member.suspicion !== suspicion || !this.isOpen) return;
      const reason = `suspect timeout reached (${member.accusers.length - 1} peer confirmations)`;
      this.daemon.log("info", `memberlist: Marking ${member.name} as failed, ${reason}`);
      this.markDead(member, { ...this.updateOf(member), kind: "dead" });
    });
  }

  private markDead(member: Member, update: MemberUpdate): void {
    if (!isAlive(member)) return;
    member.state = update.kind === "left" ? "left" : "dead";
    this.changed();
    member.diedNs = this.daemon.machine.kernel.sim.now;
    this.lastDeathNs = member.diedNs;
    member.incarnation = update.incarnation;
    this.broadcastUpdate(update);
    this.delegate.notifyLeave(member);
  }
}
