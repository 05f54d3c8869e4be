/** One task's connections for one entry of `calls`, and the exchanges that it makes on them, as a driver does. */

import { SEC } from "../engine/sim/sim.ts";
import { WaitQueue } from "../engine/sim/wait-queue.ts";
import { getAddrInfo, ResolveError } from "../host/dns/resolver.ts";
import { isPersistent } from "../host/http/http-message.ts";
import { MessageReader } from "../host/http/message-reader.ts";
import { connectInTurn, failureOf, skipResponse, statusFailure } from "../host/http/plain-client.ts";
import { CALL_HEADER } from "../host/observer.ts";
import { type Coroutine, type Process, waitFor } from "../host/process.ts";
import { sendMessage } from "../host/send-repeated.ts";
import { closeSocket, readableTcp } from "../host/socket.ts";
import { AWAITS_RESPONSE, KILLED, type Span } from "../host/spans.ts";
import { after } from "../host/timers.ts";
import type { StreamOptions } from "../host/tls/client.ts";
import { SysError } from "../util/errors.ts";
import type { ListedCall } from "./lab.ts";
import { MAX_EXCHANGES } from "./limits.ts";

/** Keeps the head of a call below 200 bytes. */
const MAX_HOST = 100;
/** Longer than the measured hangs of real drivers, and shorter than the 900 s after which IPVS forgets the outer connection. */
const DEFAULT_TIMEOUT_NS = 300 * SEC;
const TIMEOUT = new Error("the timeout of a call");

/** Returns the head of one exchange's request. `mark` tells it apart in a capture. */
export const requestHead = (
  { host, size = 0, sent = 0 }: Pick<ListedCall, "host" | "size" | "sent">,
  mark: string,
): string =>
  `${sent > 0 ? "POST" : "GET"} /data?size=${size} HTTP/1.1\r\nHost: ${host.slice(0, MAX_HOST)}\r\n${sent > 0 ? `Content-Length: ${sent}\r\n` : ""}${CALL_HEADER}: ${mark}\r\n\r\n`;

/** One request's use of a pool. */
class Use {
  readonly span: Span;
  reader: MessageReader | undefined = undefined;
  isHolding = false;
  /** Woken when it gets its place in the pool. */
  turn: WaitQueue | null = null;
  /** The start and the mark of its current exchange. */
  sinceNs = 0;
  mark = "";
  /** Its neighbours in the list of open exchanges. */
  older: Use | null = null;
  newer: Use | null = null;

  constructor(span: Span) {
    this.span = span;
  }

  /** Its request was given up while it waited for a server that made no call itself. */
  get isHung(): boolean {
    const { endNs, failure, failedCall } = this.span;
    return endNs !== null && failure === AWAITS_RESPONSE && failedCall === null;
  }
}

export class CallPool {
  readonly call: ListedCall;
  /** The main process of the task, which owns the sockets. */
  private readonly server: Process;
  private readonly options: StreamOptions;
  private readonly idle: MessageReader[] = [];
  private readonly waiting: Use[] = [];
  private holders = 0;
  /** The open exchanges have one timeout, so they expire in this order, and one timer serves all. */
  private oldest: Use | null = null;
  private newest: Use | null = null;
  private hasTimer = false;
  /** The longest exchange that has hung, and its end. */
  private hang = { ns: 0, endNs: 0 };

  constructor(server: Process, call: ListedCall) {
    const { probeNs } = call;
    this.server = server;
    this.call = call;
    const keepAlive = probeNs === undefined ? undefined : { idleSec: Math.ceil(probeNs / SEC) };
    this.options = { noDelay: true, usesPins: false, keepAlive };
  }

  private get nowNs(): number {
    return this.server.ns.kernel.sim.now;
  }

  /** Makes the exchanges of one request, and reports whether all succeeded. */
  *make(span: Span): Coroutine<boolean> {
    const { times = 1, keepsAlive = true } = this.call;
    const { root } = span;
    const use = new Use(span);
    try {
      for (let done = 0, retries = this.call.retries ?? 0; done < times; span.weight = 0) {
        if (Math.max(++root.exchanges, root.planned) > MAX_EXCHANGES) return refuse(span);
        if (yield* this.exchange(use)) done++;
        else if (retries-- === 0) return false;
      }
      if (use.reader !== undefined && keepsAlive) {
        this.idle.push(use.reader);
        use.reader = undefined;
      }
      return true;
    } finally {
      this.close(use);
      if (use.isHolding) this.passOn();
    }
  }

  /** Closes the idle connections, and lets the open exchanges time out. */
  reset(): void {
    for (const { sk } of this.idle.splice(0)) closeSocket(this.server, sk);
    for (const { span } of this.open()) span.process.interrupt(TIMEOUT);
  }

  /** Returns the span of the open exchange with this mark. */
  spanOf(mark: string): Span | undefined {
    return this.open().find((one) => one.mark === mark)?.span;
  }

  /** Returns the longest time that an exchange has hung, among those that had not ended before `sinceNs`. */
  hungNs(sinceNs: number): number {
    const open = this.open().find(({ isHung }) => isHung);
    return Math.max(this.hang.endNs < sinceNs ? 0 : this.hang.ns, open ? this.nowNs - open.sinceNs : 0);
  }

  /** Reports whether the server has answered. */
  private *exchange(use: Use): Coroutine<boolean> {
    const { span } = use;
    let failure: string | null | undefined = KILLED;
    span.startExchange();
    this.watch(use);
    try {
      if (!use.isHolding && this.holders === this.call.pool) yield* this.awaitTurn(use);
      else if (!use.isHolding) this.holders++;
      use.isHolding = true;
      use.reader ??= this.takeIdle() ?? (yield* this.connect(span));
      span.sport = use.reader.sk.sport;
      use.mark = `${span.root.number}.${span.root.exchanges}`;
      yield* sendMessage(use.reader.sk, requestHead(this.call, use.mark), this.call.sent ?? 0);
      const head = yield* skipResponse(use.reader);
      if (typeof head === "string") failure = head === "invalid" ? "invalid response" : "closed";
      else failure = statusFailure(Number(head.startLine[1]));
      if (typeof head === "string" || !isPersistent(head.startLine[0], head.headers)) this.close(use);
    } catch (error) {
      if (error instanceof SysError || error instanceof ResolveError) failure = failureOf(error) ?? undefined;
      else if (error === TIMEOUT) failure = undefined;
      else throw error;
    } finally {
      const ns = this.nowNs - use.sinceNs;
      if (use.isHung && ns > this.hang.ns) this.hang = { ns, endNs: this.nowNs };
      this.unwatch(use);
      span.endExchange(failure);
    }
    if (failure !== null) this.close(use);
    return failure === null;
  }

  private *awaitTurn(use: Use): Coroutine<void> {
    const { span } = use;
    use.turn = new WaitQueue();
    this.waiting.push(use);
    span.enter("wait");
    try {
      while (!use.isHolding) yield* waitFor(use.turn);
      span.startExchange();
    } finally {
      span.leave();
      if (!use.isHolding) this.waiting.splice(this.waiting.indexOf(use), 1);
    }
  }

  private passOn(): void {
    const next = this.waiting.shift();
    if (next === undefined) this.holders--;
    else {
      next.isHolding = true;
      next.turn!.wake();
    }
  }

  /** A pool of a given size fills up first, and then uses its connections in turn. Any other reuses the latest. */
  private takeIdle(): MessageReader | undefined {
    const { idle, holders } = this;
    const { pool } = this.call;
    while (pool === undefined || idle.length + holders > pool) {
      const reader = pool === undefined ? idle.pop() : idle.shift();
      // An idle connection becomes readable once its peer has closed it.
      if (reader === undefined || !readableTcp(reader.sk)) return reader;
      closeSocket(this.server, reader.sk);
    }
    return undefined;
  }

  private *connect(span: Span): Coroutine<MessageReader> {
    const { server, call } = this;
    span.addresses = yield* getAddrInfo(server, call.host, server.ns.ipv6 === null ? 4 : 0);
    return new MessageReader(yield* connectInTurn(server, span.addresses, call.port!, this.options));
  }

  private close(use: Use): void {
    if (use.reader !== undefined) closeSocket(this.server, use.reader.sk);
    use.reader = undefined;
  }

  private open(): Use[] {
    const uses: Use[] = [];
    for (let use = this.oldest; use !== null; use = use.newer) uses.push(use);
    return uses;
  }

  private watch(use: Use): void {
    use.sinceNs = this.nowNs;
    use.older = this.newest;
    if (this.newest === null) this.oldest = use;
    else this.newest.newer = use;
    this.newest = use;
    if (!this.hasTimer) this.expire();
  }

  private unwatch(use: Use): void {
    const { older, newer } = use;
    if (older === null) this.oldest = newer;
    else older.newer = newer;
    if (newer === null) this.newest = older;
    else newer.older = older;
    use.older = use.newer = null;
  }

  /** Interrupts the exchanges whose time is up, and sets the timer for the next. */
  private expire(): void {
    const startNs = this.nowNs - (this.call.timeoutNs ?? DEFAULT_TIMEOUT_NS);
    let use = this.oldest;
    for (; use !== null && use.sinceNs <= startNs; use = use.newer) use.span.process.interrupt(TIMEOUT);
    this.hasTimer = use !== null;
    if (use !== null) after(this.server.ns.kernel.sim, use.sinceNs - startNs, () => this.expire());
  }
}

function refuse(span: Span): false {
  span.endExchange("too many exchanges");
  span.ns.kernel
    .noteIfMet(
      `a request whose calls exceed the limit of ${MAX_EXCHANGES.toLocaleString("en-US")} exchanges`,
      "the server answers 502",
      "any",
      "lower `times` under `calls`, which multiplies from tier to tier",
    )
    .meet();
  return false;
}
