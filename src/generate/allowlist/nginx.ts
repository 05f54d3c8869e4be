/** The allowed parts of an nginx configuration. */
import { DIRECTIVES } from "../../userland/servers/nginx/directive-names.ts";
import { NGINX_SUPPORT } from "../../userland/servers/nginx/support.ts";
import type { Placeholders } from "./placeholders.ts";
import {
  ADDRESS,
  allowedHeader,
  allowedRoute,
  anyOf,
  filterStatements,
  QUANTITY,
  ROUTING_HEADER,
  SWITCH,
} from "./values.ts";

const TOKENS =
  /(?<comment>#.*)|(?<end>[;{}])|(?<word>"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|(?:\$\{|\\[\s\S]|[^\s;{])+)/g;
const NAMES: ReadonlySet<string> = new Set(DIRECTIVES.split(/\s+/));

/** The directives that are allowed in addition to the modelled ones. */
const TUNING =
  anyOf(String.raw`\w+_(?:pass|protocols|ciphers|timeout|size|buffers|path|file|zone|types|version|index)
  worker_\w+ limit_\w+ gzip\w* keepalive_\w+ proxy_cache(?:_valid|_use_stale|_methods)? ssl_(?:verify_client|session_cache|dhparam|\w+_certificate)
  auth_request(?:_set)? charset expires load_module mirror pid satisfy split_clients use user zone`);
const ONLY_VARIABLES = /^(?:\$[a-z_\d]+\b[ ,:/]*)+$/;
/** The key of an entry in a file that a `map` or `geo` block includes. */
const INCLUDED_KEY = /^(?:default$|~|\/|[a-z\d*.-]+\.[a-z]+$)/;

/** The directives that are also statements of programming languages. */
const KEYWORD = anyOf("if return break set include use user env map index root hash pass alias zone");

export const isNginxConfig = (text: string): boolean =>
  [...text.matchAll(/^[ \t]*(\w+)(?:\s[^;{]{0,2000})?[;{]/gm)].some(
    ([, name]) => NAMES.has(name) && !KEYWORD.test(name),
  );

/** Reports whether a variable can hold a client's credentials. */
function readsCredentials(text: string): boolean {
  const headers = [...text.matchAll(/\$\{?http_(\w+)/g)].map(([, name]) => name.replaceAll("_", "-"));
  return (
    /\$\{?(?:arg|cookie_|query_string|remote_user)/.test(text) ||
    headers.some((name) => !ROUTING_HEADER.test(name))
  );
}

function freeText(word: string, state: Placeholders): string {
  const isAllowed = [SWITCH, QUANTITY, ADDRESS, ONLY_VARIABLES, /^\W{0,4}$/].some((shape) =>
    shape.test(word),
  );
  return isAllowed ? word : state.hideLiteral(word);
}

const assigned = (variable: string, value: string, state: Placeholders): string =>
  state.neededVariables.has(variable.slice(1))
    ? allowedRoute(value, state)
    : state.assigned(variable.slice(1), value, freeText(value, state));

/** Keeps the variables of a response, which often show the client's address. */
function allowedBody(text: string, state: Placeholders): string {
  if (/^(?:ok|healthy|pong)(?:\\n)?$/i.test(text)) return text;
  const parts = text.split(/( ?\$[a-z_\d]+\b(?:\\.|[^$\\])?|\\n$)/);
  return parts.map((part, i) => (i % 2 === 0 ? freeText(part, state) : part)).join("");
}

function allowedArguments(name: string, args: readonly string[], state: Placeholders): readonly string[] {
  const [first = ""] = args;
  const route = (word: string): string => allowedRoute(word, state);
  const second = (filter: (word: string) => string): string[] =>
    args.map((word, i) => (i === 0 || word === "always" ? word : filter(word)));
  if (/^(?:add_header|\w+_set_header|\w+gi_param)$/.test(name))
    return second((word) =>
      ONLY_VARIABLES.test(word) && !ROUTING_HEADER.test(first)
        ? state.sent(word, word)
        : allowedHeader(first, word, state),
    );
  if (name === "set") return second((word) => assigned(first, word, state));
  if (name === "return" && /^[245]\d\d$/.test(first)) return second((word) => allowedBody(word, state));
  if (name === "if" && readsCredentials(args.join(" ")))
    return args.map((word, i) =>
      /^!?(?:=|~\*?)$/.test(args[i - 1] ?? "")
        ? word.replace(i === args.length - 1 ? /^.*(?=\)$)/s : /.*/s, (value) => freeText(value, state))
        : word,
    );
  if (name === "log_format") return args;
  if (first.startsWith("data:"))
    return args.map((word) => word.replace(/(?<=^data:).*/s, (key) => state.hide(key)));
  if (NGINX_SUPPORT.find(name)?.support === "modelled" || (NAMES.has(name) && TUNING.test(name)))
    return args.map(route);
  return args.map((word) => freeText(word, state));
}

/** `block` has the words of the enclosing directive. */
function allowedStatement(
  words: readonly string[],
  block: readonly string[],
  state: Placeholders,
): readonly string[] {
  const [name, ...args] = words;
  if (block[0] === "types" || name === "include") return words.map((word) => state.keep(word));
  if (/^(?:map|geo|split_clients)$/.test(block[0])) {
    const isSecret = readsCredentials(block[1] ?? "") && !/^(?:default|hostnames|volatile)$/.test(name);
    return [
      isSecret ? freeText(name, state) : state.keep(name),
      ...args.map((word) => assigned(block.at(-1)!, word, state)),
    ];
  }
  // A variable of a template can stand for whole directives.
  if (/^\$\{\w+\}$/.test(name))
    return [state.keep(name), ...(args.length === 0 ? [] : allowedStatement(args, block, state))];
  if (ADDRESS.test(name) || INCLUDED_KEY.test(name)) return words.map((word) => allowedRoute(word, state));
  return [
    NAMES.has(name) || /^[a-z_]+$/.test(name) ? name : state.hideLiteral(name),
    ...allowedArguments(name, args, state),
  ];
}

export function allowedNginx(text: string, state: Placeholders): string {
  const blocks: string[][] = [];
  return filterStatements(state.expand(text), TOKENS, state, (words, end) => {
    const allowed = words.length === 0 ? [] : allowedStatement(words, blocks.at(-1) ?? [], state);
    if (end === "{") blocks.push(words);
    else if (end === "}") blocks.pop();
    return allowed;
  });
}
