/** A lab and its twin in the real kernel, and the traffic that each row sends through both. */
import { cpuNs } from "../../src/cli/bench/cpu-time.ts";
import type { KernelNamespace } from "../../src/cli/bench/kernel/namespace.ts";
import { planLab } from "../../src/cli/bench/kernel/plan-lab.ts";
import { KernelTwin } from "../../src/cli/bench/kernel/twin.ts";
import type { NetDevice } from "../../src/engine/core/net-device.ts";
import type { NetNs } from "../../src/engine/core/net-ns.ts";
import { MS } from "../../src/engine/sim/sim.ts";
import { deviceName, namespaceName } from "../../src/questions/ends.ts";
import { ENTRY_ADDRESS, IngressLab, TCP_PORT, UDP_PORTS } from "../ingress-lab.ts";
import { MESSAGE_BYTES, WRITE_BYTES } from "../tcp-workloads.ts";
import { Launcher } from "./launcher.ts";
import type { Tcpdumps } from "./tcpdumps.ts";

/** Minimum CPU time of a round; shorter rounds measure a fast side poorly. */
const ROUND_MS = 250;
/** Packets between two readings of the clock. With captures, packets per capture. */
const CHUNK = 1280;
const CAPTURED_CHUNK = 12_800;
/** Uncounted packets before each round, because the kernel side starts a new process each time. */
const WARM = 1280;
/** Frames sent to compare the paths. They outnumber the machines' background traffic. */
const PROBES = 640;
/** Connections of the TCP row. */
const CONNECTIONS = 64;
/** The overlay's MTU of 1450, less the IP header and the TCP header with timestamps. */
const FULL_SEGMENT_BYTES = 1398;
export const MIB = 1 << 20;

const launcher = new Launcher();
process.on("exit", () => launcher.close());

interface Report {
  readonly ns: number;
  /** The part of `ns` outside the kernel. */
  readonly userNs: number;
  readonly sent: number;
  readonly arrived: number;
}

function expectAll(side: string, sent: number, arrived: number): void {
  if (sent !== arrived) throw new Error(`${side}: ${arrived} of ${sent} packets arrived`);
}

/** Does a fixed piece of meshwire's work, and returns its size in the row's unit. */
export type Chunk = () => number;

/** Repeats `chunk` until `isOver`, and returns the CPU time per unit in ns. */
function repeat(chunk: Chunk, isOver: (units: number, spentNs: number) => boolean): number {
  const start = cpuNs();
  let units = 0;
  let spentNs = 0;
  while (!isOver(units, spentNs)) {
    units += chunk();
    spentNs = cpuNs() - start;
  }
  return spentNs / units;
}

export const meshwireRound = (chunk: Chunk): number =>
  repeat(chunk, (_, spentNs) => spentNs >= ROUND_MS * 1e6);

export const meshwireUnits = (chunk: Chunk, count: number): number =>
  repeat(chunk, (units) => units >= count);

/** Both sides of a row. A round returns CPU ns per packet, and throws if a packet does not arrive. */
export class Sides {
  readonly lab = new IngressLab();
  readonly twin: KernelTwin;
  /** The packets that `kernelCaptured` has sent. */
  kernelTapped = 0;
  /** The CPU time of all rounds of `packets.c`, and its part outside the kernel. */
  readonly kernelTime = { ns: 0, userNs: 0 };
  private readonly packets: string;
  /** The count of the kernel's last round. */
  private lastSent = 0;

  /** `prepare` changes the lab before it is copied. With `offloads`, the kernel keeps its default offloads. */
  constructor(packets: string, prepare: (lab: IngressLab) => void = () => {}, offloads = false) {
    this.packets = packets;
    prepare(this.lab);
    this.twin = new KernelTwin(planLab(this.lab.live), offloads);
    const fatal = this.twin.gaps.find(({ isFatal }) => isFatal);
    if (fatal !== undefined) throw new Error(`${fatal.namespace}: ${fatal.text}`);
  }

  twinOf(ns: NetNs): KernelNamespace {
    return this.twin.namespace(namespaceName(ns));
  }

  close(): void {
    this.twin.close();
  }

  /** Sends frames through both sides and checks that they passed the same interfaces. Returns those. */
  expectSamePath(): NetDevice[] {
    const frames = this.lab.frames(PROBES, 60);
    const devices = [...this.lab.lab.machines.values()]
      .flatMap(({ kernel }) => kernel.namespaces)
      .flatMap((ns) => ns.devices());
    const before = devices.map(({ rxPackets, txPackets }) => rxPackets + txPackets);
    this.meshwireNew(frames);
    const passed = devices.filter((dev, i) => dev.rxPackets + dev.txPackets - before[i] >= PROBES);
    this.kernelNew(frames);
    const ours = passed.map(deviceName).sort().join(" ");
    const kernels = [...this.twin.packetCounts()]
      .flatMap(([name, count]) => (count >= PROBES && !name.endsWith("/lo") ? name : []))
      .sort()
      .join(" ");
    if (ours !== kernels) throw new Error(`not the same path:\nmeshwire ${ours}\nkernel   ${kernels}`);
    return passed;
  }

  /** Cycles through the frames in the kernel for one round, sending each at least once. */
  kernelUdp(frames: readonly Uint8Array[], kind: "udp" | "tapped" = "udp"): number {
    return this.kernelRound(kind, [...UDP_PORTS, frames[0].length, WARM, ROUND_MS], Buffer.concat(frames));
  }

  /** Like `kernelUdp`, plus the time of `tcpdumps`, which also see the uncounted packets. */
  kernelCaptured(frames: readonly Uint8Array[], tcpdumps: Tcpdumps): number {
    const ns = this.kernelUdp(frames, "tapped");
    this.kernelTapped += this.lastSent + WARM;
    return ns + tcpdumps.takeCpuNs() / (this.lastSent + WARM);
  }

  /** Sends each frame once, as the first packet of its flow. */
  kernelNew(frames: readonly Uint8Array[]): number {
    return this.kernelRound("udp", [...UDP_PORTS, frames[0].length, 0, 0], Buffer.concat(frames));
  }

  kernelTcp(): number {
    return this.kernelRound("tcp", [ENTRY_ADDRESS, TCP_PORT, CONNECTIONS, 10 * WARM, ROUND_MS], null);
  }

  /** Returns CPU ns per MiB of one stream. */
  kernelBulk(): number {
    return MIB * this.kernelRound("bulk", [ENTRY_ADDRESS, TCP_PORT, WRITE_BYTES, ROUND_MS], null);
  }

  /** Returns CPU ns per connection. */
  kernelShort(): number {
    return this.kernelRound("short", [ENTRY_ADDRESS, TCP_PORT, MESSAGE_BYTES, ROUND_MS], null);
  }

  private kernelRound(kind: string, rest: readonly (string | number)[], input: Buffer | null): number {
    const { clientDev, taskNs } = this.lab;
    const words = [
      kind,
      this.twinOf(clientDev.ns).path,
      this.twinOf(taskNs).path,
      clientDev.name,
      ...rest,
    ].map(String);
    const stdout = launcher.run([this.packets, ...words], input ?? "");
    const { ns, userNs, sent, arrived } = JSON.parse(stdout) as Report;
    expectAll("kernel", sent, arrived);
    this.lastSent = sent;
    this.kernelTime.ns += ns;
    this.kernelTime.userNs += userNs;
    return ns / sent;
  }

  /** Cycles through the frames in the lab, sending each at least once. */
  meshwireUdp(frames: readonly Uint8Array[]): Chunk {
    const chunk = Math.ceil(Math.max(CHUNK, frames.length) / frames.length) * frames.length;
    return () => this.sendAll(frames, chunk);
  }

  /** Like `meshwireUdp`, while all interfaces are captured. One capture per chunk keeps memory use low. */
  meshwireCaptured(frames: readonly Uint8Array[]): Chunk {
    return () => {
      this.lab.captured(() => this.sendAll(frames, CAPTURED_CHUNK));
      return CAPTURED_CHUNK;
    };
  }

  /** Sends each frame once, as the first packet of its flow. */
  meshwireNew(frames: readonly Uint8Array[]): number {
    const start = cpuNs();
    this.sendAll(frames, frames.length);
    return (cpuNs() - start) / frames.length;
  }

  /**
   * Sends a full segment on each connection in turn. Counts the packets at the client's NIC, including ACKs.
   */
  meshwireTcp(): Chunk {
    const { lab } = this;
    const pairs = lab.tcpPairs(CONNECTIONS);
    const data = new Uint8Array(FULL_SEGMENT_BYTES);
    const buffer = new Uint8Array(65_536);
    return () => {
      let sent = 0;
      let received = 0;
      const before = lab.clientPackets;
      while (lab.clientPackets - before < CHUNK) {
        for (const { client } of pairs) sent += client.send(data);
        lab.net.wait(2 * MS);
        for (const { server } of pairs) received += server.receiveInto(buffer);
      }
      expectAll("meshwire, bytes of TCP", sent, received);
      return lab.clientPackets - before;
    };
  }

  private sendAll(frames: readonly Uint8Array[], count: number): number {
    const before = this.lab.delivered;
    this.lab.send(frames, count);
    expectAll("meshwire", count, this.lab.delivered - before);
    return count;
  }
}
