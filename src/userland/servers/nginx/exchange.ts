/** The state of a request while nginx processes it (ngx_http_request_t). */

import { type HttpHead, headerOf } from "../../../host/http/http-message.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import type { Ends } from "../../../host/http/proxy-protocol.ts";
import type { Process } from "../../../host/process.ts";
import { realClient } from "./client-address.ts";
import { type Scope, settingOf } from "./scope.ts";
import type { ConfigFiles } from "./syntax.ts";

/** Variables defined by `map` and `geo`. */
export type Tables = ReadonlyMap<string, (exchange: Exchange) => string>;

export interface ServerInfo {
  readonly hostname: string;
  readonly files: ConfigFiles;
  readonly tables: Tables;
  /** The version in the Server header. */
  readonly version: string;
}

export class Exchange {
  /** The request. Its client is the one that the realip module has determined so far. */
  request: HttpRequest;
  /** The other end of the connection. */
  readonly peer: Ends;
  readonly process: Process;
  readonly info: ServerInfo;
  readonly startNs: number;
  /** The innermost block that applies to the request. */
  scope: Scope;
  serverName = "";
  /** The decoded path, without the query string. */
  uri: string;
  args: string;
  /** True if a rewrite has changed the request URI. */
  isRewritten = false;
  /** The matched location's prefix, without its modifier. */
  prefix = "";
  captures: readonly string[] = [];
  readonly variables = new Map<string, string>();
  readonly upstreams: { readonly addr: string; readonly status: number }[] = [];
  proxyHost = "";
  status = 0;
  bytes = 0;

  constructor(request: HttpRequest, process: Process, scope: Scope, info: ServerInfo) {
    const allowsUnderscores = settingOf(scope, "underscores_in_headers", "off") === "on";
    const headers = request.headers.filter(([name]) =>
      (allowsUnderscores ? /^[\w-]+$/ : /^[a-z\d-]+$/i).test(name),
    );
    this.request = { ...request, headers };
    this.peer = request.client;
    this.process = process;
    this.scope = scope;
    this.info = info;
    this.startNs = process.machine.kernel.sim.now;
    const { uri, args } = targetOf(request);
    this.uri = uri;
    this.args = args;
  }

  /** Enters a server or location, whose `set_real_ip_from` may replace the client. */
  enter(scope: Scope): void {
    const { request, peer } = this;
    this.scope = scope;
    if (request.client === peer)
      this.request = { ...request, client: realClient(scope, peer, request.proxied, request.headers) };
  }

  /** The Host header without its port, or else the server name. */
  get host(): string {
    return hostOf(this.request) || this.serverName;
  }
}

/** Returns the Host header without its port, or "". */
export const hostOf = ({ headers }: HttpHead): string =>
  (headerOf(headers, "host") ?? "").replace(/:\d+$/, "").toLowerCase();

/** Returns the decoded path and the query string of a request. */
export function targetOf({ startLine }: HttpHead): { uri: string; args: string } {
  const target = startLine[1].replace(/^https?:\/\/[^/]*/, "");
  const mark = target.indexOf("?");
  if (mark < 0) return { uri: normalizePath(target), args: "" };
  return { uri: normalizePath(target.slice(0, mark)), args: target.slice(mark + 1) };
}

/** Decodes a path, merges slashes, and resolves `.` and `..` (ngx_http_parse_complex_uri). */
function normalizePath(text: string): string {
  if (text[0] === "/" && !/%|\/[./]/.test(text)) return text;
  const decoded = text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  const parts: string[] = [];
  const segments = decoded.split("/").slice(1);
  segments.forEach((part, i) => {
    const isLast = i === segments.length - 1;
    if (part === "..") parts.pop();
    else if (part !== "." && (part !== "" || isLast)) parts.push(part);
    if (isLast && (part === "." || part === "..")) parts.push("");
  });
  return `/${parts.join("/")}`;
}

/** Percent-encodes a path for a request line (ngx_escape_uri). */
export const escapedPath = (uri: string): string =>
  uri.replace(
    /[^!$&'()*+,\-./0-9:;=@A-Z_a-z~[\]|]/g,
    (letter) => `%${letter.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
