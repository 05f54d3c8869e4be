/** A real network namespace whose interfaces are TAP devices on segments of a lab. */
import { readSync, writeSync } from "node:fs";
import { OutsidePort } from "../../engine/drivers/outside-port.ts";
import type { Segment } from "../../engine/drivers/segment.ts";
import type { EmulatedNetwork } from "../../engine/network.ts";
import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import type { PacedClock } from "../../lab/live/paced-clock.ts";
import type { Linux } from "../io/linux.ts";
import type { NamespaceSupport } from "../io/namespace-support.ts";
import { RealNamespace } from "./real-namespace.ts";
import type { TapLink } from "./tap-link.ts";

/** The most frames that are read at one instant of virtual time. */
const BATCH_FRAMES = 64;
const MAX_FRAME_BYTES = 65_536;

/** Copies frames between a TAP device and a new port of a segment. */
class TapDevice {
  private readonly fd: number;
  private readonly linux: Linux;
  private readonly port: OutsidePort;
  private readonly unwatch: () => void;
  private readonly buffer = new Uint8Array(MAX_FRAME_BYTES);

  constructor(fd: number, segment: Segment, { network, clock, linux }: TapContext) {
    this.fd = fd;
    this.linux = linux;
    this.port = new OutsidePort(segment, network.pool, (frame) => this.write(frame));
    this.unwatch = linux.watch(fd, () => clock.apply(() => this.readBatch()));
  }

  close(): void {
    this.unwatch();
    this.port.close();
    this.linux.close(this.fd);
  }

  private readBatch(): void {
    for (let i = 0; i < BATCH_FRAMES; i++) {
      const length = this.read();
      if (length === 0) return;
      this.port.send(this.buffer.subarray(0, length));
    }
  }

  /** Reads a frame into the buffer and returns its length, or 0 if none is queued or the device was deleted. */
  private read(): number {
    try {
      return readSync(this.fd, this.buffer);
    } catch {
      return 0;
    }
  }

  private write(frame: Uint8Array): void {
    try {
      writeSync(this.fd, frame);
    } catch {
      // The device is down or was deleted, so the frame is lost, as on a real NIC.
    }
  }
}

interface TapContext {
  readonly network: EmulatedNetwork;
  readonly clock: PacedClock;
  readonly linux: Linux;
}

export class TapHost {
  readonly namespace: RealNamespace;
  private readonly context: TapContext;
  private readonly devices: TapDevice[] = [];

  /** Creates the namespace. The caller must call {@link close}, even if {@link connect} fails. */
  constructor(network: EmulatedNetwork, clock: PacedClock, support: NamespaceSupport) {
    this.namespace = new RealNamespace(support);
    this.context = { network, clock, linux: support.linux };
  }

  /**
   * Adds the interface `ethN` for each link, and a default route through the gateway of the first link's segment.
   * Throws UsageError.
   */
  async connect(links: readonly TapLink[]): Promise<void> {
    const commands = ["link set lo up"];
    for (const [i, link] of links.entries()) {
      const segment = this.context.network.segments.get(link.segment.name)!;
      this.devices.push(new TapDevice(await this.namespace.openTap(`eth${i}`), segment, this.context));
      commands.push(
        `link set eth${i} mtu ${segment.options.mtu} up`,
        `address add ${formatCidr(link.address, link.segment.prefixLen)} broadcast + dev eth${i}`,
      );
    }
    const { gateway } = links[0].segment;
    if (links.every(({ address }) => address !== gateway))
      commands.push(`route add default via ${formatIp4(gateway)} dev eth0`);
    this.namespace.configure(commands);
  }

  /** Removes the namespace, with its devices and any processes that are still in it. */
  async close(): Promise<void> {
    for (const device of this.devices.splice(0)) device.close();
    await this.namespace.close();
  }
}
