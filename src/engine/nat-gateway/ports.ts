/** Selects the public port of a new outbound session (RFC 4787 4.1 and 4.2, RFC 6888 REQ-4 and REQ-8). */
import type { Prng } from "../../util/prng.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import { type Flow, hasPorts } from "./packet.ts";
import type { SessionTable } from "./session-table.ts";
import type { GatewaySettings } from "./settings.ts";

/** The key whose limit leaves no port. */
export type PortLimit = "ports" | "quota" | "per-destination";

/** The keys that decide when a gateway runs out of ports. */
export const PORT_KEYS = ["ports", "quota", "per-destination", "rest"] as const;

/** The number of ports that are tried before any is shared between destinations, and before a full search. */
const QUICK_ATTEMPTS = 128;

function mappingOf({ mapping, options, traits }: GatewaySettings, proto: number): GatewaySettings["mapping"] {
  return proto === IPPROTO_TCP && traits.mapsTcpByPort && options.mapping === undefined ? "port" : mapping;
}

/** A port can serve several destinations at once if the remote endpoint always tells the sessions apart. */
export const sharesPorts = (settings: GatewaySettings, proto: number): boolean =>
  mappingOf(settings, proto) === "port" && settings.filtering === "port";

const destinationOf = ({ proto, remoteAddr, remotePort }: Flow): string =>
  `${proto} ${remoteAddr} ${remotePort}`;

export class PortAllocator {
  private readonly table: SessionTable;
  private readonly prng: Prng;

  constructor(table: SessionTable, prng: Prng) {
    this.table = table;
    this.prng = prng;
  }

  /** Returns the port on `publicAddr` for an outbound flow, or the limit that it has reached. */
  select(flow: Flow, publicAddr: number): number | PortLimit {
    const { table } = this;
    // Without ports, only one inside host at a time can talk to a remote one.
    if (!hasPorts(flow.proto)) return this.isFreeToRemote(flow, publicAddr, 0) ? 0 : "ports";
    const mapped = this.mappedPort(flow, publicAddr);
    if (mapped !== null) return mapped;
    const { quota, "per-destination": perDestination } = table.settings;
    const { held } = table;
    held.release(table.kernel.sim.now);
    if (held.toRemote(flow.proto, flow.remoteAddr, flow.remotePort).size >= perDestination)
      return "per-destination";
    if (held.ofHost(flow.proto, flow.addr).size < quota) return this.newPort(flow, publicAddr) ?? "ports";
    if (!sharesPorts(table.settings, flow.proto)) return "quota";
    return this.ownPort(flow, publicAddr) ?? "quota";
  }

  /** Returns the port of the inside endpoint's mapping that also covers this destination. */
  private mappedPort({ proto, addr, port, remoteAddr }: Flow, publicAddr: number): number | null {
    const mapping = mappingOf(this.table.settings, proto);
    if (mapping === "port") return null;
    for (const { ends, isLive, holdsPort, isAdmitted } of this.table.byInside.at(proto, addr, port)) {
      const covers = mapping === "any" || (ends.remoteAddr === remoteAddr && !isAdmitted);
      if (covers && isLive && holdsPort && ends.publicAddr === publicAddr) return ends.publicPort;
    }
    return null;
  }

  /** Returns a port that the host holds only for other destinations. */
  private ownPort(flow: Flow, publicAddr: number): number | null {
    const { held } = this.table;
    const own = held.ofHost(flow.proto, flow.addr);
    const fits = (port: number): boolean => own.has(port) && this.isFreeToRemote(flow, publicAddr, port);
    let attempts = 0;
    for (const port of own.keys()) {
      if (fits(port)) return port;
      if (++attempts === QUICK_ATTEMPTS)
        return held.search(
          `quota ${publicAddr} ${flow.addr} ${destinationOf(flow)}`,
          () => [...own.keys()],
          fits,
        );
    }
    return null;
  }

  private newPort(flow: Flow, publicAddr: number): number | null {
    const { keeps, first, last } = this.table.settings.ports;
    const isGateway = flow.addr === publicAddr;
    if ((keeps || isGateway) && this.isUnused(flow, publicAddr, flow.port)) return flow.port;
    const count = last - first + 1;
    const start = this.prng.below(count);
    const portAt = (i: number): number => first + ((start + i) % count);
    const attempts = Math.min(count, QUICK_ATTEMPTS);
    for (let i = 0; i < attempts; i++) if (this.isUnused(flow, publicAddr, portAt(i))) return portAt(i);
    const shares = sharesPorts(this.table.settings, flow.proto);
    const fits = (port: number): boolean => {
      if (port < first || port > last) return false;
      if (!shares) return this.isUnused(flow, publicAddr, port);
      return this.isFreeToRemote(flow, publicAddr, port) && !this.isForwarded(flow, port);
    };
    for (let i = 0; shares && i < attempts; i++) if (fits(portAt(i))) return portAt(i);
    if (attempts === count) return null;
    const scope = `ports ${publicAddr} ${shares ? destinationOf(flow) : flow.proto}`;
    return this.table.held.search(scope, () => Array.from({ length: count }, (_, i) => portAt(i)), fits);
  }

  private isUnused(flow: Flow, publicAddr: number, port: number): boolean {
    for (const session of this.table.byPublic.at(flow.proto, publicAddr, port))
      if (session.holdsPort) return false;
    return this.isFreeToRemote(flow, publicAddr, port) && !this.isForwarded(flow, port);
  }

  private isFreeToRemote(
    { proto, addr, remoteAddr, remotePort }: Flow,
    publicAddr: number,
    port: number,
  ): boolean {
    const session = this.table.inbound.find(proto, publicAddr, port, remoteAddr, remotePort);
    return session === null || !session.holdsPort || (!hasPorts(proto) && session.ends.insideAddr === addr);
  }

  /** Reports whether `open` forwards a port to another endpoint than the flow's. */
  private isForwarded(flow: Flow, port: number): boolean {
    return this.table.settings.open.some(
      (one) =>
        one.proto === flow.proto &&
        one.port === port &&
        (one.insideAddr !== flow.addr || one.insidePort !== flow.port),
    );
  }
}
