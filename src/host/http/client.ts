/** Reads HTTP/1.1 responses from a connected socket, for curl and wget (RFC 9112). */
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { SysError } from "../../util/errors.ts";
import { asciiBytes, asciiText } from "../ascii.ts";
import { type Coroutine, work } from "../process.ts";
import { ProgramLimit } from "../program-limit.ts";
import { readableTcp, recvTcp } from "../socket.ts";
import { BodyDecoder } from "./body-decoder.ts";

const READ_BYTES = 65536;
/** Less data may have arrived at once, as after a retransmission. */
const BURST_BYTES = 1_500_000;

export interface HttpResponse {
  readonly status: number;
  /** The status line and headers as received, including the empty line. */
  readonly head: string;
  /** Empty unless the reader keeps it. */
  body: string;
  /** The bytes of the body that have arrived. */
  size: number;
  /** The value of Content-Length, or null if the header is absent. */
  readonly length: number | null;
  /** Number of bytes by which the body is shorter than Content-Length. */
  missing: number;
  /** The timeout or socket error that interrupted the body, if any. */
  error: "timeout" | SysError | null;
  /** True if the server will close the connection. */
  readonly close: boolean;
}

/** The destination of a body that stays in memory. */
export interface BodyKeeper {
  /** Sees the bytes so far and the Content-Length. Throws if the body is too large. */
  check(size: number, length: number | null): void;
}

/** The read state of a connection. */
export interface HttpReader {
  /** Heads of the interim (1xx) responses received so far. */
  interim: string;
  readonly sk: TcpSock;
  /** Absolute deadline, or Infinity for none. */
  deadlineNs: number;
  /** If set, each read of the body moves the deadline this far ahead. */
  readonly idleNs?: number;
  /** Without it, the body is only counted. */
  readonly keeper?: BodyKeeper | undefined;
  /** CPU time spent on a response head before the next read. */
  readonly headNs: number;
  /** CPU time spent on each read of the body. */
  readonly readNs: number;
  /** Data that was received but not yet consumed. */
  pending: string;
  /** Called for each read of the body, with its size and the Content-Length. */
  onProgress?: (bytes: number, length: number | null) => void;
  /** Arrival time of the first byte, or undefined if none has arrived. */
  firstNs?: number;
}

/** Reads like {@link readMore}, but returns a socket error instead of throwing it. */
function* readMoreOrError(reader: HttpReader, isCounted: boolean): Coroutine<Uint8Array | SysError | null> {
  try {
    return yield* readMore(reader, isCounted);
  } catch (error) {
    if (error instanceof SysError) return error;
    throw error;
  }
}

/** Reads more data. Returns no bytes at the end of the stream and null at the deadline. With `isCounted`, only its length is valid. */
function* readMore(reader: HttpReader, isCounted = false): Coroutine<Uint8Array | null> {
  const left = reader.deadlineNs - reader.sk.ns.kernel.sim.now;
  // A time limit also ends a transfer whose socket always has data.
  if (left < 0) return null;
  return yield* recvTcp(
    reader.sk,
    READ_BYTES,
    left === Number.POSITIVE_INFINITY ? undefined : left,
    isCounted,
  );
}

const isInterim = (status: number): boolean => status >= 100 && status < 200 && status !== 101;

/** Reads the next response head and leaves it in `pending`. */
function* readHead(
  reader: HttpReader,
  deadlineNs = reader.deadlineNs,
): Coroutine<string | "empty" | "timeout"> {
  while (!reader.pending.includes("\r\n\r\n")) {
    const data = yield* readMore({ ...reader, deadlineNs });
    if (data === null) return "timeout";
    if (data.length === 0) return "empty";
    reader.firstNs ??= reader.sk.ns.kernel.sim.now;
    reader.pending += asciiText(data);
  }
  return reader.pending.slice(0, reader.pending.indexOf("\r\n\r\n") + 4);
}

/**
 * Waits up to `ns` for `100 Continue`. Returns false if a final response arrives, so that no body should be
 * sent.
 */
export function* awaitContinue(reader: HttpReader, ns: number): Coroutine<boolean> {
  const head = yield* readHead(reader, Math.min(reader.sk.ns.kernel.sim.now + ns, reader.deadlineNs));
  return head === "timeout" || head === "empty" || isInterim(Number(head.split(" ")[1]));
}

/**
 * Reads a response, whose body may be incomplete. Returns "empty" if the server closes and "timeout" if the
 * deadline passes before the head has arrived. If `headOnly` is set, no body is read.
 */
export function* readResponse(
  reader: HttpReader,
  headOnly: boolean,
): Coroutine<HttpResponse | "empty" | "timeout"> {
  let head: string;
  let status: number;
  do {
    const found = yield* readHead(reader);
    if (found === "timeout" || found === "empty") return found;
    yield* work(reader.headNs);
    head = found;
    status = Number(head.split(" ")[1]);
    reader.pending = reader.pending.slice(head.length);
    if (isInterim(status)) reader.interim += head;
  } while (isInterim(status));
  const close = /^connection:\s*close/im.test(head) || head.startsWith("HTTP/1.0");
  const contentLength = /^content-length:\s*(\d+)/im.exec(head);
  const length = contentLength === null ? null : Number(contentLength[1]);
  const response: HttpResponse = { status, head, body: "", size: 0, length, missing: 0, error: null, close };
  if (headOnly || status === 204 || status === 304) return response;
  const chunked = /^transfer-encoding:\s*chunked/im.test(head);
  const decoder = new BodyDecoder(chunked ? "chunked" : (length ?? "close"));
  const parts: string[] = [];
  const take = (data: Uint8Array): void => {
    const part = decoder.decode(data);
    response.size += part.length;
    reader.keeper?.check(response.size, length);
    if (reader.keeper !== undefined) parts.push(asciiText(part));
    if (reader.idleNs !== undefined) reader.deadlineNs = reader.sk.ns.kernel.sim.now + reader.idleNs;
    reader.onProgress?.(data.length, length);
  };
  take(asciiBytes(reader.pending));
  const limit = new ProgramLimit([reader.sk], reader.readNs / READ_BYTES, BURST_BYTES);
  while (!decoder.isComplete && !decoder.isInvalid) {
    const hadData = readableTcp(reader.sk);
    const data = yield* readMoreOrError(reader, reader.keeper === undefined && !chunked);
    if (data === null || data instanceof SysError) response.error = data ?? "timeout";
    if (data === null || data instanceof SysError || data.length === 0) break;
    yield* work(reader.readNs);
    limit.advance(data.length === READ_BYTES && hadData);
    take(data);
  }
  limit.end();
  reader.pending = "";
  if (decoder.isInvalid) response.size = 0;
  else response.body = parts.join("");
  response.missing = chunked || length === null ? 0 : length - response.size;
  return response;
}
