/** A real network namespace whose interfaces are TAP devices on segments of a lab. */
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

/** Copies frames between a TAP device and a new port of a segment. Returns a function that closes both. */
function attach(fd: number, segment: Segment, { network, clock, linux }: TapContext): () => void {
  const buffer = new Uint8Array(MAX_FRAME_BYTES);
  // If the device is down or was deleted, the frame is lost, as on a real NIC.
  const port = new OutsidePort(segment, network.pool, (frame) => linux.write(fd, frame, frame.length));
  const readBatch = (): void => {
    for (let i = 0; i < BATCH_FRAMES; i++) {
      const length = linux.read(fd, buffer, MAX_FRAME_BYTES);
      if (length <= 0) return;
      port.send(buffer.subarray(0, length));
    }
  };
  const unwatch = linux.watch(fd, () => clock.apply(readBatch));
  return () => {
    unwatch();
    port.close();
    linux.close(fd);
  };
}

interface TapContext {
  readonly network: EmulatedNetwork;
  readonly clock: PacedClock;
  readonly linux: Linux;
}

export class TapHost {
  readonly namespace: RealNamespace;
  private readonly context: TapContext;
  private readonly closers: (() => void)[] = [];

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
      this.closers.push(attach(await this.namespace.openTap(`eth${i}`), segment, this.context));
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
    for (const close of this.closers.splice(0)) close();
    await this.namespace.close();
  }
}
