/** The nginx master process: its listening sockets and the servers on each. */

import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { isIp6 } from "../../../engine/wire/ip-address.ts";
import { formatSocketIp } from "../../../host/host-text.ts";
import { type HttpHandler, serveHttp } from "../../../host/http/http-server.ts";
import { NO_PREAMBLE, type Preamble, readProxyHeader } from "../../../host/http/proxy-protocol.ts";
import { Workers } from "../../../host/http/workers.ts";
import {
  type BackendPool,
  type Coroutine,
  type Process,
  type Program,
  waitFor,
} from "../../../host/process.ts";
import { listenTcp, setKeepAlive } from "../../../host/socket.ts";
import { acceptTls, readGreeting } from "../../../host/tls/server.ts";
import { HTTP_1_1 } from "../../../host/tls/session.ts";
import { describe } from "../../../host/whoami.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import { meetAll } from "../gaps.ts";
import { listedClients } from "./client-address.ts";
import type { NginxConfig } from "./config.ts";
import type { Listen } from "./listen.ts";
import { addressText } from "./listen.ts";
import { findServer } from "./locations.ts";
import type { Logs } from "./logs.ts";
import { maxTriesOf } from "./proxy-pass.ts";
import { inner, type Scope, timeOf } from "./scope.ts";
import { type NginxContext, nginxSite, type Site } from "./site.ts";
import { certificateOf } from "./ssl.ts";
import { datagramServer, type StreamContext, streamServer } from "./stream.ts";
import { type ConfigFiles, emerg } from "./syntax.ts";

const SIGKILL = 9;
/** The version in Debian 12. */
export const VERSION = "1.22.1";

interface MasterContext {
  readonly hostname: string;
  readonly files: ConfigFiles;
  readonly logs: Logs;
}

/** The handler for the connections of one TCP address. */
interface TcpService extends Listen {
  /** Timeout for the PROXY header. */
  readonly preambleNs: number;
  /** True if a bad header stays unread, so that closing the connection resets it. */
  readonly peeksPreamble: boolean;
  serve(process: Process, client: TcpSock, preamble: Preamble): Coroutine<void>;
}

/** The argument of `proxy_pass` or a relative, and the block that has it. */
interface Pass {
  readonly target: string;
  readonly scope: Scope;
}

const passesIn = (scope: Scope): Pass[] =>
  scope.directives.flatMap((one) =>
    one.name.endsWith("_pass")
      ? { target: one.args[0], scope }
      : one.block
        ? passesIn(inner(scope, one))
        : [],
  );

const serversOn = ({ streams, sites }: NginxConfig, port: number): Scope[] => [
  ...streams.filter((one) => one.port === port).map(({ server }) => server),
  ...sites.filter((one) => one.port === port).flatMap(({ site }) => site.servers.map(({ scope }) => scope)),
];

const passesOn = (config: NginxConfig, port: number): Pass[] => serversOn(config, port).flatMap(passesIn);

function backendsOn(config: NginxConfig, port: number): BackendPool[] | null {
  const streams = config.streams.filter((one) => one.port === port);
  const upstreams = streams.length > 0 ? config.streamUpstreams : config.upstreams;
  const pools = passesOn(config, port).map(({ target, scope }) => {
    const group = upstreams.find(upstreams.nameOfTarget(target))?.group;
    if (group === undefined) return null;
    // A datagram is not sent again.
    const tries = streams.some(({ isUdp }) => isUdp) ? 1 : maxTriesOf(scope);
    const up = group.peers.map(({ spec }) => spec).filter(({ isDown }) => !isDown);
    const main = up.filter(({ isBackup }) => !isBackup);
    return { servers: main.length > 0 && tries <= main.length ? main : up, tries };
  });
  return pools.length > 0 && pools.every((one) => one !== null) ? pools : null;
}

export class Master {
  private readonly context: MasterContext;
  private readonly stopped = new WaitQueue();
  private isStopped = false;
  private process: Process | null = null;
  private config: NginxConfig;
  private readonly workers = new Workers();
  /** The current service of each TCP address, and the process that accepts its connections. */
  private services = new Map<string, TcpService>();
  private readonly acceptors = new Map<string, Process>();
  private datagramServers: Process[] = [];

  constructor(config: NginxConfig, context: MasterContext) {
    this.config = config;
    this.context = context;
  }

  /** Runs until it is stopped. Throws UsageError with nginx's message if it cannot bind a port. */
  readonly program: Program = (process) => this.run(process);

  private *run(process: Process): Coroutine<number> {
    this.process = process;
    try {
      this.apply(this.config);
      while (!this.isStopped) yield* waitFor(this.stopped);
      return 0;
    } finally {
      this.workers.killAll();
      this.config.upstreams.closeIdle();
    }
  }

  stop(): void {
    this.isStopped = true;
    this.stopped.wake();
  }

  /** Switches to a new configuration. TCP sockets that it keeps stay open, and so do all connections. */
  apply(config: NginxConfig): void {
    const process = this.process!;
    this.config.upstreams.closeIdle();
    this.config = config;
    this.services = new Map(this.servicesOf(config).map((service) => [addressText(service), service]));
    // A wildcard socket also accepts the connections of the other addresses with its port.
    const sockets = new Map(
      [...this.services].filter(
        ([, { addr, port }]) =>
          addr === 0 ||
          typeof addr === "string" ||
          !this.services.has(addressText({ addr: isIp6(addr) ? "ip6-only" : 0, port })),
      ),
    );
    for (const [address, acceptor] of this.acceptors) {
      if (sockets.has(address)) continue;
      acceptor.kill(SIGKILL);
      this.acceptors.delete(address);
    }
    for (const [address, service] of sockets)
      if (!this.acceptors.has(address)) this.acceptors.set(address, this.listen(process, service));
    for (const server of this.datagramServers) server.kill(SIGKILL);
    const stream = this.streamContext(config);
    this.datagramServers = config.streams
      .filter(({ isUdp }) => isUdp)
      .map(({ server, addr, port }) =>
        this.workers.start(process, datagramServer(server, addr, port, stream)),
      );
    for (const worker of [...this.acceptors.values(), ...this.datagramServers]) {
      worker.forwards = (port) => passesOn(config, port).length > 0;
      worker.clientLists = (port) => serversOn(config, port).flatMap(listedClients);
      worker.backends = (port) => backendsOn(config, port);
    }
  }

  private listen(process: Process, service: TcpService): Process {
    const address = addressText(service);
    try {
      const socket = listenTcp(process, service.addr, service.port, service.backlog);
      return this.workers.accept(process, socket, (self, client) => this.connection(address, self, client));
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const errno = error.code === "EADDRINUSE" ? 98 : 99;
      throw emerg(`bind() to ${address} failed (${errno}: ${strerror(error.code)})`, "");
    }
  }

  private *connection(address: string, process: Process, client: TcpSock): Coroutine<void> {
    const { gaps } = this.config;
    gaps.connections++;
    try {
      meetAll(gaps.everywhere, {});
      yield* this.serve(address, process, client);
    } finally {
      gaps.connections--;
    }
  }

  private *serve(address: string, process: Process, client: TcpSock): Coroutine<void> {
    const service =
      this.services.get(addressText({ addr: client.saddr, port: client.sport })) ??
      this.services.get(address);
    if (service === undefined) return;
    if (service.keepAlive !== undefined) setKeepAlive(client, service.keepAlive);
    const preamble = service.acceptsProxy
      ? yield* readProxyHeader(client, "required", service.preambleNs)
      : NO_PREAMBLE;
    if (preamble === "silent") return;
    if (preamble !== "invalid") return yield* service.serve(process, client, preamble);
    const where = `client: ${formatSocketIp(client, client.daddr)}, server: ${address}`;
    this.context.logs.error("error", `broken header while reading PROXY protocol, ${where}`);
    client.lingerReset = service.peeksPreamble;
  }

  private streamContext({ streamUpstreams, gaps }: NginxConfig): StreamContext {
    return { gaps, upstreams: streamUpstreams, log: this.context.logs.error, files: this.context.files };
  }

  /** SNI selects the certificate. A plain request goes on to the handler, which rejects it. */
  private httpsServer({ servers, defaultServer }: Site, handler: HttpHandler): TcpService["serve"] {
    const scopes = servers.map(({ scope }) => scope);
    const answers = new Map(
      servers.map((one) => [
        one,
        certificateOf(one.scope, scopes, this.context.files, this.process!.machine),
      ]),
    );
    return function* (process, client, { ends, rest }) {
      const greeting = yield* readGreeting(client, rest, handler.headerNs);
      const { hello, serverName, received } = greeting;
      if (received === "") return;
      if (hello !== null) {
        const server = serverName === "" ? defaultServer : findServer(servers, defaultServer, serverName);
        yield* acceptTls(
          process,
          client,
          greeting,
          answers.get(server) ?? answers.get(defaultServer)!,
          HTTP_1_1,
        );
      }
      yield* serveHttp(handler, process, client, { ends, rest: hello === null ? received : "" });
    };
  }

  private servicesOf(config: NginxConfig): TcpService[] {
    const { hostname, files, logs } = this.context;
    const context: NginxContext = {
      hostname,
      files,
      gaps: config.gaps,
      tables: config.tables,
      version: VERSION,
      upstreams: config.upstreams,
      log: logs.error,
      logAccess: (exchange) => logs.access(exchange, config.http!),
      standIn: (client, process, request) => describe(process, client, { hostname }, request),
    };
    const stream = this.streamContext(config);
    const sites = config.sites.map((bound): TcpService => {
      const handler = nginxSite(bound.site, context);
      return {
        ...bound,
        preambleNs: handler.headerNs,
        peeksPreamble: false,
        serve: bound.isSecure
          ? this.httpsServer(bound.site, handler)
          : (...connection) => serveHttp(handler, ...connection),
      };
    });
    const streams = config.streams
      .filter(({ isUdp }) => !isUdp)
      .map((bound) => ({
        ...bound,
        preambleNs: timeOf(bound.server, "proxy_protocol_timeout", "30"),
        peeksPreamble: true,
        serve: streamServer(
          bound.server,
          stream,
          bound.isSecure ? certificateOf(bound.server, [], files, this.process!.machine) : undefined,
        ),
      }));
    return [...sites, ...streams];
  }
}
