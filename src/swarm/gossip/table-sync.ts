/**
 * Bulk sync between two nodes (networkdb cluster.go, bulkSync). One sends all its records for their common
 * networks, and the other replies with its own.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { type Coroutine, waitFor } from "../../host/process.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import type { Daemon } from "../process/daemon.ts";
import type { ClusterLog } from "./cluster-log.ts";
import { type BulkSync, encodeBulkSync, encodeCompound, encodeNetworkEvent } from "./db-messages.ts";
import type { GossipDb } from "./gossip-db.ts";
import type { Member } from "./members.ts";
import { encodeUserStream } from "./packets.ts";

/** Timeout for the peer's bulk sync reply. */
const REPLY_TIMEOUT_NS = 30_000_000_000;

/** The database whose tables are synchronised. */
type TableOwner = Pick<
  GossipDb,
  "nodeName" | "members" | "records" | "cache" | "tableClock" | "attachments" | "traits" | "ready"
>;

export class TableSync {
  private readonly owner: TableOwner;
  private readonly daemon: Daemon;
  private readonly log: ClusterLog;
  /** Wait queues for outstanding replies, by node name. */
  private readonly awaited = new Map<string, WaitQueue>();
  /** The last encoded bulk sync. A joining node sends identical data to every peer. */
  private lastSent = { what: "", text: new Uint8Array(0) as Uint8Array };

  constructor(owner: TableOwner, daemon: Daemon, log: ClusterLog) {
    this.owner = owner;
    this.daemon = daemon;
    this.log = log;
  }

  /** Bulk syncs with each node in turn, skipping unreachable ones. */
  *exchange(nodes: readonly Member[]): Coroutine<void> {
    for (const node of nodes) if (this.owner.members.isOpen) yield* this.exchangeWith(node);
  }

  /** Stops waiting for replies after this node has left the cluster. */
  cancel(): void {
    for (const replied of this.awaited.values()) replied.wake();
  }

  /** Bulk syncs with one node. Returns false if it is unreachable. */
  *exchangeWith(node: Member): Coroutine<boolean> {
    const replied = new WaitQueue();
    this.awaited.set(node.name, replied);
    try {
      yield* this.send(node.ip, this.owner.attachments.commonNetworks(node), true);
      if ((yield* waitFor(replied, REPLY_TIMEOUT_NS)) === "timeout") this.log.bulkSyncTimedOut(node);
      return true;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.log.bulkSyncFailed(node, error);
      return false;
    } finally {
      if (this.awaited.get(node.name) === replied) this.awaited.delete(node.name);
    }
  }

  /**
   * Syncs each local network once with a random peer, which also covers the other networks that the peer
   * shares. Tries a second peer if the first is unreachable.
   */
  *exchangeAll(prng: Prng): Coroutine<void> {
    const { attachments } = this.owner;
    const done = new Set<string>();
    for (const networkId of attachments.networks) {
      if (done.has(networkId)) continue;
      const nodes = attachments.nodesOf(networkId);
      if (nodes.length === 0) continue;
      const first = prng.pick(nodes);
      const common = attachments.commonNetworks(first);
      if (yield* this.exchangeWith(first)) for (const id of common) done.add(id);
      else if (nodes.length > 1) yield* this.exchangeWith(prng.pick(nodes.filter((one) => one !== first)));
    }
  }

  /**
   * Sends all records of the networks to the node at `ip`. `unsolicited` requests a reply. Throws connection
   * errors.
   */
  *send(ip: number, networks: readonly string[], unsolicited: boolean): Coroutine<void> {
    yield* this.owner.ready();
    const { tableClock: ltime, nodeName: node, records, cache, attachments, traits } = this.owner;
    const { now } = this.daemon.machine.kernel.sim;
    const second = records.hasDeleted(networks) ? Math.floor(now / 1e9) : 0;
    // They come first, because the receiver drops the records of a node that it does not know to be attached.
    const attached = traits.syncsAttachments
      ? attachments.state().filter(({ networkId }) => networks.includes(networkId))
      : [];
    const times = attached.map((event) => event.ltime);
    const what = `${records.version} ${second} ${ltime} ${unsolicited} ${networks} ${times}`;
    if (this.lastSent.what !== what) {
      const payload = encodeCompound([...attached.map(encodeNetworkEvent), ...records.encode(networks, now)]);
      const text = encodeUserStream(encodeBulkSync({ ltime, unsolicited, node, networks, payload }), cache);
      this.lastSent = { what, text };
    }
    yield* this.owner.members.sendStream(ip, this.lastSent.text);
  }

  /**
   * Completes or replies to a bulk sync whose records have been applied. `source` is the sender's address
   * (int32).
   */
  handleSync({ unsolicited, node, networks }: BulkSync, source: number): void {
    // A node that has just joined may not be a known member yet.
    const from = this.owner.members.members.get(node)?.ip ?? source;
    if (!unsolicited) this.awaited.get(node)?.wake();
    else if (from !== 0) this.daemon.go(() => this.send(from, networks, false));
  }
}
