/**
 * memberlist streams on TCP port 7946 (memberlist net.go). Each direction carries one compressed, encrypted,
 * length-prefixed message.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import type { Coroutine } from "../../host/process.ts";
import { connectTcp } from "../../host/socket.ts";
import { concat, readUint, u32 } from "../../util/bytes.ts";
import type { CodecCache } from "../../util/codec-cache.ts";
import { SysError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import type { Daemon } from "../process/daemon.ts";
import { TcpPipe } from "../rpc/tcp-pipe.ts";
import {
  compress,
  decompress,
  GOSSIP_PORT,
  type GossipKeys,
  type GossipReadKeys,
  MESSAGE_TYPE,
} from "./packets.ts";

const HEADER_BYTES = 5;
/** Encryption overhead: version, nonce and tag. */
const SEAL_BYTES = 29;

/** Encrypts a compressed message and prepends the stream header. */
function encodeFrame(keys: GossipKeys, text: Uint8Array): Uint8Array {
  const head = concat([MESSAGE_TYPE.encrypt, u32(text.length + SEAL_BYTES)]);
  return concat([head, keys.seal(text, head)]);
}

/** Reassembles and decrypts the single message of a stream. */
export class StreamReader {
  /** Size of the message including its header, or 0 until the header has arrived. */
  size = 0;
  private readonly keys: Pick<GossipReadKeys, "open">;
  private readonly cache: CodecCache;
  private readonly parts: Uint8Array[] = [];
  private length = 0;

  constructor(keys: Pick<GossipReadKeys, "open">, cache: CodecCache) {
    this.keys = keys;
    this.cache = cache;
  }

  /** Adds data and returns the message. Returns null if it is incomplete or cannot be decrypted. */
  read(bytes: Uint8Array): Uint8Array | null {
    this.parts.push(bytes);
    this.length += bytes.length;
    if (this.length < HEADER_BYTES) return null;
    const first = this.parts[0].length < HEADER_BYTES ? concat(this.parts) : this.parts[0];
    const end = HEADER_BYTES + readUint(first, 1, 4);
    this.size = end;
    if (this.length < end) return null;
    const all = concat(this.parts);
    const text = this.keys.open(all.subarray(HEADER_BYTES, end), all.subarray(0, HEADER_BYTES));
    return text && unlessThrown(RangeError, () => decompress(text, this.cache), null);
  }
}

export class GossipStreams {
  private readonly daemon: Daemon;
  private readonly keys: GossipKeys;
  private readonly cache: CodecCache;

  constructor(daemon: Daemon, keys: GossipKeys, cache: CodecCache) {
    this.daemon = daemon;
    this.keys = keys;
    this.cache = cache;
  }

  /** Sends a compressed message to the node at `addr`. Throws connection errors, including ETIMEDOUT. */
  *send(addr: number, text: Uint8Array, timeoutNs: number): Coroutine<void> {
    const pipe = yield* this.dial(addr, timeoutNs);
    pipe.start(() => {});
    pipe.write(encodeFrame(this.keys, text));
    pipe.finish();
    pipe.closeIn(timeoutNs);
  }

  /** Sends a message and waits for the reply. Throws ECONNRESET if the peer closes without one. */
  *request(addr: number, message: Uint8Array, timeoutNs: number): Coroutine<Uint8Array> {
    const { sim } = this.daemon.machine.kernel;
    const deadline = sim.now + timeoutNs;
    const pipe = yield* this.dial(addr, timeoutNs);
    const reader = new StreamReader(this.keys, this.cache);
    const done = new WaitQueue();
    let reply: Uint8Array | null = null;
    const received = (): Uint8Array | null => reply;
    pipe.start((bytes) => {
      reply ??= reader.read(bytes);
      if (reply !== null) done.wake();
    });
    pipe.write(encodeFrame(this.keys, compress(message, this.cache)));
    try {
      while (received() === null) {
        if (!pipe.isOpen) throw new SysError("ECONNRESET");
        if (sim.now >= deadline) throw new SysError("ETIMEDOUT");
        yield { queues: [done, pipe.ended], timeoutNs: deadline - sim.now };
      }
      return received()!;
    } finally {
      pipe.close();
    }
  }

  /**
   * Passes the message of an accepted connection to `handle` and sends back the result. Closes the connection
   * after `timeoutNs`.
   */
  serve(sk: TcpSock, timeoutNs: number, handle: (message: Uint8Array) => Uint8Array | null): void {
    const pipe = new TcpPipe(this.daemon, sk);
    pipe.closeIn(timeoutNs);
    const reader = new StreamReader(this.keys, this.cache);
    pipe.start((bytes) => {
      const message = this.keys.isEmpty ? null : reader.read(bytes);
      const reply = message === null ? null : handle(message);
      if (reply !== null) pipe.write(encodeFrame(this.keys, compress(reply, this.cache)));
    });
  }

  private *dial(addr: number, timeoutNs: number): Coroutine<TcpPipe> {
    const options = { timeoutNs, noDelay: true, usesPins: false };
    const sk = yield* connectTcp(this.daemon.process, addr, GOSSIP_PORT, options);
    return new TcpPipe(this.daemon, sk);
  }
}
