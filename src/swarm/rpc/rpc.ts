/**
 * The RPC model between daemons: a request, followed by one or more responses or an error. Remote calls use
 * gRPC (`grpc.ts`). A daemon calls its own manager through the same interface, without packets.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import type { Coroutine } from "../../host/process.ts";
import { SysError } from "../../util/errors.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { Daemon } from "../process/daemon.ts";
import type { MessageKind } from "./protobuf.ts";

/** An RPC method and its codecs. */
export interface Method<Q, A> {
  /** The full method name, such as `/docker.swarmkit.v1.Dispatcher/Session`. */
  readonly path: string;
  readonly request: MessageKind<Q>;
  readonly response: MessageKind<A>;
  /** Whether the method is client-streaming: the client sends any number of messages and then half-closes. */
  readonly isStreamed?: boolean;
}

export type Methods = ReadonlyMap<string, Method<unknown, unknown>>;

/** The caller's identity from its certificate. The fields are empty for a node without one. */
export interface Identity {
  readonly nodeId: string;
  readonly role: "worker" | "manager" | "";
  /** The caller's `address:port`, or "" to use the connection's peer address. */
  readonly remote: string;
}

/** A response message, or the end of the call with its error (null on success). */
export type Reply = { readonly message: unknown } | { readonly end: RpcError | null };

/** The server's view of a call. */
export interface ServerCall {
  readonly path: string;
  readonly request: unknown;
  readonly caller: Identity;
  /** True if another manager forwarded the call. */
  readonly isForwarded: boolean;
  /** False once responses can no longer reach the caller. */
  readonly isOpen: boolean;
  /** Woken when the caller cancels or disconnects. */
  readonly ended: WaitQueue;
  /** The messages after the first, for a client-streaming method. */
  readonly more: RequestStream;
  reply(message: unknown, isLast?: boolean): void;
  /** Ends the call with an error, or successfully if it is null. */
  end(error: RpcError | null): void;
}

/** The later messages of a client stream, buffered until a listener is set. */
export class RequestStream {
  private buffered: unknown[] = [];
  private listener: ((request: unknown) => void) | null = null;

  push(request: unknown): void {
    if (this.listener === null) this.buffered.push(request);
    else this.listener(request);
  }

  listen(listener: (request: unknown) => void): void {
    this.listener = listener;
    for (const request of this.buffered.splice(0)) listener(request);
  }
}

/** A handler for incoming calls. */
export interface RpcService {
  serve(call: ServerCall): void;
}

/** The client's view of a call. */
export interface ClientCall {
  /** Cancels the call. No further responses are delivered. */
  cancel(): void;
  /** Sends another message on a call opened with `keepOpen`. */
  send(request: unknown, isLast: boolean): void;
}

export interface CallOptions {
  /** The original caller, when a manager forwards a call. */
  readonly onBehalfOf?: Identity;
  /** The caller's timeout, which is sent to the server. */
  readonly timeoutNs?: number;
  /** Whether more messages follow the first. */
  readonly keepOpen?: boolean;
}

/** A client connection to an RPC service. */
export interface RpcChannel {
  readonly isOpen: boolean;
  readonly ended: WaitQueue;
  /** Starts a call. `onReply` receives each response and the final status. */
  open<Q, A>(
    method: Method<Q, A>,
    request: Q,
    onReply: (reply: Reply) => void,
    options?: CallOptions,
  ): ClientCall;
  close(): void;
}

/** A channel to a service in the same daemon. */
export class LocalChannel implements RpcChannel {
  isOpen = true;
  readonly ended = new WaitQueue();
  private readonly service: RpcService;
  private readonly caller: Identity;

  constructor(service: RpcService, caller: Identity) {
    this.service = service;
    this.caller = caller;
  }

  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.ended.wake();
  }

  open<Q, A>({ path }: Method<Q, A>, request: Q, onReply: (reply: Reply) => void): ClientCall {
    const channel = this;
    const ended = new WaitQueue();
    const more = new RequestStream();
    let isActive = true;
    const deliver = (reply: Reply): void => {
      if (isActive && channel.isOpen) onReply(reply);
    };
    const onClose = { onWake: () => ended.wake() };
    this.ended.add(onClose);
    this.service.serve({
      path,
      request,
      caller: this.caller,
      isForwarded: false,
      more,
      get isOpen() {
        return isActive && channel.isOpen;
      },
      ended,
      reply: (message, isLast = false) => {
        deliver({ message });
        if (!isLast) return;
        // A session's channel outlives any number of heartbeats.
        channel.ended.remove(onClose);
        deliver({ end: null });
      },
      end: (error) => deliver({ end: error }),
    });
    return {
      cancel: () => {
        isActive = false;
        channel.ended.remove(onClose);
        ended.wake();
      },
      send: (message) => more.push(message),
    };
  }
}

/** Makes a unary call and returns the response. Throws the server's RpcError, ETIMEDOUT or ECONNRESET. */
export function* callRpc<Q, A>(
  daemon: Daemon,
  channel: RpcChannel,
  method: Method<Q, A>,
  request: Q,
  timeoutNs: number,
): Coroutine<A> {
  const { sim } = daemon.machine.kernel;
  const done = new WaitQueue();
  let firstReply: Reply | null = null;
  const onReply = (reply: Reply): void => {
    firstReply ??= reply;
    done.wake();
  };
  const call = channel.open(method, request, onReply, { timeoutNs });
  const deadline = sim.now + timeoutNs;
  const received = (): Reply | null => firstReply;
  while (received() === null) {
    if (!channel.isOpen) throw new SysError("ECONNRESET");
    if (sim.now >= deadline) {
      call.cancel();
      throw new SysError("ETIMEDOUT");
    }
    yield { queues: [done, channel.ended], timeoutNs: deadline - sim.now };
  }
  const reply = received()!;
  if ("end" in reply) throw reply.end ?? new RpcError("Unknown", "call ended without a response");
  return reply.message as A;
}

/** Runs `fn`, and ends the call with its RpcError. */
export function attempt(call: ServerCall, fn: () => void): void {
  try {
    fn();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    call.end(error);
  }
}

/** A unary handler. It returns the response or a coroutine that produces it. */
export type Handler<Q, A> = (request: Q, call: ServerCall) => A | Coroutine<A>;

/** Dispatches calls to the handlers registered for their methods. */
export class RpcServer implements RpcService {
  private readonly daemon: Daemon;
  private readonly handlers = new Map<string, (call: ServerCall) => void>();

  constructor(daemon: Daemon) {
    this.daemon = daemon;
  }

  /** Registers a method with one response. */
  unary<Q, A>({ path }: Method<Q, A>, handler: Handler<Q, A>): void {
    this.handlers.set(path, (call) => {
      const done = (message: A): void => call.reply(message, true);
      attempt(call, () => {
        const result = handler(call.request as Q, call);
        if (isCoroutine(result)) this.finish(call, result, done);
        else done(result);
      });
    });
  }

  /** Registers a streaming method. The handler keeps the call and replies on it. */
  stream<Q, A>({ path }: Method<Q, A>, handler: (request: Q, call: ServerCall) => void): void {
    this.handlers.set(path, (call) => attempt(call, () => handler(call.request as Q, call)));
  }

  serve(call: ServerCall): void {
    const handler = this.handlers.get(call.path);
    if (handler === undefined) call.end(new RpcError("Unimplemented", `unknown method ${call.path}`));
    else handler(call);
  }

  /** Runs a coroutine synchronously up to its first wait, and the rest in the background. */
  private finish<A>(call: ServerCall, routine: Coroutine<A>, done: (response: A) => void): void {
    const first = routine.next("woken");
    if (first.done) {
      done(first.value);
      return;
    }
    // On a busy machine the awaited event can occur before the background thread starts.
    const { queues = [] } = first.value;
    const early = { isWoken: false, onWake: () => void (early.isWoken = true) };
    for (const queue of queues) queue.add(early);
    const rest = function* (): Coroutine<void> {
      for (const queue of queues) queue.remove(early);
      try {
        let step = (early.isWoken ? routine.next("woken") : first) as IteratorResult<typeof first.value, A>;
        while (!step.done) step = routine.next(yield step.value);
        done(step.value);
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        call.end(error);
      }
    };
    this.daemon.go(rest);
  }
}

function isCoroutine<A>(result: A | Coroutine<A>): result is Coroutine<A> {
  return typeof result === "object" && result !== null && Symbol.iterator in result && "throw" in result;
}
