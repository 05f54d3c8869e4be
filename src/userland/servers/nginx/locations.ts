/** Selects the server and location for a request (ngx_http_core_module.c, ngx_http_request.c). */
import { inner, own, type Scope } from "./scope.ts";
import { type Directive, emerg } from "./syntax.ts";
import { nameScore, regex } from "./variables.ts";

export interface Location {
  readonly kind: "=" | "^~" | "~" | "@" | "";
  readonly text: string;
  /** Set for `~` and `~*` locations. */
  readonly pattern: RegExp | null;
  readonly scope: Scope;
  readonly inner: readonly Location[];
}

function locationsOf(scope: Scope): Location[] {
  const seen = new Set<string>();
  return own(scope, "location").map((directive) => {
    const { args, at } = directive;
    const joined = /^(=|\^~|~\*|~)([\s\S]+)$/.exec(args[0]);
    const [modifier, text] = args.length > 1 ? args : joined === null ? ["", args[0]] : joined.slice(1);
    const isPattern = modifier === "~" || modifier === "~*";
    if (!["", "=", "^~", "~", "~*"].includes(modifier))
      throw emerg(`invalid location modifier "${modifier}"`, at);
    const key = `${modifier === "^~" ? "" : modifier} ${text}`;
    if (!isPattern && seen.has(key)) throw emerg(`duplicate location "${text}"`, at);
    seen.add(key);
    const within = inner(scope, directive);
    return {
      kind: isPattern ? "~" : modifier === "" && text.startsWith("@") ? "@" : (modifier as "" | "=" | "^~"),
      text,
      pattern: isPattern ? regex(text, modifier === "~*", at) : null,
      scope: within,
      inner: locationsOf(within),
    };
  });
}

export interface FoundLocation {
  readonly location: Location;
  /** The match of a regex location. */
  readonly match: RegExpExecArray | null;
}

/** Returns the location for a URI, or null. */
export function findLocation(locations: readonly Location[], uri: string): FoundLocation | null {
  const exact = locations.find(({ kind, text }) => kind === "=" && text === uri);
  if (exact !== undefined) return { location: exact, match: null };
  let best: Location | null = null;
  for (const location of locations) {
    const { kind, text } = location;
    if ((kind === "" || kind === "^~") && uri.startsWith(text) && text.length >= (best?.text.length ?? 0))
      best = location;
  }
  const deeper = best === null ? null : findLocation(best.inner, uri);
  if (deeper !== null && (deeper.match !== null || deeper.location.kind === "=")) return deeper;
  if (best?.kind !== "^~")
    for (const location of locations) {
      const match = location.pattern?.exec(uri);
      if (match != null) return { ...(findLocation(location.inner, uri) ?? { location }), match };
    }
  return deeper ?? (best === null ? null : { location: best, match: null });
}

/** Reports whether a URI such as `/api` must be redirected because a location `/api/` has `proxy_pass`. */
export const lacksSlash = (locations: readonly Location[], uri: string): boolean =>
  !locations.some(({ kind, text }) => kind !== "~" && text === uri) &&
  locations.some(
    ({ kind, text, scope }) => kind !== "~" && text === `${uri}/` && own(scope, "proxy_pass").length > 0,
  );

export interface ServerBlock {
  readonly scope: Scope;
  readonly names: readonly string[];
  readonly locations: readonly Location[];
}

/** Returns the server whose name best matches the host, or the default server. */
export function findServer(
  servers: readonly ServerBlock[],
  defaultServer: ServerBlock,
  host: string,
): ServerBlock {
  let best = defaultServer;
  let bestScore = 0;
  for (const server of servers)
    for (const name of server.names) {
      const score = nameScore(name, host);
      if (score > bestScore) [best, bestScore] = [server, score];
    }
  return best;
}

/** Returns the named captures of the server's regex name for the host. */
export function groupsOf({ names }: ServerBlock, host: string): Readonly<Record<string, string>> {
  const patterns = names.filter((name) => name.startsWith("~")).map((name) => regex(name.slice(1), true, ""));
  return patterns.map((pattern) => pattern.exec(host)?.groups).find((groups) => groups !== undefined) ?? {};
}

export const serverOf = (http: Scope, directive: Directive): ServerBlock => {
  const scope = inner(http, directive);
  const names = own(scope, "server_name").flatMap(({ args }) => args);
  return { scope, names: names.length === 0 ? [""] : names, locations: locationsOf(scope) };
};
