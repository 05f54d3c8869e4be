/**
 * One machine's end of a declared IPsec tunnel. It has the effects of an IKE daemon, but negotiates nothing: the keys come
 * from the seed, and a peer is wherever its last packet came from.
 */

import { RTN_LOCAL } from "../engine/core/dst.ts";
import { rec } from "../engine/core/flow-cache/recorder.ts";
import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import type { Skb } from "../engine/core/skb.ts";
import { linkAdd } from "../engine/ctl/link.ts";
import {
  RFC4106,
  xfrmPolicyAdd,
  xfrmPolicyDump,
  xfrmStateAdd,
  xfrmStateDel,
  xfrmStateDump,
} from "../engine/ctl/xfrm.ts";
import { inetAddrType, ipRouteOutput, routeSource } from "../engine/ipv4/route/route.ts";
import { usesRules } from "../engine/nat-gateway/linux-rules.ts";
import { SEC } from "../engine/sim/sim.ts";
import { Timer } from "../engine/sim/timer.ts";
import { UdpSock } from "../engine/socket/udp-sock.ts";
import type { Cidr } from "../engine/wire/address.ts";
import { espSpi } from "../engine/wire/esp.ts";
import { IPPROTO_ESP, ipDaddr, ipSaddr } from "../engine/wire/ipv4.ts";
import { UDP_HLEN, udpSport } from "../engine/wire/udp.ts";
import { espInUdpRcv, NAT_KEEPALIVE, NAT_T_PORT } from "../engine/xfrm/udp-encap.ts";
import {
  XFRM_POLICY_FWD,
  XFRM_POLICY_IN,
  XFRM_POLICY_OUT,
  type XfrmDir,
} from "../engine/xfrm/xfrm-policy.ts";
import { ANY_MARK, ANY_SELECTOR } from "../engine/xfrm/xfrm-selector.ts";
import { NO_LIMITS } from "../engine/xfrm/xfrm-state.ts";
import { udpSockets } from "../userland/net/socket-table.ts";
import { SysError } from "../util/errors.ts";
import type { Prng } from "../util/prng.ts";
import { unlessThrown } from "../util/unless-thrown.ts";
import type { MachineSpec } from "./lab.ts";
import { directPeers, prefixesVia, type TunnelPeer, type TunnelSpec } from "./tunnel-spec.ts";

/** AES-128 and its salt. */
const KEY_BYTES = 20;
const NON_ESP_MARKER_BYTES = 4;
const IKE_HLEN = 28;
/** The offset of the flags in that header, and two of their values. */
const IKE_FLAGS = 19;
const IKE_INITIATOR = 0x08;
const IKE_RESPONSE = 0x20;

/** The keys of one direction. */
interface Association {
  readonly spi: number;
  readonly key: Uint8Array;
}

interface Session {
  readonly peer: TunnelPeer;
  /** The selectors of its policies, on the far side and on this one. */
  readonly prefixes: readonly Cidr[];
  readonly ownPrefixes: readonly Cidr[];
  readonly reqid: number;
  readonly inbound: Association;
  readonly outbound: Association;
  /** The outer addresses as int32, and the peer's port. All are 0 until a peer without an endpoint has called. */
  local: number;
  remote: number;
  port: number;
  /** Whether the peer has sent anything since the last keepalive. */
  isHeard: boolean;
  wasEverHeard: boolean;
}

export function association(prng: Prng, tunnel: TunnelSpec, from: TunnelPeer, to: TunnelPeer): Association {
  const stream = prng.stream(`tunnel/${tunnel.name}/${from.machine}/${to.machine}`);
  // strongSwan's SPIs also start with 0xc.
  const spi = 0xc000_0000 | stream.below(0x1000_0000);
  return { spi, key: Uint8Array.from({ length: KEY_BYTES }, () => stream.below(256)) };
}

/** Returns an empty INFORMATIONAL message (RFC 7296 3.1). Unlike a NAT keepalive, it identifies its sender. */
function livenessMessage({ outbound, inbound }: Session, flags = IKE_INITIATOR): Uint8Array {
  const message = new Uint8Array(NON_ESP_MARKER_BYTES + IKE_HLEN);
  const header = new DataView(message.buffer, NON_ESP_MARKER_BYTES);
  header.setInt32(0, outbound.spi);
  header.setInt32(8, inbound.spi);
  // No payload, version 2.0, exchange 37.
  header.setInt32(16, 0x00_20_25_00 | flags);
  header.setInt32(24, IKE_HLEN);
  return message;
}

/**
 * Returns the address to which a NAT gateway forwards ESP that it opens for itself. A preset always translates, so that
 * `set` can open it later. Linux accepts ESP at its outside address until it has such a rule.
 */
function forwardedEspAddress({ nat, nics }: MachineSpec): number | undefined {
  if (nat === undefined || nat.settings.mapping === "none") return undefined;
  const opened = nat.settings.open.find(({ proto }) => proto === IPPROTO_ESP)?.insideAddr;
  return usesRules(nat.settings)
    ? opened
    : (opened ?? nics.find(({ segment }) => segment !== nat.outside)?.address);
}

export class IpsecEnd {
  /** Null if policies select the traffic. */
  readonly dev: NetDevice | null;
  readonly ns: NetNs;
  readonly tunnel: TunnelSpec;
  private readonly machine: MachineSpec;
  private readonly own: TunnelPeer;
  private readonly ifId: number;
  /** By the inbound SPI. */
  private readonly sessions = new Map<number, Session>();
  /** Null for plain ESP. */
  private readonly sock: UdpSock | null;
  private readonly keepalive: Timer;

  /** Adds the device, which is down, and the states of the peers that have an endpoint. Throws EEXIST or EADDRINUSE. */
  constructor(ns: NetNs, machine: MachineSpec, tunnel: TunnelSpec, ifId: number, prng: Prng) {
    const own = tunnel.peers.find((peer) => peer.machine === machine.name)!;
    this.ns = ns;
    this.machine = machine;
    this.tunnel = tunnel;
    this.own = own;
    this.ifId = tunnel.isByPolicy ? 0 : ifId;
    this.dev = tunnel.isByPolicy ? null : linkAdd(ns, { kind: "xfrm", name: tunnel.name, ifId, lower: null });
    this.sock = own.endpoint?.port === 0 ? null : this.openSocket();
    this.keepalive = new Timer(ns.kernel.sim, () => this.sendKeepalives(false));
    // Without an interface, only the reqid tells the states of two tunnels apart.
    const reqids = xfrmPolicyDump(ns).map(({ spec }) => (spec.ifId === this.ifId && spec.tmpl?.reqid) || 0);
    const firstReqid = reqids.reduce((a, b) => Math.max(a, b), 0) + 1;
    for (const [index, peer] of directPeers(tunnel, own).entries()) {
      const session: Session = {
        peer,
        prefixes: prefixesVia(tunnel, own, peer),
        ownPrefixes: tunnel.isByPolicy ? prefixesVia(tunnel, peer, own) : [{ addr: 0, prefixLen: 0 }],
        reqid: firstReqid + index,
        inbound: association(prng, tunnel, peer, own),
        outbound: association(prng, tunnel, own, peer),
        local: 0,
        remote: 0,
        port: 0,
        isHeard: false,
        wasEverHeard: false,
      };
      this.sessions.set(session.inbound.spi, session);
      if (peer.endpoint !== undefined) this.moveToEndpoint(session);
      // Until the peer calls, its subnets must get no cleartext.
      else if (tunnel.isByPolicy) this.setPolicies(session);
    }
  }

  /** Forgets where the peers were last heard, as a daemon that restarts does. */
  forget(): void {
    for (const session of this.sessions.values()) {
      Object.assign(session, { local: 0, remote: 0, port: 0, isHeard: false });
      if (session.peer.endpoint !== undefined) this.moveToEndpoint(session);
      else for (const one of [session.inbound, session.outbound]) this.deleteState(one.spi);
    }
  }

  /** Repeats the first calls. */
  callAll(): void {
    if (this.dev?.isUp === false) return;
    for (const { peer } of this.sessions.values()) if (peer.endpoint !== undefined) this.call(peer);
  }

  /** Tells a peer with an endpoint where this end is, and starts the keepalives. */
  call(peer: TunnelPeer): void {
    const session = this.sessionWith(peer);
    this.send(session, livenessMessage(session));
    if (this.tunnel.keepaliveSec > 0) this.keepalive.armIn(this.tunnel.keepaliveSec * SEC);
  }

  hasEverHeard(peer: TunnelPeer): boolean {
    return this.sessionWith(peer).wasEverHeard;
  }

  hasHeard(peer: TunnelPeer): boolean {
    return this.sessionWith(peer).isHeard;
  }

  /**
   * Refreshes the NAT mappings towards the endpoints, unless keepalives or the device are off. A silent peer may have lost the mapping,
   * so it also gets a liveness message. With `isPeerInDoubt`, each one does. The next keepalives follow by themselves.
   */
  sendKeepalives(isPeerInDoubt: boolean): void {
    if (this.tunnel.keepaliveSec === 0) return;
    this.keepalive.armIn(this.tunnel.keepaliveSec * SEC);
    if (this.dev?.isUp === false) return;
    for (const session of this.sessions.values()) {
      if (session.peer.endpoint === undefined) continue;
      if (inetAddrType(this.ns, session.local) !== RTN_LOCAL) this.moveToEndpoint(session);
      this.send(session, Uint8Array.of(NAT_KEEPALIVE));
      if (isPeerInDoubt || !session.isHeard) this.send(session, livenessMessage(session));
      session.isHeard = false;
    }
  }

  /** Follows the sender of a datagram, which has `transOff` at its UDP header, to its present mapping, and answers a liveness message. */
  follow({ view, netOff, transOff, tail }: Skb): void {
    const payload = transOff + UDP_HLEN;
    if (tail - payload < NON_ESP_MARKER_BYTES + IKE_HLEN) return;
    const session = this.sessions.get(espSpi(view, payload) || view.getInt32(payload + NON_ESP_MARKER_BYTES));
    if (session === undefined) return;
    session.isHeard = true;
    session.wasEverHeard = true;
    const local = ipDaddr(view, netOff);
    const remote = ipSaddr(view, netOff);
    const port = udpSport(view, transOff);
    if (local !== session.local || remote !== session.remote || port !== session.port)
      this.move(session, local, remote, port);
    // Some gateways keep a mapping only while both directions use it.
    if (
      espSpi(view, payload) === 0 &&
      view.getUint8(payload + NON_ESP_MARKER_BYTES + IKE_FLAGS) === IKE_INITIATOR
    )
      this.send(session, livenessMessage(session, IKE_RESPONSE));
  }

  private sessionWith(peer: TunnelPeer): Session {
    return [...this.sessions.values()].find((session) => session.peer === peer)!;
  }

  private openSocket(): UdpSock {
    const sock = new UdpSock(this.ns);
    const isTaken = udpSockets(this.ns).some(({ sport }) => sport === NAT_T_PORT);
    sock.bind(0, this.own.endpoint?.port ?? (isTaken ? 0 : NAT_T_PORT));
    sock.userData = this;
    sock.replySource = "called";
    sock.daemon = "the IKE daemon";
    sock.encapRcv = receive;
    return sock;
  }

  private send({ local, remote, port }: Session, data: Uint8Array): void {
    // If a rule or a missing route stops it, the next keepalive tries again.
    unlessThrown(SysError, () => this.sock!.reply(data, { data, saddr: remote, sport: port, daddr: local }));
  }

  private moveToEndpoint(session: Session): void {
    const { addr, port } = session.peer.endpoint!;
    this.move(session, this.localAddress(addr), addr, port);
  }

  /** Returns the address at which the packets of `remote` will probably arrive. */
  private localAddress(remote: number): number {
    const { ns, machine } = this;
    const forwarded = this.sock === null ? forwardedEspAddress(machine) : undefined;
    const route = ipRouteOutput(ns, remote, 0, 0, 0);
    const candidates = [forwarded, this.own.endpoint?.addr, route && routeSource(route, remote)];
    // A command of the lab file may add the route later.
    return (
      candidates.find((addr) => addr && inetAddrType(ns, addr) === RTN_LOCAL) ??
      machine.nics.at(-1)?.address ??
      0
    );
  }

  /** Replaces the states and policies of a session. */
  private move(session: Session, local: number, remote: number, port: number): void {
    Object.assign(session, { local, remote, port });
    const ownPort = this.sock?.sport ?? 0;
    this.setState(session, session.inbound, [remote, port], [local, ownPort]);
    this.setState(session, session.outbound, [local, ownPort], [remote, port]);
    this.setPolicies(session);
  }

  private setPolicies(session: Session): void {
    for (const far of session.prefixes)
      for (const near of session.ownPrefixes)
        for (const dir of [XFRM_POLICY_OUT, XFRM_POLICY_IN, XFRM_POLICY_FWD] as const)
          this.setPolicy(session, dir, near, far);
  }

  private deleteState(spi: number): void {
    const old = xfrmStateDump(this.ns).find(({ spec }) => spec.spi === spi);
    if (old !== undefined) xfrmStateDel(this.ns, { daddr: old.spec.daddr, spi });
  }

  private setState(
    { reqid }: Session,
    { spi, key }: Association,
    [saddr, sport]: readonly [number, number],
    [daddr, dport]: readonly [number, number],
  ): void {
    const { ns, ifId } = this;
    this.deleteState(spi);
    xfrmStateAdd(ns, {
      saddr,
      daddr,
      spi,
      reqid,
      ifId,
      key,
      mode: "tunnel",
      encap: this.sock === null ? undefined : { sport, dport, originalAddr: 0 },
      mark: ANY_MARK,
      sel: ANY_SELECTOR,
      flags: 0,
      seq: 0,
      // A peer that has moved or booted counts from 1 again, with the same key.
      replayWindow: 0,
      algorithm: RFC4106,
      icvBits: 128,
      limits: NO_LIMITS,
    });
  }

  /** Like WireGuard's allowed IPs, a prefix selects the peer of a destination, and limits that peer's sources. */
  private setPolicy({ local, remote, reqid }: Session, dir: XfrmDir, near: Cidr, far: Cidr): void {
    const isOut = dir === XFRM_POLICY_OUT;
    const [from, to] = isOut ? [near, far] : [far, near];
    const sel = {
      ...ANY_SELECTOR,
      saddr: from.addr,
      prefixLenS: from.prefixLen,
      daddr: to.addr,
      prefixLenD: to.prefixLen,
    };
    const [saddr, daddr] = isOut ? [local, remote] : [remote, local];
    const tmpl = { saddr, daddr, reqid, spi: 0, mode: "tunnel", optional: false } as const;
    const priority = 32 - far.prefixLen;
    xfrmPolicyAdd(
      this.ns,
      { sel, dir, action: "allow", priority, mark: ANY_MARK, ifId: this.ifId, tmpl },
      true,
    );
  }
}

function receive(sk: UdpSock, skb: Skb): boolean {
  // An answer must not become a part of a cached path.
  if (espSpi(skb.view, skb.transOff + UDP_HLEN) === 0) rec?.abort("a liveness message");
  (sk.userData as IpsecEnd).follow(skb);
  if (espInUdpRcv(sk, skb)) return true;
  skb.traceDelivery(sk);
  skb.consume();
  return true;
}

/** Returns the ends in a namespace that use UDP. Their sockets hold them, so that a snapshot of the kernel includes them. */
export function ipsecEndsOf(ns: NetNs): IpsecEnd[] {
  return udpSockets(ns).flatMap((sk) =>
    sk instanceof UdpSock && sk.userData instanceof IpsecEnd ? sk.userData : [],
  );
}
