/**
 * gRPC over HTTP/2 (grpc-go 1.27; gRPC's PROTOCOL-HTTP2). Each call is a stream, each message has a five-byte
 * prefix, and the status is in the trailers. Forwarded calls carry the original caller's identity (swarmkit
 * ca/forward.go).
 */
import type { TextSubstitutes } from "../../engine/core/key-ring.ts";
import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { concat, readUint } from "../../util/bytes.ts";
import type { Prng } from "../../util/prng.ts";
import { RPC_CODES, type RpcCode, RpcError } from "../errors/rpc-error.ts";
import {
  Http2Connection,
  type Http2Host,
  type Http2Stream,
  type StreamListener,
} from "./http2/connection.ts";
import type { Headers } from "./http2/hpack.ts";
import { withSubstitutes } from "./private-text.ts";
import type { MessageKind } from "./protobuf.ts";
import {
  type CallOptions,
  type ClientCall,
  type Identity,
  type Method,
  type Methods,
  type Reply,
  RequestStream,
  type RpcService,
  type ServerCall,
} from "./rpc.ts";

const STATUS_OK = 0;
const CODE_NAMES = new Map(Object.entries(RPC_CODES).map(([name, code]) => [code, name as RpcCode]));
const CONTENT = ["content-type", "application/grpc"] as const;
const RESPONSE_HEADERS: Headers = [[":status", "200"], CONTENT];
const PREFIX_BYTES = 5;
const EMPTY = new Uint8Array(0);
/** Maximum age of a call when its headers are written. */
const MAX_AGE_US = 1000;
const FORWARDED = {
  cert: "forwarded_cert",
  name: "forwarded_cert_cn",
  unit: "forwarded_cert_ou",
  remote: "remote_addr",
} as const;
const UNIT_PREFIX = "swarm-";

const framed = <T>(kind: MessageKind<T>, message: T, texts: TextSubstitutes): Uint8Array =>
  concat([0, "length32", withSubstitutes(texts, () => kind.encode(message))]);

const decoded = <T>(kind: MessageKind<T>, bytes: Uint8Array, texts: TextSubstitutes): T =>
  withSubstitutes(texts, () => kind.decode(bytes));

/** Reassembles length-prefixed messages from a byte stream. */
class MessageReader {
  private input: Uint8Array = new Uint8Array(0);

  read(bytes: Uint8Array): Uint8Array[] {
    this.input = this.input.length === 0 ? bytes : concat([this.input, bytes]);
    const found: Uint8Array[] = [];
    while (this.input.length >= PREFIX_BYTES) {
      const end = PREFIX_BYTES + readUint(this.input, 1, 4);
      if (this.input.length < end) break;
      found.push(this.input.subarray(PREFIX_BYTES, end));
      this.input = this.input.subarray(end);
    }
    return found;
  }
}

/** Percent-encodes text for a header field. */
const escaped = (text: string): string => text.replace(/[^ -~]|%/gu, (char) => encodeURIComponent(char));

const trailers = (error: RpcError | null): Headers => [
  ["grpc-status", String(error === null ? STATUS_OK : RPC_CODES[error.code])],
  ["grpc-message", escaped(error?.desc ?? "")],
];

function parseStatus(fields: ReadonlyMap<string, string>): RpcError | null {
  const code = Number(fields.get("grpc-status"));
  if (code === STATUS_OK) return null;
  return new RpcError(
    CODE_NAMES.get(code) ?? "Unknown",
    decodeURIComponent(fields.get("grpc-message") ?? ""),
  );
}

/** The client side of a gRPC connection. */
export class GrpcClient {
  readonly http2: Http2Connection;
  private readonly authority: string;
  private readonly prng: Prng;
  private readonly texts: TextSubstitutes;

  /**
   * @param later see {@link Http2Host.later}
   * @param authority the target, such as `10.0.0.1:2377`, or the requested server name
   */
  constructor(
    send: (bytes: Uint8Array) => void,
    later: Http2Host["later"],
    authority: string,
    prng: Prng,
    texts: TextSubstitutes,
  ) {
    this.prng = prng;
    this.texts = texts;
    this.http2 = new Http2Connection({ send, later });
    this.authority = authority;
  }

  open<Q, A>(
    { path, request: kind, response, isStreamed = false }: Method<Q, A>,
    request: Q,
    onReply: (reply: Reply) => void,
    { onBehalfOf, timeoutNs, keepOpen = false }: CallOptions = {},
  ): ClientCall {
    const { http2 } = this;
    const reader = new MessageReader();
    let isDone = false;
    const finish = (error: RpcError | null): void => {
      if (isDone) return;
      isDone = true;
      http2.closeStream(stream);
      onReply({ end: error });
    };
    const stream = http2.open({
      headers: (fields, isLast) => {
        if (isLast) finish(parseStatus(fields));
      },
      data: (bytes) => {
        for (const message of reader.read(bytes))
          if (!isDone) onReply({ message: decoded(response, message, this.texts) });
      },
      reset: () => finish(new RpcError("Unavailable", "stream terminated by RST_STREAM")),
    });
    http2.batch(() => {
      stream.headers([
        [":method", "POST"],
        [":scheme", "https"],
        [":path", path],
        [":authority", this.authority],
        CONTENT,
        ["user-agent", "grpc-go/1.27.1"],
        ["te", "trailers"],
        ...(timeoutNs === undefined ? [] : [["grpc-timeout", this.timeoutText(timeoutNs)] as const]),
        ...(onBehalfOf === undefined ? [] : forwarded(onBehalfOf)),
      ]);
      stream.data(framed(kind, request, this.texts), !isStreamed);
      if (isStreamed && !keepOpen) stream.data(EMPTY, true);
    });
    return {
      cancel: () => {
        if (isDone) return;
        isDone = true;
        stream.reset();
      },
      send: (message, isLast) => {
        if (isDone) return;
        http2.batch(() => {
          stream.data(framed(kind, message as Q, this.texts));
          if (isLast) stream.data(EMPTY, true);
        });
      },
    };
  }

  /** Formats the time remaining when the call is sent as a grpc-timeout value, such as `4999947u`. */
  private timeoutText(ns: number): string {
    const micros = Math.floor(ns / 1000) - this.prng.below(MAX_AGE_US);
    return micros < 100_000_000 ? `${Math.max(1, micros)}u` : `${Math.floor(micros / 1000)}m`;
  }
}

const forwarded = ({ nodeId, role, remote }: Identity): Headers => [
  [FORWARDED.cert, "true"],
  [FORWARDED.name, nodeId],
  [FORWARDED.unit, role === "" ? "" : UNIT_PREFIX + role],
  ...(remote === "" ? [] : [[FORWARDED.remote, remote] as const]),
];

export const identityOf = (name: string, unit: string, remote: string): Identity => ({
  nodeId: name,
  role: unit === "" ? "" : (unit.slice(UNIT_PREFIX.length) as Identity["role"]),
  remote,
});

/** The server side of a gRPC connection. */
export class GrpcServer {
  readonly http2: Http2Connection;
  private readonly service: RpcService;
  private readonly methods: Methods;
  private readonly caller: () => Identity;
  readonly texts: TextSubstitutes;
  readonly calls = new Set<GrpcCall>();

  /** @param caller returns the identity of the connection's peer */
  constructor(
    send: (bytes: Uint8Array) => void,
    later: Http2Host["later"],
    service: RpcService,
    methods: Methods,
    caller: () => Identity,
    texts: TextSubstitutes,
  ) {
    this.texts = texts;
    this.service = service;
    this.methods = methods;
    this.caller = caller;
    this.http2 = new Http2Connection({ send, later, opened: (stream) => this.opened(stream) });
  }

  /** Drops all calls after the connection has closed. */
  close(): void {
    for (const call of [...this.calls]) call.drop();
  }

  private opened(stream: Http2Stream): StreamListener {
    const reader = new MessageReader();
    let fields: ReadonlyMap<string, string> = new Map();
    let call: GrpcCall | null = null;
    return {
      headers: (found) => {
        fields = found;
      },
      data: (bytes) => {
        for (const message of reader.read(bytes))
          if (call === null) call = this.begin(stream, fields, message);
          else call.receive(message);
      },
      reset: () => call?.drop(),
    };
  }

  private begin(stream: Http2Stream, fields: ReadonlyMap<string, string>, message: Uint8Array): GrpcCall {
    const path = fields.get(":path") ?? "";
    const method = this.methods.get(path);
    const isForwarded = fields.has(FORWARDED.cert);
    const own = this.caller();
    const caller = isForwarded
      ? identityOf(
          fields.get(FORWARDED.name) ?? "",
          fields.get(FORWARDED.unit) ?? "",
          fields.get(FORWARDED.remote) ?? own.remote,
        )
      : own;
    const call = new GrpcCall(this, stream, method, path, caller, isForwarded);
    if (method === undefined) call.end(new RpcError("Unimplemented", `unknown method ${path}`));
    // Only managers may forward calls for other nodes.
    else if (isForwarded && own.role !== "manager")
      call.end(new RpcError("PermissionDenied", "Permission denied: unauthorized peer role"));
    else {
      call.request = decoded(method.request, message, this.texts);
      this.service.serve(call);
    }
    return call;
  }
}

class GrpcCall implements ServerCall {
  readonly path: string;
  readonly caller: Identity;
  readonly isForwarded: boolean;
  readonly ended = new WaitQueue();
  readonly more = new RequestStream();
  request: unknown = null;
  isOpen = true;
  private readonly server: GrpcServer;
  private readonly stream: Http2Stream;
  private readonly method: Method<unknown, unknown> | undefined;
  private headersSent = false;

  constructor(
    server: GrpcServer,
    stream: Http2Stream,
    method: Method<unknown, unknown> | undefined,
    path: string,
    caller: Identity,
    isForwarded: boolean,
  ) {
    this.server = server;
    this.stream = stream;
    this.method = method;
    this.path = path;
    this.caller = caller;
    this.isForwarded = isForwarded;
    server.calls.add(this);
  }

  receive(message: Uint8Array): void {
    if (this.isOpen) this.more.push(decoded(this.method!.request, message, this.server.texts));
  }

  reply(message: unknown, isLast = false): void {
    if (!this.isOpen) return;
    this.server.http2.batch(() => {
      if (!this.headersSent) this.stream.headers(RESPONSE_HEADERS);
      this.headersSent = true;
      this.stream.data(framed(this.method!.response, message, this.server.texts));
      if (isLast) this.end(null);
    });
  }

  end(error: RpcError | null): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.server.calls.delete(this);
    this.stream.headers([...(this.headersSent ? [] : RESPONSE_HEADERS), ...trailers(error)], true);
    this.server.http2.closeStream(this.stream);
  }

  /** Ends a call that the client has cancelled or disconnected from. */
  drop(): void {
    this.isOpen = false;
    this.server.calls.delete(this);
    this.ended.wake();
  }
}
