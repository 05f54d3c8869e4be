/**
 * Connections to the target whose two ends the benchmark drives. It takes each from the server's socket before the
 * server wakes up, so the times are those of the network alone, and health checks still reach the server.
 */

import { viewOf } from "../../engine/packet/decode.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { type Sock, TCP_CLOSE, TCP_ESTABLISHED, TCP_TIME_WAIT } from "../../engine/socket/sock.ts";
import { type Datagram, UdpSock } from "../../engine/socket/udp-sock.ts";
import { tcpClose, tcpConnect, tcpDiscard, tcpNewSock, tcpPoll } from "../../engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import type { Lab } from "../../lab/lab.ts";
import { SysError } from "../../util/errors.ts";
import { zeroBlock } from "../../util/zero-block.ts";
import { type Endpoints, namespaceName, type Protocol } from "../ends.ts";
import { serversOf } from "../sockets.ts";

/** The payload of a full UDP datagram in bytes: the size that QUIC expects every path to carry. */
const DATAGRAM_BYTES = 1200;
/** The first word of each datagram, which tells it from the lab's own. The second numbers the connection. */
const MAGIC = 0x6d776265;
const buffer = zeroBlock(1 << 20);
/** A stream writes blocks of the size of iperf3's, and at least as fast as that does in the lab. */
const block = zeroBlock(1 << 17);
const MIN_WRITE_BITS_PER_SECOND = 1e9;
const WRITE_MARGIN = 1.05;

export abstract class Connection {
  abstract readonly client: Sock;
  /** The server's socket, once the connection has reached it. */
  backend: Sock | null = null;
  /** The payload bytes that each end has read. */
  serverBytes = 0;
  clientBytes = 0;
  hasFailed = false;
  /** Makes the server the sender of {@link send}. Set it once the server has read something. */
  isReversed = false;

  /** The socket that replies, once the connection has reached it. */
  abstract readonly server: Sock | null;
  /** The payload of a full packet, in bytes. */
  abstract get packetBytes(): number;
  /** Whether the receiver holds data that it cannot read yet, because earlier data is missing. */
  abstract get hasGap(): boolean;
  /** Whether {@link poll} has something to do. */
  abstract get isReady(): boolean;
  abstract close(): void;
  protected abstract read(): void;
  protected abstract write(bytes: number, isReply: boolean): void;

  /** The payload bytes that the receiver of {@link send} has read. */
  get receivedBytes(): number {
    return this.isReversed ? this.clientBytes : this.serverBytes;
  }

  /** Chooses the direction of {@link send}, and marks the packets of both ends as measured. */
  startTransfer(isReversed: boolean): void {
    this.isReversed = isReversed;
    this.client.isMeasured = true;
    if (this.server !== null) this.server.isMeasured = true;
  }

  /** Reads what has arrived at both ends. */
  poll(): void {
    if (this.isReady) this.attempt(() => this.read());
  }

  /** Sends to the server. TCP queues the bytes until it can send them. */
  send(bytes: number): void {
    this.attempt(() => this.write(bytes, false));
  }

  /** Sends to the client, after the server has read something. */
  reply(bytes: number): void {
    this.attempt(() => this.write(bytes, true));
  }

  protected attempt(call: () => void): void {
    try {
      call();
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      // A UDP socket reports each path MTU that it learns. It stays usable, and fragments its next datagrams.
      if (error.code !== "EMSGSIZE") this.hasFailed = true;
    }
  }
}

/** Recognizes the unread other end of a connection. NAT changes addresses and ports, but not the client's sequence numbers. */
export const isPeerOf = (client: TcpSock, server: TcpSock): boolean =>
  server.copiedSeq === ((client.iss + 1) | 0);

/** BBR paces by the measured rate, so it neither fills a queue nor follows cycles of losses. */
export const usesBbr = ({ congestionControl }: TcpSock): boolean => congestionControl === "bbr";

export class TcpConnection extends Connection {
  readonly client: TcpSock;
  private readonly listeners: readonly TcpSock[];
  /** Null until the connection is accepted, and after {@link closeServer}. */
  server: TcpSock | null = null;
  private closedServer: TcpSock | null = null;
  private unsent = 0;
  /** For {@link stream}: the time that writing a byte takes, and when the next write can start. */
  private nsPerByte: number | null = null;
  private writeNs = 0;
  /** The sender's `sndUna` when its send buffer was last found full. */
  private fullAt: number | null = null;

  constructor({ from, target }: Endpoints, listeners: readonly TcpSock[]) {
    super();
    this.listeners = listeners;
    this.client = tcpNewSock(from);
    this.client.usesPins = false;
    this.client.noDelay = true;
    this.attempt(() => tcpConnect(this.client, target.addr, target.port));
  }

  get packetBytes(): number {
    return this.sender.mssCache;
  }

  get hasGap(): boolean {
    return this.receiver?.ofoHead != null;
  }

  get isReady(): boolean {
    if (this.hasFailed) return false;
    if (tcpPoll(this.client) || this.canSend) return true;
    return this.server === null
      ? this.backend === null && this.listeners.some(this.holdsPeer)
      : tcpPoll(this.server);
  }

  /** The payload bytes at the receiver, including those behind a gap, which it would later read in a burst. */
  get arrivedBytes(): number {
    let bytes = this.receivedBytes;
    for (let skb = this.receiver?.ofoHead ?? null; skb !== null; skb = skb.next) bytes += skb.length;
    return bytes;
  }

  get hasResent(): boolean {
    return this.client.totalRetrans + ((this.server ?? this.closedServer)?.totalRetrans ?? 0) > 0;
  }

  /** Whether both ends have sent all their packets, and those have arrived. */
  get hasEnded(): boolean {
    return [this.client, this.server].every((sk) =>
      [TCP_CLOSE, TCP_TIME_WAIT].includes(sk?.state ?? TCP_CLOSE),
    );
  }

  /** The client then sees the end of the stream, which sets `hasFailed`. */
  closeServer(): void {
    this.closedServer = this.server;
    tcpClose(this.server!);
    this.server = null;
  }

  close(): void {
    for (const sk of [this.client, this.server]) {
      if (sk === null) continue;
      sk.lingerReset = this.unsent > 0;
      tcpClose(sk);
    }
  }

  get sender(): TcpSock {
    return this.isReversed ? this.server! : this.client;
  }

  get receiver(): TcpSock | null {
    return this.isReversed ? this.client : this.server;
  }

  /**
   * Sends without end, as a program does: it blocks until a third of its buffer is free, and then writes a little faster
   * than the slowest link. Megabytes at once would overflow queues that a real transfer does not.
   */
  stream(bitsPerSecond: number): void {
    this.nsPerByte = (8 * SEC) / (WRITE_MARGIN * Math.max(bitsPerSecond, MIN_WRITE_BITS_PER_SECOND));
    this.send(Infinity);
  }

  private get canSend(): boolean {
    const { sender } = this;
    if (this.unsent === 0 || sender.state !== TCP_ESTABLISHED) return false;
    if (this.nsPerByte === null) return sender.sndUna !== this.fullAt;
    return !sender.noSpace && sender.ns.kernel.sim.now >= this.writeNs;
  }

  private readonly isPeer = (server: TcpSock): boolean => isPeerOf(this.client, server);
  private readonly holdsPeer = ({ acceptQueue }: TcpSock): boolean => acceptQueue.some(this.isPeer);

  protected read(): void {
    const listener = this.backend === null ? this.listeners.find(this.holdsPeer) : undefined;
    if (listener !== undefined) {
      [this.server] = listener.acceptQueue.splice(listener.acceptQueue.findIndex(this.isPeer), 1);
      this.server.noDelay = true;
      this.backend = listener;
    }
    this.clientBytes += this.readAll(this.client);
    if (this.server !== null) this.serverBytes += this.readAll(this.server);
    this.write(0, false);
  }

  private readAll(sk: TcpSock): number {
    let total = 0;
    for (let bytes = tcpDiscard(sk, buffer.length); bytes > 0; bytes = tcpDiscard(sk, buffer.length))
      total += bytes;
    // What remains is an error or the end of the stream.
    if (tcpPoll(sk)) this.hasFailed = true;
    return total;
  }

  protected write(bytes: number, isReply: boolean): void {
    if (isReply) tcpSendmsg(this.server!, buffer.subarray(0, bytes), 0);
    else this.unsent += bytes;
    while (this.canSend) {
      const { nsPerByte, sender } = this;
      const whole = nsPerByte === null ? buffer : block;
      const data = this.unsent < whole.length ? whole.subarray(0, this.unsent) : whole;
      const queued = tcpSendmsg(sender, data, 0);
      this.unsent -= queued;
      // The writer runs only after an event, so it may catch up by one block.
      if (nsPerByte !== null)
        this.writeNs =
          Math.max(this.writeNs, sender.ns.kernel.sim.now - block.length * nsPerByte) + queued * nsPerByte;
      if (queued < data.length) this.fullAt = this.sender.sndUna;
    }
  }
}

class UdpConnection extends Connection {
  readonly client: UdpSock;
  readonly packetBytes = DATAGRAM_BYTES;
  readonly hasGap = false;
  private readonly servers: readonly UdpSock[];
  private readonly payload = new DataView(new ArrayBuffer(DATAGRAM_BYTES));
  private request: Datagram | null = null;

  constructor({ from, target }: Endpoints, servers: readonly UdpSock[], id: number) {
    super();
    this.servers = servers;
    this.payload.setInt32(0, MAGIC);
    this.payload.setInt32(4, id);
    this.client = new UdpSock(from);
    this.client.usesPins = false;
    this.attempt(() => this.client.connect(target.addr, target.port));
  }

  get server(): Sock | null {
    return this.backend;
  }

  get isReady(): boolean {
    const { err, receiveQueue } = this.client;
    return (
      !this.hasFailed && (err !== null || receiveQueue.length > 0 || this.servers.some(this.holdsDatagram))
    );
  }

  close(): void {
    this.client.close();
  }

  private readonly holdsDatagram = ({ receiveQueue }: UdpSock): boolean => {
    for (let skb = receiveQueue.head; skb !== null; skb = skb.next) {
      const at = skb.transOff + UDP_HLEN;
      if (skb.tail < at + 8 || skb.view.getInt32(at) !== MAGIC) continue;
      if (skb.view.getInt32(at + 4) === this.payload.getInt32(4)) return true;
    }
    return false;
  };

  protected read(): void {
    for (const server of this.servers.filter(this.holdsDatagram)) {
      this.backend = server;
      // Anything ahead of the datagram is what the server has left unread.
      while (this.holdsDatagram(server)) {
        this.request = server.receive()!;
        if (this.request.data.length >= 8 && viewOf(this.request.data).getInt32(0) === MAGIC)
          this.serverBytes += this.request.data.length;
      }
    }
    for (let reply = this.client.receive(); reply !== null; reply = this.client.receive())
      this.clientBytes += reply.data.length;
  }

  protected write(bytes: number, isReply: boolean): void {
    if (isReply || this.isReversed) (this.backend as UdpSock).reply(buffer.subarray(0, bytes), this.request!);
    else this.client.send(new Uint8Array(this.payload.buffer, 0, bytes));
  }
}

/** Starts connections. Any socket that listened at the last {@link refresh} can be their server. */
export class Connector {
  private readonly lab: Lab;
  private readonly protocol: Protocol;
  servers: readonly Sock[] = [];
  private count = 0;

  constructor(lab: Lab, protocol: Protocol) {
    this.lab = lab;
    this.protocol = protocol;
    this.refresh();
  }

  refresh(): void {
    this.servers = serversOf(this.lab, this.protocol);
  }

  connect(endpoints: Endpoints): Connection {
    return this.protocol === "tcp"
      ? new TcpConnection(endpoints, this.servers as TcpSock[])
      : new UdpConnection(endpoints, this.servers as UdpSock[], this.count++);
  }
}

/** Returns `MACHINE/NETNS:PORT`. */
export const backendName = ({ ns, sport }: Sock): string => `${namespaceName(ns)}:${sport}`;

/** Runs the lab and polls a connection until `done`. Returns false if it fails or `limitNs` passes first. */
export function pollUntil(lab: Lab, connection: Connection, done: () => boolean, limitNs: number): boolean {
  const endNs = lab.sim.now + limitNs;
  const isReady = (): boolean => connection.isReady;
  while (!done()) {
    if (connection.hasFailed) return false;
    if (!lab.runUntil(isReady, endNs - lab.sim.now)) {
      lab.wait(endNs - lab.sim.now);
      return false;
    }
    connection.poll();
  }
  return true;
}
