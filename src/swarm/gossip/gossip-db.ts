/**
 * Replicates network state by gossip (libnetwork networkdb). Each node owns its records and sends changes to
 * three nodes of the network every 200 ms; Lamport clocks order the updates. Nodes bulk sync whole tables
 * over TCP when they join a network and every 30 s. The records of a failed node are deleted or hidden.
 */

import { Timer } from "../../engine/sim/timer.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { type CodecCache, NO_CACHE } from "../../util/codec-cache.ts";
import type { Prng } from "../../util/prng.ts";
import type { NetworkDb, TableEvent, TableName, TableWatcher } from "../network/network-db.ts";
import type { Daemon } from "../process/daemon.ts";
import { RoutineTimer } from "../process/routine.ts";
import type { GossipTraits } from "../profile/profile.ts";
import { Attachments, witnessed } from "./attachments.ts";
import { BroadcastQueue } from "./broadcast-queue.ts";
import { ClusterLog, type Node } from "./cluster-log.ts";
import {
  type BulkSync,
  dbMessages,
  encodeCompound,
  encodeNetworkEvent,
  encodeNodeEvent,
  encodePushPull,
  type NetworkEvent,
  type NodeEvent,
  REAP_SEC,
  recordId,
  type TableRecord,
  tableRecord,
  type Value,
} from "./db-messages.ts";
import { GOSSIP_INTERVAL_NS, Memberlist, PACKET_BUDGET } from "./memberlist.ts";
import { isAlive, type Member, type MemberDelegate } from "./members.ts";
import { GossipNames } from "./names.ts";
import { ClusterNodes, type NodesOwner } from "./nodes.ts";
import { GossipKeys } from "./packets.ts";
import { type Entry, Records } from "./records.ts";
import { TableSync } from "./table-sync.ts";

/** Bytes that each event counts against the packet budget, which applies before compression. */
const NETWORK_EVENT_BYTES = 55;
const NODE_EVENT_BYTES = 28;
/** Overhead per message in a compound message. */
const COMPOUND_BYTES = 2;
const GOSSIP_NODES = 3;
/** Timeout for broadcasting a node event. */
const NODE_EVENT_NS = 5_000_000_000;
const BULK_SYNC_NS = 30_000_000_000;

export class GossipDb implements NetworkDb, MemberDelegate, NodesOwner {
  readonly nodeName: string;
  readonly members: Memberlist;
  readonly cache: CodecCache;
  readonly traits: GossipTraits;
  private readonly daemon: Daemon;
  private readonly names: GossipNames;
  private readonly keys: GossipKeys;
  /** Woken when the first keys arrive. Nothing can be sent before that. */
  private readonly keysReceived = new WaitQueue();
  private readonly prng: Prng;
  private readonly watcher: TableWatcher;
  readonly attachments: Attachments;
  private readonly tables: TableSync;
  readonly records = new Records();
  private readonly queues = new Map<string, BroadcastQueue<Uint8Array>>();
  /** Networks whose initial bulk sync has finished. Only their new records are rebroadcast. */
  private readonly inSync = new Set<string>();
  /** The failed nodes whose records are hidden from the watcher, each with the time at which they expire. */
  private readonly suspended = new Map<string, number>();
  private readonly log: ClusterLog;
  private readonly nodes: ClusterNodes;
  /** True while the initial push/pull is in progress. Network joins wait for it. */
  private isJoining = false;
  private readonly joinedCluster = new WaitQueue();
  /** True once the node's join event has been broadcast. Network and table events are held until then. */
  private isAnnounced = true;
  private isLeaving = false;
  private readonly leftCluster = new WaitQueue();
  tableClock = 0;
  private readonly phase: number;
  private readonly gossipTimer: Timer;
  private readonly bulkTimer: RoutineTimer;

  /**
   * @param ip the advertised address, as an int32
   * @param gossipNs phase of memberlist's gossip tick within its interval; random if undefined
   */
  constructor(
    daemon: Daemon,
    prng: Prng,
    ip: number,
    watcher: TableWatcher,
    gossipNs: number | undefined,
    traits: GossipTraits,
    cache = NO_CACHE,
    names = new GossipNames(),
  ) {
    this.names = names;
    this.traits = traits;
    this.daemon = daemon;
    this.prng = prng;
    this.watcher = watcher;
    this.cache = cache;
    this.nodeName = prng.hex(12);
    const { sim, pool } = daemon.machine.kernel;
    names.add(this.nodeName, daemon.machine.name);
    this.log = new ClusterLog(daemon, this.nodeName, names);
    this.nodes = new ClusterNodes(sim, prng, this.log, this);
    this.tables = new TableSync(this, daemon, this.log);
    const memberPrng = prng.stream("members");
    this.keys = new GossipKeys(prng.stream("nonces"), pool);
    this.members = new Memberlist(daemon, this.keys, memberPrng, this.nodeName, ip, this, gossipNs, cache);
    this.attachments = new Attachments(this.members);
    this.phase = prng.below(GOSSIP_INTERVAL_NS);
    this.gossipTimer = new Timer(sim, () => this.gossip());
    this.bulkTimer = new RoutineTimer(daemon.routine, () => this.bulkSyncTables());
  }

  /**
   * Opens the sockets at `listen` (int32; 0 for all addresses). Unless `seeds` is null, the node joins the cluster
   * once it has keys, through the int32 addresses that `seeds` returns at that time.
   */
  start(seeds: (() => readonly number[]) | null, listen = 0): void {
    this.members.start(listen);
    this.nodes.handleJoin(this.members);
    this.bulkTimer.armIn(BULK_SYNC_NS);
    this.isJoining = seeds !== null;
    this.isAnnounced = seeds === null;
    if (seeds !== null) this.daemon.go(() => this.joinCluster(seeds));
  }

  setKeys(keys: readonly Uint8Array[]): void {
    this.keys.set(keys, this.cache);
    this.keysReceived.wake();
  }

  /**
   * Reports whether the node has keys. It receives them in its first dispatcher session and cannot gossip
   * before.
   */
  get hasKeys(): boolean {
    return !this.keys.isEmpty;
  }

  /** Waits until the node has gossip keys. */
  *ready(): Coroutine<void> {
    while (!this.hasKeys) yield* waitFor(this.keysReceived);
  }

  *joinNetwork(networkId: string): Coroutine<void> {
    while (this.isJoining) yield* waitFor(this.joinedCluster);
    this.attach(networkId, false);
    this.queues.set(networkId, new BroadcastQueue());
    this.inSync.delete(networkId);
    yield* this.tables.exchange(this.prng.shuffle(this.attachments.nodesOf(networkId)));
    this.inSync.add(networkId);
  }

  get joinedNetworks(): string[] {
    return [...this.queues.keys()].filter((id) => this.attachments.hasJoined(id));
  }

  leaveNetwork(networkId: string): void {
    if (this.isLeaving || !this.attachments.hasJoined(networkId)) return;
    this.attach(networkId, true);
    for (const entry of [...this.records.values()]) {
      const { event, ltime } = entry.record;
      if (event.networkId !== networkId) continue;
      if (event.owner !== this.nodeName) this.records.delete(entry);
      else if (entry.reapNs < 0) this.store(tableRecord({ ...event, kind: "delete" }, ltime + 1, this.cache));
    }
  }

  create(table: TableName, networkId: string, key: string, value: Value): void {
    this.publish("create", table, networkId, key, value);
  }

  update(table: TableName, networkId: string, key: string, value: Value): void {
    if (this.ownEntry(table, networkId, key) !== null) this.publish("update", table, networkId, key, value);
  }

  remove(table: TableName, networkId: string, key: string): void {
    const entry = this.ownEntry(table, networkId, key);
    if (entry !== null) this.publish("delete", table, networkId, key, entry.record.event.value);
  }

  peers(networkId: string): { readonly name: string; readonly ip: number }[] {
    return [...this.members.members.values()].filter(
      (member) => isAlive(member) && this.attachments.isAttached(member.name, networkId),
    );
  }

  leave(): void {
    this.isLeaving = true;
    this.daemon.go(() => this.leaveCluster());
  }

  *left(): Coroutine<void> {
    if (this.members.isOpen) yield* waitFor(this.leftCluster);
  }

  halt(): void {
    for (const timer of [this.gossipTimer, this.bulkTimer]) timer.cancel();
    this.names.stop(this.nodeName);
    this.nodes.halt();
    this.members.halt();
    this.leftCluster.wake();
    this.tables.cancel();
  }

  notifyJoin(member: Member): void {
    this.nodes.handleJoin(member);
  }

  notifyLeave(member: Member): void {
    this.nodes.handleLeave(member);
  }

  notifyMessage(body: Uint8Array, source = 0): void {
    for (const one of dbMessages(body, this.cache))
      if (one.kind === "node") this.handleNodeEvent(one.event);
      else if (one.kind === "network") this.handleNetworkEvent(one.event, true);
      else if (one.kind === "sync") this.handleBulkSync(one.sync, source);
      else if (one.kind === "table") this.handleTableEvent(one.record, false);
  }

  localState(isJoin: boolean): Uint8Array {
    const { attachments } = this;
    if (isJoin) attachments.updateLocalTime();
    return encodePushPull({ ltime: attachments.time, networks: attachments.state(), node: this.nodeName });
  }

  mergeState(body: Uint8Array): void {
    for (const one of dbMessages(body, this.cache))
      if (one.kind === "state") {
        const { node, ltime, networks } = one.state;
        this.attachments.witness(ltime);
        this.nodes.handleEvent({ node, ltime, leave: false });
        for (const event of networks) this.handleNetworkEvent(event, false);
      }
  }

  /**
   * Runs a push/pull with the node at `addr` and broadcasts a join event. Returns an error message, or "" on
   * success.
   */
  *join(addr: number): Coroutine<string> {
    if (this.keys.isEmpty) return "no gossip keys are available yet";
    const failure = yield* this.members.join(addr);
    if (failure === "") yield* this.sendNodeEvent(false);
    return failure;
  }

  /** Joins every seed, because each manager may have restarted in isolation (networkdb cluster.go clusterJoin). */
  private *joinAll(addrs: readonly number[]): Coroutine<void> {
    for (const addr of addrs) yield* this.join(addr);
  }

  private *joinCluster(seeds: () => readonly number[]): Coroutine<void> {
    yield* this.ready();
    const [addr, ...more] = seeds();
    if (more.length > 0) this.daemon.go(() => this.joinAll(more));
    const failure = addr === undefined ? "" : yield* this.members.join(addr);
    if (failure !== "") this.log.joinFailed(addr, failure);
    this.isJoining = false;
    this.joinedCluster.wake();
    if (failure === "") yield* this.sendNodeEvent(false);
    this.isAnnounced = true;
    for (const event of this.attachments.events) this.sendNetworkEvent(event);
    this.armGossip();
  }

  private *leaveCluster(): Coroutine<void> {
    yield* this.sendNodeEvent(true);
    yield* this.members.leave();
    this.halt();
  }

  /** Broadcasts this node's join or leave event, and waits until it is sent or times out. */
  private *sendNodeEvent(leave: boolean): Coroutine<void> {
    const event = { leave, ltime: this.attachments.tick(), node: this.nodeName };
    const out = new WaitQueue();
    this.members.broadcast(encodeNodeEvent(event), NODE_EVENT_BYTES, "", () => out.wake());
    if (this.members.others().length > 0) yield* waitFor(out, NODE_EVENT_NS);
  }

  private handleNodeEvent(event: NodeEvent): void {
    this.attachments.witness(event.ltime);
    if (this.nodes.handleEvent(event)) this.members.broadcast(encodeNodeEvent(event), NODE_EVENT_BYTES, "");
  }

  hasStopped(name: string): boolean {
    return this.names.hasStopped(name);
  }

  hasLeft(name: string): boolean {
    return this.nodes.hasLeft(name);
  }

  admitNode(name: string): void {
    this.attachments.addNode(name);
    if (this.suspended.delete(name)) this.reportRecords(name, "create");
  }

  suspendNode(name: string): void {
    if (name === this.nodeName) return;
    if (this.traits.remembersFailedNodes) {
      this.suspended.set(name, this.daemon.machine.kernel.sim.now + REAP_SEC * 1e9);
      this.reportRecords(name, "delete");
    } else this.forgetNode(name);
  }

  /** Tells the watcher that a node's live records have appeared or disappeared. */
  private reportRecords(owner: string, kind: "create" | "delete"): void {
    for (const { record, reapNs } of [...this.records.values()])
      if (record.event.owner === owner && reapNs < 0) this.watcher.tableEvent({ ...record.event, kind });
  }

  /** Deletes a node's records and network attachments. */
  forgetNode(name: string): void {
    this.deleteNodeRecords(name, null);
    this.attachments.forgetNode(name);
    this.suspended.delete(name);
  }

  private attach(networkId: string, leave: boolean): void {
    const event = this.attachments.change(networkId, leave);
    if (this.isAnnounced) this.sendNetworkEvent(event);
  }

  /** Broadcasts a network event. It replaces any queued event for the same node and network. */
  private sendNetworkEvent(event: NetworkEvent): void {
    const key = `${event.node} ${event.networkId}`;
    this.members.broadcast(encodeNetworkEvent(event), NETWORK_EVENT_BYTES, key);
  }

  private handleNetworkEvent(event: NetworkEvent, isGossip: boolean): void {
    if (!this.attachments.applyEvent(event)) return;
    if (event.leave) this.deleteNodeRecords(event.node, event.networkId);
    if (isGossip) this.sendNetworkEvent(event);
  }

  /** Deletes a node's records of one network, or of all (null). */
  private deleteNodeRecords(owner: string, networkId: string | null): void {
    for (const entry of [...this.records.values()]) {
      const { record, reapNs } = entry;
      const { event, ltime } = record;
      if (event.owner !== owner || (networkId !== null && event.networkId !== networkId)) continue;
      const shouldNotify =
        reapNs < 0 && this.attachments.hasJoined(event.networkId) && !this.suspended.has(owner);
      if (networkId === null || !this.traits.buriesLeavers) this.records.delete(entry);
      else if (reapNs < 0) this.store(tableRecord({ ...event, kind: "delete" }, ltime, this.cache));
      if (shouldNotify) this.watcher.tableEvent({ ...event, kind: "delete" });
    }
  }

  private ownEntry(table: TableName, networkId: string, key: string): Entry | null {
    const entry = this.records.get(recordId({ table, networkId, key }));
    return entry === undefined || entry.reapNs >= 0 || entry.record.event.owner !== this.nodeName
      ? null
      : entry;
  }

  private publish(
    kind: TableEvent["kind"],
    table: TableName,
    networkId: string,
    key: string,
    value: Value,
  ): void {
    if (this.isLeaving) return;
    const event: TableEvent = { kind, table, networkId, key, owner: this.nodeName, value };
    const record = tableRecord(event, ++this.tableClock, this.cache);
    this.store(record);
    this.enqueue(record);
  }

  private store(record: TableRecord): void {
    const { now } = this.daemon.machine.kernel.sim;
    this.records.set({ record, reapNs: record.event.kind === "delete" ? now + record.reapSec * 1e9 : -1 });
  }

  /**
   * Applies and rebroadcasts a remote record, unless it is stale or belongs to a network that this node is
   * not on.
   */
  private handleTableEvent(record: TableRecord, bulk: boolean): void {
    const { event, ltime, id, reapSec } = record;
    const { owner, networkId, kind } = event;
    const old = this.records.get(id);
    if (old?.record === record || owner === this.nodeName) return;
    this.tableClock = witnessed(this.tableClock, ltime);
    // The record is dropped if its owner is not known to be attached, for example because the join event was
    // lost.
    const { attachments } = this;
    if (!attachments.hasJoined(networkId) || !attachments.isAttached(owner, networkId)) return;
    if (old !== undefined && old.record.ltime >= ltime) return;
    if (old === undefined && kind === "delete" && !bulk) return;
    this.store(record);
    const isChange = kind !== "delete" || (old !== undefined && old.reapNs < 0);
    if (isChange && !this.suspended.has(owner)) this.watcher.tableEvent(event);
    // An old tombstone for an unknown record has already reached all nodes.
    const isFresh = old !== undefined || kind !== "delete" || reapSec > REAP_SEC / 6;
    if (isFresh && this.inSync.has(networkId)) this.enqueue(record);
  }

  private enqueue({ event, bytes, id }: TableRecord): void {
    const queue = this.queues.get(event.networkId);
    if (queue === undefined) return;
    queue.add(bytes, bytes.length + COMPOUND_BYTES, id);
    this.armGossip();
  }

  private armGossip(): void {
    if (this.gossipTimer.armed || !this.members.isOpen || !this.isAnnounced) return;
    const { now } = this.daemon.machine.kernel.sim;
    const ticks = Math.floor((now - this.phase) / GOSSIP_INTERVAL_NS) + 1;
    this.gossipTimer.armAt(this.phase + ticks * GOSSIP_INTERVAL_NS);
  }

  private gossip(): void {
    let more = false;
    for (const [networkId, queue] of this.queues) {
      if (queue.isEmpty) continue;
      const nodes = this.prng.shuffle(this.attachments.nodesOf(networkId));
      // Messages count as transmitted even without peers. A node that joins later gets them by bulk sync.
      const { messages } = queue.take(PACKET_BUDGET, nodes.length + 1);
      const body = encodeCompound(messages);
      this.members.sendTo(
        nodes.slice(0, GOSSIP_NODES).map(({ ip }) => ip),
        body,
      );
      more ||= !queue.isEmpty;
    }
    if (more) this.armGossip();
  }

  private bulkSyncTables(): void {
    this.bulkTimer.armIn(BULK_SYNC_NS);
    this.reap();
    this.daemon.go(() => this.tables.exchangeAll(this.prng));
  }

  private handleBulkSync(sync: BulkSync, source: number): void {
    this.tableClock = witnessed(this.tableClock, sync.ltime);
    for (const one of dbMessages(sync.payload, this.cache))
      if (one.kind === "table") this.handleTableEvent(one.record, true);
      else if (one.kind === "network") this.handleNetworkEvent(one.event, true);
    this.tables.handleSync(sync, source);
  }

  private reap(): void {
    const { now } = this.daemon.machine.kernel.sim;
    this.nodes.reap();
    for (const entry of [...this.records.values()]) {
      // A hidden record must not outlive the tombstone that its owner may have for it.
      const reapNs = entry.reapNs >= 0 ? entry.reapNs : this.suspended.get(entry.record.event.owner);
      if (reapNs !== undefined && reapNs <= now) this.records.delete(entry);
    }
  }

  reconnectNode(node: Node, finished: () => void): void {
    this.daemon.go(() => this.reconnect(node, finished));
  }

  private *reconnect({ name, ip }: Node, finished: () => void): Coroutine<void> {
    if ((yield* this.join(ip)) === "") {
      const member = this.members.others().find((one) => one.name === name);
      if (member !== undefined) yield* this.tables.exchangeWith(member);
    }
    if (this.members.isOpen) finished();
  }
}
