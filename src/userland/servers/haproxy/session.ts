/** One client connection of HAProxy: reads its PROXY header, and then proxies it in TCP or HTTP mode. */

import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { NO_PREAMBLE, readProxyHeader } from "../../../host/http/proxy-protocol.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { recvTcp, sendTcp } from "../../../host/socket.ts";
import { acceptTls, readGreeting } from "../../../host/tls/server.ts";
import { HTTP_1_1, tlsOf } from "../../../host/tls/session.ts";
import { meetAll } from "../gaps.ts";
import type { Balancer } from "./balancer.ts";
import { serveRequests } from "./http-mode.ts";
import type { Listener } from "./proxies.ts";
import type { TcpRules } from "./rules.ts";
import type { Traffic } from "./samples.ts";
import { type Session, Stream } from "./stream.ts";

/** Throws SysError if a connection fails. */
export function* runSession(
  balancer: Balancer,
  listener: Listener,
  process: Process,
  client: TcpSock,
): Coroutine<void> {
  const { frontend, gaps } = listener;
  const open = { process: ++balancer.connections, frontend: ++frontend.connections };
  try {
    meetAll(gaps, { ends: client, request: null, open });
    yield* serve(balancer, listener, process, client);
  } finally {
    balancer.connections--;
    frontend.connections--;
  }
}

function* serve(balancer: Balancer, listener: Listener, process: Process, client: TcpSock): Coroutine<void> {
  const preamble = listener.acceptsProxy
    ? yield* readProxyHeader(client, "required", listener.timeout("client"))
    : NO_PREAMBLE;
  client.lingerReset = preamble === "invalid";
  if (typeof preamble === "string") return;
  client.noDelay = true;
  let { rest } = preamble;
  if (listener.tls !== null) {
    const greeting = yield* readGreeting(client, rest, listener.timeout("client"));
    yield* acceptTls(
      process,
      client,
      greeting,
      listener.tls(greeting.serverName),
      listener.http ? HTTP_1_1 : "",
    );
    rest = "";
  }
  const session = { balancer, listener, process, client, ends: preamble.ends ?? client, tls: tlsOf(client) };
  yield* (listener.http ? serveRequests : proxyConnection)(session, rest);
}

/** What the `tcp-request content` rules know of a connection. */
interface Inspection {
  traffic: Traffic;
  received: string;
  hasWaited: boolean;
}

function* inspect(client: TcpSock, seen: Inspection, { inspectNs, admits }: TcpRules): Coroutine<boolean> {
  if (!seen.hasWaited && inspectNs > 0) {
    const { hello, received } = yield* readGreeting(client, seen.received, inspectNs);
    Object.assign(seen, { traffic: { ...seen.traffic, hello }, received, hasWaited: true });
  }
  return admits(seen.traffic);
}

/** Proxies a connection in TCP mode. `start` is the data that has been read from the client already. */
function* proxyConnection(session: Session, start: string): Coroutine<void> {
  const { client, listener, ends, tls } = session;
  const seen: Inspection = {
    traffic: { ends, tls, hello: null, request: null },
    received: start,
    hasWaited: false,
  };
  if (!(yield* inspect(client, seen, listener))) return;
  const pool = listener.route(seen.traffic);
  meetAll(pool.gaps, seen.traffic);
  if (pool.http)
    client.ns.kernel.noteMet(
      "an HTTP backend behind a TCP frontend of haproxy",
      "requests pass unchanged",
      "any",
    );
  if (!(yield* inspect(client, seen, pool))) return;
  const stream = new Stream(session, pool, "", seen.traffic);
  yield* stream.guard(forward(session, stream, seen.received));
  stream.finish(false);
}

function* forward({ client }: Session, stream: Stream, received: string): Coroutine<void> {
  const connection = yield* stream.connect(false);
  if (connection === null) {
    // HAProxy has read the client's data in the meantime, so closing sends a FIN and not a reset.
    yield* recvTcp(client, 65536, 0);
    return;
  }
  yield* sendTcp(connection.sk, asciiBytes(connection.unsent + received));
  yield* stream.tunnel(connection.sk, { timeoutIsFin: true });
}
