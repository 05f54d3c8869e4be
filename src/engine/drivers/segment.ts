/**
 * A layer 2 segment: a learning switch with one link to each NIC.
 *
 * A frame is serialised at the sender, travels for `latencyNs`, and queues at the receiver's port if that is
 * busy. The switch is cut-through, so an idle port adds no delay. Queues are drop-tail and hold
 * only times and lengths, so a frame costs one event per receiver. They are limited in
 * bytes, so a short frame can fit where a long one does not.
 *
 * A frame reserves the receiver's link when it is switched. If it must wait long at its sender, that happens later, so
 * that the frames of other senders do not wait for it. A NIC with a qdisc sends only when its link is free.
 *
 * The sending NIC segments a GSO packet and finishes checksums. If nothing can happen to single segments and
 * the receiver's GRO would merge them again, the packet crosses whole, in the time of all its frames.
 */

import { DOUBLE } from "../../util/double.ts";
import type { Prng } from "../../util/prng.ts";
import { DROP, type DropReason } from "../core/drop-reason.ts";
import { applyLazyHeaders } from "../core/flow-cache/lazy-encap.ts";
import { frameIpOffset, skbFinishOffloads } from "../core/gso.ts";
import { MacTable } from "../core/mac-table.ts";
import type { NetDevice } from "../core/net-device.ts";
import { NETIF_F_GRO } from "../core/netdev-features.ts";
import type { Skb } from "../core/skb.ts";
import { DeviceQueue } from "../sched/device-queue.ts";
import { PacketList } from "../sched/qdisc.ts";
import { type EventSink, Lane, NO_OWNER, SEC, type Sim } from "../sim/sim.ts";
import { ETH_HLEN, ethDstHi, ethDstLo, ethSrcHi, ethSrcLo } from "../wire/ethernet.ts";
import { Backlog, type Clock } from "./backlog.ts";
import type { Distances } from "./distances.ts";
import { Flood } from "./flood.ts";
import { GRO_GAP_NS, Gro, groRestores } from "./gro.ts";
import { type NicPort, nicPlug, nicReceive, nicSetCarrier, nicUnplug } from "./nic.ts";

/** The properties of a segment. All of them can be changed at run time. */
export interface SegmentOptions {
  /** The one-way latency in ns. */
  latencyNs: number;
  /** The rate of each link. 0 disables serialisation delay and queueing. */
  bitsPerSecond: number;
  /** The maximum extra latency in ns, uniformly distributed. */
  jitterNs: number;
  /** The probabilities of loss and reordering, from 0 to 1. */
  loss: number;
  reorder: number;
  /** The queue size of each link in bytes. */
  queueBytes: number;
  /** The maximum IP packet size. Longer frames are dropped. */
  mtu: number;
}

/** The largest MTU of a segment, in bytes. */
export const MAX_SEGMENT_MTU = 9216;

export const SEGMENT_DEFAULTS: SegmentOptions = {
  latencyNs: 200_000,
  bitsPerSecond: 1_000_000_000,
  jitterNs: 0,
  loss: 0,
  reorder: 0,
  queueBytes: 1_000_000,
  mtu: 1500,
};

/** The bytes of preamble, start delimiter, FCS and inter-frame gap (IEEE 802.3). */
const FRAME_OVERHEAD = 24;
const MIN_FRAME = 60;
const VLAN_HLEN = 4;
/** The number of frames held for a paused machine, like the queue of a tap device. */
const HELD_FRAMES = 1000;
/** The ageing time of learned addresses, after which the switch floods again (IEEE 802.1D, 7.9.2). */
const AGEING_NS = 300 * SEC;

/** A filter in front of the NICs of a segment, such as a cloud's security group. */
export interface PortFilter {
  /** Reports whether a frame may reach a NIC. If not, it is consumed. */
  passes(skb: Skb, to: NetDevice): boolean;
}

/** Frames above this size in bytes carry bulk data. An ACK in two tunnels is shorter. */
const BULK_BYTES = 256;

/** Frames are switched up to this long before they leave their sender, which saves most events on a fast link. */
const LOOKAHEAD_NS = 125_000;

/** An entry in the switch's MAC table. */
class Station {
  port: SwitchPort;
  lastSeenNs = 0;
  constructor(port: SwitchPort) {
    this.port = port;
  }
}

/** A switch port and its link. A subclass supplies the far end of the link. */
export abstract class SwitchPort implements EventSink {
  readonly segment: Segment;
  /** Whether the link is cut. */
  cut = false;
  /** The partition group. Ports in different groups cannot reach each other. */
  group = 0;
  /** The link from the NIC, and the link to it. */
  readonly tx = new Backlog();
  readonly rx = new Backlog();
  /** If set, it keeps flooded frames from this port. `off` is behind the Ethernet header. Only `reach` sets it. */
  skipsFlood: ((skb: Skb, off: number) => boolean) | null = null;
  /** When the last frame that was switched has left the NIC, in ns. The `waiting` ones follow it without gaps. */
  txSentNs = 0;
  /** The Ethernet frames that have entered the link from the far end, without padding and FCS. */
  txBytes = DOUBLE;
  readonly waiting = new PacketList();
  /** Has an event at `txSentNs` while frames wait. */
  readonly departures: Lane;
  /**
   * When the last of the frames for this port leaves its sender, in ns. The link is reserved up to `rx.freeNs`, but only
   * the time beyond this one is spent in the port's queue.
   */
  rxSentNs = 0;
  /** Whether a frame has taken the place in `rx` that becomes free next. */
  isOverbooked = false;
  /**
   * A cache of the last frame's addresses and MAC table entries, valid while the table's `changes` is
   * unchanged.
   */
  private toHi = 0;
  private toLo = 0;
  private fromHi = 0;
  private fromLo = 0;
  private receiver: Station | null = null;
  private sender: Station | null = null;
  private changes = -1;
  /** Frames in flight to the far end, in order. */
  readonly arrivals: Lane;
  /** Its machine's place in the segment's `distances`. */
  place = 0;
  /** The frames in flight from each place, so that a near sender does not wait for a far one. `arrivals` is the first. */
  protected readonly lanes: Lane[];

  constructor(segment: Segment) {
    this.segment = segment;
    this.txBytes = 0;
    this.arrivals = new Lane(segment.sim, this);
    this.lanes = [this.arrivals];
    this.departures = new Lane(segment.sim, segment);
  }

  get cloud(): string | null {
    return this.segment.cloud;
  }

  /** How long a frame from the far end would now wait for the link, in ns. A qdisc's backlog is not included. */
  get txWaitNs(): number {
    return Math.max(this.tx.freeNs - this.segment.sim.now, 0);
  }

  /** How long a frame for the far end would now wait in the switch, in ns. */
  get rxWaitNs(): number {
    return Math.max(this.rx.freeNs - Math.max(this.rxSentNs, this.segment.sim.now), 0);
  }

  arrivalsFrom({ place }: SwitchPort): Lane {
    while (this.lanes.length <= place) this.lanes.push(new Lane(this.segment.sim, this));
    return this.lanes[place];
  }

  /** Delivers an arriving frame, an Skb that may be shared, to the far end. */
  abstract onEvent(arg: unknown): void;

  /** Whether the far end limits its queue itself. */
  get hasQdisc(): boolean {
    return false;
  }

  /** Counts a frame that did not fit into the queue of the link to the switch. */
  countTxDrop(): void {}

  /** Drops a frame that the far end has sent. */
  drop(skb: Skb, reason: DropReason): void {
    skb.drop(reason);
  }

  /** Reports whether the far end would merge the segments of a GSO frame. */
  merges(_skb: Skb): boolean {
    return false;
  }

  transmit(skb: Skb): void {
    this.segment.transmit(this, skb);
  }

  /**
   * Learns the source of a frame sent by this port, and returns its destination port, or null if that is
   * unknown.
   */
  learnAndLookUp(skb: Skb, table: MacTable<Station>): SwitchPort | null {
    const { lazyEncap: pending } = skb;
    const view = pending === null ? skb.view : pending.view;
    const data = pending === null ? skb.data : pending.first;
    const toHi = ethDstHi(view, data);
    const toLo = ethDstLo(view, data);
    const fromHi = ethSrcHi(view, data);
    const fromLo = ethSrcLo(view, data);
    if (
      this.changes !== table.changes ||
      this.toLo !== toLo ||
      this.fromLo !== fromLo ||
      this.toHi !== toHi ||
      this.fromHi !== fromHi
    ) {
      this.sender = stationOf(table, fromHi, fromLo, this);
      this.receiver = (toHi & 0x100) === 0 ? table.get(toHi, toLo) : null;
      this.toHi = toHi;
      this.toLo = toLo;
      this.fromHi = fromHi;
      this.fromLo = fromLo;
      this.changes = table.changes;
    }
    const { sim } = this.segment;
    this.sender!.port = this;
    this.sender!.lastSeenNs = sim.now;
    const station = this.receiver;
    return station !== null && station.lastSeenNs + AGEING_NS > sim.now ? station.port : null;
  }
}

/** A switch port with a NIC at the far end. */
class SegmentPort extends SwitchPort implements NicPort {
  readonly dev: NetDevice;
  /** Frames that arrived while the machine was paused. */
  private held: Skb[] = [];
  private readonly gro: Gro;

  constructor(segment: Segment, dev: NetDevice) {
    super(segment);
    this.dev = dev;
    this.gro = new Gro(dev);
  }

  override merges(skb: Skb): boolean {
    return groRestores(this.dev, skb);
  }

  override get hasQdisc(): boolean {
    return this.dev.egress !== null;
  }

  /** The time that the link needs for the frames that its machine has sent, including the NIC's qdisc, in ns. */
  get txBacklogNs(): number {
    const { egress } = this.dev;
    const { options } = this.segment;
    const bytes = egress instanceof DeviceQueue ? egress.root.backlogBytes : 0;
    const qdiscNs = options.bitsPerSecond === 0 ? 0 : (bytes * 8e9) / options.bitsPerSecond;
    return this.txWaitNs + qdiscNs;
  }

  /** The same for the busier direction. */
  get backlogNs(): number {
    return Math.max(this.txBacklogNs, this.rx.freeNs - this.segment.sim.now);
  }

  override drop(skb: Skb, reason: DropReason): void {
    // A cached path leaves the device of an earlier hop.
    skb.dev = this.dev;
    skb.drop(reason);
  }

  override countTxDrop(): void {
    this.dev.txDropped++;
  }

  onEvent(arg: unknown): void {
    const skb = (arg as Skb).unshared();
    const { kernel } = this.dev.ns;
    if (this.cut) {
      this.gro.drop(DROP.CABLE_CUT);
      skb.drop(DROP.CABLE_CUT);
    } else if (kernel.sim.enter(kernel.owner)) this.receive(skb);
    else if (this.held.length < HELD_FRAMES) this.held.push(skb);
    else skb.drop(DROP.CABLE_QUEUE_FULL);
  }

  private receive(skb: Skb): void {
    const { dev, gro } = this;
    const { filter } = this.segment;
    if (filter !== null && !filter.passes(skb, dev)) {
      gro.flush();
      return;
    }
    const hasGro = (dev.features & NETIF_F_GRO) !== 0;
    if (!hasGro && gro.held === null) nicReceive(dev, skb);
    else gro.receive(skb, hasGro && this.isFollowed());
  }

  /** Reports whether another frame arrives soon enough for GRO. */
  private isFollowed(): boolean {
    for (let i = 0; i < this.lanes.length; i++) {
      const lane = this.lanes[i];
      if (!lane.isEmpty && lane.headNs - lane.sim.now <= GRO_GAP_NS) return true;
    }
    return false;
  }

  release(): void {
    const { held, arrivals } = this;
    this.held = [];
    for (const skb of held) arrivals.push(0, skb);
  }
}

function transmitFrom(skb: Skb, port: SwitchPort): void {
  port.transmit(skb);
}

function switchFrom(skb: Skb, port: SwitchPort): void {
  port.segment.switchWaiting(port, skb);
}

function addBytes(byMachine: Map<string, number>, { dev, txBytes }: SegmentPort): void {
  byMachine.set(dev.ns.kernel.name, (byMachine.get(dev.ns.kernel.name) ?? 0) + txBytes);
}

function stationOf(table: MacTable<Station>, hi: number, lo: number, port: SwitchPort): Station {
  const known = table.get(hi, lo);
  if (known !== null) return known;
  const station = new Station(port);
  table.set(hi, lo, station);
  return station;
}

export class Segment implements EventSink {
  readonly name: string;
  readonly options: SegmentOptions;
  /** The ports that have a NIC. */
  readonly ports: SegmentPort[] = [];
  readonly sim: Sim;
  filter: PortFilter | null = null;
  /** Set it before the first NIC is attached. */
  distances: Distances | null = null;
  /** Sees each frame that `loss` is about to drop. */
  onRandomLoss: ((skb: Skb) => void) | null = null;
  /** The preset of its gateway, if it stands for a cloud's network. */
  cloud: string | null = null;
  /** All ports, including those that lead outside the network. */
  private readonly allPorts: SwitchPort[] = [];
  /** The `txBytes` of the ports that were detached, by machine. A reboot replaces a port. */
  private readonly detachedBytes = new Map<string, number>();
  private readonly prng: Prng;
  private readonly table = new MacTable<Station>();
  private readonly spareFloods: Flood[] = [];
  /** A cache of the last frame's length, link rate and serialisation time. */
  private frameBytes = -1;
  private frameRate = 0;
  private frameNs = 0;
  /** When the frame that is being switched starts at its sender. */
  private readonly frameStart = { now: 0 };

  /** `prng` drives loss, jitter, reordering and the drops at a full port. */
  constructor(name: string, sim: Sim, prng: Prng, options: Partial<SegmentOptions> = {}) {
    this.name = name;
    this.sim = sim;
    this.prng = prng;
    this.options = { ...SEGMENT_DEFAULTS, ...options };
  }

  /** Connects a NIC to a new port. */
  attach(dev: NetDevice): SegmentPort {
    const port = new SegmentPort(this, dev);
    port.place = this.distances?.placeOf(dev.ns.kernel.name) ?? 0;
    this.ports.push(port);
    this.addPort(port);
    // Otherwise frames to a rebooted machine would go to its old port until it sends one itself.
    const station = this.table.get(dev.addrHi, dev.addrLo);
    if (station !== null && !this.allPorts.includes(station.port)) station.port = port;
    nicPlug(dev, port);
    return port;
  }

  /** Disconnects a NIC. Frames in flight to it are dropped. */
  detach(dev: NetDevice): void {
    const port = this.portOf(dev);
    if (port === undefined) return;
    addBytes(this.detachedBytes, port);
    this.removePort(port);
    port.release();
    this.ports.splice(this.ports.indexOf(port), 1);
    nicUnplug(dev);
  }

  /** Returns the bytes that each machine has sent on this segment. */
  bytesByMachine(): Map<string, number> {
    const bytes = new Map(this.detachedBytes);
    for (const port of this.ports) addBytes(bytes, port);
    return bytes;
  }

  /** Returns the longest latency between two of the ports, in ns. */
  longestLatencyNs(ports: readonly SwitchPort[] = this.ports): number {
    if (this.distances === null || ports.length < 2) return this.options.latencyNs;
    return Math.max(...ports.map((a) => Math.max(...ports.map((b) => (a === b ? 0 : this.latencyNs(a, b))))));
  }

  private latencyNs(from: SwitchPort, to: SwitchPort): number {
    const { latencyNs } = this.options;
    return from.place === 0 ? latencyNs : this.distances!.latencyNs(latencyNs, from.place, to.place);
  }

  addPort(port: SwitchPort): void {
    this.allPorts.push(port);
  }

  /** Removes a port that was added. Frames in flight to it are dropped. */
  removePort(port: SwitchPort): void {
    port.cut = true;
    this.allPorts.splice(this.allPorts.indexOf(port), 1);
  }

  portOf(dev: NetDevice): SegmentPort | undefined {
    return this.ports.find((port) => port.dev === dev);
  }

  /** Cuts a port's link. The NIC loses carrier, and frames in flight to it are dropped. */
  cut(port: SegmentPort): void {
    if (port.cut) return;
    port.cut = true;
    nicSetCarrier(port.dev, false);
  }

  heal(port: SegmentPort): void {
    if (!port.cut) return;
    port.cut = false;
    nicSetCarrier(port.dev, true);
  }

  /** Sends a frame from the far end of port `from`. Consumes the packet. */
  transmit(from: SwitchPort, skb: Skb): void {
    const { options, sim } = this;
    if (from.cut) {
      from.drop(skb, DROP.CABLE_CUT);
      return;
    }
    if (skb.csumStart !== 0) {
      applyLazyHeaders(skb);
      if (skb.gsoSize === 0 || !this.transmitWhole(from, skb))
        skbFinishOffloads(skb, frameIpOffset(skb), from, transmitFrom);
      return;
    }
    const lenBytes = skb.tail - skb.data;
    if (lenBytes > options.mtu + ETH_HLEN + VLAN_HLEN) {
      from.drop(skb, DROP.MTU);
      return;
    }
    if (from.tx.freeNs <= sim.now) from.tx.freeNs = sim.now;
    else if (!this.queuesAtSender(from, lenBytes)) {
      from.countTxDrop();
      from.drop(skb, DROP.CABLE_QUEUE_FULL);
      return;
    }
    from.txBytes += lenBytes;
    if (lenBytes !== this.frameBytes || options.bitsPerSecond !== this.frameRate)
      this.cacheFrameTime(lenBytes);
    if (skb.sender !== null) this.chargeSender(from, skb);
    const waits = this.holdsBack(from, skb);
    from.tx.freeNs += this.frameNs;
    if (waits) return;
    from.txSentNs = from.tx.freeNs;
    this.forward(from, skb);
  }

  /** Keeps a frame that starts at `from.tx.freeNs` if it is too early to switch it, and reports whether it did. */
  private holdsBack(from: SwitchPort, skb: Skb): boolean {
    if (from.waiting.length === 0) {
      // Between two ports, there is no other sender.
      if (from.tx.freeNs - this.sim.now <= LOOKAHEAD_NS || this.allPorts.length <= 2) return false;
      from.txSentNs = from.tx.freeNs;
      from.departures.push(from.txSentNs - this.sim.now, from);
    }
    from.waiting.push(skb);
    return true;
  }

  /** Switches the next of the frames that wait at a port. */
  onEvent(arg: unknown): void {
    const from = arg as SwitchPort;
    const { waiting } = from;
    while (waiting.length > 0 && from.txSentNs - this.sim.now <= LOOKAHEAD_NS)
      this.switchWaiting(from, waiting.shift()!);
    if (waiting.length > 0) from.departures.push(from.txSentNs - this.sim.now, from);
  }

  /** Switches a frame that starts at `from.txSentNs`. Consumes the packet. */
  switchWaiting(from: SwitchPort, skb: Skb): void {
    if (from.cut) from.drop(skb, DROP.CABLE_CUT);
    else if (skb.gsoSize === 0) {
      if (skb.length !== this.frameBytes || this.options.bitsPerSecond !== this.frameRate)
        this.cacheFrameTime(skb.length);
      from.txSentNs += this.frameNs;
      this.forward(from, skb);
    } else {
      const busyNs = this.gsoNs(skb);
      const to = this.wholeReceiver(from, skb);
      if (to === null) skbFinishOffloads(skb, frameIpOffset(skb), from, switchFrom);
      else this.deliverWhole(from, to, skb, busyNs);
    }
  }

  /** Sends and consumes a GSO packet if it would arrive whole anyway, and reports whether it did. */
  private transmitWhole(from: SwitchPort, skb: Skb): boolean {
    const { sim } = this;
    const busyNs = this.gsoNs(skb);
    const to = this.wholeReceiver(from, skb);
    if (from.tx.freeNs < sim.now) from.tx.freeNs = sim.now;
    if (to === null || !this.queuesAtSender(from, skb.wireLength)) return false;
    from.txBytes += skb.wireLength;
    if (skb.sender !== null) this.chargeSender(from, skb);
    if (!this.holdsBack(from, skb)) {
      from.txSentNs = from.tx.freeNs;
      this.deliverWhole(from, to, skb, busyNs);
    }
    from.tx.freeNs += busyNs;
    return true;
  }

  /** Returns the serialisation time of all frames of a GSO packet. */
  private gsoNs(skb: Skb): number {
    const firstBytes = skb.length - skb.gsoExcess;
    const fullFrames = skb.gsoSegs - 1;
    return (
      fullFrames * this.serialisationNs(firstBytes) +
      this.serialisationNs(skb.wireLength - fullFrames * firstBytes)
    );
  }

  /** Returns the port at which a GSO packet would arrive whole, or null. */
  private wholeReceiver(from: SwitchPort, skb: Skb): SwitchPort | null {
    const { options, sim } = this;
    const firstBytes = skb.length - skb.gsoExcess;
    if (options.loss > 0 || options.jitterNs > 0 || options.reorder > 0) return null;
    if (firstBytes > options.mtu + ETH_HLEN + VLAN_HLEN || this.serialisationNs(firstBytes) > GRO_GAP_NS)
      return null;
    const to = from.learnAndLookUp(skb, this.table);
    if (to === null || to === from || to.group !== from.group || to.cut || !to.merges(skb)) return null;
    return this.freeBytes(to.rx, sim) >= skb.wireLength ? to : null;
  }

  /** Passes on a GSO packet that starts at `from.txSentNs`. */
  private deliverWhole(from: SwitchPort, to: SwitchPort, skb: Skb, busyNs: number): void {
    if (to.rx.freeNs > from.txSentNs) to.rx.add(skb.wireLength);
    to.rx.freeNs = Math.max(from.txSentNs, to.rx.freeNs) + busyNs;
    from.txSentNs += busyNs;
    to.rxSentNs = Math.max(to.rxSentNs, from.txSentNs);
    to.arrivalsFrom(from).push(to.rx.freeNs - this.sim.now + this.latencyNs(from, to), skb);
  }

  /** Lets the socket that sent a frame pay for it until the link is free, which holds its program back. */
  private chargeSender(from: SwitchPort, skb: Skb): void {
    if (from.tx.freeNs > this.sim.now) skb.sender!.wmemChargeFor(skb, from.tx.freeNs - this.sim.now);
    skb.sender = null;
  }

  /** Switches a frame to its destination port, or floods it. Its serialisation ends at `from.txSentNs`. */
  private forward(from: SwitchPort, skb: Skb): void {
    const { loss } = this.options;
    if (loss > 0 && this.prng.fraction() < loss) {
      this.onRandomLoss?.(skb);
      from.drop(skb, DROP.CABLE_LOSS);
      return;
    }
    const known = from.learnAndLookUp(skb, this.table);
    if (known !== null) {
      if (known === from || known.group !== from.group) from.drop(skb, DROP.CABLE_CUT);
      else this.deliver(from, known, skb);
      return;
    }
    let last: SwitchPort | null = null;
    let flood: Flood | null = null;
    // If N machines ask for each other's addresses at once, N³ frames wait at busy ports.
    let shared: Skb | null = null;
    for (let i = 0; i < this.allPorts.length; i++) {
      const port = this.allPorts[i];
      if (port === from || port.group !== from.group || port.skipsFlood?.(skb, skb.data + ETH_HLEN)) continue;
      if (last !== null) {
        if (this.reserveIfIdle(from, last, skb)) {
          flood ??= this.spareFloods.pop() ?? new Flood(this.sim, this.spareFloods);
          flood.addPort(last, last.arrivals.lastNs - this.sim.now, skb);
        } else if (skb.trace !== null) this.deliver(from, last, skb.clone());
        else {
          shared ??= skb.clone();
          this.deliver(from, last, skb.pool.share(shared));
        }
      }
      last = port;
    }
    shared?.unshared().consume();
    if (last === null) skb.consume();
    else this.deliver(from, last, skb);
  }

  /**
   * Reserves the link of `to` if the frame will not be delayed there, and sets `arrivals.lastNs` to the
   * arrival time. Returns false otherwise, and for a traced packet, whose trace requires the copy to be made
   * now.
   */
  private reserveIfIdle(from: SwitchPort, to: SwitchPort, skb: Skb): boolean {
    const { latencyNs, jitterNs, reorder } = this.options;
    const doneNs = from.txSentNs;
    const { arrivals } = to;
    const isDelayed = to.rx.freeNs + this.frameNs > doneNs || doneNs + latencyNs < arrivals.lastNs;
    if (isDelayed || from.place !== 0 || jitterNs > 0 || reorder > 0 || to.cut || skb.trace !== null)
      return false;
    to.rx.freeNs = doneNs;
    to.rxSentNs = doneNs;
    arrivals.lastNs = doneNs + latencyNs;
    return true;
  }

  private deliver(from: SwitchPort, to: SwitchPort, skb: Skb): void {
    const { options } = this;
    const doneNs = from.txSentNs;
    if (to.cut) {
      from.drop(skb.unshared(), DROP.CABLE_CUT);
      return;
    }
    const freeNs = to.rx.freeNs + this.frameNs;
    const sentNs = to.rxSentNs > doneNs ? to.rxSentNs : doneNs;
    if (freeNs > sentNs && !this.queuesAtPort(from, to)) {
      from.drop(skb.unshared(), DROP.CABLE_QUEUE_FULL);
      return;
    }
    to.rxSentNs = sentNs;
    to.rx.freeNs = freeNs > doneNs ? freeNs : doneNs;
    const latencyNs = this.latencyNs(from, to);
    let atNs = to.rx.freeNs + latencyNs;
    if (options.jitterNs > 0) atNs += this.prng.below(options.jitterNs + 1);
    if (options.reorder > 0 && this.prng.fraction() < options.reorder) {
      // Delay the frame by one more latency, so that later frames overtake it.
      const { owner } = this.sim;
      this.sim.owner = NO_OWNER;
      this.sim.schedule(atNs + latencyNs, to, skb);
      this.sim.owner = owner;
      return;
    }
    (from.place === 0 ? to.arrivals : to.arrivalsFrom(from)).push(atNs - this.sim.now, skb);
  }

  private freeBytes(backlog: Backlog, clock: Clock): number {
    const { bitsPerSecond, queueBytes } = this.options;
    const bytes = backlog.bytesAt(clock);
    return bitsPerSecond === 0 ? queueBytes : queueBytes - bytes;
  }

  /** Adds a frame to the queue of its sender's link if it fits, and reports whether it did. */
  private queuesAtSender(from: SwitchPort, lenBytes: number): boolean {
    if (this.freeBytes(from.tx, this.sim) < lenBytes && !from.hasQdisc) return false;
    from.tx.add(lenBytes);
    return true;
  }

  /**
   * The same for the current frame and the queue of a port. With exact times, the same sender would take every place that
   * becomes free (Floyd and Jacobson, "On Traffic Phase Effects in Packet-Switched Gateways"). So half of the bulk frames
   * that find the queue full take the next place, and the frame that would have got it is dropped instead.
   */
  private queuesAtPort(from: SwitchPort, to: SwitchPort): boolean {
    const { frameBytes } = this;
    this.frameStart.now = from.txSentNs - this.frameNs;
    const spareBytes = this.freeBytes(to.rx, this.frameStart) - frameBytes;
    if (spareBytes >= 0) to.rx.add(frameBytes);
    if (frameBytes <= BULK_BYTES) return spareBytes >= 0;
    if (to.isOverbooked) {
      to.isOverbooked = spareBytes < 0;
      return spareBytes >= 2 * frameBytes;
    }
    if (spareBytes >= 0) return true;
    to.isOverbooked = this.prng.fraction() < 0.5;
    return to.isOverbooked;
  }

  /** Computes and caches the serialisation time for a frame length. */
  private cacheFrameTime(lenBytes: number): void {
    this.frameBytes = lenBytes;
    this.frameRate = this.options.bitsPerSecond;
    this.frameNs = this.serialisationNs(lenBytes);
  }

  private serialisationNs(lenBytes: number): number {
    const { bitsPerSecond } = this.options;
    return bitsPerSecond === 0 ? 0 : Math.round(wireBytes(lenBytes) * (8e9 / bitsPerSecond));
  }
}

/** Returns the bytes of a link's rate that an Ethernet frame takes. */
export function wireBytes(lenBytes: number): number {
  return Math.max(lenBytes, MIN_FRAME) + FRAME_OVERHEAD;
}
