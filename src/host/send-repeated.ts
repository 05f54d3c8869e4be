/** Sends a generated body of any size in bounded memory. */

import { RepeatedBytes, repeated } from "../engine/tcp/repeated-bytes.ts";
import { tcpSendmsg } from "../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { asciiBytes } from "./ascii.ts";
import { type Coroutine, waitFor } from "./process.ts";
import { sendTcp, sendUnencoded } from "./socket.ts";
import { type TlsSession, tlsOf } from "./tls/session.ts";

const PIECE_BYTES = 1 << 16;
/** One write can exceed the send buffer by its last segment, which has at most 64 KiB. */
const WRITE_MARGIN_BYTES = 1 << 17;

function* recordsOf(tls: TlsSession, pattern: Uint8Array, size: number): Generator<Uint8Array, void> {
  const source = repeated(pattern, Math.min(size, PIECE_BYTES) + pattern.length);
  for (let at = 0; at < size;) {
    const from = at % pattern.length;
    const piece = source.subarray(from, from + Math.min(size - at, tls.connection.maxPayloadSize));
    at += piece.length;
    yield tls.encode(piece);
  }
}

/** Sends the same segments as one `sendTcp` of `size` bytes, and throws as that does. */
export function sendRepeated(sk: TcpSock, pattern: Uint8Array, size: number): Coroutine<void> {
  const tls = tlsOf(sk);
  return tls === null
    ? sendUnencoded(sk, new RepeatedBytes(pattern, size))
    : sendPieces(sk, recordsOf(tls, pattern, size));
}

const FILLER = asciiBytes("A");

/** Sends a head and a body of `size` bytes. The head shares its write with the body, or it would take a segment of its own. */
export function* sendMessage(sk: TcpSock, head: string, size: number): Coroutine<void> {
  const first = new Uint8Array(head.length + Math.min(size, PIECE_BYTES)).fill(FILLER[0]);
  first.set(asciiBytes(head));
  yield* sendTcp(sk, first);
  if (size > PIECE_BYTES) yield* sendRepeated(sk, FILLER, size - PIECE_BYTES);
}

/** Sends the pieces as one write. It holds about two send buffers. */
function* sendPieces(sk: TcpSock, pieces: Iterator<Uint8Array, void>): Coroutine<void> {
  let buffer = new Uint8Array(0);
  let sent = 0;
  let end = 0;
  for (let next = pieces.next(); !next.done || sent < end;) {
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
