/**
 * Collects what Wireshark needs to look inside the tunnels of a file: their UDP ports, the keys of ESP, and the
 * handshakes of WireGuard. Wireshark finds keys by the addresses of a frame, so they are read from the frames, after NAT.
 */
import type { NetDevice } from "../core/net-device.ts";
import { xfrmStateDump } from "../ctl/xfrm.ts";
import { wgOf } from "../drivers/wireguard/device.ts";
import { espKeyTable } from "../pcap/esp-keys.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import { vxlanOf } from "../vxlan/vxlan-private.ts";
import { ESP_HLEN, espSpi } from "../wire/esp.ts";
import type { XfrmStateSpec } from "../xfrm/xfrm-state.ts";
import { eventsOf } from "./events.ts";
import { headersIn, IANA_VXLAN_PORT } from "./frame-form.ts";
import { type Endpoints, endpointsAt, flowKey } from "./inner-packet.ts";
import type { Tunnel } from "./tunnels.ts";
import { WireguardSessions } from "./wireguard-sessions.ts";

/** The file comment has room for this many ports of each type. The lowest are those that other protocols use too. */
const MAX_PORTS = 24;

export interface TunnelPort {
  readonly type: "vxlan" | "esp" | "wireguard";
  readonly port: number;
}

/** Returns the UDP ports that the file comment of a merged file lists. */
export function tunnelPortsInComment(comment: string): TunnelPort[] {
  return [...comment.matchAll(/^(vxlan|esp|wireguard) port ([\d ]+)$/gm)].flatMap(([, type, ports]) =>
    ports.split(" ").map((port) => ({ type: type as TunnelPort["type"], port: Number(port) })),
  );
}

export class TunnelKeys {
  /** Until this is true, {@link read} needs no frames. */
  hasEncryption = false;
  private readonly ports = { vxlan: new Set<number>(), esp: new Set<number>(), wireguard: new Set<number>() };
  private readonly associations = new Set<XfrmStateSpec>();
  /** For each SPI, the endpoints that its packets have had. */
  private readonly espFlows = new Map<number, Set<string>>();
  readonly sessions = new WireguardSessions();

  /** The lines for the file comment. */
  get portLines(): string[] {
    return Object.entries(this.ports).flatMap(([type, ports]) => {
      const lowest = [...ports].sort((a, b) => a - b).slice(0, MAX_PORTS);
      return lowest.length === 0 ? [] : [`${type} port ${lowest.join(" ")}`];
    });
  }

  /** Returns Wireshark's `esp_sa` table, or "" if there are no keys. */
  espKeys(): string {
    return espKeyTable(this.associations);
  }

  /** Notes a step of a packet. Call it before {@link read} gets the packet's frames. */
  note(tunnel: Tunnel): void {
    const { type, port, esp } = tunnel;
    if (type === "vxlan") this.addVxlanPort(port);
    if (type === "wireguard") this.sessions.note(tunnel);
    if (esp !== undefined) this.addAssociation(esp.state.spec);
    this.hasEncryption ||= type === "wireguard" || esp !== undefined;
  }

  /** Notes the tunnels of these devices and their namespaces, for a reader that starts before their first packets. */
  noteConfigured(devices: readonly NetDevice[]): void {
    for (const dev of devices) {
      this.addVxlanPort(vxlanOf(dev)?.cfg.dstPort ?? IANA_VXLAN_PORT);
      const wg = wgOf(dev);
      for (const port of wg === null ? [] : [wg.port, ...wg.peers.map(({ endpoint }) => endpoint.port)])
        if (port !== 0) this.ports.wireguard.add(port);
    }
    for (const { spec, encap } of [...new Set(devices.map(({ ns }) => ns))].flatMap(xfrmStateDump)) {
      this.addAssociation(spec);
      if (encap !== null) this.ports.esp.add(encap.sport).add(encap.dport);
    }
  }

  /** Must get the frames of the file in order. */
  read(frame: IndexedFrame, linkType: number): void {
    const { data } = frame.sighting;
    const { view } = data;
    const headers = headersIn(data, linkType);
    const last = headers.at(-1);
    if ((last?.name !== "udp" && last?.name !== "esp") || last.length === 0) return;
    const off = last.name === "udp" ? last.off + last.length : last.off;
    if (off + ESP_HLEN > last.end || headers.some(({ name }) => name === "icmp" || name === "icmp6")) return;
    const ends = endpointsAt(view, headers.at(-2)!.off);
    this.readEsp(frame, espSpi(view, off) | 0, ends);
    if (last.name === "esp" || !this.sessions.isMessage(view, off, last.end)) return;
    this.ports.wireguard.add(firstTriedPort(ends));
    this.sessions.read(frame, off, ends);
  }

  private readEsp({ copy }: IndexedFrame, spi: number, ends: Endpoints): void {
    const flows = this.espFlows.get(spi);
    if (flows === undefined || flows.has(flowKey(0, ends))) return;
    // Several associations can have one SPI, but the packet's trace names its own.
    const specs = eventsOf(copy!.records, "tunnel").flatMap(({ esp }) => esp?.state.spec ?? []);
    const spec = specs.find((one) => (one.spi | 0) === spi);
    if (spec === undefined) return;
    flows.add(flowKey(0, ends));
    this.addAssociation({ ...spec, saddr: ends.saddr, daddr: ends.daddr });
    if (ends.dport !== 0) this.ports.esp.add(firstTriedPort(ends));
  }

  private addAssociation(spec: XfrmStateSpec): void {
    if (spec.isKeySecret !== true) this.associations.add(spec);
    if (!this.espFlows.has(spec.spi | 0)) this.espFlows.set(spec.spi | 0, new Set());
  }

  private addVxlanPort(port: number): void {
    if (port !== IANA_VXLAN_PORT) this.ports.vxlan.add(port);
  }
}

/** Wireshark chooses the dissector of a datagram by its lower port first. */
const firstTriedPort = ({ sport, dport }: Endpoints): number => Math.min(sport, dport);
