/** The endpoints that `socat` copies between: standard streams, files, TCP and UDP sockets. */

import type { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import type { Datagram, UdpSock } from "../../../engine/socket/udp-sock.ts";
import { tcpRecvmsg } from "../../../engine/tcp/tcp.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import type { Files } from "../../../host/fs/file-system.ts";
import type { Coroutine } from "../../../host/process.ts";
import { readableTcp, sendTcp, shutdownTcp } from "../../../host/socket.ts";
import { reads } from "../../../host/wire.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import { inputBytes, type StreamReader, streamReader } from "../../command/own-text.ts";
import type { ToolContext } from "../../command/tool.ts";
import type { Address } from "./address.ts";

const ZEROS = 65536;

export interface Endpoint {
  /** Woken when more data may be readable. Null if reads never block. */
  readonly wq: WaitQueue | null;
  /**
   * Reads up to `max` bytes, or one datagram. Returns null if nothing is ready, and an empty array at EOF.
   */
  read(max: number): Uint8Array | null;
  write(data: Uint8Array): Coroutine<void>;
  /** Signals that nothing more will be written, if the endpoint can pass that on. */
  finish?(): void;
  /** The socket that the endpoint owns, if any. */
  readonly socket?: TcpSock | UdpSock;
  /** The system call to name in an error message. */
  readonly call: string;
}

export class Stdio implements Endpoint {
  readonly call = "write(1, ...)";
  /** A server's reply may be a page for a client that reads no substitutes. */
  isForClient = false;
  private readonly context: ToolContext;
  /** Input that did not fit into the last block. */
  private kept: string;
  private readonly textOf: StreamReader;

  constructor(context: ToolContext) {
    this.context = context;
    this.textOf = streamReader(context);
    this.kept = context.input === undefined ? context.stdin : "";
  }

  get wq(): WaitQueue | null {
    return this.context.input?.readable ?? null;
  }

  read(max: number): Uint8Array | null {
    if (this.kept === "") {
      const text = this.context.input?.available() ?? null;
      if (text === "") return null;
      this.kept = text ?? "";
    }
    const block = this.kept.slice(0, max);
    this.kept = this.kept.slice(max);
    return this.isForClient ? utf8Encode(block) : inputBytes(block, this.context);
  }

  // biome-ignore lint/correctness/useYield: it never waits
  *write(data: Uint8Array): Coroutine<void> {
    this.context.print(this.textOf(data));
  }

  finish(): void {
    this.context.print(this.textOf(new Uint8Array()));
  }
}

/** An endpoint that echoes what is written to it. */
export class Pipe implements Endpoint {
  readonly wq = null;
  readonly call = "write(5, ...)";
  private kept: Uint8Array[] = [];
  private ended = false;

  read(): Uint8Array | null {
    return this.kept.shift() ?? (this.ended ? new Uint8Array(0) : null);
  }

  // biome-ignore lint/correctness/useYield: it never waits
  *write(data: Uint8Array): Coroutine<void> {
    this.kept.push(data);
  }

  finish(): void {
    this.ended = true;
  }
}

export class FileEnd implements Endpoint {
  readonly wq = null;
  readonly call = "write(5, ...)";
  /** As in {@link Stdio}. */
  isForClient = false;
  private readonly path: string;
  private readonly files: Files;
  private readonly context: ToolContext;
  private readonly append: boolean;
  private readonly textOf: StreamReader;
  private left: string;
  /** The file offset, which reads and writes share. */
  private offset = 0;

  constructor(address: Extract<Address, { kind: "file" }>, context: ToolContext) {
    this.textOf = streamReader(context);
    this.append = address.append;
    this.path = address.path.replace(/^\.\//, "");
    this.files = context.files;
    this.context = context;
    if (this.path === "/dev/zero") this.left = "\0".repeat(address.readBytes < 0 ? ZEROS : address.readBytes);
    else {
      const text = this.files.get(this.path) ?? "";
      this.left = address.readBytes < 0 ? text : text.slice(0, address.readBytes);
    }
    if (address.truncate) this.files.set(this.path, "");
  }

  read(max: number): Uint8Array {
    const block = this.left.slice(0, max);
    this.left = this.left.slice(max);
    this.offset += block.length;
    return this.isForClient ? utf8Encode(block) : inputBytes(block, this.context);
  }

  // biome-ignore lint/correctness/useYield: it never waits
  *write(data: Uint8Array): Coroutine<void> {
    this.store(this.textOf(data));
  }

  finish(): void {
    const rest = this.textOf(new Uint8Array());
    if (rest !== "") this.store(rest);
  }

  private store(text: string): void {
    const stored = this.files.get(this.path) ?? "";
    const start = this.append ? stored.length : this.offset;
    this.offset = start + text.length;
    this.files.set(this.path, stored.slice(0, start) + text + stored.slice(this.offset));
  }
}

export class TcpEnd implements Endpoint {
  readonly call = "write(5, ...)";
  readonly socket: TcpSock;
  private readonly staysOpen: boolean;

  constructor(socket: TcpSock, staysOpen: boolean) {
    this.socket = socket;
    this.staysOpen = staysOpen;
  }

  get wq(): WaitQueue {
    return this.socket.wq;
  }

  read(max: number): Uint8Array | null {
    if (!readableTcp(this.socket)) return null;
    reads(this.socket);
    return tcpRecvmsg(this.socket, max);
  }

  *write(data: Uint8Array): Coroutine<void> {
    yield* sendTcp(this.socket, data);
  }

  finish(): void {
    if (!this.staysOpen) shutdownTcp(this.socket);
  }
}

export class UdpEnd implements Endpoint {
  call = "write(5, ...)";
  readonly socket: UdpSock;
  onRead: ((datagram: Datagram) => void) | null = null;
  /** The destination of writes on an unconnected socket: the last sender, once there is one. */
  private peer: { readonly addr: number; readonly port: number } | null;
  /** The datagram that was read to identify the peer. */
  private first: Uint8Array | null;

  constructor(socket: UdpSock, peer: UdpEnd["peer"], first: Uint8Array | null = null) {
    this.socket = socket;
    this.peer = peer;
    this.first = first;
  }

  get wq(): WaitQueue {
    return this.socket.wq;
  }

  read(max: number): Uint8Array | null {
    const first = this.first;
    this.first = null;
    if (first !== null) return first;
    this.call = `read(5, ..., ${max})`;
    const datagram = this.socket.receive();
    if (datagram === null) return null;
    this.onRead?.(datagram);
    if (this.socket.daddr === 0) this.peer = { addr: datagram.saddr, port: datagram.sport };
    return datagram.data;
  }

  // biome-ignore lint/correctness/useYield: it never waits
  *write(data: Uint8Array): Coroutine<void> {
    this.call = `write(5, ..., ${data.length})`;
    this.socket.send(data, this.peer?.addr, this.peer?.port);
  }
}

/** One datagram of `UDP-RECVFROM`, followed by EOF. Writes go to its sender, from the listener's socket. */
export class DatagramEnd implements Endpoint {
  readonly wq = null;
  call = "write(5, ...)";
  private readonly listener: UdpSock;
  private readonly datagram: Datagram;
  private isRead = false;

  constructor(listener: UdpSock, datagram: Datagram) {
    this.listener = listener;
    this.datagram = datagram;
  }

  read(): Uint8Array {
    const data = this.isRead ? new Uint8Array(0) : this.datagram.data;
    this.isRead = true;
    return data;
  }

  // biome-ignore lint/correctness/useYield: it never waits
  *write(data: Uint8Array): Coroutine<void> {
    this.call = `write(5, ..., ${data.length})`;
    this.listener.send(data, this.datagram.saddr, this.datagram.sport);
  }
}
