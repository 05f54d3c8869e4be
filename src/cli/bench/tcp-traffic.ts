/** Generates TCP traffic. A batch sends one segment on each of its connections. */

import { MIB } from "../../engine/core/snmp.ts";
import { type Sock, TCP_ESTABLISHED } from "../../engine/socket/sock.ts";
import { tcpBind, tcpClose, tcpConnect, tcpNewSock, tcpReadInto } from "../../engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { isPeerOf } from "../../questions/bench/connection.ts";
import { type Delivery, type DropCount, traceDelivery } from "../../questions/bench/delivery.ts";
import { BATCH, pauseNs, REPLY_TIMEOUT_NS, Traffic } from "../../questions/bench/traffic.ts";
import type { Endpoints } from "../../questions/ends.ts";
import { failUsage } from "../../questions/ends.ts";
import { tcpListeners } from "../../questions/sockets.ts";

const BACKLOG = 4096;
const buffer = new Uint8Array(65_536);

/** A connection that is being opened. It has `server` once it has been taken from a listener. */
interface Attempt {
  readonly client: TcpSock;
  server?: TcpSock;
}

export class TcpTraffic extends Traffic<TcpSock> {
  private readonly requestedBytes: number | null;
  private readonly servers: TcpSock[] = [];

  /** @param bytes the payload size, or null for the MSS */
  constructor(endpoints: Endpoints, bytes: number | null) {
    super(endpoints);
    this.requestedBytes = bytes;
  }

  open(flows: number, traced: boolean): Delivery {
    const losses: DropCount[] = [];
    // Flows without tracing are timed, so they look only at the ports that the first flows have found.
    const listeners = tcpListeners(this.endpoints.lab).filter(
      ({ sport }) => traced || this.receivers.some((known) => known.sport === sport),
    );
    for (let left = flows; left > 0;) {
      const count = Math.min(left, BATCH);
      const known = this.receivers.length;
      const { attempts, drops } = this.connect(count, listeners, traced);
      // Repeat a batch that overflowed the backlog of a new listener. Any other may have taken all ports of a NAT.
      const isRepeated =
        traced && this.receivers.slice(known).some(({ ns }) => ns.mib[MIB.TcpExtListenDrops] > 0);
      for (const { client, server } of attempts) {
        if (server !== undefined && client.state === TCP_ESTABLISHED && !isRepeated)
          this.keep(client, server);
        else for (const sk of [client, server]) if (sk !== undefined) tcpClose(sk);
      }
      if (isRepeated) continue;
      losses.push(...drops);
      left -= count;
      if (this.clients.length === 0) break;
    }
    return { receivers: new Set<Sock>(this.receivers), losses };
  }

  /** Resets all connections but the first `count`. */
  protected closeAfter(count: number): void {
    for (const sk of [...this.clients.splice(count), ...this.servers.splice(count)]) {
      sk.lingerReset = true;
      tcpClose(sk);
    }
  }

  sendBatch(): void {
    const before = this.segments();
    const retransSegs = this.endpoints.from.mib[MIB.TcpRetransSegs];
    const { clients, servers, counts } = this;
    for (let i = Math.min(BATCH, clients.length); i > 0; i--) {
      if (this.next >= clients.length) this.next = 0;
      counts.arrived += read(servers[this.next]);
      counts.sent += tcpSendmsg(clients[this.next++], this.payload, 0);
    }
    this.endpoints.lab.wait(this.pauseNs);
    counts.packets += this.segments() - before;
    counts.resent += this.endpoints.from.mib[MIB.TcpRetransSegs] - retransSegs;
  }

  protected receive(): void {
    for (const server of this.servers) this.counts.arrived += read(server);
  }

  /** Opens `count` connections at once and waits until each is established or has failed. */
  private connect(
    count: number,
    listeners: readonly TcpSock[],
    traced: boolean,
  ): { attempts: Attempt[]; drops: readonly DropCount[] } {
    const { lab } = this.endpoints;
    const attempts: Attempt[] = [];
    const ports = new Set<number>();
    const isDecided = ({ client, server }: Attempt): boolean => server !== undefined || client.err !== null;
    const work = (): void => {
      for (let i = 0; i < count; i++) attempts.push({ client: this.start() });
      for (const { client } of attempts) ports.add(client.sport);
      lab.runUntil(() => {
        for (const listener of listeners) this.accept(listener, attempts);
        return attempts.every(isDecided);
      }, REPLY_TIMEOUT_NS);
    };
    if (traced) return { attempts, drops: traceDelivery(lab, IPPROTO_TCP, ports, work).losses };
    work();
    return { attempts, drops: [] };
  }

  private start(): TcpSock {
    const { from, target } = this.endpoints;
    const client = tcpNewSock(from);
    client.usesPins = false;
    client.noDelay = true;
    tcpBind(client, 0, this.takePort(IPPROTO_TCP));
    tcpConnect(client, target.addr, target.port);
    return client;
  }

  /** Takes the attempts' connections before the server wakes up. It keeps its socket, and its health checks. */
  private accept(listener: TcpSock, attempts: readonly Attempt[]): void {
    const { acceptQueue } = listener;
    for (let i = acceptQueue.length - 1; i >= 0; i--) {
      const attempt = attempts.find(({ client }) => isPeerOf(client, acceptQueue[i]));
      if (attempt === undefined) continue;
      [attempt.server] = acceptQueue.splice(i, 1);
      listener.backlog = BACKLOG;
      if (!this.receivers.includes(listener)) this.receivers.push(listener);
    }
  }

  private keep(client: TcpSock, server: TcpSock): void {
    if (this.clients.length === 0) {
      const mss = client.mssCache;
      if (this.requestedBytes !== null && this.requestedBytes > mss)
        failUsage(`--bytes ${this.requestedBytes}: exceeds the MSS of this path, ${mss} bytes`);
      this.payload = new Uint8Array(this.requestedBytes ?? mss);
      // Pause for at least RTT/8, so that batches seldom find the window full. srttUs is in units of 1/8 µs.
      const eighth = Math.ceil((client.srttUs * 125) / 8);
      this.pauseNs = Math.max(pauseNs(this.endpoints.lab, this.payload.length), eighth);
    }
    this.clients.push(client);
    this.servers.push(server);
  }

  private segments(): number {
    const { mib } = this.endpoints.from;
    return mib[MIB.TcpInSegs] + mib[MIB.TcpOutSegs];
  }
}

const read = (server: TcpSock): number => tcpReadInto(server, buffer);
