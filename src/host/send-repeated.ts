/** Sends a generated body of any size in bounded memory. */

import { tcpSendmsg } from "../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { type Coroutine, waitFor } from "./process.ts";
import { tlsOf } from "./tls/session.ts";

const PIECE_BYTES = 1 << 16;
/** One write can exceed the send buffer by its last segment, which has at most 64 KiB. */
const WRITE_MARGIN_BYTES = 1 << 17;

/** Fills by doubling, because a call for each byte would cost more than its transfer. */
function repeated(pattern: Uint8Array, size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  bytes.set(pattern);
  for (let filled = pattern.length; filled < size; filled *= 2) bytes.copyWithin(filled, 0, filled);
  return bytes;
}

/** Yields the bytes for the socket. Under TLS, each piece is one record. */
function* piecesOf(sk: TcpSock, pattern: Uint8Array, size: number): Generator<Uint8Array, void> {
  const tls = tlsOf(sk);
  const source = repeated(pattern, Math.min(size, PIECE_BYTES) + pattern.length);
  for (let at = 0; at < size; ) {
    const from = at % pattern.length;
    const piece = source.subarray(
      from,
      from + Math.min(size - at, tls?.connection.maxPayloadSize ?? PIECE_BYTES),
    );
    at += piece.length;
    yield tls?.encode(piece) ?? piece;
  }
}

/** Sends the same segments as one `sendTcp` of `size` bytes, and throws as that does. It holds about two send buffers. */
export function* sendRepeated(sk: TcpSock, pattern: Uint8Array, size: number): Coroutine<void> {
  const pieces = piecesOf(sk, pattern, size);
  let buffer = new Uint8Array(0);
  let sent = 0;
  let end = 0;
  for (let next = pieces.next(); !next.done || sent < end; ) {
    // The kernel must not see the end of the data early, because it would push a short segment.
    for (; !next.done && end - sent < sk.sndBuf + WRITE_MARGIN_BYTES; next = pieces.next()) {
      const piece = next.value;
      if (end + piece.length > buffer.length) {
        // One old byte stays, because only an offset above 0 resumes a write.
        const kept = buffer.subarray(Math.max(0, sent - 1), end);
        if (1.5 * kept.length + piece.length > buffer.length)
          buffer = new Uint8Array(2 * kept.length + piece.length);
        buffer.set(kept);
        sent = Math.min(sent, 1);
        end = kept.length;
      }
      buffer.set(piece, end);
      end += piece.length;
    }
    const count = tcpSendmsg(sk, buffer.subarray(0, end), sent);
    sent += count;
    if (sent < end && (count === 0 || sk.noSpace)) yield* waitFor(sk.wq);
  }
}
