/**
 * Traffic between real sockets in a twin. One thread owns both ends and never waits, because the kernel carries a
 * packet across veth devices inside the system call that sends it.
 */
import { AF_INET, check, errno, libc, readable, SOCK_DGRAM, SOCK_STREAM, SOCKET_FLAGS } from "./libc.ts";
import type { KernelNamespace } from "./namespace.ts";
import { TwinError } from "./plan.ts";
import type { Relay } from "./relay.ts";

export interface FlowSpec {
  /** The sender, as `MACHINE/NETNS`. */
  readonly from: string;
  readonly protocol: "tcp" | "udp";
  /** The target's IPv4 address as an int32, and its port. */
  readonly addr: number;
  readonly port: number;
  readonly firstPort: number;
  /** The payload size. */
  readonly bytes: number;
}

const SOL_SOCKET = 1;
const SO_LINGER = 13;
const IPPROTO_TCP = 6;
const TCP_NODELAY = 1;
const MSG_NOSIGNAL = 0x4000;
const MAX_PORT = 65_535;
const BACKLOG = 128;
/** Long enough for a new bridge port to forward, and for two retransmissions of a SYN. */
const TIMEOUT_MS = 4000;
const RESEND_MS = 250;
/** Less than the default receive buffer of a socket, which charges each datagram up to twice its size and a kilobyte. */
const BURST_BYTES = 150_000;

function socketAddress(addr: number, port: number): Uint8Array {
  const address = Buffer.from(Uint16Array.of(AF_INET, 0, 0, 0, 0, 0, 0, 0).buffer);
  address.writeUInt16BE(port, 2);
  address.writeInt32BE(addr, 4);
  return address;
}

/** Call the methods inside the sender's namespace. They throw TwinError if a packet does not arrive. */
export class Flows {
  private readonly spec: FlowSpec;
  private readonly isTcp: boolean;
  private readonly target: Uint8Array;
  private readonly listeners: number[] = [];
  private readonly clients: number[] = [];
  /** For TCP, the other end of each client. */
  private readonly servers: number[] = [];
  private readonly buffer = new Uint8Array(65_536);
  private readonly relay: Relay | null;
  /** The namespace of each listener and server. */
  private readonly places = new Map<number, string>();
  private nextPort: number;
  private nextFlow = 0;

  /** With a relay, frames move only when that carries them, and it is told the time of each system call. */
  constructor(spec: FlowSpec, relay: Relay | null = null) {
    this.relay = relay;
    this.spec = spec;
    this.isTcp = spec.protocol === "tcp";
    this.target = socketAddress(spec.addr, spec.port);
    this.nextPort = spec.firstPort;
  }

  get count(): number {
    return this.clients.length;
  }

  /** Receives on a port of all addresses of a namespace. */
  listen(namespace: KernelNamespace, name: string, port: number): void {
    const fd = namespace.inside(() => this.newSocket());
    check(libc.bind(fd, socketAddress(0, port), 16), "bind");
    if (this.isTcp) check(libc.listen(fd, BACKLOG), "listen");
    this.listeners.push(fd);
    this.places.set(fd, name);
  }

  /** Adds flows, each with its handshake or its first datagram. */
  open(count: number): void {
    for (let i = 0; i < count; i++) {
      const client = this.newSocket();
      this.clients.push(client);
      while (libc.bind(client, socketAddress(0, this.takePort()), 16) < 0)
        if (errno() !== "EADDRINUSE") check(-1, "bind");
      if (libc.connect(client, this.target, 16) < 0 && errno() !== "EINPROGRESS") check(-1, "connect");
      if (this.isTcp) this.accept();
      else this.sendFirstDatagram(client);
    }
  }

  /** Closes all flows except the first `count`. */
  keep(count: number): void {
    for (const fd of [...this.clients.splice(count), ...this.servers.splice(count)]) libc.close(fd);
    this.nextFlow = 0;
  }

  close(): void {
    this.keep(0);
    for (const fd of this.listeners) libc.close(fd);
  }

  /** Sends up to `limit` messages, round robin over the flows, and reads them. Returns their number. */
  sendBatch(limit: number): number {
    const { bytes } = this.spec;
    const fitting = this.isTcp ? this.clients.length : Math.ceil(BURST_BYTES / (2 * bytes + 1024));
    const count = Math.min(limit, fitting);
    const first = this.nextFlow;
    for (let i = 0; i < count; i++) this.send(this.clients[(first + i) % this.clients.length]);
    this.nextFlow = (first + count) % this.clients.length;
    this.relay?.carry();
    if (this.isTcp)
      for (let i = 0; i < count; i++) this.readSegment(this.servers[(first + i) % this.servers.length]);
    else
      for (let left = count; left > 0;) {
        const arrived = this.readDatagrams(TIMEOUT_MS);
        if (arrived === 0) throw new TwinError(`${left} of ${count} datagrams did not arrive`);
        left -= arrived;
      }
    this.relay?.carry();
    return count;
  }

  private takePort(): number {
    if (this.nextPort > MAX_PORT) this.nextPort = this.spec.firstPort;
    return this.nextPort++;
  }

  private newSocket(): number {
    const fd = check(
      libc.socket(AF_INET, (this.isTcp ? SOCK_STREAM : SOCK_DGRAM) | SOCKET_FLAGS, 0),
      "socket",
    );
    if (!this.isTcp) return fd;
    libc.setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, Int32Array.of(1), 4);
    // Closing then resets the connection. A socket that still sends its FIN would keep its namespace alive.
    libc.setsockopt(fd, SOL_SOCKET, SO_LINGER, Int32Array.of(1, 0), 8);
    return fd;
  }

  private send(client: number): void {
    this.relay?.start();
    check(libc.send(client, this.buffer, this.spec.bytes, MSG_NOSIGNAL), "send");
    this.relay?.stop(this.spec.from);
  }

  private receive(fd: number, bytes: number): number {
    this.relay?.start();
    const length: number = libc.recv(fd, this.buffer, bytes, 0);
    if (length >= 0) this.relay?.stop(this.places.get(fd)!);
    return length;
  }

  private readable(sockets: readonly number[], timeoutMs: number): number[] {
    return this.relay === null ? readable(sockets, timeoutMs) : this.relay.readable(sockets, timeoutMs);
  }

  private accept(): void {
    const [listener] = this.readable(this.listeners, TIMEOUT_MS);
    if (listener === undefined) throw new TwinError("a connection did not reach the server");
    this.servers.push(check(libc.accept(listener, null, null, SOCKET_FLAGS), "accept"));
    this.places.set(this.servers.at(-1)!, this.places.get(listener)!);
  }

  /** Repeats the datagram, because a new link or a path MTU that is not yet known can lose it. */
  private sendFirstDatagram(client: number): void {
    for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += RESEND_MS) {
      // The call fails once after an ICMP error.
      libc.send(client, this.buffer, this.spec.bytes, MSG_NOSIGNAL);
      if (this.readDatagrams(RESEND_MS) > 0) return;
    }
    throw new TwinError("the datagrams of a flow did not reach the server");
  }

  private readDatagrams(timeoutMs: number): number {
    let count = 0;
    for (const fd of this.readable(this.listeners, timeoutMs)) while (this.receive(fd, 0) >= 0) count++;
    return count;
  }

  private readSegment(server: number): void {
    for (let left = this.spec.bytes; left > 0;) {
      const length = this.receive(server, left);
      if (length > 0) left -= length;
      else if (length === 0 || errno() !== "EAGAIN" || this.readable([server], TIMEOUT_MS).length === 0)
        throw new TwinError("the data of a connection did not arrive");
    }
  }
}
