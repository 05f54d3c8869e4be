/** The allowed parts of haproxy.cfg. */
import type { Placeholders } from "./placeholders.ts";
import {
  ADDRESS,
  allowedHeader,
  allowedRoute,
  anyOf,
  filterStatements,
  QUANTITY,
  ROUTING_HEADER,
} from "./values.ts";

const TOKENS = /(?<comment>#.*)|(?<end>\n)|(?<word>(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|\\.|[^\s#])+)/g;

/** The keywords whose arguments are addresses, names and limits. */
const ROUTING =
  anyOf(String.raw`defaults frontend backend listen resolvers peers userlist backlog balance bind ca-base chroot
  compression cookie crt-base default-server default_backend errorfile fullconn group hash-type hold http-reuse log\S*
  maxconn mode monitor-uri nameserver no option pidfile redirect retries retry-on server server-template source ssl-\S+
  stick\S* timeout tune\.\S+ use_backend use-server \w+tcpka-\w+ accepted_payload_size`);
/** The same for the second word of a rule, or of `stats`. */
const ROUTING_ACTION =
  anyOf(String.raw`allow deny reject tarpit redirect del-header (?:set|replace)-(?:path|uri|src)
  track-sc\d use-service connection content session inspect-delay connect uri socket refresh timeout`);
const HAS_ACTION = /^(?:stats|(?:http|tcp)-(?:request|(?:after-)?response|check))$/;
const PARAMETER = anyOf(
  "status content-type string lf-string file hdr meth uri ver realm password insecure-password",
);
/** The samples whose patterns are no credentials. */
const ROUTING_SAMPLE =
  /^(?:src|dst|path|url(?!_param|p)|base|method|status|ssl_|req[._](?:ssl|len|proto)|nbsrv|srv_|sc\d?_|[fb]e_)/;

export const isHaproxyConfig = (text: string): boolean =>
  /^[ \t]*(?:global|defaults|(?:frontend|backend|listen)[ \t]+[\w.:-]+(?:[ \t]+\S*:\d+)?)[ \t]*(?:#.*)?$/m.test(
    text,
  );

function freeText(word: string, state: Placeholders): string {
  return [QUANTITY, ADDRESS, PARAMETER].some((shape) => shape.test(word)) ? word : state.hideLiteral(word);
}

/** Filters a sample with its flags and patterns. */
function allowedTest(words: readonly string[], state: Placeholders): string[] {
  const [sample = ""] = words;
  const isRouting =
    ROUTING_SAMPLE.test(sample) || ROUTING_HEADER.test(/hdr\w*\(([\w-]+)/.exec(sample)?.[1] ?? "");
  return words.map((word, i) => {
    const isSyntax = i === 0 || /^(?:-.|eq|[gl][et])$/.test(word) || /^-[mf]$/.test(words[i - 1]);
    return isRouting || isSyntax ? allowedRoute(word, state) : freeText(word, state);
  });
}

function allowedCondition(words: readonly string[], state: Placeholders): string[] {
  const start = words.findIndex((word) => word.endsWith("{")) + 1;
  if (start === 0) return [...words];
  const end = words.includes("}", start) ? words.indexOf("}", start) : words.length;
  return [
    ...words.slice(0, start),
    ...allowedTest(words.slice(start, end), state),
    ...allowedCondition(words.slice(end), state),
  ];
}

function allowedSetting(words: readonly string[], state: Placeholders): string[] {
  const [keyword, action = "", header] = words;
  const from = (start: number, filter: (word: string, previous: string) => string): string[] =>
    words.map((word, i) => (i < start ? word : filter(word, words[i - 1])));
  if (keyword === "acl") return [...words.slice(0, 2), ...allowedTest(words.slice(2), state)];
  // The version of a health check's request can be followed by headers.
  if (action === "httpchk")
    return words.map((word, i) => (i < 4 ? allowedRoute(word, state) : state.hideLiteral(word)));
  const hasAction = HAS_ACTION.test(keyword);
  if (hasAction ? ROUTING_ACTION.test(action) : ROUTING.test(keyword))
    return words.map((word, i) =>
      /^(?:set-cookie|agent-send|string)$/.test(words[i - 1])
        ? state.hideLiteral(word)
        : allowedRoute(word, state),
    );
  if (hasAction && action.endsWith("-header"))
    return from(3, (word) =>
      /^(?:%\[(?!str)[^\]]*\][:,]?|%\w{1,3}[:,]?)+$/.test(word) ? word : allowedHeader(header, word, state),
    );
  return from(hasAction ? 2 : 1, (word, previous) =>
    /^(?:uri|meth|ver|status|content-type|file)$/.test(previous)
      ? allowedRoute(word, state)
      : freeText(word, state),
  );
}

export const allowedHaproxy = (text: string, state: Placeholders): string =>
  filterStatements(state.expand(text), TOKENS, state, (words) => {
    const found = words.findIndex((word) => word === "if" || word === "unless");
    const end = found < 0 ? words.length : found;
    return [...allowedSetting(words.slice(0, end), state), ...allowedCondition(words.slice(end), state)];
  });
