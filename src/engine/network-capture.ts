/**
 * A packet capture on an emulated network. It records the frames of all interfaces, including those created
 * later, or of a selection that can change while it runs. The frames stay in memory, or are streamed to sinks.
 */

import { badArgument } from "../util/arguments.ts";
import { assert } from "../util/assert.ts";
import { UsageError } from "../util/errors.ts";
import { suggestion } from "../util/suggestion.ts";
import type { NetDevice } from "./core/net-device.ts";
import type { DeviceListener } from "./core/net-ns.ts";
import type { PacketTrace } from "./core/trace.ts";
import { HostNames } from "./host-names.ts";
import { type InterfaceName, parseInterfaceName } from "./interface-name.ts";
import type { EmulatedNetwork } from "./network.ts";
import { BulkPayloads } from "./pcap/capture-limits.ts";
import type { FrameSink } from "./pcap/frame-feed.ts";
import { FrameQueue } from "./pcap/frame-queue.ts";
import { Recorder } from "./pcap/recorder.ts";
import { DirectSink, type FrameOutput, QueueSink } from "./pcap/recorder-sinks.ts";
import { SEC } from "./sim/sim.ts";
import { FrameSelection } from "./trace/frame-selection.ts";
import { heldFile, passHeld, sinkOf } from "./trace/held-frames.ts";
import { type CaptureEvent, MergedWriter, type MergeSource } from "./trace/merge.ts";
import { interfaceLabel, type Place } from "./trace/packet-fate.ts";
import { PACKETS_BY_LEG, PathFrames } from "./trace/path-frames.ts";
import { type Pending, pendingPackets } from "./trace/uncaptured.ts";

export interface CaptureOptions {
  /** The interfaces to capture on. Default: all. */
  readonly interfaces?: readonly InterfaceName[];
  readonly promiscuous: boolean;
  /** Records packet traces, for the packet comments of the pcapng file. */
  readonly traces: boolean;
  /**
   * Taps an interface only when a frame reaches it, so that idle ones cost nothing and stay out of the files. A network
   * runs one such capture at a time, on all interfaces and without a pause.
   */
  readonly isLazy?: boolean;
}

/** The number of packets without a frame that a streamed capture keeps. */
const MAX_UNSEEN = 20_000;

const fileName = ({ machine, netns, name }: Place): string => `${machine}__${netns}__${name}.pcap`;

export class NetworkCapture {
  readonly name: string;
  readonly recorder: Recorder;
  readonly startedNs: number;
  /** null while the capture is running. */
  stoppedNs: number | null = null;
  /** Chooses the frames that the recorder holds; null unless {@link streamAndSelect} was called. */
  selection: FrameSelection | null = null;
  /** The frames that wait for their comments; null unless the capture is streamed. */
  queue: FrameQueue | null = null;
  private readonly network: EmulatedNetwork;
  /** The results of {@link writeTo}. */
  private direct: DirectSink | null = null;
  private bulk: BulkPayloads | null = null;
  /** Interfaces added and removed, in order. The last match wins. */
  private readonly selections: { readonly selector: InterfaceName; readonly enabled: boolean }[] = [];
  private readonly selectsAll: boolean;
  private readonly isLazy: boolean;
  private isPaused = false;
  private pendingAtStop: Pending | null = null;
  private readonly watcher: DeviceListener;
  private readonly hostNames: HostNames;
  /** When the names of all addresses were last looked up. It is infinite once they are final. */
  private namedNs = Number.NEGATIVE_INFINITY;
  private readonly events: CaptureEvent[] = [];
  private readonly onEvent = (text: string): void => {
    const frameCount = this.recorder.frameCount + this.recorder.omittedFrames;
    this.events.push({ timeNs: this.network.sim.now, frameCount, text });
    // The action may remove addresses, which earlier frames still use.
    this.hostNames.addAll();
  };

  constructor(network: EmulatedNetwork, name: string, options: CaptureOptions) {
    this.network = network;
    this.name = name;
    this.startedNs = network.sim.now;
    this.recorder = new Recorder(network.sim, options);
    this.hostNames = new HostNames(network);
    this.watcher = {
      up: (dev) => {
        this.hostNames.add([dev]);
        this.attach(dev);
      },
      unregistering: (dev) => {
        this.hostNames.add([dev]);
        this.detach(dev);
      },
    };
    const { interfaces = [], isLazy = false } = options;
    this.isLazy = isLazy;
    this.selectsAll = interfaces.length === 0;
    network.watchers.push(this.watcher);
    if (isLazy) {
      this.tapOnDemand();
      return;
    }
    this.hostNames.addVirtual();
    this.select(interfaces, true);
  }

  get hasAllInterfaces(): boolean {
    return this.selectsAll && this.selections.length === 0 && !this.isPaused;
  }

  /** Adds interfaces to the capture or removes them. Throws UsageError if one does not exist. */
  select(interfaces: readonly InterfaceName[], enabled: boolean): void {
    const devices = this.network.devices();
    for (const selector of interfaces) {
      if (!devices.some((dev) => matches(dev, selector)))
        throw new UsageError(unknownInterfaceMessage(devices, selector), 2);
      this.selections.push({ selector, enabled });
    }
    for (const dev of devices)
      if (!this.isSelected(dev)) this.detach(dev);
      else if (dev.isUp) this.attach(dev);
  }

  /**
   * Passes each frame to `output` at once, and holds none. Call it before the first frame, and before {@link stream}. If
   * the capture is streamed, `findsBulk` gives the frames their `Sighting.bulkBytes`.
   */
  writeTo(output: FrameOutput, findsBulk = false): void {
    this.direct = new DirectSink(this.network.sim, output);
    this.bulk = findsBulk ? new BulkPayloads(this.recorder.interfaces) : null;
    this.recorder.sink = this.direct;
  }

  /**
   * Passes the frames to `sinks` as the capture runs, and holds none. Call it before the first frame, on a capture
   * with traces.
   */
  stream(sinks: readonly FrameSink[]): void {
    const { recorder } = this;
    assert(recorder.tracer !== null && recorder.frameCount === 0, "the capture cannot be streamed");
    const { sim, pool } = this.network;
    const version = (): number => 2 * this.configGeneration + Number(this.hasAllInterfaces);
    this.queue = new FrameQueue({ sim, pool, interfaces: recorder.interfaces, version }, sinks);
    recorder.sink = new QueueSink(this.queue, this.direct, this.bulk);
    recorder.tracer.maxUnseen = MAX_UNSEEN;
  }

  /** Like {@link stream}, but the recorder holds a selection of bounded size, which is complete after {@link stop}. */
  streamAndSelect(sinks: readonly FrameSink[] = []): void {
    this.selection = new FrameSelection(this.recorder, (frame) =>
      sinks.every((sink) => sink.accepts?.(frame) ?? true),
    );
    this.stream([...sinks, this.selection]);
  }

  /** Names the network's events from now on in the frame comments. */
  markEvents(): void {
    this.network.eventListeners.add(this.onEvent);
  }

  /** Removes the taps until {@link resume}. Call it between events. */
  pause(): void {
    // The packets that remain in the queue go on without frames, so their comments cannot name machines.
    this.queue?.flush();
    this.isPaused = true;
    this.removeTaps();
  }

  resume(): void {
    this.queue?.flush();
    this.isPaused = false;
    this.select([], true);
  }

  stop(): void {
    if (this.stoppedNs !== null) return;
    this.stoppedNs = this.network.sim.now;
    this.network.watchers.splice(this.network.watchers.indexOf(this.watcher), 1);
    this.network.eventListeners.delete(this.onEvent);
    this.recorder.tracer?.keepWaiting();
    this.pendingAtStop = pendingPackets(this.network.pool);
    this.removeTaps();
    if (this.isLazy) this.network.pool.beforeFrame = null;
    else this.addNames();
    this.queue?.end();
  }

  /** Returns the packets that were on their way when the capture stopped, or that are now if it is running. */
  pending(): Pending {
    return this.pendingAtStop ?? pendingPackets(this.network.pool);
  }

  /**
   * Returns one entry, named `MACHINE__NETNS__IFACE.pcap`, for each interface that saw a frame, sorted by
   * name.
   */
  files(): { readonly name: string; readonly interfaceId: number }[] {
    return [...this.recorder.activeInterfaces()]
      .map((interfaceId) => ({ name: fileName(this.recorder.interfaces[interfaceId]), interfaceId }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Returns the pcap file of one interface, by its name or by that of its file, whose `.pcap` is optional. It has no frames
   * if the interface was silent. Throws UsageError if the capture does not cover the interface.
   */
  pcap(text: string): Uint8Array {
    const { machine, netns, name } = parseInterfaceName(text);
    const wanted = name === null ? text : fileName({ machine, netns: netns!, name });
    const isNamed = (file: string): boolean =>
      [file, `${file}.pcap`, file.replace(/\.pcap$/, "")].includes(wanted);
    const { interfaces } = this.recorder;
    const id = interfaces.map(fileName).findIndex(isNamed);
    if (id >= 0) return this.recorder.pcap(id);
    const label = wanted.replace(/(\.pcap)+$/, "").replaceAll("__", "/");
    throw badArgument(
      "pcap: name",
      `\`${this.name}\` has not captured on \`${label}\`, which is unknown, down or not selected${suggestion(label, interfaces.map(interfaceLabel))}`,
    );
  }

  /** Returns one pcapng file with the frames of all interfaces in time order. */
  pcapng(): Uint8Array {
    return heldFile(this.recorder, this.mergedWriter());
  }

  /** Returns a pcapng file with each packet once for each translation. The capture must have traces. */
  pathPcapng(): Uint8Array {
    const writer = this.mergedWriter({ reader: null, selection: PACKETS_BY_LEG });
    const path = new PathFrames(this, writer);
    return heldFile(this.recorder, writer, {
      write(all) {
        // This finds the causes of retransmissions.
        writer.commentsOf(all);
        const { frames, comments } = path.select(all);
        writer.add(frames, comments);
      },
      repeaterOf: (model) => path.repeaterOf(model, writer),
    });
  }

  /** Returns the IDs that the held packets have in the pcapng files, by the origins of their traces. */
  packetIds(): ReadonlyMap<PacketTrace, number> {
    if (this.selection !== null) return this.selection.packetIds;
    const ids = new Map<PacketTrace, number>();
    const { log } = this.recorder;
    for (let i = 0; log !== null && i < log.count; i++)
      if (log.isFirstOfPacket(i)) ids.set(log.trace(i).origin, ids.size + 1);
    return ids;
  }

  /** Returns the keys of the captured ESP packets as Wireshark's `esp_sa` table, or "" if there are none. */
  espKeys(): string {
    const writer = this.mergedWriter();
    passHeld(this.recorder, { ...sinkOf(writer), endBatch: () => writer.drain() });
    return writer.tunnels.espKeys();
  }

  /** Returns a writer of a pcapng file for the frames of this capture. */
  mergedWriter(overrides: Partial<MergeSource> = {}): MergedWriter {
    const { network } = this;
    let fromNs = this.startedNs;
    return new MergedWriter({
      interfaces: this.recorder.interfaces,
      hasAllInterfaces: () => this.hasAllInterfaces,
      unseen: this.recorder.unseen,
      reader: network.frameReader(),
      newKeyLog: () => {
        const untilNs = this.stoppedNs ?? network.sim.now;
        const keyLog = network.tlsKeyLog(fromNs, untilNs);
        fromNs = untilNs;
        return keyLog;
      },
      configGeneration: () => this.configGeneration,
      hostNames: () => this.currentNames(),
      events: this.events,
      ...overrides,
    });
  }

  private get configGeneration(): number {
    let sum = 0;
    for (const kernel of this.network.kernels.values()) sum += kernel.configGeneration;
    return sum;
  }

  /** Returns the names so far. It looks for addresses that were added to running devices once per second. */
  private currentNames(): ReadonlyMap<number, string> {
    if (this.network.sim.now >= this.namedNs + SEC) this.addNames();
    return this.hostNames.names;
  }

  private addNames(): void {
    this.hostNames.addAll();
    this.namedNs = this.stoppedNs === null ? this.network.sim.now : Number.POSITIVE_INFINITY;
  }

  private tapOnDemand(): void {
    const { pool, kernels } = this.network;
    // A cached flow would pass its devices unnoticed.
    for (const kernel of kernels.values()) kernel.invalidateFlows();
    this.recorder.tracer?.start(pool);
    pool.beforeFrame = (dev) => {
      if (!this.recorder.devices.has(dev)) this.watcher.up!(dev);
    };
  }

  private removeTaps(): void {
    this.recorder.stop();
    for (const kernel of this.network.kernels.values()) kernel.flowCache.releaseTaps();
  }

  private isSelected(dev: NetDevice): boolean {
    return this.selections.findLast(({ selector: one }) => matches(dev, one))?.enabled ?? this.selectsAll;
  }

  private attach(dev: NetDevice): void {
    if (this.isPaused || !this.isSelected(dev)) return;
    this.recorder.attach(dev, dev.ns.kernel.name, dev.ns.name);
  }

  /** Without any interface, the capture also keeps no packets that are lost. */
  private detach(dev: NetDevice): void {
    this.recorder.detach(dev);
    if (this.recorder.devices.size === 0 && !this.isLazy) this.recorder.stop();
  }
}

/** Returns the error message for an interface that does not exist. */
function unknownInterfaceMessage(
  devices: readonly NetDevice[],
  { machine, netns, name }: InterfaceName,
): string {
  const all = devices.filter((dev) => matches(dev, { machine, netns: null, name: null }));
  if (all.length === 0) return `${machine} is off: run \`lab$ boot ${machine}\` first`;
  const inNamespace = all.filter(({ ns }) => ns.name === netns).map((dev) => dev.name);
  if (inNamespace.length > 0)
    return `${machine} has no interface ${name} in namespace ${netns}; available: ${inNamespace.join(", ")}`;
  const names = new Set(all.map(({ ns }) => ns.name));
  return `${machine} has no namespace ${netns}; available: ${[...names].join(", ")}`;
}

function matches(dev: NetDevice, { machine, netns, name }: InterfaceName): boolean {
  const { ns } = dev;
  return (
    ns.kernel.name === machine &&
    (netns === null || ns.isCalled(netns)) &&
    (name === null || dev.name === name)
  );
}
