/** The iperf3 control protocol: one-byte states and length-prefixed JSON messages (iperf_api.c). */

import type { CongestionControl } from "../../../engine/tcp/tcp-cong-names.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { asciiBytes, asciiText } from "../../../host/ascii.ts";
import type { Coroutine } from "../../../host/process.ts";
import { recvTcp, sendTcp } from "../../../host/socket.ts";
import { concat, u32 } from "../../../util/bytes.ts";
import { SysError } from "../../../util/errors.ts";
import type { Side } from "./meter.ts";
import { type Stream, TcpStream } from "./stream.ts";

export const START = 1;
export const RUNNING = 2;
export const END = 4;
export const PARAMETERS = 9;
export const STREAMS = 10;
export const RESULTS = 13;
export const DISPLAY = 14;
export const DONE = 16;

export const COOKIE_SIZE = 37;
export const TCP_BLOCK = 131072;
/** The handshake of a UDP stream: `6789` and `9876` as host-order integers. */
export const UDP_HELLO = Uint8Array.of(0x39, 0x38, 0x37, 0x36);
export const UDP_REPLY = Uint8Array.of(0x36, 0x37, 0x38, 0x39);

/** The test parameters that the client sends. */
export interface Parameters {
  readonly tcp?: true;
  readonly udp?: true;
  readonly omit: number;
  readonly server_affinity?: number;
  readonly time: number;
  readonly num: number;
  readonly blockcount: number;
  readonly nodelay?: true;
  readonly parallel: number;
  readonly reverse?: true;
  readonly len: number;
  readonly window?: number;
  readonly bandwidth?: number;
  readonly pacing_timer: number;
  readonly title?: string;
  readonly congestion?: CongestionControl;
  readonly zerocopy?: 1;
  readonly client_version: string;
}

/** Reads `size` bytes, or fewer at end of stream. */
export function* readBytes(sk: TcpSock, size: number): Coroutine<Uint8Array> {
  const out = new Uint8Array(size);
  let have = 0;
  while (have < size) {
    const data = yield* recvTcp(sk, size - have);
    if (data.length === 0) return out.subarray(0, have);
    out.set(data, have);
    have += data.length;
  }
  return out;
}

export const sendState = (sk: TcpSock, state: number): Coroutine<void> => sendTcp(sk, Uint8Array.of(state));

/** Waits for a state byte. Throws EPIPE if the peer disconnects or sends another state. */
export function* expectState(sk: TcpSock, state: number): Coroutine<void> {
  const [got] = yield* readBytes(sk, 1);
  if (got !== state) throw new SysError("EPIPE");
}

export function* sendJson(sk: TcpSock, value: object): Coroutine<void> {
  const text = asciiBytes(JSON.stringify(value));
  yield* sendTcp(sk, concat([u32(text.length)]));
  yield* sendTcp(sk, text);
}

/** Four letters of another protocol give a length far above this. */
const MAX_JSON = 1 << 20;

/** Reads a JSON message. Throws EPIPE if the peer disconnects, or speaks another protocol. */
export function* readJson<T>(sk: TcpSock): Coroutine<T> {
  const size = yield* readBytes(sk, 4);
  if (size.length < 4) throw new SysError("EPIPE");
  const length = new DataView(size.buffer).getUint32(0);
  const text = length > MAX_JSON ? "" : asciiText(yield* readBytes(sk, length));
  try {
    return JSON.parse(text) as T;
  } catch {
    throw new SysError("EPIPE");
  }
}

interface ResultsOnWire {
  readonly congestion_used?: string;
  readonly streams: readonly {
    readonly bytes: number;
    readonly retransmits: number;
    readonly jitter: number;
    readonly errors: number;
    readonly packets: number;
    readonly end_time: number;
  }[];
}

/** Sends this side's results to the peer. */
export const sendResults = (
  sk: TcpSock,
  streams: readonly Stream[],
  sides: readonly Side[],
): Coroutine<void> =>
  sendJson(sk, {
    cpu_util_total: 0,
    cpu_util_user: 0,
    cpu_util_system: 0,
    sender_has_retransmits: 1,
    congestion_used: (streams[0] instanceof TcpStream ? streams[0].sk : sk).congestionControl,
    streams: sides.map(({ bytes, retransmits, jitter, lost, packets, end }, i) => ({
      id: streams[i].id,
      bytes,
      retransmits,
      jitter,
      errors: lost,
      packets,
      start_time: 0,
      end_time: end,
    })),
  });

export function* readResults(sk: TcpSock): Coroutine<Side[]> {
  const { streams, congestion_used } = yield* readJson<ResultsOnWire>(sk);
  return streams.map(({ bytes, retransmits, jitter, errors, packets, end_time }) => ({
    congestion: congestion_used,
    bytes,
    retransmits,
    jitter,
    lost: errors,
    packets,
    end: end_time,
  }));
}
