/** A running HAProxy: its listening sockets, the health of its servers, and the choice among them. */

import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIpPort, type IpAddr, ip6Word, isIp6 } from "../../../engine/wire/ip-address.ts";
import { asBackground } from "../../../host/background.ts";
import { Workers } from "../../../host/http/workers.ts";
import { type BackendPool, type Coroutine, type Process, sleep, waitFor } from "../../../host/process.ts";
import { SIGNALS } from "../../../host/signals.ts";
import { listenTcp, setKeepAlive } from "../../../host/socket.ts";
import { probe } from "./health-check.ts";
import type { Listener, ProxiedServer, ServerPool } from "./proxies.ts";
import { ServerState } from "./server-state.ts";
import { runSession } from "./session.ts";

export class Balancer {
  /** The number of open client connections. */
  connections = 0;
  private readonly states = new Map<ProxiedServer, ServerState>();
  private readonly listeners: readonly Listener[];
  private readonly pools: readonly ServerPool[];
  private readonly print: (text: string) => void;
  private readonly workers = new Workers();
  private readonly stopped = new WaitQueue();
  private isStopping = false;

  constructor(listeners: readonly Listener[], pools: readonly ServerPool[], print: (text: string) => void) {
    this.listeners = listeners;
    this.pools = pools;
    this.print = print;
    for (const { servers } of pools)
      for (const server of servers) this.states.set(server, new ServerState(this.workers, server.idle));
  }

  stateOf(server: ProxiedServer): ServerState {
    return this.states.get(server)!;
  }

  /** Returns the `stats uri` page, which lists each server and its state. */
  statsPage(): string {
    const rows = this.pools.flatMap(({ name, servers }) =>
      servers.map(
        (one) => `${name},${one.name},${formatIpPort(one.addr, one.port)},${this.isUp(one) ? "UP" : "DOWN"}`,
      ),
    );
    return `HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n# pxname,svname,addr,status\n${rows.join("\n")}\n`;
  }

  /** Opens the listening sockets, which a successor can share (SO_REUSEPORT). Throws SysError. */
  listen(process: Process): TcpSock[] {
    return this.listeners.map(({ addr, port, backlog, mss, keepAlive }) => {
      const sk = listenTcp(process, addr, port, backlog, true);
      sk.userMss = mss;
      if (keepAlive !== undefined) setKeepAlive(sk, keepAlive);
      return sk;
    });
  }

  /** Serves the sockets from {@link listen} until it is killed, or until it has finished after {@link stopSoftly}. */
  *run(process: Process, sockets: readonly TcpSock[]): Coroutine<number> {
    const { workers } = this;
    try {
      const checks = this.startChecks(process);
      const acceptors = this.listeners.map((listener, i) =>
        workers.accept(process, sockets[i], (self, client) => runSession(this, listener, self, client)),
      );
      for (const [i, own] of this.listeners.entries()) {
        const { pools } = own;
        acceptors[i].backends = () =>
          pools?.filter(({ servers }) => servers.length > 0).map((pool) => this.backendPool(pool)) ?? null;
        acceptors[i].clientLists = (port) =>
          port === own.port ? [own, ...(pools ?? [])].flatMap(({ clientLists }) => clientLists) : [];
      }
      while (!this.isStopping) yield* waitFor(this.stopped);
      for (const worker of [...checks, ...acceptors]) worker.kill(SIGNALS.KILL);
      for (const { idle } of this.states.values()) idle.closeAll();
      yield* workers.finished();
      return 0;
    } finally {
      workers.killAll();
    }
  }

  /** Closes the listening sockets, and lets the open connections finish. */
  stopSoftly(): void {
    this.isStopping = true;
    this.stopped.wake();
  }

  private isUp(server: ProxiedServer): boolean {
    return this.stateOf(server).up;
  }

  /** Returns the healthy servers. The first backup server counts only if no other is up. */
  usableServers({ servers }: ServerPool): ProxiedServer[] {
    const up = servers.filter((server) => this.isUp(server) && server.weight > 0);
    const main = up.filter(({ backup }) => !backup);
    return main.length > 0 ? main : up.slice(0, 1);
  }

  private backendPool(pool: ServerPool): BackendPool {
    const { balance, redispatches, retries } = pool;
    const tries = redispatches && balance !== "source" ? retries + 1 : 1;
    // `first` only alternates between two servers.
    const servers = this.usableServers(pool).slice(0, balance === "first" ? Math.min(tries, 2) : undefined);
    return { servers, tries };
  }

  /**
   * Picks a server for a client with that int32 address, or returns null if none is up. All algorithms except `source`
   * avoid the server that has just `failed`, if there is another.
   */
  pickServer(pool: ServerPool, client: number, failed: ProxiedServer | null): ProxiedServer | null {
    const { balance } = pool;
    const usable = this.usableServers(pool);
    if (usable.length === 0) return null;
    if (balance === "source") return usable[(sourceHash(client) >>> 0) % usable.length];
    const free = usable.length === 1 ? usable : usable.filter((server) => server !== failed);
    if (balance === "first") return free[0];
    const load = (server: ProxiedServer): number => {
      const { streams, position: last } = this.stateOf(server);
      const position = last + 1 / server.weight;
      return balance === "leastconn" && streams > 0 ? 1e9 * (streams / server.weight) + position : position;
    };
    const best = free.reduce((a, b) => (load(b) < load(a) ? b : a));
    this.stateOf(best).position += 1 / best.weight;
    return best;
  }

  /** Starts the health checks, spread evenly over the shortest interval. */
  private startChecks(process: Process): Process[] {
    const checked = this.pools.flatMap((pool) =>
      pool.servers.filter(({ check }) => check !== null).map((server) => ({ pool, server })),
    );
    const stepNs = Math.min(...checked.map(({ server }) => server.check!.intervalNs)) / checked.length;
    return checked.map(({ pool, server }, i) =>
      this.workers.start(process, (self) =>
        this.checkHealth(asBackground(self), pool, server, Math.round(i * stepNs)),
      ),
    );
  }

  /**
   * Runs periodic health checks. The state changes after `rise` consecutive successes or `fall` failures.
   */
  private *checkHealth(
    process: Process,
    pool: ServerPool,
    server: ProxiedServer,
    delayNs: number,
  ): Coroutine<number> {
    const { intervalNs, fastIntervalNs, downIntervalNs, rise, fall, tls } = server.check!;
    const layer = pool.httpCheck !== null ? 7 : tls !== null || pool.checksHello ? 6 : 4;
    const state = this.stateOf(server);
    // A server starts one failure away from being down.
    state.streak = fall - 1;
    if (delayNs > 0) yield* sleep(delayNs);
    for (;;) {
      const failure = yield* probe(process, pool, server, state);
      const isUp = failure === null;
      state.failure = failure ?? state.failure;
      state.streak = isUp === state.up ? 0 : state.streak + 1;
      if (state.streak >= (state.up ? fall : rise)) {
        // A server that returns joins the rotation where the others are.
        state.position = Math.floor(Math.max(...pool.servers.map((one) => this.stateOf(one).position)));
        state.up = isUp;
        if (isUp) state.returnedNs = process.machine.kernel.sim.now;
        process.machine.observer?.event({
          kind: isUp ? "backend-added" : "backend-removed",
          source: "HAProxy",
          subject: `${pool.name}/${server.name}`,
        });
        if (!isUp && pool.balance === "source" && pool.servers.length > 1)
          process.machine.kernel.noteMet(
            "the hash of HAProxy's `balance source`",
            "the real one may keep a client on another server",
            "failover",
          );
        state.streak = 0;
        const left = pool.servers.filter((one) => this.isUp(one)).length;
        const reason = isUp ? `UP, reason: Layer${layer} check passed` : `DOWN, reason: ${failure}`;
        this.print(
          `[WARNING]  (1) : Server ${pool.name}/${server.name} is ${reason}. ${left} active servers left.\n`,
        );
        if (left === 0) this.print(`[ALERT]    (1) : backend '${pool.name}' has no server available!\n`);
      }
      const steadyNs = state.up ? intervalNs : downIntervalNs;
      yield* sleep(state.streak > 0 ? fastIntervalNs : steadyNs);
    }
  }
}

/** Combines the words of an address (get_server_sh). */
const sourceHash = (addr: IpAddr): number =>
  isIp6(addr) ? [0, 1, 2, 3].reduce((hash, i) => hash ^ ip6Word(addr, i), 0) : addr;
