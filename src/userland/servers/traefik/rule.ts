/**
 * Router rules such as `Host(`a.test`) && (PathPrefix(`/api`) || !Method(`GET`))`, in the syntax of each version
 * (pkg/muxer/http, pkg/rules).
 */

import { RE2JS, RE2JSSyntaxException } from "re2js";
import { formatIp, parseIpPrefix } from "../../../engine/wire/ip-address.ts";
import { inNetwork } from "../../../host/host-text.ts";
import { headerOf } from "../../../host/http/http-message.ts";
import type { HttpRequest } from "../../../host/http/http-server.ts";
import { unlessThrown } from "../../../util/unless-thrown.ts";
import { keyValue } from "../../command/key-value.ts";
import { compilePattern } from "../pattern.ts";

export type Test<T = HttpRequest> = (request: T) => boolean;

export type RuleSyntax = "v2" | "v3";

/** An invalid rule. */
export class RuleError extends Error {}

/** Reports whether an error comes from an invalid rule or regular expression. */
export const isInvalid = (error: unknown): error is Error => error instanceof RuleError;

export const hostOf = ({ headers }: HttpRequest): string =>
  (headerOf(headers, "host") ?? "").replace(/:\d+$/, "").replace(/\.$/, "").toLowerCase();
export const pathOf = ({ startLine }: HttpRequest): string => decodeURI(startLine[1].split("?")[0]);

const queryOf = ({ startLine }: HttpRequest) => (startLine[1].split("?")[1] ?? "").split("&").map(keyValue);

/** Compiles a Go regular expression. Throws RuleError if it is invalid, or NotModelledError if only JavaScript rejects it. */
export function goRegExp(text: string): RegExp {
  const unsupported = /(?<!\\)\(\?<?[=!]/.exec(text)?.[0];
  if (unsupported !== undefined)
    throw new RuleError(`error parsing regexp: invalid or unsupported Perl syntax: \`${unsupported}\``);
  const [, flags = "", source] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(text)!;
  try {
    return compilePattern("Traefik", source.replaceAll("(?P<", "(?<"), flags);
  } catch (error) {
    // Only Go's own dialect can decide that Traefik rejects it.
    if (unlessThrown(RE2JSSyntaxException, () => RE2JS.compile(text))) throw error;
    throw new RuleError(`error parsing regexp: \`${text}\``);
  }
}

/** Returns the pattern of a version 2 template. `{name:pattern}` has its own, and `{name}` matches `segment`. */
const templateOf = (text: string, segment: string): string =>
  text
    .split(/(\{[^{}]*(?:\{[^{}]*\}[^{}]*)*\})/)
    .map((part, i) =>
      i % 2 === 0
        ? part.replace(/[.*+?^$()|[\]\\]/g, "\\$&")
        : `(?:${part.includes(":") ? part.slice(part.indexOf(":") + 1, -1) : segment})`,
    )
    .join("");

const hostTemplate = (text: string): RegExp => goRegExp(`(?i)^${templateOf(text, "[^.]+")}$`);

function checkedPath(path: string): string {
  if (!path.startsWith("/")) throw new RuleError(`path "${path}" does not start with a '/'`);
  return path;
}

/** Throws RuleError if an address or a range is invalid. */
export function checkedRanges(ranges: readonly string[]): readonly string[] {
  const invalid = ranges.find((text) => parseIpPrefix(text) === null);
  if (invalid !== undefined) throw new RuleError(`invalid CIDR address: ${invalid}`);
  return ranges;
}

/** Returns a test for whether an int32 address is in one of the ranges. */
export const isFrom =
  (ranges: readonly string[]): ((client: number) => boolean) =>
  (client) =>
    ranges.some((text) => inNetwork(text, client));

type Matcher<T = HttpRequest> = (args: readonly string[]) => Test<T>;
type Matchers<T = HttpRequest> = Readonly<Record<string, Matcher<T>>>;

/** Matches if one of the arguments does. */
const anyOf =
  <T>(matcher: Matcher<T>): Matcher<T> =>
  (args) => {
    const tests = args.map((arg) => matcher([arg]));
    return (request) => tests.some((test) => test(request));
  };

/** Matches if each pair of a name and a value does. */
const allPairs =
  (matcher: Matcher): Matcher =>
  (args) => {
    if (args.length % 2 !== 0)
      throw new RuleError(`number of parameters must be multiple of 2, got [${args.join(" ")}]`);
    const tests = args.flatMap((name, i) => (i % 2 === 0 ? matcher([name, args[i + 1]]) : []));
    return (request) => tests.every((test) => test(request));
  };

const taking =
  <T>(counts: readonly number[], matcher: Matcher<T>): Matcher<T> =>
  (args) => {
    if (counts.includes(args.length)) return matcher(args);
    throw new RuleError(
      `unexpected number of parameters; got ${args.length}, expected one of [${counts.join(" ")}]`,
    );
  };

type Comparison = (wanted: string) => Test<string>;

const equals: Comparison = (wanted) => (text) => text === wanted;
const fits = (pattern: RegExp): Test<string> => pattern.test.bind(pattern);
const matches: Comparison = (wanted) => fits(goRegExp(wanted));

/** Compares a part of the request with the only argument. */
const comparing =
  <T>(partOf: (request: T) => string, compare: Comparison): Matcher<T> =>
  ([wanted]) => {
    const test = compare(wanted);
    return (request) => test(partOf(request));
  };

const header =
  (compare: Comparison): Matcher =>
  ([name, wanted]) => {
    const test = compare(wanted);
    return ({ headers }) =>
      headers.some(([own, value]) => own.toLowerCase() === name.toLowerCase() && test(value));
  };

const query =
  (compare: Comparison): Matcher =>
  ([name, wanted = ""]) => {
    const test = compare(wanted);
    return (request) => queryOf(request).some(([own, value = ""]) => own === name && test(value));
  };

const host = comparing(hostOf, (name) => {
  if (/\P{ASCII}/u.test(name))
    throw new RuleError(`invalid value "${name}", non-ASCII characters are not allowed`);
  return equals(name.toLowerCase().replace(/\.$/, ""));
});
const method = comparing(
  ({ startLine }: HttpRequest) => startLine[0],
  (name) => equals(name.toUpperCase()),
);
const clientIp: Matcher = (args) => {
  const test = isFrom(checkedRanges(args));
  return ({ client }) => test(client.daddr);
};
const pathTemplates = (end: "$" | ""): Matcher =>
  anyOf(comparing(pathOf, (text) => matches(`^${templateOf(checkedPath(text), "[^/]+")}${end}`)));

const MATCHERS: Readonly<Record<RuleSyntax, Matchers>> = {
  v2: {
    Host: anyOf(host),
    HostHeader: anyOf(host),
    HostRegexp: anyOf(comparing(hostOf, (text) => fits(hostTemplate(text)))),
    Path: pathTemplates("$"),
    PathPrefix: pathTemplates(""),
    Method: anyOf(method),
    Headers: allPairs(header(equals)),
    HeadersRegexp: allPairs(header(matches)),
    Query: (args) =>
      allPairs(query((text) => matches(text === "" ? "" : `^${templateOf(text, ".*")}$`)))(
        args.flatMap((arg) => arg.split(/=(.*)/, 2)),
      ),
    ClientIP: clientIp,
  },
  v3: {
    Host: taking([1], host),
    HostRegexp: taking([1], comparing(hostOf, matches)),
    Path: taking(
      [1],
      comparing(pathOf, (text) => equals(checkedPath(text))),
    ),
    PathPrefix: taking(
      [1],
      comparing(pathOf, (text) => {
        const prefix = checkedPath(text);
        return (path) => path.startsWith(prefix);
      }),
    ),
    PathRegexp: taking([1], comparing(pathOf, matches)),
    Method: taking([1], method),
    Header: taking([2], header(equals)),
    HeaderRegexp: taking([2], header(matches)),
    Query: taking([1, 2], query(equals)),
    QueryRegexp: taking([1, 2], query(matches)),
    ClientIP: taking([1], clientIp),
  },
};

const V1_MATCHERS: Matchers = {
  ...MATCHERS.v2,
  PathStrip: MATCHERS.v2.Path,
  PathPrefixStrip: MATCHERS.v2.PathPrefix,
};

/** A matcher can be written as `PathPrefix`, `pathprefix`, `PATHPREFIX` or `Pathprefix`. */
const spellingsOf = (name: string): string[] => [
  name,
  name.toLowerCase(),
  name.toUpperCase(),
  name[0] + name.slice(1).toLowerCase(),
];

const TOKEN = /\s+|(&&|\|\||!|\(|\)|,)|([A-Za-z]\w*)|`([^`]*)`|"((?:[^"\\]|\\.)*)"/y;

class RuleParser<T> {
  private readonly matchers: Matchers<T>;
  private readonly tokens: { readonly mark?: string; readonly name?: string; readonly text?: string }[] = [];
  private at = 0;

  constructor(rule: string, matchers: Matchers<T>) {
    this.matchers = matchers;
    TOKEN.lastIndex = 0;
    while (TOKEN.lastIndex < rule.length) {
      const start = TOKEN.lastIndex;
      const found = TOKEN.exec(rule);
      if (found === null) throw new RuleError(`${start + 1}: illegal character`);
      const [, mark, name, tick, quoted] = found;
      if (mark !== undefined) this.tokens.push({ mark });
      else if (name !== undefined) this.tokens.push({ name });
      else if (tick !== undefined || quoted !== undefined) this.tokens.push({ text: tick ?? quoted });
    }
  }

  parse(): Test<T> {
    const test = this.parseOr();
    if (this.at < this.tokens.length) throw new RuleError("unexpected token");
    return test;
  }

  private accept(mark: string): boolean {
    if (this.tokens[this.at]?.mark !== mark) return false;
    this.at++;
    return true;
  }

  private parseOr(): Test<T> {
    const tests = [this.parseAnd()];
    while (this.accept("||")) tests.push(this.parseAnd());
    return (request) => tests.some((test) => test(request));
  }

  private parseAnd(): Test<T> {
    const tests = [this.parseTerm()];
    while (this.accept("&&")) tests.push(this.parseTerm());
    return (request) => tests.every((test) => test(request));
  }

  private parseTerm(): Test<T> {
    if (this.accept("!")) {
      const test = this.parseTerm();
      return (request) => !test(request);
    }
    if (this.accept("(")) {
      const test = this.parseOr();
      if (!this.accept(")")) throw new RuleError("expected ')'");
      return test;
    }
    const name = this.tokens[this.at++]?.name ?? "";
    const known = Object.keys(this.matchers).find((one) => spellingsOf(one).includes(name));
    if (known === undefined) throw new RuleError(`unsupported function: ${name}`);
    const args = this.parseArguments();
    if (args.length === 0 || args.includes("")) throw new RuleError(`empty args for matcher ${known}`);
    try {
      return this.matchers[known](args);
    } catch (error) {
      if (!isInvalid(error)) throw error;
      throw new RuleError(`error while adding rule ${known}: ${error.message}`);
    }
  }

  private parseArguments(): string[] {
    const args: string[] = [];
    if (!this.accept("(")) throw new RuleError("expected '('");
    while (!this.accept(")")) {
      const text = this.tokens[this.at++]?.text;
      if (text === undefined) throw new RuleError("expected operand");
      args.push(text);
      if (!this.accept(",") && this.tokens[this.at]?.mark !== ")")
        throw new RuleError("missing ',' in argument list");
    }
    return args;
  }
}

/** Parses a rule or throws RuleError. */
export const ruleOf = (text: string, syntax: RuleSyntax): Test =>
  new RuleParser(text, MATCHERS[syntax]).parse();

/** Reports whether a rule has the lists, placeholders or matchers that only version 2 has. */
export const isV2Rule = (text: string): boolean =>
  /\b(?:(?:Host|Path|Method|ClientIP)\w*\(\s*[`"][^`"]*[`"]\s*,|Headers\w*\(|HostHeader\(|Query\(\s*[`"]\w+=)|\{[a-z_]\w*[:}]/i.test(
    text,
  );

/** What the rule of a TCP router sees of a connection. */
export interface TcpClient {
  readonly addr: number;
  readonly serverName: string;
  readonly protocols: readonly string[];
}

const serverNameOf = ({ serverName }: TcpClient): string => serverName;
const hostSni = comparing(serverNameOf, (name) => (name === "*" ? () => true : equals(name.toLowerCase())));
const peerIp: Matcher<TcpClient> = (args) => {
  const test = isFrom(checkedRanges(args));
  return ({ addr }) => test(addr);
};
const alpn: Matcher<TcpClient> =
  (args) =>
  ({ protocols }) =>
    args.some((arg) => protocols.includes(arg));

const TCP_MATCHERS: Readonly<Record<RuleSyntax, Matchers<TcpClient>>> = {
  v2: {
    HostSNI: anyOf(hostSni),
    HostSNIRegexp: anyOf(comparing(serverNameOf, (text) => fits(hostTemplate(text)))),
    ClientIP: peerIp,
    ALPN: alpn,
  },
  v3: {
    HostSNI: taking([1], hostSni),
    HostSNIRegexp: taking([1], comparing(serverNameOf, matches)),
    ClientIP: taking([1], peerIp),
    ALPN: taking([1], alpn),
  },
};

/** Parses the rule of a TCP router or throws RuleError. */
export const tcpRuleOf = (text: string, syntax: RuleSyntax): Test<TcpClient> =>
  new RuleParser(text, TCP_MATCHERS[syntax]).parse();

/** Returns the names in the `Host` and `HostSNI` matchers of a rule, in the syntax of any version. */
export const hostsIn = (rule: string): string[] =>
  [...rule.toLowerCase().matchAll(/(?<!\{)\bhost(?:sni)?\s*[(:]([^);]*)/g)].flatMap(
    ([, list]) => list.match(/[\w.-]+/g) ?? [],
  );

/** Parses a version 1 rule such as `Host:a.test,b.test;PathPrefixStrip:/api`. All parts must match. */
export function oldRuleOf(text: string): Test {
  const tests = text.split(";").map((part) => {
    const [name] = part.trim().split(":", 1);
    const [, matcher] =
      Object.entries(V1_MATCHERS).find(([one]) => one.toLowerCase() === name.trim().toLowerCase()) ?? [];
    if (matcher === undefined) throw new RuleError(`unsupported function: ${name}`);
    return matcher(
      part
        .trim()
        .slice(name.length + 1)
        .split(",")
        .map((arg) => arg.trim()),
    );
  });
  return (request) => tests.every((test) => test(request));
}

export const clientText = ({ client }: HttpRequest): string => formatIp(client.daddr);
