/**
 * One flow through a gateway, with its idle timer (a session in RFC 2663). Sessions that share an inside and a
 * public endpoint form a mapping, which lasts as long as any of them.
 */
import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { FlowOwner, OwnerTable } from "../core/flow-cache/table.ts";
import type { Kernel } from "../core/kernel.ts";
import { STREAM_AFTER_NS } from "../netfilter/conntrack/proto-udp.ts";
import { IPPROTO_ICMP, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { TCP_FIN, TCP_RST, TCP_SYN } from "../wire/tcp.ts";
import type { GatewayTimer } from "./decision.ts";
import type { GatewaySettings } from "./settings.ts";

/** The table that holds a session. */
export interface SessionOwner extends OwnerTable {
  readonly kernel: Kernel;
  readonly settings: GatewaySettings;
  readonly held: { review(session: Session): void };
}

/** The protocol and the three endpoints of a session. Addresses are int32, and missing ports are 0. */
export interface SessionEnds {
  readonly proto: number;
  readonly insideAddr: number;
  readonly insidePort: number;
  readonly publicAddr: number;
  readonly publicPort: number;
  readonly remoteAddr: number;
  readonly remotePort: number;
}

/** A session as listings show it. */
export type SessionView = Pick<Session, "ends" | "isEstablished" | "expiresNs">;

/** Directions, as bits. */
export const OUTBOUND = 1;
export const INBOUND = 2;
/** The changes of direction in two exchanges of a request and its reply. */
const TWO_EXCHANGES = 3;
/** The changes of direction after which a UDP flow is a stream. */
const STREAM_TURNS = { reply: 1, confirmed: 2, exchanges: TWO_EXCHANGES } as const;

export class Session implements FlowOwner {
  flows = 0;
  readonly id: number;
  readonly owners: SessionOwner;
  readonly ends: SessionEnds;
  /** Whether the TCP handshake is complete, or the UDP flow is a stream. */
  isEstablished = false;
  /** The time of the RST or the second FIN, or Infinity. */
  closedNs = Number.POSITIVE_INFINITY;
  isFlushed = false;
  /** Whether the first packet came from outside. */
  isInbound = false;
  /** Whether the remote endpoint started the session, through a mapping that was made for another one. */
  isAdmitted = false;
  /** The provider's upper limit for the key `tcp`. Set it before the first packet. */
  maxIdleNs = Number.POSITIVE_INFINITY;
  private hasSecondPacket = false;
  private readonly createdNs: number;
  private lastOutNs = 0;
  private lastInNs = 0;
  private timeoutNs = 0;
  private wasReset = false;
  /** The directions in which a FIN has passed. */
  private fins = 0;
  private lastDirection = 0;
  /** The changes of direction so far, up to {@link TWO_EXCHANGES}. */
  private turns = 0;
  /** The time at which the session ended, once that is final; Infinity before. */
  private endedNs = Number.POSITIVE_INFINITY;

  constructor(owners: SessionOwner, id: number, ends: SessionEnds) {
    this.owners = owners;
    this.id = id;
    this.ends = ends;
    this.createdNs = owners.kernel.sim.now;
    this.lastOutNs = this.createdNs;
    this.lastInNs = this.createdNs;
    this.timeoutNs = this.configuredTimeoutNs();
  }

  /** The time at which the session ends unless a packet refreshes it, in ns. */
  get expiresNs(): number {
    if (this.endedNs !== Number.POSITIVE_INFINITY) return this.endedNs;
    const { kernel, settings } = this.owners;
    kernel.flowCache.refresh(this);
    const { lastOutNs, lastInNs, timeoutNs } = this;
    if (settings.refresh === "out") return lastOutNs + timeoutNs;
    return (
      (settings.refresh === "both" ? Math.max(lastOutNs, lastInNs) : Math.min(lastOutNs, lastInNs)) +
      timeoutNs
    );
  }

  get isLive(): boolean {
    return this.owners.kernel.sim.now < this.expiresNs;
  }

  /** Reports whether a packet with the session's endpoints belongs to it. A SYN after the close starts a new one. */
  carries(isOpening: boolean): boolean {
    return this.isLive && !(isOpening && this.closedNs !== Number.POSITIVE_INFINITY);
  }

  /** The time at which the rest of the public port ends, in ns. It starts when the session closes or expires. */
  get freeNs(): number {
    const [afterFinNs, afterResetNs, afterExpiryNs] = this.owners.settings.rest;
    return this.closedNs === Number.POSITIVE_INFINITY
      ? this.expiresNs + afterExpiryNs
      : this.closedNs + (this.wasReset ? afterResetNs : afterFinNs);
  }

  /** Whether the public port is in use or resting. */
  get holdsPort(): boolean {
    return !this.isFlushed && this.owners.kernel.sim.now < this.freeNs;
  }

  get timer(): GatewayTimer {
    const timer = { key: this.timerKey(), timeoutNs: this.timeoutNs };
    return this.isLive ? timer : { ...timer, endedAgoNs: this.owners.kernel.sim.now - this.expiresNs };
  }

  /** Updates the state and the timer for a packet that passes, and reports that to the flow cache. */
  track(direction: number, tcpFlags: number): void {
    const { kernel } = this.owners;
    const hadReply = this.turns > 0;
    if (!this.hasSecondPacket && this.ends.proto === IPPROTO_UDP) this.countDatagram();
    if (direction !== this.lastDirection && this.turns < TWO_EXCHANGES) {
      // Evicting the other direction's cached flow sends the next change of direction here as well.
      kernel.flowCache.forget(this);
      if (this.lastDirection !== 0) this.turns++;
      this.lastDirection = direction;
    }
    if (!this.isEstablished && this.establishes(tcpFlags, hadReply)) {
      this.isEstablished = true;
      this.applyTimeout();
    }
    if ((tcpFlags & (TCP_FIN | TCP_RST)) !== 0) this.close(direction, tcpFlags);
    if (direction === OUTBOUND) this.lastOutNs = kernel.sim.now;
    else this.lastInNs = kernel.sim.now;
    if (rec === null) return;
    rec.countPerFlow(Session.refreshCached, this, 0, direction);
    rec.expireAt(this.expiresNs);
  }

  /** Marks the session of a new peer. It shares the outbound timer of the session that admitted it. */
  admitBy(peer: Session): void {
    this.isAdmitted = true;
    this.lastOutNs = peer.lastOutNs;
    this.owners.held.review(this);
  }

  /** Makes an expiry that has already happened final, so that new settings do not undo it. */
  settle(): void {
    if (!this.isLive) this.endedNs = this.expiresNs;
  }

  /** Selects the timeout for the current state and settings. */
  applyTimeout(): void {
    if (this.endedNs !== Number.POSITIVE_INFINITY) return;
    this.owners.kernel.flowCache.forget(this);
    this.timeoutNs = this.configuredTimeoutNs();
    this.owners.held.review(this);
  }

  /** Ends the session now, and frees its port without a rest. */
  flush(): void {
    const { kernel } = this.owners;
    kernel.flowCache.forget(this);
    this.endedNs = Math.min(this.expiresNs, kernel.sim.now);
    this.isFlushed = true;
    this.owners.held.review(this);
  }

  private static refreshCached(session: Session, { lastNs }: PendingCounters, direction: number): void {
    if (direction === OUTBOUND) session.lastOutNs = Math.max(session.lastOutNs, lastNs);
    else session.lastInNs = Math.max(session.lastInNs, lastNs);
  }

  /** If the first datagram has a timeout of its own, the second must not bypass the session in the flow cache. */
  private countDatagram(): void {
    const { udp } = this.owners.settings;
    this.hasSecondPacket = this.lastDirection !== 0 || udp[0] === udp[2];
    if (udp[0] === udp[2]) return;
    if (this.hasSecondPacket) this.applyTimeout();
    else if (rec !== null) rec.abort("first datagram of a session");
  }

  private establishes(tcpFlags: number, hadReply: boolean): boolean {
    if (this.ends.proto === IPPROTO_TCP) return (tcpFlags & TCP_SYN) === 0 && this.turns > 0;
    const { kernel, settings } = this.owners;
    if (settings.stream !== "lasting") return this.turns >= STREAM_TURNS[settings.stream];
    if (!hadReply) return false;
    const streamNs = this.createdNs + STREAM_AFTER_NS;
    if (rec !== null) rec.expireAt(streamNs + 1);
    return kernel.sim.now > streamNs;
  }

  private close(direction: number, tcpFlags: number): void {
    if ((tcpFlags & TCP_FIN) !== 0) this.fins |= direction;
    if (this.timerKey() === "half-closed") this.applyTimeout();
    const isReset = (tcpFlags & TCP_RST) !== 0;
    if (this.closedNs !== Number.POSITIVE_INFINITY || (!isReset && this.fins !== (OUTBOUND | INBOUND)))
      return;
    this.wasReset = isReset;
    this.closedNs = this.owners.kernel.sim.now;
    this.applyTimeout();
  }

  private timerKey(): GatewayTimer["key"] {
    const { proto } = this.ends;
    if (proto === IPPROTO_TCP) return this.tcpTimerKey();
    if (proto === IPPROTO_UDP) return "udp";
    return proto === IPPROTO_ICMP ? "icmp" : "other";
  }

  private tcpTimerKey(): GatewayTimer["key"] {
    if (!this.isEstablished || this.closedNs !== Number.POSITIVE_INFINITY) return "transitory";
    const { tcp, "half-closed": halfClosed, options } = this.owners.settings;
    if (this.fins === 0 || halfClosed === null) return "tcp";
    // A preset's value must not outlast a `tcp` that the user has shortened.
    return halfClosed < tcp || options["half-closed"] !== undefined ? "half-closed" : "tcp";
  }

  private configuredTimeoutNs(): number {
    const { settings } = this.owners;
    const key = this.timerKey();
    if (key === "tcp") return Math.min(settings.tcp, this.maxIdleNs);
    if (key !== "udp") return settings[key] ?? settings.tcp;
    const [singleNs, streamNs, firstNs] = settings.udp;
    if (this.isEstablished) return streamNs;
    return this.hasSecondPacket ? singleNs : firstNs;
  }
}
