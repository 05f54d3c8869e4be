/** Request variables (http/ngx_http_variables.c), and the `map` and `geo` tables that derive further ones. */

import { EPOCH_SECONDS, formatRfc3339, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { parseIp, parseIpPrefix } from "../../../engine/wire/ip-address.ts";
import { logTime } from "../../../host/container/access-log.ts";
import { formatSocketIp, inNetwork } from "../../../host/host-text.ts";
import { headerOf } from "../../../host/http/http-message.ts";
import { CIPHER_SUITE, schemeOf, tlsOf } from "../../../host/tls/session.ts";
import { compilePattern } from "../pattern.ts";
import type { Exchange, Tables } from "./exchange.ts";
import { settingOf } from "./scope.ts";
import { type Directive, emerg } from "./syntax.ts";

/** A capture has one digit, so `$1_a` is `$1` and text. */
const VARIABLE = /\$(?:\{(\w+)\}|([1-9]|\w+))/g;
const SEC = 1e9;

const seconds = (ns: number): string => (ns / SEC).toFixed(3);

const now = ({ process }: Exchange): number => process.machine.kernel.sim.now;
const header = ({ request }: Exchange, name: string): string => headerOf(request.headers, name) ?? "";

function forwardedFor(exchange: Exchange): string {
  const before = header(exchange, "x-forwarded-for");
  return `${before === "" ? "" : `${before}, `}${formatSocketIp(exchange.request.client, exchange.request.client.daddr)}`;
}

const ifSecure =
  (value: string) =>
  ({ request }: Exchange): string =>
    tlsOf(request.sk) === null ? "" : value;

const documentRoot = ({ scope }: Exchange): string => settingOf(scope, "root", "html");

const VALUES: Readonly<Record<string, (exchange: Exchange) => string>> = {
  args: ({ args }) => args,
  body_bytes_sent: ({ bytes }) => String(bytes),
  bytes_sent: ({ bytes }) => String(bytes),
  connection: ({ process }) => String(process.pid),
  content_length: (exchange) => header(exchange, "content-length"),
  content_type: (exchange) => header(exchange, "content-type"),
  binary_remote_addr: ({ request }) => formatSocketIp(request.client, request.client.daddr),
  document_root: documentRoot,
  document_uri: ({ uri }) => uri,
  fastcgi_path_info: () => "",
  fastcgi_script_name: ({ uri }) => uri,
  host: ({ host }) => host,
  hostname: ({ info: around }) => around.hostname,
  http2: () => "",
  http3: () => "",
  https: ifSecure("on"),
  is_args: ({ args }) => (args === "" ? "" : "?"),
  limit_rate: () => "",
  msec: (exchange) => (EPOCH_SECONDS + now(exchange) / SEC).toFixed(3),
  nginx_version: ({ info: around }) => around.version,
  pid: ({ process }) => String(process.pid),
  pipe: () => ".",
  proxy_add_x_forwarded_for: forwardedFor,
  proxy_host: ({ proxyHost }) => proxyHost,
  proxy_port: ({ proxyHost }) => /:(\d+)$/.exec(proxyHost)?.[1] ?? "80",
  proxy_protocol_addr: ({ request: { proxied } }) =>
    proxied === null ? "" : formatSocketIp(proxied, proxied.daddr),
  proxy_protocol_port: ({ request }) => String(request.proxied?.dport ?? ""),
  proxy_protocol_server_addr: ({ request: { proxied } }) =>
    proxied === null ? "" : formatSocketIp(proxied, proxied.saddr),
  proxy_protocol_server_port: ({ request }) => String(request.proxied?.sport ?? ""),
  realip_remote_addr: ({ peer }) => formatSocketIp(peer, peer.daddr),
  realip_remote_port: ({ peer }) => String(peer.dport),
  realpath_root: documentRoot,
  query_string: ({ args }) => args,
  remote_addr: ({ request }) => formatSocketIp(request.client, request.client.daddr),
  remote_port: ({ request }) => String(request.client.dport || ""),
  remote_user: () => "",
  request: ({ request }) => request.startLine.join(" ").trimEnd(),
  request_body: ({ request }) => request.body,
  request_filename: ({ uri }) => uri,
  request_id: ({ process, startNs }) => (process.pid * 2 ** 32 + startNs).toString(16).padStart(32, "0"),
  request_length: ({ request }) => String(request.body.length),
  request_method: ({ request }) => request.startLine[0],
  request_time: (exchange) => seconds(now(exchange) - exchange.startNs),
  request_uri: ({ request }) => request.startLine[1],
  scheme: ({ request }) => schemeOf(request.sk),
  ssl_cipher: ifSecure(CIPHER_SUITE),
  ssl_client_verify: ifSecure("NONE"),
  ssl_protocol: ifSecure("TLSv1.3"),
  ssl_server_name: ({ request }) => tlsOf(request.sk)?.serverName ?? "",
  server_addr: ({ request }) => formatSocketIp(request.client, request.client.saddr),
  server_name: ({ serverName }) => serverName,
  server_port: ({ request }) => String(request.client.sport),
  server_protocol: ({ request }) => request.startLine[2],
  status: ({ status }) => String(status),
  time_iso8601: (exchange) => `${formatRfc3339(wallTimeAt(now(exchange))).slice(0, 19)}+00:00`,
  time_local: (exchange) => logTime(now(exchange)),
  upstream_addr: ({ upstreams }) => upstreams.map(({ addr }) => addr).join(", "),
  upstream_cache_status: () => "",
  upstream_response_time: (exchange) =>
    exchange.upstreams.length === 0 ? "" : seconds(now(exchange) - exchange.startNs),
  upstream_status: ({ upstreams }) => upstreams.map(({ status }) => status).join(", "),
  uri: ({ uri }) => uri,
};

/** Variable families whose suffix names a header, argument, cookie or capture. */
const FAMILIES: readonly (readonly [RegExp, (exchange: Exchange, name: string) => string])[] = [
  [/^http_/, (exchange, name) => header(exchange, name.replaceAll("_", "-"))],
  [/^arg_/, ({ args }, name) => new RegExp(`(?:^|&)${name}=([^&]*)`, "i").exec(args)?.[1] ?? ""],
  [
    /^cookie_/,
    (exchange, name) =>
      header(exchange, "cookie")
        .split(/; */)
        .find((one) => one.startsWith(`${name}=`))
        ?.slice(name.length + 1) ?? "",
  ],
  [/^(?:sent_http|upstream_http|upstream_cookie|ssl)_/, () => ""],
  // Only logs use these statistics, and show them as `-`.
  [
    /^(?:upstream_(?:connect_time|header_time|response_length|bytes_(?:sent|received))|connection_(?:requests|time)|gzip_ratio|request_completion|limit_(?:req|conn)_status)$/,
    () => "",
  ],
  [/^\d$/, ({ captures }, name) => captures[Number(name)] ?? ""],
];

function variableOf(exchange: Exchange, name: string): string {
  const set = exchange.variables.get(name) ?? exchange.info.tables.get(name)?.(exchange);
  if (set !== undefined) return set;
  // nginx ignores the case of a name.
  if (name !== name.toLowerCase()) return variableOf(exchange, name.toLowerCase());
  const known = Object.hasOwn(VALUES, name) ? VALUES[name] : undefined;
  if (known !== undefined) return known(exchange);
  const family = FAMILIES.find(([pattern]) => pattern.test(name));
  return family?.[1](exchange, /^\d$/.test(name) ? name : name.replace(family[0], "")) ?? "";
}

/** Expands the variables in `text`, passing each value through `format`. */
export const expandVariables = (
  text: string,
  exchange: Exchange,
  format = (value: string): string => value,
): string =>
  text.includes("$")
    ? text.replace(VARIABLE, (_, braced?: string, bare?: string) =>
        format(variableOf(exchange, braced ?? bare!)),
      )
    : text;

export interface UnknownVariable {
  readonly variable: string;
  readonly directive: Directive;
}

const isModelled = (name: string): boolean =>
  Object.hasOwn(VALUES, name) || FAMILIES.some(([pattern]) => pattern.test(name));

/** All further variables of the HTTP modules of nginx 1.22 to 1.31. */
const UNMODELLED =
  /^(?:(?:ancient|modern)_browser|msie|connections_(?:active|reading|waiting|writing)|date_(?:gmt|local)|invalid_referer|(?:is_)?request_port|proxy_add_via|request_body_file|secure_link(?:_expires)?|slice_range|tcpinfo_(?:rcv_space|rtt|rttvar|snd_cwnd)|uid_(?:got|reset|set)|upstream_cache_(?:etag|last_modified)|(?:geoip|(?:grpc|proxy)_internal|proxy_protocol_tlv|(?:sent|upstream)_trailer)_\w+)$/i;

/** Directives that are known to expand variables. In others, such as `server_name`, a `$` can be plain text. */
const EXPANDS =
  /^(?:return|rewrite|set|if|map|try_files|root|alias|error_page|add_header|log_format|access_log|(?:proxy|fastcgi|uwsgi|grpc)_(?:pass|set_header|param))$/;

export const isOwnVariable = (name: string): boolean => UNMODELLED.test(name);

/** Reports whether nginx without further modules is certain not to start with a use. */
export const isRefused = ({ variable, directive }: UnknownVariable): boolean =>
  !isOwnVariable(variable) && EXPANDS.test(directive.name);

/** Returns the uses of variables that are not modelled. `named` are those that the configuration defines. */
export const unknownVariables = (
  directives: readonly Directive[],
  named: ReadonlySet<string>,
): UnknownVariable[] =>
  directives.flatMap((directive) => {
    const { name, args, block } = directive;
    const own = (name === "location" || name === "rewrite" ? args.slice(1) : args)
      .flatMap((text) => (/^~|\$$/.test(text) ? [] : [...text.matchAll(VARIABLE)]))
      .map(([, braced, bare]) => braced ?? bare)
      .filter((one) => !named.has(one) && !named.has(one.toLowerCase()) && !isModelled(one.toLowerCase()))
      .map((variable) => ({ variable, directive }));
    const inner = block === null || name === "types" ? [] : unknownVariables(block, named);
    // The rows of a table are no directives.
    return [
      ...own,
      ...(/^(?:map|geo|split_clients)$/.test(name) ? inner.map((one) => ({ ...one, directive })) : inner),
    ];
  });

/** Compiles `~text` or `~*text`. Returns null for a literal string. */
export function patternOf(text: string): RegExp | null {
  const found = /^~(\*?)\s*([\s\S]*)$/.exec(text);
  return found === null ? null : regex(found[2], found[1] === "*", "");
}

/** Reports whether PCRE is certain to reject a pattern: it starts with a repetition, or its brackets do not match. */
function isMalformed(text: string): boolean {
  if (/\\Q|\(\?(?:#|\w*x)/.test(text)) return false;
  const rest = text.replace(/\\.|\[\^?\]?(?:\\.|\[:\w+:\]|[^\]\\])*\]/gs, "x");
  return /^[*+?]|\[/.test(rest) || rest.split("(").length !== rest.split(")").length;
}

/** Compiles a PCRE pattern. Throws nginx's error if it is invalid, or NotModelledError if only JavaScript rejects it. */
export function regex(text: string, ignoreCase: boolean, at: string): RegExp {
  const source = text.replace(/^\(\?i\)/, "").replaceAll("(?P<", "(?<");
  try {
    return compilePattern("nginx", source, ignoreCase || text.startsWith("(?i)") ? "i" : "");
  } catch (error) {
    throw isMalformed(text) ? emerg(`pcre2_compile() failed: syntax error in "${text}"`, at) : error;
  }
}

const plainName = (name: string): string => name.replace(/^\$/, "");

/** Scores how well a server name matches a host. The highest score wins, and 0 is no match. */
export function nameScore(name: string, host: string): number {
  const lower = name.toLowerCase();
  if (lower === host) return 1e6;
  if (lower.startsWith("*.") && host.endsWith(lower.slice(1))) return 1e5 + lower.length;
  if (lower.startsWith(".") && `.${host}`.endsWith(lower)) return 1e5 + lower.length;
  if (lower.endsWith(".*") && host.startsWith(lower.slice(0, -1))) return 1e4 + lower.length;
  return name.startsWith("~") && regex(name.slice(1), true, "").test(host) ? 1 : 0;
}

/**
 * Compiles the rows of `map SOURCE $NAME { KEY VALUE; … }` (ngx_http_map_module.c). The result returns the unexpanded value
 * for a key, and the match if a pattern selected it.
 */
export function mapLookup({ block }: Directive): (key: string) => { value: string; found?: RegExpExecArray } {
  const rows = (block ?? []).filter(({ name }) => !["hostnames", "volatile", "include"].includes(name));
  const otherwise = rows.find(({ name }) => name === "default")?.args[0] ?? "";
  const patterns = rows.map(({ name, args }) => ({ pattern: patternOf(name), value: args[0] ?? "" }));
  const wildcards = block?.some(({ name }) => name === "hostnames")
    ? rows.filter(({ name }) => name[0] !== "~")
    : [];
  return (key) => {
    const lower = key.toLowerCase();
    const exact = rows.find(
      ({ name }) => name !== "default" && name.replace(/^\\/, "").toLowerCase() === lower,
    );
    const best =
      exact ??
      wildcards
        .filter(({ name }) => nameScore(name, lower) > 0)
        .sort((a, b) => nameScore(b.name, lower) - nameScore(a.name, lower))[0];
    if (best !== undefined) return { value: best.args[0] ?? "" };
    for (const { pattern, value } of patterns) {
      const found = pattern?.exec(key);
      if (found != null) return { value, found };
    }
    return { value: otherwise };
  };
}

function mapTable(directive: Directive): (exchange: Exchange) => string {
  const lookUp = mapLookup(directive);
  return (exchange) => {
    const { value, found } = lookUp(expandVariables(directive.args[0], exchange));
    exchange.captures = found ?? exchange.captures;
    for (const [name, text] of Object.entries(found?.groups ?? {})) exchange.variables.set(name, text);
    return expandVariables(value, exchange);
  };
}

/**
 * Implements `geo [$ADDRESS] $NAME { NETWORK VALUE; … }` (ngx_http_geo_module.c). The longest prefix wins.
 */
function geoTable({ args, block }: Directive): (exchange: Exchange) => string {
  const source = args.length > 1 ? args[0] : "$remote_addr";
  const rows = (block ?? []).flatMap(({ name, args: [value = ""] }) => {
    const cidr = parseIpPrefix(name);
    return cidr === null ? [] : [{ name, prefixLen: cidr.prefixLen, value }];
  });
  rows.sort((a, b) => b.prefixLen - a.prefixLen);
  const otherwise = block?.find(({ name }) => name === "default")?.args[0] ?? "";
  return (exchange) => {
    const addr = parseIp(expandVariables(source, exchange)) ?? 0;
    const found = rows.find((row) => inNetwork(row.name, addr));
    return found?.value ?? otherwise;
  };
}

export function tablesOf(http: readonly Directive[]): Tables {
  const tables = new Map<string, (exchange: Exchange) => string>();
  for (const directive of http) {
    const name = plainName(directive.args.at(-1) ?? "");
    if (directive.name === "map") tables.set(name, mapTable(directive));
    if (directive.name === "geo") tables.set(name, geoTable(directive));
  }
  return tables;
}

/** Returns the variables that `set`, tables and named captures define. */
export function definedVariables(directives: readonly Directive[]): string[] {
  return directives.flatMap(({ name, args, block }) => [
    ...(name === "set" || name === "auth_request_set" ? [plainName(args[0])] : []),
    ...(["map", "geo", "split_clients"].includes(name) ? [plainName(args.at(-1) ?? "")] : []),
    ...[name, ...args].flatMap((text) =>
      [...text.matchAll(/\(\?P?[<'](\w+)[>']/g)].map(([, group]) => group),
    ),
    ...definedVariables(block ?? []),
  ]);
}
