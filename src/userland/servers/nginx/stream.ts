/** Proxies TCP connections and UDP datagrams (stream/ngx_stream_proxy_module.c). */

import type { Kernel } from "../../../engine/core/kernel.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { formatSocketIp } from "../../../host/host-text.ts";
import { type Ends, type Preamble, proxyHeader } from "../../../host/http/proxy-protocol.ts";
import { relay, untilFirstFin } from "../../../host/http/relay.ts";
import type { Coroutine, Process, Program } from "../../../host/process.ts";
import {
  type BindAddress,
  closeSocket,
  connectTcp,
  hasPeerClosed,
  openUdp,
  sendTcp,
  shutdownTcp,
} from "../../../host/socket.ts";
import { connectProblem, type FailedServer, timeoutProblem } from "../../../host/socket-records.ts";
import { startTls } from "../../../host/tls/client.ts";
import { acceptTls, type Greeting, readGreeting } from "../../../host/tls/server.ts";
import { tlsOf } from "../../../host/tls/session.ts";
import { relayDatagrams } from "../../../host/udp-relay.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import { type Gap, meetAll, noteGap } from "../gaps.ts";
import { isAllowed, realClient } from "./client-address.ts";
import type { Gaps } from "./gaps.ts";
import type { Peer } from "./peers.ts";
import { connectOptions, type Log, maxTriesOf } from "./proxy-pass.ts";
import { nearest, own, type Scope, settingOf, timeOf } from "./scope.ts";
import { type certificateOf, requiresClientCertificate, upstreamTls } from "./ssl.ts";
import type { ConfigFiles } from "./syntax.ts";
import type { Upstream, Upstreams } from "./upstreams.ts";
import { mapLookup } from "./variables.ts";

export interface StreamContext {
  readonly upstreams: Upstreams;
  readonly gaps: Gaps;
  readonly log: Log;
  readonly files: ConfigFiles;
}

/** Notes the directives that are modelled only over TCP. */
function* datagramGaps(server: Scope, upstream: Upstream | null, ns: NetNs): Generator<Gap<object>> {
  const note = (what: string, instead: string) =>
    noteGap(ns, `${what} of nginx over UDP`, { instead, effect: "any" });
  if (settingOf(server, "proxy_pass", "").includes("$"))
    yield* note("a variable in `proxy_pass`", "no server is reached");
  for (const name of ["proxy_protocol", "proxy_bind", "return"])
    if (settingOf(server, name, "off") !== "off") yield* note(`\`${name}\``, "it is ignored");
  if (upstream?.key && upstream.key !== "$remote_addr")
    yield* note(`\`hash ${upstream.key}\``, "the key is the client's address");
}

/** Returns the variables that describe a connection. `preread` is null unless `ssl_preread` is on. */
const variablesOf = (
  { daddr, dport, saddr, sport }: Ends,
  client: TcpSock,
  preread: Greeting | null,
): Map<string, string> =>
  new Map([
    ["remote_addr", formatIp(daddr)],
    ["remote_port", String(dport)],
    ["server_addr", formatIp(saddr)],
    ["server_port", String(sport)],
    ["ssl_server_name", tlsOf(client)?.serverName ?? ""],
    ["ssl_preread_server_name", preread?.serverName ?? ""],
    ["ssl_preread_alpn_protocols", preread?.hello?.protocols.join() ?? ""],
    ["ssl_preread_protocol", preread?.hello == null ? "" : `TLSv1.${preread.hello.offersTls13 ? 3 : 2}`],
  ]);

/** Returns a function that expands `values` and the variables of `map`. Any other is empty, and adds a note. */
function expander(server: Scope, values: Map<string, string>, kernel: Kernel): (text: string) => string {
  const mapped = (name: string): string | undefined => {
    const map = nearest(server, "map").find(({ args }) => args[1] === `$${name}`);
    if (map === undefined) return undefined;
    // A map can refer to itself.
    values.set(name, "");
    const { value, found } = mapLookup(map)(expand(map.args[0]));
    for (const [group, text] of [...(found?.entries() ?? []), ...Object.entries(found?.groups ?? {})])
      values.set(String(group), text ?? "");
    return values.set(name, expand(value)).get(name);
  };
  const expand = (text: string): string =>
    text.replace(/\$(?:\{(\w+)\}|(\w+))/g, (whole, braced, bare) => {
      const value = values.get(braced ?? bare) ?? mapped(braced ?? bare);
      if (value === undefined) kernel.noteMet(`\`${whole}\` in an nginx stream`, "it is empty", "any");
      return value ?? "";
    });
  return expand;
}

/** Connects a client to the first upstream server that accepts the connection. With a `certificate`, it terminates TLS. */
export const streamServer = (
  server: Scope,
  context: StreamContext,
  certificate: ReturnType<typeof certificateOf>,
) =>
  function* (process: Process, client: TcpSock, { ends, rest }: Preamble): Coroutine<void> {
    context.gaps.enter(server, {});
    const real = realClient(server, client, ends, null);
    if (!isAllowed(server, real.daddr)) return;
    let received = rest;
    let preread: Greeting | null = null;
    if (certificate !== undefined) {
      const greeting = yield* readGreeting(client, rest, timeOf(server, "ssl_handshake_timeout", "60"));
      yield* acceptTls(process, client, greeting, certificate, "");
      if (requiresClientCertificate(server)) return;
      received = "";
    }
    if (settingOf(server, "ssl_preread", "off") === "on") {
      preread = yield* readGreeting(client, received, timeOf(server, "preread_timeout", "30"));
      received = preread.received;
      if (received === "") return;
    }
    const expand = expander(server, variablesOf(real, client, preread), process.machine.kernel);
    yield* forward(server, context, { process, client, real, received, expand });
  };

interface Session {
  readonly process: Process;
  readonly client: TcpSock;
  /** The client's addresses after `set_real_ip_from`. */
  readonly real: Ends;
  /** The data that has been read from the client already. */
  readonly received: string;
  expand(text: string): string;
}

function* forward(
  server: Scope,
  context: StreamContext,
  { process, client, real, received, expand }: Session,
): Coroutine<void> {
  const { sim } = process.machine.kernel;
  const [returnDirective] = own(server, "return");
  if (returnDirective !== undefined) {
    yield* sendTcp(client, asciiBytes(expand(returnDirective.args[0])));
    shutdownTcp(client);
    return;
  }
  const target = expand(settingOf(server, "proxy_pass", ""));
  const upstream = target.includes(":")
    ? yield* context.upstreams.resolve(process, server, target)
    : (context.upstreams.find(target) ?? `no ${target === "" ? "host" : "port"} in upstream "${target}"`);
  if (typeof upstream === "string")
    return context.log("error", `${upstream}, client: ${formatSocketIp(real, real.daddr)}`);
  const failed: FailedServer[] = [];
  const tried = new Set<Peer>();
  const idleNs = timeOf(server, "proxy_timeout", "600");
  const header = settingOf(server, "proxy_protocol", "off") === "off" ? "" : proxyHeader(1, real);
  while (tried.size < maxTriesOf(server)) {
    const peer = upstream.group.next(tried, expand(upstream.key), real.daddr, sim.now);
    if (peer === null) break;
    tried.add(peer);
    const { addr, port } = peer.spec;
    let other: TcpSock;
    try {
      other = yield* connectTcp(process, addr, port, connectOptions(server));
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const problem = connectProblem(error.code, "proxy_connect_timeout", connectOptions(server).timeoutNs);
      failed.push({ addr, port, problem });
      peer.release(false, process.machine);
      const what = `connect() failed (${error.code === "ECONNREFUSED" ? 111 : 110}: ${strerror(error.code)}) while connecting to upstream`;
      context.log(
        "error",
        `${what}, client: ${formatSocketIp(real, real.daddr)}, upstream: "${formatIpPort(addr, port)}"`,
      );
      continue;
    }
    peer.endWait();
    try {
      const isSecure = settingOf(server, "proxy_ssl", "off") === "on";
      if (isSecure) {
        const tls = upstreamTls(server, expand(settingOf(server, "proxy_ssl_name", target)), context.files);
        yield* sendTcp(other, asciiBytes(header));
        yield* startTls(process, other, tls, sim.now + connectOptions(server).timeoutNs!);
      }
      yield* sendTcp(other, asciiBytes(isSecure ? received : header + received));
      const timedOut = yield* relay(client, other, untilFirstFin(idleNs));
      // The relay also reports its end after the first FIN as a timeout.
      if (timedOut === null || hasPeerClosed(client) || hasPeerClosed(other)) return;
      failed.push({ addr, port, problem: timeoutProblem("proxy_timeout", idleNs) });
    } finally {
      peer.release(true, process.machine);
      closeSocket(process, other);
    }
    break;
  }
  process.machine.backendFailures.add(client, upstream.group.failure(target, failed));
}

/** Proxies a UDP port, with one upstream socket per client to relay the replies. */
export const datagramServer = (
  server: Scope,
  addr: BindAddress,
  port: number,
  context: StreamContext,
): Program =>
  function* (process) {
    const { sim } = process.machine.kernel;
    const upstream = context.upstreams.find(settingOf(server, "proxy_pass", ""));
    const idleNs = timeOf(server, "proxy_timeout", "600");
    const gaps = [...context.gaps.everywhere, ...datagramGaps(server, upstream, process.ns)];
    return yield* relayDatagrams(process, openUdp(process, addr, port), idleNs, (client) => {
      meetAll(gaps, {});
      context.gaps.enter(server, {});
      if (!isAllowed(server, client)) return null;
      const peer = upstream?.group.next(new Set(), formatIp(client), client, sim.now) ?? null;
      peer?.endWait();
      return peer === null ? null : { ...peer.spec, onEnd: () => peer.release(true, process.machine) };
    });
  };
