/**
 * The sessions of a gateway. No timer event removes them: a session that has ended stays until the table needs its
 * space, so that a late packet can be told how long ago its mapping expired.
 */
import { hash4 } from "../../util/hash.ts";
import { HashIndex } from "../../util/hash-index.ts";
import type { Kernel } from "../core/kernel.ts";
import { HeldPorts } from "./held-ports.ts";
import { endpointKey, hasPorts } from "./packet.ts";
import { Session, type SessionEnds, type SessionOwner } from "./session.ts";
import type { GatewaySettings } from "./settings.ts";

/** The number of sessions at which those that have ended are first removed. */
const FIRST_SWEEP = 8192;
const NO_SESSIONS: ReadonlySet<Session> = new Set();

/** Finds the newest session by its remote endpoint and its inside or public one. */
class FlowIndex {
  private readonly index = new HashIndex();
  private readonly table: SessionTable;
  private readonly isInside: boolean;

  constructor(table: SessionTable, isInside: boolean) {
    this.table = table;
    this.isInside = isInside;
  }

  find(proto: number, addr: number, port: number, remoteAddr: number, remotePort: number): Session | null {
    const { index, isInside } = this;
    const hash = hash4(addr, port, remoteAddr, remotePort, proto);
    for (let slot = index.first(hash); slot >= 0; slot = index.next(slot, hash)) {
      const session = this.table.owner(index.id(slot));
      const { ends } = session;
      if (ends.proto !== proto || ends.remoteAddr !== remoteAddr || ends.remotePort !== remotePort) continue;
      if (
        isInside
          ? ends.insideAddr === addr && ends.insidePort === port
          : ends.publicAddr === addr && ends.publicPort === port
      )
        return session;
    }
    return null;
  }

  /** Adds a session in place of the one with the same endpoints, and returns that one. */
  add(session: Session): Session | null {
    const key = this.keyOf(session);
    const replaced = this.find(...key);
    if (replaced !== null) this.remove(replaced);
    this.index.add(FlowIndex.hashOf(key), session.id);
    return replaced;
  }

  remove(session: Session): void {
    this.table.kernel.flowCache.forget(session);
    this.index.remove(FlowIndex.hashOf(this.keyOf(session)), session.id);
  }

  private keyOf({ ends }: Session): Parameters<FlowIndex["find"]> {
    return this.isInside
      ? [ends.proto, ends.insideAddr, ends.insidePort, ends.remoteAddr, ends.remotePort]
      : [ends.proto, ends.publicAddr, ends.publicPort, ends.remoteAddr, ends.remotePort];
  }

  private static hashOf([proto, addr, port, remoteAddr, remotePort]: Parameters<FlowIndex["find"]>): number {
    return hash4(addr, port, remoteAddr, remotePort, proto);
  }
}

/** Groups sessions of TCP, UDP and ICMP by one endpoint. */
class EndpointGroups {
  private readonly groups = new Map<number, Set<Session>>();
  private readonly endpointOf: (ends: SessionEnds) => readonly [addr: number, port: number];

  constructor(endpointOf: EndpointGroups["endpointOf"]) {
    this.endpointOf = endpointOf;
  }

  at(proto: number, addr: number, port: number): ReadonlySet<Session> {
    return hasPorts(proto) ? (this.groups.get(endpointKey(proto, addr, port)) ?? NO_SESSIONS) : NO_SESSIONS;
  }

  add(session: Session): void {
    const key = endpointKey(session.ends.proto, ...this.endpointOf(session.ends));
    this.groups.set(key, (this.groups.get(key) ?? new Set<Session>()).add(session));
  }

  remove(session: Session): void {
    const key = endpointKey(session.ends.proto, ...this.endpointOf(session.ends));
    const group = this.groups.get(key);
    if (group?.delete(session) && group.size === 0) this.groups.delete(key);
  }
}

/** A session that {@link SessionTable.rollBack} removes, and those that it has replaced in the indexes. */
interface Tentative {
  readonly session: Session;
  readonly outbound: Session | null;
  readonly inbound: Session | null;
}

export class SessionTable implements SessionOwner {
  readonly kernel: Kernel;
  settings: GatewaySettings;
  readonly outbound = new FlowIndex(this, true);
  readonly inbound = new FlowIndex(this, false);
  /** The sessions of dynamic mappings. Those of open ports are in no group. */
  readonly byInside = new EndpointGroups((ends) => [ends.insideAddr, ends.insidePort]);
  readonly byPublic = new EndpointGroups((ends) => [ends.publicAddr, ends.publicPort]);
  held = new HeldPorts();
  private readonly groups = [this.byInside, this.byPublic];
  private readonly sessions = new Map<number, Session>();
  private nextId = 0;
  private sweepAt = FIRST_SWEEP;
  private tentative: Tentative[] | null = null;

  constructor(kernel: Kernel, settings: GatewaySettings) {
    this.kernel = kernel;
    this.settings = settings;
  }

  owner(id: number): Session {
    return this.sessions.get(id)!;
  }

  /** Returns all sessions, oldest first, including those that have ended. */
  all(): Session[] {
    return [...this.sessions.values()];
  }

  /** Adds a session. `isDynamic` is false for one that an open port admitted. */
  add(ends: SessionEnds, isDynamic: boolean): Session {
    if (this.sessions.size >= this.sweepAt && this.tentative === null) this.sweep();
    const session = new Session(this, this.nextId++, ends);
    this.sessions.set(session.id, session);
    const outbound = this.outbound.add(session);
    const inbound = this.inbound.add(session);
    this.tentative?.push({ session, outbound, inbound });
    if (isDynamic && hasPorts(ends.proto)) for (const group of this.groups) group.add(session);
    if (this.hasSharedPort(session)) this.held.add(session);
    return session;
  }

  /** Makes all later sessions tentative, so that a probe can leave no trace. The table then sweeps none. */
  startProbing(): void {
    this.tentative = [];
  }

  /** Removes the tentative sessions. Older ones keep the timers that probes have refreshed. */
  rollBack(): void {
    for (const { session, outbound, inbound } of this.tentative!.splice(0).reverse()) {
      session.flush();
      this.remove(session);
      if (outbound !== null) this.outbound.add(outbound);
      if (inbound !== null) this.inbound.add(inbound);
    }
  }

  /** Reports whether a session's port counts towards the limits of the shared address. */
  hasSharedPort(session: Session): boolean {
    const { proto, publicAddr, publicPort } = session.ends;
    const { settings } = this;
    if (settings.mapping === "none" || settings.public.some((pair) => pair.publicAddr === publicAddr))
      return false;
    return this.byPublic.at(proto, publicAddr, publicPort).has(session);
  }

  /** Changes the settings. New timeouts also apply to live sessions, counted from their last packets. */
  configure(settings: GatewaySettings): void {
    for (const session of this.sessions.values()) session.settle();
    this.settings = settings;
    for (const session of this.sessions.values()) session.applyTimeout();
    this.recount();
  }

  /** Counts the held ports again, which also discards stale deadlines and searches. */
  private recount(): void {
    this.held = new HeldPorts();
    for (const session of this.sessions.values())
      if (session.holdsPort && this.hasSharedPort(session)) this.held.add(session);
  }

  private remove(session: Session): void {
    this.outbound.remove(session);
    this.inbound.remove(session);
    for (const group of this.groups) group.remove(session);
    this.sessions.delete(session.id);
  }

  private sweep(): void {
    for (const session of this.sessions.values())
      if (!session.isLive && !session.holdsPort) this.remove(session);
    this.sweepAt = Math.max(FIRST_SWEEP, 2 * this.sessions.size);
    this.recount();
  }
}
