/** Selects the public port of a new outbound session (RFC 4787 4.1 and 4.2, RFC 6888 REQ-4 and REQ-8). */
import type { Prng } from "../../util/prng.ts";
import { type Flow, hasPorts } from "./packet.ts";
import type { SessionTable } from "./session-table.ts";

/** The key whose limit leaves no port. */
export type PortLimit = "ports" | "quota" | "per-destination";

/** The number of ports that are tried for an unused one before any is shared between destinations. */
const UNUSED_ATTEMPTS = 128;

/** A port can serve several destinations at once if the remote endpoint always tells the sessions apart. */
export const sharesPorts = ({ mapping, filtering }: SessionTable["settings"]): boolean =>
  mapping === "port" && filtering === "port";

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
    if (this.heldPorts(table.byRemote, flow.proto, flow.remoteAddr, flow.remotePort, perDestination) !== null)
      return "per-destination";
    const own = this.heldPorts(table.byHost, flow.proto, flow.addr, 0, quota);
    if (own === null) return this.newPort(flow, publicAddr) ?? "ports";
    if (!sharesPorts(this.table.settings)) return "quota";
    return [...own].find((port) => this.isFreeToRemote(flow, publicAddr, port)) ?? "quota";
  }

  /** Returns the port of the inside endpoint's mapping that also covers this destination. */
  private mappedPort({ proto, addr, port, remoteAddr }: Flow, publicAddr: number): number | null {
    const { mapping } = this.table.settings;
    if (mapping === "port") return null;
    for (const { ends, isLive, holdsPort, isAdmitted } of this.table.byInside.at(proto, addr, port)) {
      const covers = mapping === "any" || (ends.remoteAddr === remoteAddr && !isAdmitted);
      if (covers && isLive && holdsPort && ends.publicAddr === publicAddr) return ends.publicPort;
    }
    return null;
  }

  /** Returns the ports that a group holds if there are at least `limit`, otherwise null. */
  private heldPorts(
    groups: SessionTable["byHost"],
    proto: number,
    addr: number,
    port: number,
    limit: number,
  ): Set<number> | null {
    const sessions = groups.at(proto, addr, port);
    if (sessions.size < limit) return null;
    const ports = new Set<number>();
    for (const session of sessions)
      if (session.holdsPort) ports.add(session.ends.publicPort);
      else groups.remove(session);
    return ports.size < limit ? null : ports;
  }

  private newPort(flow: Flow, publicAddr: number): number | null {
    const { keeps, first, last } = this.table.settings.ports;
    const isGateway = flow.addr === publicAddr;
    if ((keeps || isGateway) && this.isUnused(flow, publicAddr, flow.port)) return flow.port;
    const count = last - first + 1;
    const start = this.prng.below(count);
    const attempts = sharesPorts(this.table.settings) ? Math.min(count, UNUSED_ATTEMPTS) : count;
    for (let i = 0; i < attempts; i++) {
      const port = first + ((start + i) % count);
      if (this.isUnused(flow, publicAddr, port)) return port;
    }
    for (let i = 0; i < count && sharesPorts(this.table.settings); i++) {
      const port = first + ((start + i) % count);
      if (this.isFreeToRemote(flow, publicAddr, port) && !this.isForwarded(flow, port)) return port;
    }
    return null;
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
