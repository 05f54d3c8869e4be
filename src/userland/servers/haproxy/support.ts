/** The support for each keyword of haproxy.cfg, and the notes for those that are not modelled. */
import type { Kernel } from "../../../engine/core/kernel.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../../util/setting-table.ts";
import { parametersOf, type Section } from "./config.ts";

/** `bind X` and `server X` are the parameters of those lines. */
export const HAPROXY_SUPPORT = new SettingTable([
  modelled(`acl, balance first, balance leastconn, bind, daemon,
    default-server, default_backend, mode, pidfile, server, server-template, source, use_backend`),
  modelled("stats enable, stats uri", "the statistics page is a plain list"),
  modelled(
    "balance roundrobin, balance static-rr",
    "with unequal weights, the order within a round can differ from HAProxy's",
  ),
  modelled("balance source", "each client keeps one server, but the hash differs from HAProxy's"),
  modelled("log, option httplog, option tcplog", "only to stdout and stderr"),
  modelled("option forwardfor, option http-keep-alive, option redispatch, retries"),
  modelled(`timeout client, timeout connect, timeout http-keep-alive, timeout http-request, timeout server,
    timeout server-fin, timeout tunnel`),
  modelled(`option clitcpka, option srvtcpka, option tcpka, clitcpka-cnt, clitcpka-idle, clitcpka-intvl,
    srvtcpka-cnt, srvtcpka-idle, srvtcpka-intvl`),
  modelled("backlog, bind accept-proxy, bind backlog, bind mss"),
  modelled(`ca-base, crt-base, ssl-server-verify, bind crt, bind ssl, bind strict-sni, server ca-file, server check-sni,
    server check-ssl, server sni, server ssl, server verify, server verifyhost`),
  modelled(
    "http-request, redirect, tcp-request content, tcp-request inspect-delay, use-server",
    "rules can change headers, redirect, allow and deny; others are skipped with a note",
  ),
  modelled(`server backup, server check, server check-send-proxy, server disabled, server fall, server init-addr,
    server inter, server port, server rise, server send-proxy, server send-proxy-v2, server source, server weight`),

  noEffect(
    `chroot, cpu-map, description, gid, group, id, master-worker, nbthread, node, stats socket,
    stats timeout, uid, ulimit-n, user, bind id, bind name, bind v4v6, server id`,
    "they configure the process or name things",
  ),
  noEffect(
    `capture, log-format*, log-send-hostname, log-tag, option dontlog*, option log-*, option logasap`,
    "they change only the log",
  ),
  noEffect(
    "stats hide-version, stats realm, stats refresh, stats show-*",
    "they only format the statistics page",
  ),
  noEffect("ssl-*, tune.ssl.*, * ciphers, * ssl-min-ver, bind ca-file", "all handshakes are alike"),

  notModelled("none", "bind alpn, server alpn", "connections use HTTP/1.1"),
  notModelled("none", "bind verify, server crt", "no client sends a certificate"),
  notModelled("none", "balance random", "servers take turns"),
  notModelled("none", "balance *", "HAProxy does not start"),
  notModelled(
    "none",
    "maxconn, fullconn, timeout queue, bind maxconn, server maxconn",
    "connections have no limit",
  ),
  notModelled("failover", "retry-on", "only failed connections are tried again"),
  notModelled(
    "failover",
    "option httpchk, option tcp-check, option *-check, http-check, tcp-check, timeout check",
    "checks only open a TCP connection, with the interval as their timeout",
  ),
  notModelled(
    "failover",
    `external-check, option allbackups, option persist, option redispatch *, server addr,
    server agent-check, server downinter, server fastinter, server observe, server on-*, server slowstart, server track`,
  ),
  notModelled("failover", "server resolvers", "names are resolved only at the start"),
  notModelled(
    "none",
    "option http-server-close, option httpclose, no option http-keep-alive, http-reuse",
    "connections stay open, and later requests of a client reuse them",
  ),
  notModelled("none", "a range of source ports", "the kernel chooses the port"),
  notModelled("none", "stats socket on a TCP port", "the port stays closed"),
  notModelled("none", "log over the network", "nothing is sent"),
  notModelled(
    "none",
    "bind to an IPv6 address or a port range",
    "the port stays closed; IPv6 needs the lab key `ipv6`",
  ),
  notModelled("none", "*"),
]);

/** Keywords whose first argument is part of the key. */
const TWO_WORDS: ReadonlySet<string> = new Set(["balance", "option", "stats", "tcp-request", "timeout"]);
/** Lines that only repeat a default. */
const DEFAULTS = /^(?:no option (?!http-keep-alive)|no log|http-reuse safe)/;

/** Reports whether an address of a `bind` line is one that a lab can listen on. */
export const isBindable = (text: string, hasIpv6: boolean): boolean =>
  (hasIpv6 && /^(?:ipv6@)?[\w.*:[\]-]*:\d+$/.test(text)) ||
  /^(?:ipv4@)?(?:[\w.*-]*|\[::\]|::):\d+$/.test(text);

/** Returns the keys that one line uses. */
function keysOf(tokens: readonly string[], hasIpv6: boolean): string[] {
  const [word, first = "", ...rest] = tokens;
  const parameters = (kind: string, words: readonly string[]): string[] =>
    [...parametersOf(words).keys()].map((name) => `${kind} ${name}`);
  if (DEFAULTS.test(tokens.join(" "))) return [];
  if (word === "stats" && first === "socket" && /:\d+$/.test(rest[0] ?? ""))
    return ["stats socket on a TCP port"];
  switch (word) {
    case "bind":
      return [
        first.split(",").every((text) => isBindable(text, hasIpv6))
          ? word
          : "bind to an IPv6 address or a port range",
        ...parameters(word, rest).filter((key) => !hasIpv6 || key !== "bind v6only"),
      ];
    case "server":
    case "server-template":
    case "default-server":
      return parameters(
        "server",
        tokens.slice({ server: 3, "server-template": 4, "default-server": 1 }[word]),
      );
    case "source":
      return [word, ...parameters(word, rest)];
    case "log":
      return [/^(?:global|stdout|stderr|fd@|\/|127\.|localhost)/.test(first) ? word : "log over the network"];
    case "no":
      return [tokens.join(" ")];
    case "option":
      return [
        /^(?:forwardfor|redispatch)$/.test(first) && rest.length > 0
          ? tokens.slice(0, 3).join(" ")
          : `${word} ${first}`,
      ];
    default:
      return [TWO_WORDS.has(word) ? `${word} ${first}` : word];
  }
}

/** Adds a note for each keyword of the configuration that is not modelled. */
export function noteUnsupported(sections: readonly Section[], kernel: Kernel): void {
  // The other sections only take effect through a keyword in these.
  for (const { lines } of sections.filter(({ kind }) => kind !== "other")) {
    for (const { tokens } of lines) {
      for (const key of keysOf(tokens, kernel.hasIpv6)) noteKey(key, kernel);
      if (/\bsource \S*:\d+-\d+/.test(tokens.join(" "))) noteKey("a range of source ports", kernel);
    }
  }
}

/** Adds a note if a key of the table is not modelled. */
function noteKey(key: string, kernel: Kernel): void {
  const instead = HAPROXY_SUPPORT.shortfall(key)?.instead ?? null;
  if (instead !== null)
    kernel.noteNotModelled(`\`${key}\` of haproxy`, instead, HAPROXY_SUPPORT.find(key)?.effect ?? "none");
}
