/** A TCP peer that a test plays by hand, to put a sender into exact situations. */

import { ethTypeTrans, netifReceiveSkb } from "../../../src/engine/core/dev.ts";
import { tcpAccept, tcpBind, tcpListen, tcpNewSock } from "../../../src/engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../../src/engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../../src/engine/tcp/tcp-sock.ts";
import { csumFold, csumPartial, pseudoHeaderSum } from "../../../src/engine/wire/checksum.ts";
import { setTcpCheck, TCP_ACK, TCP_SYN, writeTcp } from "../../../src/engine/wire/tcp.ts";
import { ip, Lab } from "./lab.ts";

const MSS = 1000;
const TCP_OFFSET = 34;
const HEADERS = Buffer.from("02000000000a0200000000010800450000000000400040060000c0a8c801c0a8c80a", "hex");

export const bytesOf = (...words: number[]) =>
  words.flatMap((word) => [word >> 24, word >> 16, word >> 8, word]);

export class Peer {
  /** The server's segments. They never reach the lab's client, which only answers ARP. */
  readonly received: { atNs: number; tcp: Buffer }[] = [];
  readonly lab = new Lab(1, {
    latencyNs: 0,
    pass: (frame) => {
      if (frame[13] === 0)
        this.received.push({ atNs: this.lab.sim.now, tcp: Buffer.from(frame.subarray(TCP_OFFSET)) });
      return frame[13] !== 0;
    },
  });
  readonly ns = this.lab.server.hostNs;
  sk!: TcpSock;

  constructor() {
    this.ns.sysctl.set("net.ipv4.tcp_wmem", "4096 262144 4194304");
  }

  inject(flags: number, seq: number, ack: number, options: number[], window = 60000, length = 0): void {
    const frame = Uint8Array.from([...HEADERS, ...new Uint8Array(20), ...options, ...new Uint8Array(length)]);
    const view = new DataView(frame.buffer);
    const tcpLength = frame.length - TCP_OFFSET;
    view.setUint16(16, 20 + tcpLength);
    view.setUint16(24, csumFold(csumPartial(view, 14, 20, 0)));
    writeTcp(view, TCP_OFFSET, 40000, 80, seq, ack, 20 + options.length, flags, window);
    const pseudo = pseudoHeaderSum(ip("192.168.200.1"), ip("192.168.200.10"), 6, tcpLength);
    setTcpCheck(view, TCP_OFFSET, csumFold(csumPartial(view, TCP_OFFSET, tcpLength, pseudo)));
    const skb = this.lab.pool.from(frame);
    this.ns.kernel.enter();
    ethTypeTrans(skb, this.lab.serverDev);
    netifReceiveSkb(skb);
    this.ns.kernel.leave();
  }

  /** Opens a connection with SACK, segments of 1000 bytes and a round trip of 100 ms. */
  connect(moreOptions: number[] = []): this {
    const listener = tcpNewSock(this.ns);
    tcpBind(listener, 0, 80);
    tcpListen(listener, 1);
    this.inject(TCP_SYN, 0, 0, [...bytesOf(0x02040000 | MSS, 0x01010402), ...moreOptions]);
    this.wait(100).inject(TCP_ACK, 1, this.received.pop()!.tcp.readInt32BE(4) + 1, moreOptions);
    this.sk = tcpAccept(listener)!;
    return this;
  }

  wait(ms: number): this {
    this.lab.sim.runUntil(this.lab.sim.now + ms * 1e6);
    return this;
  }

  /** Lets the server's program write. */
  write(segments: number): this {
    tcpSendmsg(this.sk, new Uint8Array(segments * MSS), 0);
    return this;
  }

  /** Asks for the segment `next`, counted from 0. Each SACK block ends before its second number. */
  ack(next: number, ...blocks: [number, number][]): this {
    const seqOf = (segment: number) => this.sk.iss + 1 + segment * MSS;
    const sack = bytesOf(0x01010502 + 8 * blocks.length, ...blocks.flat().map(seqOf));
    this.inject(TCP_ACK, 1, seqOf(next), blocks.length === 0 ? [] : sack);
    return this;
  }

  /** Returns the numbers of the segments that were sent since the last call. */
  take(): number[] {
    return this.received.splice(0).map(({ tcp }) => ((tcp.readInt32BE(4) - this.sk.iss - 1) | 0) / MSS);
  }
}
