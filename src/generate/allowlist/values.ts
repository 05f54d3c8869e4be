/** The allowed values that all formats share: addresses, ports, URLs, headers and certificates. */
import { certificatesIn } from "../../host/tls/trust.ts";
import { URL_PARAMETER } from "../../lab/declared/settings.ts";
import type { Placeholders } from "./placeholders.ts";

/** Returns a pattern for one of the names, which are patterns separated by white space. It ignores case. */
export const anyOf = (names: string): RegExp =>
  new RegExp(`^(?:${names.trim().split(/\s+/).join("|")})$`, "i");

export const SWITCH = anyOf("true false on off yes no 0 1");
/** A short count, or a size or duration with its unit. */
export const QUANTITY = /^(?:\d{1,3}|\d{1,5}(?:\.\d+)?(?:[smhdkgKMG]|ms|r\/[sm]))$/;
export const ADDRESS =
  /^(?:(?:\d{1,3}(?:\.\d{1,3}){3}|localhost|\[[\da-f:]+\]|::1?)(?:[:/]\d{1,5})?|:\d{1,5})$/;
export const FILE_PATH = /^\.{0,2}(?:\/[a-z\d_.*-]*)+$/;
const ENDPOINT = /^(?:[a-z]+:\/\/)?(?:[a-z\d_.*-]*|\[[\da-f:]+\])(?::\d{1,5})?$/;

const NUMERIC_SETTING = /(?:port(?:_number)?|keepalives?(?:[_-][a-z]+)?|^-p)$/i;
const ENDPOINT_SETTING = /(?:^|[_.-])(?:host(?:name)?|addr(?:ess(?:es)?)?|bind|listen)$/i;

/** Replaces each variable with its default, or with a digit, which fits both a port and a name. */
export const shapeOf = (text: string): string =>
  text.replace(
    /\$\$?(?:\{\w+(?::?-([^}]*)|:?\?[^}]*)?\}|\(\w+\)|[A-Z_][A-Z_\d]*)/g,
    (_, given) => given ?? "2",
  );

/** Filters an option or variable of a program that a stand-in replaces. Only its sockets matter. */
export function allowedSetting(name: string, value: string, state: Placeholders): string {
  if (state.isNeverExpanded(value)) return state.hide(value);
  // `-p` also takes passwords, whose `$` may start a name in lower case.
  const shape = shapeOf(name === "-p" ? value : value.replace(/\$\$?[a-z]\w*/g, "2"));
  const isAllowed =
    SWITCH.test(value) ||
    ADDRESS.test(shape) ||
    (NUMERIC_SETTING.test(name) && /^\d{1,5}$/.test(shape)) ||
    (ENDPOINT_SETTING.test(name) && ENDPOINT.test(shape));
  return isAllowed ? state.keep(value) : state.hideLiteral(value);
}

/** A password can contain an unescaped slash, and the address of a database can lack a scheme. */
const USER_INFO = /(?<=:\/\/)(?:[^\s/:]*:(?!\d+\/)\S+|[^\s/]+)(?=@)|^[\w.-]+:[^\s/]+(?=@)/g;
/** If the `@` may be part of a parameter's value, the apparent host is the rest of that value. */
const USER_AND_HOST = new RegExp(`(${USER_INFO.source})(@[^\\s&"'\`]*)`, "g");
const URL_PATH = /(?<=(?::\/\/|@)[\w.-]{1,253}(?::\d{1,5})?\/)(?:\$\{\w+\}|[^\s?}`"'])+/g;
/** Another segment of a URL may be a token, as in a webhook. */
const PLAIN_SEGMENT = /^(?:[a-z._-]{0,20}|[a-z]{1,8}\d{1,2}|\d{3}\.html)$|[$(*%]/;

/** Keeps text that routes requests, without the credentials, tokens and query values of its URLs. */
export function allowedRoute(text: string, state: Placeholders): string {
  if (!text.includes("://")) state.route(text.replace(/\?.*/s, "").replace(USER_INFO, ""));
  const segment = (one: string): string =>
    PLAIN_SEGMENT.test(one) || state.routedSegments.has(one) ? one : state.hide(one);
  const parameter = (one: string): string =>
    /^(?:\$[a-z_\d]+|%\[.*)$/.test(one) || SWITCH.test(one) ? one : state.hide(one);
  const allowed = text
    .replace(USER_AND_HOST, (all, user, host) =>
      URL_PARAMETER.test(user)
        ? state.hide(all)
        : state.hide(user) + host.replace(USER_INFO, (other: string) => state.hide(other)),
    )
    .replace(URL_PATH, (path) => path.split("/").map(segment).join("/"))
    .replace(/(?<=[?&][\w.-]{1,64}=)(?:\$\{[^}]*\}|[^\s&"'`()}])+/g, parameter);
  return state.keep(state.sent(text, allowed));
}

/** The headers that proxies and clients act on. */
export const ROUTING_HEADER = anyOf(`host connection upgrade keep-alive location forwarded origin user-agent
  x-forwarded-(?:for|host|port|prefix|proto|scheme|server|ssl) x-real-ip accept(?:-encoding)? content-(?:type|length)
  transfer-encoding cache-control strict-transport-security x-frame-options access-control-[a-z-]+ [a-z-]+-policy
  x-content-type-options x-xss-protection x-robots-tag alt-svc expires pragma server vary`);

export function allowedHeader(name: string, value: string, state: Placeholders): string {
  if (ROUTING_HEADER.test(name)) return allowedRoute(value, state);
  return SWITCH.test(value) || ADDRESS.test(value) ? value : state.sent(value, state.hideLiteral(value));
}

export const PEM_BLOCK = /(-----BEGIN [A-Z\d ]+-----\s*)(.*?)(\s*-----END [A-Z\d ]+-----)/gs;

/** Keeps the certificates in a text, which every client receives, and empties its other PEM blocks. */
export const withoutKeys = (text: string, state: Placeholders): string =>
  text.replace(PEM_BLOCK, (block: string, begin: string, body: string, end: string) =>
    begin.includes("CERTIFICATE") && certificatesIn(block).length > 0
      ? block
      : begin + state.hide(body) + end,
  );

/** Returns a word without its enclosing quotes. */
export const unquoted = (word: string): string => /^(["'])(.*)\1$/s.exec(word)?.[2] ?? word;

/** Puts `text` in the quotes of `word`. */
export const requoted = (word: string, text: string): string =>
  unquoted(word) === word ? text : word[0] + text + word[0];

/**
 * Filters a text statement by statement, and keeps its layout. `tokens` has the groups `comment`, `end` (of a statement)
 * and `word`. `filter` gets the words without their quotes, and returns as many.
 */
export function filterStatements(
  text: string,
  tokens: RegExp,
  state: Placeholders,
  filter: (words: string[], end: string) => readonly string[],
): string {
  const changed = new Map<number, string>();
  let words: RegExpExecArray[] = [];
  const finish = (end: string): void => {
    const allowed = filter(
      words.map(([word]) => unquoted(word)),
      end,
    );
    for (const [i, word] of words.entries()) changed.set(word.index, requoted(word[0], allowed[i]));
    words = [];
  };
  for (const token of text.matchAll(tokens)) {
    const { comment, end, word } = token.groups!;
    if (comment !== undefined) changed.set(token.index, state.hideComment(comment));
    else if (end !== undefined) finish(end);
    else if (word !== undefined) words.push(token);
  }
  finish("");
  return text.replace(
    tokens,
    (token: string, ...rest: unknown[]) => changed.get(rest.at(-3) as number) ?? token,
  );
}
