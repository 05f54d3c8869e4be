/** ICMP echo sockets for the ping commands. */

import { ipOptionsGet } from "../engine/ipv4/ip-options-compile.ts";
import { pingGetPort } from "../engine/socket/ping.ts";
import type { RawSock } from "../engine/socket/raw-sock.ts";
import { ICMP_ECHO, ICMP_ECHOREPLY, ICMP_HLEN, ICMP_REDIRECT } from "../engine/wire/icmp.ts";
import { ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST } from "../engine/wire/icmpv6.ts";
import { ipHeaderLen, ipSaddr, ipTtl } from "../engine/wire/inet.ts";
import type { IpFamily } from "../engine/wire/ip-address.ts";
import { IP_HLEN, IPPROTO_ICMP, IPPROTO_ICMPV6 } from "../engine/wire/ipv4.ts";
import { SysError } from "../util/errors.ts";
import type { Process } from "./process.ts";
import { openRaw } from "./socket.ts";

const STAMP_BYTES = 16;

export interface EchoReply {
  readonly kind: "reply";
  /** The ifindex of the receiving device. */
  readonly iif: number;
  readonly seq: number;
  readonly ttl: number;
  /** Length of the ICMP message in bytes, including its header. */
  readonly length: number;
  readonly from: number;
  readonly atNs: number;
  /** IP options of the packet. */
  readonly options: Uint8Array;
}

export interface EchoError {
  readonly kind: "error";
  readonly seq: number;
  readonly type: number;
  readonly code: number;
  /** The next-hop MTU for "fragmentation needed", or the gateway for a redirect. */
  readonly info: number;
  readonly from: number;
}

/** Returns the sequence number of the request that an ICMP error quotes, or -1 if its identifier is not `ident`. */
function quotedSeq(quoted: Uint8Array, ident: number): number {
  const view = new DataView(quoted.buffer, quoted.byteOffset, quoted.length);
  const head = ipHeaderLen(view, 0);
  return quoted.length >= head + 8 && view.getUint16(head + 4) === ident ? view.getUint16(head + 6) : -1;
}

export class EchoSocket {
  readonly sk: RawSock;
  ident: number;
  /** Payload pattern. If null, the payload bytes count up. */
  pattern: Uint8Array | null = null;

  constructor(process: Process, family: IpFamily = 4) {
    this.sk = openRaw(process, family === 6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
    this.sk.recvErr = true;
    this.sk.icmpFilter = ~((1 << ICMP_ECHOREPLY) | (1 << 3) | (1 << 5) | (1 << 11) | (1 << 12));
    this.ident = pingGetPort(process.machine.kernel);
  }

  /** Sets the IP options of requests (setsockopt IP_OPTIONS). Throws EINVAL if they are malformed. */
  setOptions(bytes: Uint8Array): void {
    this.sk.opt = ipOptionsGet(this.sk.ns, bytes);
    if (this.sk.opt === null) throw new SysError("EINVAL");
  }

  /**
   * Sends request `seq` with `size` bytes of payload, of which the first 16 hold a timestamp. Throws
   * SysError.
   */
  send(addr: number, seq: number, size: number): void {
    const data = new Uint8Array(size);
    const { pattern } = this;
    for (let i = 0; i < size; i++) data[i] = pattern?.length ? pattern[i % pattern.length] : i & 0xff;
    if (size >= STAMP_BYTES) stamp(data, this.sk.ns.kernel.sim.now);
    this.sendData(addr, seq, data);
  }

  /** Sends request `seq` with the given payload. Throws SysError. */
  sendData(addr: number, seq: number, data: Uint8Array): void {
    const packet = new Uint8Array(8 + data.length);
    packet[0] = this.sk.family === 6 ? ICMPV6_ECHO_REQUEST : ICMP_ECHO;
    packet[4] = this.ident >> 8;
    packet[5] = this.ident & 0xff;
    packet[6] = (seq >> 8) & 0xff;
    packet[7] = seq & 0xff;
    packet.set(data, 8);
    this.sk.send(packet, addr);
  }

  /** Returns the next reply or error for this socket's requests, or null if none is queued. */
  next(): EchoReply | EchoError | null {
    this.sk.err = null;
    for (let error = this.sk.errors.shift(); error !== undefined; error = this.sk.errors.shift()) {
      if (error.offender === 0) continue;
      const { quoted, type, code, info, offender: from } = error;
      const seq = quotedSeq(quoted, this.ident);
      if (seq >= 0) return { kind: "error", seq, type, code, info, from };
    }
    return this.packet();
  }

  /** Returns the next reply or redirect. The kernel does not put redirects on the error queue. */
  private packet(): EchoReply | EchoError | null {
    for (let received = this.sk.receive(); received !== null; received = this.sk.receive()) {
      const { view, packet } = received;
      const head = ipHeaderLen(view, 0);
      const is6 = this.sk.family === 6;
      if (!is6 && packet[head] === ICMP_REDIRECT) {
        const seq = quotedSeq(packet.subarray(head + ICMP_HLEN), this.ident);
        const [code, info, from] = [packet[head + 1], view.getInt32(head + 4), view.getInt32(12)];
        if (seq >= 0) return { kind: "error", seq, type: ICMP_REDIRECT, code, info, from };
      }
      if (
        packet[head] !== (is6 ? ICMPV6_ECHO_REPLY : ICMP_ECHOREPLY) ||
        view.getUint16(head + 4) !== this.ident
      )
        continue;
      const length = packet.length - head;
      return {
        kind: "reply",
        seq: view.getUint16(head + 6),
        ttl: ipTtl(view, 0),
        length,
        from: ipSaddr(view, 0),
        iif: received.iif,
        atNs: received.atNs,
        options: packet.subarray(is6 ? head : IP_HLEN, head),
      };
    }
    return null;
  }
}

/** Writes the time as a struct timeval: seconds and microseconds, each 64-bit little-endian. */
function stamp(data: Uint8Array, nowNs: number): void {
  const view = new DataView(data.buffer);
  view.setUint32(0, Math.floor(nowNs / 1e9), true);
  view.setUint32(4, 0, true);
  view.setUint32(8, Math.floor(nowNs / 1e3) % 1_000_000, true);
  view.setUint32(12, 0, true);
}
