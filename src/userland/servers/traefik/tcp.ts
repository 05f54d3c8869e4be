/**
 * Proxies the connections that a TCP router matches, and passes all others to the HTTP server
 * (pkg/server/router/tcp).
 */

import { MS, SEC } from "../../../engine/sim/sim.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { addressesIfAny } from "../../../host/dns/resolver.ts";
import { dialHost } from "../../../host/happy-eyeballs.ts";
import { bareHost } from "../../../host/host-text.ts";
import { serveHttp } from "../../../host/http/http-server.ts";
import {
  NO_PREAMBLE,
  type Preamble,
  proxyHeader,
  readProxyHeader,
} from "../../../host/http/proxy-protocol.ts";
import { relay } from "../../../host/http/relay.ts";
import type { Serve } from "../../../host/http/workers.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { closeSocket, GO_KEEP_ALIVE, sendTcp, setKeepAlive } from "../../../host/socket.ts";
import { acceptTls, type Greeting, readGreeting } from "../../../host/tls/server.ts";
import { HTTP_1_1 } from "../../../host/tls/session.ts";
import type { Router, Service } from "./dynamic.ts";
import type { EntryPoint, Routing } from "./entry-point.ts";
import { EVERYWHERE } from "./gaps.ts";
import { skippedText } from "./router-errors.ts";
import { listensOn } from "./tls.ts";
import { DEFAULT_OPTIONS, optionsName, optionsProblem } from "./tls-options.ts";
import { isOn, textAt } from "./tree.ts";

/** The keepalive of accepted connections (tcpKeepAliveListener). */
const KEEP_ALIVE = { idleSec: 180, intervalSec: 180 };
/** The time that one side has to finish after the other has sent its FIN (terminationDelay). */
const TERMINATION_NS = 100 * MS;
const DIAL = { timeoutNs: 30 * SEC, keepAlive: GO_KEEP_ALIVE };

export function tcpServer(entry: EntryPoint, routing: Routing): Serve {
  const { gaps } = routing;
  const route = tcpRouter(entry, routing);
  return function* (process, client) {
    gaps.connections++;
    try {
      gaps.enter(EVERYWHERE, null);
      gaps.enter(`entrypoints.${entry.name}`, null);
      yield* route(process, client);
    } finally {
      gaps.connections--;
    }
  };
}

const tcpRouter = (entry: EntryPoint, routing: Routing): Serve =>
  function* (process, client) {
    const { proxyProtocol, readNs } = entry.transport;
    setKeepAlive(client, KEEP_ALIVE);
    client.noDelay = true;
    const read = proxyProtocol === null ? NO_PREAMBLE : yield* readProxyHeader(client, "optional", readNs);
    if (typeof read === "string") return;
    // The header of a peer that is not trusted is removed and ignored.
    const ends = proxyProtocol?.(client.daddr) === true ? read.ends : null;
    const { dynamic } = routing;
    const tcp = [...dynamic.tcpRouters.values()]
      .filter((one) => listensOn(one, entry.name) && !dynamic.disabled.has(one))
      .sort((a, b) => b.priority - a.priority);
    const https = [...dynamic.routers.values()].filter(
      (one) => listensOn(one, entry.name) && (one.isSecure || entry.tls !== undefined),
    );
    const match = ({ hello, serverName }: Pick<Greeting, "hello" | "serverName">) => {
      const peer = { addr: (ends ?? client).daddr, serverName, protocols: hello?.protocols ?? [] };
      return tcp.find(({ isSecure, rule }) => isSecure === (hello !== null) && rule(peer));
    };
    // Only an entry point without TLS routers lets the server speak first.
    let router =
      https.length > 0 || tcp.some(({ isSecure }) => isSecure)
        ? undefined
        : match({ hello: null, serverName: "" });
    let { rest } = read;
    if (router === undefined) {
      const greeting = yield* readGreeting(client, rest, readNs);
      const { hello, serverName } = greeting;
      rest = greeting.received;
      if (rest === "") return;
      // An HTTPS router wins if it names the host, or if both kinds accept any host.
      const named = https.filter(({ hosts }) => hosts?.includes(serverName));
      router = named.length === 0 ? match(greeting) : undefined;
      if (hello !== null && router?.isCatchAll && https.some(({ hosts }) => !hosts?.length))
        router = undefined;
      if (hello !== null && !isOn(textAt(router?.tls, "passthrough"))) {
        const owners = router === undefined ? named : [router];
        if (!(yield* terminateTls(routing, entry, owners, process, client, greeting))) return;
        rest = "";
      }
    }
    if (router === undefined) return yield* serveHttp(routing.site(entry), process, client, { ends, rest });
    routing.gaps.enter(`tcp.routers.${router.name}`, null);
    yield* proxy(routing, dynamic.services.get(router.service)!, process, client, { ends, rest });
  };

/** Completes the handshake with the TLS options of the routers that name the host. Returns false if they are invalid. */
function* terminateTls(
  { dynamic, tls }: Routing,
  entry: EntryPoint,
  routers: readonly Pick<Router, "name" | "tls">[],
  process: Process,
  client: TcpSock,
  greeting: Greeting,
): Coroutine<boolean> {
  const { serverName } = greeting;
  const names = new Set(routers.map((one) => optionsName(one.tls ?? entry.tls, one.name)));
  // Routers that disagree get the default options.
  const [name] = names.size === 1 ? names : [DEFAULT_OPTIONS];
  const refuse = (kind: "handshake" | "certificate", reason: string): void =>
    process.machine.refusals.add(client, { program: "Traefik", kind, target: serverName, reason });
  const problem = optionsProblem(dynamic, name);
  if (problem !== undefined) {
    refuse("handshake", `of its configuration: ${problem}`);
    return false;
  }
  const answer = tls.answer(dynamic, serverName, name);
  if (answer === tls.generated || answer === "unrecognizedName")
    refuse(
      "certificate",
      dynamic.missingCertificates.get(serverName) ??
        skippedText(dynamic, serverName) ??
        "no certificate file, Secret or resolver covers that name",
    );
  yield* acceptTls(process, client, greeting, answer, HTTP_1_1);
  return true;
}

function* proxy(
  routing: Routing,
  service: Service,
  process: Process,
  client: TcpSock,
  preamble: Preamble,
): Coroutine<void> {
  const [, host, port] = /(\[.*\]|[^/:]+):(\d+)$/.exec(routing.choose(service, null) ?? "") ?? [];
  const addrs = host === undefined ? [] : yield* addressesIfAny(process, bareHost(host));
  if (addrs.length === 0) return;
  const other = yield* dialHost(process, addrs, Number(port), DIAL);
  try {
    const header = service.sendProxy === null ? "" : proxyHeader(service.sendProxy, preamble.ends ?? client);
    yield* sendTcp(other, asciiBytes(header + preamble.rest));
    yield* relay(client, other, {
      idleNs: (_, isHalfClosed) => (isHalfClosed ? TERMINATION_NS : undefined),
    });
  } finally {
    closeSocket(process, other);
  }
}
