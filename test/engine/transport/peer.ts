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

const FLAG_LETTERS = "FSRP.";

/** The numbers of a segment. `seq` and `ack` count from each side's SYN. */
export interface Fields {
  seq?: number;
  length?: number;
  ack?: number;
  window?: number;
  /** Adds the timestamp option. */
  tsVal?: number;
  tsEcr?: number;
}

/** Returns the bodies of a segment's options by their kind. */
function optionsOf(tcp: Buffer): Map<number, Buffer> {
  const options = new Map<number, Buffer>();
  for (let at = 20; at < (tcp[12] >> 4) * 4; at += tcp[at] <= 1 ? 1 : tcp[at + 1])
    options.set(tcp[at], tcp.subarray(at + 2, at + tcp[at + 1]));
  return options;
}

export class Peer {
  /** The server's segments. They never reach the lab's client, which only answers ARP. */
  readonly received: { atNs: number; tcp: Buffer }[] = [];
  readonly lab = new Lab(1, {
    latencyNs: 0,
    pass: (frame) => {
      if (frame[13] !== 0) return true;
      const tcp = Buffer.from(frame.subarray(TCP_OFFSET));
      this.received.push({ atNs: this.lab.sim.now, tcp });
      if (tcp[13] & TCP_SYN) {
        this.iss = tcp.readInt32BE(4);
        this.synTsVals.push(optionsOf(tcp).get(8)?.readInt32BE(0) ?? 0);
      }
      return false;
    },
  });
  readonly ns = this.lab.server.hostNs;
  sk!: TcpSock;
  /** The timestamp of each SYN or SYN-ACK of the server. */
  readonly synTsVals: number[] = [];
  private iss = 0;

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

  listen(): TcpSock {
    const listener = tcpNewSock(this.ns);
    tcpBind(listener, 0, 80);
    tcpListen(listener, 1);
    return listener;
  }

  /** Sends a segment with tcpdump's letters for its flags. A SYN offers SACK and segments of 1000 bytes. */
  send(letters: string, { seq, length, ack = 1, window, tsVal, tsEcr = 0 }: Fields = {}): this {
    const flags = [...letters].reduce((all, letter) => all | (1 << FLAG_LETTERS.indexOf(letter)), 0);
    const stamp = tsVal === undefined ? [] : bytesOf(0x0101080a, tsVal, tsEcr);
    const offer = flags & TCP_SYN ? bytesOf(0x02040000 | (MSS + stamp.length), 0x01010402) : [];
    const first = flags & TCP_SYN ? 0 : 1;
    this.inject(flags, seq ?? first, (this.iss + ack) | 0, [...offer, ...stamp], window, length);
    return this.wait(0);
  }

  /** Describes the segments that were sent since the last call, such as `P. 1:101 ack 1 ecr 7 sack 201:301`. */
  answers(): string[] {
    return this.received.splice(0).map(({ tcp }) => {
      const options = optionsOf(tcp);
      const seq = (tcp.readInt32BE(4) - this.iss) | 0;
      const length = tcp.length - (tcp[12] >> 4) * 4;
      const sack = options.get(5) ?? Buffer.alloc(0);
      const blocks = Array.from({ length: sack.length / 8 }, (_, i) => sack.subarray(8 * i));
      return [
        [...FLAG_LETTERS].filter((_, bit) => tcp[13] & (1 << bit)).join(""),
        length > 0 && `${seq}:${seq + length}`,
        tcp[13] & TCP_ACK && `ack ${tcp.readInt32BE(8)}`,
        tcp.readUInt16BE(14) === 0 && "win 0",
        options.has(8) && `ecr ${options.get(8)!.readInt32BE(4)}`,
        blocks.length > 0 && "sack",
        ...blocks.map((block) => `${block.readInt32BE(0)}:${block.readInt32BE(4)}`),
      ]
        .filter(Boolean)
        .join(" ");
    });
  }

  /** Opens a connection with SACK, segments of 1000 bytes and a round trip of 100 ms. */
  connect(moreOptions: number[] = []): this {
    const listener = this.listen();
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
