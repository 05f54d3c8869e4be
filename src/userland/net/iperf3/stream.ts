/** The data streams of an iperf3 test and their counters (iperf_tcp.c, iperf_udp.c). */

import { SEC } from "../../../engine/sim/sim.ts";
import { UdpSendBuffer } from "../../../engine/socket/udp-send-buffer.ts";
import type { UdpSock } from "../../../engine/socket/udp-sock.ts";
import { tcpDiscard, tcpRecvmsg } from "../../../engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { type Coroutine, type Process, work } from "../../../host/process.ts";
import { closeSocket, readableTcp } from "../../../host/socket.ts";
import { countBenchmarkBytes } from "../../../host/trickle.ts";
import { zeroBlock } from "../../../util/zero-block.ts";

/** CPU time per byte sent. It limits a sender to about 1 Gbit/s, like a small virtual machine. */
export const NS_PER_BYTE: number = 1_000_000 / 131072;

/** Counters since the start of the test, or for one interval. */
export interface Counts {
  readonly bytes: number;
  /** UDP only: datagrams sent, or the highest sequence number received. `lost` counts the gaps. */
  readonly packets: number;
  readonly lost: number;
  /** TCP sender only. */
  readonly retransmits: number;
}

export abstract class Stream {
  abstract readonly sk: TcpSock | UdpSock;
  /** File descriptor number. Numbers go up by two, because each stream also opens a buffer file. */
  readonly socket: number;
  /** Stream ID in results: 1, 3, 4 and so on. */
  readonly id: number;
  readonly block: Uint8Array;
  bytes = 0;
  packets = 0;
  lost = 0;
  outOfOrder = 0;
  /** The bytes of the current block that did not fit into the send buffer. */
  pending = 0;
  /** Whether earlier data was still unsent when the last block was ready. */
  hadBacklog = false;
  /** Jitter in seconds (RFC 1889 A.8). */
  jitter = 0;

  constructor(index: number, block: Uint8Array) {
    this.socket = index * 2 + 5;
    this.id = index === 0 ? 1 : index + 2;
    this.block = block;
  }

  abstract get retransmits(): number;
  /** Reports whether the socket has room. If not, its wait queue wakes when it may have. */
  abstract isWritable(): boolean;
  /** With `isShort`, TCP writes one byte in place of a block. */
  abstract send(isShort: boolean): Coroutine<void>;
  /** Reads pending data, and reports whether there was any. */
  abstract receive(counts: boolean): boolean;

  counts(): Counts {
    const { bytes, packets, lost, retransmits } = this;
    return { bytes, packets, lost, retransmits };
  }

  close(process: Process): void {
    closeSocket(process, this.sk);
  }
}

export class TcpStream extends Stream {
  readonly sk: TcpSock;

  constructor(index: number, blockSize: number, sk: TcpSock) {
    super(index, zeroBlock(blockSize));
    this.sk = sk;
  }

  get retransmits(): number {
    return this.sk.totalRetrans;
  }

  isWritable(): boolean {
    return !this.sk.noSpace || this.sk.err !== null;
  }

  /** Writes as much of a block as fits, so that a slow stream holds neither the others nor the timers back. */
  *send(isShort: boolean): Coroutine<void> {
    const { block } = this;
    if (this.pending === 0) {
      this.pending = isShort ? 1 : block.length;
      yield* work(Math.round(this.pending * NS_PER_BYTE));
    }
    this.hadBacklog = this.sk.queue.hasUnsent;
    const count = tcpSendmsg(this.sk, block, block.length - this.pending);
    this.pending -= count;
    this.bytes += count;
    countBenchmarkBytes(this.sk.ns.kernel.sim, count);
  }

  receive(counts: boolean): boolean {
    if (!readableTcp(this.sk)) return false;
    // Without data, `tcpRecvmsg` reports the end of the stream or the error.
    const length =
      tcpDiscard(this.sk, this.block.length) || (tcpRecvmsg(this.sk, this.block.length)?.length ?? 0);
    if (counts) this.bytes += length;
    return length > 0;
  }
}

export class UdpStream extends Stream {
  readonly sk: UdpSock;
  readonly retransmits = 0;
  private transit = Number.NaN;

  constructor(index: number, blockSize: number, sk: UdpSock) {
    super(index, new Uint8Array(blockSize));
    this.sk = sk;
  }

  isWritable(): boolean {
    return (this.sk.sendBuffer ??= new UdpSendBuffer(this.sk)).pollWritable();
  }

  /** Sends one datagram, which starts with a timestamp and a sequence number. */
  *send(): Coroutine<void> {
    yield* work(Math.round(this.block.length * NS_PER_BYTE));
    const { now } = this.sk.ns.kernel.sim;
    const view = new DataView(this.block.buffer);
    view.setUint32(0, Math.floor(now / SEC));
    view.setUint32(4, Math.floor((now % SEC) / 1000));
    view.setUint32(8, ++this.packets);
    this.sk.send(this.block);
    this.bytes += this.block.length;
  }

  receive(counts: boolean): boolean {
    const datagram = this.sk.receive();
    if (datagram === null) return false;
    const { data } = datagram;
    if (counts && data.length >= 12) this.count(data);
    return true;
  }

  private count(data: Uint8Array): void {
    const view = new DataView(data.buffer, data.byteOffset, data.length);
    const number = view.getUint32(8);
    this.bytes += data.length;
    if (number > this.packets) {
      this.lost += number - 1 - this.packets;
      this.packets = number;
    } else {
      this.outOfOrder++;
      if (this.lost > 0) this.lost--;
    }
    const sentS = view.getUint32(0) + view.getUint32(4) / 1e6;
    const transit = Math.floor(this.sk.ns.kernel.sim.now / 1000) / 1e6 - sentS;
    const change = Number.isNaN(this.transit) ? 0 : Math.abs(transit - this.transit);
    this.transit = transit;
    this.jitter += (change - this.jitter) / 16;
  }
}
