/** Raw IP sockets (net/ipv4/raw.c). `ping` uses one for ICMP when run as root. */

import { type Errno, SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { inetDevOf, inetInputDev, inetOfAddr } from "../inet/inet-net.ts";
import { icmpOutCount } from "../ipv4/icmp.ts";
import { ipSelectIdent } from "../ipv4/ip-ident.ts";
import { ipOptionsBuild, ipOptionsHop } from "../ipv4/ip-options.ts";
import { ipFinishHeader, ipSendSkb } from "../ipv4/ip-output.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { skbSetRoute } from "../ipv4/route/route.ts";
import { dstMtu } from "../ipv4/route/route-exception.ts";
import { ipv4UpdatePmtu } from "../ipv4/route/route-pmtu.ts";
import { ipv4Redirect } from "../ipv4/route/route-redirect.ts";
import { skbXfrmLookup } from "../ipv4/route/route-xfrm.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ICMP_REDIRECT, icmpType } from "../wire/icmp.ts";
import {
  ipBaseHeaderLen,
  ipDaddr,
  ipHeaderLen,
  ipProtocol,
  ipSaddr,
  l4ChecksumOk,
  l4ChecksumSet,
} from "../wire/inet.ts";
import { ipFamily, isIp6 } from "../wire/ip-address.ts";
import { IP_HLEN, IPPROTO_ICMP, IPPROTO_ICMPV6, ipId, setIpId, setIpSaddr } from "../wire/ipv4.ts";
import { icmpErrno, isHardIcmpError, isIcmpAdvice } from "./icmp-errno.ts";
import {
  IP_PMTUDISC_DO,
  IP_PMTUDISC_DONT,
  IP_PMTUDISC_PROBE,
  SkbQueue,
  Sock,
  skbTruesize,
  sockOf,
  TCP_CLOSE,
  TCP_ESTABLISHED,
} from "./sock.ts";
import {
  ipDontFragment,
  skBindAddress,
  skBuildHeader,
  skDestination,
  skPeer,
  skRouteDst,
  skRouteOutput,
  skSource,
  skXfrmLookup,
} from "./sock-route.ts";

/** A received packet, starting at its IP header. */
export interface RawPacket {
  readonly packet: Uint8Array;
  readonly view: DataView;
  /** Arrival time. */
  readonly atNs: number;
  /** The ifindex of the receiving device. */
  readonly iif: number;
}

/** A queued ICMP error (IP_RECVERR). `quoted` starts at the quoted IP header. */
export interface RawError {
  readonly errno: Errno;
  readonly type: number;
  readonly code: number;
  /** Next-hop MTU of FRAG_NEEDED. */
  readonly info: number;
  /** Source address of the error, or 0 for a local error. */
  readonly offender: number;
  readonly quoted: Uint8Array;
}

const MAX_PACKET_LEN = 0xffff;
const RCVBUF = 212992;
const ERROR_QUEUE_MAX = 64;

export class RawSock extends Sock {
  readonly receiveQueue = new SkbQueue();
  rmemAlloc = 0;
  /** IP_RECVERR: errors are queued in {@link errors}. */
  recvErr = false;
  readonly errors: RawError[] = [];
  broadcast = false;
  /** Bit mask of the ICMP types to discard (ICMP_FILTER). */
  icmpFilter = 0;
  /** The multicast groups that the socket has joined, with the list of their device. */
  private readonly memberships: (readonly [groups: number[], group: number])[] = [];

  constructor(ns: NetNs, protocol: number) {
    super(ns, protocol);
    this.ip6Only = protocol === IPPROTO_ICMPV6 && ns.ipv6 !== null;
    rawSocketsOf(ns).push(this);
    this.changed();
  }

  /** Invalidates cached flows, since the socket may now match other packets. ICMP is never cached. */
  private changed(): void {
    if (this.protocol !== IPPROTO_ICMP) this.ns.kernel.invalidateFlows();
  }

  /** Binds to a local address. Throws EADDRNOTAVAIL. */
  bind(addr: number): void {
    skBindAddress(this, addr);
    this.changed();
  }

  /** Receives a multicast group (int32) on a device until the socket closes (IP_ADD_MEMBERSHIP), without IGMP. */
  joinGroup(dev: NetDevice, group: number): void {
    const inDev = inetDevOf(dev, ipFamily(group));
    if (inDev === null) throw new SysError("ENODEV", dev.name);
    this.changed();
    inDev.groups.push(group);
    this.memberships.push([inDev.groups, group]);
  }

  connect(to: number): void {
    this.changed();
    const addr = skPeer(this, to);
    const { source } = skRouteOutput(this, addr, this.broadcast);
    if (this.saddr === 0) this.saddr = source;
    if (this.rcvSaddr === 0) this.rcvSaddr = source;
    this.daddr = addr;
    this.state = TCP_ESTABLISHED;
    this.inetId = sockOf(this.ns).prng.below(65536);
  }

  /**
   * Sends the transport packet `payload` to `addr`, filling in the ICMP, TCP or UDP checksum. Throws
   * EMSGSIZE, a routing error or the pending socket error.
   */
  send(payload: Uint8Array, addr: number): void {
    this.throwError();
    const kernel = this.ns.kernel;
    kernel.enter();
    try {
      this.xmit(payload, addr);
    } finally {
      kernel.leave();
    }
  }

  /**
   * Sends a packet with a caller-built IP header (IP_HDRINCL, raw_send_hdrinc). Always sets the length and
   * checksum, and sets IPv4's source and ID if they are 0. Throws EMSGSIZE if the packet exceeds the device MTU.
   * Without `hasOwner`, rules see no socket, as for the packet of a tunnel.
   */
  sendHeaderIncluded(packet: Uint8Array, addr: number, hasOwner: boolean = true): void {
    this.throwError();
    const { kernel } = this.ns;
    const dst = skRouteDst(this, addr, this.broadcast, this.dport);
    const source = skSource(this, dst, addr);
    if (packet.length > dst.dev.mtu) throw new SysError("EMSGSIZE");
    kernel.enter();
    try {
      const skb = kernel.pool.alloc(packet.length);
      skb.bytes.set(packet, skb.put(packet.length));
      if (!isIp6(addr) && ipSaddr(skb.view, skb.data) === 0) setIpSaddr(skb.view, skb.data, source);
      if (!isIp6(addr) && ipId(skb.view, skb.data) === 0)
        setIpId(skb.view, skb.data, ipSelectIdent(this.ns, source, addr, this.protocol));
      skb.mark = this.mark;
      skbSetRoute(skb, dst, addr);
      skb.sk = hasOwner ? this : null;
      skb.daemon = this.daemon;
      if (ipProtocol(skb.view, skb.data) === IPPROTO_ICMP)
        icmpOutCount(this.ns, icmpType(skb.view, skb.data + ipHeaderLen(skb.view, skb.data)));
      ipFinishHeader(skb);
      skbXfrmLookup(this.ns, skb);
      ipSendSkb(this.ns, skb, this.recvErr);
    } finally {
      kernel.leave();
    }
  }

  /** Returns the oldest queued packet, or null. Throws the pending error first. */
  receive(): RawPacket | null {
    this.throwError();
    const skb = this.receiveQueue.shift();
    if (skb === null) return null;
    this.rmemAlloc -= skb.truesize;
    const packet = skb.bytes.slice(skb.netOff, skb.tail);
    const { receivedNs: atNs, iif } = skb;
    skb.consume();
    return { packet, view: new DataView(packet.buffer), atNs, iif };
  }

  /** Queues a copy of a received packet. */
  queue(skb: Skb): void {
    const copy = skb.clone();
    copy.truesize = skbTruesize(copy.tail - copy.netOff);
    if (this.rmemAlloc + copy.truesize > RCVBUF) {
      copy.consume();
      return;
    }
    if (skb.protocol === ETH_P_IPV6) copy.iif = inetInputDev(skb)!.ifindex;
    copy.receivedNs = this.ns.kernel.sim.now;
    this.rmemAlloc += copy.truesize;
    this.receiveQueue.push(copy);
    this.wq.wake();
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.state = TCP_CLOSE;
    const sockets = rawSocketsOf(this.ns);
    const i = sockets.indexOf(this);
    if (i >= 0) sockets.splice(i, 1);
    for (const [groups, group] of this.memberships) groups.splice(groups.indexOf(group), 1);
    if (this.memberships.length > 0) this.changed();
    this.receiveQueue.purge();
    this.wq.wake();
  }

  private xmit(payload: Uint8Array, to: number): void {
    if (payload.length > MAX_PACKET_LEN) throw new SysError("EMSGSIZE");
    const { opt } = this;
    const addr = skDestination(this, to);
    const hop = ipOptionsHop(opt, addr);
    const optlen = opt === null ? 0 : opt.optlen;
    const route = skRouteDst(this, hop, this.broadcast, this.dport);
    const dst = skXfrmLookup(this, route, hop, payload[0], payload[1]);
    const source = skSource(this, dst, hop);
    const is6 = isIp6(addr);
    const probes = is6 && this.pmtuDisc === IP_PMTUDISC_PROBE;
    const mtu = probes ? dst.dev.mtu : dstMtu(this.ns, is6 ? dst.plain : dst, addr);
    const total = payload.length + ipBaseHeaderLen(addr) + optlen;
    const fits = total <= mtu;
    if ((!fits && (probes || this.pmtuDisc === IP_PMTUDISC_DO)) || (total > MAX_PACKET_LEN && !is6)) {
      const left = mtu - optlen;
      if (this.recvErr) this.pushError("EMSGSIZE", 0, 0, left, 0, payload);
      throw new SysError("EMSGSIZE", String(left));
    }
    const df = fits && ipDontFragment(this, dst, hop);
    const skb = this.ns.kernel.pool.alloc(total);
    skb.data += IP_HLEN + optlen;
    skb.tail = skb.data;
    skb.bytes.set(payload, skb.put(payload.length));
    skbSetRoute(skb, dst, hop);
    skBuildHeader(this, skb, source, addr, hop, df, df && this.pmtuDisc === IP_PMTUDISC_DO);
    l4ChecksumSet(skb.view, skb.data);
    if (opt !== null) ipOptionsBuild(this.ns, skb, opt, addr);
    if (this.protocol === (is6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP))
      icmpOutCount(inetOfAddr(this.ns, addr), payload[0]);
    ipSendSkb(this.ns, skb, this.recvErr);
  }

  pushError(
    errno: Errno,
    type: number,
    code: number,
    info: number,
    offender: number,
    quoted: Uint8Array,
  ): void {
    if (this.errors.length < ERROR_QUEUE_MAX) this.errors.push({ errno, type, code, info, offender, quoted });
    this.wq.wake();
  }
}

/** Returns the raw sockets of a namespace, in creation order. */
function rawSocketsOf(ns: NetNs): RawSock[] {
  const ipv4 = ipv4Of(ns);
  ipv4.raw ??= [];
  return ipv4.raw as RawSock[];
}

/** Delivers a copy to each matching raw socket and reports whether there was one (raw_local_deliver). */
export function rawLocalDeliver(ns: NetNs, skb: Skb, protocol: number): boolean {
  const sockets = rawSocketsOf(ns);
  let delivered = false;
  for (let i = 0; i < sockets.length; i++) {
    const sk = sockets[i];
    if (!rawMatches(sk, protocol, ipSaddr(skb.view, skb.netOff), ipDaddr(skb.view, skb.netOff))) continue;
    const is6 = skb.protocol === ETH_P_IPV6;
    if (is6 && sk.boundDev !== null && sk.boundDev !== inetInputDev(skb)) continue;
    delivered = true;
    if (is6 && protocol === IPPROTO_ICMPV6 && !l4ChecksumOk(skb.view, skb.netOff, skb.data, skb.length))
      continue;
    if (protocol === IPPROTO_ICMP && ((sk.icmpFilter >>> (icmpType(skb.view, skb.data) & 31)) & 1) !== 0)
      continue;
    sk.queue(skb);
  }
  return delivered;
}

function rawMatches(sk: RawSock, protocol: number, saddr: number, daddr: number): boolean {
  if (sk.protocol !== protocol) return false;
  if (sk.daddr !== 0 && sk.daddr !== saddr) return false;
  return sk.accepts(daddr) && (sk.family === 4 || isIp6(daddr));
}

/**
 * Delivers an ICMP error to matching raw sockets, with `data` at the quoted IP header (raw_icmp_error,
 * raw_err).
 */
export function rawIcmpError(ns: NetNs, skb: Skb, type: number, code: number, info: number): void {
  const ip = skb.data;
  const view = skb.view;
  for (const sk of rawSocketsOf(ns)) {
    if (!rawMatches(sk, ipProtocol(view, ip), ipDaddr(view, ip), ipSaddr(view, ip))) continue;
    if (isIcmpAdvice(skb, type)) {
      if (type === ICMP_REDIRECT) ipv4Redirect(ns, skb, code, info);
      continue;
    }
    const errno = icmpErrno(skb, type, code);
    let hard = isHardIcmpError(skb, type, code);
    if (errno === "EMSGSIZE") {
      ipv4UpdatePmtu(ns, skb, info);
      hard = sk.pmtuDisc !== IP_PMTUDISC_DONT;
    }
    if (sk.recvErr) sk.pushError(errno, type, code, info, errorSource(skb), skb.bytes.slice(ip, skb.tail));
    if (sk.recvErr || (hard && sk.state === TCP_ESTABLISHED)) {
      sk.err = errno;
      sk.wq.wake();
    }
  }
}

/** Returns the source address of the ICMP error, or 0 for a local error without a packet. */
function errorSource(skb: Skb): number {
  return skb.netOff >= 0 && skb.netOff < skb.data ? ipSaddr(skb.view, skb.netOff) : 0;
}
