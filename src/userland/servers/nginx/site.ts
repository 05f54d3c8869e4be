/**
 * nginx's request phases: server selection, rewrites, location, access and content
 * (ngx_http_core_run_phases).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatRfc1123, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { type HttpHead, headerOf } from "../../../host/http/http-message.ts";
import type { HttpHandler, HttpReply } from "../../../host/http/http-server.ts";
import type { Ends } from "../../../host/http/proxy-protocol.ts";
import { LOAD_HEADER } from "../../../host/observer.ts";
import { type Coroutine, type Process, work } from "../../../host/process.ts";
import { tlsOf } from "../../../host/tls/session.ts";
import { notePlaceholderResponse } from "../placeholder-response.ts";
import { realRemedy } from "../replaceable.ts";
import { isAllowed } from "./client-address.ts";
import { Exchange, hostOf, type ServerInfo, targetOf } from "./exchange.ts";
import type { Gaps } from "./gaps.ts";
import { findLocation, findServer, groupsOf, lacksSlash, type ServerBlock } from "./locations.ts";
import { type Log, proxyPass, requestDetails } from "./proxy-pass.ts";
import {
  builtInPage,
  idleNsOf,
  NO_CERTIFICATE,
  PLAIN_TO_HTTPS,
  redirect,
  returnReply,
  textReply,
  withStatus,
} from "./response.ts";
import { isRedirect, runRewrites } from "./rewrite.ts";
import { lifetimeOf, nearest, own, type Scope, settingOf, sizeOf, timeOf } from "./scope.ts";
import { requiresClientCertificate } from "./ssl.ts";
import { staticReply } from "./static-files.ts";
import { isBlocking } from "./support.ts";
import type { Directive } from "./syntax.ts";
import type { Upstreams } from "./upstreams.ts";
import { expandVariables } from "./variables.ts";

/** CPU time per request, excluding the upstream's. */
const REQUEST_NS = 60_000;
/** Maximum number of location searches per request. */
const MAX_CYCLES = 10;
/** The default of client_body_timeout and send_timeout. */
const TRANSFER_NS = 60 * SEC;

/** State shared by all server blocks. */
export interface NginxContext extends ServerInfo {
  readonly upstreams: Upstreams;
  readonly gaps: Gaps;
  readonly log: Log;
  logAccess(exchange: Exchange): void;
  /** Returns the stand-in response for a document root that contains no files. */
  standIn(client: Ends, process: Process, request: string): string;
}

/** The servers that listen on one address and port. */
export interface Site {
  readonly servers: readonly ServerBlock[];
  readonly defaultServer: ServerBlock;
  /** True if the port uses TLS. */
  readonly isSecure: boolean;
}

export function nginxSite(site: Site, context: NginxContext): HttpHandler {
  const { scope } = site.defaultServer;
  const version = settingOf(scope, "server_tokens", "on") === "off" ? "nginx" : `nginx/${context.version}`;
  const page = `<html>\r\n<head><title>400 Bad Request</title></head>\r\n<body>\r\n<center><h1>400 Bad Request</h1></center>\r\n<hr><center>${version}</center>\r\n</body>\r\n</html>\r\n`;
  const scopeOf = (head: HttpHead): Scope => {
    const server = findServer(site.servers, site.defaultServer, hostOf(head));
    return findLocation(server.locations, targetOf(head).uri)?.location.scope ?? server.scope;
  };
  return {
    reject: (_, { machine }) =>
      `HTTP/1.1 400 Bad Request\r\nServer: ${version}\r\nDate: ${formatRfc1123(wallTimeAt(machine.kernel.sim.now))}\r\nContent-Type: text/html\r\nContent-Length: ${page.length}\r\nConnection: close\r\n\r\n${page}`,
    bodyLimit: (head) => sizeOf(scopeOf(head), "client_max_body_size", "1m") || Infinity,
    headerNs: timeOf(scope, "client_header_timeout", "60"),
    bodyNs: TRANSFER_NS,
    sendNs: TRANSFER_NS,
    idleNs: idleNsOf(scope),
    isLast(count, ageNs, head) {
      const { maxRequests, maxAgeNs } = lifetimeOf(scopeOf(head));
      return count >= maxRequests || ageNs > maxAgeNs;
    },
    *handle(request, process) {
      yield* work(REQUEST_NS);
      const exchange = new Exchange(request, process, scope, context);
      const server = findServer(site.servers, site.defaultServer, exchange.host);
      exchange.enter(server.scope);
      exchange.serverName = server.names[0];
      for (const [name, text] of Object.entries(groupsOf(server, exchange.host)))
        exchange.variables.set(name, text);
      const reply = yield* new RequestPhases(server, exchange, context).run(site.isSecure);
      context.logAccess(exchange);
      return { idleNs: idleNsOf(exchange.scope), ...reply };
    },
  };
}

class RequestPhases {
  private readonly server: ServerBlock;
  private readonly exchange: Exchange;
  private readonly context: NginxContext;
  private cycles = 0;
  private hasFailed = false;
  private location: Scope;

  constructor(server: ServerBlock, exchange: Exchange, context: NginxContext) {
    this.server = server;
    this.exchange = exchange;
    this.context = context;
    this.location = server.scope;
  }

  *run(isSecure: boolean): Coroutine<HttpReply> {
    const { exchange, context } = this;
    if (isSecure && tlsOf(exchange.request.sk) === null) {
      const reply = yield* this.fail(PLAIN_TO_HTTPS);
      if (exchange.status === 400) exchange.process.machine.pki.failures.add(exchange.request.sk, "plain");
      return reply;
    }
    if (isSecure && requiresClientCertificate(this.server.scope)) return yield* this.fail(NO_CERTIFICATE);
    const first = runRewrites(this.server.scope, exchange, context.files, true);
    if (first.kind === "respond") context.gaps.enter(exchange.scope, { exchange, isAnswered: true });
    return first.kind === "respond" ? returnReply(exchange, first.status, first.text) : yield* this.locate();
  }

  /** Finds the location for the current URI and processes it. */
  private *locate(): Coroutine<HttpReply> {
    const { server, exchange, context } = this;
    if (++this.cycles > MAX_CYCLES) {
      context.log("error", `rewrite or internal redirection cycle while processing "${exchange.uri}"`);
      return builtInPage(exchange, 500);
    }
    if (lacksSlash(server.locations, exchange.uri)) return redirect(exchange, 301, `${exchange.uri}/`);
    const found = findLocation(server.locations, exchange.uri);
    exchange.prefix = found?.location.kind === "~" ? "" : (found?.location.text ?? "");
    if (found?.match != null) {
      exchange.captures = found.match;
      for (const [name, text] of Object.entries(found.match.groups ?? {})) exchange.variables.set(name, text);
    }
    return yield* this.within(found?.location.scope ?? server.scope);
  }

  private *within(scope: Scope): Coroutine<HttpReply> {
    const { exchange, context, server } = this;
    exchange.enter(scope);
    this.location = scope;
    if (exchange.request.isTooLarge && !this.hasFailed) return yield* this.fail(413);
    const outcome =
      scope === server.scope
        ? { kind: "continue" as const }
        : runRewrites(scope, exchange, context.files, false);
    context.gaps.enter(exchange.scope, { exchange, isAnswered: outcome.kind !== "continue" });
    if (outcome.kind === "restart") return yield* this.locate();
    if (outcome.kind === "respond")
      return isRedirect(outcome.status) || outcome.text !== null || outcome.status < 300
        ? returnReply(exchange, outcome.status, outcome.text)
        : yield* this.fail(outcome.status);
    const unsupported = this.unsupportedDirective();
    if (unsupported !== undefined) {
      const what = `${unsupported.name} of nginx (${unsupported.at})`;
      const body = notePlaceholderResponse(exchange.request.sk.ns, "nginx", what);
      exchange.process.machine.kernel.notes.add(`for ${unsupported.name}, ${realRemedy("nginx")}`);
      return textReply(exchange, 501, body, "text/plain");
    }
    if (isAllowed(exchange.scope, exchange.request.client.daddr)) return yield* this.content();
    this.context.log("error", `access forbidden by rule, ${requestDetails(exchange, "")}`);
    return yield* this.fail(403);
  }

  /**
   * Returns an unsupported directive that determines this request's outcome. An inner `off` overrides an
   * outer block.
   */
  private unsupportedDirective(): Directive | undefined {
    const { scope } = this.exchange;
    for (let at: Scope | null = scope; at !== null; at = at.up)
      for (const one of at.directives)
        if (isBlocking(one.name) && one.args[0] !== "off" && nearest(scope, one.name).includes(one))
          return one;
    return undefined;
  }

  private *content(): Coroutine<HttpReply> {
    const { exchange, context } = this;
    const { scope } = exchange;
    const [tries] = own(scope, "try_files");
    if (tries !== undefined) {
      const next = this.tryFiles(tries.args);
      if (next !== null) return yield* this.goTo(next, 404);
    }
    // An `if` block without its own `proxy_pass` inherits that of its location.
    const pass = [scope, this.location].flatMap((at) => own(at, "proxy_pass"))[0];
    const reply: HttpReply | number =
      pass !== undefined
        ? yield* proxyPass(exchange, pass.args[0], context.upstreams, context.log)
        : own(scope, "stub_status").length > 0
          ? textReply(exchange, 200, "Active connections: 1 \n", "text/plain")
          : staticReply(exchange, this.location, context);
    const hasServerFailed =
      typeof reply === "number" || exchange.upstreams.some(({ status }) => status >= 500);
    if (pass !== undefined && hasServerFailed) context.gaps.enter(scope, { exchange, hasServerFailed });
    return typeof reply === "number" ? yield* this.fail(reply) : reply;
  }

  /**
   * Implements `try_files`. Sets the URI to the first existing file and returns null, or returns the fallback
   * target.
   */
  private tryFiles(args: readonly string[]): string | null {
    const { exchange, context } = this;
    const root = expandVariables(settingOf(exchange.scope, "root", "html"), exchange);
    for (const arg of args.slice(0, -1)) {
      const name = expandVariables(arg, exchange);
      const exists = name.endsWith("/")
        ? context.files.glob(`${root}${name}*`).length > 0
        : context.files.read(root + name) !== null;
      if (!exists) continue;
      exchange.uri = name;
      return null;
    }
    return expandVariables(args.at(-1)!, exchange);
  }

  /** Redirects internally to `=404`, `@name` or a URI. */
  private *goTo(target: string, status: number): Coroutine<HttpReply> {
    const { exchange, server } = this;
    if (target.startsWith("=")) return yield* this.fail(Number(target.slice(1)));
    if (target.startsWith("@")) {
      const named = server.locations.find(({ kind, text }) => kind === "@" && text === target);
      if (named === undefined || ++this.cycles > MAX_CYCLES) return builtInPage(exchange, 500);
      exchange.prefix = "";
      return yield* this.within(named.scope);
    }
    const [path, ...args] = target.split("?");
    if (path === exchange.uri && this.cycles > 1) return builtInPage(exchange, status);
    exchange.uri = path;
    exchange.isRewritten = true;
    exchange.args = args.join("?");
    return yield* this.locate();
  }

  /** Responds through `error_page CODE… [=[CODE]] TARGET`, or with the built-in page. */
  private *fail(status: number): Coroutine<HttpReply> {
    const { exchange } = this;
    const rule = nearest(exchange.scope, "error_page").find(({ args }) =>
      args.slice(0, -1).includes(String(status)),
    );
    if (rule === undefined || this.hasFailed) return builtInPage(exchange, status);
    this.hasFailed = true;
    const changed = rule.args.find((arg) => arg.startsWith("="));
    const target = expandVariables(rule.args.at(-1)!, exchange);
    if (/^https?:/.test(target))
      return redirect(
        exchange,
        isRedirect(Number(changed?.slice(1))) ? Number(changed!.slice(1)) : 302,
        target,
      );
    const reply = yield* this.goTo(target, status);
    const keepsStatus = changed === "=" || (changed === undefined && target.startsWith("@"));
    const shown = keepsStatus ? reply : withStatus(exchange, reply, Number(changed?.slice(1) ?? status));
    if (status >= 500 && exchange.status < 300 && reply.upstream === undefined) {
      const request = Number.parseInt(headerOf(exchange.request.headers, LOAD_HEADER) ?? "", 10);
      exchange.process.machine.observer?.hidError?.(request, status);
    }
    return shown;
  }
}
