/** Traefik's middlewares, which process a request between its router and its service (pkg/middlewares). */

import { asciiText } from "../../../host/ascii.ts";
import { type Header, headerOf } from "../../../host/http/http-message.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import { schemeOf } from "../../../host/tls/session.ts";
import { fromBase64 } from "../../../util/base64.ts";
import { notePlaceholderResponse } from "../placeholder-response.ts";
import { goRegExp, isFrom } from "./rule.ts";
import { entriesAt, isOn, listAt, type Tree, textAt } from "./tree.ts";

/** A request as the middlewares modify it. */
export interface RequestState {
  readonly request: HttpRequest;
  /** Path and query. */
  target: string;
  headers: Header[];
  /** Response headers to set. An empty value removes the header. */
  readonly responseHeaders: Header[];
}

export interface PlainAnswer {
  readonly status: number;
  readonly body: string;
  readonly headers: readonly Header[];
}

type Step = (state: RequestState, config: Tree) => PlainAnswer | null;

export const STATUS_TEXTS: Readonly<Record<number, string>> = {
  200: "OK",
  301: "Moved Permanently",
  302: "Found",
  307: "Temporary Redirect",
  308: "Permanent Redirect",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  418: "I'm a teapot",
  499: "status code 499",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
};

function redirect({ request }: RequestState, location: string, isPermanent: boolean): PlainAnswer {
  const isGet = request.startLine[0] === "GET";
  const status = isPermanent ? (isGet ? 301 : 308) : isGet ? 302 : 307;
  return { status, body: STATUS_TEXTS[status], headers: [["Location", location]] };
}

export function setHeader(headers: readonly Header[], name: string, value: string): Header[] {
  const others = headers.filter(([own]) => own.toLowerCase() !== name.toLowerCase());
  return value === "" ? others : [...others, [name, value]];
}

const hostWithPort = ({ request }: RequestState): string => headerOf(request.headers, "host") ?? "";

/** Redirects to another scheme, including the port unless it is the default. Returns null if the URL stays the same. */
export function toScheme(
  state: RequestState,
  scheme: string,
  port: string,
  isPermanent: boolean,
): PlainAnswer | null {
  const usual = { https: "443", http: "80" }[scheme];
  const suffix = port === "" || port === usual ? "" : `:${port}`;
  const host = hostWithPort(state).replace(/:\d+$/, "");
  const current =
    headerOf(state.headers, "x-forwarded-proto")?.replace(/^ws/, "http") ?? schemeOf(state.request.sk);
  if (current === scheme && hostWithPort(state).replace(new RegExp(`:${usual}$`), "") === host + suffix)
    return null;
  return redirect(state, `${scheme}://${host}${suffix}${state.request.startLine[1]}`, isPermanent);
}

function strip(state: RequestState, prefix: string | undefined): null {
  if (prefix === undefined || prefix === "") return null;
  const rest = state.target.slice(prefix.length);
  state.target = rest.startsWith("/") ? rest : `/${rest}`;
  state.headers = setHeader(state.headers, "X-Forwarded-Prefix", prefix);
  return null;
}

const template = (text: string): string => text.replace(/\$\{(\d+)\}/g, "$$$1");

const STEPS: Readonly<Record<string, Step>> = {
  addprefix: (state, config) => {
    state.target = textAt(config, "prefix") + state.target;
    return null;
  },
  stripprefix: (state, config) =>
    strip(
      state,
      listAt(config, "prefixes").find((prefix) => state.target.startsWith(prefix)),
    ),
  stripprefixregex: (state, config) =>
    strip(
      state,
      listAt(config, "regex")
        .map((text) => goRegExp(text).exec(state.target))
        .find((found) => found?.index === 0)?.[0],
    ),
  replacepath: (state, config) => {
    const [path, ...query] = state.target.split("?");
    state.headers = setHeader(state.headers, "X-Replaced-Path", path);
    state.target = [textAt(config, "path"), ...query].join("?");
    return null;
  },
  replacepathregex: (state, config) => {
    const [path, ...query] = state.target.split("?");
    const changed = path.replace(goRegExp(textAt(config, "regex")), template(textAt(config, "replacement")));
    if (changed !== path) state.headers = setHeader(state.headers, "X-Replaced-Path", path);
    state.target = [changed, ...query].join("?");
    return null;
  },
  redirectscheme: (state, config) =>
    toScheme(state, textAt(config, "scheme"), textAt(config, "port"), isOn(textAt(config, "permanent"))),
  redirectregex: (state, config) => {
    const url = `${schemeOf(state.request.sk)}://${hostWithPort(state)}${state.request.startLine[1]}`;
    const location = url.replace(goRegExp(textAt(config, "regex")), template(textAt(config, "replacement")));
    return location === url ? null : redirect(state, location, isOn(textAt(config, "permanent")));
  },
  headers: (state, config) => {
    for (const [name, value] of entriesAt(config, "customrequestheaders"))
      state.headers = setHeader(state.headers, canonical(name), String(value));
    for (const [name, value] of entriesAt(config, "customresponseheaders"))
      state.responseHeaders.push([canonical(name), String(value)]);
    return null;
  },
  ipallowlist: (state, config) =>
    isFrom(listAt(config, "sourcerange"))(state.request.client.daddr)
      ? null
      : { status: 403, body: "Forbidden", headers: [] },
  basicauth: (state, config) => {
    const given = /^Basic (.+)$/i.exec(headerOf(state.request.headers, "authorization") ?? "")?.[1];
    const user = asciiText(fromBase64(given ?? "") ?? new Uint8Array()).split(":")[0];
    if (listAt(config, "users").some((one) => one.startsWith(`${user}:`) && user !== ""))
      return notModelled(state, "basicAuth with a password");
    const realm = textAt(config, "realm") || "traefik";
    return {
      status: 401,
      body: "401 Unauthorized\n",
      headers: [
        ["Content-Type", "text/plain"],
        ["Www-Authenticate", `Basic realm="${realm}"`],
      ],
    };
  },
};
/** Alternative middleware names. */
const ALIASES: Readonly<Record<string, string>> = { ipwhitelist: "ipallowlist" };

/** Middlewares that are not modelled and let requests pass. */
const INERT = new Set([
  "compress",
  "retry",
  "ratelimit",
  "inflightreq",
  "buffering",
  "circuitbreaker",
  "contenttype",
  "grpcweb",
  "passtlsclientcert",
]);

/** Answers a request whose real answer is unknown, which leaves the lab's verdicts undecided. */
export function notModelled({ request }: RequestState, what: string): PlainAnswer {
  return {
    status: 501,
    body: notePlaceholderResponse(request.sk.ns, "traefik", `${what} of traefik`),
    headers: [["Content-Type", "text/plain"]],
  };
}

/** Returns Go's canonical form of a header name. */
export const canonical = (name: string): string =>
  name
    .toLowerCase()
    .replace(/(^|-)([a-z])/g, (_, dash: string, letter: string) => dash + letter.toUpperCase());

/**
 * Applies a middleware. Returns a response if that ends the request, or null. `find` looks up the members of
 * a chain.
 */
export function applyMiddleware(
  state: RequestState,
  middleware: Tree,
  find: (name: string) => Tree | undefined,
): PlainAnswer | null {
  for (const [kind, config] of entriesAt(middleware)) {
    if (kind === "chain") {
      for (const name of listAt(config, "middlewares")) {
        const next = find(name);
        const answer = next === undefined ? null : applyMiddleware(state, next, find);
        if (answer !== null) return answer;
      }
      continue;
    }
    const step = STEPS[ALIASES[kind] ?? kind];
    if (step === undefined && !INERT.has(kind)) return notModelled(state, kind);
    const answer = step?.(state, config) ?? null;
    if (answer !== null) return answer;
  }
  return null;
}
