/** DNS over TCP: each message has a two-byte length prefix (RFC 1035 section 4.2.2). */
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { concat } from "../../util/bytes.ts";
import type { Coroutine } from "../process.ts";
import { recvTcp } from "../socket.ts";

export const frameDns = (message: Uint8Array): Uint8Array => concat(["length16", message]);

function* readExactly(sk: TcpSock, length: number, timeoutNs: number): Coroutine<Uint8Array | null> {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const more = yield* recvTcp(sk, length - at, timeoutNs);
    if (more === null || more.length === 0) return null;
    bytes.set(more, at);
    at += more.length;
  }
  return bytes;
}

/** Reads one message without its length prefix. Returns null at the end of the stream or after `timeoutNs` without data. */
export function* readDnsFrame(sk: TcpSock, timeoutNs: number): Coroutine<Uint8Array | null> {
  const prefix = yield* readExactly(sk, 2, timeoutNs);
  return prefix && (yield* readExactly(sk, (prefix[0] << 8) | prefix[1], timeoutNs));
}
