/** Decides how a gateway translates a packet: by a session, a new mapping, an open port or a one-to-one address. */

import { DROP } from "../core/drop-reason.ts";
import { NF_ACCEPT, type Verdict } from "../core/hooks.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { TRACE_GATEWAY } from "../core/trace.ts";
import { RT_SCOPE_UNIVERSE } from "../inet/fib.ts";
import { icmpSend } from "../ipv4/icmp.ts";
import { inetSelectAddr } from "../ipv4/inet-select-addr.ts";
import { nfReject } from "../netfilter/nf-reject.ts";
import { isPrivateIp4 } from "../wire/address.ts";
import { inetChecksum } from "../wire/checksum.ts";
import {
  ICMP_DEST_UNREACH,
  ICMP_HLEN,
  ICMP_HOST_UNREACH,
  ICMP_PKT_FILTERED,
  setIcmpCheck,
} from "../wire/icmp.ts";
import { IPPROTO_ICMP, IPPROTO_TCP, IPPROTO_UDP, ipHeaderLen } from "../wire/ipv4.ts";
import { TCP_RST } from "../wire/tcp.ts";
import { dropPacket, type GatewayRecord, type GatewayTimer, type PassEvent } from "./decision.ts";
import type { Opening } from "./hosts.ts";
import { isOwnRouter } from "./offers.ts";
import { Flow, rewriteEnd } from "./packet.ts";
import { PortAllocator, type PortLimit } from "./ports.ts";
import { INBOUND, OUTBOUND, type Session } from "./session.ts";
import { recordEnd, recordRefusal } from "./session-history.ts";
import type { SessionTable } from "./session-table.ts";
import { admits } from "./sources.ts";
import type { Traits } from "./traits.ts";

export class Translator {
  /** The packet being translated. After a translation, `addr` and `port` are the new values. */
  readonly flow = new Flow();
  /** True while the gateway sends a RST or an ICMP error of its own, which must not be translated. */
  isReplying = false;
  private readonly quoted = new Flow();
  private readonly table: SessionTable;
  private readonly outside: NetDevice;
  private readonly ports: PortAllocator;

  constructor(table: SessionTable, outside: NetDevice) {
    this.table = table;
    this.outside = outside;
    this.ports = new PortAllocator(table, table.kernel.prng.stream(`nat-gateway/${outside.ns.name}`));
  }

  /** The address that the inside hosts share, as int32; 0 for a firewall. */
  get sharedAddr(): number {
    return this.table.settings.mapping === "none" ? 0 : inetSelectAddr(this.outside, 0, RT_SCOPE_UNIVERSE);
  }

  /** Returns the other side of a one-to-one address, or 0 if `addr` has none. */
  oneToOne(addr: number, isInside: boolean): number {
    const pairs = this.table.settings.public;
    for (let i = 0; i < pairs.length; i++) {
      const { insideAddr, publicAddr } = pairs[i];
      if (addr === (isInside ? insideAddr : publicAddr)) return isInside ? publicAddr : insideAddr;
    }
    return 0;
  }

  /** Like {@link oneToOne}, but only if the address admits every sender. */
  unfiltered(addr: number, isInside: boolean): number {
    const { mapping, options } = this.table.settings;
    return mapping === "none" || options.filtering !== undefined ? 0 : this.oneToOne(addr, isInside);
  }

  /** Returns the translated address of a flow that passes without a session, otherwise 0. */
  private stateless(flow: Flow, isInside: boolean): number {
    const { mapping, traits } = this.table.settings;
    if (mapping === "none") return traits.tracksOpenPorts ? 0 : this.untracked(flow, isInside);
    if (flow.proto === IPPROTO_TCP && traits.publicLimits !== null) return 0;
    return this.unfiltered(flow.addr, isInside);
  }

  /** Returns the translated address of a flow whose inside port is open to everyone, otherwise 0. */
  private untracked({ proto, addr, port }: Flow, isInside: boolean): number {
    if (proto !== IPPROTO_TCP && proto !== IPPROTO_UDP) return 0;
    const translated = this.oneToOne(addr, isInside) || addr;
    const host = isInside ? addr : translated;
    // Only a session can tell that the replies to a host's private address must stay untranslated.
    if (!isInside && this.oneToOne(addr, true) !== 0) return 0;
    const { open } = this.table.settings;
    for (let i = 0; i < open.length; i++) {
      const one = open[i];
      if (one.proto !== proto || one.insideAddr !== host || one.sources !== null) continue;
      if ((one.port || port) === port && (one.insidePort || port) === port) return translated;
    }
    return 0;
  }

  private get statelessEvent(): PassEvent {
    return this.table.settings.mapping === "none" ? "opened" : "one-to-one";
  }

  /** Returns the provider's limits for a one-to-one address, or null. */
  publicLimits(addr: number, isInside: boolean): Traits["publicLimits"] {
    const { publicLimits } = this.table.settings.traits;
    return publicLimits !== null && this.oneToOne(addr, isInside) !== 0 ? publicLimits : null;
  }

  /** Reads a packet into {@link flow}. Drops it and returns false if it is too short. */
  read(skb: Skb, isOutbound: boolean): boolean {
    if (this.flow.read(skb, skb.netOff, isOutbound)) return true;
    skb.drop(DROP.PKT_TOO_SMALL);
    return false;
  }

  /** Finds the public source of {@link flow}. Unless the result is NF_ACCEPT, the packet is consumed. */
  outbound(skb: Skb): Verdict {
    const { flow, table } = this;
    if (flow.isIcmpError) return this.related(skb, true);
    const known = table.outbound.find(flow.proto, flow.addr, flow.port, flow.remoteAddr, flow.remotePort);
    if (known?.carries(flow.isOpening)) return this.pass(skb, known, OUTBOUND, "known");
    const staticAddr = this.stateless(flow, true);
    if (staticAddr !== 0) return this.translate(skb, true, staticAddr, flow.port, this.statelessEvent);
    if (!this.mayOpen()) return this.refuse(skb, known, OUTBOUND, false);
    const { sharedAddr } = this;
    const publicAddr = this.oneToOne(flow.addr, true) || sharedAddr || flow.addr;
    const publicPort = publicAddr === sharedAddr ? this.ports.select(flow, publicAddr) : flow.port;
    if (typeof publicPort === "string") return this.exhausted(skb, publicPort);
    const { proto, addr: insideAddr, port: insidePort, remoteAddr, remotePort } = flow;
    const hasExpired = known !== null && !known.isFlushed && known.closedNs === Number.POSITIVE_INFINITY;
    if (known?.closedNs === Number.POSITIVE_INFINITY) recordEnd(this.outside.ns, known);
    const timer = hasExpired ? known.timer : undefined;
    const session = table.add(
      { proto, insideAddr, insidePort, publicAddr, publicPort, remoteAddr, remotePort },
      true,
    );
    session.maxIdleNs = this.publicLimits(publicAddr, false)?.outboundIdleNs ?? Number.POSITIVE_INFINITY;
    return this.pass(skb, session, OUTBOUND, hasExpired ? "remapped" : "mapped", timer);
  }

  /** Finds the inside destination of {@link flow}. Unless the result is NF_ACCEPT, the packet is consumed. */
  inbound(skb: Skb): Verdict {
    const { flow, table } = this;
    if (flow.isIcmpError) return this.related(skb, false);
    const known = table.inbound.find(flow.proto, flow.addr, flow.port, flow.remoteAddr, flow.remotePort);
    if (known?.carries(flow.isOpening)) return this.pass(skb, known, INBOUND, "known");
    if (known === null && this.isPrivateFromInternet())
      return dropPacket(skb, table.settings.preset, "private-address");
    const staticAddr = this.stateless(flow, false);
    if (staticAddr !== 0) return this.translate(skb, false, staticAddr, flow.port, this.statelessEvent);
    if (!this.mayOpen()) return this.refuse(skb, known, INBOUND, false);
    const host = this.unfiltered(flow.addr, false);
    if (host !== 0) return this.pass(skb, this.admit(host, flow.port, false), INBOUND, "one-to-one");
    const opening = this.opening(true);
    if (opening !== undefined)
      return this.pass(
        skb,
        this.admit(opening.insideAddr, opening.insidePort || flow.port, false),
        INBOUND,
        "opened",
      );
    if (flow.proto === IPPROTO_ICMP && flow.addr === this.sharedAddr && table.settings.traits.answersPings)
      return NF_ACCEPT;
    const mapping = [...table.byPublic.at(flow.proto, flow.addr, flow.port)];
    const peer = this.admittingPeer(mapping);
    if (peer === undefined) {
      if (this.opening(false) !== undefined) return dropPacket(skb, table.settings.preset, "other-source");
      const isMapped = mapping.some(({ isLive }) => isLive);
      const ended = table.settings.filtering === "port" || isMapped ? null : (mapping.at(-1) ?? null);
      return this.refuse(skb, known ?? ended, INBOUND, isMapped);
    }
    const session = this.admit(peer.ends.insideAddr, peer.ends.insidePort, true);
    session.admitBy(peer);
    return this.pass(skb, session, INBOUND, "admitted");
  }

  /**
   * Reports whether the inbound {@link flow} has crossed the internet to a private address of a provider's firewall.
   * Only a lab's default route can lead it there. A private sender has used a VPN or a leased line instead.
   */
  private isPrivateFromInternet(): boolean {
    const { addr, remoteAddr } = this.flow;
    const { mapping, preset } = this.table.settings;
    if (mapping !== "none" || !isPrivateIp4(addr) || isPrivateIp4(remoteAddr)) return false;
    if (isOwnRouter(preset) || this.oneToOne(addr, false) !== 0) return false;
    return !isPrivateIp4(inetSelectAddr(this.outside, 0, RT_SCOPE_UNIVERSE));
  }

  /** Reports whether a packet from outside to the destination of the inbound {@link flow} has an inside host. */
  leadsInside(): boolean {
    const { proto, addr, port, isIcmpError } = this.flow;
    if (addr !== this.sharedAddr || this.opening(false) !== undefined) return true;
    return !isIcmpError && [...this.table.byPublic.at(proto, addr, port)].some(({ isLive }) => isLive);
  }

  /** Reports whether an outbound ICMP error quotes a packet that the gateway has passed inwards. */
  quotesInsideFlow(skb: Skb): boolean {
    const quoted = this.quoted;
    if (!quoted.read(skb, skb.netOff + ipHeaderLen(skb.view, skb.netOff) + ICMP_HLEN, false)) return false;
    const { proto, addr, port, remoteAddr, remotePort } = quoted;
    return (
      this.oneToOne(addr, true) !== 0 ||
      this.stateless(quoted, true) !== 0 ||
      this.table.outbound.find(proto, addr, port, remoteAddr, remotePort) !== null
    );
  }

  /** Translates the packet that an ICMP error quotes. The error refreshes nothing (RFC 5508 REQ-6). */
  private related(skb: Skb, isOutbound: boolean): Verdict {
    const { quoted, table } = this;
    const icmp = skb.netOff + ipHeaderLen(skb.view, skb.netOff);
    if (!quoted.read(skb, icmp + ICMP_HLEN, !isOutbound))
      return dropPacket(skb, table.settings.preset, "no-mapping");
    const index = isOutbound ? table.outbound : table.inbound;
    const known = index.find(quoted.proto, quoted.addr, quoted.port, quoted.remoteAddr, quoted.remotePort);
    let addr = this.stateless(quoted, isOutbound);
    let { port } = quoted;
    if (known?.isLive) {
      addr = isOutbound ? known.ends.publicAddr : known.ends.insideAddr;
      port = isOutbound ? known.ends.publicPort : known.ends.insidePort;
    }
    if (addr === 0) return this.refuse(skb, known, isOutbound ? OUTBOUND : INBOUND, false);
    rewriteEnd(skb, icmp + ICMP_HLEN, !isOutbound, addr, port);
    setIcmpCheck(skb.view, icmp, 0);
    setIcmpCheck(skb.view, icmp, inetChecksum(skb.view, icmp, skb.tail - icmp));
    // A firewall keeps the address of the router that sent the error.
    return this.translate(
      skb,
      isOutbound,
      addr === quoted.addr && isOutbound ? this.flow.addr : addr,
      0,
      "related",
      known?.isLive ? known : null,
    );
  }

  private mayOpen(): boolean {
    const { isOpening, proto, tcpFlags } = this.flow;
    return (
      isOpening ||
      (proto === IPPROTO_TCP && this.table.settings.expired === "remap" && (tcpFlags & TCP_RST) === 0)
    );
  }

  /** Returns the port forward of the shared address, or the firewall hole of a host, that matches the packet. */
  private opening(checksSource: boolean): Opening | undefined {
    const { proto, addr, port, remoteAddr } = this.flow;
    const { sharedAddr } = this;
    const host = this.oneToOne(addr, false) || (sharedAddr === 0 ? addr : 0);
    return this.table.settings.open.find(
      (one) =>
        one.proto === proto &&
        (one.port === 0 || one.port === port) &&
        (addr === sharedAddr || one.insideAddr === host) &&
        (!checksSource || admits(one.sources, remoteAddr)),
    );
  }

  /** Returns the longest-lived session of a mapping that lets the sender in (RFC 4787 5). */
  private admittingPeer(mapping: readonly Session[]): Session | undefined {
    const { filtering } = this.table.settings;
    const { proto, remoteAddr } = this.flow;
    if (filtering === "port" || proto === IPPROTO_ICMP) return undefined;
    return mapping
      .filter(
        ({ isLive, holdsPort, ends }) =>
          isLive && holdsPort && (filtering === "any" || ends.remoteAddr === remoteAddr),
      )
      .sort((a, b) => b.expiresNs - a.expiresNs)[0];
  }

  private admit(insideAddr: number, insidePort: number, isDynamic: boolean): Session {
    const { proto, addr: publicAddr, port: publicPort, remoteAddr, remotePort } = this.flow;
    const session = this.table.add(
      { proto, insideAddr, insidePort, publicAddr, publicPort, remoteAddr, remotePort },
      isDynamic,
    );
    session.isInbound = true;
    session.maxIdleNs = this.publicLimits(publicAddr, false)?.inboundIdleNs ?? Number.POSITIVE_INFINITY;
    return session;
  }

  private pass(
    skb: Skb,
    session: Session,
    direction: number,
    event: PassEvent,
    ended?: GatewayTimer,
  ): Verdict {
    session.track(direction, this.flow.tcpFlags);
    const timer = skb.trace === null ? undefined : (ended ?? session.timer);
    const { ends } = session;
    return direction === OUTBOUND
      ? this.translate(skb, true, ends.publicAddr, ends.publicPort, event, session, timer)
      : this.translate(skb, false, ends.insideAddr, ends.insidePort, event, session, timer);
  }

  private translate(
    skb: Skb,
    isSource: boolean,
    addr: number,
    port: number,
    event: PassEvent,
    session: Session | null = null,
    timer?: GatewayTimer,
  ): Verdict {
    const { flow } = this;
    if (skb.trace !== null) {
      const isUndo = session?.isInbound === isSource;
      const change: GatewayRecord["change"] = {
        isSource,
        from: [flow.addr, flow.port],
        to: [addr, port],
        hasPorts: flow.proto === IPPROTO_TCP || flow.proto === IPPROTO_UDP,
        target:
          this.oneToOne(addr, !isSource) === flow.addr ? "1:1 NAT" : isSource === isUndo ? "DNAT" : "SNAT",
        isUndo,
      };
      const record: GatewayRecord = {
        preset: this.table.settings.preset,
        event,
        ...(timer === undefined ? {} : { timer }),
        ...(addr === flow.addr && port === flow.port ? {} : { change }),
      };
      skb.trace.add(TRACE_GATEWAY, -1, 0, record);
    }
    flow.addr = addr;
    flow.port = port;
    return NF_ACCEPT;
  }

  /** Drops a packet that has no live session. `ended` is the session that it would have used. */
  private refuse(skb: Skb, ended: Session | null, direction: number, isMapped: boolean): Verdict {
    const { preset, options } = this.table.settings;
    const bypassesPreset = this.publicLimits(this.flow.addr, direction === OUTBOUND) !== null;
    const { expired } = bypassesPreset ? options : this.table.settings;
    const { proto, isOpening, tcpFlags } = this.flow;
    const resets = expired === "reset-sender" || (expired === "reset-inside" && direction === OUTBOUND);
    const sendsReset = resets && proto === IPPROTO_TCP && !isOpening && (tcpFlags & TCP_RST) === 0;
    if (sendsReset) {
      this.isReplying = true;
      nfReject(this.outside.ns, skb, "tcp-reset");
      this.isReplying = false;
    }
    const reset = sendsReset ? ({ reset: true } as const) : {};
    if (ended !== null && !ended.isLive) {
      recordEnd(this.outside.ns, ended);
      return dropPacket(skb, preset, ended.isFlushed ? "flushed" : "expired", {
        timer: ended.timer,
        ...reset,
      });
    }
    return isMapped
      ? dropPacket(skb, preset, "filtered", { key: "filtering" })
      : dropPacket(skb, preset, "no-mapping", reset);
  }

  private exhausted(skb: Skb, key: PortLimit): Verdict {
    recordRefusal(this.outside.ns, this.flow, key, this.table.settings);
    const { preset, exhausted } = this.table.settings;
    if (exhausted !== "drop") {
      const code = exhausted === "reject" ? ICMP_PKT_FILTERED : ICMP_HOST_UNREACH;
      this.isReplying = true;
      icmpSend(this.outside.ns, skb, ICMP_DEST_UNREACH, code, 0);
      this.isReplying = false;
    }
    return dropPacket(skb, preset, "ports-exhausted", { key });
  }
}
