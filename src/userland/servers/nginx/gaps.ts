/** Notes the directives that are not modelled, and decides which traffic meets them. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { tlsOf } from "../../../host/tls/session.ts";
import type { Shortfall } from "../../../util/setting-table.ts";
import { bytesOf, type Condition, type Gap, headBytes, meetAll, noteGap, RateWatch } from "../gaps.ts";
import { realRemedy } from "../replaceable.ts";
import { checkDirectives } from "./check.ts";
import { isDirective } from "./directive-names.ts";
import type { Exchange } from "./exchange.ts";
import { nearest, own, type Scope } from "./scope.ts";
import { isBlocking, keysOf, NGINX_SUPPORT, warnsOf } from "./support.ts";
import type { Directive } from "./syntax.ts";
import { isOwnVariable, type UnknownVariable } from "./variables.ts";

/** A request in a block. A connection of a stream server has none of these facts. */
interface Visit {
  readonly exchange?: Exchange;
  /** True if `return` or `rewrite` answers it, which precede the limits. */
  readonly isAnswered?: boolean;
  /** True if a server has failed to answer it. A cache might have answered instead. */
  readonly hasServerFailed?: boolean;
}

/** A proxied request takes two of a worker's connections. Its listening sockets and channels take some more. */
const OWN_CONNECTIONS = 4;

/** A limit on the rate of a response counts as not reached from this value on. */
const AMPLE_BYTES_PER_SEC = 1_000_000;

const UNKNOWN: Shortfall = {
  instead: "it is ignored, although nginx does not start with it unless a further module provides it",
  effect: "any",
};

/** A request has no scope for these blocks, so their unknown directives count for every connection. */
const UNSCOPED = /^(?:events|if|limit_except)$/;

const parameter = ({ args }: Directive, name: string): string | undefined =>
  args.find((arg) => arg.startsWith(`${name}=`))?.slice(name.length + 1);

export class Gaps {
  /** The number of open client connections. */
  connections = 0;
  /** The gaps that every connection meets. */
  readonly everywhere: Gap<Visit>[] = [];
  private readonly byDirective = new Map<Directive, Gap<Visit>[]>();
  private readonly byBlock = new WeakMap<readonly Directive[], Gap<Visit>[]>();
  private readonly directives: readonly Directive[];
  private readonly main: readonly Directive[];
  private readonly unknownVariables: readonly UnknownVariable[];
  private readonly ns: NetNs;
  private readonly rates: RateWatch;

  /** `main` are the directives of the top level. */
  constructor(main: readonly Directive[], unknownVariables: readonly UnknownVariable[], ns: NetNs) {
    this.main = main;
    this.directives = checkDirectives(main);
    this.unknownVariables = unknownVariables;
    this.ns = ns;
    this.rates = new RateWatch(ns.kernel.sim);
  }

  /** Adds the notes, when the configuration takes effect. */
  note(warn: (text: string) => void): void {
    this.noteUnknown(warn);
    for (const directive of this.directives.filter(({ name }) => isDirective(name)))
      for (const key of keysOf(directive, this.ns.kernel.hasIpv6)) {
        const shortfall = NGINX_SUPPORT.shortfall(key);
        if (shortfall === null) continue;
        if (warnsOf(key))
          warn(`meshwire: not modelled: ${key} of nginx (${directive.at}): ${shortfall.instead}\n`);
        const gaps = noteGap(
          this.ns,
          `\`${key}\` of nginx`,
          shortfall,
          this.conditionOf(key, directive),
          realRemedy("nginx"),
        );
        if (key === "worker_connections") this.everywhere.push(...gaps);
        // The response with status 501 reports a blocking directive.
        else if (!isBlocking(key)) this.attach(directive, gaps);
      }
  }

  /** Prints a warning for each directive that nginx's own modules lack. */
  warnOfUnknown(warn: (text: string) => void): void {
    for (const { name, at } of this.directives)
      if (!isDirective(name)) warn(`meshwire: not modelled: ${name} of nginx (${at}): ${UNKNOWN.instead}\n`);
  }

  private noteUnknown(warn: (text: string) => void): void {
    const { ns } = this;
    this.warnOfUnknown(warn);
    const unscoped = new Set(
      this.directives.flatMap(({ name, block }) => (UNSCOPED.test(name) ? (block ?? []) : [])),
    );
    const words = [
      ...this.directives.flatMap((directive) =>
        isDirective(directive.name) ? [] : { word: directive.name, directive, instead: UNKNOWN.instead },
      ),
      ...this.unknownVariables.map(({ variable, directive }) => ({
        word: `$${variable}`,
        directive,
        instead: isOwnVariable(variable) ? "it is empty" : UNKNOWN.instead,
      })),
    ];
    for (const { word, directive, instead } of words) {
      const [setting, remedy] = [`\`${word}\` of nginx`, realRemedy("nginx")];
      const effect = directive.name === "log_format" ? "none" : UNKNOWN.effect;
      const gaps = noteGap<Visit>(ns, setting, { instead, effect }, undefined, remedy);
      // A module's block, such as `rtmp`, can open ports of its own.
      if (this.main.includes(directive)) ns.kernel.noteIfMet(setting, instead, effect, remedy).meetIn(ns);
      else if (unscoped.has(directive)) this.everywhere.push(...gaps);
      else this.attach(directive, gaps);
    }
  }

  private attach(directive: Directive, gaps: readonly Gap<Visit>[]): void {
    this.byDirective.set(directive, [...(this.byDirective.get(directive) ?? []), ...gaps]);
  }

  /** Meets the directives that apply in a block: its own, the inherited ones, and those of its upstream. */
  enter(scope: Scope, visit: Visit): void {
    if (!this.byBlock.has(scope.directives)) this.byBlock.set(scope.directives, this.gapsOf(scope));
    meetAll(this.byBlock.get(scope.directives), visit);
  }

  private gapsOf(scope: Scope): Gap<Visit>[] {
    const target = nearest(scope, "proxy_pass")[0]?.args[0].replace(/^\w+:\/\/([^/]*).*/, "$1");
    const upstreams = nearest(scope, "upstream").filter(
      ({ args }) => args[0] === target || target?.includes("$"),
    );
    const names = new Set([...this.byDirective.keys()].map(({ name }) => name));
    const directives = [
      ...[...names].flatMap((name) => nearest(scope, name)),
      ...upstreams.flatMap(({ block }) => block ?? []),
    ];
    return directives.flatMap((directive) => this.byDirective.get(directive) ?? []);
  }

  private rateCondition(limit: Directive): Condition<Visit> {
    const name = parameter(limit, "zone") ?? "";
    const zone = this.directives.find(
      (one) => one.name === "limit_req_zone" && parameter(one, "zone")?.split(":")[0] === name,
    );
    const rate = (zone && parameter(zone, "rate")) ?? "";
    const perSecond = Number.parseInt(rate, 10) / (rate.endsWith("/m") ? 60 : 1);
    const undelayed = Number(parameter(limit, limit.args.includes("nodelay") ? "burst" : "delay") ?? 0);
    const counted = new WeakSet<Exchange>();
    return ({ exchange, isAnswered }) => {
      if (exchange === undefined || isAnswered || counted.has(exchange)) return false;
      counted.add(exchange);
      // A dry run still fills the zone.
      const isExcess = this.rates.exceeds(name, perSecond, undelayed);
      return isExcess && nearest(exchange.scope, "limit_req_dry_run")[0]?.args[0] !== "on";
    };
  }

  private conditionOf(key: string, directive: Directive): Condition<Visit> | undefined {
    const { args } = directive;
    const request =
      (test: Condition<Exchange>): Condition<Visit> =>
      ({ exchange }) =>
        exchange === undefined || test(exchange);
    const isProxied = ({ scope }: Exchange): boolean => own(scope, "proxy_pass").length > 0;
    switch (key) {
      case "limit_req":
        return this.rateCondition(directive);
      case "limit_conn":
        return ({ isAnswered }) => !isAnswered && !(this.connections <= Number(args[1]));
      case "worker_connections":
        return () => !(2 * this.connections + OWN_CONNECTIONS <= Number(args[0]));
      case "large_client_header_buffers":
        return request((exchange) => !(headBytes(exchange.request) <= bytesOf(args[1])));
      case "proxy_buffer_size below 1k":
        return ({ exchange }) => exchange !== undefined && isProxied(exchange);
      case "limit_rate":
        return () => args[0] !== "0" && !(bytesOf(args[0]) >= AMPLE_BYTES_PER_SEC);
      case "limit_except":
        return request((exchange) => !args.includes(exchange.request.startLine[0]));
      case "internal":
        return request(({ isRewritten }) => !isRewritten);
      case "autoindex":
        return request((exchange) => exchange.uri.endsWith("/") && !isProxied(exchange));
      case "merge_slashes":
        return request((exchange) => exchange.request.startLine[1].includes("//"));
      case "listen http2 without ssl":
        return request(({ request: { sk } }) => tlsOf(sk) === null && args[0].endsWith(String(sk.sport)));
      case "ssl_protocols without TLSv1.2 and TLSv1.3":
        return directive.name === "ssl_protocols"
          ? request(({ request: { sk } }) => tlsOf(sk) !== null)
          : undefined;
      case "proxy_cache":
        return ({ hasServerFailed }) => hasServerFailed === true;
      default:
        return undefined;
    }
  }
}
