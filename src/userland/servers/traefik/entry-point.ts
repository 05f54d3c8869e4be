/**
 * Handles the requests of a Traefik entry point: router, middlewares, service and server (pkg/server,
 * pkg/server/service).
 */

import { noteOpaque } from "../../../engine/core/opaque.ts";
import { formatRfc1123, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { getAddrInfo, ResolveError } from "../../../host/dns/resolver.ts";
import { bareHost } from "../../../host/host-text.ts";
import { encodeChunked } from "../../../host/http/chunked.ts";
import { formatHead, type Header, headerOf, SWITCHING_PROTOCOLS } from "../../../host/http/http-message.ts";
import type { HttpHandler, HttpReply, HttpRequest } from "../../../host/http/http-server.ts";
import {
  requestUpstream,
  UpstreamError,
  type UpstreamOptions,
  type UpstreamReply,
} from "../../../host/http/upstream.ts";
import { type Coroutine, type Process, work } from "../../../host/process.ts";
import { schemeOf } from "../../../host/tls/session.ts";
import { type Dynamic, qualified, type Router, type Service } from "./dynamic.ts";
import { EVERYWHERE, type Gaps, UNROUTED } from "./gaps.ts";
import {
  applyMiddleware,
  canonical,
  notModelled,
  type PlainAnswer,
  type RequestState,
  STATUS_TEXTS,
  setHeader,
  toScheme,
} from "./middlewares.ts";
import { cookieOf, WeightedRoundRobin } from "./round-robin.ts";
import { entryPointError, whyUnrouted } from "./router-errors.ts";
import { clientText, hostOf } from "./rule.ts";
import { listensOn, type TlsManager } from "./tls.ts";
import type { Transport } from "./transport.ts";
import type { Tree } from "./tree.ts";

const REQUEST_NS = 120_000;
const CLIENT_CLOSED = 499;
const FORWARDED = /^x-(?:forwarded-|real-ip$)/i;
const HOP_BY_HOP =
  "connection keep-alive proxy-authenticate proxy-authorization te trailer transfer-encoding upgrade proxy-connection".split(
    " ",
  );

/** Returns a response like that of Go's http.Error. */
const plainError = (status: number, body: string): PlainAnswer => ({
  status,
  body: `${body}\n`,
  headers: [
    ["Content-Type", "text/plain; charset=utf-8"],
    ["X-Content-Type-Options", "nosniff"],
  ],
});
function statusOf({ reason, isTimeout, tls }: UpstreamError): number {
  if (reason === "interrupted") return CLIENT_CLOSED;
  if (reason === "invalid" || tls?.reason === "invalid" || tls?.reason === "certificate") return 500;
  return isTimeout ? 504 : 502;
}
const TIMEOUT_NAMES = { connect: "dialTimeout", answer: "responseHeaderTimeout" };
const NOT_FOUND = plainError(404, "404 page not found");
/** The router behind the redirection of an entry point. */
const REDIRECTOR = { name: "redirect@internal", middlewares: [] };

export interface EntryPoint {
  readonly name: string;
  readonly transport: Transport;
  /** The `tls` section for routers that have none. With it, they all require TLS on this entry point. */
  readonly tls?: Tree | undefined;
  /** They run before those of each router. A name without a provider has that of the router. */
  readonly middlewares: readonly string[];
  /** Redirection for all requests, or null. */
  readonly redirection: {
    readonly scheme: string;
    readonly port: string;
    readonly isPermanent: boolean;
  } | null;
}

/** Routing state shared by all entry points. `dynamic` is replaced while they run. */
export class Routing {
  dynamic: Dynamic;
  /** The configured providers that are not modelled. */
  unsupportedProviders: readonly string[] = [];
  /** True if the real program might not have started. */
  hasUnknownOption = false;
  readonly gaps: Gaps;
  readonly hostname: string;
  readonly tls: TlsManager;
  private readonly schedulers = new Map<
    string,
    { readonly of: string; readonly next: WeightedRoundRobin<string> }
  >();
  private readonly upstream: UpstreamOptions;
  private readonly internal: (path: string) => PlainAnswer;
  private readonly logAccess: (request: HttpRequest, status: number, router: string, server: string) => void;

  constructor(
    dynamic: Dynamic,
    gaps: Gaps,
    hostname: string,
    upstream: UpstreamOptions,
    tls: TlsManager,
    internal: (path: string) => PlainAnswer,
    logAccess: (request: HttpRequest, status: number, router: string, server: string) => void,
  ) {
    this.dynamic = dynamic;
    this.gaps = gaps;
    this.hostname = hostname;
    this.upstream = upstream;
    this.tls = tls;
    this.internal = internal;
    this.logAccess = logAccess;
  }

  /** Selects the next server as `http://HOST:PORT`, or null if there is none. */
  choose(
    { name, servers, weighted, cookie, transport }: Service,
    request: HttpRequest | null,
  ): string | null {
    this.gaps.enter(
      request === null ? name.replace("tcp:", "tcp.services.") : `http.services.${name}`,
      request,
    );
    if (transport !== undefined) this.gaps.enter(`http.serverstransports.${transport}`, request);
    if (cookie !== "" && request !== null) {
      const given = headerOf(request.headers, "cookie")
        ?.split(/; */)
        .find((pair) => pair.startsWith(`${cookie}=`))
        ?.slice(cookie.length + 1);
      const kept = servers.find((server) => cookieOf(server) === given);
      if (kept !== undefined) return kept;
    }
    const all = weighted.length > 0 ? weighted : servers.map((server) => [server, 1] as const);
    const of = JSON.stringify(all);
    let present = this.schedulers.get(name);
    if (present?.of !== of) {
      present = { of, next: new WeightedRoundRobin(all) };
      this.schedulers.set(name, present);
    }
    const next = present.next.next();
    const inner = next === null ? undefined : this.dynamic.services.get(next);
    return inner === undefined ? next : this.choose(inner, request);
  }

  site(entry: EntryPoint): HttpHandler {
    const { transport } = entry;
    const answer = (request: HttpRequest, process: Process): Coroutine<HttpReply> => {
      const client = request.proxied ?? request.client;
      const isTrusted = transport.forwardedHeaders(client.daddr);
      const headers = request.headers.filter(([header]) => isTrusted || !FORWARDED.test(header));
      return this.answer({ ...request, client, headers }, process, entry);
    };
    return {
      handle: answer,
      reject(problem) {
        const text = `400 Bad Request${problem === "no host" ? ": missing required Host header" : ""}`;
        return `HTTP/1.1 ${text}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n${text}`;
      },
      bodyNs: transport.readNs,
      headerNs: transport.readNs,
      idleNs: transport.idleNs,
      isLast: transport.isLast,
    };
  }

  private *answer(request: HttpRequest, process: Process, entry: EntryPoint): Coroutine<HttpReply> {
    const { name, redirection, tls } = entry;
    yield* work(REQUEST_NS);
    const state: RequestState = {
      request,
      target: request.startLine[1],
      headers: [...request.headers],
      responseHeaders: [],
    };
    const own = (answer: PlainAnswer, router = "-"): HttpReply => {
      this.logAccess(request, answer.status, router, "-");
      return ownReply(process, request, answer);
    };
    this.gaps.enter(EVERYWHERE, request);
    if (this.hasUnknownOption) return own(notModelled(state, "an unknown option"));
    const isSecure = schemeOf(request.sk) === "https";
    const redirects = redirection !== null && isSecure === (tls !== undefined);
    if (redirects && entryPointError(this.dynamic, entry, REDIRECTOR) === undefined) {
      const redirect = toScheme(state, redirection.scheme, redirection.port, redirection.isPermanent);
      if (redirect !== null) return own(this.applyMiddlewares(state, entry, REDIRECTOR) ?? redirect);
    }
    const { routers, services, disabled } = this.dynamic;
    const router = [...routers.values()]
      .filter((one) => (one.isSecure || tls !== undefined) === isSecure && listensOn(one, name))
      .filter((one) => !disabled.has(one))
      .sort((a, b) => b.priority - a.priority)
      .find((one) => one.rule(request) && entryPointError(this.dynamic, entry, one) === undefined);
    if (router === undefined) {
      this.recordUnrouted(request, process, whyUnrouted(this.dynamic, request, entry, isSecure));
      return own(NOT_FOUND);
    }
    this.gaps.enter(`http.routers.${router.name}`, request);
    const early = this.applyMiddlewares(state, entry, router);
    if (early !== null) return own(early, router.name);
    if (router.service === "noop@internal") return own({ status: 418, body: "", headers: [] }, router.name);
    if (router.service.endsWith("@internal")) return own(this.internal(state.target), router.name);
    const service = services.get(router.service)!;
    if (service.unsupported) return own(notModelled(state, service.unsupported), router.name);
    const server = this.choose(service, request);
    if (server === null) {
      process.machine.backendFailures.add(request.sk, {
        program: "Traefik",
        pool: service.name,
        servers: [],
      });
      return own(plainError(503, "no available server"), router.name);
    }
    const { sim } = process.ns.kernel;
    const startNs = sim.now;
    const reply = yield* this.forward(state, service, server, process);
    this.gaps.timeouts.get(request)?.(sim.now - startNs);
    if (!("reader" in reply)) return own(reply, router.name);
    this.logAccess(request, reply.status, router.name, server);
    const cookie: Header[] =
      service.cookie === "" ? [] : [["Set-Cookie", `${service.cookie}=${cookieOf(server)}; Path=/`]];
    return clientResponse(process, request, reply, [...state.responseHeaders, ...cookie]);
  }

  /** Returns the response of the first middleware that ends the request, or null. */
  private applyMiddlewares(
    state: RequestState,
    entry: EntryPoint,
    router: Pick<Router, "name" | "middlewares">,
  ): PlainAnswer | null {
    const enter = (name: string): Tree | undefined => {
      this.gaps.enter(`http.middlewares.${name}`, state.request);
      return this.dynamic.middlewares.get(name);
    };
    const shared = entry.middlewares.map((one) => qualified(one, router.name.split("@")[1]));
    for (const middleware of [...shared, ...router.middlewares]) {
      const answer = applyMiddleware(state, enter(middleware)!, (one) =>
        enter(qualified(one, middleware.split("@")[1])),
      );
      if (answer !== null) return answer;
    }
    return null;
  }

  private recordUnrouted(request: HttpRequest, { machine }: Process, reason: string): void {
    this.gaps.enter(UNROUTED, request);
    const target = hostOf(request) + request.startLine[1];
    machine.refusals.add(request.sk, { program: "Traefik", kind: "unrouted", target, reason });
    // The router may come from one of them.
    for (const provider of this.unsupportedProviders)
      noteOpaque(request.sk.ns, `the provider ${provider} of traefik`, "it has no routers");
  }

  private *forward(
    state: RequestState,
    { name, passesHost, transport }: Service,
    server: string,
    process: Process,
  ): Coroutine<UpstreamReply | PlainAnswer> {
    const isSecure = server.startsWith("https:");
    const [, authority, host, port = isSecure ? "443" : "80"] = /^\w+:\/\/((\[.*?\]|[^:/]+)(?::(\d+))?)/.exec(
      server,
    ) ?? ["", server, server];
    let addrs: readonly number[] = [];
    try {
      addrs = yield* getAddrInfo(process, bareHost(host));
      const [addr, ...fallbacks] = addrs;
      const { request } = state;
      const named = (passesHost ? headerOf(request.headers, "host") : undefined) ?? authority;
      const text = this.requestText(state, named);
      const isRepeatable = /^(?:GET|HEAD|OPTIONS|TRACE)$/.test(request.startLine[0]);
      const tls = isSecure ? this.tls.towards(host, this.dynamic.transports.get(transport ?? "")) : undefined;
      const sent = { addr, fallbacks, port: Number(port), tls, text, isRepeatable, client: request.sk };
      return yield* requestUpstream(process, sent, this.upstream);
    } catch (error) {
      if (!(error instanceof UpstreamError || error instanceof ResolveError)) throw error;
      const status = error instanceof UpstreamError ? statusOf(error) : 502;
      if (error instanceof UpstreamError && status !== CLIENT_CLOSED) {
        const problem = error.problem(this.upstream, TIMEOUT_NAMES);
        const servers = [{ addr: addrs[0], port: Number(port), problem }];
        process.machine.backendFailures.add(state.request.sk, { program: "Traefik", pool: name, servers });
      }
      return {
        status,
        body: status === CLIENT_CLOSED ? "Client Closed Request" : STATUS_TEXTS[status],
        headers: [],
      };
    }
  }

  /** Formats the upstream request with headers in Go's order. */
  private requestText({ request, target, headers }: RequestState, host: string): string {
    const { startLine, body, framing } = request;
    const asked = headerOf(request.headers, "host") ?? "";
    const agent = headerOf(headers, "user-agent") ?? "";
    const isUpgrade = /upgrade/i.test(headerOf(headers, "connection") ?? "");
    let sent = headers.filter(([name]) => {
      const lower = name.toLowerCase();
      const isOwn = ["host", "user-agent", "content-length"].includes(lower);
      return !isOwn && (!HOP_BY_HOP.includes(lower) || (isUpgrade && /^(?:connection|upgrade)$/.test(lower)));
    });
    if (isUpgrade) sent = setHeader(sent, "Connection", "Upgrade");
    const earlier = sent.filter(([name]) => name.toLowerCase() === "x-forwarded-for");
    const chain = [...earlier.map(([, value]) => value), clientText(request)];
    const isWebSocket = isUpgrade && headerOf(headers, "upgrade")?.toLowerCase() === "websocket";
    const proto =
      headerOf(sent, "x-forwarded-proto") ??
      schemeOf(request.sk).replace("http", isWebSocket ? "ws" : "http");
    sent = setHeader(sent, "X-Forwarded-For", chain.join(", "));
    sent = setHeader(sent, "X-Forwarded-Server", this.hostname);
    for (const [name, value] of [
      ["X-Forwarded-Host", asked],
      ["X-Forwarded-Port", /:(\d+)$/.exec(asked)?.[1] ?? (/^(?:https|wss)$/.test(proto) ? "443" : "80")],
      ["X-Forwarded-Proto", proto],
      ["X-Real-Ip", clientText(request)],
    ])
      sent = setHeader(sent, name, headerOf(sent, name) ?? value);
    const hasLength = framing !== "chunked" && (body !== "" || /^(?:POST|PUT|PATCH)$/.test(startLine[0]));
    const asksForGzip =
      startLine[0] !== "HEAD" &&
      (headerOf(headers, "accept-encoding") ?? headerOf(headers, "range")) === undefined;
    return (
      formatHead(`${startLine[0]} ${target} HTTP/1.1`, [
        ["Host", host],
        ["User-Agent", agent],
        ["Transfer-Encoding", framing === "chunked" ? framing : ""],
        ["Content-Length", hasLength ? String(body.length) : ""],
        ...sorted(sent),
        ["Accept-Encoding", asksForGzip ? "gzip" : ""],
      ]) + (framing === "chunked" ? encodeChunked(body) : body)
    );
  }
}

const sorted = (headers: readonly Header[]): Header[] =>
  headers
    .map(([name, value]): Header => [canonical(name), value])
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));

const dateOf = (process: Process): Header => [
  "Date",
  formatRfc1123(wallTimeAt(process.machine.kernel.sim.now)),
];

/** Formats a response head in the request's version. `isOpen` is true if the connection stays open. */
function responseHead(
  { startLine }: HttpRequest,
  status: string,
  headers: readonly Header[],
  isOpen: boolean,
): string {
  if (startLine[2] === "HTTP/1.1")
    return formatHead(`HTTP/1.1 ${status}`, [...headers, ["Connection", isOpen ? "" : "close"]]);
  return formatHead(`HTTP/1.0 ${status}`, [...headers, ["Connection", isOpen ? "keep-alive" : ""]]);
}

function ownReply(process: Process, request: HttpRequest, { status, body, headers }: PlainAnswer): HttpReply {
  const isHead = request.startLine[0] === "HEAD";
  const all: Header[] = [...sorted(headers), dateOf(process), ["Content-Length", String(body.length)]];
  const head = responseHead(request, `${status} ${STATUS_TEXTS[status] ?? ""}`, all, request.keepAlive);
  return { head, body: isHead ? "" : body };
}

function clientResponse(
  process: Process,
  request: HttpRequest,
  reply: UpstreamReply,
  extra: readonly Header[],
): HttpReply {
  const isSwitch = reply.status === SWITCHING_PROTOCOLS;
  let headers = reply.headers.filter(([name]) => isSwitch || !HOP_BY_HOP.includes(name.toLowerCase()));
  for (const [name, value] of extra) headers = setHeader(headers, name, value);
  const hasLength = typeof reply.reader.framing === "number";
  const isChunked = !hasLength && request.startLine[2] === "HTTP/1.1";
  const date = isSwitch || headerOf(headers, "date") !== undefined ? [] : [dateOf(process)];
  const all: Header[] = [...sorted(headers), ...date, ["Transfer-Encoding", isChunked ? "chunked" : ""]];
  const isOpen = isSwitch || (request.keepAlive && (hasLength || isChunked));
  return { head: responseHead(request, reply.statusText, all, isOpen), upstream: reply };
}
