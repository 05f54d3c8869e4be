/**
 * Builds `traceroute` probes and matches their replies (traceroute 2.1.2 mod-udp.c, mod-icmp.c, mod-tcp.c).
 */

import { RTN_LOCAL } from "../../../engine/core/dst.ts";
import type { IpOptionsData } from "../../../engine/core/ip-options.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { ipOptionsGet } from "../../../engine/ipv4/ip-options-compile.ts";
import { inetAddrType } from "../../../engine/ipv4/route/route.ts";
import { dstMtu } from "../../../engine/ipv4/route/route-exception.ts";
import { pingGetPort } from "../../../engine/socket/ping.ts";
import type { RawPacket, RawSock } from "../../../engine/socket/raw-sock.ts";
import { IP_PMTUDISC_DO, IP_PMTUDISC_DONT, sockOf } from "../../../engine/socket/sock.ts";
import { skRouteOutput } from "../../../engine/socket/sock-route.ts";
import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import { tcpBind, tcpClose, tcpNewSock } from "../../../engine/tcp/tcp.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { ICMP_ECHO, ICMP_ECHOREPLY } from "../../../engine/wire/icmp.ts";
import { ICMPV6_ECHO_REQUEST } from "../../../engine/wire/icmpv6.ts";
import { ipBaseHeaderLen, ipHeaderLen, ipSaddr } from "../../../engine/wire/inet.ts";
import { isIp6, parseIp } from "../../../engine/wire/ip-address.ts";
import { IPOPT_LSRR, IPOPT_NOOP } from "../../../engine/wire/ip-options.ts";
import {
  IP_HLEN,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_TCP,
  IPPROTO_UDP,
} from "../../../engine/wire/ipv4.ts";
import { TCP_HLEN, TCP_SYN } from "../../../engine/wire/tcp.ts";
import type { Process } from "../../../host/process.ts";
import { closeSocket, openRaw, openUdp } from "../../../host/socket.ts";
import { concat, u32 } from "../../../util/bytes.ts";
import { unlessSysError } from "../../../util/errors.ts";
import { type IcmpReply, readProbeReply } from "../probe-reply.ts";
import type { TracerouteArgs } from "./args.ts";

const DEFAULT_PORT = 33434;
const UDP_PORT = 53;
const TCP_PORT = 80;
const UDP_HLEN = 8;
/** The default IP length of a probe. */
const PROBE_LENGTH = 60;

/** A reply to a probe. `type` is the ICMP error type, or -1 for a normal reply from the target. */
export type ProbeReply = Pick<IcmpReply, "from" | "type" | "code" | "info" | "atNs">;

/** Builds a loose source route option (IPOPT_LSRR). The last address is the target. */
function sourceRoute(hops: readonly number[]): Uint8Array {
  return concat([IPOPT_NOOP, IPOPT_LSRR, 3 + 4 * hops.length, 4, hops.map(u32)]);
}

/** Sends the probes of one method and receives their replies. */
export class Prober {
  readonly addr: number;
  readonly length: number;
  private readonly options: IpOptionsData | null;
  private readonly args: TracerouteArgs;
  private readonly process: Process;
  private readonly icmp: RawSock;
  private readonly tcp: RawSock | null;
  private readonly sockets = new Map<number, UdpSock | TcpSock>();
  private readonly ident: number;
  private port: number;
  private seq = 0;

  /** `gateways` lists the hops of a loose source route. */
  constructor(args: TracerouteArgs, addr: number, process: Process, gateways: readonly number[]) {
    this.args = args;
    this.addr = addr;
    this.process = process;
    const route = gateways.length === 0 ? null : sourceRoute([...gateways, addr]);
    this.length =
      (Math.max(args.length, args.length && ipBaseHeaderLen(addr) + UDP_HLEN) ||
        PROBE_LENGTH - IP_HLEN + ipBaseHeaderLen(addr)) + (route === null ? 0 : route.length);
    this.options = route === null ? null : ipOptionsGet(process.ns, route);
    this.icmp = openRaw(process, isIp6(addr) ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
    if (this.bindingError() === null) this.icmp.bind(parseIp(args.source) ?? 0);
    this.tcp = args.method === "tcp" ? openRaw(process, IPPROTO_TCP) : null;
    if (this.tcp !== null) this.tcp.ip6Only = isIp6(addr);
    this.ident = pingGetPort(process.machine.kernel);
    const defaultPort = args.method === "tcp" ? TCP_PORT : args.method === "udp" ? UDP_PORT : DEFAULT_PORT;
    this.port = args.port || defaultPort;
  }

  get queues() {
    return this.tcp === null ? [this.icmp.wq] : [this.icmp.wq, this.tcp.wq];
  }

  /** Sends one probe and returns the ID that {@link receive} reports for it. Throws SysError. */
  send(ttl: number): number {
    if (this.tcp !== null) return this.sendTcp(this.tcp, ttl);
    if (this.args.method === "icmp") return this.sendEcho(ttl);
    return this.sendUdp(ttl);
  }

  /** Returns the next reply and the ID of its probe, or null if none is pending. */
  receive(): { id: number; reply: ProbeReply } | null {
    for (let got = this.icmp.receive(); got !== null; got = this.icmp.receive()) {
      const found = this.matchIcmp(got);
      if (found !== null) return found;
    }
    for (let got = this.tcp?.receive() ?? null; got !== null; got = this.tcp!.receive()) {
      const { view, atNs } = got;
      const head = ipHeaderLen(view, 0);
      const from = ipSaddr(view, 0);
      const id = view.getUint16(head + 2);
      if (from !== this.addr || view.getUint16(head) !== this.port || !this.sockets.has(id)) continue;
      return { id, reply: { from, type: -1, code: 0, info: 0, atNs } };
    }
    return null;
  }

  close(): void {
    closeSocket(this.process, this.icmp);
    if (this.tcp !== null) closeSocket(this.process, this.tcp);
    for (const id of [...this.sockets.keys()]) this.release(id);
  }

  /** Closes the socket of a finished probe, which frees its port. */
  release(id: number): void {
    const sk = this.sockets.get(id);
    if (sk === undefined) return;
    this.sockets.delete(id);
    if (sk.protocol === IPPROTO_TCP) tcpClose(sk as TcpSock);
    else closeSocket(this.process, sk);
  }

  /** Returns the error message if the source address or device is unusable, or null. */
  bindingError(): string | null {
    const { source, device } = this.args;
    const dev = device === "" ? null : devLoad(this.process.ns, device);
    if (dev === undefined) return "setsockopt SO_BINDTODEVICE: No such device";
    if (source === "") return null;
    const addr = parseIp(source);
    const local = addr !== null && inetAddrType(this.process.ns, addr) === RTN_LOCAL;
    return local ? null : "bind: Cannot assign requested address";
  }

  /** Returns the path MTU to the target. */
  pathMtu(): number {
    return dstMtu(this.process.ns, skRouteOutput(this.icmp, this.addr).dst, this.addr);
  }

  private configure(sk: UdpSock | RawSock, ttl: number): void {
    if (this.args.device !== "") sk.boundDev = devLoad(this.process.ns, this.args.device) ?? null;
    sk.opt = this.options;
    sk.ttl = ttl;
    sk.tos = this.args.tos;
    sk.pmtuDisc = this.args.dontFragment ? IP_PMTUDISC_DO : IP_PMTUDISC_DONT;
  }

  /** Returns the payload, filled with traceroute's `@ABC...` pattern. */
  private payload(headerBytes: number): Uint8Array {
    const headers =
      ipBaseHeaderLen(this.addr) + headerBytes + (this.options === null ? 0 : this.length - PROBE_LENGTH);
    const data = new Uint8Array(Math.max(this.length - headers, 0));
    for (let i = 0; i < data.length; i++) data[i] = 0x40 + (i & 0x3f);
    return data;
  }

  private sendUdp(ttl: number): number {
    const sk = openUdp(this.process, parseIp(this.args.source) ?? 0, this.args.sourcePort);
    this.configure(sk, ttl);
    sk.connect(this.addr, this.port);
    const id = this.args.method === "default" ? this.port : sk.sport;
    this.sockets.set(id, sk);
    sk.send(this.payload(UDP_HLEN));
    if (this.args.method === "default") this.port = (this.port + 1) & 0xffff;
    return id;
  }

  private sendEcho(ttl: number): number {
    // traceroute fills the whole message and then overwrites the start with the header.
    const packet = this.payload(0);
    const seq = ++this.seq;
    const type = isIp6(this.addr) ? ICMPV6_ECHO_REQUEST : ICMP_ECHO;
    packet.set([type, 0, 0, 0, this.ident >> 8, this.ident & 0xff, seq >> 8, seq & 0xff]);
    this.configure(this.icmp, ttl);
    this.icmp.send(packet, this.addr);
    return seq;
  }

  /**
   * Sends a SYN with the kernel's usual options. A bound socket reserves its source port until the probe
   * ends.
   */
  private sendTcp(raw: RawSock, ttl: number): number {
    const { ns } = this.process;
    const holder = tcpNewSock(ns);
    const { dst, source } = skRouteOutput(raw, this.addr);
    tcpBind(holder, source, this.args.sourcePort);
    const id = holder.sport;
    this.release(id);
    this.sockets.set(id, holder);
    const mss = dstMtu(ns, dst, this.addr) - ipBaseHeaderLen(this.addr) - TCP_HLEN;
    const packet = new Uint8Array(40);
    const view = new DataView(packet.buffer);
    view.setUint16(0, id);
    view.setUint16(2, this.port);
    view.setInt32(4, sockOf(ns).prng.i32());
    view.setUint16(12, ((packet.length / 4) << 12) | TCP_SYN);
    view.setUint16(14, 4 * mss);
    view.setUint32(20, 0x02040000 | mss);
    view.setUint32(24, 0x0402080a);
    view.setUint32(28, Math.floor(ns.kernel.sim.now / 1e6) >>> 0);
    view.setUint32(36, 0x01030302);
    this.configure(raw, ttl);
    raw.send(packet, this.addr);
    return id;
  }

  private matchIcmp(packet: RawPacket): { id: number; reply: ProbeReply } | null {
    const reply = readProbeReply(packet);
    if (reply === null || (reply.type !== ICMP_ECHOREPLY && reply.daddr !== this.addr)) return null;
    const id = this.idOf(reply.protocol, packet.view, reply.probeOff);
    return id < 0 ? null : { id, reply };
  }

  /** Returns the ID of the probe whose transport header an ICMP error quotes, or -1. */
  private idOf(protocol: number, view: DataView, off: number): number {
    const { method } = this.args;
    if (method === "icmp")
      return protocol === this.icmp.protocol && view.getUint16(off + 4) === this.ident
        ? view.getUint16(off + 6)
        : -1;
    if (protocol !== (method === "tcp" ? IPPROTO_TCP : IPPROTO_UDP)) return -1;
    const id = method === "default" ? view.getUint16(off + 2) : view.getUint16(off);
    return this.sockets.has(id) ? id : -1;
  }

  /** Reports whether the probe's UDP socket received a reply from the target. */
  answered(id: number): boolean {
    const sk = this.sockets.get(id);
    if (sk === undefined || sk.protocol !== IPPROTO_UDP) return false;
    return unlessSysError(() => (sk as UdpSock).receive()) != null;
  }

  /** Returns the wait queue of the probe's UDP socket, if it has one. */
  queueOf(id: number) {
    const sk = this.sockets.get(id);
    return sk === undefined || sk.protocol !== IPPROTO_UDP ? [] : [sk.wq];
  }
}
