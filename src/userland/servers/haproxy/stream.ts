/** One TCP connection or HTTP request on its way to a server: the choice of the server, retries and the log record. */

import { SEC } from "../../../engine/sim/sim.ts";
import { TCP_CLOSE } from "../../../engine/socket/sock.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { errnoFailure, statusFailure } from "../../../host/http/plain-client.ts";
import { type Ends, proxyHeader } from "../../../host/http/proxy-protocol.ts";
import { type RelayOptions, relay, type Side } from "../../../host/http/relay.ts";
import { type Coroutine, type Process, sleep } from "../../../host/process.ts";
import { closeSocket, connectTcp, hasPeerClosed, sendTcp } from "../../../host/socket.ts";
import {
  type BackendProblem,
  connectProblem,
  type FailedServer,
  timeoutProblem,
} from "../../../host/socket-records.ts";
import { endHop, type Span, startHop } from "../../../host/spans.ts";
import { startTls } from "../../../host/tls/client.ts";
import type { TlsSession } from "../../../host/tls/session.ts";
import { type Errno, SysError } from "../../../util/errors.ts";
import { meetAll } from "../gaps.ts";
import type { Balancer } from "./balancer.ts";
import type { Listener, ProxiedServer, ServedConnection, ServerPool } from "./proxies.ts";
import type { Traffic } from "./samples.ts";

/** The longest pause before a refused connection is tried again. */
const TURNAROUND_NS = SEC;

type TunnelTimeout = Side | "tunnel" | "server-fin";

/** A client's connection. */
export interface Session {
  readonly balancer: Balancer;
  readonly listener: Listener;
  readonly process: Process;
  readonly client: TcpSock;
  /** The client's addresses, from its PROXY header or else from the socket. */
  readonly ends: Ends;
  readonly tls: TlsSession | null;
}

export interface ServerConnection {
  readonly server: ProxiedServer;
  readonly sk: TcpSock;
  /** The PROXY header that must precede the first data, or "". */
  readonly unsent: string;
  /** Only a stream with the same PROXY header and server name can reuse the connection. */
  readonly key: string;
}

export class Stream {
  readonly record: ServedConnection;
  private readonly session: Session;
  private readonly pool: ServerPool;
  private readonly traffic: Traffic;
  private connection: ServerConnection | null = null;
  private assigned: ProxiedServer | null = null;
  /** The span of the request to its server, in HTTP mode. */
  private hop: Span | null = null;

  /** `head` is the request head, or "" in TCP mode. */
  constructor(session: Session, pool: ServerPool, head: string, traffic: Traffic) {
    this.traffic = traffic;
    this.session = session;
    this.pool = pool;
    const startNs = this.nowNs;
    this.record = {
      client: session.ends,
      pool: pool.name,
      server: null,
      isConnected: false,
      head,
      status: -1,
      bytes: 0,
      termination: "SC",
      startNs,
      connectedNs: startNs,
      respondedNs: null,
      endNs: startNs,
    };
  }

  get nowNs(): number {
    return this.session.process.machine.kernel.sim.now;
  }

  /**
   * Connects to a server, with the pool's retries (back_handle_st_cer in src/backend.c). Returns null if that fails.
   * `mayReuse` allows an idle connection instead.
   */
  *connect(mayReuse: boolean): Coroutine<ServerConnection | null> {
    const { pool, record } = this;
    const { balancer, ends } = this.session;
    const [named] = pool.serverRules
      .filter(({ applies }) => applies(this.traffic))
      .flatMap(({ action }) => pool.servers.filter((one) => one.name === action && balancer.stateOf(one).up));
    let server: ProxiedServer | null = named ?? balancer.pickServer(pool, ends.daddr, null);
    const tried = new Map<ProxiedServer, FailedServer>();
    for (let left = pool.retries; server !== null; left--) {
      record.server = server.name;
      this.assign(server);
      if (record.head !== "") this.hop = startHop(this.session.process, server.addr, server.port);
      const result = yield* this.attempt(server, mayReuse);
      if (typeof result !== "string") {
        Object.assign(record, { isConnected: true, connectedNs: this.nowNs, termination: "--" });
        balancer.stateOf(server).acquire();
        const { returnedNs, ignoresHello } = balancer.stateOf(server);
        meetAll(pool.gaps, {
          ends,
          request: null,
          ignoresHello,
          serverUpNs: this.nowNs - returnedNs,
        });
        this.connection = result;
        return result;
      }
      endHop(this.hop, errnoFailure(result) ?? undefined);
      record.termination = result === "ETIMEDOUT" ? "sC" : "SC";
      const problem = connectProblem(result, "timeout connect", pool.timeout("connect"));
      tried.set(server, { addr: server.addr, port: server.port, problem });
      if (left === 0) break;
      const hasChoice = balancer.usableServers(pool).length > 1;
      const isFree = hasChoice && pool.balance !== "source";
      const isMoved = pool.redispatches && (isFree || left === 1 || !balancer.stateOf(server).up);
      if (result !== "ETIMEDOUT" && !(isMoved && hasChoice))
        yield* sleep(Math.min(TURNAROUND_NS, pool.timeout("connect") ?? Infinity));
      if (isMoved) server = balancer.pickServer(pool, ends.daddr, server);
    }
    this.recordFailure(tried.size > 0 ? [...tried.values()] : pool.servers.map((one) => this.removalOf(one)));
    return null;
  }

  /** Records why the connected server gave no response. */
  blameServer(problem: BackendProblem): void {
    const { addr, port } = this.connection!.server;
    this.recordFailure([{ addr, port, problem }]);
  }

  /** Runs a part of the stream. If one of its connections fails, it records which, and returns null. */
  *guard<T>(routine: Coroutine<T>): Coroutine<T | null> {
    try {
      return yield* routine;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.record.termination = this.session.client.state === TCP_CLOSE ? "CD" : "SD";
      return null;
    }
  }

  /** Relays data in both directions with the tunnel's timeouts, and records how that ended. */
  *tunnel(server: TcpSock, { timeoutIsFin }: Pick<RelayOptions, "timeoutIsFin">): Coroutine<void> {
    const { record } = this;
    const { client, listener } = this.session;
    const { timeout } = this.pool;
    const running = new Map<Side, TunnelTimeout>();
    const limitNs = (name: TunnelTimeout) => (name === "client" ? listener.timeout(name) : timeout(name));
    const timedOut = yield* relay(client, server, {
      timeoutIsFin,
      idleNs(side, isHalfClosed) {
        let name: TunnelTimeout = timeout("tunnel") === undefined ? side : "tunnel";
        if (side === "server" && isHalfClosed && timeout("server-fin") !== undefined) name = "server-fin";
        running.set(side, name);
        return limitNs(name);
      },
      onIdle: (side) => {
        const name = running.get(side)!;
        this.blameServer(timeoutProblem(`timeout ${name}`, limitNs(name)));
      },
      onData(from, data) {
        if (from === "server") record.bytes += data.length;
      },
    });
    if (timedOut !== null) record.termination = `${timedOut[0]}D`;
  }

  /** Closes the server's connection, or keeps it if it `isReusable` and is likely to be needed. Logs the stream. */
  finish(isReusable: boolean): void {
    const { record } = this;
    const { balancer, listener, process } = this.session;
    if (this.connection !== null) {
      const { server, sk, key } = this.connection;
      if (record.respondedNs !== null) endHop(this.hop, statusFailure(record.status));
      else endHop(this.hop, record.termination[0] === "S" ? "closed" : undefined);
      const state = balancer.stateOf(server);
      // HAProxy resets a server that has not closed first, so that its own port does not stay in TIME_WAIT.
      sk.lingerReset = !hasPeerClosed(sk);
      if (isReusable && state.needsIdleConnection) state.idle.put(process, key, sk);
      else closeSocket(process, sk);
      state.connections--;
    }
    this.assign(null);
    record.endNs = this.nowNs;
    listener.onServed?.(record);
  }

  /** Moves the stream's load to a server. It counts before the server answers, and between retries (sess_change_server). */
  private assign(server: ProxiedServer | null): void {
    const { balancer, ends } = this.session;
    if (this.assigned !== null) balancer.stateOf(this.assigned).streams--;
    this.assigned = server;
    if (server === null) return;
    const serverConnections = ++balancer.stateOf(server).streams;
    meetAll(this.pool.gaps, { ends, request: null, serverConnections });
  }

  private recordFailure(servers: readonly FailedServer[]): void {
    const { process, client } = this.session;
    process.machine.backendFailures.add(client, { program: "HAProxy", pool: this.pool.name, servers });
  }

  private removalOf(server: ProxiedServer): FailedServer {
    const { addr, port, check } = server;
    const { up, failure } = this.session.balancer.stateOf(server);
    return up || check === null
      ? { addr, port, problem: { kind: "withheld", setting: "weight 0 or disabled" } }
      : { addr, port: check.port, problem: { kind: "check", result: failure } };
  }

  /** Returns the errno if the connection fails. */
  private *attempt(server: ProxiedServer, mayReuse: boolean): Coroutine<ServerConnection | Errno> {
    const { balancer, process, ends } = this.session;
    const { timeout, keepAlive } = this.pool;
    const header = server.sendProxy === null ? "" : proxyHeader(server.sendProxy, ends);
    const tls = server.tls?.(this.traffic);
    const key = header + (tls?.serverName ?? "");
    const idle = mayReuse ? balancer.stateOf(server).idle.take(process, key) : null;
    if (idle !== null) return { server, sk: idle, key, unsent: "" };
    const options = { ...server.source, timeoutNs: timeout("connect"), keepAlive, noDelay: true };
    const deadlineNs = this.nowNs + (options.timeoutNs ?? Infinity);
    let sk: TcpSock | undefined;
    try {
      sk = yield* connectTcp(process, server.addr, server.port, options);
      if (tls === undefined) return { server, sk, key, unsent: header };
      yield* sendTcp(sk, asciiBytes(header));
      yield* startTls(process, sk, tls, deadlineNs);
      return { server, sk, key, unsent: "" };
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      if (sk !== undefined) closeSocket(process, sk);
      return error.code;
    }
  }
}
