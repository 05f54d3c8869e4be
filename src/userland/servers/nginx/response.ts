/**
 * Responses that nginx generates itself: its header order and its error pages
 * (ngx_http_header_filter_module.c, ngx_http_special_response.c).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatRfc1123, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { DEFAULT_PORTS, formatHead, type Header } from "../../../host/http/http-message.ts";
import type { HttpReply } from "../../../host/http/http-server.ts";
import { schemeOf } from "../../../host/tls/session.ts";
import type { Exchange } from "./exchange.ts";
import { isRedirect } from "./rewrite.ts";
import { nearest, type Scope, settingOf, timeNs, timeOf } from "./scope.ts";
import { expandVariables } from "./variables.ts";

const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  201: "Created",
  202: "Accepted",
  204: "No Content",
  206: "Partial Content",
  301: "Moved Permanently",
  302: "Moved Temporarily",
  303: "See Other",
  304: "Not Modified",
  307: "Temporary Redirect",
  308: "Permanent Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Not Allowed",
  408: "Request Time-out",
  412: "Precondition Failed",
  413: "Request Entity Too Large",
  416: "Requested Range Not Satisfiable",
  429: "Too Many Requests",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Temporarily Unavailable",
  504: "Gateway Time-out",
};
/** Error page titles that differ from the reason phrase. */
const TITLES: Readonly<Record<number, string>> = { 302: "Found", 401: "Authorization Required" };
/** Status codes for which `add_header` applies without `always`. */
const ADD_HEADER_STATUSES: readonly number[] = [200, 201, 204, 206, 301, 302, 303, 304, 307, 308];

/** The statuses that only appear in the log: `return 444`, and a client that has given up. Nothing is sent. */
const NO_RESPONSE = 444;
export const CLIENT_CLOSED = 499;
/** The statuses that only `error_page` sees. The client gets 400. */
export const NO_CERTIFICATE = 496;
export const PLAIN_TO_HTTPS = 497;
const TLS_PROBLEMS: Readonly<Record<number, string>> = {
  [NO_CERTIFICATE]: "No required SSL certificate was sent",
  [PLAIN_TO_HTTPS]: "The plain HTTP request was sent to HTTPS port",
};

/** Returns how long a connection may be idle after a request in that scope. 0 closes it. */
export const idleNsOf = (scope: Scope): number => timeOf(scope, "keepalive_timeout", "75");

export const statusText = (status: number): string => `${status} ${REASONS[status] ?? ""}`;

export const serverToken = (exchange: Exchange): string =>
  settingOf(exchange.scope, "server_tokens", "on") === "off" ? "nginx" : `nginx/${exchange.info.version}`;

const addedHeaders = ({ scope }: Exchange, status: number): readonly (readonly string[])[] =>
  nearest(scope, "add_header")
    .map(({ args }) => args)
    .filter(([, , always]) => always === "always" || ADD_HEADER_STATUSES.includes(status));

export interface Contents {
  readonly type: string;
  /** Null if unknown, in which case the body is chunked or, in HTTP/1.0, ends with the connection. */
  readonly length: number | null;
  /** Value of Last-Modified. */
  readonly modified?: string;
  /** Headers that follow nginx's standard ones. */
  readonly more?: readonly Header[];
  /** Headers that follow all others. */
  readonly last?: readonly Header[];
  /** Value of Location for a redirect that nginx generates within this server. */
  readonly location?: string;
}

/** Formats a response head. `status` includes the reason phrase. */
export function headOf(
  exchange: Exchange,
  status: string,
  { type, length, modified = "", more = [], last = [], location: place = "" }: Contents,
): string {
  const now = wallTimeAt(exchange.process.machine.kernel.sim.now);
  const { request, scope } = exchange;
  const isChunked = length === null && request.startLine[2] === "HTTP/1.1";
  const isOpen = request.keepAlive && idleNsOf(scope) > 0 && (length !== null || isChunked);
  const announced = nearest(scope, "keepalive_timeout").at(-1)?.args[1];
  const code = Number.parseInt(status, 10);
  exchange.status = code;
  const isSwitch = code === 101;
  return formatHead(`HTTP/1.1 ${status}`, [
    ["Server", serverToken(exchange)],
    ["Date", formatRfc1123(now)],
    ["Content-Type", type],
    ["Content-Length", length === null || isSwitch || code === 204 || code === 304 ? "" : String(length)],
    ["Last-Modified", modified],
    ["Location", place],
    ["Transfer-Encoding", isChunked ? "chunked" : ""],
    ["Connection", isSwitch ? "upgrade" : isOpen ? "keep-alive" : "close"],
    ["Keep-Alive", isOpen && announced !== undefined ? `timeout=${timeNs(announced) / SEC}` : ""],
    ...more,
    ...addedHeaders(exchange, code).map(([name, value]): Header => [name, expandVariables(value, exchange)]),
    ...last,
  ]);
}

export function textReply(
  exchange: Exchange,
  status: number,
  body: string,
  type: string,
  more: Omit<Contents, "type" | "length"> = {},
): HttpReply {
  const isHead = exchange.request.startLine[0] === "HEAD";
  exchange.bytes = isHead ? 0 : body.length;
  const head = headOf(exchange, statusText(status), { type, length: body.length, ...more });
  return { head, body: isHead ? "" : body };
}

/** Returns the built-in page for a status. */
export function builtInPage(
  exchange: Exchange,
  status: number,
  more: Omit<Contents, "type" | "length"> = {},
): HttpReply {
  if (status === NO_RESPONSE || status === CLIENT_CLOSED) {
    exchange.status = status;
    return { head: "" };
  }
  if (status < 300) return textReply(exchange, status, "", "", more);
  const problem = TLS_PROBLEMS[status];
  if (problem !== undefined) {
    exchange.request = { ...exchange.request, keepAlive: false };
    const text = `<html>\r\n<head><title>400 ${problem}</title></head>\r\n<body>\r\n<center><h1>400 Bad Request</h1></center>\r\n<center>${problem}</center>\r\n<hr><center>${serverToken(exchange)}</center>\r\n</body>\r\n</html>\r\n`;
    return textReply(exchange, 400, text, "text/html");
  }
  const title = `${status} ${TITLES[status] ?? REASONS[status] ?? ""}`;
  const page = `<html>\r\n<head><title>${title}</title></head>\r\n<body>\r\n<center><h1>${title}</h1></center>\r\n<hr><center>${serverToken(exchange)}</center>\r\n</body>\r\n</html>\r\n`;
  return REASONS[status] === undefined
    ? textReply(exchange, status, "", "", more)
    : textReply(exchange, status, page, "text/html", more);
}

/** Makes a target that starts with a slash absolute (absolute_redirect). */
export function absolute({ request, scope, host }: Exchange, location: string): string {
  if (!location.startsWith("/") || settingOf(scope, "absolute_redirect", "on") === "off") return location;
  const { sport } = request.client;
  const scheme = schemeOf(request.sk);
  const port =
    sport === DEFAULT_PORTS[scheme] || settingOf(scope, "port_in_redirect", "on") === "off"
      ? ""
      : `:${sport}`;
  return `${scheme}://${host}${port}${location}`;
}

export function redirect(exchange: Exchange, status: number, target: string): HttpReply {
  const location = absolute(exchange, target);
  return builtInPage(
    exchange,
    status,
    location === target ? { more: [["Location", location]] } : { location },
  );
}

/** Returns the response of a `return` directive. */
export function returnReply(exchange: Exchange, status: number, text: string | null): HttpReply {
  if (isRedirect(status) && text !== null) return redirect(exchange, status, text);
  if (text === null) return builtInPage(exchange, status);
  return textReply(exchange, status, text, settingOf(exchange.scope, "default_type", "text/plain"));
}

/** Returns `reply` with a different status. */
export function withStatus(exchange: Exchange, reply: HttpReply, status: number): HttpReply {
  exchange.status = status;
  return { ...reply, head: reply.head.replace(/^(HTTP\S+) [^\r]*/, `$1 ${statusText(status)}`) };
}
