/** The UDP socket API (net/ipv4/udp.c): bind, connect, send and receive. The input path is in udp.ts. */

import { SysError } from "../../util/errors.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_LOCAL } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import type { PacketTrace } from "../core/trace.ts";
import { inetInputDev, inetOfSkb } from "../inet/inet-net.ts";
import { inetAddrType } from "../ipv4/route/route.ts";
import { ipDaddr, ipSaddr } from "../wire/inet.ts";
import { ipNeedsZone, isIp6, unmapIp } from "../wire/ip-address.ts";
import { IPPROTO_UDP } from "../wire/ipv4.ts";
import { udpSport } from "../wire/udp.ts";
import {
  bindConflict,
  recordNoPort,
  SkbQueue,
  Sock,
  type SockError,
  sockOf,
  TCP_CLOSE,
  TCP_ESTABLISHED,
} from "./sock.ts";
import { skBindAddress, skPeer, skRouteOutput, skXfrmLookup } from "./sock-route.ts";
import { type UdpNet, udpNetOf } from "./udp-net.ts";
import { udpSendSkb } from "./udp-output.ts";
import type { UdpSendBuffer } from "./udp-send-buffer.ts";

/** A received datagram. */
export interface Datagram {
  readonly data: Uint8Array;
  /** Source address as an int32. */
  readonly saddr: number;
  readonly sport: number;
  readonly daddr: number;
  /** The receiving device, if the source is link-local. */
  readonly zone?: NetDevice;
}

/**
 * Tunnel handler called before a packet is queued (udp_sk->encap_rcv). `data` and `transOff` are at the UDP
 * header and `netOff` at the IP header. Returns true if it consumed the packet.
 */
export type EncapRcv = (sk: UdpSock, skb: Skb) => boolean;

const ERROR_QUEUE_MAX = 64;

/** Takes the datagrams of a socket in place of its receive queue. */
export interface DatagramSink {
  /** Consumes a packet with its UDP header at `transOff`. Must not send anything. */
  take(skb: Skb): void;
}

/** What a reply needs to know about the datagram that it answers. */
interface ReadDatagram extends Pick<Datagram, "saddr" | "sport"> {
  readonly daemon: string | null;
  readonly wire: Skb["wire"];
  readonly trace: PacketTrace | null;
}

export class UdpSock extends Sock {
  /** A snapshot of the kernel leaves out the receiving program. */
  static override readonly unsaved = [...Sock.unsaved, "sink", "lastRead"];
  sink: DatagramSink | null = null;
  readonly receiveQueue = new SkbQueue();
  /** Bytes charged for queued datagrams. `rcvBuf` is the limit (SO_RCVBUF). */
  rmemAlloc = 0;
  rcvBuf: number;
  encapRcv: EncapRcv | null = null;
  /** Whether datagrams over IPv6 may lack a checksum (UDP_NO_CHECK6_RX). */
  noCheck6Rx = false;
  /** Private data of a tunnel socket's owner (sk_user_data). */
  userData: unknown = null;
  /** IP_RECVERR: queue all ICMP errors in {@link errors}, even if the socket is not connected. */
  recvErr = false;
  readonly errors: SockError[] = [];
  broadcast = false;
  /**
   * The source of the program's replies if the socket has no address: that of the `route`, or the `called` address
   * (IP_PKTINFO). It is `unknown` if the socket only stands in for that of a real program.
   */
  replySource: "route" | "called" | "unknown" = "route";
  /** The last datagram that was read, if it was traced or background traffic. */
  private lastRead: ReadDatagram | null = null;
  /** Null if the program never waits for room to send. */
  sendBuffer: UdpSendBuffer | null = null;

  constructor(ns: NetNs) {
    super(ns, IPPROTO_UDP);
    this.rcvBuf = ns.kernel.parameters.rmemDefault;
  }

  /**
   * Binds to an address (0 for any) and port (0 for ephemeral). Throws EADDRINUSE, EADDRNOTAVAIL or EINVAL.
   */
  bind(addr: number, port: number): void {
    if (this.sport !== 0) throw new SysError("EINVAL");
    skBindAddress(this, addr);
    this.bindPort(port);
  }

  /**
   * Sets the peer. The socket then receives only its datagrams and reports ICMP errors. Throws routing
   * errors.
   */
  connect(to: number, port: number): void {
    const addr = skPeer(this, to);
    const dst = skRouteOutput(this, addr, false, port);
    skXfrmLookup(this, dst.dst, addr, this.sport, port);
    if (this.saddr === 0) this.saddr = dst.source;
    if (this.rcvSaddr === 0) this.rcvSaddr = this.saddr;
    this.daddr = addr;
    this.dport = port;
    this.state = TCP_ESTABLISHED;
    this.rethinkTxHash();
    this.inetId = sockOf(this.ns).prng.below(65536);
    if (this.sport === 0) this.bindPort(0);
    else udpOf(this.ns).changed(this);
  }

  /**
   * Sends a datagram to `addr`, or to the connected peer if `addr` is null. Throws EDESTADDRREQ, EMSGSIZE,
   * EACCES (broadcast), EPERM (dropped by a rule), a routing error or the pending error.
   */
  send(data: Uint8Array, addr: number | null = null, port = 0): void {
    this.throwError();
    if (addr === null && this.daddr === 0) throw new SysError("EDESTADDRREQ");
    if (data.length > (isIp6(unmapIp(addr ?? this.daddr)) ? 65527 : 65507)) throw new SysError("EMSGSIZE");
    if (this.sport === 0) this.bindPort(0);
    const kernel = this.ns.kernel;
    const to = addr ?? this.daddr;
    const dport = addr === null ? this.dport : port;
    const request = this.lastRead?.sport === dport && this.lastRead.saddr === to ? this.lastRead : null;
    const { daemon, wire } = this;
    if (request !== null) {
      this.daemon ??= request.daemon;
      this.wire ??= request.wire;
    }
    kernel.enter();
    try {
      udpSendSkb(this, data, to, dport);
    } catch (error) {
      if (error instanceof SysError && error.code.endsWith("UNREACH"))
        request?.trace?.unanswered(DROP.IP_NOROUTE, null, to);
      throw error;
    } finally {
      this.daemon = daemon;
      this.wire = wire;
      kernel.leave();
    }
  }

  /** Answers a datagram from the {@link replySource}, or from the called address if that is unknown. Throws the errors of `send`. */
  reply(data: Uint8Array, { saddr, sport, daddr, zone }: Datagram): void {
    const { saddr: bound, boundDev } = this;
    this.boundDev = zone ?? boundDev;
    if (this.replySource !== "route" && inetAddrType(this.ns, daddr) === RTN_LOCAL) this.saddr = daddr;
    try {
      this.send(data, saddr, sport);
    } finally {
      this.saddr = bound;
      this.boundDev = boundDev;
    }
  }

  /** Returns the oldest queued datagram, or null. Throws the pending error first. */
  receive(): Datagram | null {
    this.throwError();
    const skb = this.receiveQueue.shift();
    if (skb === null) return null;
    snmpInc(inetOfSkb(this.ns, skb), MIB.UdpInDatagrams);
    this.rmemAlloc -= skb.truesize;
    const datagram = {
      data: skb.bytes.slice(skb.transOff + 8, skb.tail),
      saddr: ipSaddr(skb.view, skb.netOff),
      sport: udpSport(skb.view, skb.transOff),
      daddr: ipDaddr(skb.view, skb.netOff),
    };
    const { daemon, wire, trace } = skb;
    this.lastRead =
      daemon === null && trace === null
        ? null
        : { daemon, wire, trace, saddr: datagram.saddr, sport: datagram.sport };
    const zone = ipNeedsZone(datagram.saddr) ? inetInputDev(skb) : null;
    skb.consume();
    return zone === null ? datagram : { ...datagram, zone };
  }

  /** Queues an error if IP_RECVERR is set, and wakes waiters. */
  pushError(error: SockError): void {
    if (this.recvErr && this.errors.length < ERROR_QUEUE_MAX) this.errors.push(error);
    this.wq.wake();
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.state = TCP_CLOSE;
    this.receiveQueue.purge();
    this.rmemAlloc = 0;
    if (this.sport !== 0) {
      udpOf(this.ns).unhash(this);
      sockOf(this.ns).removeBound(this);
    }
    this.wq.wake();
  }

  private bindPort(requested: number): void {
    const net = sockOf(this.ns);
    const isFree = (port: number): boolean =>
      net
        .socketsOnPort(IPPROTO_UDP, port)
        .every(
          (other) =>
            !bindConflict(
              this,
              other,
              (this.reuseAddr && other.reuseAddr) || (this.reusePort && other.reusePort),
            ),
        );
    let port = requested;
    if (port === 0 && this.usesPins) port = net.pinnedPorts.take(net.ns.kernel.sim.now) ?? 0;
    if (port === 0) port = udpOf(this.ns).randomPort(isFree);
    if (port === 0) recordNoPort(this, IPPROTO_UDP);
    if (port === 0 || !isFree(port)) throw new SysError("EADDRINUSE");
    this.sport = port;
    net.addBound(this);
    udpOf(this.ns).hash(this);
  }
}

/** Returns the UDP socket table of a namespace. */
export function udpOf(ns: NetNs): UdpNet {
  return udpNetOf(ns);
}
