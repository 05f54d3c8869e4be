/**
 * The shared paths of a machine, which serve the packets that have no cached flow. Nothing is stored for a connection:
 * a replay looks up its entries, and branches on what it finds.
 */
import type { Kernel } from "../kernel.ts";
import type { Skb } from "../skb.ts";
import { FLOW_MISS, FLOW_RECORDED, FLOW_REPLAYED, type FlowResult } from "./key.ts";
import type { RecorderPool } from "./recorder-pool.ts";
import { SharedKey } from "./shared-key.ts";
import { SharedRecording } from "./shared-recording.ts";
import { Probe } from "./shared-step.ts";
import { IRREGULAR, SharedTree, UNKNOWN } from "./shared-tree.ts";

const BUCKET_BITS = 10;
/** With this many trees and recordings, the machine forgets them all. */
const MAX_SIZE = 4096;
/** The packets that a configuration must last before any lookup, as a multiple of the cost of a recording. */
const WARMUP_RECORDINGS = 24;

export class SharedPaths {
  static readonly unsaved = ["recorders"];
  /** The number of packets replayed so far. */
  replayed = 0;
  /** The cost of a recording, in packets. With 0, every packet without a path is recorded. */
  recordingCost = 8;
  private readonly kernel: Kernel;
  private readonly recorders: RecorderPool;
  private readonly key = new SharedKey();
  private readonly probe = new Probe();
  private configGeneration = 0;
  private warmupPackets = 0;
  /** The hash buckets, or null during the warm-up. Each counts the packets that found no tree in it. */
  private buckets: { readonly trees: (SharedTree | null)[]; readonly misses: Uint8Array } | null = null;
  private size = 0;

  constructor(kernel: Kernel, recorders: RecorderPool) {
    this.kernel = kernel;
    this.recorders = recorders;
  }

  /**
   * Looks up a packet with `data` at its IP header: a received one, or a local one, which has no `dev`. It must be
   * called inside a section. Consumes the packet if the result is FLOW_REPLAYED.
   */
  lookup(skb: Skb): FlowResult {
    const { kernel, key } = this;
    const probe = this.probe;
    if (this.configGeneration !== kernel.configGeneration || this.size >= MAX_SIZE) this.clear();
    if (this.warmupPackets > 0) {
      this.warmupPackets--;
      return FLOW_MISS;
    }
    // A packet may skip its waits in the backlog only if nothing else could run meanwhile.
    const endsAtBacklog = skb.dev === null || kernel.hasBacklog;
    const tree = key.read(skb, endsAtBacklog) ? this.findTree() : null;
    if (tree === null) return FLOW_MISS;
    if (kernel.sim.now >= tree.expiresNs) tree.clear();
    tree.packets++;
    key.start(probe);
    const path = tree.find(probe, skb);
    if (path === UNKNOWN || path === IRREGULAR) {
      probe.undoDraws();
      return path === UNKNOWN ? this.record(tree, skb, endsAtBacklog) : FLOW_MISS;
    }
    if (!path.wasReplayed) tree.unused--;
    path.wasReplayed = true;
    this.replayed++;
    path.replay(kernel, probe, skb);
    return FLOW_REPLAYED;
  }

  private clear(): void {
    this.kernel.flowCache.flushUnread();
    this.configGeneration = this.kernel.configGeneration;
    this.warmupPackets = WARMUP_RECORDINGS * this.recordingCost;
    this.buckets = null;
    this.size = 0;
  }

  /** Returns the tree of {@link key}. A key gets one only when it has been seen often, because many are rare. */
  private findTree(): SharedTree | null {
    const key = this.key;
    const { trees, misses } = (this.buckets ??= {
      trees: new Array<SharedTree | null>(1 << BUCKET_BITS).fill(null),
      misses: new Uint8Array(1 << BUCKET_BITS),
    });
    const bucket = key.hash >>> (32 - BUCKET_BITS);
    for (let tree = trees[bucket]; tree !== null; tree = tree.next)
      if (key.equals(tree.place, tree.words)) return tree;
    if (++misses[bucket] < this.recordingCost) return null;
    misses[bucket] = 0;
    this.size++;
    trees[bucket] = new SharedTree(key, trees[bucket]);
    return trees[bucket];
  }

  /** Starts a recording if the tree has earned one. Each recording that was of no use makes the next one rarer. */
  private record(tree: SharedTree, skb: Skb, endsAtBacklog: boolean): FlowResult {
    const { recorders, key } = this;
    if (tree.packets < this.recordingCost * (1 + tree.unused * tree.unused)) return FLOW_MISS;
    if (recorders.current.isBusy || !recorders.acquire()) return FLOW_MISS;
    tree.packets = 0;
    tree.unused++;
    this.size++;
    const { current } = this.recorders;
    current.beginShared(skb, new SharedRecording(current, tree, key, endsAtBacklog), key.isTunnel);
    return FLOW_RECORDED;
  }
}
